// SPDX-License-Identifier: Apache-2.0
//! Brokers with a history, and what its consumers receive.

use std::ops::Range;

use hind_engine::notice::Notice;
use hind_engine::notice::history::HistoryEvent;
use hind_ha::Settings;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::event::{Delivery, Event};
use hind_model::history::settings::HistoryOverrides;
use hind_model::history::stream::OFFSET;
use hind_model::id::*;
use hind_model::message::Value;

use crate::harness::broker::*;

pub(crate) const ON: HistoryOverrides = HistoryOverrides {
    enabled: Some(true),
    max_age: None,
    max_bytes: None,
    keeps_unread: None,
    offset_max_idle: None,
};

/// These settings with a history for all addresses, in pages of about eight short messages.
pub(crate) fn with_history(mut settings: Settings, history: HistoryOverrides) -> Settings {
    let small = AddressSettingsOverrides {
        page_size_bytes: Some(800),
        ..AddressSettingsOverrides::default()
    };
    let matches = &mut settings.engine.address_settings;
    matches.insert("#", small).expect("a valid match");
    matches.put_history("#", history);
    settings
}

/// A broker with such a history, a producer 1 and a consumer 2.
pub(crate) fn keeping(history: HistoryOverrides) -> Broker {
    started(with_history(Settings::default(), history))
}

pub(crate) fn started(settings: Settings) -> Broker {
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker
}

/// Runs turns for as long as the broker has work that is due.
pub(crate) fn run(broker: &mut Broker) {
    for _ in 0..10_000 {
        let deadline = broker.node.engine().deadline(broker.now);
        if deadline.is_none_or(|at| at > broker.now.monotonic) {
            return;
        }
        broker.pass(0);
    }
    panic!("the broker does not come to rest");
}

/// The deliveries to client 2 since the last look.
pub(crate) fn deliveries(broker: &mut Broker) -> Vec<Delivery> {
    run(broker);
    let is_delivery =
        |it: &mut (ConnectionId, Event)| it.0.0 == 2 && matches!(it.1, Event::Deliver(_));
    let events = broker.events.extract_if(.., is_delivery);
    let delivery = |(_, event)| match event {
        Event::Deliver(delivery) => delivery,
        _ => unreachable!("filtered"),
    };
    events.map(delivery).collect()
}

pub(crate) fn offset_of(delivery: &Delivery) -> u64 {
    match delivery.message.properties.get(OFFSET) {
        Some(Value::Long(offset)) => offset.cast_unsigned(),
        other => panic!("{other:?} is no offset"),
    }
}

/// The offsets and bodies of those deliveries.
pub(crate) fn received(broker: &mut Broker) -> Vec<(u64, String)> {
    let body =
        |it: &Delivery| String::from_utf8_lossy(it.message.body.inline().expect("inline")).into();
    let all = deliveries(broker);
    all.iter().map(|it| (offset_of(it), body(it))).collect()
}

/// The messages of `send_many`, each with its number as its offset.
pub(crate) fn numbered(numbers: Range<u64>) -> Vec<(u64, String)> {
    numbers.map(|it| (it, format!("m{it}"))).collect()
}

/// The events of histories since the last look.
pub(crate) fn events(broker: &mut Broker) -> Vec<HistoryEvent> {
    let of_history = |notice| match notice {
        Notice::History(event) => Some(*event),
        _ => None,
    };
    broker
        .noticed()
        .into_iter()
        .filter_map(of_history)
        .collect()
}
