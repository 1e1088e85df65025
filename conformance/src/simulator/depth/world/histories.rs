// SPDX-License-Identifier: Apache-2.0
//! Connects the readers of histories to the world's event loop and network, and runs the checks of histories.

use hind_engine::journal::file::is_history;
use hind_engine::notice::history::HistoryEvent;
use hind_model::id::PageId;

use super::{NODE, Phase, World};
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::history::ledger::Ledger;
use crate::simulator::depth::history::reader::Reader;
use crate::simulator::depth::history::retention::Retention;
use crate::simulator::depth::history::{ADDRESSES, Settings};
use crate::simulator::depth::model::TOPIC;
use crate::simulator::disk::bulk::Name;
use crate::simulator::feature::Feature::BitRot;
use crate::simulator::hosts::{Machine, Process};
use crate::simulator::network::{Direction, LinkId};
use crate::simulator::random::Random;

/// The world's number for the first reader.
pub(super) const FIRST: usize = 300;
/// How long readers may take to catch up, and disks to settle, once the faults have stopped.
const SETTLING_MAX: u64 = 60_000 * MILLISECOND;

/// The most files that are damaged in the run of a pair.
const SPOILED_MAX: usize = 4;

/// The histories of a run that has them.
#[derive(Debug)]
pub(super) struct Histories {
    pub retention: Retention,
    pub readers: Vec<Reader>,
    ledgers: Vec<Ledger>,
}

impl Histories {
    pub fn new(settings: Settings, random: &mut Random) -> Self {
        Self {
            retention: Retention::new(settings.limit),
            readers: Reader::all(random),
            ledgers: Ledger::all(),
        }
    }
}

impl Machine {
    /// Whether a fault has damaged or deleted the file of a page.
    fn has_lost(&self, page: PageId, loses_files: bool) -> bool {
        let (bulk, name) = (&self.disk.bulk, Name::Page(page));
        bulk.is_damaged(name) || loses_files && bulk.files().all(|(it, _)| it != name)
    }
}

