// SPDX-License-Identifier: Apache-2.0
//! Decides which subsystem takes a send: management, a transaction or the router.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::settings::DiskFullPolicy;
use hind_model::command::{Command, Send};
use hind_model::event::{Block, Event, Refusal};
use hind_model::id::{AddressId, ConnectionId, SessionId};
use hind_model::message::properties::is_forwarding_header;
use hind_model::terminus::{Tag, TerminusCommand};

use super::Engine;
use crate::clients::session::role::Role;
use crate::cluster::mqtt_exchange::is_shared_mqtt;
use crate::delivery::consumer::close_consumer;
use crate::flow_control::address_full::note_dropped;
use crate::flow_control::refusal_without_replica;
use crate::incident::Incident;
use crate::keys::{ConsumerKey, SessionKey};
use crate::management::{Close, Executed};
use crate::plugin_log::log_refused;
use crate::routing::address_stamps::stamp_sent;
use crate::routing::classic_schedule::is_classic_schedule;
use crate::routing::cluster::groups::{Admission, await_decision};
use crate::routing::fan_out::wide_reach;
use crate::routing::forwarded;
use crate::routing::place::note_unrouted;
use crate::routing::send::Sender;
use crate::routing::target::is_management_request;
use crate::turn::{Turn, Unit};

impl Engine {
    /// Handles a send and replies to it: now or, if it has thousands of queues, in later turns.
    pub(super) fn send(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) {
        stamp_sent(
            &self.store,
            &self.clients,
            SessionKey::new(from, session),
            &mut send.message,
            turn.now.wall,
        );
        match wide_reach(&mut self.store, &self.clients, from, &send) {
            Some(queues) => self.routing.fan_outs.begin_matching(
                &self.store,
                &mut self.clients,
                SessionKey::new(from, session),
                send,
                queues,
                turn.now.wall,
            ),
            None => self.send_now(from, session, send, turn),
        }
    }

    /// Returns a command, unless it is a send that waits for the grouping handler or was refused for want of its decision.
    pub(super) fn await_group(
        &mut self,
        from: ConnectionId,
        command: Command,
        turn: &mut Turn<'_>,
    ) -> Option<Command> {
        let (session, send) = match &command {
            Command::Send(session, send) => (*session, send),
            Command::Terminus(_, TerminusCommand::Send(session, _, send)) => (*session, &**send),
            _ => return Some(command),
        };
        match await_decision(&mut router!(self), from, session, send, turn) {
            Admission::Proceed => return Some(command),
            Admission::Wait => self.deferred.repeat(from, command),
            Admission::Refuse(refusal) => {
                let refusal = self.discard_send(from, send, refusal, turn);
                log_refused(&self.store, from, session, &refusal, turn);
                self.clients
                    .answer(&mut self.store, from, send.ticket, Err(refusal), turn);
            }
        }
        None
    }

    /// Matches queues for the postponed sends, and carries out each whose queues are all matched.
    pub(super) fn continue_postponed_sends(&mut self, turn: &mut Turn<'_>) {
        while let Some((from, session, send)) =
            self.routing
                .fan_outs
                .continue_matching(&mut self.store, &self.clients, turn.now.wall)
        {
            // A newer connection of the same client may have replaced this one, and repeats the send.
            if self.clients.contains(from) {
                self.send_now(from, session, send, turn);
            }
            self.routing
                .fan_outs
                .end_matching(&mut self.store, &mut self.clients, from, turn);
        }
    }

