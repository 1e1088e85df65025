// SPDX-License-Identifier: Apache-2.0
//! Nodes with a shared store: failover, failback, further backups and the loss of the lock.

mod ports;

use std::sync::Arc;
use std::time::Duration;

use hind_engine::journal::Level;
use hind_engine::journal::request::{Batch, Completion};
use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::HaEvent;
use hind_ha::policy::Standby;
use hind_ha::shared_store::{
    FailoverIntent, PeerStatus, SharedStoreEvent, Signature, StoreEvent, StoreRequest,
    StoreSettings, WaitingBroker,
};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::ConnectionId;
use hind_model::random::Random;

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};

const PRIMARY: usize = 0;
const BACKUP: usize = 1;
const SECOND: usize = 2;
const THIRD: usize = 3;
/// How long a backup serves at least before it fails back.
const SERVICE_MS: u64 = 2_000;
/// The address of each broker.
const NAMES: [&str; 4] = ["primary", "backup", "second", "third"];

/// The primary and its backups, and what the host of each of them sees at the locks.
struct Set<const N: usize> {
    brokers: [Broker; N],
    holder: Option<usize>,
    signature: Signature,
    up: [bool; N],
    /// The backups that wait. The first holds the backup lock.
    queue: Vec<usize>,
    /// The broker whose files are the store's.
    last_active: usize,
}

type Pair = Set<2>;

pub(crate) fn settings(primary: bool, failover_on_shutdown: bool) -> Settings {
    let name = if primary { "primary" } else { "backup" };
    Settings {
        store: Some(StoreSettings {
            primary,
            address: Some(Arc::from(name)),
            failover_on_shutdown,
            standby: Standby::DEFAULT,
        }),
        ..Settings::default()
    }
}

impl<const N: usize> Set<N> {
    /// All have come up, and none has the lock.
    fn new(failover_on_shutdown: bool) -> Self {
        Self::with(|store| store.failover_on_shutdown = failover_on_shutdown)
    }

    fn with(change: impl Fn(&mut StoreSettings)) -> Self {
        let broker = |side: usize| {
            let mut settings = settings(side == PRIMARY, false);
            let store = settings.store.as_mut().expect("a shared store");
            store.address = Some(NAMES[side].into());
            change(store);
            Broker::come_up(settings)
        };
        Self {
            brokers: std::array::from_fn(broker),
            holder: None,
            signature: Signature::default(),
            up: [true; N],
            queue: (BACKUP..N).collect(),
            last_active: PRIMARY,
        }
    }

    /// The primary serves, and the backups know.
    fn serving(failover_on_shutdown: bool) -> Self {
        let mut set = Self::new(failover_on_shutdown);
        (0..N).for_each(|side| set.look(side));
        assert!(set.brokers[PRIMARY].node.activation().serves());
        set
    }

    fn waiting(&self, side: usize) -> Vec<WaitingBroker> {
        let primary = self.up[PRIMARY].then_some(&PRIMARY).into_iter();
        let all = primary.chain(self.queue.iter().take(2));
        let broker = |it: &usize| WaitingBroker {
            address: Some(NAMES[*it].into()),
            is_primary: *it == PRIMARY,
            level: Some(Level::HIGHEST),
        };
        all.filter(|it| **it != side).map(broker).collect()
    }

    /// One side looks at the locks, as its host does all the time.
    fn look(&mut self, side: usize) {
        let (now, signature) = (self.brokers[side].now.monotonic, self.signature.clone());
        let waiting = self.waiting(side);
        let events = match self.holder {
            Some(holder) if holder == side => vec![StoreEvent::Waiting(waiting)],
            holder if side != PRIMARY && self.queue[0] != side => {
                vec![StoreEvent::BackupLockHeld(holder.map(|_| now), signature)]
            }
            Some(_) if signature.legacy == FailoverIntent::Leaving => vec![
                StoreEvent::Waiting(waiting),
                StoreEvent::Held(now, signature),
            ],
            Some(_) => vec![StoreEvent::Held(now, signature)],
            None => {
                self.holder = Some(side);
                self.read_disk(side);
                let other = waiting.iter().find(|it| it.is_primary || side == PRIMARY);
                let other = PeerStatus {
                    address: other.and_then(|it| it.address.clone()),
                    waits: other.is_some(),
                };
                let locked = StoreEvent::Locked(signature, other);
                vec![StoreEvent::Waiting(waiting), locked]
            }
        };
        for event in events {
            self.brokers[side].input(Input::Store(event));
        }
        self.carry_out(side);
    }

