// SPDX-License-Identifier: Apache-2.0
//! Session reattachment: a client with a confirmation window continues its sessions over a new connection, and both ends resend
//! what the other has not received.
//!
//! The state machine waits without a socket (see [`Reattachment`]). The engine does not notice the interruption.
//!
//! The new socket gets the whole connection. So with security it must have proved the identity of all its sessions. The name under
//! which the host knows a session includes that identity, and any other client finds nothing.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::{Command, SessionCommand};
use hind_model::protocol::{Outbound, Reattachment};
use hind_model::security::user::Identity;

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

/// What a connection must have proved to reattach a session.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Owner(
    /// The user and roles. Empty for a login without credentials, for which the host compares the certificates.
    String,
);

impl Owner {
    pub fn of(identity: &Identity) -> Self {
        Self(format!(
            "{:?}",
            (&identity.user, &identity.roles, identity.is_member)
        ))
    }

    /// The name of a session for the host. The length keeps a session's name from passing for a part of the identity.
    fn name_of(&self, session: &str) -> Arc<str> {
        format!("{}:{}{session}", self.0.len(), self.0).into()
    }
}

/// Who may reattach the sessions of a connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Ownership {
    /// It has had no session yet.
    NoSession,
    /// Any client that knows a name: there is no security.
    Anyone,
    Of(Owner),
    /// No client: one before 2.57 cannot prove a password first, and no client can prove two identities.
    Nobody,
}

impl Ownership {
    /// The name of a session for the host; `None` if it cannot be reattached.
    fn name_of(&self, session: &str) -> Option<Arc<str>> {
        match self {
            Self::Anyone => Some(session.into()),
            Self::Of(owner) => Some(owner.name_of(session)),
            Self::NoSession | Self::Nobody => None,
        }
    }
}

impl ReattachState {
    /// Whether reading from the socket must pause.
    pub const fn must_wait(&self) -> bool {
        matches!(self, Self::Searching | Self::Draining(_))
    }
}

impl Connection {
    /// The sessions that this connection may reattach.
    fn claim(&self) -> Ownership {
        match self.before_login.guards_sessions {
            true => Ownership::Of(self.proved.clone().unwrap_or_default()),
            false => Ownership::Anyone,
        }
    }

    /// Lets the client reattach a new session, if it can prove the identity of all its sessions. Returns the session's name for
    /// the host.
    pub(crate) fn offer_reattachment(
        &mut self,
        name: &str,
        identity: &Identity,
        out: &mut Outbound,
    ) -> Option<Arc<str>> {
        let is_provable = match &self.proved {
            _ if !self.before_login.guards_sessions => true,
            Some(proved) => *proved == Owner::of(identity),
            None => self.is_anonymous_login,
        };
        let claim = self.claim();
        if is_provable && [&Ownership::NoSession, &claim].contains(&&self.ownership) {
            self.ownership = claim;
        } else if std::mem::replace(&mut self.ownership, Ownership::Nobody) != Ownership::Nobody {
            self.sessions.values_mut().for_each(|it| it.forget(out));
        }
        let name = self.ownership.name_of(name)?;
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
        let name = self.claim().name_of(&wanted.name);
        out.succession.extend(name.map(Reattachment::Wanted));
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