    fn send_now(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        turn: &mut Turn<'_>,
    ) {
        let (ticket, routing, transaction) = (send.ticket, send.routing, send.transaction);
        let result = self.try_send(from, session, send, turn);
        if let Err(refusal) = &result {
            log_refused(&self.store, from, session, refusal, turn);
            // A transaction that lost one of its messages must not commit the others.
            if let Some(id) = transaction {
                self.transactions
                    .fail_transaction(&mut self.clients, from, id, refusal.clone());
            }
        }
        // A producer that requests no reply may never learn that its anycast address has no queue, so log it.
        if let Err(Refusal::AddressMissing(name)) = &result
            && let Some(address) = self.store.addresses().id(name)
        {
            if ticket.is_none() {
                note_unrouted(&mut self.store, address, routing, false, turn);
            } else if let Some(address) = self.store.address_mut(address) {
                address.last_unrouted = Some((turn.now.wall, routing));
            }
        }
        if let Err(Refusal::AddressFull(name)) = &result
            && let Some(address) = self.store.addresses().id(split_fqqn(name).0)
        {
            self.store
                .count_incident(address, Incident::Refused, turn.now.wall);
        }
        // Inside a transaction the reply guarantees nothing yet; it only keeps the client's replies in order.
        self.clients
            .answer(&mut self.store, from, ticket, result, turn);
    }

    /// Handles a send on a resumable link, and records its tag at the target terminus.
    pub(super) fn send_to_target(
        &mut self,
        link: ConsumerKey,
        session: SessionId,
        tag: Tag,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) {
        debug_assert!(send.transaction.is_none());
        let (from, ticket) = (link.0, send.ticket);
        stamp_sent(
            &self.store,
            &self.clients,
            SessionKey::new(from, session),
            &mut send.message,
            turn.now.wall,
        );
        let admitted = self.termini.admit_transfer(self.store.settings(), link);
        if admitted.is_err() {
            self.large
                .abort_upload_of(&mut self.store, &mut self.clients, from, &send, turn);
        }
        let result = admitted.and_then(|()| self.try_send(from, session, send, turn));
        if result.is_ok() {
            self.termini.accept(link, tag);
        }
        self.clients
            .answer(&mut self.store, from, ticket, result, turn);
    }

    /// Handles a send without replying.
    #[inline]
    fn try_send(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        match self.store.tracer() {
            None => self.try_untraced_send(from, session, send, turn),
            Some(_) => self.try_traced_send(from, session, send, turn),
        }
    }

    pub(super) fn try_untraced_send(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        self.flow
            .check_disk_budget(&mut self.store, &mut self.clients, turn);
        if is_management_request(self.store.settings(), &send) {
            return self.manage(from, session, &send, turn);
        }
        if let Some(refusal) = refusal_without_replica(&self.store, from, &send) {
            return Err(self.discard_send(from, &send, refusal, turn));
        }
        let result = match self.flow.is_disk_full() {
            true => self.send_on_full_disk(from, session, send, turn),
            false => self.send_to_address(from, session, send, turn),
        };
        self.flow
            .block_without_replica(&self.store, &mut self.clients, from, turn);
        result
    }

    /// Aborts the upload of a refused send, and fails its transaction. Returns the refusal.
    fn discard_send(
        &mut self,
        from: ConnectionId,
        send: &Send,
        refusal: Refusal,
        turn: &mut Turn<'_>,
    ) -> Refusal {
        self.large
            .abort_upload_of(&mut self.store, &mut self.clients, from, send, turn);
        if let Some(transaction) = send.transaction {
            self.transactions.fail_transaction(
                &mut self.clients,
                from,
                transaction,
                refusal.clone(),
            );
        }
        refusal
    }

    /// Passes a send that the disk has space for to its transaction or to the router.
    fn send_to_address(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if let Some(upload) = send.upload {
            match self
                .large
                .take_upload(&mut self.store, &mut self.clients, from, upload)?
            {
                Some(body) => Arc::make_mut(&mut send.message).body = body,
                // The upload was dropped on arrival.
                None if !forwarded::is_bridged(&send.message) => return Ok(()),
                None => return Err(Refusal::AddressFull(send.message.address.clone())),
            }
        }
        if is_shared_mqtt(&self.store, &self.clients, from, session, &send.message) {
            return self.apply_shared_mqtt(SessionKey::new(from, session), &send.message, turn);
        }
        let sender = Sender::of(&self.clients, from, session);
        let (router, transactions) = (&mut router!(self), &mut self.transactions);
        // The properties of an ordinary message are read only once.
        let is_special = |name: &[u8]| is_forwarding_header(name) || is_classic_schedule(name);
        let is_special = send.message.properties.has_name(is_special);
        let has_headers = is_special && forwarded::has_headers(&send.message);
        let scheduled = (is_special && !has_headers).then(|| Arc::clone(&send.message));
        match (send.transaction, has_headers) {
            (None, false) => router.send_with(&mut self.flow, sender, send, Unit::new(), turn),
            (None, true) => forwarded::receive(router, &mut self.flow, from, session, send, turn),
            (Some(_), false) => {
                transactions.send_in_transaction(router, &mut self.flow, from, session, send, turn)
            }
            (Some(_), true) => {
                transactions.send_forwarded(router, &mut self.flow, from, session, send, turn)
            }
        }?;
        if let Some(message) = scheduled {
            router.own.ignored_schedules.note(&message, turn);
        }
        Ok(())
    }

