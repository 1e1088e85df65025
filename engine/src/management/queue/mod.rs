// SPDX-License-Identifier: Apache-2.0
//! The resource `queue.NAME`: Artemis's `QueueControl`.

mod attributes;
mod control;
mod groups;
mod inspection;
mod message_counter;
mod messages;

use hind_model::id::QueueId;

use super::operation::{Arguments, Call, Operation, Outcome, Type};

pub(super) use attributes::ATTRIBUTES;
pub(super) use messages::GETTERS;

/// The operation tables of a queue.
pub(super) const OPERATIONS: &[&[Operation<QueueId>]] = &[
    messages::OPERATIONS,
    GETTERS,
    control::OPERATIONS,
    groups::OPERATIONS,
    message_counter::OPERATIONS,
    inspection::OPERATIONS,
];

const fn operation(
    name: &'static str,
    takes: &'static [Type],
    does: fn(&mut Call<'_, '_>, QueueId, Arguments<'_>) -> Outcome,
) -> Operation<QueueId> {
    Operation { name, takes, does }
}