    /// Every running broker looks at the locks until nothing changes, the last backup first.
    fn settle(&mut self) {
        for side in (0..3).flat_map(|_| (0..N).rev()) {
            if self.up[side] {
                self.look(side);
            }
        }
    }

    /// There is one disk: the lock holder sees what the last active broker has left.
    fn read_disk(&mut self, side: usize) {
        let from = &self.brokers[self.last_active];
        let (files, state) = (from.files.clone(), from.state.clone());
        (self.brokers[side].files, self.brokers[side].state) = (files, state);
    }

    /// The active broker and the backup in the topology that this side has published.
    fn announced(&self, side: usize) -> (Option<&str>, Option<&str>) {
        let topology = self.brokers[side].topology.as_ref().expect("a topology");
        (topology.active.as_deref(), topology.backup.as_deref())
    }

    fn has_logged(&self, side: usize, event: SharedStoreEvent) -> bool {
        let events = &self.brokers[side].ha_events;
        events.contains(&HaEvent::SharedStore(event))
    }

    fn carry_out(&mut self, side: usize) {
        while !self.brokers[side].store.is_empty() {
            let request = self.brokers[side].store.remove(0);
            assert_eq!(self.holder, Some(side), "{request:?} without the lock");
            match request {
                StoreRequest::Open => {
                    self.last_active = side;
                    self.queue.retain(|it| *it != side);
                }
                StoreRequest::LetGo => self.holder = None,
                StoreRequest::Sign(signature) => {
                    self.signature = signature;
                    let signed = StoreEvent::Signed(self.signature.legacy);
                    self.brokers[side].input(Input::Store(signed));
                }
            }
        }
        match self.brokers[side].host_commands.last() {
            Some(HostCommand::Exit(_)) => self.kill(side),
            Some(HostCommand::Again) => {
                self.kill(side);
                self.start(side);
            }
            _ => {}
        }
    }

    fn kill(&mut self, side: usize) {
        self.up[side] = false;
        self.holder = self.holder.filter(|holder| *holder != side);
        self.queue.retain(|it| *it != side);
    }

    fn start(&mut self, side: usize) {
        self.up[side] = true;
        self.queue.extend((side != PRIMARY).then_some(side));
        self.brokers[side].crash_and_come_up();
    }

    fn pass(&mut self, side: usize, millis: u64) {
        self.brokers[side].pass(millis);
        self.carry_out(side);
    }

    fn stop(&mut self, side: usize) {
        self.brokers[side].input(Input::Operator(Operation::Stop));
        self.carry_out(side);
    }

    /// The fault "lost lock": the other side takes the lock while this one still runs. Returns the batches that this
    /// side had handed to its disk and that the other has not read. The fence reports none of them as stored.
    fn lose_lock(&mut self, side: usize) -> Vec<Batch> {
        let late = std::mem::take(&mut self.brokers[side].waiting);
        self.kill(side);
        self.look(1 - side);
        let lost = StoreEvent::Lost("the lease has run out".to_owned());
        self.brokers[side].input(Input::Store(lost));
        late
    }

    /// Whether each broker has asked that its closed acceptors listen.
    fn listens(&self) -> [bool; N] {
        self.brokers.each_ref().map(|broker| {
            let mut commands = broker.host_commands.iter();
            commands.rfind(|it| {
                matches!(
                    it,
                    HostCommand::Listen(_) | HostCommand::Close | HostCommand::Ajar
                )
            }) == Some(&HostCommand::Listen(true))
        })
    }

    fn serves(&self) -> [bool; N] {
        std::array::from_fn(|side| self.up[side] && self.brokers[side].node.activation().serves())
    }
}

/// Writes batches into the files that `broker` sees, without its knowledge.
fn write_late(broker: &mut Broker, batches: &[Batch]) {
    for write in batches.iter().flat_map(|batch| &batch.writes) {
        // The fence stops the creation of a file; a released one has been deleted.
        if let Some(file) = broker.files.get_mut(&write.segment) {
            let bytes = write.pieces.concat();
            file[write.offset as usize..][..bytes.len()].copy_from_slice(&bytes);
        }
    }
}