    /// Applies `disk-full-policy` to a send. Under `BLOCK`, a message that is already in flight is accepted, and its
    /// producer is blocked afterwards.
    fn send_on_full_disk(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        // Without an address the policy is `BLOCK`.
        let address = match self.clients.role(from) == Role::Node {
            true => Ok(AddressId::default()),
            false => router!(self)
                .target(from, session, &send, turn)
                .map(|it| it.address),
        };
        let Some(address) = address
            .ok()
            .filter(|_| self.has_transaction_of(from, &send))
        else {
            // The normal path produces the refusal for the other cause.
            return self.send_to_address(from, session, send, turn);
        };
        match self
            .flow
            .policy_for_send_in_flight(self.store.state(), address)
        {
            DiskFullPolicy::Block => {
                let result = self.send_to_address(from, session, send, turn);
                turn.events
                    .extend(self.clients.block(from, Block::DiskFull));
                self.flow
                    .note_blocked_by_disk(self.store.state(), address, turn);
                result
            }
            DiskFullPolicy::Drop if !forwarded::is_bridged(&send.message) => {
                self.large
                    .abort_upload_of(&mut self.store, &mut self.clients, from, &send, turn);
                note_dropped(&mut self.store, address, None, turn);
                Ok(())
            }
            DiskFullPolicy::Fail | DiskFullPolicy::Drop => {
                let refusal = Refusal::AddressFull(send.message.address.clone());
                Err(self.discard_send(from, &send, refusal, turn))
            }
        }
    }

    /// Whether the transaction or XA branch of the send, if it has one, exists.
    fn has_transaction_of(&self, from: ConnectionId, send: &Send) -> bool {
        let client = self.clients.get(from);
        send.transaction.is_none_or(|id| {
            client.is_some_and(|it| {
                it.transactions.contains_key(&id) || it.associations.contains_key(&id)
            })
        })
    }

    /// Carries out a management request at once, also within a transaction.
    fn manage(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if send.upload.is_some() {
            self.large
                .abort_upload_of(&mut self.store, &mut self.clients, from, send, turn);
            return Err(Refusal::LimitReached("size of a request to management"));
        }
        let Some(executed) = self
            .management
            .execute(managed!(self), from, session, send, turn)?
        else {
            return Ok(());
        };
        self.conclude_management(from, session, executed, turn)
    }

    /// Closes what a management operation wants closed, and replies to it.
    pub(super) fn conclude_management(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        mut executed: Executed,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        for close in std::mem::take(&mut executed.closes) {
            match close {
                Close::Consumer(key) => {
                    self.termini
                        .close_terminus(&mut router!(self), &mut self.purges, key, turn);
                    close_consumer(&mut router!(self), &mut self.purges, key, false, turn);
                    let refusal = Refusal::Unknown("consumer: it was closed by management");
                    let event = Event::Detached(key.1, refusal);
                    self.clients.send_event(&mut self.store, key.0, event, turn);
                }
                Close::Session(client, id) => {
                    self.unmetered(|engine| engine.close_session(client, id, false, turn));
                }
            }
        }
        self.management
            .conclude(&mut router!(self), from, session, executed, turn)
    }
}
