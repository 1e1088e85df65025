// SPDX-License-Identifier: Apache-2.0
//! Routing and bindings: the queues that a message goes to, and the creation and deletion of addresses and queues.

pub(crate) mod advisory;
pub(crate) mod auto_delete;
pub(crate) mod bindings;
mod bridge_id;
mod choose;
pub(crate) mod cluster;
mod create_queue;
mod delete_address;
mod deploy;
mod divert;
pub(crate) mod fan_out;
pub(crate) mod forwarded;
mod named;
pub(crate) mod notification;
mod on_behalf;
pub(crate) mod plugin_events;
mod presence;
mod resource;
mod retain;
pub(crate) mod retroactive;
mod routed;
mod stamp;
mod target;
mod temporary;
mod temporary_watch;
pub(crate) mod undelivered;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettings;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::properties::Value;
use hind_model::message::{Message, properties};

use crate::address::divert::Diverts;
use crate::address::full_policy::Verdict;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::flow_control::FlowControl;
use crate::flow_control::address_full::{drops, note_dropped};
use crate::notice::Notice;
use crate::paging::PageStore;
use crate::queue_operation::Purges;
use crate::queue_operation::packet_id::{is_duplicate_packet, record_packet};
use crate::storage::record::{DuplicateIdRecord, Record};
use crate::turn::{Turn, Unit};
use cluster::balance::{Sent, balance};
use cluster::forward::{Forwards, named_forwards, route_forwards};
use cluster::groups::{is_grouped, route_group};
use deploy::Deployment;
use divert::Diverted;
use fan_out::{FanOuts, is_wide};
use named::take_named;
use presence::Presences;
use retroactive::RetroactiveCopy;
use routed::{Chosen, SeenId};
use temporary_watch::TemporaryWatch;

pub(crate) use routed::Routed;

#[doc(hidden)]
pub use crate::compat::routing::*;

/// Routes messages to queues, and creates and deletes those queues; Artemis calls this the post office.
///
/// It owns the lower layers that a send passes through, so that the subsystems above need only this one argument.
#[derive(Debug)]
pub(crate) struct Router {
    pub cx: Context,
    pub pages: PageStore,
    pub flow: FlowControl,
    pub purges: Purges,
    pub fan_outs: FanOuts,
    pub cluster: Cluster,
    diverts: Diverts,
    /// New queues that are still to receive the messages of their retroactive address.
    retroactive: VecDeque<RetroactiveCopy>,
    /// Addresses whose queues are being deleted, each with the client that waits for it.
    deletions: VecDeque<(ConnectionId, AddressId)>,
    deployment: Deployment,
    presences: Presences,
    temporary: TemporaryWatch,
}

/// The destination of a message: an address and, for an FQQN, one of its queues.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Target {
    pub address: AddressId,
    pub queue: Option<QueueId>,
}

/// Why a message is routed, which decides the rules that apply on its way.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Purpose {
    /// A client or a divert sends it: diverts and the policy `DROP` apply.
    Send,
    /// It was dead-lettered, has expired, or an operator sends it on: diverts apply, and a full address takes it.
    Undelivered,
    /// The broker places it, on this node. Diverts apply unless the target is one queue.
    Placement,
}

impl Router {
    pub(crate) fn new(cx: Context) -> Self {
        Self {
            diverts: Diverts::new(cx.settings.wildcard),
            cluster: Cluster::new(cx.settings.wildcard),
            cx,
            pages: PageStore::default(),
            flow: FlowControl::default(),
            purges: Purges::default(),
            fan_outs: FanOuts::default(),
            retroactive: VecDeque::new(),
            deletions: VecDeque::new(),
            deployment: Deployment::default(),
            presences: Presences::default(),
            temporary: TemporaryWatch::default(),
        }
    }

