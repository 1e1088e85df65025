// SPDX-License-Identifier: Apache-2.0
//! Chooses the next consumer and its next message: higher consumer priority first, round robin among equals.

use std::sync::Arc;

use hind_model::event::{Delivery, Event};
use hind_model::id::{ClientSessionId, ConnectionId, MessageId};
use hind_model::time::Now;

use super::Queue;
use super::consumer::Consumer;
use super::depage_limit::Window;
use super::roster::Rank;
use super::standby::Standby;
use crate::journal::record::Record;
use crate::keys::ConsumerKey;
use crate::mqtt_state::ClientSessions;
use crate::wall_time::WallTime;

/// The most deliveries in one round of dispatch.
const DELIVERIES_MAX: usize = 2_048;
/// The most messages and consumers that one round may examine.
const SCAN_BUDGET: usize = 16_384;

/// A delivery to a persistent MQTT session, which may have to wait at the gate.
#[derive(Debug)]
pub struct Guarded {
    pub session: ClientSessionId,
    pub to: ConnectionId,
    pub delivery: Delivery,
    /// The record of its packet id, if that id is new.
    pub record: Option<Record>,
}

/// The deliveries of one dispatch, with their connections: its events, and the packets that wait for the gate.
pub(crate) fn all_deliveries<'a>(
    events: &'a [(ConnectionId, Event)],
    packets: &'a [Guarded],
) -> impl Iterator<Item = (ConnectionId, &'a Delivery)> {
    let given = events.iter().filter_map(|(to, event)| match event {
        Event::Deliver(delivery) => Some((*to, delivery)),
        _ => None,
    });
    given.chain(packets.iter().map(|it| (it.to, &it.delivery)))
}

/// What a round of dispatching leaves for the engine.
#[derive(Debug, Default)]
pub struct Dispatched {
    /// Messages found expired. They are held for the engine to expire.
    pub expired: Vec<MessageId>,
    /// Messages that were settled by being sent.
    pub sent: Vec<MessageId>,
    /// Deliveries to persistent MQTT sessions. Each waits until its record is durable, and for the deliveries before
    /// it.
    pub packets: Vec<Guarded>,
    /// Records that free packet ids which are no longer valid.
    pub records: Vec<Record>,
    /// Messages replaced by newer ones. They are held for the engine to remove.
    pub replaced: Vec<MessageId>,
    /// Whether the round ended at its limit, so that there may be more to do.
    pub unfinished: bool,
    /// How many messages and consumers it examined.
    pub examined: usize,
}

/// The limits of a round of dispatching.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RoundLimits {
    /// The deliveries that one consumer may leave unsettled.
    pub unsettled: usize,
    /// The deliveries of the round.
    pub deliveries: usize,
    /// The depage window, if the queue has read messages ahead.
    pub read_ahead: Option<Window>,
}

impl Queue {
    /// Delivers ready messages to consumers with credit until either runs out or the round reaches its limit.
    pub(crate) fn dispatch(
        &mut self,
        now: Now,
        limits: RoundLimits,
        standby: Option<&Arc<Standby>>,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
    ) -> Dispatched {
        let mut dispatched = Dispatched::default();
        if !self.is_suspended() || self.try_end_dispatch_delay() {
            self.deliver_ready(now, limits, sessions, events, &mut dispatched);
        }
        if self.replaces_messages() && !dispatched.unfinished {
            self.take_replaced(standby, &mut dispatched.replaced);
            self.take_surplus(standby.map(Arc::as_ref), &mut dispatched.replaced);
        }
        dispatched
    }

    /// Whether [`Queue::dispatch`] has anything to do for a new message.
    pub(crate) fn needs_dispatch(&self) -> bool {
        !self.consumers.is_empty()
            || self.replaces_messages()
            || self.has_redistributor()
            || self.is_handed_over
    }

    /// Whether it is a last-value or ring queue.
    pub(crate) fn replaces_messages(&self) -> bool {
        self.values.is_some() || self.options.ring_size.is_some()
    }

