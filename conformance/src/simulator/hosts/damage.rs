// SPDX-License-Identifier: Apache-2.0
//! Damage to the files of a broker that is down, its repair, and the checks of what brokers report.
//!
//! A single broker has to refuse to start, or lose nothing; a pair has to repair itself. No broker may report damage without a cause.

use hind_engine::journal::request::Segment;
use hind_engine::notice::Notice;
use hind_ha::Node;
use hind_ha::input::Input;
use hind_ha::integrity::Integrity;
use hind_ha::pair::Role;
use hind_model::id::PageId;

use super::{Deployment, Hosts, Machine};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::bulk::Name;
use crate::simulator::disk::fault::Fault;
use crate::simulator::disk::loss::Loss;
use crate::simulator::disk::{Crash, Disk, journal};

/// What faults have done to a machine's disk, or are about to do.
#[derive(Debug, Default)]
pub(super) struct Damage {
    /// The power fails when the disk next writes.
    pub tears_next: bool,
    /// A bit of the journal flips when the broker is next down.
    pub flips_next: bool,
    /// The bit that is flipped.
    pub flipped: Option<(Segment, usize, u8)>,
    /// The disk as it was before it lost files.
    pub intact: Option<Disk>,
    /// The disk at the broker's first end.
    pub old_copy: Option<Disk>,
    pub has_lost_files: bool,
    /// The data directory was wiped or restored, or activation was forced: the broker may serve beside another until they meet.
    pub is_overruled: bool,
    /// The process has a reason to end with a failure.
    pub may_fail: bool,
}

impl<D: Deployment> Hosts<D> {
    /// Whether a loss of files would be a single fault: the node serves, and a replica is in sync if it has one.
    pub fn can_lose_files(&self, at: usize) -> bool {
        let node = self.machines[at].broker.node;
        let is_up = |it: &Machine| it.is_running() && !it.is_ending;
        let is_whole = match self.is_replicated(at) {
            true => self.is_settled(node),
            false => self.machines[at].serves(),
        };
        // The scrub may not have reached an earlier fault yet, so all of a node's faults hit the same machine.
        is_whole && self.brokers_of(node).all(is_up) && !self.has_damaged_peer(at)
    }

    pub(super) fn has_damaged_peer(&self, at: usize) -> bool {
        let broker = self.machines[at].broker;
        self.brokers_of(broker.node)
            .any(|it| it.broker != broker && it.damage.has_lost_files)
    }

    /// Kills a broker, and sometimes its peer, and damages its disk, if that is a single fault.
    pub fn lose_files(&mut self, at: usize, losses: &[Loss], downtime: u64) {
        if !self.can_lose_files(at) {
            return;
        }
        self.machines[at].downtime = downtime;
        let unreplicated = self.unreplicated_files(at);
        self.crash(at, Crash::Kill);
        if let Some(partner) = self.partner(at).filter(|_| self.random.chance(40)) {
            self.crash(partner, Crash::Kill);
        }
        let Machine { disk, damage, .. } = &mut self.machines[at];
        let (loss, intact) = (self.random.pick(losses), disk.clone());
        if damage.flipped.is_none()
            && disk.apply_loss(loss, damage.old_copy.as_ref(), &mut self.random)
        {
            let is_lost =
                |it: &Name| intact.bulk.content(*it).is_some() && disk.bulk.content(*it).is_none();
            if loss == Loss::FileDeleted && unreplicated.iter().any(is_lost) {
                return disk.restore(&intact);
            }
            (damage.intact, damage.has_lost_files) = (Some(intact), true);
            damage.is_overruled |= matches!(loss, Loss::Wiped | Loss::Restored);
            self.count_fault(at, loss.counter());
        }
    }

    /// The primary returns with an empty disk after its backup has taken over, and reaches only the witnesses for some time.
    /// Unlike after other losses, it must not serve beside its peer.
    pub fn replace_primary(&mut self, node: usize) {
        const DOWNTIME: u64 = 3_000 * MILLISECOND;
        const APART: u64 = 11_000 * MILLISECOND;
        let machines = self.machines_of(node);
        let at = machines[0];
        if !self.can_lose_files(at) {
            return;
        }
        self.machines[at].downtime = DOWNTIME;
        self.crash(at, Crash::Kill);
        let Machine { disk, damage, .. } = &mut self.machines[at];
        let intact = disk.clone();
        if damage.flipped.is_none() && disk.apply_loss(Loss::Wiped, None, &mut self.random) {
            (damage.intact, damage.has_lost_files) = (Some(intact), true);
            self.count_fault(at, "lost.primary_replaced");
            for &other in &machines[1..] {
                self.hold(at, other, self.now + APART);
                self.hold(other, at, self.now + APART);
            }
        }
    }