fn send_all(broker: &mut Broker, queue: &str, count: u64) {
    for _ in 0..count {
        let mut message = message(queue, "body");
        message.durable = true;
        broker.send(1, message, Some(Anycast));
    }
}

fn late_tails(broker: &Broker) -> usize {
    let is_late = |notice: &&Notice| matches!(notice, Notice::LateTail { copy: Ok(_), .. });
    broker.notices.iter().filter(is_late).count()
}

#[test]
fn a_late_tail_is_not_applied_and_is_set_aside_once() {
    let mut pair = Pair::serving(false);
    pair.brokers[PRIMARY].connect(1, "client");
    send_all(&mut pair.brokers[PRIMARY], "work", 2);
    pair.brokers[PRIMARY].hold_disk = true;
    send_all(&mut pair.brokers[PRIMARY], "work", 5);
    let late = pair.lose_lock(PRIMARY);
    pair.brokers[BACKUP].connect(1, "client");
    send_all(&mut pair.brokers[BACKUP], "work", 1);
    write_late(&mut pair.brokers[BACKUP], &late);
    for warnings in [1, 0] {
        pair.kill(BACKUP);
        pair.start(BACKUP);
        pair.look(BACKUP);
        let backup = &pair.brokers[BACKUP];
        assert_eq!(backup.queue_len("work"), Some(3));
        assert_eq!(late_tails(backup), warnings);
        assert_eq!(backup.tails, ["oldreplica.1"]);
    }
}

#[test]
fn locks_lost_at_random_moments_cost_no_acknowledged_message_and_add_no_late_one() {
    let mut set_aside = 0;
    for seed in 1..=6 {
        let mut random = Random::new(seed);
        let mut pair = Pair::serving(false);
        let (mut side, mut expected) = (PRIMARY, 0);
        for _ in 0..4 {
            let [acknowledged, unanswered] = [(); 2].map(|()| 1 + random.number() % 4);
            let broker = &mut pair.brokers[side];
            broker.connect(1, "client");
            send_all(broker, "work", acknowledged);
            broker.hold_disk = true;
            send_all(broker, "work", unanswered);
            // Some of the unanswered batches reach the disk before the other broker reads it.
            let early = random.number() % (unanswered + 1);
            let batches: Vec<_> = broker.waiting.drain(..early as usize).collect();
            write_late(broker, &batches);
            expected += acknowledged + early;
            let late = pair.lose_lock(side);
            assert_eq!(
                pair.brokers[side].host_commands.last(),
                Some(&HostCommand::Exit(false))
            );
            pair.start(side);
            side = 1 - side;
            let broker = &mut pair.brokers[side];
            let served = broker.queue_len("work");
            assert_eq!(served, Some(expected as usize), "seed {seed}");
            set_aside += late_tails(broker);
            write_late(broker, &late);
        }
    }
    assert!(set_aside > 0, "no seed left a late tail");
}

#[test]
fn the_waiting_broker_takes_over_from_a_dead_one_and_has_its_messages() {
    let mut pair = Pair::serving(false);
    assert_eq!(pair.serves(), [true, false]);
    assert_eq!(pair.brokers[BACKUP].host_commands, [HostCommand::Ajar]);
    assert!(pair.brokers[BACKUP].node.served_elsewhere().is_some());
    pair.brokers[PRIMARY].connect(1, "client");
    pair.brokers[PRIMARY].send(1, message("work", "one"), Some(Anycast));
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [false, true]);
    assert!(pair.brokers[BACKUP].node.served_elsewhere().is_none());
    assert!(
        pair.brokers[BACKUP]
            .ha_events
            .contains(&HaEvent::BackupServes)
    );
    assert_eq!(pair.brokers[BACKUP].queue_len("work"), Some(1));
}

#[test]
fn the_backup_gives_way_to_a_primary_that_is_back_and_stands_by_again() {
    let mut pair = Pair::serving(false);
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    pair.brokers[BACKUP].connect(1, "client");
    pair.start(PRIMARY);
    pair.look(PRIMARY);
    assert_eq!(pair.serves(), [false, true]);
    pair.look(BACKUP);
    pair.pass(BACKUP, SERVICE_MS);
    assert_eq!(pair.holder, Some(BACKUP), "a client has not left");
    pair.brokers[BACKUP].input(Input::Disconnected(ConnectionId(1)));
    pair.carry_out(BACKUP);
    assert_eq!(pair.holder, None);
    // Even if it is the first to look.
    pair.look(BACKUP);
    pair.look(PRIMARY);
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [true, false]);
    assert_eq!(pair.signature.legacy, FailoverIntent::Open);
}

