// SPDX-License-Identifier: Apache-2.0
//! A target remembers what it has accepted until the sender knows, so that nothing is sent twice for want of an answer.

use std::collections::BTreeSet;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::SessionId;
use hind_model::terminus::{Resumed, Tag, TerminusAttach};

use super::termini::Terminus;
use crate::engine::{Engine, Turn};
use crate::queue::consumer::ConsumerKey;

impl Engine {
    pub(super) fn send_to_target(
        &mut self,
        link: ConsumerKey,
        session: SessionId,
        tag: Tag,
        send: Send,
        turn: &mut Turn<'_>,
    ) {
        debug_assert!(send.transaction.is_none());
        let (from, ticket) = (link.0, send.ticket);
        let admitted = match self.termini.of(link) {
            Some(_) => self.room_for_termini(),
            // Whoever has the link now was told that this has not come, and sends it again.
            None => Err(Refusal::LinkStolen),
        };
        if admitted.is_err() {
            self.abort_upload_of(from, &send, turn);
        }
        let end = admitted.and_then(|()| self.try_send(from, session, send, turn));
        if end.is_ok() {
            self.termini.accept(link, tag);
        }
        self.answer(from, ticket, end, turn);
    }
}

impl Terminus {
    /// What the sender does not name any more it has settled [AMQP 2.6.13].
    pub(super) fn resume_target(&mut self, attach: &TerminusAttach) -> Resumed {
        if !attach.is_incomplete {
            let named: BTreeSet<&Tag> = attach.unsettled.iter().map(|(tag, _)| tag).collect();
            self.accepted.retain(|tag| named.contains(tag));
        }
        Resumed::listing(self.accepted.iter().cloned(), attach.room)
    }
}
