// SPDX-License-Identifier: Apache-2.0
//! A cluster of several pairs: an empty backup meets all primaries, and joins the one that accepts it.

use hind_engine::journal::{Branch, Level, Position};
use hind_ha::identity::{BrokerId, HistoryEntry, Mark, NodeId, VoterSet};
use hind_ha::pair::{HaEvent, Order, Pair, Role};
use hind_ha::peer::{Hello, LinkId, Loss, Message, PeerEvent, PeerRequest, PeerRole};
use hind_ha::policy::{IsolationPolicy, MergePolicy};

use super::broker::{Broker, Entry};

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
    standby.state.peer = Some(primary(6, 1).address);
    let other = || Hello {
        primary: false,
        ..primary(6, 1)
    };
    let orders = meets(&mut standby, LinkId(1), other());
    assert_eq!(
        refusals(&orders),
        1,
        "at the address of the peer: {orders:?}"
    );
    assert_eq!(
        refusals(&meets(&mut standby, LinkId(2), other())),
        0,
        "again"
    );
    standby.state.peer = None;
    meets(&mut standby, LinkId(3), primary(7, 1));
    assert!(matches!(standby.pair.role(), Role::Joining { .. }));
    let orders = meets(&mut standby, LinkId(4), primary(8, 1));
    assert_eq!(refusals(&orders), 0, "{orders:?}");
    let hangs_up = Order::Peer(PeerRequest::HangUp(LinkId(4)));
    assert!(orders.contains(&hangs_up), "{orders:?}");
}

#[test]
fn a_backup_that_has_joined_one_primary_turns_new_ones_away_also_in_its_group() {
    for group in ["", "shared"] {
        let mut standby = Broker::new(1, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
        standby.settings.group = group.into();
        standby.start();
        standby.turn(0, Pair::recovered);
        let own = Hello {
            group: group.into(),
            ..primary(7, 1)
        };
        let new = Hello {
            group: group.into(),
            node: None,
            role: PeerRole::Busy,
            history: Vec::new(),
            ..primary(8, 0)
        };
        let hang_up = |link| Order::Peer(PeerRequest::HangUp(LinkId(link)));
        meets(&mut standby, LinkId(1), new.clone());
        let level = PeerEvent::Said(Message::Level(Level::HIGHEST));
        standby.turn(0, |pair, view| pair.peer(LinkId(1), level, view));
        assert!(!meets(&mut standby, LinkId(2), own.clone()).contains(&hang_up(1)));

        standby.log.push(Entry {
            branch: own.history[0].branch,
            value: 0,
            from: None,
        });
        assert!(standby.turn(0, Pair::tick).contains(&hang_up(1)), "{group}");
    }
}

fn refusals(orders: &[Order]) -> usize {
    let is_refusal = |it: &&Order| matches!(it, Order::Tell(HaEvent::Refused(_)));
    orders.iter().filter(is_refusal).count()
}

/// How many refusals a new backup logs when it meets `other` at each of these seconds.
fn logged_at(seconds: [u64; 4], former_peer: Option<&str>, other: &Hello) -> [usize; 4] {
    let mut standby = Broker::new(1, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
    standby.start();
    standby.turn(0, Pair::recovered);
    standby.state.peer = former_peer.map(Into::into);
    seconds.map(|second| {
        let (link, now) = (LinkId(second + 1), second * 1_000);
        standby.turn(now, |pair, view| pair.peer(link, PeerEvent::Opened, view));
        let hello = PeerEvent::Said(Message::Hello(other.clone()));
        let orders = standby.turn(now, |pair, view| pair.peer(link, hello, view));
        let hang_up = Order::Peer(PeerRequest::HangUp(link));
        assert!(orders.contains(&hang_up), "{orders:?}");
        refusals(&orders)
    })
}

#[test]
fn the_refusal_of_another_pair_is_logged_only_when_no_peer_turns_up() {
    let seconds = [0, 29, 30, 60];
    let other_group = Hello {
        group: "east".into(),
        ..primary(7, 1)
    };
    let other_backup = Hello {
        primary: false,
        role: PeerRole::Replica,
        ..primary(8, 1)
    };
    let other_spare = Hello {
        role: PeerRole::Idle,
        ..other_group.clone()
    };
    let table = [
        (None, &other_spare, [0; 4]),
        (None, &other_group, [0, 0, 1, 0]),
        (Some("broker0:61616"), &other_group, [0; 4]),
        (Some("broker7:61616"), &other_group, [1, 0, 0, 0]),
        (None, &other_backup, [0; 4]),
    ];
    for (former_peer, other, expected) in table {
        let logged = logged_at(seconds, former_peer, other);
        assert_eq!(logged, expected, "{former_peer:?}, {other:?}");
    }
}
