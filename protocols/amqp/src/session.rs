// SPDX-License-Identifier: Apache-2.0
//! One session: its links by the handles that each end gives them, and what is said of them [AMQP 2.5, 2.6].

mod arriving;
mod enlisted;
mod leaving;
mod pipelined;
mod refused;
mod second;

use std::collections::{BTreeMap, BTreeSet};

use hind_model::command::{Command, ConsumerCommand, ResourceCommand, SessionCommand};
use hind_model::event::{Answer, Refusal};
use hind_model::id::{DeliveryId, MessageId, SessionId, TransactionId};
use hind_model::security::user::Identity;
use hind_model::terminus::TerminusCommand;
use std::sync::Arc;

use crate::attach::{self, Attached, Attaching, Place};
use crate::codec::{self, Begin, Detach, Flow, Performative, Role, Symbols, TargetOrCoordinator};
use crate::context::Context;
use crate::coordinator::Coordinator;
use crate::deliveries::Deliveries;
use crate::delivery_tag::DeliveryTag;
use crate::fault::{Fault, Scope, condition};
use crate::outbox::{Next, Outbox};
use crate::payload::Payload;
use crate::receiver::Receiver;
use crate::refusal;
use crate::sender::{RequestedCredit, Sender, acquisition};
use crate::settle::Accepted;
use crate::ticket::Asked;
use enlisted::Part;

/// The highest handle that a client may use.
const HANDLE_MAX: u32 = 65_535;
/// Transfers that a client may send without hearing anything: it is told again long before it has.
const WINDOW: u32 = i32::MAX as u32;

/// One session.
#[derive(Debug)]
pub(crate) struct Session {
    /// Its channel in the frames of the broker.
    channel: u16,
    /// What the engine calls it.
    id: SessionId,
    /// Links by the broker's handles.
    links: Vec<Option<Link>>,
    /// Those by the client's.
    handles: BTreeMap<u32, u32>,
    /// Handles that the client has detached and not used again; none is above [`HANDLE_MAX`].
    detached: BTreeSet<u32>,
    /// The highest handle that the client takes.
    handle_max: u32,
    /// Number of the client's next transfer.
    next_incoming: u32,
    /// Messages of the client that are not settled.
    arrivals: Deliveries<Arrival>,
    accepted: Accepted,
    /// What goes to the client.
    outbox: Outbox,
    /// What has gone, and is not settled.
    unsettled: Deliveries<Departure>,
}

/// What is attached under a handle.
#[derive(Debug)]
enum Link {
    Attaching(Box<Attaching>),
    Sender(Box<Sender>),
    Receiver(Box<Receiver>),
    Coordinator(Box<Coordinator>),
    /// The client has detached it, with its terminus or not, and the engine is not done with it. Then this queue goes.
    Leaving(bool, Option<Arc<str>>),
    /// The broker has detached it, and the client has not heard of that.
    Broken,
}

impl Link {
    /// Whether its terminus outlives it.
    fn is_kept(&self) -> bool {
        match self {
            Self::Sender(sender) => sender.kept.is_some(),
            Self::Receiver(receiver) => receiver.remembered.is_some(),
            _ => false,
        }
    }
}

/// A message of the client.
#[derive(Clone, Copy, Debug)]
struct Arrival {
    /// Of its link, until the client settles it, or that is detached: another one may have the same then.
    handle: Option<u32>,
    transaction: Option<TransactionId>,
    /// It has its outcome, and the client is to settle it.
    is_answered: bool,
    /// The client sent it pre-settled, so it gets no disposition.
    is_settled: bool,
    /// Its tag, if it came over an anonymous relay.
    relayed: Option<DeliveryTag>,
}

/// A message for the client.
#[derive(Clone, Copy, Debug)]
struct Departure {
    handle: u32,
    delivery: DeliveryId,
    message: MessageId,
    part: Part,
}

impl Session {
    /// A client begins a session.
    pub fn begin(
        channel: u16,
        remote_channel: u16,
        begin: &Begin<'_>,
        identity: Identity,
        cx: &mut Context<'_>,
    ) -> Self {
        let id = SessionId(u64::from(channel) + 1);
        let open = SessionCommand::Open {
            identity,
            client_id: Some(Arc::clone(&cx.terms.container_id)),
        };
        cx.ask(Command::Session(id, open));
        let answer = Begin {
            remote_channel: Some(remote_channel),
            next_outgoing_id: 0,
            incoming_window: WINDOW,
            outgoing_window: WINDOW,
            handle_max: Some(HANDLE_MAX),
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
        };
        cx.say(channel, &answer);
        Self {
            channel,
            id,
            links: Vec::new(),
            handles: BTreeMap::new(),
            detached: BTreeSet::new(),
            handle_max: begin.handle_max.unwrap_or(u32::MAX),
            next_incoming: begin.next_outgoing_id,
            arrivals: Deliveries::default(),
            accepted: Accepted::default(),
            outbox: Outbox::new(channel, begin.incoming_window),
            unsettled: Deliveries::default(),
        }
    }

