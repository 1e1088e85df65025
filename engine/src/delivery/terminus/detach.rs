// SPDX-License-Identifier: Apache-2.0
//! Detaches a link from its terminus, which then waits for the event in its expiry policy and for its timeout [AMQP 3.5.6].

use hind_model::id::{ConnectionId, ConsumerId, SessionId};
use hind_model::terminus::ExpiryPolicy;
use hind_model::time::Instant;

use super::Termini;
use super::source::suspend_source;
use super::termini::{Stage, Terminus};
use crate::delivery::consumer::close_consumer;
use crate::keys::ConsumerKey;
use crate::queue_operation::Purges;
use crate::routing::Router;
use crate::turn::Turn;

/// The maximum number of termini that one turn expires. If more are due, the timer fires again at once.
const PORTION: usize = 64;

impl Termini {
    /// Detaches a link and closes its consumer, but keeps its terminus. `lost` means that the client sent no detach.
    pub(crate) fn suspend(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        link: ConsumerKey,
        lost: bool,
        turn: &mut Turn<'_>,
    ) {
        let Some(mut terminus) = self.take_terminus(link) else {
            return;
        };
        if let Some(source) = &mut terminus.source {
            suspend_source(router.store, link, source, lost);
            close_consumer(router, purges, link, lost, turn);
        }
        terminus.stage = match terminus.expiry.policy {
            ExpiryPolicy::LinkDetach => expiring(&terminus, turn),
            ExpiryPolicy::SessionEnd => Stage::Detached(link.0, Some(terminus.session)),
            ExpiryPolicy::ConnectionClose => Stage::Detached(link.0, None),
        };
        self.put(terminus);
    }

    /// Ends the terminus of a closed link, if it has one.
    pub(crate) fn close_terminus(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        link: ConsumerKey,
        turn: &mut Turn<'_>,
    ) {
        if let Some(terminus) = self.take_terminus(link) {
            terminus.end(router, purges, turn);
        }
    }

    fn take_terminus(&mut self, link: ConsumerKey) -> Option<Box<Terminus>> {
        self.take(self.of(link)?)
    }

    /// Detaches the links of a session, or of the whole connection if `session` is `None`, and starts the timeouts that
    /// waited for its end. Call it before its consumers are closed.
    pub(crate) fn leave_termini(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        from: ConnectionId,
        session: Option<SessionId>,
        lost: bool,
        turn: &mut Turn<'_>,
    ) {
        let link = |number| Stage::Attached((from, ConsumerId(number)));
        let attached = self.within(link(0)..=link(u64::MAX));
        let attached = attached.filter(|(_, it)| session.is_none_or(|id| id == it.session));
        for stage in Vec::from_iter(attached.map(|(_, it)| it.stage)) {
            if let Stage::Attached(link) = stage {
                self.suspend(router, purges, link, lost, turn);
            }
        }
        let last = session.or(Some(SessionId(u64::MAX)));
        let stages = Stage::Detached(from, session)..=Stage::Detached(from, last);
        for place in Vec::from_iter(self.within(stages).map(|(place, _)| place)) {
            if let Some(mut terminus) = self.take(place) {
                terminus.stage = expiring(&terminus, turn);
                self.put(terminus);
            }
        }
    }

    /// Ends the termini that have timed out.
    pub(crate) fn expire_termini(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        turn: &mut Turn<'_>,
    ) {
        let stages = Stage::Expiring(Instant::from_nanos(0))..=Stage::Expiring(turn.now.monotonic);
        let due = self.within(stages).take(PORTION);
        for place in Vec::from_iter(due.map(|(place, _)| place)) {
            if let Some(terminus) = self.take(place) {
                terminus.end(router, purges, turn);
            }
        }
    }
}

impl Terminus {
    pub(super) fn end(self, router: &mut Router<'_>, purges: &mut Purges, turn: &mut Turn<'_>) {
        if let Some(source) = self.source {
            source.end(router, purges, turn);
        }
    }
}

fn expiring(terminus: &Terminus, turn: &Turn<'_>) -> Stage {
    Stage::Expiring(turn.now.monotonic.after(terminus.expiry.timeout))
}
