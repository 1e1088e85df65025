// SPDX-License-Identifier: Apache-2.0
//! Routing and bindings: the queues that a message goes to, and the creation and deletion of addresses and queues.

pub(crate) mod address_stamps;
pub(crate) mod advisory;
pub(crate) mod auto_delete;
pub(crate) mod bindings;
pub(crate) mod bridge_id;
mod bridged;
mod choose;
pub(crate) mod cluster;
mod create_queue;
pub(crate) mod delete_address;
pub(crate) mod deploy;
pub(crate) mod divert;
pub(crate) mod fan_out;
pub(crate) mod forwarded;
pub(crate) mod mirror;
mod named;
pub(crate) mod notification;
mod on_behalf;
pub(crate) mod plugin_events;
mod presence;
pub(crate) mod queue_json;
pub(crate) mod replay;
mod resource;
pub(crate) mod retain;
pub(crate) mod retroactive;
pub(crate) mod stamp;
pub(crate) mod target;
mod temporary;
mod temporary_watch;
pub(crate) mod undelivered;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettings;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::Message;

use crate::address::divert::Diverts;
use crate::address::full_policy::Verdict;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::flow_control::FlowControl;
use crate::flow_control::address_full::{is_cluster_link, note_dropped};
use crate::incident::Incident;
use crate::notice::Notice;
use crate::paging::PageStore;
use crate::paging::admission::drops;
use crate::queue_operation::packet_id::{is_duplicate_packet, record_packet};
use crate::routed::{Chosen, Routed, duplicate_record, is_duplicate};
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::turn::{Turn, Unit};
use advisory::Advisories;
use choose::overflows;
use cluster::balance::Sent;
use cluster::forward::{Forwards, route_forwards, scheduled_time};
use cluster::groups::is_grouped;
use deploy::Configured;
use divert::Diverted;
use fan_out::{FanOuts, is_wide};
use named::{choose_named, take_named};
use retain::retain;
use retroactive::RetroactiveCopy;
use stamp::stamp;

#[doc(hidden)]
pub use crate::compat::routing::*;

/// Routes messages to queues, and creates and deletes those queues; Artemis calls this the post office.
///
/// The engine lends it, for one call, what every routed message may change. Creating a queue sends a notification, and a
/// send may create a queue, so both need all of it. Code that does neither takes only the parts that it uses.
#[derive(Debug)]
pub(crate) struct Router<'a> {
    pub cx: &'a mut Context,
    pub pages: &'a mut PageStore,
    pub cluster: &'a mut Cluster,
    pub own: &'a mut RoutingState,
}

/// What the [`Router`] keeps between calls.
#[derive(Debug)]
pub(crate) struct RoutingState {
    pub diverts: Diverts,
    pub fan_outs: FanOuts,
    pub advisories: Advisories,
    /// New queues that are still to receive the messages of their retroactive address.
    retroactive: VecDeque<RetroactiveCopy>,
    configured: Configured,
}

impl RoutingState {
    pub(crate) fn new(syntax: WildcardSyntax) -> Self {
        Self {
            diverts: Diverts::new(syntax),
            fan_outs: FanOuts::default(),
            advisories: Advisories::default(),
            retroactive: VecDeque::new(),
            configured: Configured::default(),
        }
    }

    /// Keeps the messages of its retroactive address from the queue that was created last.
    pub(crate) fn cancel_retroactive_copy(&mut self, queue: QueueId) {
        self.retroactive.pop_back_if(|it| it.queue == queue);
    }

    /// Whether [`retroactive::Retroactive::copy`] has work.
    pub(crate) fn has_retroactive_copies(&self) -> bool {
        !self.retroactive.is_empty()
    }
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
    /// It comes from the history of its target, and is not added to that again. Otherwise it is like [`Self::Send`].
    Replay,
    /// It was dead-lettered, has expired, or an operator sends it on: diverts apply, and a full address takes it.
    Undelivered,
    /// The broker places it, on this node. Diverts apply unless the target is one queue.
    Placement,
}

impl Purpose {
    /// Whether the message is new to its address. An undelivered one that no queue takes is dropped, or stays where it is.
    fn adds_to_history(self, is_unrouted: bool) -> bool {
        self == Self::Send || self == Self::Undelivered && !is_unrouted
    }
}

