// SPDX-License-Identifier: Apache-2.0
//! Admits and stores what a client or a link sends outside a transaction.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};

use super::fan_out::is_wide;
use super::named::Named;
use super::origin::Origin;
use super::plan::{Arrival, Hop, Outcome};
use super::retain::retain;
use super::stamp::stamp;
use super::{Router, Target};
use crate::address::full_policy::Verdict;
use crate::audit_log::messages::audit_sent;
use crate::clients::Clients;
use crate::flow_control::FlowControl;
use crate::incident::Incident;
use crate::queue_operation::packet_id::{is_duplicate_packet, record_packet};
use crate::routed::is_duplicate;
use crate::turn::{Turn, Unit};

/// The session that sends a message, and whether it is a client's or a link's.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender {
    pub from: ConnectionId,
    pub session: SessionId,
    pub origin: Origin,
    /// The failed deliveries of its message at another site.
    pub attempts: u32,
    /// Its message has waited on a queue of another node.
    pub is_moved: bool,
}

impl Sender {
    /// The sender of a command.
    #[inline]
    pub fn of(clients: &Clients, from: ConnectionId, session: SessionId) -> Self {
        let origin = match clients.role_of(from, session).is_link() {
            true => Origin::Federation,
            false => Origin::Client,
        };
        Self {
            from,
            session,
            origin,
            attempts: 0,
            is_moved: false,
        }
    }

    pub const fn client(from: ConnectionId, session: SessionId) -> Self {
        Self {
            from,
            session,
            origin: Origin::Client,
            attempts: 0,
            is_moved: false,
        }
    }
}

