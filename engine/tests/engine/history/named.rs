// SPDX-License-Identifier: Apache-2.0
//! Named consumers: whose a name is, who waits for it, and what retention does to it.

use std::time::Duration;

use hind_model::address::settings::AddressFullPolicy;
use hind_model::history::stream::GAP;
use hind_model::security::permissions::{Permission, Permissions};

use super::*;

const BILLING: &str = "events;x-stream-offset=first;x-stream-consumer=billing";

fn publish(broker: &mut Broker, numbers: Range<u64>) {
    for number in numbers {
        broker.send(1, message("events", &format!("m{number}")), Some(Multicast));
    }
    run(broker);
}

fn limited(keeps_unread: bool) -> HistoryOverrides {
    HistoryOverrides {
        max_bytes: Some(Some(4_000)),
        keeps_unread: Some(keeps_unread),
        ..ON
    }
}

/// A broker that has a stored offset for `BILLING`, without its consumer.
fn with_name(settings: Settings) -> Broker {
    let mut broker = started(settings);
    broker.consume(2, 1, BILLING, None);
    close(&mut broker, 1);
    broker
}

/// The stage of the cause `stream-lag`.
pub(crate) fn overtaken() -> (Broker, String) {
    let mut broker = with_name(with_history(Settings::default(), limited(false)));
    publish(&mut broker, 0..100);
    (broker, "events".to_owned())
}

/// Every user may do everything, except that only `a` may browse `events::secret`.
fn secured() -> Settings {
    let mut settings = with_history(Settings::default(), ON);
    for (pattern, users) in [("#", &["a", "b"][..]), ("events::secret", &["a"])] {
        let mut permissions = Permissions::default();
        for permission in [
            Permission::Send,
            Permission::Browse,
            Permission::CreateAddress,
            Permission::CreateDurableQueue,
        ] {
            users
                .iter()
                .for_each(|it| permissions.grant(permission, *it));
        }
        settings
            .engine
            .security
            .insert(pattern, permissions)
            .expect("a match");
    }
    settings.engine.security_enabled = true;
    settings
}

#[test]
fn a_second_consumer_waits_and_takes_over_at_the_stored_offset() {
    let mut broker = keeping(ON);
    publish(&mut broker, 0..5);
    broker.connect(3, "a");
    broker.consume(3, 1, BILLING, None);
    broker.consume(2, 1, BILLING, None);
    broker.consume(2, 2, BILLING, None);
    run(&mut broker);
    broker.settle(3, 1, 1, Outcome::Accepted);
    assert_eq!(received(&mut broker), []);
    broker.lose(3);
    assert_eq!(received(&mut broker), numbered(1..5));
    broker.settle(2, 1, 1, Outcome::Accepted);
    close(&mut broker, 1);
    assert_eq!(received(&mut broker), numbered(2..5));
}

#[test]
fn a_name_belongs_to_its_first_user_also_after_a_restart() {
    let mut broker = with_name(secured());
    restart(&mut broker);
    broker.connect(3, "b");
    broker.consume(3, 1, BILLING, None);
    let told = broker.told(3);
    assert!(
        told[0].contains("billing belongs to another user"),
        "{told:?}"
    );
}

#[test]
fn a_stream_leaves_out_a_queue_that_its_user_may_not_browse_or_is_refused() {
    for (routing, expected) in [(Multicast, numbered(0..1)), (Anycast, Vec::new())] {
        let mut broker = started(secured());
        broker.send(1, message("events", "m0"), Some(Multicast));
        broker.send(1, message("events::secret", "m1"), Some(routing));
        assert_eq!(read(&mut broker, "events", "first"), numbered(0..2));
        broker.lose(2);
        broker.connect(2, "b");
        assert_eq!(read(&mut broker, "events", "first"), expected);
    }
}

#[test]
fn a_start_time_holds_although_the_first_consumer_has_read_nothing() {
    let mut broker = keeping(ON);
    publish(&mut broker, 0..3);
    broker.pass(2_000);
    publish(&mut broker, 3..4);
    broker.consume_with(
        2,
        1,
        "events;x-stream-offset=1s;x-stream-consumer=billing",
        None,
        |it| it.credit = Credit::messages(0),
    );
    restart(&mut broker);
    broker.consume(2, 1, BILLING, None);
    assert_eq!(received(&mut broker), numbered(3..4));
}

