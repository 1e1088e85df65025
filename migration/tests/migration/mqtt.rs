// SPDX-License-Identifier: Apache-2.0
//! MQTT sessions, subscription queues, packet ids and retained messages of real brokers.

use hind_engine::journal::record::{ClientSessionRecord, QueueRecord, Record, SubscriptionRecord};
use hind_migration::mqtt::is_internal;
use hind_model::client_session::{ClientSubscription, SessionExpiry};
use hind_model::id::PacketId;
use hind_model::message::Qos;

use crate::recorded_state::{Imported, Recording, VERSIONS};

impl Imported {
    fn queue(&self, name: &str) -> Option<&QueueRecord> {
        self.records.iter().find_map(|it| match it {
            Record::Queue(queue) if *queue.name == *name => Some(queue),
            _ => None,
        })
    }

    fn session(&self, client_id: &str) -> Option<&ClientSessionRecord> {
        self.records.iter().find_map(|it| match it {
            Record::ClientSession(session) if *session.client_id == *client_id => Some(session),
            _ => None,
        })
    }

    fn subscriptions(&self, client_id: &str) -> Vec<&SubscriptionRecord> {
        let session = self.session(client_id).expect("a session").id;
        let all = self.records.iter().filter_map(|it| match it {
            Record::Subscription(it) if it.session == session => Some(it),
            _ => None,
        });
        all.collect()
    }
}

#[test]
fn subscription_queues_get_the_names_and_filters_of_hind_and_internal_ones_are_left_out() {
    for version in VERSIONS {
        let imported = Recording::of(version).import();
        let filter = |name| imported.queue(name).map(|it| &*it.filter);
        assert_eq!(filter("v3.a.*"), Some(""), "{version}");
        let no_dollar = "AMQAddress NOT LIKE '$%'";
        assert_eq!(filter("v3.*.wide"), Some(no_dollar), "{version}");
        for record in &imported.records {
            match record {
                Record::Queue(it) => assert!(!is_internal(&it.name), "{version}"),
                Record::Address(it) => assert!(!is_internal(&it.name), "{version}"),
                Record::DuplicateId(it) => panic!("{version}: {it:?}"),
                _ => {}
            }
        }
    }
}

#[test]
fn a_version_without_stored_sessions_yields_none_so_that_clients_subscribe_again() {
    let imported = Recording::of("2.19.0").import();
    assert_eq!(
        (imported.session("v3"), imported.session("q2")),
        (None, None)
    );
    assert_eq!(imported.warnings("no session for 4 of").len(), 1);
}

#[test]
fn subscriptions_keep_their_options_and_queues() {
    for version in &VERSIONS[1..] {
        let imported = Recording::of(version).import();
        let expected = ClientSubscription {
            filter: "opt/x".into(),
            qos: Qos::AtLeastOnce,
            no_local: true,
            retain_as_published: true,
            retain_handling: 2,
            identifier: Some(7),
        };
        let own = imported.subscriptions("v5")[1];
        assert_eq!((&own.subscription, &*own.queue), (&expected, "v5.opt.x"));
        for member in ["m1", "m2"] {
            let shared = imported.subscriptions(member)[0];
            assert_eq!((shared.shared, &*shared.queue), (true, "g.sh.x"));
        }
        assert!(imported.queue("g.sh.x").is_some(), "{version}");
        assert_eq!(imported.warnings("no session for"), [""; 0], "{version}");
    }
}

#[test]
fn a_no_local_subscription_loses_the_messages_of_its_own_client() {
    for version in &VERSIONS[1..] {
        let imported = Recording::of(version).import();
        let own = imported.records.iter().find_map(|it| match it {
            Record::Message(it) if **it.message.body.inline()? == *b"own" => Some(it.message.id),
            _ => None,
        });
        let expected = Record::Acknowledge {
            queue: imported.queue("v5.opt.x").expect("a queue").id,
            message: own.expect("a message"),
        };
        let removals = imported
            .records
            .iter()
            .filter(|it| matches!(it, Record::Acknowledge { .. }));
        assert_eq!(Vec::from_iter(removals), [&expected], "{version}");
    }
}

#[test]
fn a_session_expires_only_if_artemis_has_stored_its_interval() {
    let expiry = |version, client_id| {
        let imported = Recording::of(version).import();
        imported.session(client_id).map(|it| it.expiry)
    };
    assert_eq!(expiry("2.44.0", "v5"), Some(SessionExpiry::NEVER));
    assert_eq!(expiry("2.56.0", "v5"), Some(SessionExpiry(3_600)));
    assert_eq!(expiry("2.56.0", "v3"), Some(SessionExpiry::NEVER));
}

#[test]
fn a_queue_on_the_old_address_of_a_topic_with_a_dot_is_named_in_a_warning() {
    let imported = Recording::of("2.31.2").import();
    assert_eq!(imported.warnings(r#"messages of "v5.dot.ted/x""#).len(), 1);
    let imported = Recording::of("2.44.0").import();
    assert_eq!(imported.warnings("dot"), [""; 0]);
    assert!(
        imported
            .queue(&imported.subscriptions("v5")[0].queue)
            .is_some()
    );
}

/// The client has sent PUBREC for packet 1, has not answered packet 2, and has not released its own packet 77.
#[test]
fn unfinished_qos_2_exchanges_keep_the_packet_ids_that_artemis_has_stored() {
    for version in &VERSIONS[1..] {
        let imported = Recording::of(version).import();
        let session = imported.session("q2").expect("a session");
        let sent = session.sent.iter().map(|(id, it)| (id.0, it.queue, it.qos));
        let state = (
            session.received.clone(),
            Vec::from_iter(sent),
            session.inbound.clone(),
        );
        let queue = imported.queue("q2.q.x").expect("a queue").id;
        let expected = match *version {
            "2.56.0" => (
                vec![PacketId(1)],
                vec![(2, queue, Qos::ExactlyOnce)],
                vec![PacketId(77)],
            ),
            _ => Default::default(),
        };
        assert_eq!(state, expected, "{version}");
    }
}

#[test]
fn only_the_last_retained_message_of_a_topic_remains_and_a_deleted_one_does_not() {
    for version in VERSIONS {
        let imported = Recording::of(version).import();
        let retained = imported.records.iter().filter_map(|it| match it {
            Record::Retained(it) => Some((&*it.message.address, &**it.message.body.inline()?)),
            _ => None,
        });
        assert_eq!(
            Vec::from_iter(retained),
            [("r.1", &b"new"[..])],
            "{version}"
        );
    }
}
