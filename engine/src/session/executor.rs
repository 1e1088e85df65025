// SPDX-License-Identifier: Apache-2.0
//! Acting for clients that are gone, or may be.

use hind_model::id::{ConnectionId, SessionId};

use super::{Client, Session};
use crate::engine::Engine;

const EXECUTOR: ConnectionId = ConnectionId(u64::MAX);
const SESSION: SessionId = SessionId(0);

impl Engine {
    /// Does something as a connection that has this session and lasts as long as that takes.
    pub(crate) fn on_behalf<T>(
        &mut self,
        session: Session,
        act: impl FnOnce(&mut Self, ConnectionId, SessionId) -> T,
    ) -> T {
        let mut client = Client::default();
        client.sessions.insert(SESSION, Box::new(session));
        self.clients.insert(EXECUTOR, Box::new(client));
        let end = act(self, EXECUTOR, SESSION);
        self.clients.remove(EXECUTOR);
        self.blocks.forget(EXECUTOR);
        end
    }
}