    /// The files of an active broker that its replica's stored journal may not refer to yet. The replica deletes its copy of
    /// such a file when it joins again, so the loss of the other one needs an operator.
    fn unreplicated_files(&self, at: usize) -> Vec<Name> {
        let node_of = |at: usize| Some(self.machines[at].process.as_ref()?.node());
        let is_replica = |it: &&Node| matches!(it.role(), Some(Role::Replica { .. }));
        let machines = self.machines_of(self.machines[at].broker.node);
        let replica = machines.into_iter().filter_map(node_of).find(is_replica);
        let (Some(own), Some(replica)) = (node_of(at).filter(|it| !is_replica(it)), replica) else {
            return Vec::new();
        };
        let is_stored = replica.storage().stored() == replica.storage().appended();
        let files = own.engine().state().files().into_iter();
        let unknown = files.filter(|it| !is_stored || !replica.engine().state().needs(*it));
        unknown.map(Name::from).collect()
    }

    /// A process has ended. Flips a bit whose damage recovery must detect, if that is due and the journal has one.
    pub(super) fn damage_after_end(&mut self, at: usize) {
        let Machine { disk, damage, .. } = &mut self.machines[at];
        (damage.tears_next, damage.may_fail) = (false, false);
        if damage.flipped.is_some() {
            return;
        }
        damage.old_copy.get_or_insert_with(|| disk.clone());
        if damage.flips_next
            && let Some(bit) = journal::sensitive_bit(disk, &mut self.random)
        {
            toggle(disk, bit);
            disk.armed.hit(Fault::BitFlip);
            (damage.flips_next, damage.flipped) = (false, Some(bit));
            self.note(at, format_args!("has the bit {bit:?} flipped"));
        }
    }

    /// A process ends by itself. After a failure the operator may reset the machine, and turns a flipped bit back.
    pub(super) fn exit(&mut self, at: usize, success: bool) {
        if !success && !self.machines[at].damage.may_fail && !self.machines[at].has_withdrawn() {
            self.misjudged(at, "it fails with a sound disk".to_owned());
        }
        let resets = !success && self.random.chance(50);
        self.end_process(
            at,
            if resets {
                Crash::PowerLoss
            } else {
                Crash::Kill
            },
        );
        let Machine { disk, damage, .. } = &mut self.machines[at];
        if let Some(bit) = damage.flipped.take() {
            toggle(disk, bit);
        }
    }

    /// A machine has sealed a page. A new replica copies a page as it is, also if the scrub has not yet found its damage.
    pub(super) fn note_copied_damage(&mut self, at: usize, page: PageId) {
        let Machine { broker, disk, .. } = &self.machines[at];
        let copied = self
            .brokers_of(broker.node)
            .filter(|it| it.broker != *broker)
            .find_map(|it| it.disk.bulk.damage_copied_to(&disk.bulk, Name::Page(page)));
        if let Some(damage) = copied {
            self.machines[at].disk.bulk.note_damage(damage);
            self.count_fault(at, "lost.damage_copied");
        }
    }

    /// Checks a broker that has become active.
    pub(super) fn check_start(&mut self, at: usize) {
        if let Some(bit) = self.machines[at].damage.flipped {
            self.misjudged(at, format!("it started although {bit:?} was flipped"));
        }
        if !self.is_replicated(at) {
            self.machines[at].damage.intact = None;
            return;
        }
        let node_id = |it: &Machine| Some(it.process.as_ref()?.node().identity()?.node_id);
        let (own, node) = (node_id(&self.machines[at]), self.machines[at].broker.node);
        let is_split = (self.brokers_of(node)).any(|it| it.serves() && node_id(it) != own);
        if is_split && !self.may_fork(node) {
            let what = "it serves beside its peer, under another node id".to_owned();
            self.fail(at, Violation::new("pair", what));
        }
    }

