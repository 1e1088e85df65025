// SPDX-License-Identifier: Apache-2.0
//! Attaches and detaches the links of a session, and allocates their handles [AMQP 2.6.2 to 2.6.6].

use std::sync::Arc;

use hind_model::command::{Command, ConsumerCommand, ResourceCommand};
use hind_model::event::Answer;
use hind_model::terminus::TerminusCommand;

use super::{HANDLE_MAX, IncomingDelivery, Link, Session};
use crate::codec::{self, Detach, Role, TargetOrCoordinator};
use crate::context::Context;
use crate::fault::{Fault, Scope, condition};
use crate::link::attach::{self, Attached, Attaching};
use crate::link::coordinator::Coordinator;
use crate::site::describe;
use crate::ticket::Request;

impl Session {
    pub(super) fn attach(
        &mut self,
        attach: &codec::Attach<'_>,
        frame: &[u8],
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if attach.handle > HANDLE_MAX {
            let detail = "the handle of an attach frame exceeds the broker's handle-max of 65535";
            let clause = "AMQP 2.7.2 handle-max";
            let scope = Scope::Connection;
            return Err(Fault::violation(
                scope,
                condition::FRAMING_ERROR,
                clause,
                detail,
            ));
        }
        if self.handles.contains_key(&attach.handle) {
            let detail = format!(
                "an attach frame uses handle {}, which already has a link",
                attach.handle
            );
            let clause = "AMQP 2.7.3 handle";
            let scope = Scope::Session;
            return Err(Fault::violation(
                scope,
                condition::HANDLE_IN_USE,
                clause,
                detail,
            ));
        }
        if self.answered(attach, cx) {
            return Ok(());
        }
        let Some(handle) = self.allocate() else {
            let detail = "no handle is free: the client's handle-max for this session is reached";
            return Err(Fault::refused(
                Scope::Session,
                condition::NOT_ALLOWED,
                detail,
            ));
        };
        let free = handle as usize;
        self.handles.insert(attach.handle, handle);
        self.detached.remove(&attach.handle);
        if self.attach_federated(handle, attach, frame, cx)? {
            return Ok(());
        }
        let endpoint = self.endpoint(handle);
        if let (Role::Sender, Some(TargetOrCoordinator::Coordinator(_))) =
            (attach.role, &attach.target)
        {
            let coordinator = Coordinator::attach(attach, endpoint, cx);
            self.send_flow(&coordinator.state(handle), cx);
            self.links[free] = Some(Link::Coordinator(Box::new(coordinator)));
            return Ok(());
        }
        match Attaching::begin(frame, attach, endpoint, cx) {
            Ok((attaching, attached)) => {
                self.links[free] = Some(Link::Attaching(Box::new(attaching)));
                if let Some(attached) = attached {
                    self.attached(handle, attached, cx);
                }
                Ok(())
            }
            Err(fault) => {
                attach::send_refusal(attach, endpoint, cx);
                Err(fault)
            }
        }
    }

    /// The lowest handle without a link; `None` if the peer's `handle-max` is reached.
    pub(super) fn allocate(&mut self) -> Option<u32> {
        let free = self.links.iter().position(Option::is_none);
        let free = free.unwrap_or(self.links.len());
        let handle = u32::try_from(free)
            .ok()
            .filter(|it| *it <= self.handle_max)?;
        if free == self.links.len() {
            self.links.push(None);
        }
        Some(handle)
    }

    /// Installs an attached link, and applies the frames that the client has sent for it meanwhile.
    fn attached(&mut self, handle: u32, attached: Attached, cx: &mut Context<'_>) {
        let link = match attached {
            Attached::Sender(sender) => Link::Sender(sender),
            Attached::Receiver(receiver) => Link::Receiver(receiver),
        };
        let Some(slot) = self.links.get_mut(handle as usize) else {
            return;
        };
        let Some(Link::Attaching(attaching)) = slot.replace(link) else {
            return;
        };
        let (channel, id) = (self.channel, self.id);
        if let Some(fault) = &attaching.fault {
            self.close_link(handle, fault, cx);
            if attaching.detached.is_some() {
                self.free(handle);
            }
            return;
        }
        match slot {
            Some(Link::Receiver(receiver)) => {
                receiver.renew_if_low(channel, handle, id, cx);
            }
            Some(Link::Sender(sender)) => {
                sender.acquire(attaching.acquires, cx);
                if let Some(requested) = attaching.requested
                    && sender.flow(requested, channel, handle, cx)
                {
                    let state = sender.state(false, handle);
                    self.send_flow(&state, cx);
                }
            }
            _ => {}
        }
        if let Some(closed) = attaching.detached {
            self.detach_link(handle, closed, cx);
        }
    }

