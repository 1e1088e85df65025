// SPDX-License-Identifier: Apache-2.0
//! Sessions that outlive their connection: a client with a confirmation window comes back over another one, and both ends
//! send again what the other has not received.
//!
//! The machine itself waits without a socket ([`Reattachment`]); the engine knows nothing of it.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::{Command, SessionCommand};
use hind_model::protocol::{Outbound, Reattachment};

use crate::codec::packet::session::{ReattachSession, ReattachSessionResponse};
use crate::codec::{Frame, Kind, Malformed, Packet, channel};
use crate::connection::Connection;
use crate::context::say;

/// How far the search for a session is that a client had before.
#[derive(Debug, Default)]
pub(crate) enum Search {
    /// Nobody is searched for.
    #[default]
    None,
    /// The host looks for the machine that has it.
    Elsewhere,
    /// There is no such machine, so the answer is no.
    InVain,
    /// It is here, and something it was asked for before is not done yet.
    Here(ReattachSession),
}

impl Search {
    /// Nothing is read before it is over.
    pub const fn must_wait(&self) -> bool {
        matches!(self, Self::Elsewhere | Self::Here(_))
    }
}

impl Connection {
    /// Whether the next frame asks for a session that another machine may have: the host is asked for that one, and the
    /// frame is left for it.
    pub(crate) fn looks_elsewhere(
        &mut self,
        input: &[u8],
        limit: usize,
        out: &mut Outbound,
    ) -> Result<bool, Malformed> {
        let is_new = self.sessions.is_empty() && matches!(self.search, Search::None);
        // A passive broker has no sessions, and its host does not search.
        if !is_new || self.is_served_elsewhere() || next_kind(input) != Some(Kind::ReattachSession)
        {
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
        out.succession
            .push(Reattachment::Wanted(wanted.name.into()));
        self.search = Search::Elsewhere;
        Ok(true)
    }

    /// A client wants to go on with a session.
    pub(crate) fn reattach(&mut self, wanted: ReattachSession, out: &mut Outbound) {
        self.search = Search::None;
        let mut sessions = self.sessions.iter_mut();
        let found = sessions.find(|(_, session)| *session.name == *wanted.name);
        let Some((&number, session)) = found else {
            return self.reattached(None, out);
        };
        if session.is_busy() {
            // What has arrived but is not done would be sent again, and done twice.
            self.search = Search::Here(wanted);
            return;
        }
        let last = session.channel.last_received();
        let again = session.channel.resume(wanted.last_confirmed_command_id);
        let Ok(again) = again.map(|frames| frames.cloned().collect::<Vec<_>>()) else {
            self.abandon(number, out);
            return self.reattached(None, out);
        };
        self.reattached(Some(last), out);
        for frame in &again {
            frame.pieces().for_each(|piece| out.bytes.payload(piece));
        }
    }

    /// Something was done: perhaps that was what a client waits for that has come back.
    pub(crate) fn search_on(&mut self, out: &mut Outbound) {
        if matches!(self.search, Search::Here(_))
            && let Search::Here(wanted) = std::mem::take(&mut self.search)
        {
            self.reattach(wanted, out);
        }
    }

    fn reattached(&self, last_received: Option<i32>, out: &mut Outbound) {
        let response = ReattachSessionResponse {
            last_confirmed_command_id: last_received.unwrap_or(-1),
            reattached: last_received.is_some(),
        };
        let response = Packet::ReattachSessionResponse(response);
        say(&response, channel::SESSION, self.version, out);
    }

    /// Lets go of the connection: sessions that cannot go on over another are closed. Whether any can.
    pub(crate) fn let_go(&mut self, out: &mut Outbound) -> bool {
        let ending = |(number, session): (&u32, &mut crate::session::Session)| {
            session.channel.leave();
            (!session.goes_on()).then_some(*number)
        };
        let ended: Vec<u32> = self.sessions.iter_mut().filter_map(ending).collect();
        for number in ended {
            self.abandon(number, out);
        }
        !self.sessions.is_empty()
    }

    /// Gives up a session that nobody will come back for.
    fn abandon(&mut self, number: u32, out: &mut Outbound) {
        if let Some(session) = self.sessions.remove(&number) {
            out.succession
                .push(Reattachment::Forgotten(Arc::clone(&session.name)));
            let id = session.id();
            out.commands
                .push(Command::Session(id, SessionCommand::Lose));
        }
    }
}

/// What the next frame is, if enough of it is there to tell.
pub(crate) fn next_kind(input: &[u8]) -> Option<Kind> {
    Kind::from_number(input.get(4)?.cast_signed())
}
