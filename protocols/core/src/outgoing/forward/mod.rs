// SPDX-License-Identifier: Apache-2.0
//! One connection of a Core bridge or a cluster bridge: a consumer here and a producer at the target.
//!
//! ```text
//! topology ─▶ session ─┬─ Core bridge:     query of the forwarding address ─┬─▶ transfer
//!                      └─ cluster bridge:  subscription to notifications ───┘
//! ```
//!
//! The local consumer opens only when the target is ready. A message is acknowledged here only after the target has
//! confirmed it; all others return to their queue when the connection ends.

mod diverts;
mod in_flight;
mod notifications;
mod routes;
mod source;
mod target;
mod transfer;

use std::sync::Arc;
use std::time::Duration;

use hind_model::event::Event;
use hind_model::message::Message;
use hind_model::outgoing::{Caveat, Dial, Forward, Order, Report};
use hind_model::protocol::Close;
use hind_model::random::Random;
use hind_model::security::user::Credentials;
use hind_model::time::{Instant, Now};

use super::Options;
use super::link::{Context, Job, JobResult, failed, refusal_text, session_refused, unique_names};
use crate::client::{Departure, Incoming, SessionChannel, SessionOptions};
use crate::cluster::node_from_topology;
use crate::codec::Packet;
use crate::codec::packet::address::BindingQuery;
use crate::codec::packet::topology::ClusterTopology;
use diverts::{DivertQuery, Diverts};
use notifications::Notifications;

pub(super) use routes::Routes;
pub(super) use target::Identification;
pub(super) use transfer::Transfer;

/// The job of [`Task::Forward`](hind_model::outgoing::Task::Forward).
#[derive(Debug)]
pub(super) struct Forwarder {
    address: Arc<str>,
    credentials: Credentials,
    call_timeout: Duration,
    names: Random,
    identification: Identification,
    /// The session of the forwarded messages; `None` until the initial topology is complete.
    session: Option<SessionChannel>,
    divert_query: Option<DivertQuery>,
    notifications: Option<Notifications>,
    /// When the wait for the reset marker of the notifications ends.
    reset_due: Option<Instant>,
    /// The messages of [`Order::Send`] that came before the target was ready.
    early: Vec<Arc<Message>>,
    transfer: Transfer,
}

impl Forwarder {
    pub fn new(dial: &Dial, forward: Forward, options: &Options, now: Now) -> Self {
        Self {
            address: Arc::clone(&dial.address),
            credentials: dial.credentials.clone(),
            call_timeout: dial.timeouts.call_timeout,
            names: unique_names(forward.node_id, dial.id, now),
            identification: Identification::default(),
            session: None,
            divert_query: None,
            notifications: None,
            reset_due: None,
            early: Vec::new(),
            transfer: Transfer::new(forward, options, dial.timeouts.call_timeout),
        }
    }

    fn node_id(&self, cx: &Context<'_>) -> Option<Arc<str>> {
        let stated = cx.client.hind_node_id().map(Arc::from);
        stated.or_else(|| self.identification.node_id())
    }

    fn topology(&mut self, update: ClusterTopology, cx: &mut Context<'_>) -> JobResult {
        let is_there = update.member.is_some();
        let mut node = node_from_topology(update);
        if is_there && node.active.is_none() && node.backup.is_none() {
            // A standalone broker names no connector.
            node.active = Some(Arc::clone(&self.address));
        }
        if is_there && self.session.is_none() {
            self.identification.add(&node, &self.address);
        }
        cx.report(Report::Topology(node));
        if self.session.is_some() || !cx.client.has_topology() {
            return Ok(());
        }
        match &self.transfer.forward().cluster {
            Some(link) => target::check_node(self.node_id(cx).as_deref(), &link.target)?,
            None => cx.client.probe(&mut cx.out.bytes),
        }
        self.session = Some(self.create_session(cx));
        Ok(())
    }

