// SPDX-License-Identifier: Apache-2.0
//! Session reattachment: a client with a confirmation window continues its sessions over a new connection, and both ends resend
//! what the other has not received.
//!
//! The state machine waits without a socket (see [`Reattachment`]). The engine does not notice the interruption.
//!
//! The new socket gets the whole connection. So with security it must have proved the identity of all its sessions. A client before
//! 2.57 sends its password only with a session, so it can prove only its certificate, which the host compares. A later client never
//! asks to reattach, so its sessions end with its socket and give up their messages at once.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::{Command, SessionCommand};
use hind_model::protocol::{Outbound, Reattachment};

use crate::codec::packet::session::{ReattachSession, ReattachSessionResponse};
use crate::codec::{Frame, Kind, Malformed, Packet, channel};
use crate::connection::Connection;
use crate::context::send_packet;
use crate::session::Session;

/// The progress of a request to reattach a session.
#[derive(Debug, Default)]
pub(crate) enum ReattachState {
    /// There is no such request.
    #[default]
    None,
    /// The host is looking for the state machine that has the session.
    Searching,
    /// No state machine has the session, so the request is declined.
    NotFound,
    /// The session is here, but packets from the old connection are still being processed.
    Draining(ReattachSession),
}

impl ReattachState {
    /// Whether reading from the socket must pause.
    pub const fn must_wait(&self) -> bool {
        matches!(self, Self::Searching | Self::Draining(_))
    }
}

impl Connection {
    /// The name of a session for the host. A guarded acceptor must not find the sessions of one that trusts its clients.
    fn name_for_host(&self, session: &str) -> Arc<str> {
        match self.before_login.guards_sessions {
            true => format!("anonymous:{session}").into(),
            false => session.into(),
        }
    }

    /// Lets the client reattach a new session, if it can prove the identity of all its sessions. Returns the session's name for
    /// the host.
    pub(crate) fn offer_reattachment(
        &mut self,
        name: &str,
        out: &mut Outbound,
    ) -> Option<Arc<str>> {
        if self.may_be_reattached && self.before_login.guards_sessions && !self.is_anonymous_login {
            self.may_be_reattached = false;
            self.sessions.values_mut().for_each(|it| it.forget(out));
        }
        let name = self.may_be_reattached.then(|| self.name_for_host(name))?;
        out.succession.push(Reattachment::Known(Arc::clone(&name)));
        Some(name)
    }

    /// If the next frame reattaches a session that another state machine may have, asks the host for that machine and leaves
    /// the frame in the input for it. Returns whether it did.
    pub(crate) fn search_for_session(
        &mut self,
        input: &[u8],
        limit: usize,
        out: &mut Outbound,
    ) -> Result<bool, Malformed> {
        let is_new = self.sessions.is_empty() && matches!(self.reattach_state, ReattachState::None);
        // A passive broker has no sessions, and its host does not search.
        if !is_new || self.is_passive() || next_kind(input) != Some(Kind::ReattachSession) {
            return Ok(false);
        }
        let whole = Frame::length(input, limit)?.and_then(|length| input.get(..length));
        let Some(whole) = whole else {
            return Ok(false);
        };
        let frame = Frame::take(&mut BytesMut::from(whole), limit)?;
        let packet = frame.map(|frame| Packet::decode(&frame, self.version));
        let Some(Packet::ReattachSession(wanted)) = packet.transpose()? else {
            return Ok(false);
        };
        let name = self.name_for_host(&wanted.name);
        out.succession.push(Reattachment::Wanted(name));
        self.reattach_state = ReattachState::Searching;
        Ok(true)
    }

    /// Handles REATTACH_SESSION.
    pub(crate) fn reattach(&mut self, wanted: ReattachSession, out: &mut Outbound) {
        self.reattach_state = ReattachState::None;
        let mut sessions = self.sessions.iter_mut();
        let found = sessions.find(|(_, session)| *session.name == *wanted.name);
        let Some((&number, session)) = found else {
            return self.send_reattach_response(None, out);
        };
        if session.is_busy() {
            // The client would resend the packets that are still being processed, and they would take effect twice.
            self.reattach_state = ReattachState::Draining(wanted);
            return;
        }
        let last = session.channel.last_received();
        let again = session.channel.resume(wanted.last_confirmed_command_id);
        let Ok(again) = again.map(|frames| frames.cloned().collect::<Vec<_>>()) else {
            self.abandon(number, out);
            return self.send_reattach_response(None, out);
        };
        self.send_reattach_response(Some(last), out);
        for frame in &again {
            frame.pieces().for_each(|piece| out.bytes.payload(piece));
        }
    }

    /// Retries a reattachment that waits for packets to be processed.
    pub(crate) fn retry_reattach(&mut self, out: &mut Outbound) {
        if matches!(self.reattach_state, ReattachState::Draining(_))
            && let ReattachState::Draining(wanted) = std::mem::take(&mut self.reattach_state)
        {
            self.reattach(wanted, out);
        }
    }

    fn send_reattach_response(&self, last_received: Option<i32>, out: &mut Outbound) {
        let response = ReattachSessionResponse {
            last_confirmed_command_id: last_received.unwrap_or(-1),
            reattached: last_received.is_some(),
        };
        let response = Packet::ReattachSessionResponse(response);
        send_packet(&response, channel::SESSION, self.version, out);
    }

    /// Detaches all sessions from the socket, and closes those that cannot be reattached. Returns whether any remain.
    pub(crate) fn detach_sessions(&mut self, out: &mut Outbound) -> bool {
        let ending = |(number, session): (&u32, &mut Session)| {
            session.channel.detach();
            (!session.can_reattach()).then_some(*number)
        };
        let ended: Vec<u32> = self.sessions.iter_mut().filter_map(ending).collect();
        for number in ended {
            self.abandon(number, out);
        }
        !self.sessions.is_empty()
    }

    /// Closes a session whose client is lost.
    fn abandon(&mut self, number: u32, out: &mut Outbound) {
        if let Some(mut session) = self.sessions.remove(&number) {
            session.forget(out);
            let id = session.id();
            out.commands
                .push(Command::Session(id, SessionCommand::Lose));
        }
    }
}

/// The type of the next frame, if its type byte has arrived.
pub(crate) fn next_kind(input: &[u8]) -> Option<Kind> {
    Kind::from_number(input.get(4)?.cast_signed())
}
