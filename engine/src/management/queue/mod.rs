// SPDX-License-Identifier: Apache-2.0
//! The resource `queue.NAME`: Artemis's `QueueControl`.

mod attributes;
mod control;
mod groups;
mod inspection;
mod message_counter;
mod messages;

use hind_model::id::QueueId;

use super::handler::Handler;
use super::operation::Lookup;

pub(super) use attributes::ATTRIBUTES;
pub(super) use messages::GETTERS;

/// The operation tables of a queue.
pub(super) const OPERATIONS: &[&[Handler<QueueId>]] = &[
    messages::OPERATIONS,
    control::OPERATIONS,
    groups::OPERATIONS,
    message_counter::OPERATIONS,
    inspection::OPERATIONS,
];

/// The handler of an attribute that is one of the [`GETTERS`].
pub(super) fn getter(asked: Lookup<'_>) -> Option<&'static Handler<QueueId>> {
    GETTERS.iter().find(|it| asked.is(it.signatures.name))
}
