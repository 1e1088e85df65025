// SPDX-License-Identifier: Apache-2.0
//! Session reattach: a Core client continues its sessions on a new network link.

use bytes::BytesMut;
use hind_core::codec::packet::session::{ReattachSession, ReattachSessionResponse};
use hind_core::codec::{Packet, Version, channel};

use super::broken;
use super::client::{Client, Stage};
use super::session::SessionKind;
use crate::simulator::check::Violation;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::ConnectionNumber;
use crate::simulator::network::LinkId;

impl Client {
    /// Whether the client reattaches to `connection` after losing its network link.
    pub fn reattaches(&self, connection: ConnectionNumber) -> bool {
        let has_sessions = matches!(
            self.stage,
            Stage::Connected | Stage::Returning | Stage::Away
        );
        self.connection == Some(connection) && self.window.is_some() && has_sessions
    }

    /// The connection that has lost its link and waits to be reattached.
    pub fn lost(&self) -> Option<ConnectionNumber> {
        self.connection.filter(|_| self.stage == Stage::Away)
    }

    /// Whether the client must reconnect to finish a branch or a session.
    pub fn must_reconnect(&self) -> bool {
        !self.branches.is_empty() || self.lost().is_some()
    }

    /// Starts reattaching the sessions, one after the other, on a new network link.
    pub fn start_reattach(&mut self, link: LinkId, cx: &mut Context<'_>) -> Vec<u8> {
        self.link = Some(link);
        self.stage = Stage::Returning;
        self.input.clear();
        self.answered = 0;
        cx.counters.hit("core_out.reattach");
        let mut bytes = b"ARTEMIS".to_vec();
        if cx.random.chance(50) {
            bytes.extend(self.ping());
        }
        bytes.extend(self.reattach());
        bytes
    }

    fn reattach(&self) -> Vec<u8> {
        let session_kind = SessionKind::ALL[self.answered];
        let wanted = Packet::ReattachSession(ReattachSession {
            name: self.session_name(session_kind),
            last_confirmed_command_id: self.session(session_kind).resend_cache.last(),
        });
        let mut bytes = BytesMut::new();
        wanted.encode(channel::SESSION, Version::NEWEST, &mut bytes);
        bytes.to_vec()
    }

    /// Handles a reattach response, which must agree with the model on whether the connection is live.
    pub(super) fn reattached(
        &mut self,
        response: &ReattachSessionResponse,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let is_live = cx.model.is_live(self.connection());
        // The broker may have sent this response before it was told to stop.
        let was_live = response.reattached && cx.ending;
        if self.stage != Stage::Returning || (response.reattached != is_live && !was_live) {
            let what = format!("core{}: {response:?}, live: {is_live}", self.number);
            return broken(what);
        }
        if !response.reattached {
            cx.counters.hit("core.session_gone");
            self.stage = Stage::Forgotten;
            return Ok(Vec::new());
        }
        let session_kind = SessionKind::ALL[self.answered];
        let resend_cache = &mut self.session_mut(session_kind).resend_cache;
        resend_cache.confirmed(response.last_confirmed_command_id)?;
        let mut bytes = resend_cache.again();
        self.answered += 1;
        if self.answered < SessionKind::ALL.len() {
            bytes.extend(self.reattach());
        } else {
            cx.counters.hit("core.reattached");
            self.stage = Stage::Connected;
        }
        Ok(bytes)
    }
}
