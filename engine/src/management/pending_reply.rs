// SPDX-License-Identifier: Apache-2.0
//! Replies that take several turns: long lists, explanations, and those to operations that have started a job.

use hind_model::id::{ConnectionId, SessionId};
use hind_model::json::Json;
use hind_model::time::{Instant, Now};

use super::access::conceal_findings;
use super::explain::Inquiry;
use super::operation::{Look, Outcome};
use super::request::Reply;
use super::view::ListJob;
use super::{Managed, Management, reply_waits, send_reply};
use crate::clients::Clients;
use crate::turn::Turn;

/// A reply that its client waits for. It counts as one of the client's jobs, so its later requests stay behind it.
#[derive(Debug)]
pub(super) struct PendingReply {
    pub from: ConnectionId,
    pub session: SessionId,
    pub reply: Option<Reply>,
    /// The operation may change something.
    pub is_change: bool,
    pub is_truncated: bool,
    pub content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    List(Box<dyn ListJob>),
    Inquiry(Box<Inquiry>),
    Known(Outcome),
}

impl PendingReply {
    /// When it can make progress; `None` while another job of its client runs.
    fn due(&self, clients: &Clients, now: Instant) -> Option<Instant> {
        (clients.jobs_of(self.from) == 1).then(|| match &self.content {
            Content::Inquiry(inquiry) => inquiry.waits_until().unwrap_or(now),
            Content::List(_) | Content::Known(_) => now,
        })
    }
}

impl Management {
    /// Whether a reply or an answer to another node is pending.
    #[inline]
    pub(crate) fn has_replies(&self) -> bool {
        !self.pending_replies.is_empty() || !self.questions.is_empty()
    }

    /// When [`Management::continue_replies`] can make progress.
    pub(crate) fn reply_deadline(&self, clients: &Clients, now: Instant) -> Option<Instant> {
        let replies = self
            .pending_replies
            .iter()
            .filter_map(|it| it.due(clients, now));
        replies
            .chain((!self.questions.is_empty()).then_some(now))
            .min()
    }

    /// The subsystems as attributes, lists and explanations read them.
    pub(super) fn look<'a>(&'a self, managed: &'a Managed<'a>, now: Now) -> Look<'a, ()> {
        Look {
            management: self,
            router: &managed.router,
            bridges: managed.bridges,
            sites: managed.sites,

            transactions: managed.transactions,
            store: managed.router.store,
            clients: managed.router.clients,
            now,
            at: &(),
        }
    }

    /// Continues one answer to another node and one pending reply, and sends those that are complete.
    pub(crate) fn continue_replies(&mut self, mut managed: Managed<'_>, turn: &mut Turn<'_>) {
        self.answer_question(&mut managed, turn.now);
        if !self.rates.continue_sampling(managed.router.store) {
            return;
        }
        let now = turn.now.monotonic;
        let mut all = self.pending_replies.iter();
        let ready = all.position(|it| {
            it.due(managed.router.clients, now)
                .is_some_and(|at| at <= now)
        });
        let Some(mut pending) = ready.and_then(|at| self.pending_replies.remove(at)) else {
            return;
        };
        let look = self.look(&managed, turn.now);
        let (units, outcome) = match &mut pending.content {
            Content::Known(outcome) => (0, Some(std::mem::replace(outcome, Ok(Json::Null)))),
            Content::List(list) => with_outcome(list.step(look)),
            Content::Inquiry(inquiry) => with_outcome(inquiry.step(look)),
        };
        let router = &mut managed.router;
        router.store.spend(units);
        let Some(mut outcome) = outcome else {
            return self.pending_replies.push_back(pending);
        };
        let from = pending.from;
        if let (Content::Inquiry(_), Ok(result)) = (&pending.content, &mut outcome) {
            conceal_findings(router, from, pending.session, result);
        }
        if reply_waits(router.store.gate(), pending.is_change) {
            router.store.wait_for_everything(from, turn);
        }
        // There is no reply if the client has disconnected or may not send to the reply address.
        let _ = send_reply(
            router,
            from,
            pending.session,
            pending.reply,
            (outcome, pending.is_truncated),
            turn,
        );
        router.clients.end_job(router.store, Some(from), turn);
    }
}

fn with_outcome((units, result): (u64, Option<Json>)) -> (u64, Option<Outcome>) {
    (units, result.map(Ok))
}
