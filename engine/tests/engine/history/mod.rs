// SPDX-License-Identifier: Apache-2.0
//! The histories of addresses: what they keep, for how long, and how consumers read them.

mod clock;
mod content;
pub(crate) mod named;
mod operations;
mod replay;
mod retention;
mod sessions;
mod streams;

use std::ops::Range;

use hind_engine::journal::file::is_history;
use hind_engine::notice::history::HistoryEvent;
use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Delivery;
use hind_model::history::settings::HistoryOverrides;
use hind_model::history::stream::OFFSET;
use hind_model::id::*;
use hind_model::message::Value;

use crate::harness::broker::*;
use crate::harness::history::*;

pub(crate) fn restart(broker: &mut Broker) {
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.connect(2, "a");
}

/// What a consumer of client 2 gets from `address` at `start`, before it closes.
pub(crate) fn read(broker: &mut Broker, address: &str, start: &str) -> Vec<(u64, String)> {
    broker.consume(2, 99, &format!("{address};x-stream-offset={start}"), None);
    let all = received(broker);
    close(broker, 99);
    all
}

pub(crate) fn close(broker: &mut Broker, consumer: u64) {
    let close = ConsumerCommand::Close(None);
    broker.ask(2, Command::Consumer(ConsumerId(consumer), close));
}

pub(crate) fn files(broker: &Broker) -> Vec<PageId> {
    Vec::from_iter(broker.pages.keys().copied().filter(|it| is_history(*it)))
}