#[test]
fn a_primary_that_wants_the_lock_and_does_not_take_it_is_waited_for_only_a_moment() {
    let mut pair = Pair::serving(false);
    pair.kill(PRIMARY);
    pair.up[PRIMARY] = true;
    pair.look(BACKUP);
    assert_eq!(pair.holder, None);
    pair.brokers[BACKUP].pass(4_000);
    pair.look(BACKUP);
    assert!(pair.serves()[BACKUP]);
    pair.look(BACKUP);
    assert_eq!(pair.announced(BACKUP), (Some("backup"), None));
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    pair.pass(BACKUP, SERVICE_MS);
    pair.start(PRIMARY);
    pair.settle();
    assert_eq!(pair.serves(), [true, false], "a restart ends the hang");
}

#[test]
fn after_an_orderly_stop_the_store_is_left_to_the_primary_unless_failover_on_shutdown_is_set() {
    let mut pair = Pair::serving(false);
    pair.stop(PRIMARY);
    assert_eq!(pair.signature.legacy, FailoverIntent::Kept);
    pair.look(BACKUP);
    assert_eq!((pair.serves(), pair.holder), ([false; 2], None));
    assert!(
        pair.brokers[BACKUP]
            .ha_events
            .contains(&HaEvent::LeftToPrimary)
    );
    pair.start(PRIMARY);
    pair.look(PRIMARY);
    assert_eq!(pair.serves(), [true, false]);

    let mut pair = Pair::serving(true);
    pair.stop(PRIMARY);
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [false, true]);
}

#[test]
fn an_operator_makes_a_backup_serve_that_waits_for_a_primary_that_will_not_come() {
    let mut pair = Pair::serving(false);
    pair.stop(PRIMARY);
    pair.look(BACKUP);
    pair.brokers[BACKUP].input(Input::Operator(Operation::Force));
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [false, true]);
}

#[test]
fn a_backup_does_not_begin_a_new_store() {
    let mut pair = Pair::new(false);
    pair.up[PRIMARY] = false;
    pair.look(BACKUP);
    assert_eq!((pair.serves(), pair.holder), ([false; 2], None));
}

#[test]
fn a_broker_that_loses_the_lock_acknowledges_nothing_more() {
    let mut pair = Pair::serving(false);
    let lost = StoreEvent::Lost("gone".to_owned());
    pair.brokers[PRIMARY].input(Input::Store(lost));
    assert_eq!(
        pair.brokers[PRIMARY].host_commands.last(),
        Some(&HostCommand::Exit(false))
    );
    assert!(!pair.brokers[PRIMARY].node.activation().serves());
    assert!(
        pair.brokers[PRIMARY]
            .store
            .iter()
            .all(|it| !matches!(it, StoreRequest::Sign(it) if it.legacy == FailoverIntent::Kept))
    );
}

#[test]
fn a_holder_whose_lock_is_not_confirmed_delivers_nothing_until_it_is() {
    let mut pair = Pair::serving(false);
    let primary = &mut pair.brokers[PRIMARY];
    let renew = |broker: &mut Broker| {
        let until = broker.now.monotonic.after(Duration::from_secs(5));
        broker.input(Input::Store(StoreEvent::Leased(until)));
    };
    let deliveries = |broker: &mut Broker| {
        let told = broker.told(1);
        told.iter().filter(|it| it.contains("body")).count()
    };
    renew(primary);
    primary.connect(1, "client");
    primary.send(1, message("work", "body"), Some(Anycast));
    primary.consume(1, 1, "work", Some(Anycast));
    primary.pass(4_999);
    primary.send(1, message("work", "body"), Some(Anycast));
    assert_eq!(deliveries(primary), 2);

    primary.pass(1);
    let warning = HaEvent::SharedStore(SharedStoreEvent::LeaseOver);
    assert_eq!(primary.ha_events.last(), Some(&warning));
    primary.send(1, message("work", "body"), Some(Anycast));
    assert_eq!(deliveries(primary), 0);
    assert!(primary.node.backlog() > 0);

    renew(primary);
    assert_eq!(primary.ha_events.last(), Some(&HaEvent::AnswersAgain));
    assert_eq!((deliveries(primary), primary.node.backlog()), (1, 0));
}

