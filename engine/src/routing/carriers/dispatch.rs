// SPDX-License-Identifier: Apache-2.0
//! Decides, before each round of dispatch from a collecting queue, which link gets how many of its next messages.

use std::cmp::Reverse;
use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::time::Instant;
use smallvec::SmallVec;

use super::cover::Cover;
use super::{
    ATTACH_TIMEOUT, CLAIM_TIMEOUT, Carriers, InFlight, Link, MESSAGES_MAX, REVIEW, STALL_TIMEOUT,
    has_copy, remove_copy,
};
use crate::clients::Clients;
use crate::keys::ConsumerKey;
use crate::queue::dispatch::{Dispatched, RoundLimits};
use crate::queue::{Entry, Place, Queue};
use crate::store::Store;
use crate::turn::Turn;

/// The most messages that one round examines.
const ROUND_MAX: usize = 128;
/// The most messages of a mirror's other site that it passes before those.
const SCAN_MAX: usize = 4_096;

/// What becomes of a queue's next message.
#[derive(Clone, Copy, Debug)]
enum Verdict {
    Send(ConsumerKey),
    /// The queue waits, perhaps for this link's acknowledgement of the message.
    Wait(Option<ConsumerKey>),
    /// The message waits for a node that is away, and later ones pass it.
    Hold,
    /// Another link has carried it.
    Remove,
}

/// The next message for a link.
#[derive(Debug)]
enum Head {
    Message(Entry),
    /// The search goes on in the next round.
    Unknown,
}

/// The link that gets the messages of a round, and their number.
type Grant = Option<(ConsumerKey, usize)>;

impl Link {
    /// The lowest goes first. The order does not depend on who has connected first, so that after a restart of this broker the
    /// unacknowledged messages go to the same node again.
    fn rank(&self) -> (Option<Instant>, QueueId, &str, Reverse<Instant>) {
        (self.demoted, self.queue, &self.node, Reverse(self.opened))
    }

    fn is_stalled(&self, now: Instant) -> bool {
        self.awaited
            .is_some_and(|it| it.after(STALL_TIMEOUT) <= now)
    }
}

impl Carriers {
    /// [`Store::dispatch`], for any queue.
    #[inline]
    pub fn dispatch(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        queue: QueueId,
        limits: RoundLimits,
        turn: &mut Turn<'_>,
    ) -> Option<Dispatched> {
        match self.links.is_empty() || self.links_on(queue).next().is_none() {
            true => store.dispatch(queue, limits, turn),
            false => self.dispatch_to_links(store, clients, queue, limits, turn),
        }
    }

    #[inline(never)]
    fn dispatch_to_links(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        queue: QueueId,
        mut limits: RoundLimits,
        turn: &mut Turn<'_>,
    ) -> Option<Dispatched> {
        let now = turn.now.monotonic;
        let mut left_out = SmallVec::<[ConsumerKey; 4]>::new();
        if self.must_choose(store, clients, queue, now) {
            let grant = self.grant(store, clients, queue, limits, turn);
            let path = self.paths.get(&queue)?;
            left_out.extend(
                path.links
                    .iter()
                    .copied()
                    .filter(|key| grant.is_none_or(|it| it.0 != *key)),
            );
            if let Some((key, count)) = grant {
                limits.deliveries = count;
                self.serve(store, queue, key);
            }
        }
        let before = turn.events.len();
        set_stalled(store, queue, &left_out, true);
        let dispatched = store.dispatch(queue, limits, turn);
        set_stalled(store, queue, &left_out, false);
        // The link has run out of credit within its grant, and the others wait for it.
        if !left_out.is_empty() && has_waiting(store.queue(queue)?) {
            self.wait(queue, None, now);
        }
        self.claim(store, clients, queue, &mut turn.events[before..], now);
        dispatched
    }

    /// Notes the link that gets a queue's messages. A group would wait for a link that gets no more of them.
    fn serve(&mut self, store: &mut Store, id: QueueId, key: ConsumerKey) {
        if let Some((path, queue)) = self.paths.get_mut(&id).zip(store.queue_mut(id))
            && path.served.replace(key) != Some(key)
            && path.links.len() > 1
        {
            queue.reset_groups();
        }
    }

    /// Where dispatch to a link begins. It passes the messages that this site leaves to the other site of its mirror, and then also
    /// takes those that were read ahead from pages.
    fn head(&mut self, store: &mut Store, id: QueueId, key: ConsumerKey) -> Option<Head> {
        let queue = store.queue(id)?;
        if queue.consumers().get(&key)?.standby.is_none() && queue.cursor().ahead.is_empty() {
            return queue.ready_after(None).cloned().map(Head::Message);
        }
        self.serve(store, id, key);
        let mut budget = SCAN_MAX;
        let entry = store.queue_mut(id)?.peek(key, &mut budget).cloned();
        store.spend_each(SCAN_MAX - budget);
        entry
            .map(Head::Message)
            .or((budget == 0).then_some(Head::Unknown))
    }

