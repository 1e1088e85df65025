// SPDX-License-Identifier: Apache-2.0
//! The commands that concern mirrors.

use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand, Send};
use hind_model::event::{Block, Refusal};
use hind_model::id::{ConnectionId, SessionId, UploadId};
use hind_model::message::{Body, Message};
use hind_model::site::mirror::{Action, MirrorEvent};
use hind_model::terminus::TerminusCommand;

use super::Engine;
use crate::flow_control::refusal_without_replica;
use crate::keys::SessionKey;
use crate::links::mirror::Applied;
use crate::links::mirror::held::{BACKGROUND, Step};
use crate::store::causes::Cause;
use crate::turn::Turn;

/// Lends an engine's parts to the event of a mirror.
macro_rules! applied {
    ($engine:ident, $cause:ident) => {
        Applied {
            router: router!($engine),
            depager: &mut $engine.depager,
            deletions: &mut $engine.deletions,
            cause: $cause,
        }
    };
}

impl Engine {
    /// Sets up the mirrors of the configuration.
    pub(super) fn deploy_mirrors(&mut self, turn: &mut Turn<'_>) {
        self.mirrors
            .deploy(&mut router!(self), &self.sites.settings, turn);
    }

    /// Returns a command, unless it has to wait behind the replies that a synchronous mirror delays. Deliveries do not wait
    /// there, so they would overtake the reply to a command that starts them.
    #[inline]
    pub(super) fn await_mirror(
        &mut self,
        from: ConnectionId,
        command: Command,
        turn: &mut Turn<'_>,
    ) -> Option<Command> {
        let starts_deliveries = matches!(
            command,
            Command::Consumer(_, ConsumerCommand::Open(_) | ConsumerCommand::Reopen(_))
                | Command::Terminus(_, TerminusCommand::Attach(_))
                | Command::ClientSession(_, ClientSessionCommand::Attach(_))
        );

        if starts_deliveries
            && self
                .clients
                .block_behind_mirror(&mut self.store, from, turn)
        {
            self.deferred.repeat(from, command);
            return None;
        }
        Some(command)
    }

    /// Applies an event from another broker's mirror, and confirms it once its effect is durable.
    pub(super) fn mirror_event(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: Send,
        turn: &mut Turn<'_>,
    ) {
        match self.try_mirror_event(from, session, &send, turn) {
            Ok(false) => return self.deferred.repeat(from, Command::Send(session, send)),
            Ok(true) => self
                .clients
                .answer(&mut self.store, from, send.ticket, Ok(()), turn),
            Err(refusal) => {
                self.large
                    .abort_upload_of(&mut self.store, &mut self.clients, from, &send, turn);
                self.mirrors.refuse(from, &refusal);
                self.clients
                    .answer(&mut self.store, from, send.ticket, Err(refusal), turn);
            }
        }
        // Whatever the policy of its address says, the source keeps the messages until there is space.
        if self.flow.is_disk_full() {
            turn.events
                .extend(self.clients.block(from, Block::DiskFull));
        }
        self.flow
            .block_without_replica(&self.store, &mut self.clients, from, turn);
    }

    fn try_mirror_event(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        self.flow
            .check_disk_budget(&mut self.store, &mut self.clients, turn);
        let caller = SessionKey::new(from, session);
        self.mirrors
            .admit(&mut self.store, &mut self.clients, caller, &send.message)?;
        refusal_without_replica(&self.store, from, send).map_or(Ok(()), Err)?;
        let event = MirrorEvent::of(&send.message).ok_or(Refusal::Unknown("mirror event"))?;
        if !self.mirrors.held.is_empty() {
            self.mirrors
                .assign_held(&mut self.store, from, &event, turn);
            if !self.apply_held_events(Some(caller), turn)? {
                return Ok(false);
            }
        }
        if !self.mirrors.held.takes(&event, turn) {
            return self.apply_mirror_event(from, event, &send.message, send.upload, turn);
        }
        let mut message = Message::clone(&send.message);
        message.durable &= event.action != Action::Compare;
        message.body = self
            .take_mirror_upload(from, &message, send.upload)?
            .unwrap_or(message.body);
        self.mirrors.held.hold(&mut self.store, from, message, turn);
        // The end is confirmed when its transaction is applied.
        match event.action {
            Action::Transaction => self.apply_held_events(Some(caller), turn),
            _ => Ok(true),
        }
    }

    /// Applies or discards a portion of the transactions that have no link.
    pub(super) fn continue_held_events(&mut self, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self
            .mirrors
            .background_deadline(now)
            .is_some_and(|it| it <= now)
        {
            self.mirrors.attach_background(turn);
            // The source gets a refusal when it returns.
            if self.apply_held_events(None, turn) != Ok(false) {
                self.mirrors.closed(&mut self.store, BACKGROUND);
            }
        }
    }

    /// Applies the complete transactions of a link. Returns false if that needs another turn.
    fn apply_held_events(
        &mut self,
        caller: Option<SessionKey>,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        /// The bytes of a message that count as one unit of work.
        const BYTES: u64 = 4_096;
        let from = caller.map_or(BACKGROUND, |it| it.connection);
        loop {
            let message = match self.mirrors.held.next(&mut self.store, from, turn) {
                Step::Apply(message) => message,
                Step::Pause => return Ok(false),
                Step::Done => return Ok(true),
            };
            self.store.spend(message.size() / BYTES);
            let event = MirrorEvent::of(&message).expect("only events are held");
            // The permissions that an event needs depend on the queues that exist now.
            let admitted = caller.map_or(Ok(()), |it| {
                self.mirrors
                    .admit(&mut self.store, &mut self.clients, it, &message)
            });
            let result =
                admitted.and_then(|()| self.apply_mirror_event(from, event, &message, None, turn));
            if !result.inspect_err(|_| self.mirrors.held.refused(&mut self.store, from, turn))? {
                return Ok(false);
            }
            self.mirrors.held.applied(&mut self.store, from, turn);
        }
    }

    /// Returns false if the event must be repeated.
    fn apply_mirror_event(
        &mut self,
        from: ConnectionId,
        event: MirrorEvent<'_>,
        message: &Message,
        upload: Option<UploadId>,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let cause = Cause {
            traits: event
                .extension
                .as_ref()
                .map(|it| it.traits)
                .unwrap_or_default(),
            ..Cause::mirror(event.via)
        };
        let Some(prepared) =
            self.mirrors
                .prepare(applied!(self, cause), from, event, message, turn)
        else {
            return Ok(false);
        };
        let body = self.take_mirror_upload(from, message, upload)?;
        self.mirrors
            .receive(applied!(self, cause), from, message, body, prepared, turn)
    }

    fn take_mirror_upload(
        &mut self,
        from: ConnectionId,
        message: &Message,
        upload: Option<UploadId>,
    ) -> Result<Option<Body>, Refusal> {
        let Some(upload) = upload else {
            return Ok(None);
        };
        let body = self
            .large
            .take_upload(&mut self.store, &mut self.clients, from, upload)?;
        body.map(Some)
            .ok_or_else(|| Refusal::AddressFull(message.address.clone()))
    }
}
