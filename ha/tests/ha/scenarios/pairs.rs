// SPDX-License-Identifier: Apache-2.0
//! Two whole nodes and a link between them: what clients of a replicated pair may count on.

use std::sync::Arc;

use hind_engine::journal::JournalSettings;
use hind_engine::journal::request::{Completion, Request};
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::identity::VoterSet;
use hind_ha::input::{Input, Operation};
use hind_ha::integrity::Integrity;
use hind_ha::pair::HaEvent;
use hind_ha::peer::{Hello, LinkId, Message, PeerEvent, PeerRequest, PeerRole};
use hind_ha::policy::IsolationPolicy;
use hind_ha::{Node, Seed};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Outcome, TransactionCommand};
use hind_model::id::{ConnectionId, Ticket, TransactionId};

use crate::harness::broker::*;
use crate::harness::pairs::*;

#[test]
fn a_replica_has_everything_that_was_acknowledged_and_serves_it_when_the_active_one_is_killed() {
    let mut pair = Pair::start();
    assert_eq!(
        pair.brokers[0].host_commands,
        [HostCommand::Ajar, HostCommand::Open]
    );
    assert_eq!(pair.brokers[1].host_commands, [HostCommand::Ajar]);
    assert!(pair.brokers[1].ha_events.contains(&HaEvent::InSync));
    let active = &mut pair.brokers[0];
    active.connect(1, "a");
    let ticket = active.send(1, message("q", "x"), Some(Anycast));
    assert_eq!(active.told(1), [""; 0], "the other disk has not answered");
    pair.exchange();
    let done = format!("done {ticket}");
    assert!(pair.brokers[0].told(1).contains(&done));
    assert_eq!(pair.digest(0), pair.digest(1));
    pair.pass(500);
    pair.kill(0);
    let standby = &mut pair.brokers[1];
    assert_eq!(
        standby.host_commands,
        [HostCommand::Ajar, HostCommand::Open]
    );
    standby.connect(2, "a");
    standby.consume(2, 1, "q", None);
    assert!(standby.told(2).contains(&"1 x #1".to_owned()));
    standby.settle(2, 1, 1, Outcome::Accepted);
    pair.restart(0);
    assert_eq!(pair.brokers[0].host_commands, [HostCommand::Ajar]);
    assert!(pair.brokers[0].ha_events.contains(&HaEvent::InSync));
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn the_active_broker_continues_once_its_replica_cannot_take_over_and_at_once_if_that_is_dead() {
    for is_dead in [false, true] {
        let mut pair = Pair::start();
        pair.pass(500);
        match is_dead {
            true => pair.kill(1),
            false => pair.forget_link(),
        }
        pair.brokers[0].connect(1, "a");
        let ticket = pair.brokers[0].send(1, message("q", "x"), Some(Anycast));
        let done = format!("done {ticket}");
        pair.pass(1_000);
        assert_eq!(pair.brokers[0].told(1).contains(&done), is_dead);
        pair.pass(3_000);
        assert!(is_dead || pair.brokers[0].told(1).contains(&done));
        pair.restart(1);
        assert_eq!(pair.digest(0), pair.digest(1));
    }
}

#[test]
fn a_message_that_a_consumer_holds_at_a_hand_over_comes_again_as_redelivered() {
    let mut pair = Pair::start();
    pair.brokers[0].connect(1, "a");
    pair.brokers[0].send(1, message("q", "held"), Some(Anycast));
    pair.brokers[0].send(1, message("other", "waiting"), Some(Anycast));
    pair.brokers[0].consume(1, 1, "q", Some(Anycast));
    pair.exchange();
    pair.brokers[0].input(Input::Operator(Operation::Stop));
    pair.exchange();
    pair.brokers[1].connect(2, "a");
    pair.brokers[1].consume(2, 1, "q", Some(Anycast));
    pair.brokers[1].consume(2, 2, "other", Some(Anycast));
    pair.exchange();
    let mut told = pair.brokers[1].told(2);
    told.retain(|it| it.contains('#'));
    assert_eq!(told, ["1 held #1 again 1", "2 waiting #1"]);
}

#[test]
fn a_held_message_counts_one_attempt_if_its_consumer_leaves_during_a_hand_over_or_that_fails() {
    for fails in [false, true] {
        let mut pair = Pair::start();
        pair.brokers[0].connect(1, "a");
        pair.brokers[0].send(1, message("q", "held"), Some(Anycast));
        pair.brokers[0].consume(1, 1, "q", Some(Anycast));
        pair.pass(500);
        pair.brokers[0].input(Input::Operator(Operation::Stop));
        if fails {
            pair.kill(1);
        }
        pair.brokers[0].lose(1);
        pair.exchange();
        let queues = &pair.brokers[0].node.engine().state().queues;
        let entries = queues.named("q").expect("there").entries();
        assert_eq!(Vec::from_iter(entries.map(|it| it.1.attempts)), [1]);
    }
}

#[test]
fn a_broker_that_is_stopped_hands_over_and_lets_its_clients_go() {
    let mut pair = Pair::start();
    pair.brokers[0].connect(1, "a");
    pair.brokers[0].send(1, message("q", "x"), Some(Anycast));
    pair.exchange();
    pair.brokers[0].input(Input::Operator(Operation::Stop));
    pair.exchange();
    assert_eq!(
        pair.brokers[1].host_commands,
        [HostCommand::Ajar, HostCommand::Open]
    );
    let stopping = pair.brokers[0].told(1);
    assert!(
        stopping
            .last()
            .is_some_and(|last| last.starts_with("Stopping")),
        "{stopping:?}"
    );
    pair.brokers[0].lose(1);
    assert_eq!(
        pair.brokers[0].host_commands.last(),
        Some(&HostCommand::Exit(true))
    );
    pair.kill(0);
    assert_eq!(pair.brokers[1].queue_len("q"), Some(1));
    pair.restart(0);
    assert_eq!(pair.brokers[0].host_commands, [HostCommand::Ajar]);
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn a_replica_that_joins_late_catches_up_without_delaying_producers() {
    let mut pair = Pair::start();
    pair.kill(1);
    pair.pass(3_000);
    pair.brokers[0].is_checked = false;
    pair.brokers[0].connect(1, "a");
    for n in 0..30_000 {
        let body = format!("{n:01000}");
        pair.brokers[0].send(1, message("q", &body), Some(Anycast));
    }
    let told = pair.brokers[0].told(1);
    assert_eq!(
        told.iter().filter(|it| it.starts_with("done")).count(),
        30_000
    );
    pair.brokers[1].is_checked = false;
    pair.restart(1);
    assert!(pair.brokers[1].ha_events.contains(&HaEvent::InSync));
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn a_transaction_longer_than_some_segments_reaches_a_replica_that_comes_late() {
    const TRANSACTION: TransactionId = TransactionId(5);
    let mut pair = Pair::with_journal(&JournalSettings {
        file_size: 8192,
        ..JournalSettings::default()
    });
    pair.kill(1);
    pair.pass(3_000);
    let active = &mut pair.brokers[0];
    active.connect(1, "a");
    active.transaction(1, 5, TransactionCommand::Begin(SESSION));
    for n in 0..16 {
        let long = message("q", &format!("{n:04000}"));
        active.send_in(1, long, Some(Anycast), Some(TRANSACTION));
    }
    active.transaction(1, 5, TransactionCommand::Commit(Some(Ticket(999))));
    pair.restart(1);
    assert!(pair.brokers[1].ha_events.contains(&HaEvent::InSync));
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn a_link_that_opens_before_the_log_is_read_is_not_forgotten() {
    let mut pair = Pair::start();
    pair.kill(1);
    let early = Input::Peer(LinkId(9), PeerEvent::Opened);
    let mut late = Node::new(settings(false), Seed(1 << 64));
    let mut effects = Effects::default();
    let now = pair.brokers[0].now;
    late.handle(now, early, &mut effects);
    late.handle(now, Input::Start, &mut effects);
    let read = effects.disk.contains(&Request::ReadState);
    assert!(read && effects.peers.is_empty());
    for answer in [
        Completion::State(None),
        Completion::Segments(Vec::new()),
        Completion::Synced,
    ] {
        late.handle(now, Input::Disk(answer), &mut effects);
    }
    let hello = |it: &PeerRequest| matches!(it, PeerRequest::Say(LinkId(9), Message::Hello(_)));
    assert!(effects.peers.iter().any(hello), "{:?}", effects.peers);
}

#[test]
fn records_that_do_not_follow_end_the_link_and_the_replica_begins_again() {
    let mut pair = Pair::start();
    let bad = Message::Records(vec![bytes::Bytes::from_static(
        b"not a record at all, but long enough to have a head",
    )]);
    let link = pair.link;
    pair.brokers[1].input(Input::Peer(link, PeerEvent::Said(bad)));
    let ended = pair.brokers[1].peers.contains(&PeerRequest::HangUp(link));
    assert!(ended, "{:?}", pair.brokers[1].peers);
    let Some(HaEvent::Integrity(Integrity::StreamRejected { peer, cause })) = pair.brokers[1]
        .ha_events
        .iter()
        .rfind(|it| matches!(it, HaEvent::Integrity(_)))
    else {
        panic!("the cause is not reported: {:?}", pair.brokers[1].ha_events);
    };
    assert_eq!(&**peer, "somewhere:61616");
    assert!(cause.contains("byte 0"), "{cause}");
    // What the other one had said before it heard of the end comes late, and changes nothing.
    let active = pair.brokers[0].node.identity().expect("known").clone();
    let late = Message::Hello(Hello {
        broker: active.broker_id,
        node: Some(active.node_id),
        group: Arc::from(""),
        primary: true,
        isolation: Some(IsolationPolicy::Safe),
        role: PeerRole::Active,
        epoch: active.epoch,
        mark: active.mark,
        history: active.history,
        end: pair.brokers[0].node.storage().appended(),
        address: Arc::from("somewhere:61616"),
        electorate: VoterSet::default(),
    });
    pair.brokers[1].input(Input::Peer(link, PeerEvent::Said(late)));
    pair.exchange();
    pair.brokers[1].ha_events.clear();
    pair.connect();
    pair.pass(2_500);
    assert!(pair.brokers[1].ha_events.contains(&HaEvent::InSync));
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn s8_an_operator_makes_the_survivor_serve_and_what_the_other_one_has_is_set_aside_on_its_return() {
    let mut pair = Pair::start();
    pair.pass(500);
    // The network is cut, and then the host of the active one dies: nobody can say that it is dead.
    pair.up[0] = false;
    pair.is_linked = false;
    pair.pass(3_000);
    assert_eq!(pair.brokers[1].host_commands, [HostCommand::Ajar]);
    assert!(pair.brokers[1].ha_events.contains(&HaEvent::MayNotTakeOver));
    pair.brokers[1].input(Input::Operator(Operation::Force));
    assert_eq!(
        pair.brokers[1].host_commands,
        [HostCommand::Ajar, HostCommand::Open]
    );
    pair.restart(0);
    pair.pass(500);
    assert_eq!(
        pair.brokers[0].host_commands.last(),
        Some(&HostCommand::Ajar)
    );
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn a_forced_broker_that_steps_down_takes_the_journal_of_its_peer() {
    let mut pair = Pair::with_journal(&JournalSettings {
        file_size: 8192,
        ..JournalSettings::default()
    });
    pair.brokers[0].connect(1, "a");
    pair.brokers[0].send(1, message("kept", "x"), Some(Anycast));
    pair.exchange();
    pair.pass(500);
    pair.kill(1);
    pair.pass(3_000);
    pair.kill(0);
    pair.force(1);
    let forced = &mut pair.brokers[1];
    // It gives up what both logs had in common.
    let before = forced.node.storage().oldest();
    forced.connect(2, "a");
    forced.send(2, message("q", "first"), Some(Anycast));
    forced.consume(2, 1, "q", None);
    forced.settle(2, 1, 1, Outcome::Accepted);
    for n in 2..200 {
        forced.send(2, message("q", &"y".repeat(500)), Some(Anycast));
        forced.settle(2, 1, n, Outcome::Accepted);
    }
    assert!(forced.node.storage().oldest() > before);
    forced.input(Input::Disconnected(ConnectionId(2)));
    // The other one, which was the last to serve before, has more to say.
    pair.restart(0);
    for _ in 0..5 {
        if !pair.is_linked {
            pair.connect();
        }
        pair.pass(1_000);
    }
    assert_eq!(
        pair.brokers[0].host_commands.last(),
        Some(&HostCommand::Open)
    );
    assert_eq!(
        pair.brokers[1].host_commands.last(),
        Some(&HostCommand::Ajar)
    );
    assert_eq!(pair.brokers[1].queue_len("kept"), Some(1));
    assert_eq!(pair.digest(0), pair.digest(1));
}

/// A pair whose halves cannot see each other, and neither is told.
fn apart(isolation: IsolationPolicy) -> Pair {
    let mut pair = Pair::with(|primary| {
        let mut settings = settings(primary);
        if let Some(pair) = &mut settings.pair {
            pair.isolation = Some(isolation);
        }
        settings
    });
    for name in ["both", "taken", "seen"] {
        pair.brokers[0].connect(1, name);
        pair.brokers[0].send(1, message(name, name), Some(Anycast));
        pair.exchange();
        pair.brokers[0].lose(1);
    }
    pair.exchange();
    pair.pass(500);
    pair.is_linked = false;
    pair
}

#[test]
fn safe_standby_the_replica_serves_when_the_lease_of_the_active_one_is_over_and_that_has_stopped() {
    let mut pair = apart(IsolationPolicy::SafeStandby);
    let mut stopped_first = false;
    for _ in 0..50 {
        pair.pass(100);
        let serves =
            |side: usize| pair.brokers[side].host_commands.last() == Some(&HostCommand::Open);
        assert!(!serves(0) || !serves(1), "two serve");
        stopped_first |= !serves(0) && !serves(1);
    }
    assert!(stopped_first);
    assert_eq!(
        pair.brokers[1].host_commands,
        [HostCommand::Ajar, HostCommand::Open]
    );
    pair.connect();
    pair.pass(1_000);
    assert!(pair.brokers[0].ha_events.contains(&HaEvent::InSync));
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn available_both_serve_and_the_merge_keeps_the_sends_and_acknowledgements_of_both() {
    let mut pair = apart(IsolationPolicy::Available);
    pair.pass(4_000);
    for (side, broker) in pair.brokers.iter_mut().enumerate() {
        assert_eq!(broker.host_commands.last(), Some(&HostCommand::Open));
        broker.connect(5, "a");
        let body = format!("from {side}");
        let ticket = broker.send(5, message("both", &body), Some(Anycast));
        let own = format!("own{side}");
        broker.send(5, message(&own, &body), Some(Anycast));
        assert!(broker.told(5).contains(&format!("done {ticket}")));
        broker.lose(5);
    }
    // Each side has given away one of the messages that both had.
    for (side, queue) in [(0, "taken"), (1, "seen")] {
        let broker = &mut pair.brokers[side];
        broker.connect(6, "a");
        broker.consume(6, 1, queue, None);
        broker.settle(6, 1, 1, Outcome::Accepted);
        broker.lose(6);
    }
    pair.connect();
    for _ in 0..20 {
        if !pair.is_linked {
            pair.connect();
        }
        pair.pass(200);
    }
    let serves = |side: usize| pair.brokers[side].host_commands.last() == Some(&HostCommand::Open);
    assert!(serves(0) != serves(1), "one of them serves");
    assert_eq!(pair.digest(0), pair.digest(1));
    let left = |queue| pair.brokers[0].queue_len(queue);
    assert_eq!(left("both"), Some(3));
    assert_eq!((left("own0"), left("own1")), (Some(1), Some(1)));
    assert_eq!((left("taken"), left("seen")), (Some(0), Some(0)));
}
