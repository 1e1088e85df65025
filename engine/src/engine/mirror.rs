// SPDX-License-Identifier: Apache-2.0
//! The commands that concern mirrors.

use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand, Send};
use hind_model::event::{Block, Refusal};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::site::mirror::MirrorEvent;
use hind_model::terminus::TerminusCommand;

use super::Engine;
use crate::flow_control::refusal_without_replica;
use crate::keys::SessionKey;
use crate::links::mirror::Applied;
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
        self.mirrors.admit(
            &mut self.store,
            &mut self.clients,
            SessionKey::new(from, session),
            send,
        )?;
        refusal_without_replica(&self.store, from, send).map_or(Ok(()), Err)?;
        let event = MirrorEvent::of(&send.message).ok_or(Refusal::Unknown("mirror event"))?;
        let cause = Cause {
            traits: event
                .extension
                .as_ref()
                .map(|it| it.traits)
                .unwrap_or_default(),
            ..Cause::mirror(event.via)
        };
        let Some(prepared) = self
            .mirrors
            .prepare(applied!(self, cause), from, event, turn)
        else {
            return Ok(false);
        };
        let mut body = None;
        if let Some(upload) = send.upload {
            let dropped = || Refusal::AddressFull(send.message.address.clone());
            body = Some(
                self.large
                    .take_upload(&mut self.store, &mut self.clients, from, upload)?
                    .ok_or_else(dropped)?,
            );
        }
        self.mirrors
            .receive(applied!(self, cause), from, send, body, prepared, turn)
    }
}
