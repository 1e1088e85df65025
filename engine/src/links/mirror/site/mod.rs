// SPDX-License-Identifier: Apache-2.0
//! The two sites of a mirror agree on which of them is behind, and which acts on each message.
//!
//! ```text
//! source                                    target
//! Greeting: your last checkpoint was N  ─▶  is it behind?
//! is it behind?                         ◀─  Checked: yours was M
//! Informed                              ─▶  stores whether the source's deletions count
//! sends its events                      ◀─  Informed
//! ```
//!
//! From then on each end sends its [status](crate::store::mirrors::status) when that changes. A site stops acting on messages at once,
//! and begins only when the other site has confirmed its [claim](crate::store::mirrors::status::SiteClaim).

pub(crate) mod completeness;
mod demand;
mod exchange;
mod flush;
mod loss;
pub(crate) mod standby;
pub(crate) mod switch;

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ConnectionId, MessageId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::mirror::Dialect;
use hind_model::time::Instant;

use super::log;
use crate::journal::Level;
use crate::journal::record::Standing;
use crate::notice::site::MirrorNotice;
use crate::routing::Router;
use crate::store::Store;
use crate::store::mirrors::status::{DECLINED, HandshakeStage, SiteStatus};
use crate::turn::Turn;
use demand::review_demand;
use exchange::{Review, StatusExchange, StatusLink, send_status};
use loss::replace_peer;

/// The time between two checkpoints under traffic, and between two looks at unfinished work.
const TICK: Duration = Duration::from_millis(200);
/// The time between two looks at the takers of linked queues.
const SLOW_TICK: Duration = Duration::from_secs(1);

/// The exchanges with other sites, by their node ids.
#[derive(Debug, Default)]
pub(super) struct StatusExchanges {
    all: OrderedMap<Arc<str>, StatusExchange>,
    /// The peers whose new status awaits a review.
    heard: OrderedSet<Arc<str>>,
    last_tick: Option<Instant>,
    /// The last id after the latest review. A later one shows traffic.
    last_id: MessageId,
    has_traffic: bool,
    is_waiting: bool,
    /// An exchange waits until the store may have format level 5.
    awaits_level: bool,
    linked_queues: Vec<u64>,
}

impl StatusExchanges {
    /// Begins an exchange on the link of one of this broker's mirrors, which was last attached to `former`.
    pub fn attached(
        &mut self,
        store: &mut Store,
        index: usize,
        former: Option<&Arc<str>>,
        turn: &mut Turn<'_>,
    ) {
        let source = &store.mirrors().sources[index];
        let (queue, dialect) = (source.queue, source.dialect);
        let Some((connection, node)) = source.connection.zip(source.target.clone()) else {
            return;
        };
        self.closed(store, connection);
        store.mirrors_mut().sources[index].has_addenda =
            dialect == Dialect::Level5 && store.peer_site(&node).is_some();
        if dialect < Dialect::Level5 {
            return store.forget_peer_site(&node, turn);
        }
        let mut link = StatusLink::default();
        if turn.storage.allows(Level::FIFTH) {
            store.suspend_queues(&[queue]);
            link.suspended = Some(queue);
            if let Some(former) = former.filter(|it| {
                **it != node
                    && (store.standing(it).is_some_and(|it| it != Standing::Copy)
                        || store.peer_site(it).is_some_and(|it| it.is_dual))
            }) {
                replace_peer(store, former, &node, turn);
                for stale in Vec::from_iter(
                    self.all
                        .get(former)
                        .into_iter()
                        .flat_map(|it| it.links.keys().copied()),
                ) {
                    self.closed(store, stale);
                }
                self.all
                    .get_mut(&node)
                    .into_iter()
                    .for_each(StatusExchange::withdraw_confirmation);
            }
        }
        self.all
            .entry(node)
            .or_default()
            .links
            .insert(connection, link);
        store.mirrors_mut().has_news = true;
    }

