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

/// How long a connection that is taken over has to close. Its peer may have stopped reading long ago.
const TO_CLOSE: Duration = Duration::from_secs(1);
/// How long a CONNECT that may not take over waits for a DISCONNECT of the old connection to be read.
const TO_BE_READ: Duration = Duration::from_millis(100);

/// A CONNECT that waits until another connection releases its session.
#[derive(Debug)]
struct Claim {
    from: ConnectionId,
    session: SessionId,
    attach: Attach,
}

/// The waiting CONNECTs, by the connection that holds their session.
///
/// *Invariant*: `deadlines` has one time for each connection in `by_holder`, that of its first waiting CONNECT.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    on: BTreeMap<ConnectionId, (Instant, Vec<Claim>)>,
    deadlines: BTreeSet<(Instant, ConnectionId)>,
}

impl Claims {
    /// When the next wait times out.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Adds a CONNECT. Returns whether the holder must be notified: this is the first one that takes its session over.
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
    /// Defers a CONNECT until `holder` has released the session.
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
            // Ordered after the reply that gave the holder its session.
            cx.send_event(holder, Event::TakenOver, turn);
        }
    }

    /// Retries the CONNECTs that waited for `holder`. The first gets the session, and the others then wait for that
    /// one.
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

    /// Handles timeouts. The holder loses its session if a CONNECT may take it over; otherwise the CONNECTs are
    /// refused.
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
