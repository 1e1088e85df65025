// SPDX-License-Identifier: Apache-2.0
//! The target of a bridge: named queues, duplicate ids, and what only the cluster user may do.

use std::sync::Arc;

use hind_engine::notice::Notice;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::input::Input;
use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::ha::cluster::ClusterConnection;
use hind_model::ha::connector::Connector;
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::message::properties::*;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::user::Identity;
use hind_model::settings::Matches;

use crate::harness::broker::*;
use crate::harness::large_messages::{append, begin};
use crate::harness::management::{Ask, request};
use crate::harness::resources::{existing, queue};
use crate::harness::xa::{IN, WORK, xid};
use crate::large_message::bodies::{body, delivered, end, send_uploaded};

/// Ordinary users, with every permission.
const ALICE: u64 = 1;
const BOB: u64 = 2;
const MEMBER: u64 = 3;

fn settings() -> Settings {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    settings.engine.security = Matches::new(WildcardSyntax::default(), None);
    let mut all = Permissions::default();
    for permission in Permission::ALL {
        all.grant(*permission, "alice");
        all.grant(*permission, "bob");
    }
    let _ = settings.engine.security.insert("#", all);
    let connector = Connector {
        name: "own".into(),
        host: "own".into(),
        port: 1,
        parameters: Vec::new(),
    };
    let connection = ClusterConnection::new("c".into(), connector);
    settings.cluster.connections.push(connection);
    settings
}

fn connect_all(broker: &mut Broker) {
    broker.connect(ALICE, "alice");
    broker.connect(BOB, "bob");
    broker.input(Input::Connected(ConnectionId(MEMBER)));
    let identity = Identity {
        user: "cluster".into(),
        is_member: true,
        ..Identity::default()
    };
    let client_id = None;
    broker.ask(
        MEMBER,
        Command::Session(
            SESSION,
            SessionCommand::Open {
                identity,
                client_id,
            },
        ),
    );
}

/// A node with the anycast queue `q`.
fn node(change: impl FnOnce(&mut Settings)) -> Broker {
    let mut settings = settings();
    change(&mut settings);
    let mut broker = Broker::start(settings);
    connect_all(&mut broker);
    broker.create(ALICE, queue("q"));
    broker
}

fn restart(broker: &mut Broker) {
    broker.crash_and_restart();
    connect_all(broker);
}

fn subscribe(broker: &mut Broker, address: &str, name: &str) {
    let (address, routing) = (address.into(), Some(Multicast));
    broker.create(
        ALICE,
        CreateQueue {
            address,
            routing,
            ..queue(name)
        },
    );
}

fn delete(broker: &mut Broker, address: &str) {
    let address = address.into();
    broker.resource(ALICE, ResourceCommand::DeleteAddress { address });
}

fn ids(broker: &Broker, queues: &[&str]) -> Vec<u8> {
    let id = |name: &&str| {
        broker
            .node
            .engine()
            .state()
            .queues
            .named(name)
            .expect("a queue")
            .id()
    };
    queues
        .iter()
        .flat_map(|name| id(name).0.to_be_bytes())
        .collect()
}

