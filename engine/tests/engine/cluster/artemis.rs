// SPDX-License-Identifier: Apache-2.0
//! A member whose notifications are those of Artemis 2.44, which state neither routing types nor durability.

use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::request::Segment;
use hind_engine::notice::Notice;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::command::Command;
use hind_model::id::ConnectionId;
use hind_model::message::properties::ROUTE_TO;
use hind_model::message::{Properties, PropertiesBuilder, Value};
use hind_model::outgoing::Report;

use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::pairs::{self, Pair};

pub(super) const NODE: &str = "65644995-0171-11f2-b8ca-02fc00000001";
pub(super) const RESET: &str = "_AMQ_RESET_QUEUE_DATA";
const COMPLETE: &str = "_AMQ_RESET_QUEUE_DATA_COMPLETE";

pub(super) fn mark(name: &str) -> Properties {
    with_property(message("", ""), name, Value::Boolean(true)).properties
}

/// A notification about a queue, which is given as address, routing name and name. An empty filter is null.
pub(super) fn notification(
    kind: &str,
    [address, routing, name]: [&str; 3],
    id: i64,
    filter: &str,
) -> Properties {
    let mut properties = PropertiesBuilder::default();
    properties.push("_AMQ_RoutingName", Value::Text(routing));
    properties.push("_AMQ_Distance", Value::Int(0));
    properties.push("_AMQ_Address", Value::Text(address));
    properties.push("_AMQ_NotifType", Value::Text(kind));
    properties.push("_AMQ_Binding_ID", Value::Long(id));
    let filter = if filter.is_empty() {
        Value::Null
    } else {
        Value::Text(filter)
    };
    properties.push("_AMQ_FilterString", filter);
    properties.push("_AMQ_ClusterName", Value::Text(&format!("{name}{NODE}")));
    properties.finish()
}

fn subscription(name: &str, id: i64) -> Properties {
    notification("BINDING_ADDED", ["news", name, name], id, "")
}

/// Links a broker to the member, whose list begins.
pub(super) fn link(broker: &mut Broker, connection: u64) -> Outgoing {
    broker.meet_node(1, NODE.into());
    let link = broker.accept_dial(1, connection).expect("a dial");
    link.notify(broker, mark(RESET));
    link
}

fn linked() -> (Broker, Outgoing) {
    let mut settings = clustered(0, Settings::default());
    settings.journal.file_size = 8 << 10;
    let mut broker = Broker::come_up(settings);
    broker.connect(CLIENT, "a");
    let link = link(&mut broker, 50);
    (broker, link)
}

/// Sends a message, and returns the ids of the member's queues that it is stored for.
fn routed(broker: &mut Broker, address: &str, routing: Option<RoutingType>) -> Vec<i64> {
    let name = format!("$.artemis.internal.sf.c.{NODE}");
    let before = broker.queue_len(&name).expect("there");
    broker.send(CLIENT, message(address, "a"), routing);
    while broker.is_busy() {
        broker.input(Input::Time);
    }
    let queue = broker.node.engine().state().queues.named(&name);
    let Some((_, copy)) = queue.expect("there").entries().nth(before) else {
        return Vec::new();
    };
    assert_eq!(copy.message.address, Arc::from(address));
    let Some(Value::Bytes(ids)) = copy.message.properties.get(&format!("{ROUTE_TO}{name}")) else {
        panic!("{copy:?}");
    };
    ids.as_chunks()
        .0
        .iter()
        .copied()
        .map(i64::from_be_bytes)
        .collect()
}

#[test]
fn the_routing_type_of_a_queue_is_inferred_from_its_names_or_from_the_local_queue() {
    let (mut broker, link) = linked();
    let queues = [
        ["a", "a", "first"],
        ["a", "sub", "sub"],
        ["b", "b", "b"],
        ["c", "c", "c"],
    ];
    for (id, queue) in (1..).zip(queues) {
        link.notify(&mut broker, notification("BINDING_ADDED", queue, id, ""));
        link.notify(&mut broker, notification("CONSUMER_CREATED", queue, id, ""));
    }
    assert_eq!(routed(&mut broker, "a", Some(Anycast)), [1]);
    assert_eq!(routed(&mut broker, "a", Some(Multicast)), [2]);
    assert_eq!(routed(&mut broker, "a", None), [1, 2]);
    assert_eq!(routed(&mut broker, "b", Some(Anycast)), [3]);
    assert_eq!(routed(&mut broker, "b", Some(Multicast)), [0; 0]);
    assert_eq!(routed(&mut broker, "c", Some(Multicast)), [4]);
}

