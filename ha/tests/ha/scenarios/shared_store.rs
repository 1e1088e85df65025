// SPDX-License-Identifier: Apache-2.0
//! Two nodes with a shared store: failover, failback and the loss of the lock.

use std::sync::Arc;

use hind_engine::notice::Notice;
use hind_engine::storage::request::Batch;
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::HaEvent;
use hind_ha::policy::Standby;
use hind_ha::shared_store::{
    FailoverIntent, PeerStatus, Signature, StoreEvent, StoreRequest, StoreSettings,
};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::ConnectionId;
use hind_model::random::Random;

use crate::scenarios::broker::*;
use crate::scenarios::management::{Ask, request};

const PRIMARY: usize = 0;
const BACKUP: usize = 1;

/// The pair, and what the host of each of them sees at the lock.
struct Pair {
    brokers: [Broker; 2],
    holder: Option<usize>,
    signature: Signature,
    up: [bool; 2],
}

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

impl Pair {
    /// Both have come up, and none has the lock.
    fn new(failover_on_shutdown: bool) -> Self {
        Self {
            brokers: [true, false]
                .map(|primary| Broker::come_up(settings(primary, failover_on_shutdown))),
            holder: None,
            signature: Signature::default(),
            up: [true; 2],
        }
    }

    /// The primary serves, and the backup knows.
    fn serving(failover_on_shutdown: bool) -> Self {
        let mut pair = Self::new(failover_on_shutdown);
        pair.look(PRIMARY);
        pair.look(BACKUP);
        assert!(pair.brokers[PRIMARY].node.activation().serves());
        pair
    }

    fn other(&self, side: usize) -> PeerStatus {
        let name = if side == PRIMARY { "backup" } else { "primary" };
        PeerStatus {
            address: Some(Arc::from(name)),
            waits: self.up[1 - side] && self.holder != Some(1 - side),
        }
    }

    /// One side looks at the lock, as its host does all the time.
    fn look(&mut self, side: usize) {
        let other = self.other(side);
        let event = match self.holder {
            Some(holder) if holder == side => StoreEvent::Other(other),
            Some(_) => {
                let now = self.brokers[side].now.monotonic;
                StoreEvent::Held(now, self.signature.clone())
            }
            None => {
                self.holder = Some(side);
                self.read_disk(side);
                StoreEvent::Locked(self.signature.clone(), other)
            }
        };
        self.brokers[side].input(Input::Store(event));
        self.carry_out(side);
    }

    /// There is one disk: whoever has the lock sees what the other one has left.
    fn read_disk(&mut self, side: usize) {
        let [primary, backup] = &mut self.brokers;
        let (from, to) = match side {
            PRIMARY => (backup, primary),
            _ => (primary, backup),
        };
        if from.state.is_some() {
            to.files.clone_from(&from.files);
            to.state.clone_from(&from.state);
        }
    }

    fn carry_out(&mut self, side: usize) {
        for request in std::mem::take(&mut self.brokers[side].store) {
            assert_eq!(self.holder, Some(side), "{request:?} without the lock");
            match request {
                StoreRequest::Open => {}
                StoreRequest::LetGo => self.holder = None,
                StoreRequest::Sign(signature) => {
                    self.signature = signature;
                    let signed = StoreEvent::Signed(self.signature.legacy);
                    self.brokers[side].input(Input::Store(signed));
                    self.carry_out(side);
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
    }

    fn start(&mut self, side: usize) {
        self.up[side] = true;
        self.brokers[side].crash_and_come_up();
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

    fn serves(&self) -> [bool; 2] {
        [PRIMARY, BACKUP].map(|side| self.up[side] && self.brokers[side].node.activation().serves())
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
        // The test's disk is the backup's copy.
        pair.brokers[PRIMARY].state = None;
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
