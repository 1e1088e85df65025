// SPDX-License-Identifier: Apache-2.0
//! Sends on behalf of a client that may be gone: wills, and the commit of prepared branches.

use hind_model::id::{ConnectionId, SessionId};

use super::Router;
use crate::clients::session::{Client, Session};

const EXECUTOR: ConnectionId = ConnectionId(u64::MAX);
const SESSION: SessionId = SessionId(0);

impl Router<'_> {
    /// Runs `act` on a temporary internal connection that has only this session.
    pub(crate) fn on_behalf<T>(
        &mut self,
        session: Session,
        act: impl FnOnce(&mut Self, ConnectionId, SessionId) -> T,
    ) -> T {
        let mut client = Client::default();
        client.sessions.insert(SESSION, Box::new(session));
        self.clients.insert(self.store, EXECUTOR, Box::new(client));
        let result = act(self, EXECUTOR, SESSION);
        self.clients.remove(self.store, EXECUTOR);

        result
    }
}