    fn create_session(&mut self, cx: &mut Context<'_>) -> SessionChannel {
        let forward = self.transfer.forward();
        let options = SessionOptions {
            name: self.names.uuid(),
            credentials: self.credentials.clone(),
            client_id: forward.client_id.as_deref().map(str::to_owned),
            is_transacted: false,
            pre_acknowledge: true,
            large_message_size_min: forward.min_large_message_size,
        };
        cx.client
            .create_session(options, cx.now.monotonic, &mut cx.out.bytes)
    }

    fn session_created(&mut self, session: SessionChannel, cx: &mut Context<'_>) {
        let forward = self.transfer.forward();
        if let Some(notifications) = &mut self.notifications {
            notifications.advance(cx);
        } else if let Some(link) = forward.cluster.clone() {
            let queue = format!("notif.{}.{}", self.names.uuid(), forward.node_id);
            self.notifications = Some(Notifications::new(self.create_session(cx), link, queue));
        } else if let Some(name) = &forward.forwarding_address {
            let address = target::address_and_queue(name).0.into();
            let query = Packet::BindingQuery(BindingQuery { address });
            cx.client
                .request(session, &query, cx.now.monotonic, &mut cx.out.bytes);
        } else {
            self.establish(cx);
        }
    }

    fn reply(&mut self, reply: &Packet, cx: &mut Context<'_>) -> JobResult {
        if let Some(notifications) = &mut self.notifications {
            notifications.advance(cx);
            let due = cx.now.monotonic.after(self.call_timeout);
            self.reset_due = notifications.awaits_reset().then_some(due);
            return Ok(());
        }
        let name = self.transfer.forward().forwarding_address.clone();
        let (Packet::BindingQueryResponse(found), Some(name)) = (reply, name) else {
            return Err(failed(format!("unexpected reply {:?}", reply.kind())));
        };
        if cx.client.hind_node_id().is_none() {
            self.transfer.discarded_routing = target::discarded_routing(&name, found);
        }
        // Hind refuses a message that neither a queue nor a divert takes.
        if target::check_address(&name, found)? || cx.client.hind_node_id().is_some() {
            self.establish(cx);
        } else {
            let (session, due) = (
                self.create_session(cx),
                cx.now.monotonic.after(self.call_timeout),
            );
            self.divert_query = Some(DivertQuery::new(session, name, &self.names.uuid(), due));
        }
        Ok(())
    }

    /// Continues with the result of the [`DivertQuery`], if it has one.
    fn diverts_found(&mut self, result: Option<Diverts>, cx: &mut Context<'_>) -> JobResult {
        match result {
            None => return Ok(()),
            Some(Diverts::Absent) => {
                let name = self.transfer.forward().forwarding_address.as_deref();
                return Err(target::address_fault(
                    name.unwrap_or_default(),
                    "has no queue",
                ));
            }
            Some(Diverts::Unknown) => cx.report(Report::Caveat(Caveat::NoQueue)),
            Some(Diverts::Present) => {}
        }
        self.establish(cx);
        Ok(())
    }

    fn notification(&mut self, packet: &Packet, size: usize, cx: &mut Context<'_>) {
        let notifications = self.notifications.as_mut();
        if let Some(properties) = notifications.and_then(|it| it.receive(packet, size, cx)) {
            if self.reset_due.take().is_some() {
                self.establish(cx);
            }
            cx.report(Report::Notification(properties));
        }
    }

    fn establish(&mut self, cx: &mut Context<'_>) {
        let session = self.session.expect("every check is made in a session");
        let node_id = self.node_id(cx);
        let is_hind = cx.client.hind_node_id().is_some();
        cx.report(Report::Established { node_id, is_hind });
        if cx.client.is_first_release() {
            cx.report(Report::Caveat(Caveat::FirstRelease));
        }
        self.transfer.begin(session, cx);
        for message in std::mem::take(&mut self.early) {
            self.send_as_it_is(message, cx);
        }
    }