#[test]
fn a_declined_message_is_passed_over() {
    let mut broker = keeping(ON);
    publish(&mut broker, 0..2);
    broker.consume(2, 1, BILLING, None);
    let first = deliveries(&mut broker)[0].delivery;
    broker.ask(
        2,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Decline(first)),
    );
    broker.settle(2, 1, first.0, Outcome::Failed);
    assert_eq!(received(&mut broker), []);
    close(&mut broker, 1);
    broker.consume(2, 1, BILLING, None);
    assert_eq!(received(&mut broker), numbered(1..2));
}

#[test]
fn an_overtaken_consumer_is_told_of_the_gap_with_its_next_message() {
    let (mut broker, _) = overtaken();
    broker.consume(2, 1, BILLING, None);
    let all = deliveries(&mut broker);
    let gaps = all
        .iter()
        .filter_map(|it| Some((offset_of(it), it.message.properties.get(GAP)?.as_integer()?)));
    let first = offset_of(&all[0]);
    assert_eq!(Vec::from_iter(gaps), [(first, first.cast_signed())]);
}

#[test]
fn unread_messages_are_kept_and_the_full_policy_applies_until_they_are_read() {
    for (policy, sent, told) in [
        (AddressFullPolicy::Page, 100..101, "done"),
        (AddressFullPolicy::Fail, 40..60, "refused"),
        (AddressFullPolicy::Block, 100..101, "Blocked"),
    ] {
        let mut settings = with_history(Settings::default(), limited(true));
        let of_address = AddressSettingsOverrides {
            address_full_policy: Some(policy),
            ..Default::default()
        };
        settings
            .engine
            .address_settings
            .insert("events", of_address)
            .expect("a match");
        let mut broker = with_name(settings);
        publish(&mut broker, 0..100);
        assert!(
            broker.told(1).iter().any(|it| it.starts_with(told)),
            "{policy:?}"
        );
        broker.consume_with(2, 1, BILLING, None, |it| it.settling = Settling::BySending);
        let all = received(&mut broker);
        assert!(
            all == numbered(0..all.len() as u64) && sent.contains(&(all.len() as u64)),
            "{policy:?} {all:?}"
        );
        broker.pass(200);
        publish(&mut broker, 100..101);
        assert_eq!(received(&mut broker).len(), 1);
        assert!(broker.node.engine().state().histories.bytes() <= 4_000);
        assert_eq!(
            broker.told(1).iter().any(|it| it.starts_with("Unblocked")),
            policy == AddressFullPolicy::Block
        );
    }
}

#[test]
fn an_offset_without_a_consumer_expires() {
    let offset_max_idle = Some(Some(Duration::from_secs(80)));
    let mut broker = with_name(with_history(
        Settings::default(),
        HistoryOverrides {
            offset_max_idle,
            ..ON
        },
    ));
    broker.consume(2, 2, "events;x-stream-consumer=connected", None);
    publish(&mut broker, 0..1);
    let names_after = |broker: &mut Broker, seconds| {
        (0..seconds).for_each(|_| broker.pass(1_000));
        let histories = &broker.node.engine().state().histories;
        Vec::from_iter(
            histories
                .offsets(histories.named("events").expect("a history"))
                .map(|it| it.name.to_string()),
        )
    };
    names_after(&mut broker, 20);
    // A step of the clock is no idle time.
    broker.now.wall += 86_400_000;
    assert_eq!(names_after(&mut broker, 59), ["billing", "connected"]);
    assert_eq!(names_after(&mut broker, 22), ["connected"]);
}

#[test]
fn a_gap_is_told_again_until_the_message_behind_it_is_acknowledged() {
    let (mut broker, _) = overtaken();
    let gaps = [1, 2, 3].map(|consumer| {
        broker.consume(2, consumer, BILLING, None);
        let first = deliveries(&mut broker).remove(0);
        if consumer == 2 {
            broker.settle(2, consumer, first.delivery.0, Outcome::Accepted);
        }
        close(&mut broker, consumer);
        first
            .message
            .properties
            .get(GAP)
            .and_then(|it| it.as_integer())
    });
    assert!(gaps[0].is_some());
    assert_eq!(gaps[1..], [gaps[0], None]);
}
