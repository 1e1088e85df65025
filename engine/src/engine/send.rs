// SPDX-License-Identifier: Apache-2.0
//! Decides which subsystem takes a send: management, a transaction or the router.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{Command, Send};
use hind_model::event::{Block, Event, Refusal};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::terminus::{Tag, TerminusCommand};

use super::Engine;
use crate::address::full_policy::Admission;
use crate::cluster::mqtt_exchange::is_shared_mqtt;
use crate::delivery::consumer::close_consumer;
use crate::flow_control::refusal_without_replica;
use crate::incident::Incident;
use crate::keys::{ConsumerKey, SessionKey};
use crate::management::{Close, Executed};
use crate::plugin_log::log_refused;
use crate::routing::address_stamps::stamp_sent;
use crate::routing::cluster::groups::{GroupWait, await_decision};
use crate::routing::fan_out::{Matches, end_matching, wide_reach};
use crate::routing::forwarded;
use crate::routing::origin::{Custody, Origin};
use crate::routing::place::note_unrouted;
use crate::routing::sender::Sender;
use crate::routing::target::is_management_request;
use crate::store::Store;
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
        self.routing.system_topics.statistics.received += 1;
        stamp_sent(
            &self.store,
            &self.clients,
            SessionKey::new(from, session),
            &mut send.message,
            turn.wall(),
        );
        match wide_reach(&mut self.store, &self.clients, from, &send) {
            Some(queues) => self.routing.fan_outs.begin_matching(
                &self.store,
                &mut self.clients,
                SessionKey::new(from, session),
                send,
                queues,
                turn.now,
            ),
            None => self.send_now(SessionKey::new(from, session), send, None, turn),
        }
    }

    /// Returns a command, unless it is a send that waits for the grouping handler or was refused for want of its decision.
    #[cold]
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
            GroupWait::Proceed => return Some(command),
            GroupWait::Wait => self.deferred.repeat(from, command),
            GroupWait::Refuse(refusal) => {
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
        while let Some((caller, send, matches)) =
            self.routing
                .fan_outs
                .continue_matching(&mut self.store, &self.clients, turn.now)
        {
            // A newer connection of the same client may have replaced this one, and repeats the send.
            if self.clients.contains(caller.connection) {
                self.send_now(caller, send, Some(&matches), turn);
            }
            end_matching(&mut self.store, &mut self.clients, caller.connection, turn);
        }
    }

    fn send_now(
        &mut self,
        caller: SessionKey,
        send: Send,
        matches: Option<&Matches>,
        turn: &mut Turn<'_>,
    ) {
        let (ticket, routing, transaction) = (send.ticket, send.routing, send.transaction);
        let result = self.try_send(caller, send, matches, turn);
        if let Err(refusal) = &result {
            log_refused(
                &self.store,
                caller.connection,
                caller.session,
                refusal,
                turn,
            );
            count_refusal(&mut self.store, refusal, routing, ticket.is_some(), turn);
            // A transaction that lost one of its messages must not commit the others.
            if let Some(id) = transaction {
                self.transactions.fail_transaction(
                    &mut self.clients,
                    caller.connection,
                    id,
                    refusal.clone(),
                );
            }
        }
        // Inside a transaction the reply guarantees nothing yet; it only keeps the client's replies in order.
        self.clients
            .answer(&mut self.store, caller.connection, ticket, result, turn);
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
            turn.wall(),
        );
        let admitted = self.termini.admit_transfer(self.store.settings(), link);
        if admitted.is_err() {
            self.large
                .abort_upload_of(&mut self.store, &mut self.clients, from, &send, turn);
        }
        let result =
            admitted.and_then(|()| self.try_send(SessionKey::new(from, session), send, None, turn));
        if result.is_ok() {
            self.termini.accept(link, tag);
        }
        self.clients
            .answer(&mut self.store, from, ticket, result, turn);
    }

    /// Passes a send to the subsystem that takes it, without replying.
    fn try_send(
        &mut self,
        caller: SessionKey,
        mut send: Send,
        matches: Option<&Matches>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        self.flow
            .check_disk_budget(&mut self.store, &mut self.clients, turn);
        if is_management_request(self.store.settings(), &send) {
            return self.manage(caller.connection, caller.session, send, turn);
        }
        let sender = Sender {
            matches,
            ..Sender::of(&self.clients, caller, &send.message)
        };
        let trace = self
            .store
            .tracer()
            .map(|(it, ..)| it.begin_send(&mut send.message, sender.is_application(), turn.now));
        let (is_transacted, scheduled) = (
            send.transaction.is_some(),
            sender
                .has_classic_schedule
                .then(|| Arc::clone(&send.message)),
        );
        let result = match self.receive_body(&sender, &mut send, turn) {
            Err(refusal) => Err(self.discard_send(sender.from, &send, refusal, turn)),
            Ok(false) => Ok(()),
            Ok(true)
                if is_shared_mqtt(
                    &self.store,
                    &self.clients,
                    sender.from,
                    sender.session,
                    &send.message,
                ) =>
            {
                self.apply_shared_mqtt(caller, &send.message, turn)
            }
            Ok(true) if is_transacted => {
                self.transactions
                    .send(&mut router!(self), &sender, send, turn)
            }
            Ok(true) if sender.has_headers => {
                forwarded::receive(&mut router!(self), sender, send, turn)
            }
            Ok(true) => router!(self).send(&sender, send, &mut Unit::new(), turn),
        };
        self.flow
            .block_without_replica(&self.store, &mut self.clients, sender.from, turn);
        if let Some(message) = scheduled.filter(|_| result.is_ok()) {
            self.routing.ignored_schedules.note(&message, turn);
        }
        if let Some(span) = trace {
            self.end_send_trace(sender.from, span, is_transacted, result.as_ref().err());
        }
        result
    }

    /// Applies the limits that concern a connection whatever its message is for, and gives the message its uploaded body. Returns false
    /// if the full disk has dropped that body.
    #[inline]
    fn receive_body(
        &mut self,
        sender: &Sender<'_>,
        send: &mut Send,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let full = |send: &Send| Refusal::AddressFull(send.message.address.clone());
        if let Some(refusal) = refusal_without_replica(&self.store, sender.from, send) {
            return Err(refusal);
        }
        if sender.origin == Origin::Node {
            match self.flow.disk_admission(None) {
                Admission::Accept => {}
                Admission::Block => turn
                    .events
                    .extend(self.clients.block(sender.from, Block::DiskFull)),
                Admission::Drop | Admission::Refuse => return Err(full(send)),
            }
        }
        if let Some(upload) = send.upload {
            match self
                .large
                .take_upload(&mut self.store, &mut self.clients, sender.from, upload)?
            {
                Some(body) => Arc::make_mut(&mut send.message).body = body,
                None if sender.custody == Custody::Producer => return Ok(false),
                None => return Err(full(send)),
            }
        }
        Ok(true)
    }

    /// Aborts the upload of a refused send, and fails its transaction. Returns the refusal.
    #[cold]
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

    /// Carries out a management request at once, also within a transaction.
    #[cold]
    fn manage(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if let Some(upload) = send.upload.take() {
            let body =
                (self.large).take_upload(&mut self.store, &mut self.clients, from, upload)?;
            Arc::make_mut(&mut send.message).body = body.ok_or(Refusal::Unknown("upload"))?;
        }
        let Some(executed) = self
            .management
            .execute(managed!(self), from, session, &send, turn)?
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

/// Counts a refused send at its address. `is_answered`: the producer learns of the refusal.
#[cold]
fn count_refusal(
    store: &mut Store,
    refusal: &Refusal,
    routing: Option<RoutingType>,
    is_answered: bool,
    turn: &mut Turn<'_>,
) {
    match refusal {
        Refusal::AddressMissing(name) if let Some(id) = store.addresses().id(name) => {
            if !is_answered {
                note_unrouted(store, id, routing, false, turn);
            } else if let Some(address) = store.address_mut(id) {
                address.last_unrouted = Some((turn.now.monotonic, routing));
            }
        }
        Refusal::AddressFull(name) if let Some(id) = store.addresses().id(split_fqqn(name).0) => {
            store
                .addresses_mut()
                .count_incident(id, Incident::Refused, turn.now.monotonic)
        }
        _ => {}
    }
}
