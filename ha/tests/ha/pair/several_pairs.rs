// SPDX-License-Identifier: Apache-2.0
//! A cluster of several pairs: an empty backup meets all primaries, and joins the one that accepts it.

use hind_engine::storage::{Branch, Position};
use hind_ha::identity::{BrokerId, HistoryEntry, Mark, NodeId, VoterSet};
use hind_ha::pair::{HaEvent, Order, Pair, Role};
use hind_ha::peer::{Hello, LinkId, Loss, Message, PeerEvent, PeerRequest, PeerRole};
use hind_ha::policy::{IsolationPolicy, MergePolicy};

use super::broker::Broker;

/// The primary of another node, which serves since some epochs.
pub fn primary(number: u8, epoch: u64) -> Hello {
    let broker = BrokerId([number; 16]);
    let branch = Branch {
        epoch,
        holder: u64::from(number),
    };
    Hello {
        broker,
        node: Some(NodeId([number; 16])),
        group: "".into(),
        primary: true,
        isolation: Some(IsolationPolicy::Safe),
        role: PeerRole::Active,
        epoch,
        mark: Mark::Sole,
        history: vec![HistoryEntry {
            branch,
            first: Position(1),
            highest_id: 0,
            in_sync: vec![broker],
            forced: false,
        }],
        end: Position(9),
        address: format!("broker{number}:61616").into(),
        electorate: VoterSet::default(),
    }
}

fn meets(standby: &mut Broker, link: LinkId, primary: Hello) -> Vec<Order> {
    let mut orders = Vec::new();
    for event in [PeerEvent::Opened, PeerEvent::Said(Message::Hello(primary))] {
        orders.extend(standby.turn(0, |pair, view| pair.peer(link, event, view)));
    }
    if orders.contains(&Order::Write) {
        standby.disk = standby.state.clone();
        orders.extend(standby.turn(0, Pair::written));
    }
    orders
}

#[test]
fn a_standby_that_a_complete_pair_turns_away_follows_the_next_primary() {
    let mut standby = Broker::new(1, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
    standby.start();
    standby.turn(0, Pair::recovered);
    let joins = |link| {
        let join = Message::Join { from: Position(0) };
        Order::Peer(PeerRequest::Say(link, join))
    };
    let orders = meets(&mut standby, LinkId(1), primary(7, 40));
    assert!(orders.contains(&joins(LinkId(1))), "{orders:?}");
    let gone = PeerEvent::Lost(Loss::Closed);
    standby.turn(0, |pair, view| pair.peer(LinkId(1), gone, view));
    // Also if it has been restarted in between.
    standby.start();
    standby.turn(0, Pair::recovered);
    let orders = meets(&mut standby, LinkId(2), primary(8, 2));
    assert!(orders.contains(&joins(LinkId(2))), "{orders:?}");
    assert_eq!(standby.state.node_id, NodeId([8; 16]));
    assert_eq!(standby.state.epoch, 2);
}

#[test]
fn a_third_broker_is_refused_by_a_complete_pair_without_a_log_line() {
    let mut standby = Broker::new(1, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
    standby.start();
    standby.turn(0, Pair::recovered);
    let says = |orders: &[Order]| {
        let says = |it: &Order| matches!(it, Order::Tell(HaEvent::Refused(_)));
        orders.iter().filter(|it| says(it)).count()
    };
    let other = || Hello {
        primary: false,
        ..primary(6, 1)
    };
    let orders = meets(&mut standby, LinkId(1), other());
    assert_eq!(says(&orders), 1, "nobody is there yet: {orders:?}");
    assert_eq!(says(&meets(&mut standby, LinkId(2), other())), 0, "again");
    meets(&mut standby, LinkId(3), primary(7, 1));
    assert!(matches!(standby.pair.role(), Role::Joining { .. }));
    let orders = meets(&mut standby, LinkId(4), primary(8, 1));
    assert_eq!(says(&orders), 0, "{orders:?}");
    let hangs_up = Order::Peer(PeerRequest::HangUp(LinkId(4)));
    assert!(orders.contains(&hangs_up), "{orders:?}");
}