impl Router<'_> {
    /// Checks, routes and stores a message, atomically with the records in `unit`. A refused message is not stored.
    pub(crate) fn send_with(
        &mut self,
        flow: &mut FlowControl,
        sender: Sender,
        send: Send,
        mut unit: Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let Sender {
            from,
            session,
            origin,
            ..
        } = sender;
        if let Some(packet) = send.packet
            && is_duplicate_packet(self.store, self.clients, from, packet, turn)?
        {
            return Ok(());
        }
        let target = self.target(from, session, &send, turn)?;
        if send.retain {
            self.store
                .retained()
                .admit(&send.message, self.store.settings().limits.retained_bytes)?;
        }
        // A link moves a queue's message, maybe back to the site that it was sent to, or once for each queue of its address.
        let duplicate = is_duplicate(self.store.state(), &send.message)
            && !(target.queue.is_some() && self.clients.role_of(from, session).moves_to_queues());
        let verdict = match duplicate {
            true => Verdict::Drop,
            // Its plan tells that it would be dropped.
            false
                if matches!(origin, Origin::Bridge | Origin::Federation)
                    && self.view().drops(target.address) =>
            {
                Verdict::Accept
            }
            false => self.admit_send(flow, from, &send, target, turn)?,
        };
        if let Some(packet) = send.packet {
            record_packet(self.store, self.clients, from, packet, &mut unit);
        }
        if verdict == Verdict::Drop {
            if duplicate {
                self.store
                    .count_incident(target.address, Incident::Duplicate, turn.now.wall);
                self.store.wait_for_everything(from, turn);
            }
            self.store.write(Some(from), &unit, true, turn);
            return Ok(());
        }
        self.accept(sender, send, target, unit, turn)
    }

    /// Applies the policies of the target's address and of the addresses that the message is diverted to.
    ///
    /// # Errors
    /// One of them is full or lacks its queue.
    pub(crate) fn admit_send(
        &mut self,
        flow: &mut FlowControl,
        from: ConnectionId,
        send: &Send,
        target: Target,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        let mut is_diverted = false;
        if !self.own.diverts.is_empty() {
            let judges = self.decide(turn, |view| {
                view.judges(&send.message, target, send.routing)
            })?;
            for id in judges.forwarding {
                if !self.view().drops(id) {
                    flow.admit(self.store, self.clients, self.pages, from, id, turn)?;
                }
            }
            is_diverted = judges.is_diverted;
        }
        if self.view().overflows(target, is_diverted) {
            return Ok(Verdict::Accept);
        }
        FlowControl::check_reject_threshold(
            self.store,
            self.clients,
            from,
            &send.message,
            target.address,
        )?;
        flow.admit(
            self.store,
            self.clients,
            self.pages,
            from,
            target.address,
            turn,
        )
    }

    /// Routes and stores an admitted message, atomically with the records in `unit`.
    ///
    /// # Errors
    /// It is a link's, and would be lost here.
    pub(crate) fn accept(
        &mut self,
        Sender {
            from,
            session,
            origin,
            attempts,
            is_moved,
        }: Sender,
        send: Send,
        target: Target,
        mut unit: Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let message = stamp(
            self.store,
            self.clients,
            send.message,
            from,
            session,
            target,
            turn.now.wall,
        );
        let can_wait = self.own.fan_outs.has_matches();
        let arrival = Arrival {
            target,
            routing: send.routing,
            from: Some(from),
            origin,
        };
        let mut plan = self.plan(message, arrival, turn);
        if matches!(origin, Origin::Bridge | Origin::Federation) {
            self.check_kept(&plan.first)?;
            self.leave_to_own_links(from, &mut plan.first, turn.now.wall);
        }
        if is_moved {
            plan.first.nodes.continue_move(attempts);
        }
        let mut routed = self.place(plan, turn);
        routed.attempts = attempts;
        if routed.duplicate.is_some()
            && target.queue.is_some()
            && self.clients.role_of(from, session).moves_to_queues()
        {
            // The copy for the other queues of the address may still come over another link.
            routed.duplicate = None;
        }
        let is_fan_out = can_wait && is_wide(self.store.state(), &routed);
        if is_fan_out {
            self.store.begin_arrival(&routed.message, routed.scheduled);
        }
        routed.records(&mut unit);
        if send.retain {
            retain(
                self.store,
                self.cluster,
                Arc::clone(&routed.message),
                &mut unit,
            );
        }
        let sync = self.store.settings().sync_non_transactional;
        self.store.write(Some(from), &unit, sync, turn);
        if self.store.settings().audit.message {
            audit_sent(self.store, self.clients, from, &routed.message, turn);
        }
        if is_fan_out {
            self.own
                .fan_outs
                .begin_enqueuing(self.store, from, &mut routed, turn.now);
        }
        routed.enqueue(self.store, self.pages, Some(from), turn);
        Ok(())
    }

    /// Takes the queues from a link's message for a whole address that have a link of their own.
    fn leave_to_own_links(&self, from: ConnectionId, hop: &mut Hop, wall: u64) {
        if hop.arrival.target.queue.is_none() && !self.clients.federated.is_empty() {
            let all = hop
                .queues
                .logged
                .iter()
                .chain(&hop.queues.volatile)
                .copied();
            let mut fed = Named::from_iter(all.filter(|it| {
                self.clients
                    .federated
                    .has_own_link(from, *it, &hop.message, wall)
            }));
            fed.sort_unstable();
            hop.queues.remove(&fed, self.store.queues());
        }
    }

    /// Refuses a link's message that no queue of an anycast destination takes, and any of a bridge that a full address would drop.
    /// It then stays at its source. A topic need not have a subscriber.
    fn check_kept(&self, hop: &Hop) -> Result<(), Refusal> {
        let (target, state) = (hop.arrival.target, self.store.state());
        let Some(address) = state.addresses().get(target.address) else {
            return Ok(());
        };
        let queue = target.queue.and_then(|id| state.queues().get(id));
        let is_anycast = match queue.map(|it| it.routing()).or(hop.arrival.routing) {
            Some(routing) => routing == RoutingType::Anycast,
            None => !address.record.multicast,
        };
        let has_closed_queue = || {
            address
                .queues
                .iter()
                .filter_map(|it| state.queues().get(*it))
                .any(|it| !it.is_open())
        };
        match hop.outcome {
            // A divert's copy is no substitute for a disabled queue.
            Outcome::Placed if is_anycast && hop.misses_address() && has_closed_queue() => {
                Err(Refusal::QueueMissing(Arc::clone(&hop.message.address)))
            }
            Outcome::Dropped if is_anycast || hop.arrival.origin == Origin::Bridge => {
                Err(Refusal::AddressFull(Arc::clone(&address.record.name)))
            }
            Outcome::NoDestination if is_anycast && !hop.has_destination() => {
                Err(Refusal::QueueMissing(Arc::clone(&hop.message.address)))
            }
            Outcome::Placed | Outcome::NoDestination | Outcome::Dropped => Ok(()),
        }
    }
}