#[test]
fn an_operator_turns_on_failover_on_shutdown() {
    let mut pair = Pair::new(false);
    let mut shared = settings(true, false);
    let configuration = &mut shared.engine.management.configuration;
    configuration.insert("isSharedStore".to_owned(), true.into());
    pair.brokers[PRIMARY] = Broker::come_up(shared);
    pair.look(PRIMARY);
    pair.look(BACKUP);
    let primary = &mut pair.brokers[PRIMARY];
    primary.connect(1, "admin");
    let set = Ask::Operation("setFailoverOnServerShutdown", "[true]");
    primary.send(1, request("broker", &set), None);
    primary.input(Input::Disconnected(ConnectionId(1)));
    pair.stop(PRIMARY);
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [false, true]);
}

#[test]
fn a_forced_failover_lets_the_waiting_broker_take_over_despite_the_configuration() {
    let mut pair = Pair::serving(false);
    pair.look(PRIMARY);
    let primary = &mut pair.brokers[PRIMARY];
    primary.connect(1, "admin");
    let force = request("broker", &Ask::Operation("forceFailover", ""));
    primary.send(1, force, None);
    primary.input(Input::Disconnected(ConnectionId(1)));
    pair.carry_out(PRIMARY);
    assert_eq!(pair.up, [false, true]);
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [false, true]);
}

#[test]
fn only_the_holder_of_the_backup_lock_is_announced_and_the_others_redirect() {
    let set = Set::<4>::serving(false);
    assert_eq!(set.announced(PRIMARY), (Some("primary"), Some("backup")));
    assert_eq!(set.announced(BACKUP), (Some("primary"), Some("backup")));
    for side in [SECOND, THIRD] {
        assert_eq!(set.announced(side), (Some("primary"), None));
        let further = &set.brokers[side];
        let awaits = HaEvent::SharedStore(SharedStoreEvent::AwaitsBackupLock);
        assert_eq!(further.ha_events, [awaits]);
        assert!(further.node.served_elsewhere().is_some());
    }
}

#[test]
fn backups_take_over_in_turn_and_each_names_the_next_in_its_first_topology() {
    let mut set = Set::<4>::serving(false);
    for (side, next) in [
        (BACKUP, Some("second")),
        (SECOND, Some("third")),
        (THIRD, None),
    ] {
        set.brokers[side - 1].connect(1, "client");
        send_all(&mut set.brokers[side - 1], "work", 1);
        set.kill(side - 1);
        set.look(side);
        assert_eq!(set.announced(side), (Some(NAMES[side]), next));
        set.settle();
        assert_eq!(set.serves(), std::array::from_fn(|it| it == side));
        assert_eq!(set.brokers[side].queue_len("work"), Some(side));
    }
}

#[test]
fn a_further_backup_is_announced_when_the_backup_stops_and_none_when_all_have() {
    let mut set = Set::<3>::serving(false);
    set.stop(BACKUP);
    set.settle();
    assert_eq!(set.announced(PRIMARY), (Some("primary"), Some("second")));
    let last = set.brokers[SECOND].ha_events.last();
    assert!(matches!(last, Some(HaEvent::AwaitsLock { .. })), "{last:?}");
    set.kill(SECOND);
    set.settle();
    assert_eq!(set.announced(PRIMARY), (Some("primary"), None));
}

#[test]
fn an_active_backup_announces_a_backup_that_starts_later_and_hands_over_to_it() {
    let mut set = Set::<3>::serving(true);
    set.kill(SECOND);
    set.stop(PRIMARY);
    set.settle();
    assert_eq!(set.announced(BACKUP), (Some("backup"), None));
    set.start(SECOND);
    set.settle();
    assert_eq!(set.serves(), [false, true, false], "no failback");
    assert_eq!(set.announced(BACKUP), (Some("backup"), Some("second")));
    set.stop(BACKUP);
    assert_eq!(set.announced(BACKUP).0, Some("second"));
    set.settle();
    assert_eq!(set.serves(), [false, false, true]);
}