    pub(super) fn detach(
        &mut self,
        detach: &Detach<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let handle = self.handle(detach.handle)?;
        // The client may reuse the handle without waiting for the reply [AMQP 2.6.4].
        self.handles.remove(&detach.handle);
        self.detached.insert(detach.handle);
        if self.site.is_some() {
            let is_answer = matches!(self.link(handle), Some(Link::DetachSent));
            let why = (!is_answer).then(|| describe("the link", detach.error.as_ref()));
            self.site_link_ended(handle, why.as_deref(), cx);
        }
        match self.link(handle) {
            Some(Link::Opening(opening)) if opening.awaits_engine() => {
                let detail = "a control link was detached before the broker had attached it";
                return Err(Fault::refused(
                    Scope::Session,
                    condition::ILLEGAL_STATE,
                    detail,
                ));
            }
            Some(Link::Attaching(attaching)) => attaching.detached = Some(detach.closed),
            Some(Link::DetachSent) => self.free(handle),
            _ => self.detach_link(handle, detach.closed, cx),
        }
        Ok(())
    }

    /// Makes the broker's handle available again.
    pub(super) fn free(&mut self, handle: u32) {
        if let Some(slot) = self.links.get_mut(handle as usize) {
            *slot = None;
        }
        while let Some(None) = self.links.last() {
            self.links.pop();
        }
    }

    /// Detaches a link at the client's request.
    fn detach_link(&mut self, handle: u32, closed: bool, cx: &mut Context<'_>) {
        let Some(Some(mut link)) = self.links.get_mut(handle as usize).map(Option::take) else {
            return;
        };
        if let Link::Coordinator(coordinator) = &mut link {
            coordinator.roll_back_declared(cx);
        }
        let dynamic = self.end_link(handle, &link, closed, cx);
        // Transfers of other links may have been queued after those of this link.
        self.pump(cx);
        let queue = dynamic.filter(|_| closed);
        let (id, request) = (self.id, Request::Link(self.channel, handle));
        match link {
            Link::Sender(sender) => {
                let close = ConsumerCommand::Close(Some(request.ticket()));
                cx.submit_consumer(sender.consumer, close);
            }
            Link::Opening(opening) if opening.has_consumer() => {
                let close = ConsumerCommand::Close(Some(request.ticket()));
                cx.submit_consumer(self.endpoint(handle).consumer(), close);
            }
            _ if queue.is_some() => {
                if let Some(queue) = queue {
                    cx.submit_resource(id, ResourceCommand::DeleteQueue { queue }, request);
                }
                self.links[handle as usize] = Some(Link::DetachReceived(closed, None));
                return;
            }
            _ => {
                self.send_detach(handle, closed, None, cx);
                return self.free(handle);
            }
        }
        self.links[handle as usize] = Some(Link::DetachReceived(closed, queue));
    }

    /// Releases the deliveries of a link that detaches. Returns the queue to delete if the link is closed.
    fn end_link(
        &mut self,
        handle: u32,
        link: &Link,
        closed: bool,
        cx: &mut Context<'_>,
    ) -> Option<Arc<str>> {
        if link.is_retained() {
            let detach = TerminusCommand::Detach { closed };
            cx.submit(Command::Terminus(self.endpoint(handle).consumer(), detach));
        }
        match link {
            Link::Sender(sender) => {
                let consumer = sender.consumer;
                let is_of = |delivery: &hind_model::event::Delivery| delivery.consumer == consumer;
                self.outbox.forget(handle, is_of, cx);
                self.outgoing
                    .forget(|_, outgoing| outgoing.handle == handle);
                sender.ends_with_link.clone()
            }
            Link::Receiver(receiver) => {
                if let Some(partial) = &receiver.partial {
                    partial.abort(cx);
                    self.incoming.take_one(partial.number);
                }
                // Messages that the engine has not answered still get their outcome.
                let is_of = |delivery: &IncomingDelivery| delivery.handle == Some(handle);
                self.incoming
                    .forget(|_, delivery| is_of(delivery) && delivery.is_answered);
                for delivery in self.incoming.iter_mut().filter(|it| is_of(it)) {
                    delivery.handle = None;
                }
                receiver.dynamic.clone()
            }
            Link::Coordinator(_)
            | Link::Attaching(_)
            | Link::Opening(_)
            | Link::Control(_)
            | Link::DetachReceived(..)
            | Link::DetachSent => None,
        }
    }