    /// Checks, routes and stores a message, atomically with the records in `unit`. A refused message is not stored.
    pub(crate) fn send_with(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        mut unit: Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if let Some(packet) = send.packet
            && is_duplicate_packet(&mut self.cx, from, packet, turn)?
        {
            return Ok(());
        }
        let target = self.target(from, session, &send, turn)?;
        if send.retain {
            self.admit_retained(&send.message)?;
        }
        let duplicate = self.is_duplicate(&send.message);
        let verdict = match duplicate {
            true => Verdict::Drop,
            false => self.admit_send(from, &send, target, turn)?,
        };
        if let Some(packet) = send.packet {
            record_packet(&mut self.cx, from, packet, &mut unit);
        }
        if verdict == Verdict::Drop {
            if duplicate {
                self.cx.wait_for_everything(from, turn);
            }
            self.cx.commit(Some(from), &unit, true, turn);
            return Ok(());
        }
        self.accept(from, session, send, target, unit, turn);
        Ok(())
    }

    /// Routes and stores an admitted message, atomically with the records in `unit`.
    pub(crate) fn accept(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        target: Target,
        mut unit: Unit,
        turn: &mut Turn<'_>,
    ) {
        let message = self.stamp(send.message, from, session, target, turn.now.wall);
        let retained = send.retain.then(|| message.clone());
        let can_wait = self.fan_outs.has_matches();
        let mut routed = self.route(message, target, send.routing, Some(from), turn);
        let is_fan_out = can_wait && is_wide(&self.cx, &routed);
        if is_fan_out {
            self.cx
                .state
                .begin_arrival(&routed.message, routed.scheduled);
        }
        routed.records(&mut unit);
        if let Some(retained) = retained {
            self.retain(routed.original(retained), &mut unit);
        }
        let sync = self.cx.settings.sync_non_transactional;
        self.cx.commit(Some(from), &unit, sync, turn);
        if self.cx.settings.audit.message {
            self.cx.audit_sent(from, &routed.message, turn);
        }
        if is_fan_out {
            self.fan_outs.begin_enqueuing(&self.cx, from, &mut routed);
        }
        self.enqueue_routed(Some(from), routed, turn);
    }

    /// Whether the message's duplicate id is in the cache of its address.
    pub(crate) fn is_duplicate(&self, message: &Message) -> bool {
        checked_duplicate_id(message)
            .is_some_and(|id| self.cx.state.duplicates.contains(address_of(message), &id))
    }