    fn place(&self, handle: u32) -> Place {
        Place {
            channel: self.channel,
            session: self.id,
            handle,
        }
    }

    fn link(&mut self, handle: u32) -> Option<&mut Link> {
        self.links.get_mut(handle as usize)?.as_mut()
    }

    /// The broker's handle for one of the client's.
    fn handle(&self, remote: u32) -> Result<u32, Fault> {
        self.handles.get(&remote).copied().ok_or_else(|| {
            let detail = format!("no link is attached under the handle {remote}");
            let clause = "AMQP 2.8.17";
            Fault::violation(Scope::Session, condition::UNATTACHED_HANDLE, clause, detail)
        })
    }

    /// The client says something on the session's channel. `payload` follows what it says, in the same frame.
    ///
    /// # Errors
    /// The link or the session is to end, or the connection.
    pub fn frame(
        &mut self,
        performative: &Performative<'_>,
        frame: &[u8],
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        match performative {
            Performative::Transfer(transfer) => self.transfer(transfer, payload, cx),
            Performative::Disposition(disposition) => self.disposition(disposition, cx),
            Performative::Flow(flow) => self.flow(flow, cx),
            Performative::Attach(attach) => self.attach(attach, frame, cx),
            Performative::Detach(detach) => self.detach(detach, cx),
            Performative::Open(_)
            | Performative::Begin(_)
            | Performative::End(_)
            | Performative::Close(_) => Ok(()),
        }
    }

    fn attach(
        &mut self,
        attach: &codec::Attach<'_>,
        frame: &[u8],
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if attach.handle > HANDLE_MAX {
            let detail = "a handle is above handle-max";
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
            let detail = format!("the handle {} is in use", attach.handle);
            let clause = "AMQP 2.7.3 handle";
            let scope = Scope::Session;
            return Err(Fault::violation(
                scope,
                condition::HANDLE_IN_USE,
                clause,
                detail,
            ));
        }
        let free = self.links.iter().position(Option::is_none);
        let free = free.unwrap_or(self.links.len());
        let handle = u32::try_from(free).unwrap_or(u32::MAX);
        if handle > self.handle_max {
            let detail = "the client takes no more links";
            return Err(Fault::refused(
                Scope::Session,
                condition::NOT_ALLOWED,
                detail,
            ));
        }
        if free == self.links.len() {
            self.links.push(None);
        }
        self.handles.insert(attach.handle, handle);
        self.detached.remove(&attach.handle);
        let place = self.place(handle);
        if let (Role::Sender, Some(TargetOrCoordinator::Coordinator(_))) =
            (attach.role, &attach.target)
        {
            let coordinator = Coordinator::attach(attach, place, cx);
            self.say_flow(&coordinator.state(handle), cx);
            self.links[free] = Some(Link::Coordinator(Box::new(coordinator)));
            return Ok(());
        }
        match Attaching::begin(frame, attach, place, cx) {
            Ok((attaching, attached)) => {
                self.links[free] = Some(Link::Attaching(Box::new(attaching)));
                if let Some(attached) = attached {
                    self.attached(handle, attached, cx);
                }
                Ok(())
            }
            Err(fault) => {
                attach::say_refused(attach, place, cx);
                Err(fault)
            }
        }
    }

