// SPDX-License-Identifier: Apache-2.0
//! The bugs that can be planted between a node and the machines of its outgoing connections.

use hind_model::command::{Command, ConsumerCommand, Deliveries, Outcome, Settle};
use hind_model::event::{Event, Refusal};
use hind_model::outgoing::{Dial, Task};

use super::layout::Broker;
use crate::simulator::planted::Planted;

/// Applies [`Planted::ChangesDuplicateIdAtFailover`] to an attempt of this broker.
pub(super) fn change_dial(planted: Option<Planted>, broker: Broker, dial: &mut Dial) {
    if planted == Some(Planted::ChangesDuplicateIdAtFailover)
        && broker.is_backup
        && let Task::Forward(forward) = &mut dial.task
    {
        forward.node_id.0[0] ^= 1;
    }
}

/// Applies [`Planted::AcknowledgesBeforeConfirmation`] to an event for an outgoing machine. Returns the early
/// acknowledgement of a delivery, and hides from the machine that its own comes too late.
pub(super) fn change_event(planted: Option<Planted>, event: &mut Event) -> Option<Command> {
    if planted != Some(Planted::AcknowledgesBeforeConfirmation) {
        return None;
    }
    match event {
        Event::Deliver(delivery) if delivery.message.body.large().is_none() => {
            let settle = Settle {
                deliveries: Deliveries::One(delivery.delivery),
                outcome: Outcome::Accepted,
                transaction: None,
                ticket: None,
            };
            let settle = ConsumerCommand::Settle(settle);
            Some(Command::Consumer(delivery.consumer, settle))
        }
        Event::Refused(Some(ticket), Refusal::Unknown(_)) => {
            *event = Event::Done(*ticket);
            None
        }
        _ => None,
    }
}