#[test]
fn old_bindings_stay_in_force_until_a_new_list_is_complete() {
    let (mut broker, first) = linked();
    for (id, name) in (1..).zip(["gone", "kept", "recreated"]) {
        first.notify(&mut broker, subscription(name, id));
    }
    first.notify(&mut broker, mark(COMPLETE));
    first.cut(&mut broker);
    broker.pass(3_000);
    let second = link(&mut broker, 51);
    second.notify(&mut broker, subscription("recreated", 4));
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [1, 2, 4]);
    second.notify(&mut broker, subscription("kept", 2));
    second.notify(&mut broker, mark(COMPLETE));
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [2, 4]);
}

#[test]
fn many_bindings_are_removed_over_several_turns() {
    let (mut broker, link) = linked();
    for id in 0..200 {
        link.notify(&mut broker, subscription(&format!("s{id}"), id));
    }
    broker.limit_work();
    link.notify(&mut broker, mark(RESET));
    let complete = Report::Notification(mark(COMPLETE)).into();
    broker.submit(link.connection, Command::Outgoing(link.dial.id, complete));
    assert!(broker.finish_work() > 20);
    broker.release_disk();
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [0; 0]);
}

#[test]
fn a_long_list_is_applied_and_its_departed_member_forgotten_over_several_turns() {
    let (mut broker, link) = linked();
    broker.limit_work();
    let list = (0..200).map(|id| Report::Notification(subscription(&format!("s{id}"), id)));
    let list = list.map(|report| Command::Outgoing(link.dial.id, report.into()));
    let from = ConnectionId(link.connection);
    broker.hold_disk = true;
    broker.bounded(Input::Client(from, list.collect()));
    assert!(broker.finish_work() > 50);
    broker.release_disk();
    assert_eq!(broker.node.engine().remote_queues().count(), 200);

    link.cut(&mut broker);
    broker.hold_disk = true;
    broker.drop_queue(&link.queue());
    assert!(broker.finish_work() > 50);
    assert_eq!(broker.node.engine().remote_queues().count(), 0);
}

#[test]
fn unusable_notifications_are_ignored_and_a_bad_filter_is_logged_once() {
    let (mut broker, link) = linked();
    let queue = ["news", "daily", "daily"];
    let whole = notification("BINDING_ADDED", queue, 1, "");
    for name in [
        "_AMQ_Address",
        "_AMQ_Distance",
        "_AMQ_ClusterName",
        "_AMQ_Binding_ID",
    ] {
        link.notify(&mut broker, whole.without(&[name]).finish());
    }
    for kind in [
        "CONSUMER_CLOSED",
        "BINDING_REMOVED",
        "BINDING_UPDATED",
        "OTHER",
    ] {
        link.notify(&mut broker, notification(kind, queue, 1, ""));
    }
    for _ in 0..2 {
        link.notify(&mut broker, notification("BINDING_ADDED", queue, 1, "n ="));
    }
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [0; 0]);
    let is_logged = |it: &&Notice| matches!(it, Notice::RemoteQueueIgnored { .. });
    assert_eq!(broker.notices.iter().filter(is_logged).count(), 1);

    link.notify(&mut broker, whole);
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [1]);
    let update = notification("BINDING_UPDATED", queue, 1, "n = 1");
    link.notify(
        &mut broker,
        update
            .without(&["_AMQ_RoutingName", "_AMQ_Binding_ID"])
            .finish(),
    );
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [0; 0]);
}

#[test]
fn a_backup_that_takes_over_routes_to_the_subscriptions_that_its_primary_knew() {
    let mut pair = Pair::with(|primary| clustered(0, pairs::settings(primary).into()));
    let link = link(&mut pair.brokers[0], 50);
    link.notify(&mut pair.brokers[0], subscription("daily", 1));
    link.notify(&mut pair.brokers[0], subscription("gone", 2));
    let removed = notification("BINDING_REMOVED", ["news", "gone", "gone"], 2, "");
    link.notify(&mut pair.brokers[0], removed);
    pair.exchange();
    assert_eq!(pair.digest(0), pair.digest(1));
    pair.kill(0);
    let backup = &mut pair.brokers[1];
    backup.connect(CLIENT, "a");
    assert_eq!(routed(backup, "news", Some(Multicast)), [1]);
}

/// `conformance/golden/README.md` describes the data.
#[test]
fn the_golden_journal_has_its_remote_bindings() {
    macro_rules! golden {
        ($file:literal) => {
            include_bytes!(concat!(
                "../../../../conformance/golden/level-2/cluster/",
                $file
            ))
        };
    }
    let (mut broker, _) = linked();
    broker.files = [(Segment(1), golden!("hind-data-1.hjn").to_vec())].into();
    broker.state = Some(Bytes::from_static(golden!("node.state")));
    broker.manifest = None;
    broker.crash_and_come_up();
    broker.connect(CLIENT, "a");
    assert_eq!(routed(&mut broker, "news", Some(Multicast)), [1, 4]);
}
