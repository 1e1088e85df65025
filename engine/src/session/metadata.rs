// SPDX-License-Identifier: Apache-2.0
//! What clients say of their sessions, for management to show and for client ids to be unique.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::command::Metadata;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};

use super::Session;
use crate::engine::Engine;

/// Under this key a session says its client id.
const CLIENT_ID: &str = "jms-client-id";
/// Bytes that a session may say of itself, keys included.
const SIZE_MAX: usize = 64 * 1024;

/// How many sessions of the broker say the same thing.
///
/// *Invariant*: counts what is in `metadata` of all sessions; no count is 0.
#[derive(Debug, Default)]
pub(crate) struct MetadataCounts {
    counts: BTreeMap<(Arc<str>, Arc<str>), usize>,
}

impl MetadataCounts {
    fn count(&self, key: &Arc<str>, value: &Arc<str>) -> usize {
        let said = (key.clone(), value.clone());
        self.counts.get(&said).copied().unwrap_or(0)
    }

    fn add(&mut self, key: Arc<str>, value: Arc<str>) {
        *self.counts.entry((key, value)).or_default() += 1;
    }

    fn subtract(&mut self, key: Arc<str>, value: Arc<str>) {
        let said = (key, value);
        if let Some(count) = self.counts.get_mut(&said) {
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&said);
            }
        }
    }

    /// The session has ended.
    pub fn forget(&mut self, session: Session) {
        for (key, value) in session.metadata {
            self.subtract(key, value);
        }
    }
}

impl Engine {
    pub(super) fn describe_session(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        said: &Metadata,
    ) -> Result<(), Refusal> {
        let client = self.clients.get_mut(from);
        let session = client.and_then(|client| client.sessions.get_mut(&id));
        let session = session.ok_or(Refusal::Unknown("session"))?;
        let before = session.metadata.get(&said.key);
        let is_own = before == Some(&said.value);
        if said.unique && self.said.count(&said.key, &said.value) > usize::from(is_own) {
            return Err(Refusal::MetadataInUse(said.value.clone()));
        }
        let others = session.metadata.iter().filter(|(key, _)| **key != said.key);
        let size: usize = others.map(|(key, value)| key.len() + value.len()).sum();
        if size + said.key.len() + said.value.len() > SIZE_MAX {
            return Err(Refusal::LimitReached("metadata of one session"));
        }
        let before = session
            .metadata
            .insert(said.key.clone(), said.value.clone());
        if let Some(before) = before {
            self.said.subtract(said.key.clone(), before);
        }
        self.said.add(said.key.clone(), said.value.clone());
        if *said.key == *CLIENT_ID {
            session.client_id = Some(said.value.clone());
        }
        Ok(())
    }
}