    /// Takes the status of the other end of a link. `may_exchange`: the link's user may pause this broker and make it a standby.
    pub fn received(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        node: &Arc<str>,
        status: &[u8],
        may_exchange: bool,
        turn: &mut Turn<'_>,
    ) {
        let status = SiteStatus::decode(status);
        let is_greeting = status
            .as_ref()
            .is_some_and(|it| it.stage == HandshakeStage::Greeting);
        if is_greeting || !may_exchange {
            self.closed(router.store, from);
        }
        if !may_exchange {
            log(node, MirrorNotice::NotMet, turn);
            return send_status(router, from, DECLINED.into(), turn);
        }
        if is_greeting {
            self.all
                .entry(Arc::clone(node))
                .or_default()
                .links
                .insert(from, StatusLink::default());
        }
        let Some(link) = self
            .all
            .get_mut(node)
            .and_then(|it| it.links.get_mut(&from))
        else {
            return;
        };
        if status.is_none() {
            router
                .store
                .resume_queues(Vec::from_iter(link.suspended.take()));
            router
                .store
                .mirrors_mut()
                .sources
                .iter_mut()
                .filter(|it| it.connection == Some(from))
                .for_each(|it| it.has_addenda = false);
        } else if !turn.storage.allows(Level::FIFTH) {
            // The exchange follows when this broker's backup has been upgraded.
            send_status(router, from, DECLINED.into(), turn);
        }
        link.heard = status.map(Arc::new);
        // A checkpoint makes the other peers answer, which shows that the new one has not replaced them.
        self.has_traffic |= is_greeting;
        self.heard.insert(Arc::clone(node));
    }

    /// Forgets a connection.
    pub fn closed(&mut self, store: &mut Store, connection: ConnectionId) {
        for exchange in self.all.values_mut() {
            if let Some(link) = exchange.links.remove(&connection) {
                store.resume_queues(Vec::from_iter(link.suspended));
                store.mirrors_mut().has_news = true;
            }
        }
    }

    /// Makes a checkpoint with each connected site in this turn.
    pub fn make_checkpoint(&mut self) {
        (self.has_traffic, self.last_tick) = (true, None);
    }

    /// When [`StatusExchanges::advance`] has work.
    pub fn deadline(&self, store: &Store, now: Instant) -> Option<Instant> {
        match store.mirrors().has_news
            || !self.heard.is_empty()
            || store.mirrors().following.is_some()
        {
            true => Some(now),
            false => self.next_tick(store, now),
        }
    }

    fn next_tick(&self, store: &Store, now: Instant) -> Option<Instant> {
        let pause = match !self.all.is_empty()
            && (self.is_waiting || self.has_traffic || store.last_id() != self.last_id)
        {
            _ if self.awaits_level => return None,
            true => TICK,
            false if !store.mirrors().linked.is_empty() && store.peer_sites().next().is_some() => {
                SLOW_TICK
            }
            false => return None,
        };
        Some(self.last_tick.map_or(now, |it| it.after(pause)))
    }

    pub fn advance(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        standby::follow(router, turn.now);
        let has_waited =
            std::mem::replace(&mut self.awaits_level, !turn.storage.allows(Level::FIFTH));
        let is_tick = self
            .next_tick(router.store, now)
            .is_some_and(|it| it <= now);
        let has_news = std::mem::take(&mut router.store.mirrors_mut().has_news);
        let heard = std::mem::take(&mut self.heard);
        let is_for_all = has_news || is_tick || has_waited;
        if !self.awaits_level && (is_for_all || !heard.is_empty()) {
            self.review(router, (!is_for_all).then_some(&heard), is_tick, turn);
        }
        if has_news {
            self.all.retain(|_, it| !it.links.is_empty());
        }
    }

    /// Reviews the exchanges with these peers, or all.
    fn review(
        &mut self,
        router: &mut Router<'_>,
        only: Option<&OrderedSet<Arc<str>>>,
        is_tick: bool,
        turn: &mut Turn<'_>,
    ) {
        self.has_traffic |= router.store.last_id() != self.last_id;
        if is_tick {
            self.last_tick = Some(turn.now.monotonic);
        }
        let has_traffic = is_tick && std::mem::take(&mut self.has_traffic);
        if only.is_none() && router.store.peer_sites().next().is_some() {
            self.linked_queues = review_demand(router, turn.now.monotonic);
        }
        let review = Review {
            is_tick,
            has_traffic,
            linked_queues: &self.linked_queues,
        };
        // The next tick applies what the statuses say of linked queues.
        self.is_waiting =
            self.is_waiting && only.is_some() || !is_tick && !self.linked_queues.is_empty();
        for (node, exchange) in self
            .all
            .iter_mut()
            .filter(|it| only.is_none_or(|only| only.contains(it.0)))
        {
            self.is_waiting |= exchange.review(router, node, review, turn);
        }
        self.last_id = router.store.last_id();
        standby::follow(router, turn.now);
    }
}
