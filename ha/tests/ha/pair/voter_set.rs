// SPDX-License-Identifier: Apache-2.0
//! Changes of a pair's voter set.

use std::time::Duration;

use hind_engine::journal::Branch;
use hind_ha::arbiter::{Answer, Question};
use hind_ha::identity::{Mark, VoterSet};
use hind_ha::pair::{HaEvent, Order, Pair};
use hind_ha::peer::{Hello, LinkId, Message, PeerEvent, PeerRole};
use hind_ha::policy::{IsolationPolicy, MergePolicy};

use super::broker::Broker;
use super::several_pairs::primary;

/// What it asks in a turn, if anything.
fn asked(orders: &[Order]) -> Option<&Question> {
    orders.iter().find_map(|order| match order {
        Order::Arbiter(_, question) => Some(question),
        _ => None,
    })
}

#[test]
fn a_force_succeeds_although_the_peer_has_changed_the_voter_set() {
    let mut broker = Broker::new(0, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
    broker.begin(Branch::default());
    broker.disk.mark = Mark::Out;
    broker.disk.electorate = VoterSet {
        version: 1,
        seats: vec!["a:1".into(), "b:1".into(), "c:1".into()],
    };
    broker.start();
    let orders = broker.turn(1, Pair::recovered);
    assert_eq!(asked(&orders), Some(&Question::Read));
    // Nobody answers whoever asks by an old list.
    let forced = broker.turn(2, Pair::force);
    assert!(forced.contains(&Order::Write));
    let orders = broker.turn(3, Pair::written);
    assert_eq!(asked(&orders), Some(&Question::Read));
    assert!(broker.pair.voter_set().version > 1_000);
    let at = broker.clock(3);
    let nothing = Answer::Stands {
        register: None,
        leased: None,
    };
    let orders = broker.turn(2_000, |pair, view| pair.arbitrated(at, nothing, view));
    assert!(matches!(
        asked(&orders),
        Some(Question::Set { expected: None, .. })
    ));
}

/// A primary that serves alone by the votes of three, with a lease.
fn served_by_three() -> Broker {
    let mut broker = Broker::new(0, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
    broker.begin(Branch::default());
    broker.disk.electorate = VoterSet {
        version: 1,
        seats: vec!["a:1".into(), "b:1".into(), "c:1".into()],
    };
    broker.start();
    let mut orders = broker.turn(1, Pair::recovered);
    for now in 2..6 {
        if orders.contains(&Order::Write) {
            orders = broker.turn(now, Pair::written);
        }
        let answer = match asked(&orders) {
            Some(Question::Read) => Answer::Stands {
                register: None,
                leased: None,
            },
            Some(Question::Set { .. }) => Answer::Done {
                trusted: Duration::from_secs(600),
            },
            _ => continue,
        };
        let at = orders.iter().find_map(|order| match order {
            Order::Arbiter(at, _) => Some(*at),
            _ => None,
        });
        let at = at.expect("it has asked");
        orders = broker.turn(now, |pair, view| pair.arbitrated(at, answer, view));
    }
    assert!(broker.pair.serves());
    broker
}

#[test]
fn an_absent_voter_is_removed_before_the_next_failure_would_leave_no_majority() {
    let mut broker = served_by_three();
    let mut there = |now, seats: &[&str]| {
        let seats = seats.iter().map(|it| (*it).to_owned()).collect();
        let orders = broker.turn(now, |pair, view| pair.propose(Some((seats, 3)), view));
        orders.contains(&Order::Write)
    };
    assert!(!there(100, &["a:1", "b:1", "c:1"]));
    assert!(!there(10_000, &["a:1", "b:1"]));
    // One is not the most of three: it may be this one that is cut off.
    assert!(!there(45_000, &["a:1"]));
    assert!(!there(46_000, &["a:1", "b:1", "c:1"]));
    assert!(!there(50_000, &["a:1", "b:1"]));
    assert!(!there(79_000, &["a:1", "b:1"]));
    assert!(there(81_000, &["a:1", "b:1"]));
    let orders = broker.turn(81_001, Pair::written);
    let told = Order::Tell(HaEvent::Votes { seats: Vec::new() });
    assert!(orders.contains(&told), "{orders:?}");
}

#[test]
fn a_shrink_that_is_granted_while_a_new_voter_set_is_written_is_repeated_afterwards() {
    let mut broker = served_by_three();
    // An idle peer with a higher epoch makes the active broker ask for a new one (A5).
    let peer = Hello {
        node: Some(broker.state.node_id),
        primary: false,
        role: PeerRole::Idle,
        ..primary(7, 40)
    };
    broker.turn(10, |pair, view| {
        pair.peer(LinkId(1), PeerEvent::Opened, view)
    });
    let hello = PeerEvent::Said(Message::Hello(peer));
    let orders = broker.turn(10, |pair, view| pair.peer(LinkId(1), hello, view));
    let is_shrink = |orders: &[Order]| matches!(asked(orders), Some(Question::Set { value, .. }) if value.epoch == 41);
    assert!(is_shrink(&orders), "{orders:?}");
    let voters = ["a:1", "b:1", "d:1"].map(str::to_owned).into();
    let orders = broker.turn(11, |pair, view| pair.propose(Some((voters, 3)), view));
    assert!(orders.contains(&Order::Write), "{orders:?}");

    let (at, trusted) = (broker.clock(10), Duration::from_secs(600));
    let orders = broker.turn(12, |pair, view| {
        pair.arbitrated(at, Answer::Done { trusted }, view)
    });
    assert!(!orders.contains(&Order::Write), "{orders:?}");
    let orders = broker.turn(13, Pair::written);
    assert!(is_shrink(&orders), "{orders:?}");
}