    fn send_detach(&self, handle: u32, closed: bool, fault: Option<&Fault>, cx: &mut Context<'_>) {
        let detach = Detach {
            handle,
            closed,
            error: fault.map(Fault::error),
        };
        cx.send(self.channel, &detach);
    }

    /// Closes a link with an error, and continues with the transfers of the other links.
    pub fn close_link(&mut self, handle: u32, fault: &Fault, cx: &mut Context<'_>) {
        self.detach_locally(handle, Some(fault), cx);
        self.pump(cx);
    }

    /// Closes a link, in order or with an error. The caller must pump the outbox.
    pub(super) fn detach_locally(
        &mut self,
        handle: u32,
        fault: Option<&Fault>,
        cx: &mut Context<'_>,
    ) {
        // A link to another site that fails is only detached, so that its subscription there keeps the messages.
        let closed = fault.is_none() || !self.is_own(handle);
        if let Some(fault) = fault {
            self.site_link_ended(handle, Some(&fault.description), cx);
        }
        let slot = self.links.get_mut(handle as usize).map(Option::take);
        if let Some(Some(mut link)) = slot {
            self.end_link(handle, &link, true, cx);
            match &mut link {
                Link::Sender(sender) => {
                    cx.submit_consumer(sender.consumer, ConsumerCommand::Close(None));
                }
                Link::Coordinator(coordinator) => coordinator.roll_back_declared(cx),
                _ => {}
            }
        }
        self.send_detach(handle, closed, fault, cx);
        if let Some(slot) = self.links.get_mut(handle as usize) {
            *slot = Some(Link::DetachSent);
        }
    }

    pub(super) fn link_done(
        &mut self,
        handle: u32,
        answer: Option<Box<Answer>>,
        cx: &mut Context<'_>,
    ) {
        let endpoint = self.endpoint(handle);
        let session = self.id;
        match self.link(handle) {
            Some(Link::Attaching(attaching)) => {
                let end = match answer.map(|answer| *answer) {
                    Some(Answer::Queue(queue)) => attaching.queue_queried(&queue, endpoint, cx),
                    Some(Answer::Address(address)) => {
                        attaching.address_queried(&address, endpoint, cx)
                    }
                    Some(Answer::Terminus(resumed)) => {
                        attaching.resumed = Some(resumed);
                        Ok(attaching.done(endpoint, cx))
                    }
                    _ => Ok(attaching.done(endpoint, cx)),
                };
                match end {
                    Ok(Some(attached)) => self.attached(handle, attached, cx),
                    Ok(None) => {}
                    Err(fault) => self.refuse_link(handle, &fault, cx),
                }
            }
            Some(Link::Opening(_)) => self.prepared(handle, None, cx),
            Some(Link::DetachReceived(closed, queue)) => {
                let closed = *closed;
                if let Some(queue) = queue.take() {
                    let delete = ResourceCommand::DeleteQueue { queue };
                    return cx.submit_resource(
                        session,
                        delete,
                        Request::Link(endpoint.channel, handle),
                    );
                }
                self.send_detach(handle, closed, None, cx);
                self.free(handle);
            }
            _ => {}
        }
    }

    /// Refuses a link: the broker must attach it first, and then detach it [AMQP 2.6.3].
    pub(super) fn refuse_link(&mut self, handle: u32, fault: &Fault, cx: &mut Context<'_>) {
        let endpoint = self.endpoint(handle);
        if let Some(Link::Attaching(attaching)) = self.link(handle) {
            let detached = attaching.detached.is_some();
            attaching.refuse(endpoint, cx);
            self.close_link(handle, fault, cx);
            if detached {
                self.free(handle);
            }
        }
    }
}
