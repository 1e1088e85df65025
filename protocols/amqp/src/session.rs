// SPDX-License-Identifier: Apache-2.0
//! The state of one session, its flow frames, and the dispatch of its other frames and engine replies [AMQP 2.5].

mod incoming;
mod links;
mod outgoing;
mod pipelined;
mod rejection;
mod settle_second;
mod site;
mod transactional;
mod unsettled;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Answer, Refusal};
use hind_model::id::{DeliveryId, MessageId, SessionId, TransactionId};
use hind_model::protocol::Outbound;
use hind_model::security::user::Identity;

use crate::codec::{Begin, Flow, Performative, Symbols};
use crate::context::Context;
use crate::delivery_tag::DeliveryTag;
use crate::disposition::AcceptedRange;
use crate::endpoint::Endpoint;
use crate::fault::{Fault, Scope, condition};
use crate::link::attach::Attaching;
use crate::link::coordinator::Coordinator;
use crate::link::receiver::Receiver;
use crate::link::sender::{RequestedCredit, Sender, acquisition};
use crate::outbox::{Outbox, Queued};
use crate::payload::Payload;
use crate::refusal;
use crate::session::site::{Opening, Site};
use crate::session::transactional::TransactionState;
use crate::session::unsettled::Unsettled;
use crate::site::control::Control;
use crate::site::identity;
use crate::site::outbound::{self, Own};
use crate::ticket::Request;

/// The highest handle that a client may use.
const HANDLE_MAX: u32 = 65_535;
/// The session window in transfers, in both directions. Every flow frame renews it, long before it is used up.
const WINDOW: u32 = i32::MAX as u32;

/// A session with its links and its unsettled deliveries.
#[derive(Debug)]
pub(crate) struct Session {
    /// The broker's channel number.
    channel: u16,
    /// The engine's id for the session.
    id: SessionId,
    /// The links, indexed by the broker's handle.
    links: Vec<Option<Link>>,
    /// Maps the client's handles to the broker's.
    handles: BTreeMap<u32, u32>,
    /// Handles that the client has detached and not used again; none is above [`HANDLE_MAX`].
    detached: BTreeSet<u32>,
    /// The highest handle that the client accepts.
    handle_max: u32,
    /// The id of the client's next transfer (`next-incoming-id`).
    next_incoming: u32,
    /// The unsettled deliveries from the client.
    incoming: Unsettled<IncomingDelivery>,
    accepted: AcceptedRange,
    /// The transfers that are being sent to the client.
    outbox: Outbox,
    /// The unsettled deliveries to the client.
    outgoing: Unsettled<OutgoingDelivery>,
    /// Set if the peer is the broker of another site, and this broker attaches links too.
    site: Option<Box<Site>>,
}

/// The state of the link that has a handle.
#[derive(Debug)]
enum Link {
    Attaching(Box<Attaching>),
    /// A link between two sites that waits for the engine or for the other site.
    Opening(Box<Opening>),
    /// A control or event link of a federation.
    Control(Box<Control>),
    Sender(Box<Sender>),
    Receiver(Box<Receiver>),
    Coordinator(Box<Coordinator>),
    /// The client has detached the link, and the engine has not finished. Holds the frame's `closed` flag and the queue
    /// to delete next.
    DetachReceived(bool, Option<Arc<str>>),
    /// The broker has detached the link, and waits for the client's detach.
    DetachSent,
}

impl Link {
    /// Whether the terminus is retained after a detach.
    fn is_retained(&self) -> bool {
        match self {
            Self::Sender(sender) => sender.retained.is_some(),
            Self::Receiver(receiver) => receiver.retained.is_some(),
            _ => false,
        }
    }
}

/// An unsettled delivery from the client.
#[derive(Clone, Copy, Debug)]
struct IncomingDelivery {
    /// The handle of its link. It is cleared when the client settles or the link detaches, because handles are reused.
    handle: Option<u32>,
    transaction: Option<TransactionId>,
    /// The broker has sent the outcome, and waits for the client to settle.
    is_answered: bool,
    /// The client sent it pre-settled, so it gets no disposition.
    is_settled: bool,
    /// Its tag, if it came over an anonymous relay.
    relayed: Option<DeliveryTag>,
}

/// An unsettled delivery to the client.
#[derive(Clone, Copy, Debug)]
struct OutgoingDelivery {
    handle: u32,
    delivery: DeliveryId,
    message: MessageId,
    txn_state: TransactionState,
}

