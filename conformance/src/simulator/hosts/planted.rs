// SPDX-License-Identifier: Apache-2.0
//! The bugs that can be planted between a node and its connections, peers and disk.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_core::codec::{Frame, Packet, Version, channel};
use hind_engine::journal::request::{Completion, PageCompletion, PageRequest, Request};
use hind_ha::Node;
use hind_ha::identity::{Mark, NodeState};
use hind_ha::input::Input;
use hind_ha::peer::{Hello, Message, PeerEvent, PeerRole};
use hind_model::command::{Command, ConsumerCommand, Deliveries, Outcome, Settle};
use hind_model::event::{Delivery, Event, Refusal};
use hind_model::id::Ticket;
use hind_model::message::properties::ROUTE_TO;
use hind_model::outgoing::{Dial, Task};
use hind_model::site::mirror::MirrorEvent;

use super::{Broker, Call, Deployment, HostEvent, Hosts, Machine};
use crate::simulator::disk::bulk::Name;
use crate::simulator::planted::Planted;
use crate::simulator::settings::FULL_FROM;

/// Applies [`Planted::ChangesDuplicateIdAtFailover`] to an attempt of this broker.
pub(super) fn change_dial(planted: Option<Planted>, broker: Broker, dial: &mut Dial) {
    if planted == Some(Planted::ChangesDuplicateIdAtFailover)
        && broker.rank > 0
        && let Task::Forward(forward) = &mut dial.task
    {
        forward.duplicate_detection = false;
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

/// Applies the bugs that change an input. Returns a forged one that is to follow it.
pub(super) fn change_input(
    planted: Option<Planted>,
    node: &Node,
    input: &mut Input,
) -> Option<Input> {
    match (planted?, input) {
        (
            Planted::LedgerDrifts,
            Input::Disk(Completion::Page(PageCompletion::Appended(_, bytes))),
        ) => {
            *bytes -= 1;
            None
        }
        (Planted::TakesUnavailableForDamaged, Input::Disk(answer @ Completion::Large(_))) => {
            let read = answer.file_read().filter(|it| it.result.is_err())?;
            *answer = read.file.was_read(read.offset, Bytes::new());
            None
        }
        (
            Planted::ElectsReplacedReplica,
            Input::Peer(link, PeerEvent::Said(Message::Hello(hello))),
        ) => {
            let consent = pass_for_last_peer(hello, node.identity()?)?;
            Some(Input::Peer(*link, PeerEvent::Said(consent)))
        }
        _ => None,
    }
}

/// Applies [`Planted::DeliversAfterHandOver`]. Returns the delivery that is to precede this event.
pub(super) fn repeat_delivery(
    planted: Option<Planted>,
    event: &Event,
    last: &mut Option<Box<Delivery>>,
) -> Option<Event> {
    if let (Planted::DeliversAfterHandOver, Event::Deliver(delivery)) = (planted?, event) {
        *last = Some(Box::new(delivery.clone()));
    }
    let again = last.take_if(|_| matches!(event, Event::Stopping))?;
    Some(Event::Deliver(*again))
}

/// Applies [`Planted::DeletesPagesEarly`].
pub(super) fn delete_pages(planted: Option<Planted>, machine: &mut Machine) {
    let applies = planted == Some(Planted::DeletesPagesEarly) && machine.serves();
    let Some(process) = machine.process.as_ref().filter(|_| applies) else {
        return;
    };
    let pages = &process.node().engine().state().pages;
    for file in Vec::from_iter(machine.disk.bulk.files()) {
        if let (Name::Page(page), true) = file
            && pages.get(page).is_none()
        {
            machine.disk.serve(Request::Page(PageRequest::Delete(page)));
        }
    }
}

/// Applies [`Planted::ConfirmsWithoutLock`] to a request of a broker that has lost its shared store.
pub(super) fn store_without_lock<D: Deployment>(
    hosts: &mut Hosts<D>,
    at: usize,
    request: &Request,
) {
    if let (Some(Planted::ConfirmsWithoutLock), Request::Batch(batch)) = (hosts.planted, request) {
        let stored = Call::Disk(vec![Completion::Stored(batch.end)]);
        hosts.later(0, HostEvent::Call(hosts.incarnation(at), stored));
    }
}

/// Changes what a client says first over a new link: it seems to have received one packet less.
pub(super) fn ask_for_one_more(input: &mut BytesMut) {
    let Ok(Some(frame)) = Frame::take(input, usize::MAX) else {
        return;
    };
    let rest = input.split();
    if let Ok(Packet::ReattachSession(mut wanted)) = Packet::decode(&frame, Version::NEWEST) {
        wanted.last_confirmed_command_id = (wanted.last_confirmed_command_id - 1).max(-1);
        let wanted = Packet::ReattachSession(wanted);
        wanted.encode(channel::SESSION, Version::NEWEST, input);
    }
    input.unsplit(rest);
}

/// If the `Hello` of a passive broker shows that the receiver has been replaced as replica, changes it into that of the
/// receiver's last peer. Returns the consent that is to follow it.
fn pass_for_last_peer(hello: &mut Hello, receiver: &NodeState) -> Option<Message> {
    let (me, epoch) = (receiver.broker_id, receiver.epoch);
    let in_sync = &receiver.history.last()?.in_sync;
    let last_peer = *in_sync.iter().find(|broker| **broker != me)?;
    let latest = hello.history.iter().rfind(|it| it.in_sync.len() > 1)?;
    let is_replaced = latest.branch.epoch > epoch && !latest.in_sync.contains(&me);
    if receiver.mark != Mark::In || !is_replaced || hello.role == PeerRole::Active {
        return None;
    }
    (hello.broker, hello.role, hello.mark) = (last_peer, PeerRole::Idle, Mark::Out);
    (hello.epoch, hello.history) = (epoch, receiver.history.clone());
    Some(Message::Consent { epoch: epoch + 1 })
}