#[test]
fn after_a_failback_the_former_active_backup_waits_last_or_exits_without_restart_backup() {
    for restart_backup in [true, false] {
        let mut set = Set::<3>::with(|store| store.standby.restart_backup = restart_backup);
        set.settle();
        set.kill(PRIMARY);
        set.settle();
        set.pass(BACKUP, SERVICE_MS);
        set.start(PRIMARY);
        set.settle();
        assert_eq!(set.serves(), [true, false, false]);
        assert_eq!(set.announced(PRIMARY), (Some("primary"), Some("second")));
        assert_eq!(set.up[BACKUP], restart_backup);
        let waits = set.has_logged(BACKUP, SharedStoreEvent::AwaitsBackupLock);
        assert_eq!(waits, restart_backup);
    }
}

#[test]
fn without_failback_a_waiting_primary_is_announced_and_takes_over_before_the_backups() {
    let mut set = Set::<3>::with(|store| store.standby.allow_failback = false);
    set.settle();
    set.kill(PRIMARY);
    set.settle();
    set.start(PRIMARY);
    set.settle();
    assert_eq!(set.serves(), [false, true, false]);
    assert_eq!(set.announced(BACKUP), (Some("backup"), Some("primary")));
    set.kill(BACKUP);
    set.settle();
    assert_eq!(set.serves(), [true, false, false]);
}

#[test]
fn a_primary_that_returns_during_the_recovery_gets_its_failback_after_two_seconds_of_service() {
    let mut pair = Pair::serving(false);
    pair.kill(PRIMARY);
    pair.brokers[BACKUP].hold_state = true;
    pair.look(BACKUP);
    assert_eq!(pair.serves(), [false; 2]);
    assert_eq!(pair.signature.address.as_deref(), Some("backup"));
    pair.start(PRIMARY);
    pair.look(BACKUP);
    pair.brokers[BACKUP].input(Input::Disk(Completion::StateWritten));
    pair.carry_out(BACKUP);
    pair.pass(BACKUP, SERVICE_MS - 1);
    pair.look(PRIMARY);
    assert_eq!(pair.serves(), [false, true]);
    pair.pass(BACKUP, 1);
    pair.look(PRIMARY);
    assert_eq!(pair.serves(), [true, false]);
}

#[test]
fn a_backup_goes_on_serving_if_the_primary_leaves_again_before_the_failback() {
    let mut pair = Pair::serving(false);
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    pair.start(PRIMARY);
    pair.look(BACKUP);
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    pair.pass(BACKUP, SERVICE_MS);
    assert_eq!(pair.serves(), [false, true]);
}

#[test]
fn only_the_holder_of_the_backup_lock_can_be_forced() {
    let mut set = Set::<3>::serving(false);
    set.stop(PRIMARY);
    set.settle();
    assert!(set.brokers[SECOND].node.served_elsewhere().is_none());
    set.brokers[SECOND].input(Input::Operator(Operation::Force));
    assert!(set.has_logged(SECOND, SharedStoreEvent::NotForced));
    set.kill(BACKUP);
    set.settle();
    assert_eq!(set.serves(), [false; 3]);
    set.brokers[SECOND].input(Input::Operator(Operation::Force));
    set.settle();
    assert_eq!(set.serves(), [false, false, true]);
}

#[test]
fn nothing_is_published_before_the_holder_has_written_the_node_id() {
    let mut set = Set::<3>::new(false);
    set.brokers[PRIMARY].hold_state = true;
    (0..3).for_each(|side| set.look(side));
    assert!(set.brokers.iter().all(|it| it.topology.is_none()));
}

#[test]
fn a_host_that_reports_only_the_peer_still_gets_its_topology_and_failback() {
    let mut pair = Pair::serving(false);
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    pair.pass(BACKUP, SERVICE_MS);
    pair.brokers[BACKUP].input(Input::Store(StoreEvent::Other(PeerStatus {
        address: Some("primary".into()),
        waits: true,
    })));
    assert_eq!(pair.announced(BACKUP), (Some("backup"), Some("primary")));
    let last = pair.brokers[BACKUP].ha_events.last();
    assert_eq!(last, Some(&HaEvent::PrimaryReturns));
}