/// The broker's begin frame. `remote_channel` is set if it answers the peer's.
pub(crate) fn begin_frame(remote_channel: Option<u16>) -> Begin<'static> {
    Begin {
        remote_channel,
        next_outgoing_id: 0,
        incoming_window: WINDOW,
        outgoing_window: WINDOW,
        handle_max: Some(HANDLE_MAX),
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

impl Session {
    /// Opens the engine session for the peer's begin frame.
    pub fn begin(
        channel: u16,
        begin: &Begin<'_>,
        identity: Identity,
        client_id: Arc<str>,
        out: &mut Outbound,
    ) -> Self {
        let id = SessionId(u64::from(channel) + 1);
        let client_id = Some(client_id);
        let open = SessionCommand::Open {
            identity,
            client_id,
        };
        out.commands.push(Command::Session(id, open));
        Self {
            channel,
            id,
            links: Vec::new(),
            handles: BTreeMap::new(),
            detached: BTreeSet::new(),
            handle_max: begin.handle_max.unwrap_or(u32::MAX),
            next_incoming: begin.next_outgoing_id,
            incoming: Unsettled::default(),
            accepted: AcceptedRange::default(),
            outbox: Outbox::new(channel, begin.incoming_window),
            outgoing: Unsettled::default(),
            site: None,
        }
    }

    fn endpoint(&self, handle: u32) -> Endpoint {
        Endpoint {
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
            let detail = format!("a frame refers to handle {remote}, which has no attached link");
            let clause = "AMQP 2.8.17";
            Fault::violation(Scope::Session, condition::UNATTACHED_HANDLE, clause, detail)
        })
    }

    /// Handles a frame on the session's channel. `payload` is the part of `frame` after the performative.
    ///
    /// # Errors
    /// A fault that ends a link, the session or the connection.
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

    fn flow(&mut self, flow: &Flow<'_>, cx: &mut Context<'_>) -> Result<(), Fault> {
        self.next_incoming = flow.next_outgoing_id;
        self.outbox
            .update_window(flow.next_incoming_id, flow.incoming_window);
        // go-amqp tops up credit after its own detach. Ending the session, as [AMQP 2.7.4] requires, would detach all
        // its other links.
        let Some(remote) = flow.handle.filter(|it| !self.detached.contains(it)) else {
            identity::read_receipts(flow, cx);
            self.read_reach(flow, cx);
            if flow.echo {
                self.send_flow(&Flow::default(), cx);
            }
            self.pump(cx);
            return Ok(());
        };
        let handle = self.handle(remote)?;
        let (channel, session) = (self.channel, self.id);
        let state = match self.link(handle) {
            Some(Link::Sender(sender)) => {
                if let Some(outbound::Outbound::Own(Own {
                    mirror: Some(mirror),
                    ..
                })) = sender.site.as_deref_mut()
                {
                    mirror.read_reply(flow, cx);
                }
                sender.acquire(acquisition(flow, handle, cx)?, cx);
                let echo = match RequestedCredit::of(flow) {
                    Some(requested) => sender.flow(requested, channel, handle, cx),
                    None => flow.echo,
                };
                echo.then(|| sender.state(false, handle))
            }
            Some(Link::Attaching(attaching)) => {
                match acquisition(flow, handle, cx) {
                    Ok(transaction) => attaching.acquires = transaction.or(attaching.acquires),
                    Err(fault) => attaching.fault = Some(fault),
                }
                attaching.requested = RequestedCredit::of(flow).or(attaching.requested);
                None
            }
            Some(Link::Receiver(receiver)) => {
                if let Some(mirror) = &mut receiver.mirror {
                    mirror.read_status(flow, cx);
                }
                receiver.counted(flow.delivery_count);
                receiver.renew_if_low(channel, handle, session, cx);
                flow.echo.then(|| receiver.state(handle))
            }
            Some(Link::Control(control)) => {
                control.flow(flow);
                self.push_control(handle, None, cx);
                None
            }
            Some(Link::Coordinator(coordinator)) => flow.echo.then(|| coordinator.state(handle)),
            _ => None,
        };
        if let Some(state) = state {
            self.send_flow(&state, cx);
        }
        self.pump(cx);
        Ok(())
    }

    /// Sends a flow frame with the link state in `state` and the session's own.
    fn send_flow(&self, state: &Flow<'_>, cx: &mut Context<'_>) {
        // A message that waits for the session window is already counted, but the client has not seen it.
        let unseen = state
            .handle
            .is_some_and(|it| self.outbox.is_waiting_to_begin(it));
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
        cx.send(self.channel, &flow);
    }

    /// Sends a flow frame that the other end must answer [AMQP 2.7.4].
    pub fn ask_for_echo(&self, cx: &mut Context<'_>) {
        let flow = Flow {
            echo: true,
            ..Flow::default()
        };
        self.send_flow(&flow, cx);
    }

    /// Confirms a drain or stop, and applies the client's flow that arrived meanwhile.
    fn confirm_stop(&mut self, handle: u32, cx: &mut Context<'_>) {
        let channel = self.channel;
        let Some(Link::Sender(sender)) = self.link(handle) else {
            return;
        };
        let (state, next) = sender.stopped(handle);
        let echo = next.is_some_and(|requested| sender.flow(requested, channel, handle, cx));
        let echo = echo.then(|| sender.state(false, handle));
        self.send_flow(&state, cx);
        if let Some(state) = echo {
            self.send_flow(&state, cx);
        }
    }

    /// Handles the successful reply to an engine request.
    pub fn done(&mut self, request: Request, answer: Option<Box<Answer>>, cx: &mut Context<'_>) {
        match request {
            Request::Transfer(_, number) => self.message_accepted(number, cx),
            Request::Capacity(_, handle) => {
                if let Some(Link::Receiver(receiver)) = self.link(handle) {
                    receiver.grant_credit(cx.options);
                    let state = receiver.state(handle);
                    self.send_flow(&state, cx);
                }
            }
            Request::Settle(_, number, kind) => {
                crate::disposition::send_settled(self.channel, number, kind, cx);
            }
            Request::Drain(channel, handle) => {
                if let Some(Link::Sender(sender)) = self.link(handle)
                    && sender.flushed(channel, handle, cx)
                {
                    match self.outbox.is_busy() {
                        true => self.outbox.wait(Queued::Stopped(handle)),
                        false => self.confirm_stop(handle, cx),
                    }
                }
            }
            Request::Discharge(_, number) => self.discharged(number, None, cx),
            Request::Upload(_, handle) => self.uploaded(handle, cx),
            Request::Link(_, handle) => self.link_done(handle, answer, cx),
            Request::End(_)
            | Request::Login
            | Request::Container
            | Request::Close
            | Request::Nothing => {}
        }
    }

    /// Handles the refusal of an engine request.
    pub fn refused(&mut self, request: Request, refusal: &Refusal, cx: &mut Context<'_>) {
        match request {
            Request::Link(_, handle) => {
                let endpoint = self.endpoint(handle);
                self.note_missing(handle, refusal, cx);
                match self.link(handle) {
                    Some(Link::Opening(_)) => self.prepared(handle, Some(refusal.to_string()), cx),
                    Some(Link::Attaching(attaching)) => {
                        if !attaching.refused(refusal, endpoint, cx) {
                            let scope = Scope::Link(handle);
                            let condition = refusal::condition(refusal);
                            let fault = Fault::refused(
                                scope,
                                condition,
                                attaching.describe_refusal(refusal),
                            );
                            self.refuse_link(handle, &fault, cx);
                        }
                    }
                    // The queue was not deleted, for example because it has other consumers. The detach still
                    // completes.
                    _ => self.link_done(handle, None, cx),
                }
            }
            Request::Transfer(_, number) => self.message_refused(number, refusal, cx),
            Request::Discharge(_, number) => self.discharged(number, Some(refusal), cx),
            Request::Capacity(_, handle) => match self.link(handle) {
                Some(Link::Receiver(receiver)) if receiver.is_draining() => {
                    receiver.capacity_refused()
                }
                // Grant credit anyway; each message is then refused by itself.
                _ => self.done(request, None, cx),
            },
            Request::Upload(_, handle) => self.upload_failed(handle, refusal, cx),
            Request::Drain(..)
            | Request::Settle(..)
            | Request::End(_)
            | Request::Login
            | Request::Container
            | Request::Close
            | Request::Nothing => {}
        }
    }

    /// Runs the timers of the links, and detaches those whose drain has timed out.
    pub fn expire(&mut self, cx: &mut Context<'_>) {
        for handle in 0..u32::try_from(self.links.len()).unwrap_or(u32::MAX) {
            self.expire_site(handle, cx);
            if let Some(Link::Receiver(receiver)) = self.link(handle)
                && receiver.is_overdue(cx)
            {
                let detail = "Timed out waiting for remote sender to drain";
                let scope = Scope::Link(handle);
                let fault = Fault::refused(scope, condition::DETACH_FORCED, detail);
                self.close_link(handle, &fault, cx);
            }
        }
    }

    /// Ends the session. The transactions that were declared in it roll back, and the engine aborts its uploads.
    pub fn end(&mut self, request: Option<Request>, cx: &mut Context<'_>) {
        for link in self.links.iter_mut().flatten() {
            if let Link::Coordinator(coordinator) = link {
                coordinator.roll_back_declared(cx);
            }
        }
        self.outbox.close(cx);
        let close = SessionCommand::Close(request.map(Request::ticket));
        cx.submit(Command::Session(self.id, close));
    }
}
