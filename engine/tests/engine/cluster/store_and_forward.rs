// SPDX-License-Identifier: Apache-2.0
//! Messages that wait for another node.

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{
    AddressFullPolicy, AddressSettingsOverrides, DeletionPolicy, PageFullPolicy,
};
use hind_model::command::{Command, Outcome, XaCommand};
use hind_model::message::properties::{GROUP_ID, ROUTE_TO, SCHEDULED_DELIVERY, Value};

use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::paging::{bodies, small};
use crate::harness::xa::xid;
use crate::large_message::bodies::{delivered, download, send_large};
use crate::transaction::xa::prepared;

/// Two nodes, the first with these settings. The second has the subscription `daily`.
fn subscribed(overrides: &AddressSettingsOverrides) -> Nodes {
    let mut nodes = Nodes::with(2, |node, settings| {
        if node == 0 {
            set_for_all(settings, overrides.clone());
        }
    });
    nodes[1].add_queue(CLIENT, durable_queue("news", "daily", Multicast));
    nodes.exchange();
    nodes
}

#[test]
fn the_queue_pages_and_loses_nothing_whatever_the_settings_of_all_addresses() {
    use AddressFullPolicy::{Block, Drop, Fail, Page};
    for policy in [Block, Drop, Fail, Page] {
        let mut nodes = subscribed(&AddressSettingsOverrides {
            address_full_policy: Some(policy),
            page_limit_messages: Some(Some(5)),
            page_full_policy: Some(Some(PageFullPolicy::Drop)),
            default_ring_size: Some(Some(1)),
            default_last_value_key: Some(Some(GROUP_ID.to_owned())),
            default_purge_on_no_consumers: Some(true),
            default_consumers_before_dispatch: Some(2),
            auto_delete_created_queues: Some(true),
            auto_delete_queues_message_count: Some(None),
            config_delete_addresses: Some(DeletionPolicy::Force),
            ..small()
        });
        nodes.isolate(1);
        for body in bodies(0..40) {
            let sent = with_property(message("news", &body), GROUP_ID, Value::Text("same"));
            nodes[0].send(CLIENT, sent, Some(Multicast));
        }
        assert!(
            nodes[0]
                .told(CLIENT)
                .iter()
                .all(|it| it.starts_with("done"))
        );
        assert!(nodes[0].pages_left() > 0);
        nodes.pass(60_000);
        nodes.restart(0);
        nodes.rejoin(0);
        nodes.rejoin(1);
        assert_eq!(nodes[1].held_on("daily"), bodies(0..40).join(" "));
    }
}

#[test]
fn a_scheduled_message_for_a_subscription_waits_at_its_node() {
    let mut nodes = subscribed(&AddressSettingsOverrides::default());
    let at = Value::Long(nodes[0].now.wall.cast_signed() + 5_000);
    let scheduled = with_property(message("news", "a"), SCHEDULED_DELIVERY, at);
    nodes[0].send(CLIENT, scheduled, Some(Multicast));
    nodes[1].consume(CLIENT, 1, "news::daily", None);
    nodes.pass(4_999);
    assert_eq!(nodes[1].held_on("daily"), "a");
    assert!(nodes[1].drain(CLIENT, 1).is_empty());
    nodes.pass(1);
    assert_eq!(nodes[1].drain(CLIENT, 1), ["a"]);
}

#[test]
fn a_message_that_expires_while_it_waits_goes_to_the_expiry_address_without_its_queue_ids() {
    let mut nodes = subscribed(&AddressSettingsOverrides {
        expiry_address: Some(Some("expired".to_owned())),
        ..AddressSettingsOverrides::default()
    });
    nodes[0].consume(CLIENT, 1, "expired", Some(Anycast));
    nodes.isolate(1);
    let mut mortal = message("news", "a");
    mortal.expiration = nodes[0].now.wall + 1_000;
    nodes[0].send(CLIENT, mortal, Some(Multicast));
    nodes.pass(60_000);
    nodes.rejoin(1);
    assert_eq!(nodes[1].held_on("daily"), "");
    let expired = delivered(&mut nodes[0], CLIENT).message;
    assert_eq!(expired.properties.text("_AMQ_ORIG_ADDRESS"), Some("news"));
    assert!(
        expired
            .properties
            .iter()
            .all(|it| !it.0.starts_with(ROUTE_TO))
    );
}

#[test]
fn a_dead_message_reaches_the_dead_letter_queue_of_another_node() {
    let mut nodes = subscribed(&AddressSettingsOverrides {
        dead_letter_address: Some(Some("news".to_owned())),
        max_delivery_attempts: Some(Some(1)),
        ..AddressSettingsOverrides::default()
    });
    nodes[0].consume(CLIENT, 1, "q", Some(Anycast));
    nodes.send(0, "q", Anycast, "a");
    nodes[0].settle(CLIENT, 1, 1, Outcome::Failed);
    nodes.exchange();
    assert_eq!(nodes[1].held_on("daily"), "a");
}

#[test]
fn a_large_body_stays_for_the_other_node_after_the_local_subscription_is_done_with_it() {
    let mut nodes = subscribed(&AddressSettingsOverrides::default());
    nodes[0].add_queue(CLIENT, durable_queue("news", "here", Multicast));
    nodes.isolate(1);
    send_large(&mut nodes[0], message("news", ""), Some(Multicast));
    nodes[0].drop_queue("here");
    nodes.restart(0);
    let queue = nodes.queue_for(1);
    let broker = &mut nodes[0];
    broker.consume(CLIENT, 1, &format!("{queue}::{queue}"), None);
    let delivery = delivered(broker, CLIENT);
    let body = download(broker, CLIENT, 1, &delivery);
    assert_eq!(body.len() as u64, delivery.message.body.len());
}

#[test]
fn a_prepared_branch_reaches_the_other_node_when_it_commits_after_a_restart() {
    let mut nodes = Nodes::start(2);
    nodes[1].consume(CLIENT, 1, "out", Some(Anycast));
    nodes.exchange();
    nodes[0].lose(CLIENT);
    prepared(&mut nodes[0], "x");
    nodes.restart(0);
    nodes.rejoin(0);
    assert_eq!(nodes.held_on("out"), ["", ""]);
    let (xid, one_phase, ticket) = (xid("x"), false, nodes[0].ticket());
    let commit = XaCommand::Commit { xid, one_phase };
    nodes[0].ask(CLIENT, Command::Xa(SESSION, commit, ticket));
    nodes.exchange();
    assert_eq!(nodes.held_on("out"), ["", "result"]);
}
