// SPDX-License-Identifier: Apache-2.0
//! What the sessions take that clients leave behind, so that there is an end to them: without one, clients that never come
//! back under the same id fill the memory.

use hind_model::command::{Attach, ConsumerOpen};
use hind_model::event::Refusal;
use hind_model::id::ConnectionId;

use crate::engine::Engine;
use crate::storage::record::{ClientSessionRecord, SubscriptionRecord};

const FULL: Refusal = Refusal::LimitReached("bytes of client sessions");

/// About what a session takes, in bytes.
pub(super) fn of_session(record: &ClientSessionRecord) -> u64 {
    const SESSION: u64 = 1024;
    let will = record.will.as_ref();
    let will = will.map_or(0, |will| will.will.message.size());
    SESSION + record.client_id.len() as u64 + will
}

/// About what a subscription takes with its queue and address, in bytes.
pub(super) fn of_subscription(record: &SubscriptionRecord) -> u64 {
    const SUBSCRIPTION: u64 = 4096;
    let names = record.subscription.filter.len() + record.queue.len();
    SUBSCRIPTION + 2 * names as u64
}

impl Engine {
    fn has_room_for_sessions(&self) -> Result<(), Refusal> {
        let taken = self.state.client_sessions.memory();
        if taken < self.settings.limits.client_session_bytes {
            Ok(())
        } else {
            Err(FULL)
        }
    }

    /// Whether there is room for the session, if it is a new one that outlives its connection.
    pub(super) fn admit_client_session(&self, attach: &Attach) -> Result<(), Refusal> {
        let sessions = &self.state.client_sessions;
        let is_new = sessions.of_client(&attach.client_id).is_none();
        if is_new && attach.expiry != hind_model::client_session::SessionExpiry::AT_ONCE {
            self.has_room_for_sessions()?;
        }
        Ok(())
    }

    /// Whether there is room for the subscription, if it is a new one that outlives its connection.
    pub(crate) fn admit_subscription(
        &self,
        from: ConnectionId,
        open: &ConsumerOpen,
    ) -> Result<(), Refusal> {
        let sessions = &self.state.client_sessions;
        let session = self.client_session_of(from);
        let session = session.filter(|id| sessions.get(*id).is_some_and(|session| session.kept));
        if let (Some(kept), Some(session)) = (&open.kept, session)
            && sessions.subscription(session, &kept.filter).is_none()
        {
            self.has_room_for_sessions()?;
        }
        Ok(())
    }
}