    fn deliver_ready(
        &mut self,
        now: Now,
        mut limits: RoundLimits,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
        dispatched: &mut Dispatched,
    ) {
        limits.deliveries = DELIVERIES_MAX.min(limits.deliveries);
        // A message that an MQTT client has had may need its packet id back.
        if self.ready.len() > 1
            && sessions.away.is_empty()
            && let Some(key) = self.consumer_of_range()
        {
            dispatched.examined = self.deliver_range(key, &limits, now, events, dispatched);
        }
        let mut budget = SCAN_BUDGET - dispatched.examined;
        for _ in dispatched.examined..limits.deliveries {
            if self.ready.is_empty() && self.cursor.ahead.is_empty() {
                return;
            }
            if budget <= 1 {
                dispatched.unfinished = true;
                return;
            }
            let next = self.next_pair(&limits, &mut budget);
            dispatched.examined = SCAN_BUDGET - budget;
            let Some((key, id)) = next else {
                dispatched.unfinished = budget == 0;
                return;
            };
            let entry = self.entries.get(id).expect("ready ids have entries");
            // [MQTT-4.3.3-7] A message that the client may already have does not expire for it.
            let was_sent = |of: &Consumer| {
                let owner = sessions.owner_of(self.record.id, id);
                owner.is_some() && owner == of.client_session
            };
            if entry.message.is_expired(WallTime::of(now).stamp())
                && !was_sent(&self.consumers[&key])
            {
                self.hold(id);
                dispatched.expired.push(id);
                continue;
            }
            self.deliver(key, id, now, sessions, events, dispatched);
        }
        dispatched.unfinished = true;
    }

    /// The next consumer that can take a message, with that message. `None` also if the budget runs out.
    pub(super) fn next_pair(
        &mut self,
        limits: &RoundLimits,
        budget: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        if self.groups.is_some() && !self.offer_freed(budget) {
            return None;
        }
        if let Some(key) = self.exclusive {
            return self.next_of_exclusive(key, limits.unsettled, budget);
        }
        if let Some(key) = self.available.only().filter(|_| self.scanners.is_none()) {
            // The common case: a single consumer needs no round robin.
            return Some((key, self.ask(key, limits, budget)?));
        }
        let mut asked = None;
        while let Some(next) = self.next_to_ask(asked) {
            if let Some(id) = self.ask(next.key, limits, budget) {
                self.round_robin.finish();
                return Some((next.key, id));
            }
            if *budget == 0 {
                self.round_robin.interrupt(asked);
                return None;
            }
            asked = Some(next);
        }
        self.round_robin.finish();
        None
    }

    /// The next consumer after `asked` that can take a delivery and may have a message.
    fn next_to_ask(&self, asked: Option<Rank>) -> Option<Rank> {
        let unfiltered = match self.group_backlog() {
            Some(backlog) if !backlog.has_unscanned(&self.ready) => Some(&backlog.owners),
            _ => (!self.ready.is_empty()).then_some(&self.available),
        };
        let rosters = unfiltered
            .into_iter()
            .chain(self.scanners.as_ref().map(|it| it.awake()));
        rosters
            .filter_map(|it| it.next(&self.round_robin, asked))
            .min()
    }

    /// The consumer's next message, unless it has reached the limit of unsettled deliveries or its share of the messages that are
    /// read ahead. If it has none, it is not asked again until one arrives for it.
    #[inline]
    fn ask(
        &mut self,
        key: ConsumerKey,
        limits: &RoundLimits,
        budget: &mut usize,
    ) -> Option<MessageId> {
        *budget = budget.checked_sub(1)?;
        if self.consumers[&key].unsettled.len() >= limits.unsettled {
            return None;
        }
        let next = self.next_for(key, budget);
        if next.is_none() && *budget > 0 {
            match self.scanners.as_mut().filter(|it| it.contains(key)) {
                Some(scanners) => scanners.sleep(key),
                None => self.consumer_changed(key),
            }
        }
        match limits.read_ahead {
            // The consumer waits at this message, because skipping it would change the order. The consumer stays awake:
            // its share also depends on the memory of other queues, which do not wake this queue. Asking again costs one unit.
            Some(window) => next.filter(|id| self.share_allows(key, *id, window)),
            None => next,
        }
    }

    /// The next message of a consumer. `None` also if the budget runs out.
    #[inline]
    pub(super) fn next_for(&mut self, key: ConsumerKey, budget: &mut usize) -> Option<MessageId> {
        match self.scanners.as_mut().and_then(|it| it.take_scan(key)) {
            Some(scan) => self.next_by_scan(key, scan, budget),
            None if self.groups.is_some() => self.next_in_groups(key, budget),
            None => self.ready.first(),
        }
    }
}

#[cfg(test)]
mod tests;
