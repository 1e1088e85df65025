// SPDX-License-Identifier: Apache-2.0
//! Passes MQTT's commands to the sessions of this node, once a session is here.

use hind_model::command::{ClientSessionCommand, Command};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::Message;

use super::Engine;
use crate::keys::SessionKey;
use crate::mqtt::attach::{admit_connect, run_session_timers};
use crate::mqtt::roaming::{Action, Envelope};
use crate::mqtt::takeover::WaitingConnect;
use crate::routing::bridge_id;
use crate::turn::Turn;

impl Engine {
    pub(super) fn mqtt_command(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        command: ClientSessionCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            ClientSessionCommand::Attach(attach) => {
                let connect = WaitingConnect {
                    from,
                    session,
                    attach: *attach,
                };
                if let Some(connect) = self.roaming.check_owner(&mut router!(self), connect, turn) {
                    self.carry_out(Action::Admit(connect), turn);
                }
            }
            ClientSessionCommand::Leave { .. }
                if !self.close_surplus_consumers(from, false, turn) =>
            {
                self.deferred
                    .repeat(from, Command::ClientSession(session, command));
            }
            command => self.mqtt_sessions.client_session(
                &mut router!(self),
                &mut self.purges,
                SessionKey::new(from, session),
                command,
                turn,
            ),
        }
    }

    /// Handles a message that only Hind members exchange.
    #[cold]
    pub(super) fn apply_shared_mqtt(
        &mut self,
        caller: SessionKey,
        message: &Message,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let Some(envelope) = Envelope::of(message) else {
            self.management.receive_inquiry(message);
            self.cluster.apply_shared_mqtt(
                &mut self.store,
                &mut self.clients,
                caller.connection,
                message,
                turn,
            );
            return Ok(());
        };
        match bridge_id::remember(
            &mut self.store,
            &mut self.clients,
            caller.connection,
            caller.session,
            message,
            turn,
        )? {
            Some(unit) => self.roaming.receive(
                &mut router!(self),
                envelope,
                caller.connection,
                message,
                unit,
                turn,
            ),
            None => self.store.wait_for_everything(caller.connection, turn),
        }
        Ok(())
    }

    pub(super) fn continue_roaming(&mut self, turn: &mut Turn<'_>) {
        while let Some(action) = self.roaming.proceed(&mut router!(self), turn) {
            self.carry_out(action, turn);
        }
    }

    fn carry_out(&mut self, action: Action, turn: &mut Turn<'_>) {
        let (router, sessions) = (&mut router!(self), &mut self.mqtt_sessions);
        match action {
            Action::Admit(it) => {
                if admit_connect(router, it.caller(), &it.attach, turn)
                    && let Some(it) = self.roaming.admit(router, it, turn)
                {
                    sessions.attach(router, it.from, it.session, it.attach, turn)
                }
            }
            Action::Attach(it) => sessions.attach(router, it.from, it.session, it.attach, turn),
            // It has closed in time, and its last packets still count.
            Action::Disconnect(holder) if self.deferred.is_leaving(holder) => {}
            Action::Disconnect(holder) => {
                sessions.disconnect_session(router, &mut self.purges, holder, "takenover", turn)
            }
            Action::Expire(session) => run_session_timers(router, session, turn),
        }
    }
}
