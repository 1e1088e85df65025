// SPDX-License-Identifier: Apache-2.0
//! What a node tells a member of its queues and consumers.

use std::collections::BTreeMap;
use std::time::Duration;

use hind_engine::notice::Notice;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::random::Random;

use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::management::{Ask, request};
use crate::harness::paging::small;
use crate::routing::diverts::divert;

const MEMBER: u64 = 50;
const FILTER: &str = "_AMQ_Distance < 1 AND _AMQ_Address NOT LIKE 'private%'";

/// The member's new notifications, as type, queue, routing name and filter.
fn notified(broker: &mut Broker) -> Vec<String> {
    let node_id = broker.cluster_node_id();
    let deliveries = broker.deliveries_to(MEMBER).into_iter();
    let lines = deliveries.map(|delivery| {
        let properties = &delivery.message.properties;
        let names = [
            "_AMQ_NotifType",
            "_AMQ_ClusterName",
            "_AMQ_RoutingName",
            "_AMQ_FilterString",
        ];
        let words = Vec::from_iter(names.into_iter().filter_map(|it| properties.text(it)));
        match words.is_empty() {
            true => properties.iter().map(|(name, _)| name).take(1).collect(),
            false => words.join(" ").replace(&*node_id, "@"),
        }
    });
    lines.collect()
}

fn broker_with(change: impl FnOnce(&mut Settings)) -> Broker {
    let mut settings = clustered(0, Settings::default());
    change(&mut settings);
    let mut broker = Broker::come_up(settings);
    broker.connect(CLIENT, "a");
    broker
}

#[test]
fn a_member_gets_a_list_and_then_each_change_whatever_applies_to_the_notification_address() {
    for policy in [AddressFullPolicy::Drop, AddressFullPolicy::Page] {
        let mut broker = broker_with(|settings| {
            let overrides = AddressSettingsOverrides {
                address_full_policy: Some(policy),
                max_size_messages: Some(Some(0)),
                default_last_value_key: Some(Some("_AMQ_NotifType".to_owned())),
                default_consumers_before_dispatch: Some(2),
                expiry_delay: Some(Some(Duration::ZERO)),
                ..small()
            };
            set_for_all(settings, overrides);
            settings.engine.diverts = vec![divert("d", "activemq.notifications", &["private"])];
            settings.engine.diverts[0].exclusive = true;
        });
        broker.add_queue(CLIENT, durable_queue("orders", "fast", Anycast));
        broker.consume_with(CLIENT, 1, "orders::fast", None, |it| {
            it.selector = "n = 1".to_owned()
        });
        broker.consume_with(CLIENT, 2, "orders::fast", None, |it| it.browse = true);
        broker.consume(CLIENT, 3, "private", Some(Anycast));
        broker.consume(CLIENT, 4, "ActiveMQ.Advisory.Queue", Some(Multicast));
        broker.follow_bindings(MEMBER, FILTER);
        broker.follow_bindings(MEMBER + 1, FILTER);
        broker.add_queue(CLIENT, durable_queue("news", "daily", Multicast));
        (1..=2).for_each(|consumer| broker.close_own_consumer(consumer));
        broker.consume(CLIENT, 5, "replies", Some(Anycast));
        let update = r#"["{\"name\":\"daily\",\"filter-string\":\"n = 2\"}"]"#;
        let update = Ask::Operation("updateQueue", update);
        broker.send(CLIENT, request("broker", &update), None);
        broker.drop_queue("daily");
        let expected = [
            "_AMQ_RESET_QUEUE_DATA",
            "BINDING_ADDED fast@ orders",
            "CONSUMER_CREATED fast@ orders n = 1",
            "_AMQ_RESET_QUEUE_DATA_COMPLETE",
            "BINDING_ADDED daily@ daily",
            "CONSUMER_CLOSED fast@ orders n = 1",
            "BINDING_ADDED replies@ replies",
            "CONSUMER_CREATED replies@ replies",
            "BINDING_UPDATED daily@ daily n = 2",
            "BINDING_REMOVED daily@ daily n = 2",
        ];
        assert_eq!(notified(&mut broker), expected);
        assert!(
            !broker
                .noticed()
                .iter()
                .any(|it| matches!(it, Notice::Unrouted { address } if &**address != "private"))
        );
    }
}