    /// The client has its link: what it has said meanwhile is looked at.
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
            self.break_link(handle, fault, cx);
            if attaching.leaves.is_some() {
                self.free(handle);
            }
            return;
        }
        match slot {
            Some(Link::Receiver(receiver)) => {
                receiver.ask_for_room(channel, handle, id, cx);
            }
            Some(Link::Sender(sender)) => {
                sender.acquire(attaching.acquires, cx);
                if let Some(wish) = attaching.wish
                    && sender.flow(wish, channel, handle, cx)
                {
                    let state = sender.state(false, handle);
                    self.say_flow(&state, cx);
                }
            }
            _ => {}
        }
        if let Some(closed) = attaching.leaves {
            self.leave(handle, closed, cx);
        }
    }

    fn flow(&mut self, flow: &Flow<'_>, cx: &mut Context<'_>) -> Result<(), Fault> {
        self.next_incoming = flow.next_outgoing_id;
        self.outbox
            .has_room(flow.next_incoming_id, flow.incoming_window);
        // go-amqp tops up credit behind its own detach. By [AMQP 2.7.4] that would cost it all its other links.
        let Some(remote) = flow.handle.filter(|it| !self.detached.contains(it)) else {
            if flow.echo {
                self.say_flow(&Flow::default(), cx);
            }
            self.go_on(cx);
            return Ok(());
        };
        let handle = self.handle(remote)?;
        let (channel, session) = (self.channel, self.id);
        let state = match self.link(handle) {
            Some(Link::Sender(sender)) => {
                sender.acquire(acquisition(flow, handle, cx)?, cx);
                let echo = match RequestedCredit::of(flow) {
                    Some(wish) => sender.flow(wish, channel, handle, cx),
                    None => flow.echo,
                };
                echo.then(|| sender.state(false, handle))
            }
            Some(Link::Attaching(attaching)) => {
                match acquisition(flow, handle, cx) {
                    Ok(transaction) => attaching.acquires = transaction.or(attaching.acquires),
                    Err(fault) => attaching.fault = Some(fault),
                }
                attaching.wish = RequestedCredit::of(flow).or(attaching.wish);
                None
            }
            Some(Link::Receiver(receiver)) => {
                receiver.counted(flow.delivery_count);
                receiver.ask_for_room(channel, handle, session, cx);
                flow.echo.then(|| receiver.state(handle))
            }
            Some(Link::Coordinator(coordinator)) => flow.echo.then(|| coordinator.state(handle)),
            _ => None,
        };
        if let Some(state) = state {
            self.say_flow(&state, cx);
        }
        self.go_on(cx);
        Ok(())
    }

    /// Tells the client how things are with a link, and with the session.
    fn say_flow(&self, state: &Flow<'_>, cx: &mut Context<'_>) {
        // A message that waits for room is counted already, and its client does not know of it.
        let unseen = state.handle.is_some_and(|it| self.outbox.has_to_begin(it));
        let unseen = u32::from(unseen);
        let flow = Flow {
            delivery_count: state.delivery_count.map(|it| it.wrapping_sub(unseen)),
            link_credit: state.link_credit.map(|it| it.saturating_add(unseen)),
            next_incoming_id: Some(self.next_incoming),
            incoming_window: WINDOW,
            next_outgoing_id: self.outbox.next_transfer(),
            outgoing_window: WINDOW,
            ..state.clone()
        };
        cx.say(self.channel, &flow);
    }

    /// Tells the client that what it has asked a link for is done, and goes on with what it has said since.
    fn say_stopped(&mut self, handle: u32, cx: &mut Context<'_>) {
        let channel = self.channel;
        let Some(Link::Sender(sender)) = self.link(handle) else {
            return;
        };
        let (state, next) = sender.stopped(handle);
        let echo = next.is_some_and(|wish| sender.flow(wish, channel, handle, cx));
        let echo = echo.then(|| sender.state(false, handle));
        self.say_flow(&state, cx);
        if let Some(state) = echo {
            self.say_flow(&state, cx);
        }
    }

    fn detach(&mut self, detach: &Detach<'_>, cx: &mut Context<'_>) -> Result<(), Fault> {
        let handle = self.handle(detach.handle)?;
        // It may attach another link under it without waiting for the answer [AMQP 2.6.4].
        self.handles.remove(&detach.handle);
        self.detached.insert(detach.handle);
        match self.link(handle) {
            Some(Link::Attaching(attaching)) => attaching.leaves = Some(detach.closed),
            Some(Link::Broken) => self.free(handle),
            _ => self.leave(handle, detach.closed, cx),
        }
        Ok(())
    }

    /// The handle may be used again.
    fn free(&mut self, handle: u32) {
        if let Some(slot) = self.links.get_mut(handle as usize) {
            *slot = None;
        }
        while let Some(None) = self.links.last() {
            self.links.pop();
        }
    }

    /// The client detaches a link.
    fn leave(&mut self, handle: u32, closed: bool, cx: &mut Context<'_>) {
        let Some(Some(mut link)) = self.links.get_mut(handle as usize).map(Option::take) else {
            return;
        };
        if let Link::Coordinator(coordinator) = &mut link {
            coordinator.leave(cx);
        }
        let dynamic = self.end_link(handle, &link, closed, cx);
        // What was behind it in the session.
        self.go_on(cx);
        let queue = dynamic.filter(|_| closed);
        let (id, asked) = (self.id, Asked::Link(self.channel, handle));
        match link {
            Link::Sender(sender) => {
                let close = ConsumerCommand::Close(Some(asked.ticket()));
                cx.ask_of(sender.consumer, close);
            }
            _ if queue.is_some() => {
                if let Some(queue) = queue {
                    cx.resource(id, ResourceCommand::DeleteQueue { queue }, asked);
                }
                self.links[handle as usize] = Some(Link::Leaving(closed, None));
                return;
            }
            _ => {
                self.say_detached(handle, closed, None, cx);
                return self.free(handle);
            }
        }
        self.links[handle as usize] = Some(Link::Leaving(closed, queue));
    }

    /// Lets go of everything that a link has under way. A queue that goes if it is closed.
    fn end_link(
        &mut self,
        handle: u32,
        link: &Link,
        closed: bool,
        cx: &mut Context<'_>,
    ) -> Option<Arc<str>> {
        if link.is_kept() {
            let detach = TerminusCommand::Detach { closed };
            cx.ask(Command::Terminus(self.place(handle).consumer(), detach));
        }
        match link {
            Link::Sender(sender) => {
                let consumer = sender.consumer;
                let is_of = |delivery: &hind_model::event::Delivery| delivery.consumer == consumer;
                self.outbox.forget(handle, is_of, cx);
                self.unsettled
                    .forget(|_, departure| departure.handle == handle);
                sender.ends_with_link.clone()
            }
            Link::Receiver(receiver) => {
                if let Some(partial) = &receiver.partial {
                    partial.abort(cx);
                    self.arrivals.take_one(partial.number);
                }
                // The others still have their outcome.
                let is_of = |arrival: &Arrival| arrival.handle == Some(handle);
                self.arrivals
                    .forget(|_, arrival| is_of(arrival) && arrival.is_answered);
                for arrival in self.arrivals.iter_mut().filter(|it| is_of(it)) {
                    arrival.handle = None;
                }
                receiver.dynamic.clone()
            }
            Link::Coordinator(_) | Link::Attaching(_) | Link::Leaving(..) | Link::Broken => None,
        }
    }

    fn say_detached(&self, handle: u32, closed: bool, fault: Option<&Fault>, cx: &mut Context<'_>) {
        let detach = Detach {
            handle,
            closed,
            error: fault.map(Fault::error),
        };
        cx.say(self.channel, &detach);
    }

    /// A link is detached by the broker, for what its client or somebody else has done.
    pub fn break_link(&mut self, handle: u32, fault: &Fault, cx: &mut Context<'_>) {
        self.cut_link(handle, fault, cx);
        self.go_on(cx);
    }

    /// The same, for whoever goes on with the outbox himself.
    fn cut_link(&mut self, handle: u32, fault: &Fault, cx: &mut Context<'_>) {
        let slot = self.links.get_mut(handle as usize).map(Option::take);
        if let Some(Some(mut link)) = slot {
            self.end_link(handle, &link, true, cx);
            match &mut link {
                Link::Sender(sender) => {
                    cx.ask_of(sender.consumer, ConsumerCommand::Close(None));
                }
                Link::Coordinator(coordinator) => coordinator.leave(cx),
                _ => {}
            }
        }
        self.say_detached(handle, true, Some(fault), cx);
        if let Some(slot) = self.links.get_mut(handle as usize) {
            *slot = Some(Link::Broken);
        }
    }

    /// The engine has done what was asked on this channel.
    pub fn done(&mut self, asked: Asked, answer: Option<Box<Answer>>, cx: &mut Context<'_>) {
        match asked {
            Asked::Transfer(_, number) => self.taken(number, cx),
            Asked::Room(_, handle) => {
                if let Some(Link::Receiver(receiver)) = self.link(handle) {
                    receiver.has_room(cx.options);
                    let state = receiver.state(handle);
                    self.say_flow(&state, cx);
                }
            }
            Asked::Settle(_, number, verdict) => {
                crate::settle::say_settled(self.channel, number, verdict, cx);
            }
            Asked::Drain(channel, handle) => {
                if let Some(Link::Sender(sender)) = self.link(handle)
                    && sender.flushed(channel, handle, cx)
                {
                    match self.outbox.is_busy() {
                        true => self.outbox.wait(Next::Stopped(handle)),
                        false => self.say_stopped(handle, cx),
                    }
                }
            }
            Asked::Discharge(_, number) => self.discharged(number, None, cx),
            Asked::Upload(_, handle) => self.uploaded(handle, cx),
            Asked::Link(_, handle) => self.link_done(handle, answer, cx),
            Asked::End(_) | Asked::Login | Asked::Container | Asked::Close | Asked::Nothing => {}
        }
    }

    fn link_done(&mut self, handle: u32, answer: Option<Box<Answer>>, cx: &mut Context<'_>) {
        let place = self.place(handle);
        let session = self.id;
        match self.link(handle) {
            Some(Link::Attaching(attaching)) => {
                let end = match answer.map(|answer| *answer) {
                    Some(Answer::Queue(queue)) => attaching.found(&queue, place, cx),
                    Some(Answer::Address(address)) => attaching.described(&address, place, cx),
                    Some(Answer::Terminus(resumed)) => {
                        attaching.resumed = Some(resumed);
                        Ok(attaching.done(place, cx))
                    }
                    _ => Ok(attaching.done(place, cx)),
                };
                match end {
                    Ok(Some(attached)) => self.attached(handle, attached, cx),
                    Ok(None) => {}
                    Err(fault) => self.refuse_link(handle, &fault, cx),
                }
            }
            Some(Link::Leaving(closed, queue)) => {
                let closed = *closed;
                if let Some(queue) = queue.take() {
                    let delete = ResourceCommand::DeleteQueue { queue };
                    return cx.resource(session, delete, Asked::Link(place.channel, handle));
                }
                self.say_detached(handle, closed, None, cx);
                self.free(handle);
            }
            _ => {}
        }
    }

    /// A link cannot be had: it is answered all the same, and detached [AMQP 2.6.3].
    fn refuse_link(&mut self, handle: u32, fault: &Fault, cx: &mut Context<'_>) {
        let place = self.place(handle);
        if let Some(Link::Attaching(attaching)) = self.link(handle) {
            let leaves = attaching.leaves.is_some();
            attaching.refuse(place, cx);
            self.break_link(handle, fault, cx);
            if leaves {
                self.free(handle);
            }
        }
    }

    /// The engine has refused what was asked on this channel.
    pub fn refused(&mut self, asked: Asked, refusal: &Refusal, cx: &mut Context<'_>) {
        match asked {
            Asked::Link(_, handle) => {
                let place = self.place(handle);
                match self.link(handle) {
                    Some(Link::Attaching(attaching)) => {
                        if !attaching.refused(refusal, place, cx) {
                            let scope = Scope::Link(handle);
                            let condition = refusal::condition(refusal);
                            let fault =
                                Fault::refused(scope, condition, attaching.explain(refusal));
                            self.refuse_link(handle, &fault, cx);
                        }
                    }
                    // A queue that somebody else uses now stays.
                    _ => self.link_done(handle, None, cx),
                }
            }
            Asked::Transfer(_, number) => self.not_taken(number, refusal, cx),
            Asked::Discharge(_, number) => self.discharged(number, Some(refusal), cx),
            Asked::Room(_, handle) => match self.link(handle) {
                Some(Link::Receiver(receiver)) if receiver.is_draining() => receiver.has_no_room(),
                // It may send: what then cannot be taken is refused message by message.
                _ => self.done(asked, None, cx),
            },
            Asked::Upload(_, handle) => self.upload_failed(handle, refusal, cx),
            Asked::Drain(..)
            | Asked::Settle(..)
            | Asked::End(_)
            | Asked::Login
            | Asked::Container
            | Asked::Close
            | Asked::Nothing => {}
        }
    }

    /// Detaches the links whose clients have kept the credit for too long that they were to give back.
    pub fn expire(&mut self, cx: &mut Context<'_>) {
        for handle in 0..u32::try_from(self.links.len()).unwrap_or(u32::MAX) {
            if let Some(Link::Receiver(receiver)) = self.link(handle)
                && receiver.is_overdue(cx)
            {
                let detail = "Timed out waiting for remote sender to drain";
                let scope = Scope::Link(handle);
                let fault = Fault::refused(scope, condition::DETACH_FORCED, detail);
                self.break_link(handle, &fault, cx);
            }
        }
    }

    /// The session ends: transactions that were begun in it are undone, and bodies on their way are given up, by the engine.
    pub fn end(&mut self, asked: Option<Asked>, cx: &mut Context<'_>) {
        for link in self.links.iter_mut().flatten() {
            if let Link::Coordinator(coordinator) = link {
                coordinator.leave(cx);
            }
        }
        self.outbox.close(cx);
        let close = SessionCommand::Close(asked.map(Asked::ticket));
        cx.ask(Command::Session(self.id, close));
    }
}