    /// Checks a notice of damage. If a broker rightly refuses to start, the operator repairs its disk.
    pub(super) fn check_notice(&mut self, at: usize, notice: &Notice) {
        let Machine { disk, damage, .. } = &mut self.machines[at];
        let is_founded = match notice {
            Notice::Damaged(_) => {
                damage.may_fail = true;
                disk.bulk.end_outage();
                damage.flipped.is_some() || disk.bulk.has_listed_mount_point() || {
                    let restored = damage.intact.take().inspect(|it| disk.restore(it));
                    disk.bulk.replace_vanished() || restored.is_some()
                }
            }
            Notice::PageDamaged { page, .. } => disk.bulk.is_unsound(Name::Page(*page)),
            Notice::BodyLost { body, .. } => disk.bulk.is_unsound(Name::Body(*body)),
            _ => true,
        };
        if !is_founded {
            self.misjudged(at, format!("it finds damage on a sound disk: {notice:?}"));
        }
    }

    /// Checks a replicated broker's report of damage or of a repair.
    pub(super) fn check_integrity(&mut self, at: usize, event: &Integrity) {
        self.counters.hit(match event {
            Integrity::AwaitsRepair(_) => "repair.awaited",
            Integrity::StoreSetAside { .. } => "repair.store_set_aside",
            Integrity::StateRestored(_) => "repair.state_restored",
            Integrity::FileRepaired { .. } => "repair.file",
            Integrity::JoinsExistingNode => "repair.joins_existing_node",
            Integrity::PairExists(_) => "repair.awaits_existing_node",
            Integrity::PeerLostData => "repair.peer_lost_data",
            Integrity::PeerLostRecords => "repair.peer_lost_records",
            Integrity::PrimaryReplaced(_) => "repair.primary_replaced",
            Integrity::FilesUnavailable { .. } => "repair.files_unavailable",
            _ => "repair.other",
        });
        if matches!(event, Integrity::PrimaryReplaced(_)) {
            self.ending(at);
        }
        if matches!(event, Integrity::FilesUnavailable { .. }) {
            self.supply_lost_file(at);
        }
        if matches!(event, Integrity::FilePassedOver(_)) {
            self.give_up_files(at);
        }
        let Machine { broker, damage, .. } = &self.machines[at];
        let has_spares = self.brokers_of(broker.node).count() > 2;
        let is_founded = match event {
            // This broker may hold the only copy, so the operator turns the bit back.
            Integrity::AwaitsRepair(_) if damage.flipped.is_some() => {
                self.machines[at].damage.may_fail = true;
                return self.exit(at, false);
            }
            Integrity::AwaitsRepair(_) | Integrity::JournalRot { .. } => damage.has_lost_files,
            // The peer has merged its side of a split brain into a third broker and cut it off, and this broker was its replica.
            Integrity::PeerLostRecords if has_spares && self.counters.get("cluster.merged") > 0 => {
                true
            }
            Integrity::PeerLostData
            | Integrity::PeerLostRecords
            | Integrity::PrimaryReplaced(_) => self
                .brokers_of(broker.node)
                .any(|it| it.damage.has_lost_files || it.damage.is_overruled),
            _ => true,
        };
        if !is_founded {
            self.misjudged(
                at,
                format!("it reports a loss that did not happen: {event:?}"),
            );
        }
    }

    /// The operator restores a deleted file for which a broker waits, unless a replica must have it. After a split brain, none must.
    fn supply_lost_file(&mut self, at: usize) {
        let is_alone = !self.is_replicated(at) || self.may_fork(self.machines[at].broker.node);
        let Machine { disk, process, .. } = &mut self.machines[at];
        if let Some(process) = process.as_ref().filter(|_| is_alone) {
            let files = process.node().engine().state().files();
            (disk.bulk).return_lost_file(|name| files.iter().any(|it| Name::from(*it) == name));
        }
    }

    /// A damaged file also waits for a broker id that was replaced before this start. The operator gives it up once all brokers run.
    fn give_up_files(&mut self, at: usize) {
        let brokers = || self.brokers_of(self.machines[at].broker.node);
        let node = self.machines[at].process.as_ref().map(|it| it.node());
        let history = node
            .and_then(Node::identity)
            .into_iter()
            .flat_map(|it| &it.history);
        let ids = std::collections::BTreeSet::from_iter(history.flat_map(|it| &it.in_sync));
        if ids.len() > 2 && brokers().all(|it| it.process.is_some()) && !self.is_partitioned() {
            self.input_at(self.now, self.incarnation(at), Input::GiveUpFiles);
        }
    }

    fn misjudged(&mut self, at: usize, what: String) {
        self.fail(at, Violation::new("damage", what));
    }
}

fn toggle(disk: &mut Disk, (segment, byte, bit): (Segment, usize, u8)) {
    if let Some(file) = disk.file_mut(segment) {
        file.flip(byte, bit);
    }
}
