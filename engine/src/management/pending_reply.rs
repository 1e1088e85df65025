// SPDX-License-Identifier: Apache-2.0
//! Replies that take several turns: long lists, and those to operations that have started a job.

use hind_model::id::{ConnectionId, SessionId};

use super::operation::{Look, Outcome};
use super::request::Reply;
use super::view::ListJob;
use super::{Management, reply_waits, send_reply};
use crate::bridge::Bridges;
use crate::context::Context;
use crate::routing::Router;
use crate::turn::Turn;

/// A reply that its client waits for. It counts as one of the client's jobs, so its later requests stay behind it.
#[derive(Debug)]
pub(super) struct PendingReply {
    pub from: ConnectionId,
    pub session: SessionId,
    pub reply: Option<Reply>,
    /// The operation may change something.
    pub is_change: bool,
    pub content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    List(Box<dyn ListJob>),
    Known(Outcome),
}

impl PendingReply {
    fn is_ready(&self, cx: &Context) -> bool {
        cx.jobs_of(self.from) == 1
    }
}

impl Management {
    /// Whether a pending reply can make progress.
    pub(crate) fn can_reply(&self, cx: &Context) -> bool {
        self.pending_replies.iter().any(|it| it.is_ready(cx))
    }

    /// Continues one pending reply, and sends it if it is complete.
    pub(crate) fn continue_replies(
        &mut self,
        router: &mut Router<'_>,
        bridges: &Bridges,
        turn: &mut Turn<'_>,
    ) {
        let mut all = self.pending_replies.iter();
        let ready = all.position(|it| it.is_ready(router.cx));
        let Some(mut pending) = ready.and_then(|at| self.pending_replies.remove(at)) else {
            return;
        };
        let outcome = match pending.content {
            Content::Known(outcome) => outcome,
            Content::List(mut list) => {
                let look = Look {
                    management: self,
                    router,
                    bridges,
                    cx: router.cx,
                    now: turn.now,
                    at: &(),
                };
                let (units, result) = list.step(look);
                router.cx.spend(units);
                let Some(result) = result else {
                    pending.content = Content::List(list);
                    return self.pending_replies.push_back(pending);
                };
                Ok(result)
            }
        };
        let from = pending.from;
        if reply_waits(&router.cx.gate, pending.is_change) {
            router.cx.wait_for_everything(from, turn);
        }
        // There is no reply if the client has disconnected or may not send to the reply address.
        let _ = send_reply(router, from, pending.session, pending.reply, outcome, turn);
        router.cx.end_job(Some(from), turn);
    }
}
