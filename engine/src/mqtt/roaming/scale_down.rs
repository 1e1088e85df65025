// SPDX-License-Identifier: Apache-2.0
//! Hands all MQTT sessions to the target of a scale-down.

use std::ops::Bound;
use std::sync::Arc;

use hind_model::time::Instant;

use super::Roaming;
use super::control::Control;
use super::exchange::Exchange;
use super::offer::{self, can_move};
use crate::cluster::member::GRACE;
use crate::routing::Router;
use crate::turn::Turn;

/// The most sessions that move at a time.
const WINDOW: usize = 256;

/// Two passes over the sessions. The first moves them. That needs the target's answers, which a node that has restarted or a
/// backup does not get, because it accepts no connections. The second sends the remaining sessions without waiting, and
/// leaves their messages to the scale-down.
#[derive(Debug)]
pub(crate) struct SessionHandOver {
    /// The last client id of this pass.
    after: Option<Arc<str>>,
    /// The client ids that are waited for; `None` in the second pass.
    moving: Option<Vec<Arc<str>>>,
    /// When a session or a message last moved.
    pub progress_at: Instant,
    /// The messages on retired queues at the last look.
    waiting: u64,
}

impl SessionHandOver {
    pub fn begin(roaming: &mut Roaming, now: Instant) -> Self {
        roaming.is_leaving = true;
        Self {
            after: None,
            moving: Some(roaming.clients.keys().cloned().collect()),
            progress_at: now,
            waiting: 0,
        }
    }

    /// Takes the next step, and returns whether all sessions are dealt with.
    pub fn proceed(
        &mut self,
        roaming: &mut Roaming,
        router: &mut Router<'_>,
        target: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let mut exchange = Exchange::new(router, target, turn);
        if self.moving.is_some() {
            if self.move_sessions(roaming, target, &mut exchange) {
                return false;
            }
            (self.moving, self.after) = (None, None);
            for client_id in Vec::from_iter(roaming.clients.keys().cloned()) {
                exchange.client_id = client_id;
                roaming
                    .wake(&exchange.client_id, exchange.now())
                    .abandon(&mut exchange);
            }
        }
        self.send_sessions(target, &mut exchange) && exchange.router.store.staging().is_empty()
    }

    /// Makes the exchange one for the next session; `None` after the last.
    fn advance(after: &mut Option<Arc<str>>, exchange: &mut Exchange<'_, '_>) -> Option<()> {
        let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let next = exchange
            .router
            .store
            .client_sessions()
            .by_client_from(from)
            .next()?;
        exchange.client_id = after.insert(next.client_id.clone()).clone();
        exchange.router.store.spend(super::STEP);
        Some(())
    }

    /// Returns whether the first pass goes on.
    fn move_sessions(
        &mut self,
        roaming: &mut Roaming,
        target: &Arc<str>,
        exchange: &mut Exchange<'_, '_>,
    ) -> bool {
        let (now, moving) = (exchange.now(), self.moving.get_or_insert_default());
        let before = moving.len();
        moving.retain(|id| roaming.clients.get(id).is_some_and(|it| it.is_busy()));
        let state = exchange.router.store.state();
        let retired = exchange.router.cluster.mqtt.retired.keys();
        let waiting = retired.map(|id| state.message_count(*id)).sum();
        if std::mem::replace(&mut self.waiting, waiting) > waiting || moving.len() < before {
            self.progress_at = now;
        }
        // A member's bridge subscribes to the bindings with a queue that is named after its node.
        let mut feeds = exchange
            .router
            .cluster
            .feeds
            .iter()
            .filter_map(|it| exchange.queue(it.queue));
        let can_answer = feeds.any(|it| it.name().ends_with(&**target));
        if !can_answer || !exchange.is_enabled() || now.since(self.progress_at) >= 2 * GRACE {
            return false;
        }
        while moving.len() < WINDOW && Self::advance(&mut self.after, exchange).is_some() {
            roaming
                .wake(&exchange.client_id, now)
                .claim(Some(target.clone()), None, u64::MAX, now);
            moving.push(exchange.client_id.clone());
            if exchange.router.store.is_exhausted() {
                break;
            }
        }
        !moving.is_empty()
    }

    /// Returns whether the second pass is over.
    fn send_sessions(&mut self, target: &Arc<str>, exchange: &mut Exchange<'_, '_>) -> bool {
        if !exchange.is_enabled() || exchange.is_lost(target) {
            return true;
        }
        while Self::advance(&mut self.after, exchange).is_some() {
            let (state, time) = (exchange.router.store.state(), exchange.cluster_time());
            if let Some(session) = exchange
                .session()
                .filter(|it| can_move(state, it, exchange.turn.now.monotonic))
            {
                exchange.send(target, time, Control::Offer(offer::records(state, session)));
                exchange.send(
                    target,
                    time,
                    Control::End {
                        is_discarded: false,
                    },
                );
            }
            self.progress_at = exchange.now();
            if exchange.router.store.is_exhausted() {
                return false;
            }
        }
        true
    }
}