    /// The links of a queue whose nodes know their cluster.
    fn ready_links(&self, queue: QueueId) -> impl Iterator<Item = (ConsumerKey, &Link)> {
        self.links_on(queue)
            .filter(|(key, _)| self.nodes.get(&key.0).is_some_and(|it| it.reach.is_ready))
    }

    fn first_link(&self, queue: QueueId) -> Option<ConsumerKey> {
        Some(
            self.ready_links(queue)
                .min_by_key(|(_, it)| Link::rank(it))?
                .0,
        )
    }

    /// Whether the queue has a message to deliver, and its consumers are links of one cluster. Any others compete as usual.
    fn must_choose(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        id: QueueId,
        now: Instant,
    ) -> bool {
        let count = self.links_on(id).count();
        let queue = store
            .queue(id)
            .filter(|it| it.consumers().len() == count && (count == 1 || !it.options().exclusive));
        if !queue.is_some_and(has_waiting) {
            return false;
        }
        let Some(first) = self.first_link(id) else {
            return true;
        };
        match self.head(store, id, first) {
            Some(Head::Message(next)) if count > 1 => {
                let cover = self.cover(store, clients, first, &next.message, now);
                self.ready_links(id).all(|(_, it)| {
                    it.node == self.links[&first].node || cover.nodes.contains(&it.node)
                })
            }
            head => head.is_some(),
        }
    }

    /// Examines the next messages, until one must wait or is for another link.
    fn grant(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        queue: QueueId,
        limits: RoundLimits,
        turn: &mut Turn<'_>,
    ) -> Grant {
        let now = turn.now.monotonic;
        let Some(first) = self.first_link(queue) else {
            self.wait(queue, None, now);
            return None;
        };
        let Head::Message(head) = self.head(store, queue, first)? else {
            store.mark_dirty(queue);
            return None;
        };
        let (mut grant, mut next) = (Grant::None, Some(head));
        for _ in 0..ROUND_MAX.min(limits.deliveries) {
            let Some(entry) = next.take() else {
                break;
            };
            let (of, message) = (store.queue(queue)?, &entry.message);
            // Only the link's scan knows what follows a message that was read ahead from a page.
            if entry.place == Place::Ready {
                next = of
                    .ready_after(Some((message.priority, message.id)))
                    .cloned();
            }
            let standby = &of.consumers().get(&first)?.standby;
            let is_passed = standby.as_ref().is_some_and(|it| it.includes(message));
            store.spend(1);
            if is_passed {
                continue;
            }
            match (self.verdict(store, clients, first, &entry, now), &mut grant) {
                (Verdict::Send(key), Some((to, count))) if key == *to => *count += 1,
                (Verdict::Send(key), None) => {
                    let consumer = store.queue(queue)?.consumers().get(&key)?;
                    if !consumer.can_receive() || consumer.unsettled.len() >= limits.unsettled {
                        if self.links_on(queue).nth(1).is_some() {
                            self.wait(queue, Some(key), now);
                        }
                        return None;
                    }
                    grant = Some((key, 1));
                }
                (Verdict::Send(_), Some(_)) => return grant,
                (Verdict::Wait(awaited), _) => {
                    self.wait(queue, awaited, now);
                    return grant;
                }
                (Verdict::Hold, _) => {
                    store.queue_mut(queue)?.hold(entry.message.id);
                    self.paths.get_mut(&queue)?.held.push(entry.message.id);
                    self.wait(queue, None, now);
                }
                (Verdict::Remove, _) => _ = remove_copy(store, queue, &entry.message, None, turn),
            }
        }
        if grant.is_none() {
            store.mark_dirty(queue);
        }
        grant
    }

    /// Schedules the review of a queue, and demotes a link for which it has waited too long.
    fn wait(&mut self, queue: QueueId, awaited: Option<ConsumerKey>, now: Instant) {
        if let Some(link) = awaited.and_then(|it| self.links.get_mut(&it)) {
            link.awaited.get_or_insert(now);
            if link.is_stalled(now) {
                link.demoted = Some(now);
            }
        }
        if self
            .paths
            .get_mut(&queue)
            .is_some_and(|it| !std::mem::replace(&mut it.has_review, true))
        {
            self.reviews.insert((now.after(REVIEW), queue));
        }
    }

    /// `key` is the first link of the entry's queue.
    fn verdict(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        key: ConsumerKey,
        entry: &Entry,
        now: Instant,
    ) -> Verdict {
        let (queue, id) = (self.links[&key].queue, entry.message.id);
        if self.carried.remove(&(id, queue)) {
            return Verdict::Remove;
        }
        if let Some(verdict) = self.follow_claims(store, key, id, now) {
            return verdict;
        }
        let cover = self.cover(store, clients, key, &entry.message, now);
        if self.expects_link(key, &cover, now) {
            return Verdict::Wait(None);
        }
        // Messages that took turns among the nodes would lose their order.
        for other in &cover.queues {
            if let Some(rival) = self.first_link(*other)
                && self.links[&rival].rank() < self.links[&key].rank()
                && has_copy(store, *other, id, entry.paged)
                && self
                    .cover(store, clients, rival, &entry.message, now)
                    .queues
                    .contains(&queue)
            {
                return Verdict::Wait(Some(rival));
            }
        }
        Verdict::Send(key)
    }

