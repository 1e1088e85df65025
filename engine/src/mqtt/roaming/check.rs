// SPDX-License-Identifier: Apache-2.0
//! A CONNECT that waits for the members to answer whether its client id has a session of another user.
//!
//! The check gives the client its refusal. The session does not depend on it: its node also checks the user of each claim.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::OrderedSet;
use hind_model::security::user::Identity;
use hind_model::time::Instant;

use super::control::{Access, Control};
use super::exchange::Exchange;
use crate::clients::claimant::Claimant;
use crate::mqtt::takeover::WaitingConnect;

/// How long a CONNECT waits for a connected member.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The question about one CONNECT.
#[derive(Debug)]
pub(super) struct Check {
    user: Identity,
    until: Instant,
    unanswered: OrderedSet<Arc<str>>,
    pub access: Access,
}

impl Check {
    /// Asks the members; `None` if no answer could refuse the CONNECT.
    pub fn begin(connect: &WaitingConnect, exchange: &mut Exchange<'_, '_>) -> Option<Self> {
        let user = exchange
            .user_of(connect.from)
            .filter(|_| exchange.session().is_none())?;
        let asked = exchange
            .members()
            .filter(|it| it.checks_owners && it.is_connected && it.is_listening);
        let unanswered = OrderedSet::from_iter(asked.map(|it| it.node_id.clone()));
        if unanswered.is_empty()
            || Claimant::new(exchange.router.store, &user, "").is_administrator()
        {
            return None;
        }
        for node in unanswered.iter() {
            exchange.send_at_once(node, 0, Control::Check, Some(user.clone()));
        }
        Some(Self {
            user,
            until: exchange.now().after(TIMEOUT),
            unanswered,
            access: Access::NoSession,
        })
    }

    /// Handles [`Control::Checked`].
    pub fn answered(&mut self, node: &Arc<str>, user: &Identity, access: Access) {
        if self.user == *user && self.unanswered.remove(node) {
            self.access = self.access.max(access);
        }
    }

    /// Whether its result is final. Otherwise it asks for another step.
    pub fn is_over(&self, exchange: &mut Exchange<'_, '_>) -> bool {
        let is_over = self.access == Access::Granted
            || self.unanswered.is_empty()
            || self.until <= exchange.now();
        if !is_over {
            exchange.wake_at(self.until);
        }
        is_over
    }
}