    /// Uses the session of the notifications if there is one, where it does not wait behind forwarded messages.
    fn send_as_it_is(&mut self, message: Arc<Message>, cx: &mut Context<'_>) {
        let Some(session) = self.session.filter(|_| self.transfer.has_begun()) else {
            return self.early.push(message);
        };
        let session = self.notifications.as_ref().map_or(session, |it| it.session);
        self.transfer.send_unchanged(session, &message, cx);
    }

    fn departure(&self, departure: &Departure, cx: &mut Context<'_>) -> Close {
        // A passive Hind that knows no active broker gives the same reason as one that stops.
        if departure.is_redirect() || !self.transfer.has_begun() {
            return failed("the target is not active");
        }
        let scale_down_to = departure.scale_down_target().map(Arc::from);
        cx.report(Report::Leaving { scale_down_to });
        failed("the target is stopping")
    }
}

impl Job for Forwarder {
    fn incoming(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> JobResult {
        if let Some(query) = self.divert_query.as_mut().filter(|it| it.is_for(&incoming)) {
            let result = query.incoming(incoming, cx);
            return self.diverts_found(result, cx);
        }
        match incoming {
            Incoming::Outcome(session, sequence, outcome) if Some(session) == self.session => {
                self.transfer.outcome(sequence, outcome.err(), cx);
            }
            Incoming::Topology(update) => self.topology(*update, cx)?,
            Incoming::Session(session, Ok(())) => self.session_created(session, cx),
            Incoming::Session(_, Err(exception)) => return Err(session_refused(&exception, cx)),
            Incoming::Reply(_, Ok(reply)) => self.reply(&reply, cx)?,
            Incoming::Reply(_, Err(exception)) | Incoming::Outcome(.., Err(exception)) => {
                let text = refusal_text(&exception);
                return Err(failed(format!("the target refused a request: {text}")));
            }
            Incoming::Delivery(_, packet, size) => self.notification(&packet, size, cx),
            Incoming::ConsumerClosed => {
                return Err(failed(
                    "the target closed the consumer of its notifications",
                ));
            }
            Incoming::Disconnect(departure) => return Err(self.departure(&departure, cx)),
            Incoming::Outcome(.., Ok(()))
            | Incoming::Credit(_)
            | Incoming::Cluster(_)
            | Incoming::Connected(_)
            | Incoming::ClusterLogin(_) => {}
        }
        Ok(())
    }

    fn event(&mut self, event: Event, cx: &mut Context<'_>) -> JobResult {
        let Event::Outgoing(order) = event else {
            return self.transfer.event(event, cx);
        };
        match *order {
            Order::Pause(is_paused) => self.transfer.pause(is_paused),
            Order::Finish => self.transfer.finish(),
            Order::Send(message) => self.send_as_it_is(message, cx),
            Order::Step(_) | Order::Site(_) => {}
        }
        Ok(())
    }

    fn proceed(&mut self, cx: &mut Context<'_>) -> JobResult {
        if self.reset_due.is_some_and(|due| due <= cx.now.monotonic) {
            return Err(notifications::no_queue_info(
                cx.client.hind_node_id().is_some(),
            ));
        }
        let result = self.divert_query.as_mut().and_then(|it| it.expire(cx));
        self.diverts_found(result, cx)?;
        self.transfer.proceed(cx)?;
        match self.transfer.is_finished() {
            true => Err(Close::Orderly),
            false => Ok(()),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let query = self.divert_query.as_ref().and_then(DivertQuery::deadline);
        self.reset_due.or(query).or(self.transfer.deadline())
    }

    fn end(&mut self, cx: &mut Context<'_>) {
        self.transfer.end(cx);
        // Artemis warns of a connection that closes with open sessions.
        cx.client.close_sessions(&mut cx.out.bytes);
    }
}
