// SPDX-License-Identifier: Apache-2.0
//! The bugs that can be planted between a node and the machines of its connections to other brokers.

use std::sync::Arc;

use hind_ha::Node;
use hind_model::command::{Command, ConsumerCommand, Deliveries, Outcome, Settle};
use hind_model::event::{Event, Refusal};
use hind_model::id::Ticket;
use hind_model::message::properties::ROUTE_TO;
use hind_model::outgoing::{Dial, Task};
use hind_model::site::mirror::MirrorEvent;

use super::Broker;
use crate::simulator::planted::Planted;
use crate::simulator::settings::FULL_FROM;

/// Applies [`Planted::ChangesDuplicateIdAtFailover`] to an attempt of this broker.
pub(super) fn change_dial(planted: Option<Planted>, broker: Broker, dial: &mut Dial) {
    if planted == Some(Planted::ChangesDuplicateIdAtFailover)
        && broker.rank > 0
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

/// Applies [`Planted::ConfirmsBeforeStoring`] or [`Planted::MirrorSkipsAcknowledgements`] to what another site has sent. Returns
/// the requests that are confirmed at once.
pub(super) fn confirm_early(planted: Option<Planted>, commands: &mut Vec<Command>) -> Vec<Ticket> {
    let mut confirmed = Vec::new();
    commands.retain_mut(|command| {
        let Command::Send(_, send) = command else {
            return true;
        };
        let is_skipped = planted == Some(Planted::MirrorSkipsAcknowledgements)
            && MirrorEvent::of(&send.message)
                .is_some_and(|it| it.action.is_removal() && it.id % 16 == 0);
        if is_skipped || planted == Some(Planted::ConfirmsBeforeStoring) {
            confirmed.extend(send.ticket.take());
        }
        !is_skipped
    });
    confirmed
}

/// Applies [`Planted::DropsMovedMessages`] or [`Planted::MovesSessionWithoutMessages`] to what another broker has sent.
pub(super) fn change_command(planted: Option<Planted>, node: &Node, command: &mut Command) {
    let (Some(planted), Command::Send(_, send)) = (planted, command) else {
        return;
    };
    let (state, message) = (node.engine().state(), Arc::make_mut(&mut send.message));
    let is_full = state
        .queues
        .named(&message.address)
        .is_some_and(|it| state.message_count(it.id()) >= FULL_FROM);
    let is_moved = message
        .properties
        .iter()
        .any(|(name, _)| name.starts_with(ROUTE_TO));
    match planted {
        Planted::DropsMovedMessages if is_full && is_moved => message.expiration = 1,
        Planted::MovesSessionWithoutMessages if message.durable => {
            message.properties = message.properties.without(&["_HIND_Session"]).finish();
        }
        _ => {}
    }
}
