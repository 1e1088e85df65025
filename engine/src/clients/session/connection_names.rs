// SPDX-License-Identifier: Apache-2.0
//! The names by which reconnecting clients replace their former connections.

use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_model::ordered::OrderedMap;

/// A user, and the name that one of the user's clients has given its connection.
type Key = (Arc<str>, Arc<str>);

/// The named connections. A name belongs to its user, so that no user can close the connections of another.
///
/// *Invariant*: the two maps are each other's inverse.
#[derive(Debug, Default)]
pub(crate) struct ConnectionNames {
    by_name: OrderedMap<Key, ConnectionId>,
    by_connection: OrderedMap<ConnectionId, Key>,
}

impl ConnectionNames {
    /// Names a connection. Returns the other connection that had the name.
    pub fn claim(&mut self, client: ConnectionId, key: Key) -> Option<ConnectionId> {
        self.forget(client);
        self.by_connection.insert(client, key.clone());
        let former = self.by_name.insert(key, client)?;
        self.by_connection.remove(&former);
        Some(former)
    }

    /// Frees the name of a connection.
    pub fn forget(&mut self, client: ConnectionId) {
        if let Some(key) = self.by_connection.remove(&client) {
            self.by_name.remove(&key);
        }
    }
}