#[test]
fn a_list_that_takes_many_turns_adds_up_with_the_changes_meanwhile() {
    let mut broker = broker_with(|_| {});
    // The number of consumers of each queue. Consumer `n` is on queue `qn`.
    let mut queues = BTreeMap::new();
    for number in 0..200 {
        broker.add_queue(CLIENT, durable_queue("q", &format!("q{number}"), Anycast));
        queues.insert(format!("q{number}@"), 0);
    }
    broker.limit_work();
    broker.follow_bindings(MEMBER, FILTER);
    broker.bounded(Input::Time);
    let (mut random, mut changes) = (Random::new(1), 0);
    while broker.is_busy() {
        let number = random.number() % 220;
        let (name, key) = (format!("q{number}"), format!("q{number}@"));
        match queues.remove(&key) {
            None => {
                broker.add_queue(CLIENT, durable_queue("q", &name, Anycast));
                queues.insert(key, 0);
            }
            Some(0) if number % 3 == 0 => broker.drop_queue(&name),
            Some(0) => {
                broker.consume(CLIENT, number, &format!("q::{name}"), None);
                queues.insert(key, 1);
            }
            Some(_) => {
                broker.close_own_consumer(number);
                queues.insert(key, 0);
            }
        }
        changes += 1;
    }
    assert!(changes > 20, "{changes}");
    let mut known = BTreeMap::new();
    // A member ignores what precedes the reset marker.
    let lines = notified(&mut broker).into_iter();
    for line in lines.skip_while(|line| !line.starts_with("_AMQ_RESET")) {
        match Vec::from_iter(line.split(' '))[..] {
            ["BINDING_ADDED", name, _] => assert_eq!(known.insert(name.to_owned(), 0), None),
            ["BINDING_REMOVED", name, _] => assert_eq!(known.remove(name), Some(0)),
            ["CONSUMER_CREATED", name, _] => *known.get_mut(name).expect("added") += 1,
            ["CONSUMER_CLOSED", name, _] => *known.get_mut(name).expect("added") -= 1,
            _ => assert!(line.starts_with("_AMQ_RESET"), "{line}"),
        }
    }
    assert_eq!(known, queues);
}

#[test]
fn a_queue_is_announced_and_withdrawn_only_once_that_is_durable() {
    let mut broker = broker_with(|_| {});
    broker.follow_bindings(MEMBER, FILTER);
    notified(&mut broker);
    let changes: [fn(&mut Broker); 2] = [
        |it| it.add_queue(CLIENT, durable_queue("q", "q", Anycast)),
        |it| it.drop_queue("q"),
    ];
    for change in changes {
        broker.hold_disk = true;
        change(&mut broker);
        assert_eq!(notified(&mut broker), [""; 0]);
        broker.release_disk();
        assert_eq!(notified(&mut broker).len(), 1);
    }
}

#[test]
fn a_new_consumer_of_an_fqqn_is_announced_with_it_because_artemis_redistributes_by_that() {
    let mut broker = broker_with(|_| {});
    broker.add_queue(CLIENT, durable_queue("orders", "fast", Anycast));
    broker.consume(CLIENT, 1, "orders::fast", None);
    broker.follow_bindings(MEMBER, FILTER);
    broker.consume(CLIENT, 2, "orders::fast", None);
    broker.close_own_consumer(2);
    let deliveries = broker.deliveries_to(MEMBER);
    let told = deliveries.iter().filter_map(|it| {
        let text = |name| it.message.properties.text(name);
        Some((text("_AMQ_NotifType")?, text("_AMQ_Address")?))
    });
    let expected = [
        ("BINDING_ADDED", "orders"),
        ("CONSUMER_CREATED", "orders::fast"),
        ("CONSUMER_CREATED", "orders::fast"),
        ("CONSUMER_CLOSED", "orders"),
    ];
    assert_eq!(Vec::from_iter(told), expected);
}