impl World {
    fn with_reader<R>(
        &mut self,
        client: usize,
        act: impl FnOnce(&mut Reader, &mut Ledger, &mut Context<'_>) -> R,
    ) -> R {
        let mut histories = self.histories.take().expect("only such a run has readers");
        let reader = &mut histories.readers[client - FIRST];
        let ledger = &mut histories.ledgers[reader.address];
        let result = act(reader, ledger, &mut self.cx());
        self.histories = Some(histories);
        result
    }

    /// Runs one step of a reader.
    pub(super) fn reader_act(&mut self, client: usize) {
        let (link, sweeps) =
            self.with_reader(client, |it, _, _| (it.link(), it.sweeps_from.is_some()));
        let works = self.phase == Phase::Work;
        let pause = self.hosts.random.between(100_000, 1_500_000)
            * if works { self.hosts.layout.pace } else { 20 };
        self.later(pause, client);
        if works && self.has(BitRot) && self.hosts.random.chance(2) {
            self.spoil_history();
        }
        self.select_machine_of(link);
        match link {
            Some(link) if works && self.hosts.random.chance(5) => self.hang_up(client, link),
            Some(link) => {
                let bytes = self.with_reader(client, |reader, _, cx| reader.step(cx));
                self.hosts.carry(link, Direction::Up, bytes.into());
            }
            None if self.view().open && (works || sweeps) => {
                let connection = self.model.connected();
                let link = self.new_link(client, self.current, connection);
                let bytes = self.with_reader(client, |it, ledger, cx| it.connect(link, ledger, cx));
                self.hosts.carry(link, Direction::Up, bytes.into());
            }
            None => {}
        }
    }

    fn hang_up(&mut self, client: usize, link: LinkId) {
        self.break_link(link);
        self.reader_closed(client, link);
    }

    /// Bytes of the broker arrive at a reader.
    pub(super) fn reader_arrive(&mut self, client: usize, bytes: &[u8]) -> Result<(), Violation> {
        self.with_reader(client, |reader, ledger, cx| {
            reader.receive(bytes, ledger, cx)
        })
    }

    /// A reader learns that its link has ended.
    pub(super) fn reader_closed(&mut self, client: usize, id: LinkId) {
        self.with_reader(client, |reader, _, cx| {
            if reader.link() == Some(id) {
                reader.disconnected(cx.model);
            }
        });
    }

    /// Looks at the histories of the current broker, or of its process that has just `ended`, if it is the active one.
    pub(super) fn observe_histories(&mut self, ended: Option<&Process>) -> Result<(), Violation> {
        let (machine, is_late) = (&self.hosts.machines[self.current], self.is_late());
        let process = ended.or(machine.process.as_ref());
        let (
            Some(Histories {
                retention, ledgers, ..
            }),
            Some(process),
        ) = (&mut self.histories, process)
        else {
            return Ok(());
        };
        if is_late || !process.node().activation().serves() {
            return Ok(());
        }
        // The call that frees the disk may still delete for it.
        let short = process.is_disk_full.then_some(machine.incarnation);
        retention.short = short.or(retention.short);
        retention.observe(
            process.node(),
            machine.incarnation,
            clock::at(self.hosts.now),
            ledgers,
            &self.model,
            &mut self.hosts.counters,
        )?;
        retention.short = short;
        Ok(())
    }

    /// Damages the file of a history under an active broker whose replica has a good copy. All such faults hit one machine.
    fn spoil_history(&mut self) {
        let bulk = &self.machine().disk.bulk;
        let is_single_fault = !self.hosts.layout.loses_files()
            && !self.hosts.may_fork(NODE)
            && self
                .hosts
                .machines
                .iter()
                .all(|it| it.broker.rank == self.current || it.disk.bulk.damage().is_empty());
        if !is_single_fault || !self.machine().has_replica() || bulk.damage().len() >= SPOILED_MAX {
            return;
        }
        let has_copy = |name: &Name| {
            let mut replicas = self.hosts.machines.iter().filter(|it| it.is_replica());
            replicas.any(|it| it.disk.bulk.files().any(|file| file == (*name, true)))
        };
        let sealed = bulk
            .files()
            .filter(|(name, sealed)| *sealed && !bulk.is_damaged(*name));
        let of_history = |name: &Name| matches!(name, Name::Page(id) if is_history(*id));
        let names = Vec::from_iter(
            sealed
                .map(|(name, _)| name)
                .filter(of_history)
                .filter(has_copy),
        );
        if !names.is_empty() {
            let name = self.hosts.random.pick(&names);
            self.hosts.machines[self.current].disk.bulk.spoil(name);
            self.hosts.counters.hit("lost.history_spoiled");
            self.note(format_args!("disk"), format_args!("spoils {name:?}"));
        }
    }

    /// Whether a replica has copied the damaged file of a page, because the one with the good copy had failed.
    fn has_copied_damage(&self, page: PageId) -> bool {
        let machines = self.hosts.machines.iter();
        machines.filter(|it| it.has_lost(page, false)).count() > 1
    }

    /// Checks what the current broker logs about a history. Readers may miss what it reports as damaged.
    pub(super) fn history_event(&mut self, event: &HistoryEvent) -> Result<(), Violation> {
        let (counter, page) = match event {
            HistoryEvent::Damaged { page, .. } => ("history.damaged", Some(*page)),
            HistoryEvent::Missing { first, .. } => ("history.file_missing", Some(*first)),
            HistoryEvent::Missed { .. } => ("history.reader_overtaken", None),
            _ => ("history.other_event", None),
        };
        self.hosts.counters.hit(counter);

        let is_lost = |page| {
            self.machine()
                .has_lost(page, self.hosts.layout.loses_files())
        };
        let has_good_copy = |page| self.machine().has_replica() && !self.has_copied_damage(page);
        // The files of an unmounted volume are only logged as missing.
        let is_hidden = matches!(event, HistoryEvent::Missing { .. })
            && self.machine().disk.bulk.has_listed_mount_point();
        if page.is_some_and(|it| !is_lost(it) || has_good_copy(it)) && !is_hidden {
            let what =
                format!("it gives up a file that is sound here or on its replica: {event:?}");
            return Err(Violation::new("damage", what));
        }
        if let HistoryEvent::Damaged {
            address, offsets, ..
        } = event
            && let Some(index) = ADDRESSES.iter().position(|it| **it == **address)
            && let Some(histories) = &mut self.histories
        {
            histories.ledgers[index].damaged.push(offsets.clone());
        }
        Ok(())
    }

    /// Lets the readers that are connected catch up, and the others read all that is left. Then all leave.
    pub(super) fn read_histories(&mut self) -> Result<(), Violation> {
        let Some(histories) = &mut self.histories else {
            return Ok(());
        };
        histories
            .readers
            .iter_mut()
            .for_each(|it| it.sweeps_from = Some(0));
        let clients = FIRST..FIRST + histories.readers.len();
        self.settle(|world| {
            let Histories {
                readers, ledgers, ..
            } = world.histories.as_ref().expect("it has them");
            let is_behind = |it: &&Reader| !it.has_caught_up(&ledgers[it.address], &world.model);
            match readers.iter().find(is_behind) {
                Some(it) => {
                    let what = format!("{it:?} does not reach {}", ledgers[it.address].extent.end);
                    Err(Violation::new("stream", what))
                }
                None => Ok(()),
            }
        })?;
        for client in clients {
            let link = self.with_reader(client, |reader, _, _| {
                reader.sweeps_from = None;
                reader.link()
            });
            link.into_iter().for_each(|link| self.hang_up(client, link));
        }
        Ok(())
    }

    /// Reads every history once more, and checks its content and its files.
    pub(super) fn check_histories(&mut self) -> Result<(), Violation> {
        self.read_histories()?;
        let Some(histories) = &self.histories else {
            return Ok(());
        };
        let topic = TOPIC.replace('.', "/");
        for ledger in &histories.ledgers {
            let found =
                ledger.at_rest(&self.model, |uid| self.mqtt.mqtt_model.topic(uid) == topic)?;
            self.hosts.counters.add("check.history_promises", found);
        }
        let files = self.settle(|world| {
            let (is_alone, loses) = (
                !world.hosts.layout.is_replicated(),
                world.hosts.layout.loses_files(),
            );
            let keepers = world
                .hosts
                .machines
                .iter()
                .filter(|it| world.views[it.broker.rank].open || it.is_replica());
            let running = keepers.filter_map(|it| Some((it, it.process.as_ref()?)));
            let check = |(machine, process): (&Machine, _)| {
                // The readers have made the active broker repair its files. A replica does so at its next scrub.
                let may_be_lost = |page| match is_alone {
                    true => machine.has_lost(page, loses),
                    false => {
                        machine.has_lost(page, false)
                            && (machine.is_replica() || world.has_copied_damage(page))
                    }
                };
                check::history_files::at_rest(process, &machine.disk, may_be_lost)
            };
            running.map(check).sum()
        })?;
        self.hosts.counters.add("check.history_files", files);
        Ok(())
    }

    /// Runs until a check passes. Fails with its violation if that takes too long.
    fn settle<T>(&mut self, check: impl Fn(&Self) -> Result<T, Violation>) -> Result<T, Violation> {
        let stuck = self.hosts.now + SETTLING_MAX;
        loop {
            match check(self) {
                Err(_) if self.hosts.now < stuck => {}
                result => return result,
            }
            let next = self.hosts.now + 50 * MILLISECOND;
            while self.hosts.now < next {
                self.step()?;
            }
        }
    }
}