    /// Assigns an id to a message and selects its queues. Without any, `send-to-dla-on-no-route` applies.
    pub(crate) fn route(
        &mut self,
        message: Arc<Message>,
        target: Target,
        routing: Option<RoutingType>,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Routed {
        let routed = self.route_for(Purpose::Send, message, target, routing, from, turn);
        let has_queue = routed.reaches_a_queue();
        self.cx.log_routed(routed.message.id, has_queue, turn);
        if has_queue {
            return routed;
        }
        let address = self.cx.state.addresses.get(target.address);
        if address.is_some_and(|address| address.settings.send_to_dla_on_no_route)
            && !drops(&self.cx, &self.pages, target.address)
            && let Some(dead) = self.dead_letter_of(&routed.message, target.address, turn)
        {
            let duplicate = routed.duplicate;
            return Routed { duplicate, ..dead };
        }
        routed
    }

    /// Assigns an id to a message that the broker itself places, and selects its queues, which may be none.
    pub(crate) fn route_to(
        &mut self,
        message: Arc<Message>,
        target: Target,
        routing: Option<RoutingType>,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Routed {
        self.route_for(Purpose::Placement, message, target, routing, from, turn)
    }

    /// Routes the copy of a dead or expired message. If no queue takes it, it is not passed to a further dead-letter address:
    /// two that name each other would loop.
    fn route_undelivered(&mut self, copy: Message, target: Target, turn: &mut Turn<'_>) -> Routed {
        self.route_for(Purpose::Undelivered, copy.into(), target, None, None, turn)
    }

    /// Routes a copy that an operator moves or retries. Unless it names its queue, it is load-balanced.
    pub(crate) fn route_relocated(
        &mut self,
        copy: Message,
        target: Target,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Routed {
        self.route_for(
            Purpose::Undelivered,
            copy.into(),
            target,
            routing,
            None,
            turn,
        )
    }

    fn route_for(
        &mut self,
        purpose: Purpose,
        mut message: Arc<Message>,
        target: Target,
        routing: Option<RoutingType>,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Routed {
        let matches = match purpose {
            Purpose::Send => self.fan_outs.take_matches(from, &message),
            Purpose::Undelivered | Purpose::Placement => None,
        };
        let id = self.cx.new_id(turn);
        let own = Arc::make_mut(&mut message);
        own.id = MessageId(id);
        if let Some(address) = self.cx.state.addresses.get(target.address) {
            limit_expiration(own, &address.settings, turn.now.wall);
        }
        let duplicate = self.duplicate_record(own);
        let named = take_named(own).filter(|_| target.queue.is_none());
        let scheduled = message.properties.get(properties::SCHEDULED_DELIVERY);
        let scheduled = scheduled
            .and_then(|at| at.as_integer())
            .and_then(|at| u64::try_from(at).ok())
            .unwrap_or(0);
        let mut diverted = Diverted::default();
        let is_placed = named.is_some() || purpose == Purpose::Placement && target.queue.is_some();
        if !self.diverts.is_empty() && !is_placed {
            diverted = self.divert(&message, target, routing, from, turn);
        }
        let overflows = purpose == Purpose::Send
            && !diverted.exclusive
            && self.overflows(target, diverted.applies);
        let mut chosen = match (diverted.exclusive, &named) {
            (true, _) => Chosen::default(),
            (false, Some(named)) if !overflows => {
                self.choose_named(&message, target.address, named)
            }
            (false, Some(_)) => Chosen::default(),
            (false, None) => self.choose(&message, target, routing, from, overflows, matches),
        };
        let has_group = is_grouped(self, &message);
        if (has_group || !self.cluster.bindings.is_empty()) && !diverted.exclusive {
            let sent = Sent {
                message: &message,
                target,
                routing,
                from,
                overflows,
            };
            let forwards = match (&named, purpose) {
                (Some(named), _) => named_forwards(self, &message, named),
                (None, Purpose::Placement) => Forwards::default(),
                (None, _) if has_group => route_group(self, sent, &mut chosen, turn),
                (None, _) => balance(self, sent, &mut chosen),
            };
            route_forwards(self, sent, forwards, scheduled, &mut diverted.copies, turn);
        }
        if overflows {
            let fill = self.cx.fill(target.address);
            note_dropped(&mut self.cx, target.address, Some(fill), turn);
        } else if chosen.is_empty() && diverted.copies.is_empty() {
            let is_published = message.published.is_some();
            self.note_unrouted(target.address, routing, is_published, turn);
        } else if let Some(address) = self.cx.state.addresses.get_mut(target.address) {
            address.routed += 1;
        }
        Routed {
            paged: self.take_paged(&mut chosen, turn),
            message,
            logged: chosen.logged,
            volatile: chosen.volatile,
            scheduled,
            duplicate,
            diverted: diverted.copies,
        }
    }

    /// Assigns an id to a message and routes it to exactly these queues, without filters or diverts.
    pub(crate) fn route_onto(
        &mut self,
        mut message: Message,
        queues: &[QueueId],
        scheduled: u64,
        turn: &mut Turn<'_>,
    ) -> Routed {
        message.id = MessageId(self.cx.new_id(turn));
        let mut chosen = Chosen::default();
        let queues = queues.iter().filter_map(|id| self.cx.state.queues.get(*id));
        queues.for_each(|queue| chosen.add(queue, &message));
        Routed {
            duplicate: self.duplicate_record(&message),
            paged: self.take_paged(&mut chosen, turn),
            message: Arc::new(message),
            logged: chosen.logged,
            volatile: chosen.volatile,
            scheduled,
            diverted: Vec::new(),
        }
    }

    /// The message's duplicate id, if it has one that counts.
    fn duplicate_record(&self, message: &Message) -> Option<SeenId> {
        let record = DuplicateIdRecord {
            id: checked_duplicate_id(message)?,
            address: address_of(message).into(),
            sequence: message.id.0,
        };
        let is_journalled = self.cx.settings.persist_id_cache;
        Some(SeenId {
            record,
            is_journalled,
        })
    }

    /// Completes a send after [`Routed::records`] were committed: adds the message to its pages and volatile queues, and
    /// makes it deliverable once its producer's records are durable.
    pub(crate) fn enqueue_routed(
        &mut self,
        from: Option<ConnectionId>,
        routed: Routed,
        turn: &mut Turn<'_>,
    ) {
        let position = match from {
            Some(from) => self.cx.last_position(from),
            None => turn.storage.appended(),
        };
        let id = routed.message.id;
        for paged in &routed.paged {
            self.put_in_page(from, &routed, paged, position, turn);
        }
        let mut volatile = routed.volatile;
        if routed.scheduled == 0 && self.cx.gate.is_open(position) {
            volatile.retain(|queue| !self.deliver_directly(*queue, &routed.message, turn));
        }
        for queue in &volatile {
            self.cx
                .state
                .put_on(*queue, &routed.message, 0, routed.scheduled);
        }
        for queue in routed.logged.into_iter().chain(volatile) {
            let found = self.cx.state.queues.get_mut(queue);
            if let Some(entry) = found.and_then(|queue| queue.entry_mut(id)) {
                entry.origin = from.unwrap_or_default();
            }
            self.cx.enqueue(from, queue, id, position, turn.now);
        }
        if let Some(seen) = routed.duplicate.filter(|it| !it.is_journalled) {
            let record = Record::DuplicateId(seen.record);
            self.cx.state.apply(&record, turn.storage.live());
        }
        for copy in routed.diverted {
            self.enqueue_routed(from, copy, turn);
        }
    }

    /// Counts a message that reached no queue, and logs the first of an address, unless subscribers are expected to come and go:
    /// on MQTT topics, temporary addresses, and auto-created addresses that the sender names as a topic. A late reply to a
    /// deleted temporary topic is among the last.
    pub(crate) fn note_unrouted(
        &mut self,
        id: AddressId,
        routing: Option<RoutingType>,
        is_published: bool,
        turn: &mut Turn<'_>,
    ) {
        let Some(address) = self.cx.state.addresses.get_mut(id) else {
            return;
        };
        address.unrouted += 1;
        address.last_unrouted = Some((turn.now.wall, routing));
        let is_topic = address.record.auto_created && routing == Some(RoutingType::Multicast);
        let is_notification =
            address.record.name == self.cx.settings.management.notification_address;
        let is_expected = is_published || is_topic || is_notification || address.record.temporary;
        if address.unrouted == 1 && !is_expected {
            turn.notices.push(Notice::Unrouted {
                address: address.record.name.clone(),
            });
        }
    }
}

/// The address a message was sent to, without the queue of an FQQN.
fn address_of(message: &Message) -> &str {
    split_fqqn(&message.address).0
}

/// The duplicate id a message carries, as bytes.
pub(crate) fn duplicate_id(message: &Message) -> Option<Bytes> {
    if message.properties.is_empty() {
        return None;
    }
    match message.properties.get(properties::DUPLICATE_ID)? {
        Value::Bytes(bytes) => Some(Bytes::copy_from_slice(bytes)),
        Value::Null => None,
        other => Some(Bytes::copy_from_slice(other.to_text().as_bytes())),
    }
}

/// The producer's duplicate id, unless a bridge has added its own. As in Artemis, only that one counts then.
fn checked_duplicate_id(message: &Message) -> Option<Bytes> {
    let of_bridge = || message.properties.get(properties::BRIDGE_DUPLICATE_ID);
    duplicate_id(message).filter(|_| !matches!(of_bridge(), Some(Value::Bytes(_))))
}

/// Applies the expiry settings of an address. `expiry-delay` overrides `min-expiry-delay` and `max-expiry-delay` (manual,
/// chapter Message Expiry).
fn limit_expiration(message: &mut Message, settings: &AddressSettings, wall: u64) {
    let after =
        |delay: Duration| wall.saturating_add(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX));
    let mut expiration = message.expiration;
    if settings.no_expiry {
        expiration = 0;
    } else if expiration == 0 {
        let bounds = settings.max_expiry_delay.or(settings.min_expiry_delay);
        expiration = settings.expiry_delay.or(bounds).map_or(0, after);
    } else if settings.expiry_delay.is_none() {
        expiration = expiration.max(settings.min_expiry_delay.map_or(0, after));
        expiration = expiration.min(settings.max_expiry_delay.map_or(u64::MAX, after));
    }
    message.set_expiration(expiration);
}