    /// The verdict on a message that a node of the link's cluster may have stored already.
    fn follow_claims(
        &self,
        store: &Store,
        key: ConsumerKey,
        id: MessageId,
        now: Instant,
    ) -> Option<Verdict> {
        let link = &self.links[&key];
        if self
            .claims
            .get(&(id, link.queue))
            .is_some_and(|it| it.node == link.node)
        {
            return Some(Verdict::Send(key));
        }
        let mut claims = self
            .claims
            .range((id, QueueId(0))..=(id, QueueId(u64::MAX)));
        let (&(_, queue), claim) = claims.find(|((_, queue), it)| {
            (it.cover.queues.contains(&link.queue)
                || *queue == link.queue && it.cover.nodes.contains(&link.node))
                && now < it.since.after(CLAIM_TIMEOUT)
                && has_copy(store, *queue, id, it.paged)
        })?;
        let carrier = self
            .ready_links(queue)
            .filter(|(_, it)| it.node == claim.node)
            .max_by_key(|it| it.1.opened);
        match carrier {
            Some((_, it)) if it.is_stalled(now) && it.demoted.is_some() => Some(Verdict::Hold),
            Some((key, _)) if queue == link.queue => Some(Verdict::Send(key)),
            Some((key, _)) => Some(Verdict::Wait(Some(key))),
            None if self.has_given_up(&claim.node, queue, now) => None,
            None if claim.node == link.node => Some(Verdict::Wait(None)),
            None => Some(Verdict::Hold),
        }
    }

    /// Whether a node is connected, and no longer wants a link to this queue.
    fn has_given_up(&self, node: &str, queue: QueueId, now: Instant) -> bool {
        let is_past = |it: Instant| it.after(ATTACH_TIMEOUT) <= now;
        self.connected(node)
            .is_some_and(|it| it.reach.is_ready && is_past(it.since))
            && self
                .paths
                .get(&queue)
                .and_then(|it| it.left)
                .is_none_or(is_past)
    }

    /// Whether a link is new, and another node is about to attach one that may go first.
    fn expects_link(&self, key: ConsumerKey, cover: &Cover, now: Instant) -> bool {
        let link = &self.links[&key];
        let has_link = |node: &Arc<str>| {
            let queues = cover.queues.iter().chain([&link.queue]);
            queues
                .flat_map(|it| self.links_on(*it))
                .any(|(_, it)| it.node == *node)
        };
        let is_expected = |node: &Arc<str>| match self.connected(node) {
            Some(it) => now < it.since.max(link.opened).after(ATTACH_TIMEOUT) && !has_link(node),
            None => {
                !self.departed.contains_key(node)
                    || self
                        .first_stated
                        .is_some_and(|it| now < it.after(STALL_TIMEOUT))
            }
        };
        let mut members = self.nodes[&key.0].reach.members.iter();
        now < link.opened.after(STALL_TIMEOUT)
            && members.any(|it| it.pulls && cover.nodes.contains(&it.node) && is_expected(&it.node))
    }

    /// Claims and marks the deliveries of a round.
    fn claim(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        queue: QueueId,
        events: &mut [(ConnectionId, Event)],
        now: Instant,
    ) {
        for (to, event) in events {
            let Event::Deliver(delivery) = event else {
                continue;
            };
            let (key, id) = ((*to, delivery.consumer), delivery.message.id);
            let Some(node) = self.links.get(&key).map(|it| Arc::clone(&it.node)) else {
                continue;
            };
            let cover = self.cover(store, clients, key, &delivery.message, now);
            cover.mark(store, &mut delivery.message);
            // A node ignores a repetition, so its first claim counts.
            let is_repeated = self
                .claims
                .get(&(id, queue))
                .is_some_and(|it| it.node == node);
            if is_repeated || cover.nodes.is_empty() && cover.queues.is_empty() {
                continue;
            }
            let paged = store.queue(queue).and_then(|it| it.entry(id)?.paged);
            self.claims.insert(
                (id, queue),
                InFlight {
                    node,
                    cover,
                    paged,
                    since: now,
                },
            );
            // A message that has expired or was purged leaves its claim behind.
            let is_over = |(&(id, queue), it): (&(MessageId, QueueId), &InFlight)| {
                !has_copy(store, queue, id, it.paged)
            };
            if self.claims.len() > MESSAGES_MAX
                || self.claims.first_key_value().is_some_and(is_over)
            {
                self.claims.pop_first();
            }
        }
    }
}

fn has_waiting(queue: &Queue) -> bool {
    queue.ready_len() > 0 || !queue.cursor().ahead.is_empty()
}

fn set_stalled(store: &mut Store, queue: QueueId, keys: &[ConsumerKey], is_stalled: bool) {
    for key in keys {
        if let Some(queue) = store.queue_mut(queue)
            && let Some(consumer) = queue.consumer_mut(*key)
        {
            consumer.stalled = is_stalled;
            queue.consumer_changed(*key);
        }
    }
}
