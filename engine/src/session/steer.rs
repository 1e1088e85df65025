// SPDX-License-Identifier: Apache-2.0
//! What a client says of a session while it is open.

use hind_model::command::SessionCommand;
use hind_model::id::{ConnectionId, SessionId};

use crate::engine::{Engine, Turn};
use crate::session::producer_credit::Asked;

impl Engine {
    /// A client steers a session that is open.
    pub(crate) fn steer_session(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        command: SessionCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            SessionCommand::Start => self.stop_consumers(from, id, false),
            SessionCommand::Stop(ticket) => {
                self.stop_consumers(from, id, true);
                self.answer(from, ticket, Ok(()), turn);
            }
            SessionCommand::Metadata(metadata) => {
                let end = self.describe_session(from, id, &metadata);
                self.answer(from, metadata.ticket, end, turn);
            }
            SessionCommand::Room {
                address,
                patient,
                ticket,
            } => {
                let session = id;
                let asked = Asked {
                    session,
                    address,
                    patient,
                };
                self.ask_for_room(from, asked, ticket, turn);
            }
            SessionCommand::Open { .. } | SessionCommand::Close(_) | SessionCommand::Lose => {}
        }
    }

    /// Consumers of the session, those to come included, are given nothing while it is stopped. Browsers are, as in
    /// Artemis.
    fn stop_consumers(&mut self, from: ConnectionId, id: SessionId, stopped: bool) {
        let Some(client) = self.clients.get_mut(from) else {
            return;
        };
        if let Some(session) = client.sessions.get_mut(&id) {
            session.stopped = stopped;
        }
        for (consumer, queue_id) in &client.consumers {
            let key = (from, *consumer);
            let queue = self.state.queues.get_mut(*queue_id);
            if queue.is_some_and(|queue| queue.stop(key, id, stopped)) {
                self.dirty.insert(*queue_id);
            }
        }
    }
}