impl Sent<'_> {
    /// Counts the message as dropped, unrouted or routed. `is_kept`: a history has it.
    #[inline]
    fn count(self, cx: &mut Context, is_unrouted: bool, is_kept: bool, turn: &mut Turn<'_>) {
        let id = self.target.address;
        if self.overflows {
            note_dropped(cx, id, Some(cx.fill(id)), turn);
        } else if is_unrouted && !(is_kept && is_read_as_stream(cx, id)) {
            let is_expected = is_kept || self.message.published.is_some();
            note_unrouted(
                &mut cx.state,
                &cx.settings,
                id,
                self.routing,
                is_expected,
                turn,
            );
        } else if let Some(address) = cx.state.addresses.get_mut(id) {
            address.routed += 1;
        }
    }
}

impl Router<'_> {
    /// The same router for a shorter time, to be kept in a struct.
    pub(crate) fn reborrow(&mut self) -> Router<'_> {
        Router {
            cx: self.cx,
            pages: self.pages,
            cluster: self.cluster,
            own: self.own,
        }
    }

    /// Checks, routes and stores a message, atomically with the records in `unit`. A refused message is not stored.
    pub(crate) fn send_with(
        &mut self,
        flow: &mut FlowControl,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        mut unit: Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if let Some(packet) = send.packet
            && is_duplicate_packet(self.cx, from, packet, turn)?
        {
            return Ok(());
        }
        let target = self.target(from, session, &send, turn)?;
        if send.retain {
            self.cx
                .state
                .retained()
                .admit(&send.message, self.cx.settings.limits.retained_bytes)?;
        }
        // A link moves a queue's message, maybe back to the site that it was sent to, or once for each queue of its address.
        let duplicate = is_duplicate(&self.cx.state, &send.message)
            && !(target.queue.is_some() && self.cx.is_site(from, session));
        let verdict = match duplicate {
            true => Verdict::Drop,
            false => self.admit_send(flow, from, &send, target, turn)?,
        };
        if let Some(packet) = send.packet {
            record_packet(self.cx, from, packet, &mut unit);
        }
        if verdict == Verdict::Drop {
            if duplicate {
                let addresses = &mut self.cx.state.addresses;
                addresses.count_incident(target.address, Incident::Duplicate, turn.now.wall);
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
        let message = stamp(self.cx, send.message, from, session, target, turn.now.wall);
        let retained = send.retain.then(|| message.clone());
        let can_wait = self.own.fan_outs.has_matches();
        let mut routed = self.route(message, target, send.routing, Some(from), turn);
        if routed.duplicate.is_some() && target.queue.is_some() && self.cx.is_site(from, session) {
            // The copy for the other queues of the address may still come over another link.
            routed.duplicate = None;
        }
        let is_fan_out = can_wait && is_wide(&self.cx.state, &routed);
        if is_fan_out {
            self.cx
                .state
                .begin_arrival(&routed.message, routed.scheduled);
        }
        routed.records(&mut unit);
        if let Some(retained) = retained {
            retain(self.cx, self.cluster, routed.original(retained), &mut unit);
        }
        let sync = self.cx.settings.sync_non_transactional;
        self.cx.commit(Some(from), &unit, sync, turn);
        if self.cx.settings.audit.message {
            self.cx.message_audit().sent(from, &routed.message, turn);
        }
        if is_fan_out {
            self.own
                .fan_outs
                .begin_enqueuing(self.cx, from, &mut routed, turn.now);
        }
        routed.enqueue(self.cx, self.pages, Some(from), turn);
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
            && !drops(self.cx, self.pages, target.address)
            && let Some(dead) = self.dead_letter_of(&routed.message, target.address, turn)
        {
            return routed.replaced_by(dead);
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
            Purpose::Send => self.own.fan_outs.take_matches(from, &message),
            Purpose::Replay | Purpose::Undelivered | Purpose::Placement => None,
        };
        let id = self.cx.new_id(turn);
        let own = Arc::make_mut(&mut message);
        own.id = MessageId(id);
        if let Some(address) = self.cx.state.addresses.get(target.address) {
            limit_expiration(own, &address.settings, turn.now.wall);
        }
        let duplicate = duplicate_record(&self.cx.settings, own);
        let named = take_named(own).filter(|_| target.queue.is_none());
        let scheduled = scheduled_time(&message).unwrap_or(0);
        let is_moved = (named.is_some() || !self.cluster.members.is_empty())
            && from.is_some_and(|from| is_cluster_link(self.cx, from));
        let mut diverted = Diverted::default();
        let is_placed = named.is_some() || purpose == Purpose::Placement && target.queue.is_some();
        if !self.own.diverts.is_empty() && !is_placed {
            diverted = self.divert(&message, target, routing, from, turn);
        }
        let is_judged = matches!(purpose, Purpose::Send | Purpose::Replay) && !is_moved;
        let mut overflows = is_judged
            && !diverted.exclusive
            && overflows(self.cx, self.pages, self.cluster, target, diverted.applies);
        let sent = Sent {
            message: &message,
            target,
            routing,
            from,
            overflows,
            is_judged,
        };
        let mut chosen = match (diverted.exclusive, &named) {
            (true, _) => Chosen::default(),
            (false, Some(named)) if !overflows => {
                choose_named(self.cx, &message, target.address, named)
            }
            (false, Some(_)) => Chosen::default(),
            (false, None) => self.choose(sent, matches, turn.now.wall),
        };
        chosen.is_moved = is_moved;
        let has_group = is_grouped(&self.cx.settings, &message);
        if (has_group || !self.cluster.bindings.is_empty()) && !diverted.exclusive {
            let forwards = match (&named, purpose) {
                (Some(named), _) => self
                    .cluster
                    .named_forwards(&self.cx.settings, &message, named),
                (None, Purpose::Placement) => Forwards::default(),
                (None, _) if has_group => {
                    self.cluster
                        .route_group(self.cx, self.pages, sent, &mut chosen, turn)
                }
                (None, _) => self.cluster.balance(self.cx, self.pages, sent, &mut chosen),
            };
            overflows |= forwards.has_dropped;
            route_forwards(self, sent, forwards, scheduled, &mut diverted.copies, turn);
        }
        let is_unrouted = chosen.is_empty() && diverted.copies.is_empty();
        let is_gone = is_moved || diverted.exclusive || overflows && chosen.is_empty();
        let history = (!is_gone && purpose.adds_to_history(is_unrouted))
            .then(|| (self.pages).history_place(self.cx, target.address, &message, turn))
            .flatten();
        let sent = Sent { overflows, ..sent };
        sent.count(self.cx, is_unrouted, history.is_some(), turn);
        if self.cx.mirrors.is_on() {
            let is_exact = named.is_some() || target.queue.is_some();
            let (sent, copies) = ((&*message, target.address), &mut diverted.copies);
            self.cx.for_mirrors().mirror_message(
                self.pages,
                sent,
                (&chosen, is_exact),
                from,
                copies,
                turn,
            );
        }
        chosen.stage(self.cx);
        Routed {
            paged: chosen.take_paged(self.cx, turn),
            message,
            logged: chosen.logged,
            volatile: chosen.volatile,
            scheduled,
            duplicate,
            history,
            diverted: diverted.copies,
        }
    }
}

/// Whether an address needs no queue, because an address setting gives it a history.
fn is_read_as_stream(cx: &Context, id: AddressId) -> bool {
    let matches = &cx.settings.address_settings;
    cx.state.addresses.get(id).is_some_and(|address| {
        let name = || cx.settings.lookup_name(&address.record.name);
        address.queues.is_empty()
            && (matches.retention().is_none() || matches.merged_history(&name()).enabled.is_some())
    })
}

/// Counts a message that reached no queue, and logs the first of an address, unless subscribers are expected to come and go:
/// on temporary addresses, and auto-created addresses that the sender names as a topic. A late reply to a deleted temporary
/// topic is among the last. `is_expected`: the message is from MQTT, or a history keeps it.
pub(crate) fn note_unrouted(
    state: &mut State,
    settings: &ClusteredSettings,
    id: AddressId,
    routing: Option<RoutingType>,
    is_expected: bool,
    turn: &mut Turn<'_>,
) {
    let addresses = &mut state.addresses;
    addresses.count_incident(id, Incident::Unrouted, turn.now.wall);
    let Some(address) = addresses.get_mut(id) else {
        return;
    };
    address.unrouted += 1;
    address.last_unrouted = Some((turn.now.wall, routing));
    let is_topic = address.record.auto_created && routing == Some(RoutingType::Multicast);
    let is_notification = address.record.name == settings.management.notification_address;
    let is_expected = is_expected || is_topic || is_notification || address.record.temporary;
    if address.unrouted == 1 && !is_expected {
        turn.notices.push(Notice::Unrouted {
            address: address.record.name.clone(),
        });
    }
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
