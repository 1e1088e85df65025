// SPDX-License-Identifier: Apache-2.0
//! A new connection with the client id of a connected client. The old connection is notified and keeps the session until it has
//! closed, so that the packets it has already read still count, above all a DISCONNECT.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hind_model::command::Attach;
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::time::Instant;

use super::MqttSessions;
use crate::context::Context;
use crate::routing::Router;
use crate::turn::Turn;

/// How long a connection that is to close may take over it: its peer may have stopped to read long ago.
const TO_CLOSE: Duration = Duration::from_secs(1);
/// How long after a new connection the good-bye of the old one may be read.
const TO_BE_READ: Duration = Duration::from_millis(100);

/// A connection that waits for the session of its client.
#[derive(Debug)]
struct Claim {
    from: ConnectionId,
    session: SessionId,
    attach: Attach,
}

/// All that wait, by the connections that have the sessions.
///
/// *Invariant*: `deadlines` has one time for each connection in `on`, that of its first claim.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    on: BTreeMap<ConnectionId, (Instant, Vec<Claim>)>,
    deadlines: BTreeSet<(Instant, ConnectionId)>,
}

impl Claims {
    /// When the next of them has waited long enough.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// One more. Whether the connection is to be told: it is the first that does not let it go on.
    fn add(&mut self, holder: ConnectionId, until: Instant, claim: Claim) -> bool {
        let (_, claims) = self.on.entry(holder).or_insert_with(|| {
            self.deadlines.insert((until, holder));
            (until, Vec::new())
        });
        let is_told = claims.iter().any(|claim| claim.attach.take_over);
        let takes_over = claim.attach.take_over;
        claims.push(claim);
        takes_over && !is_told
    }

    fn take(&mut self, holder: ConnectionId) -> Vec<Claim> {
        let Some((until, claims)) = self.on.remove(&holder) else {
            return Vec::new();
        };
        self.deadlines.remove(&(until, holder));
        claims
    }
}

impl MqttSessions {
    /// A client wants its session, which another connection has: it is answered when that one has gone.
    pub(super) fn claim(
        &mut self,
        cx: &mut Context,
        holder: ConnectionId,
        from: ConnectionId,
        session: SessionId,
        attach: Attach,
        turn: &mut Turn<'_>,
    ) {
        let patience = match attach.take_over {
            true => TO_CLOSE,
            false => TO_BE_READ,
        };
        let claim = Claim {
            from,
            session,
            attach,
        };
        let until = turn.now.monotonic.after(patience);
        if self.claims.add(holder, until, claim) {
            // Behind the answer that gave it the session.
            cx.send_event(holder, Event::TakenOver, turn);
        }
    }

    /// A connection has a client session no more: the next one that wants it has it, and those after that claim it from
    /// there.
    pub(super) fn answer_claims(
        &mut self,
        router: &mut Router,
        holder: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        for claim in self.claims.take(holder) {
            self.attach(router, claim.from, claim.session, claim.attach, turn);
        }
    }

    /// Connections that were to close and have not lose their sessions all the same; who must not take over is refused.
    pub(crate) fn expire_claims(&mut self, router: &mut Router, turn: &mut Turn<'_>) {
        while let Some((at, holder)) = self.claims.deadlines.first().copied()
            && at <= turn.now.monotonic
        {
            let claims = self.claims.take(holder);
            if claims.iter().any(|claim| claim.attach.take_over) {
                self.disconnect_session(router, holder, turn);
            }
            for claim in claims {
                let Claim { from, attach, .. } = &claim;
                if has_client_session(&router.cx, holder) {
                    let refusal = Refusal::ClientIdInUse(attach.client_id.clone());
                    router
                        .cx
                        .answer(*from, Some(attach.ticket), Err(refusal), turn);
                } else {
                    self.attach(router, claim.from, claim.session, claim.attach, turn);
                }
            }
        }
    }
}

fn has_client_session(cx: &Context, connection: ConnectionId) -> bool {
    cx.client_session_of(connection).is_some()
}
