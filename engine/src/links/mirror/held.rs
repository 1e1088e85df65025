// SPDX-License-Identifier: Apache-2.0
//! The events that a target holds until their [transaction](crate::store::commit::mirror_transaction) ends.
//!
//! They wait on an internal queue, and are confirmed when they are stored, so a transaction may exceed the link's credit. Storing
//! the end commits it. Its events are then applied in order, by its link or else in the background, also after a crash or a
//! failover. An event leaves the queue after its effect is written, so a crash only repeats it, as a reconnect would.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::{Action, MirrorEvent};
use hind_model::time::Instant;

use super::log;
use crate::bindings::ensure_own_queue;
use crate::fate::{Counter, Fate};
use crate::journal::Level;
use crate::keys::QueuedMessage;
use crate::notice::site::MirrorNotice;
use crate::settings::store_and_forward::HELD_EVENTS;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::store::commit::removal::Removal;
use crate::store::mirrors::transactions::transaction_of;
use crate::turn::Turn;

/// Takes the place of the connection while a transaction is applied without its link.
pub(crate) const BACKGROUND: ConnectionId = ConnectionId(u64::MAX - 1);
/// How long an unfinished transaction waits for its source.
const TIMEOUT: Duration = Duration::from_hours(7 * 24);
/// The most transactions. A further one is applied as it arrives.
const TRANSACTIONS_MAX: usize = 1_024;

/// The transactions of all sources, oldest first.
#[derive(Debug, Default)]
pub(crate) struct HeldEvents {
    transactions: Vec<Transaction>,
    queue: QueueId,
    /// The last message of the queue that has been assigned to its transaction.
    indexed: MessageId,
}

#[derive(Debug)]
struct Transaction {
    source: Arc<str>,
    number: u64,
    events: VecDeque<MessageId>,
    /// The queues from which it removes messages. They deliver nothing while it is applied.
    inputs: OrderedSet<QueueId>,
    stage: Stage,
    /// The open connection that has last worked on it, or else [`BACKGROUND`].
    link: ConnectionId,
    expires: Instant,
}

/// What a transaction waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// Its end.
    Open,
    /// Turns, to apply its events.
    Applying,
    /// The next event of its source, to try a refused event again.
    Refused,
    /// Turns, to remove its events.
    Discarding,
}

/// The result of [`HeldEvents::next`].
pub(crate) enum Step {
    /// Apply this event, and then call [`HeldEvents::applied`] or [`HeldEvents::refused`].
    Apply(Arc<Message>),
    /// The work budget has ended.
    Pause,
    Done,
}

impl Transaction {
    fn is_due(&self, from: ConnectionId) -> bool {
        self.link == from && matches!(self.stage, Stage::Applying | Stage::Discarding)
    }

    fn enter(&mut self, stage: Stage, store: &mut Store, turn: &mut Turn<'_>) {
        let inputs = Vec::from_iter(self.inputs.iter().copied());
        if stage == Stage::Applying {
            assert!(
                !self.events.is_empty(),
                "a transaction is applied only while it has events"
            );
            store.suspend_queues(&inputs);
            store.begin_long_transaction();
        }
        if std::mem::replace(&mut self.stage, stage) == Stage::Applying {
            store.resume_queues(inputs);
            store.end_long_transaction(turn);
        }
    }
}

