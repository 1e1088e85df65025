// SPDX-License-Identifier: Apache-2.0
//! What a client or a link sends.

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, PacketId};

use super::origin::{Custody, Duplicates};
use super::place::count;
use super::plan::{Arrival, Given, Hop, Outcome, Plan};
use super::retain::{retain, retain_will};
use super::sender::Sender;
use super::stamp::stamp;
use super::{Router, Target};
use crate::address::full_policy::Admission;
use crate::audit_log::messages::audit_sent;
use crate::queue::naming::with_former_name;
use crate::queue_operation::packet_id::{free_reused_packet, is_duplicate_packet, record_packet};
use crate::store::commit::Change;
use crate::turn::{Turn, Unit};
use crate::wall_time::WallTime;

impl Router<'_> {
    /// Carries out a send outside a transaction, atomically with the records in `unit`.
    ///
    /// # Errors
    /// The send is refused, and nothing is stored.
    pub(crate) fn send(
        &mut self,
        sender: &Sender<'_>,
        send: Send,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if let Some(packet) = send.packet.filter(|_| !self.cluster.members.is_empty()) {
            free_reused_packet(
                self.store,
                self.clients,
                sender.from,
                packet,
                &send.message,
                turn,
            );
        }
        if let Some(packet) = send.packet
            && is_duplicate_packet(self.store, self.clients, sender.from, packet, turn)?
        {
            return Ok(());
        }
        let target = self.target(sender.from, sender.session, &send, turn)?;
        self.check_producer_clock(sender, target.address, &send.message, turn.now);
        self.send_to(target, sender, send, unit, turn)
    }

    /// Plans and commits a send that is authorised.
    #[inline]
    pub(super) fn send_to(
        &mut self,
        target: Target,
        sender: &Sender<'_>,
        send: Send,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if send.retain {
            self.store
                .retained()
                .admit(&send.message, self.store.settings().limits.retained_bytes)?;
        }
        let message = stamp(
            self.store,
            self.clients,
            send.message,
            sender,
            target,
            turn.wall(),
        );
        let mut plan = self.compute_plan(
            message,
            sender.arrival(target, send.routing),
            sender.given(),
            turn,
        );
        self.admit(&plan)?;
        self.continue_from_link(sender, &mut plan, turn.wall());
        self.note_admitted(sender.from, &plan.first, turn);

        let is_synced = self.store.settings().sync_non_transactional;
        let mut change = Change::new(Some(sender.from), is_synced);
        if !unit.is_empty() {
            change.write_first(std::mem::take(unit));
        }
        self.add_mqtt_records(sender, &plan.first, send.packet, send.retain, &mut change);
        self.place_leaves(&mut plan, &mut change, turn);
        self.store.commit(&mut change, turn);
        Ok(())
    }

    /// Adds what another site or node has told of its message.
    #[inline]
    fn continue_from_link(&self, sender: &Sender<'_>, plan: &mut Plan, wall: WallTime) {
        plan.attempts = sender.attempts;
        if sender.custody == Custody::Link {
            self.leave_to_own_links(sender, plan, wall);
        }
        if let Some(former) = sender.former_name {
            plan.first.message = with_former_name(&plan.first.message, former);
        }
        if sender.is_moved {
            plan.first.nodes.continue_move(sender.attempts);
        }
    }

    /// Adds the packet id of a QoS 2 message, and the retained message.
    #[inline]
    fn add_mqtt_records(
        &mut self,
        sender: &Sender<'_>,
        first: &Hop,
        packet: Option<PacketId>,
        retains: bool,
        change: &mut Change<'_>,
    ) {
        if let Some(packet) = packet.filter(|_| first.limits.disk != Admission::Drop) {
            let mut unit = Unit::new();
            record_packet(self.store, self.clients, sender.from, packet, &mut unit);
            change.write_first(unit);
        }
        if retains && !first.is_ignored() {
            let (message, mut unit) = (Arc::clone(&first.message), Unit::new());
            match sender.will_made_at {
                Some(made_at) => retain_will(self.store, self.cluster, message, made_at, &mut unit),
                None => retain(self.store, self.cluster, message, &mut unit),
            }
            change.write_last(unit);
        }
    }

    /// What an admitted send means for its connection: back-pressure, the audit log, and the wait for the original of a duplicate.
    #[inline]
    fn note_admitted(&mut self, from: ConnectionId, first: &Hop, turn: &mut Turn<'_>) {
        self.hold_back(from, first, turn);
        if first.outcome == Outcome::Duplicate {
            self.store.wait_for_original(from, turn);
        }
        if self.store.settings().audit.message && !first.is_ignored() {
            audit_sent(self.store, self.clients, from, &first.message, turn);
        }
    }

    /// Authorises and admits a send of a transaction, whose commit plans it again. `None`: the message is dropped now.
    ///
    /// # Errors
    /// The send is refused.
    pub(crate) fn admit_ahead(
        &mut self,
        sender: &Sender<'_>,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Send>, Refusal> {
        let target = self.target(sender.from, sender.session, &send, turn)?;
        self.check_producer_clock(sender, target.address, &send.message, turn.now);
        send.message = stamp(
            self.store,
            self.clients,
            send.message,
            sender,
            target,
            turn.wall(),
        );
        // A duplicate id refuses the whole commit.
        let arrival = Arrival {
            duplicates: Duplicates::Ignore,
            ..sender.arrival(target, send.routing)
        };
        if self.view().is_unobstructed(&send.message, arrival) {
            self.pages
                .wait_for_pages(self.store, self.clients, sender.from, target.address, turn);
            return Ok(Some(send));
        }
        let plan = self.plan(Arc::clone(&send.message), arrival, Given::default(), turn)?;
        self.store.spend_each(plan.advances.work);
        self.hold_back(sender.from, &plan.first, turn);
        if plan.first.is_ignored() {
            count(self.store, &plan.first, false, turn);
            return Ok(None);
        }
        Ok(Some(send))
    }
}