fn with(address: &str, headers: &[(&str, Value<'_>)]) -> Message {
    let mut properties = PropertiesBuilder::default();
    for (name, value) in headers {
        properties.push(name, *value);
    }
    Message {
        properties: properties.finish(),
        ..message(address, "x")
    }
}

fn naming(address: &str, ids: &[u8]) -> Message {
    with(address, &[(ROUTE_TO, Value::Bytes(ids))])
}

/// The duplicate id of a message from a queue of a Hind node.
fn id_of(queue: u64, message: u64) -> Vec<u8> {
    [&[7; 16][..], &message.to_be_bytes(), &queue.to_be_bytes()].concat()
}

fn bridged(id: &[u8]) -> Message {
    with("q", &[(BRIDGE_DUPLICATE_ID, Value::Bytes(id))])
}

/// Sends, and returns whether the message was confirmed.
fn confirms(broker: &mut Broker, client: u64, message: Message) -> bool {
    let ticket = broker.send(client, message, None);
    broker.told(client).contains(&format!("done {ticket}"))
}

/// Sends messages with these duplicate ids to a topic without subscribers.
fn flood(broker: &mut Broker, client: u64, ids: impl Iterator<Item = Vec<u8>>) {
    let send = |id: Vec<u8>| Send {
        message: Arc::new(with("t", &[(BRIDGE_DUPLICATE_ID, Value::Bytes(&id))])),
        retain: false,
        packet: None,
        routing: Some(Multicast),
        transaction: None,
        upload: None,
        ticket: None,
    };
    broker.ask_all(
        client,
        ids.map(|id| Command::Send(SESSION, send(id))).collect(),
    );
}

#[test]
fn a_member_names_queues_also_of_wildcard_addresses_and_consumers_see_no_header() {
    let mut broker = node(|_| {});
    for (address, name) in [("a.#", "wide"), ("a.#", "other"), ("b", "elsewhere")] {
        subscribe(&mut broker, address, name);
    }
    let (named, id) = (ids(&broker, &["wide", "elsewhere"]), id_of(1, 1));
    let headers = [
        (BRIDGE_DUPLICATE_ID, Value::Bytes(&id)),
        ("own", Value::Null),
        (ROUTE_TO, Value::Bytes(&named)),
        (
            "_AMQ_ROUTE_TO$.artemis.internal.sf.c.n",
            Value::Bytes(&named),
        ),
    ];
    assert!(confirms(&mut broker, MEMBER, with("a.b", &headers)));
    let counts = ["wide", "other", "elsewhere"].map(|it| broker.queue_len(it));
    assert_eq!(counts, [Some(1), Some(0), Some(0)]);
    broker.consume_with(BOB, 1, "wide", None, existing);
    let properties = &delivered(&mut broker, BOB).message.properties;
    assert_eq!(*properties, with("", &[("own", Value::Null)]).properties);
}

#[test]
fn an_ordinary_user_names_only_queues_of_the_address_unless_security_is_disabled() {
    for is_secured in [true, false] {
        let mut broker = node(|it| it.engine.security_enabled = is_secured);
        subscribe(&mut broker, "a.#", "wide");
        subscribe(&mut broker, "a.b", "own");
        let named = ids(&broker, &["wide", "own"]);
        assert!(confirms(&mut broker, BOB, naming("a.b", &named)));
        assert_eq!(broker.queue_len("own"), Some(1));
        assert_eq!(broker.queue_len("wide"), Some(usize::from(!is_secured)));
    }
}

#[test]
fn a_message_whose_anycast_queue_is_gone_gets_a_new_one_and_a_subscription_does_not() {
    let mut broker = node(|_| {});
    subscribe(&mut broker, "t", "gone");
    let (anycast, multicast) = (ids(&broker, &["q"]), ids(&broker, &["gone"]));
    delete(&mut broker, "q");
    delete(&mut broker, "t");
    subscribe(&mut broker, "t", "new");
    // First the queue is missing; then it exists with another id.
    for count in [1, 2] {
        assert!(confirms(&mut broker, MEMBER, naming("q", &anycast)));
        assert_eq!(broker.queue_len("q"), Some(count));
    }
    assert!(confirms(&mut broker, MEMBER, naming("t", &multicast)));
    assert_eq!(broker.queue_len("new"), Some(0));
    let late_reply = [
        (ROUTE_TO, Value::Bytes(&anycast)),
        (ROUTED_ANYCAST, Value::Boolean(false)),
    ];
    assert!(confirms(
        &mut broker,
        MEMBER,
        with("temporary", &late_reply)
    ));
    assert_eq!(broker.queue_len("temporary"), None);
}

#[test]
fn without_auto_creation_such_a_message_is_dead_lettered_or_logged_even_if_it_is_large() {
    let mut broker = node(|settings| {
        for (pattern, dead_letter_address) in [("saved", Some("q".into())), ("lost", None)] {
            let overrides = AddressSettingsOverrides {
                auto_create_addresses: Some(false),
                dead_letter_address: Some(dead_letter_address),
                ..AddressSettingsOverrides::default()
            };
            let _ = settings.engine.address_settings.insert(pattern, overrides);
        }
    });
    begin(&mut broker, MEMBER, 1, "saved");
    append(&mut broker, MEMBER, 1, &body(200_000));
    end(&mut broker, MEMBER, 1);
    let told = send_uploaded(&mut broker, MEMBER, 1, naming("saved", &[9; 8]), None, None);
    assert!(told.starts_with("done"), "{told}");
    assert_eq!(broker.queue_len("q"), Some(1));
    broker.noticed();
    for _ in 0..2 {
        assert!(confirms(&mut broker, MEMBER, naming("lost", &[9; 8])));
    }
    let address = "lost".into();
    assert_eq!(broker.noticed(), [Notice::Unrouted { address }]);
}

#[test]
fn a_duplicate_is_recognised_after_a_crash_whatever_the_cache_settings_and_other_senders_do() {
    let mut broker = node(|it| (it.engine.persist_id_cache, it.engine.id_cache_size) = (false, 1));
    let (of_hind, of_artemis) = (id_of(1, 1), id_of(1, 1)[..24].to_vec());
    let send_both = |broker: &mut Broker| {
        assert!(confirms(broker, MEMBER, bridged(&of_hind)));
        assert!(confirms(broker, MEMBER, bridged(&of_artemis)));
    };
    send_both(&mut broker);
    broker.is_checked = false;
    flood(&mut broker, MEMBER, (2..4_097).map(|n| id_of(1, n)));
    flood(&mut broker, MEMBER, (1..9_000).map(|n| id_of(2, n)));
    delete(&mut broker, "q");
    broker.create(ALICE, queue("q"));
    restart(&mut broker);
    send_both(&mut broker);
    assert_eq!(broker.queue_len("q"), Some(0));
    assert_eq!(
        broker.node.engine().state().duplicates.iter().count(),
        4_096 + 1 + 8_192
    );
}

#[test]
fn a_duplicate_is_confirmed_only_when_its_original_is_durable() {
    let mut broker = node(|_| {});
    broker.connect(4, "bob");
    broker.hold_disk = true;
    assert!(!confirms(&mut broker, BOB, bridged(&id_of(1, 1))));
    let again = broker.send(4, bridged(&id_of(1, 1)), None);
    assert_eq!(broker.told(4), [""; 0]);
    broker.complete_disk();
    assert_eq!(broker.told(4), [format!("done {again}")]);
    assert_eq!(broker.queue_len("q"), Some(1));
}

#[test]
fn a_user_neither_fills_nor_evicts_the_caches_of_others() {
    let mut broker = node(|_| {});
    for _ in 0..2 {
        for client in [BOB, ALICE, MEMBER] {
            assert!(confirms(&mut broker, client, bridged(&id_of(0, 1))));
        }
        assert_eq!(broker.queue_len("q"), Some(3));
    }
    flood(&mut broker, BOB, (1..=1_024).map(|queue| id_of(queue, 1)));
    for (client, count) in [(ALICE, 3), (MEMBER, 3), (BOB, 4)] {
        assert!(confirms(&mut broker, client, bridged(&id_of(0, 1))));
        assert_eq!(broker.queue_len("q"), Some(count));
    }
    assert_eq!(
        broker.node.engine().state().duplicates.iter().count(),
        1_024 + 2
    );
}

#[test]
fn the_producers_duplicate_id_counts_only_without_that_of_a_bridge() {
    for persists in [true, false] {
        let mut broker = node(|it| it.engine.persist_id_cache = persists);
        let own = (DUPLICATE_ID, Value::Text("own"));
        for (number, count) in [(Some(1), 1), (None, 2), (None, 2), (Some(2), 3)] {
            let id = number.map(|number| id_of(1, number));
            let of_bridge = id.iter().map(|id| (BRIDGE_DUPLICATE_ID, Value::Bytes(id)));
            let headers: Vec<_> = of_bridge.chain([own]).collect();
            assert!(confirms(&mut broker, BOB, with("q", &headers)));
            assert_eq!(broker.queue_len("q"), Some(count), "{persists}");
        }
    }
}

#[test]
fn the_validated_user_of_the_first_node_stays_if_a_member_forwards_the_message() {
    let mut broker = node(|it| it.engine.populate_validated_user = true);
    broker.consume(ALICE, 1, "q", Some(Anycast));
    let id = id_of(1, 1);
    let headers = [
        (BRIDGE_DUPLICATE_ID, Value::Bytes(&id)),
        (VALIDATED_USER, Value::Text("carol")),
    ];
    for (client, user) in [(MEMBER, "carol"), (BOB, "bob")] {
        assert!(confirms(&mut broker, client, with("q", &headers)));
        let message = delivered(&mut broker, ALICE).message;
        assert_eq!(message.properties.text(VALIDATED_USER), Some(user));
    }
}

#[test]
fn an_acknowledgement_of_a_branch_that_was_handed_over_is_committed_or_rolled_back() {
    for commits in [true, false] {
        let mut broker = node(|_| {});
        let xa = |broker: &mut Broker, command| {
            broker.ask(MEMBER, Command::Xa(SESSION, command, Ticket(0)));
            let is_refused = |(_, it): &(_, Event)| matches!(it, Event::Refused(..));
            assert!(!broker.events.iter().any(is_refused), "{:?}", broker.events);
        };
        let named = ids(&broker, &["q"]);
        let headers = [
            (ROUTE_TO, Value::Bytes(&named)),
            (ACKNOWLEDGE_ON, Value::Bytes(&named)),
        ];
        xa(&mut broker, XaCommand::Start(xid("x"), WORK));
        broker.send_in(MEMBER, with("q", &headers), None, IN);
        // The other node would send it again if the connection ended now.
        assert_eq!(broker.queue_len("q"), Some(0));
        xa(
            &mut broker,
            XaCommand::End {
                xid: xid("x"),
                failed: false,
            },
        );
        xa(&mut broker, XaCommand::Prepare(xid("x")));
        restart(&mut broker);
        let opened = broker.consume(BOB, 1, "q", Some(Anycast));
        assert_eq!(broker.told(BOB), [format!("done {opened}")]);
        let end = match commits {
            true => XaCommand::Commit {
                xid: xid("x"),
                one_phase: false,
            },
            false => XaCommand::Rollback(xid("x")),
        };
        xa(&mut broker, end);
        assert_eq!(broker.told(BOB).len(), usize::from(!commits));
        assert_eq!(broker.queue_len("q"), Some(usize::from(!commits)));
    }
}

#[test]
fn only_the_cluster_user_uses_the_clusters_queues_and_notifications() {
    const STORE: &str = "$.artemis.internal.sf.c.n";
    const NOTIFICATIONS: &str = "activemq.notifications";
    const FEED: &str = "notif.66a09a0d-0171-11f2-90d9-02fc00000001.a";
    for (is_secured, client) in [(true, BOB), (true, MEMBER), (false, BOB)] {
        let mut broker = node(|it| it.engine.security_enabled = is_secured);
        let on = |address: &str, name| CreateQueue {
            address: address.into(),
            routing: Some(Multicast),
            ..queue(name)
        };
        broker.create(MEMBER, queue(STORE));
        broker.create(MEMBER, on(NOTIFICATIONS, FEED));
        let mut allowed = Vec::new();
        for name in [STORE, FEED] {
            let ticket = broker.consume_with(client, allowed.len() as u64, name, None, existing);
            allowed.push(broker.told(client).contains(&format!("done {ticket}")));
        }
        let other = "$.artemis.internal.sf.c.other";
        broker.create(client, on("t", other));
        allowed.push(broker.queue_len(other).is_some());
        let forged = [("_AMQ_NotifType", Value::Text("BINDING_ADDED"))];
        let to_feed = format!("{NOTIFICATIONS}::{FEED}");
        for message in [
            message(STORE, "x"),
            with(NOTIFICATIONS, &forged),
            message(&to_feed, "x"),
        ] {
            allowed.push(confirms(&mut broker, client, message));
        }
        broker.consume(client, 9, "replies", Some(Anycast));
        let with = format!(r#"["{FEED}",""]"#);
        broker.send(
            client,
            request("broker", &Ask::Operation("sendQueueInfoToQueue", &with)),
            None,
        );
        allowed.push(
            !broker
                .told(client)
                .join("")
                .contains("Only the cluster user"),
        );
        assert_eq!(allowed, [client == MEMBER || !is_secured; 7]);
        assert!(confirms(
            &mut broker,
            client,
            message(NOTIFICATIONS, "of an application")
        ));
    }
}

#[test]
fn two_runs_from_equal_journals_use_different_message_ids_once_the_node_has_a_member() {
    let first_id_after = |millis| {
        let mut broker = node(|_| {});
        broker.create(MEMBER, queue("$.artemis.internal.sf.c.n"));
        broker.pass(millis);
        restart(&mut broker);
        broker.consume(ALICE, 1, "q", Some(Anycast));
        broker.send(BOB, message("q", "x"), None);
        delivered(&mut broker, ALICE).message.id.0
    };
    let (first, second) = (first_id_after(1_000), first_id_after(2_000));
    assert!(second > first + 1_000_000, "{first} {second}");
}