impl HeldEvents {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.transactions.is_empty()
    }

    /// Takes over the events that recovery or a merge has found.
    pub fn restore(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        if store.queues().named(HELD_EVENTS).is_some() {
            self.ensure_queue(store, turn);
            self.index(store, turn);
            self.abandon_replaced(store, turn.now.monotonic);
        }
    }

    fn ensure_queue(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        if store.queue(self.queue).is_none() {
            let (name, options) = (HELD_EVENTS.into(), QueueOptions::of_broker());
            self.queue = ensure_own_queue(store, &name, RoutingType::Anycast, options, true, turn);
            store.state_mut().reserve_for_broker(self.queue);
            // No consumer ever gets an event.
            store.suspend_queues(&[self.queue]);
        }
    }

    fn position(&self, event: &MirrorEvent<'_>) -> Option<usize> {
        let number = transaction_of(event)?;
        self.transactions.iter().position(|it| {
            it.number == number && *it.source == *event.via && it.stage == Stage::Open
        })
    }

    /// Whether an arriving event must be held. The end of a transaction of which nothing is held has no effect.
    #[inline]
    pub fn takes(&self, event: &MirrorEvent<'_>, turn: &Turn<'_>) -> bool {
        transaction_of(event).is_some()
            && (self.position(event).is_some()
                || event.action != Action::Transaction && turn.storage.allows(Level::FIFTH))
    }

    /// Stores an event that it [takes](HeldEvents::takes).
    pub fn hold(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        event: Message,
        turn: &mut Turn<'_>,
    ) {
        self.ensure_queue(store, turn);
        let mut change = Change::new(Some(from), event.durable);
        change.place(Placement::onto(store, event, &[self.queue], turn).in_memory());
        store.commit(&mut change, turn);
        let last = self.index(store, turn).expect("the event is on the queue");
        let address = store
            .queue(self.queue)
            .and_then(|it| store.address(it.address_id()));
        let bytes_max = store.settings().limits.transaction_bytes.saturating_mul(2);
        let is_full = self.transactions.len() > TRANSACTIONS_MAX
            || address.is_some_and(|it| it.memory.bytes > bytes_max);
        let transaction = &mut self.transactions[last];
        transaction.link = from;
        if is_full && transaction.stage == Stage::Open {
            log(&transaction.source, MirrorNotice::TransactionSplit, turn);
            transaction.enter(Stage::Applying, store, turn);
        }
    }

    /// Assigns the new messages of the queue to their transactions, and returns the place of the last one's.
    fn index(&mut self, store: &mut Store, turn: &mut Turn<'_>) -> Option<usize> {
        let mut last = None;
        loop {
            let next = store.queue(self.queue)?.entries_after(self.indexed).next();
            let Some(message) = next.map(|it| Arc::clone(&it.1.message)) else {
                return last;
            };
            self.indexed = message.id;
            let Some(event) = MirrorEvent::of(&message) else {
                continue;
            };
            let expires = turn.now.monotonic.after(TIMEOUT);
            let at = self.position(&event).unwrap_or_else(|| {
                self.transactions.push(Transaction {
                    source: event.via.into(),
                    number: transaction_of(&event).unwrap_or(0),
                    events: VecDeque::new(),
                    inputs: OrderedSet::new(),
                    stage: Stage::Open,
                    link: BACKGROUND,
                    expires,
                });
                self.transactions.len() - 1
            });
            let transaction = &mut self.transactions[at];
            transaction.events.push_back(message.id);
            (transaction.expires, last) = (expires, Some(at));
            if event.action.is_removal() {
                let queue = event.queues.first().and_then(|it| store.queues().named(it));
                transaction.inputs.extend(queue.map(|it| it.id()));
            } else if event.action == Action::Transaction {
                transaction.enter(Stage::Applying, store, turn);
            }
        }
    }

    /// Gives a link the work that must precede an event of its source. Returns whether the background had any of it.
    ///
    /// A comparison outside a transaction follows the ends of all earlier ones. So a transaction that is still open has lost its
    /// end, or is about to be sent again. The comparison then finds what the source has of it.
    pub(super) fn assign(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let mut is_taken = false;
        let ends_all = event.action == Action::Compare && transaction_of(event).is_none();
        for transaction in self
            .transactions
            .iter_mut()
            .filter(|it| *it.source == *event.via)
        {
            match transaction.stage {
                // The events of another connection have no order with this one's.
                Stage::Open if ends_all && [from, BACKGROUND].contains(&transaction.link) => {
                    transaction.stage = Stage::Discarding;
                }
                Stage::Open => continue,
                Stage::Refused => transaction.enter(Stage::Applying, store, turn),
                Stage::Applying | Stage::Discarding => {}
            }
            is_taken |= std::mem::replace(&mut transaction.link, from) == BACKGROUND;
        }
        is_taken
    }

    /// The next step of the work of a link.
    pub fn next(&mut self, store: &mut Store, from: ConnectionId, turn: &mut Turn<'_>) -> Step {
        while let Some(transaction) = self.transactions.iter().find(|it| it.is_due(from)) {
            if store.is_exhausted() {
                return Step::Pause;
            }
            let first = transaction
                .events
                .front()
                .filter(|_| transaction.stage == Stage::Applying);
            match first.and_then(|id| store.queue(self.queue)?.entry(*id)) {
                Some(entry) => return Step::Apply(Arc::clone(&entry.message)),
                None => self.remove_first(store, from, Fate::Mirrored(Counter::Killed), turn),
            }
        }
        Step::Done
    }

    pub fn applied(&mut self, store: &mut Store, from: ConnectionId, turn: &mut Turn<'_>) {
        self.remove_first(store, from, Fate::Forwarded, turn);
    }

    /// Like any refused event, it holds up its mirror.
    pub fn refused(&mut self, store: &mut Store, from: ConnectionId, turn: &mut Turn<'_>) {
        if let Some(transaction) = self.transactions.iter_mut().find(|it| it.is_due(from)) {
            transaction.enter(Stage::Refused, store, turn);
        }
    }

    fn remove_first(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        fate: Fate,
        turn: &mut Turn<'_>,
    ) {
        let due = self.transactions.iter().position(|it| it.is_due(from));
        let at = due.expect("the link has work");
        let events = &mut self.transactions[at].events;
        let first = events.pop_front().expect("a transaction has an event");
        debug_assert!(
            events.front().is_none_or(|next| first < *next),
            "held events are applied in the order of their arrival"
        );
        store.spend(1);
        let removal = Removal::Message(QueuedMessage::new(self.queue, first), fate);
        store.commit_removal(None, removal, false, turn);
        if events.is_empty() {
            self.transactions
                .remove(at)
                .enter(Stage::Discarding, store, turn);
        }
    }

    /// Leaves the transactions of a connection to the background.
    pub(super) fn closed(&mut self, connection: ConnectionId) {
        for transaction in self
            .transactions
            .iter_mut()
            .filter(|it| it.link == connection)
        {
            transaction.link = BACKGROUND;
        }
    }

    /// Gives up the unfinished transactions of a node that will not return.
    pub(super) fn abandon(&mut self, node: &str, now: Instant) {
        for transaction in self
            .transactions
            .iter_mut()
            .filter(|it| *it.source == *node)
        {
            transaction.expires = now;
        }
    }

    /// Gives up the unfinished transactions of the nodes that a dual mirror's other site has replaced.
    pub(super) fn abandon_replaced(&mut self, store: &Store, now: Instant) {
        for it in &mut self.transactions {
            if store.peer_site(&it.source).is_some_and(|it| it.is_replaced) {
                it.expires = now;
            }
        }
    }

    /// Begins to discard the transactions whose source has not returned.
    pub(super) fn expire(&mut self, turn: &mut Turn<'_>) {
        for it in &mut self.transactions {
            if it.stage == Stage::Open && it.link == BACKGROUND && it.expires <= turn.now.monotonic
            {
                it.stage = Stage::Discarding;
                log(
                    &it.source,
                    MirrorNotice::TransactionAbandoned(it.events.len()),
                    turn,
                );
            }
        }
    }

    /// When the background has work.
    pub(super) fn deadline(&self, now: Instant) -> Option<Instant> {
        let own = self.transactions.iter().filter(|it| it.link == BACKGROUND);
        own.filter_map(|it| match it.stage {
            Stage::Open => Some(it.expires),
            Stage::Applying | Stage::Discarding => Some(now),
            Stage::Refused => None,
        })
        .min()
    }
}
