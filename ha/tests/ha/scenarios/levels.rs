// SPDX-License-Identifier: Apache-2.0
//! When a store rises to format level 3, and what a peer of level 2 may count on.

use hind_engine::journal::Level;
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::integrity::Integrity;
use hind_ha::pair::HaEvent;
use hind_ha::shared_store::{
    FailoverIntent, PeerStatus, SharedStoreEvent, Signature, StoreEvent, WaitingBroker,
};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::Outcome;

use crate::harness::broker::*;
use crate::harness::levels::*;
use crate::harness::management::{Ask, request};
use crate::harness::merge::{available, heal};
use crate::harness::pairs::Pair;
use crate::scenarios::shared_store;

const RAISED: HaEvent = HaEvent::Integrity(Integrity::LevelRaised(Level(3)));
const OPERATOR: u64 = 70;
const CLIENT: u64 = 71;

impl Broker {
    /// Stores a cluster entry.
    fn add_connector(&mut self, name: &str) {
        let parameters = format!(r#"["{name}","tcp://far:1"]"#);
        let adding = request("broker", &Ask::Operation("addConnector", &parameters));
        self.connect(OPERATOR, "admin");
        self.send(OPERATOR, adding, None);
        self.lose(OPERATOR);
    }

    fn connectors(&self) -> usize {
        self.node.engine().state().listed_security_settings().len()
    }
}

fn small(mut settings: Settings) -> Settings {
    settings.journal.file_size = 8_192;
    settings
}

#[track_caller]
fn assert_in_sync(pair: &Pair, level: u32, connectors: usize) {
    assert_eq!(pair.digest(0), pair.digest(1));
    for broker in &pair.brokers {
        broker.assert_level(level);
        assert_eq!(broker.connectors(), connectors);
    }
}

#[test]
fn a_single_broker_rises_once_and_before_its_first_record_of_level_3() {
    let mut broker = Broker::start(Settings::default());
    broker.connect(CLIENT, "a");
    broker.send(CLIENT, message("q", "x"), Some(Anycast));
    broker.crash_and_restart();
    broker.assert_level(2);
    broker.hold_disk = true;
    broker.add_connector("a");
    assert_eq!(broker.stated(), (Some(Level(3)), Some(4)));
    assert!(!broker.has_new_kind());
    broker.release_disk();
    broker.add_connector("b");
    assert_eq!(broker.ha_events, [RAISED]);
    broker.crash_and_restart();
    broker.pass(2_000);
    broker.assert_level(3);
    assert_eq!((broker.connectors(), &broker.ha_events[..]), (2, &[][..]));
}

#[test]
fn the_level_survives_the_loss_of_the_files_that_state_it() {
    for (keeps_manifest, keeps_state) in [(false, true), (true, false), (false, false)] {
        let mut broker = Broker::start(Settings::default());
        broker.add_connector("a");
        broker.manifest.take_if(|_| !keeps_manifest);
        broker.state.take_if(|_| !keeps_state);
        broker.crash_and_restart();
        broker.assert_level(3);
    }
}

#[test]
fn both_stores_of_a_pair_rise_when_both_brokers_support_the_level() {
    let mut pair = Pair::start();
    assert_in_sync(&pair, 2, 0);
    pair.brokers[0].add_connector("a");
    pair.exchange();
    assert_in_sync(&pair, 3, 1);
    assert!(pair.brokers.iter().all(|it| it.ha_events.contains(&RAISED)));
}

#[test]
fn a_peer_of_level_2_rejoins_whatever_was_stored_without_it() {
    let mut pair = at_level_2(Pair::start());
    pair.brokers[0].add_connector("together");
    pair.exchange();
    assert_in_sync(&pair, 2, 1);
    pair.kill(1);
    pair.pass(1_000);
    pair.brokers[0].add_connector("alone");
    pair.start_alone(0);
    pair.pass(5_000);
    pair.brokers[0].add_connector("restarted");
    pair.restart(1);
    pair.pass(500);
    assert_in_sync(&pair, 2, 3);
    pair.kill(0);
    pair.brokers[1].add_connector("taken over");
    pair.restart(0);
    assert_in_sync(&pair, 2, 4);
}

#[test]
fn a_peer_that_has_left_at_level_3_may_return_at_level_2() {
    let mut pair = Pair::start();
    pair.kill(1);
    pair.pass(1_000);
    pair.brokers[0].add_connector("a");
    pair.level = Level(2);
    pair.restart(1);
    assert_in_sync(&pair, 2, 1);
}

#[test]
fn compaction_keeps_the_forms_of_level_2_until_the_peer_is_upgraded() {
    let settings = |primary| small(crate::harness::pairs::settings(primary));
    let mut pair = at_level_2(Pair::with(settings));
    pair.brokers[0].add_connector("a");
    for level in [2, 3] {
        let newest = *pair.brokers[0].files.keys().last().expect("a segment");
        for _ in 0..30 {
            pair.brokers[0].connect(CLIENT, "a");
            pair.brokers[0].send(CLIENT, message("q", &"x".repeat(3_000)), Some(Anycast));
            pair.brokers[0].consume(CLIENT, 1, "q", None);
            pair.exchange();
            pair.brokers[0].settle(CLIENT, 1, 1, Outcome::Accepted);
            pair.brokers[0].lose(CLIENT);
            pair.exchange();
        }
        assert!(!pair.brokers[0].files.contains_key(&newest));
        assert_in_sync(&pair, level, 1);
        pair.kill(1);
        pair.level = Level(3);
        pair.restart(1);
        pair.pass(500);
        assert_in_sync(&pair, level, 1);
    }
}

#[test]
fn a_peer_of_level_2_is_refused_after_the_rise_and_joins_when_it_is_upgraded() {
    let mut pair = Pair::start();
    pair.kill(1);
    let stale = &pair.brokers[1];
    let stale = (
        stale.files.clone(),
        stale.state.clone(),
        stale.manifest.clone(),
    );
    pair.restart(1);
    pair.brokers[0].add_connector("a");
    pair.exchange();
    pair.kill(1);
    let backup = &mut pair.brokers[1];
    (backup.files, backup.state, backup.manifest) = stale.clone();
    pair.level = Level(2);
    pair.brokers[0].ha_events.clear();
    pair.restart(1);
    pair.pass(10_000);
    let refusal = HaEvent::Integrity(Integrity::PeerTooOld {
        peer: "somewhere:61616".into(),
        supported: Level(2),
        needed: Level(3),
    });
    let events = pair.brokers[0].ha_events.iter();
    assert_eq!(events.filter(|it| **it == refusal).count(), 1);
    assert!(pair.is_linked());
    assert!(pair.brokers[1].files == stale.0);
    pair.brokers[0].connect(CLIENT, "a");
    let ticket = pair.brokers[0].send(CLIENT, message("q", "x"), Some(Anycast));
    assert!(
        pair.brokers[0]
            .told(CLIENT)
            .contains(&format!("done {ticket}"))
    );
    pair.kill(0);
    pair.pass(10_000);
    assert_eq!(pair.brokers[1].host_commands, [HostCommand::Ajar]);
    pair.level = Level(3);
    pair.restart(0);
    pair.pass(5_000);
    assert_in_sync(&pair, 3, 1);
}

#[test]
fn a_split_raises_neither_store() {
    let mut pair = Pair::with(available);
    pair.pass(500);
    pair.cut();
    pair.pass(5_000);
    for broker in &mut pair.brokers {
        broker.add_connector("a");
        assert_eq!(broker.connectors(), 1);
    }
    pair.level = Level(2);
    heal(&mut pair);
    assert_in_sync(&pair, 2, 1);
}

#[test]
fn a_damaged_store_that_is_copied_from_its_peer_rises_again() {
    let mut pair = Pair::start();
    pair.brokers[0].add_connector("a");
    pair.pass(2_000);
    pair.kill(1);
    let mut files = pair.brokers[1].files.values_mut();
    files.next().expect("a segment")[100] ^= 1;
    pair.restart(1);
    assert!(pair.brokers[1].files.is_empty());
    pair.brokers[1].assert_level(2);
    pair.connect();
    pair.pass(500);
    assert_in_sync(&pair, 3, 1);
}

#[test]
fn a_shared_store_rises_only_while_every_waiting_broker_states_the_level() {
    let mut broker = Broker::come_up(shared_store::settings(true, false));
    let locked = StoreEvent::Locked(Signature::default(), PeerStatus::default());
    broker.input(Input::Store(locked));
    broker.add_connector("unknown");
    broker.input(waiting(&[(false, Some(3))]));
    broker.input(waiting(&[]));
    broker.add_connector("gone");
    broker.input(waiting(&[(false, Some(3)), (false, None)]));
    broker.add_connector("older");
    broker.assert_level(2);
    broker.input(waiting(&[(false, Some(3)), (false, Some(3))]));
    broker.add_connector("waiting");
    broker.assert_level(3);
    assert_eq!(broker.connectors(), 4);
}

/// Brokers wait for a shared store: whether each is the primary, and the level that it states. Its rank is its address.
fn waiting(brokers: &[(bool, Option<u32>)]) -> Input {
    let broker = |(rank, &(is_primary, level)): (usize, &(bool, Option<u32>))| WaitingBroker {
        address: Some(rank.to_string().into()),
        is_primary,
        level: level.map(Level),
    };
    let brokers = brokers.iter().enumerate().map(broker);
    Input::Store(StoreEvent::Waiting(brokers.collect()))
}

/// A backup that has taken over a shared store.
fn active_backup(allow_failback: bool) -> Broker {
    let mut settings = shared_store::settings(false, false);
    let store = settings.store.as_mut().expect("a shared store");
    store.standby.allow_failback = allow_failback;
    let mut broker = Broker::come_up(settings);
    let signature = Signature {
        legacy: FailoverIntent::Open,
        ..Signature::default()
    };
    let locked = StoreEvent::Locked(signature, PeerStatus::default());
    broker.input(Input::Store(locked));
    broker
}

#[test]
fn a_shared_store_does_not_rise_while_its_primary_is_down() {
    let mut broker = active_backup(false);
    broker.input(waiting(&[(false, Some(3))]));
    broker.add_connector("down");
    broker.assert_level(2);
    broker.input(waiting(&[(true, Some(3)), (false, Some(3))]));
    broker.add_connector("back");
    broker.assert_level(3);
}

#[test]
fn a_broker_that_cannot_read_the_shared_store_is_neither_announced_nor_failed_back_to() {
    let mut broker = active_backup(true);
    // The failback that this begins waits for its signature, which the test never confirms.
    broker.input(waiting(&[(true, Some(3))]));
    broker.add_connector("rises");
    broker.assert_level(3);
    broker.crash_and_come_up();
    broker.input(Input::Operator(Operation::Force));
    let locked = StoreEvent::Locked(Signature::default(), PeerStatus::default());
    broker.input(Input::Store(locked));
    for (brokers, backup) in [
        (&[(true, None)][..], None),
        (&[(true, None), (false, Some(3))], Some("1")),
    ] {
        broker.input(waiting(brokers));
        let published = broker.topology.as_ref().expect("it serves");
        assert_eq!(published.backup.as_deref(), backup);
    }
    let too_old = HaEvent::SharedStore(SharedStoreEvent::TooOld {
        address: Some("0".into()),
        level: Level(3),
    });
    let logged = broker.ha_events.iter().filter(|it| **it == too_old);
    assert_eq!(logged.count(), 1);
    assert!(!broker.ha_events.contains(&HaEvent::PrimaryReturns));
}
