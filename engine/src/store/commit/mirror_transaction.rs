// SPDX-License-Identifier: Apache-2.0
//! Numbers the events that a mirror's target must apply together, and ends them with an [`Action::Transaction`].
//!
//! A *short* transaction is one change, and its end is in the same unit. A *long* one takes several changes, and includes all
//! events until it ends: those of other clients may depend on its first parts. So the transactions of a mirror never overlap, and
//! its target always has a state that the source has had. A row keeps a long transaction open across a restart.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::site::mirror::{Action, MirrorEvent, Part, Traits, queue_name};

use super::mirror_command::{release_staged, stage_event};
use super::placement::Placement;
use super::removal::Removal;
use crate::journal::record::{Record, Row, Table};
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::mirrors::transactions::{long_transaction, with_part};
use crate::turn::{Turn, Unit};

/// Whether a part of this change would lose or duplicate a message: it is a transaction or a move, or it has the copies of a message
/// whose duplicate id would discard the producer's next attempt.
pub(super) fn is_indivisible(
    is_transaction: bool,
    placements: &[Placement],
    removals: &[Removal<'_>],
) -> bool {
    let sends = placements.iter().filter(|it| it.mirrored.is_some()).count();
    let has_id = || placements.iter().any(|it| it.duplicate.is_some());
    sends + removals.len() > 1
        && (is_transaction || sends > 0 && (!removals.is_empty() || has_id()))
}

/// The number of the transaction that the next event of a mirror belongs to. The first event opens the transaction.
fn current(store: &mut Store, index: usize, turn: &mut Turn<'_>) -> Option<u64> {
    let (source, all) = (&store.mirrors.sources[index], &store.mirrors.transactions);
    let queue = source.queue;
    let short = all.short.iter().find(|it| it.0 == index).map(|it| it.1);
    let open = short.or_else(|| long_transaction(&store.state, queue));
    if open.is_some() || !source.has_addenda {
        open
    } else if all.long > 0 {
        let record = store.row_record(Row::MirrorTransaction(queue), 0, turn);
        store.write(None, &[record], false, turn);
        long_transaction(&store.state, queue)
    } else if all.is_short {
        let number = store.new_id(turn);
        store.mirrors.transactions.short.push((index, number));
        Some(number)
    } else {
        None
    }
}

/// The event with the number of its transaction; `None` if it belongs to none.
#[inline]
pub(super) fn numbered(
    store: &mut Store,
    index: usize,
    event: &Message,
    turn: &mut Turn<'_>,
) -> Option<Message> {
    let number = current(store, index, turn)?;
    with_part(event, Part::Transaction, &number.to_be_bytes())
}

/// Numbers the events among the placements of a change.
pub(super) fn number_sends(
    store: &mut Store,
    placements: &mut [Placement],
    cause: &Cause<'_>,
    turn: &mut Turn<'_>,
) {
    for placement in placements.iter_mut().filter(|it| it.mirrored.is_none()) {
        let queue = placement.queues.iter().next();
        if let Some(index) = queue.and_then(|it| index_of(store, it))
            && let Some(event) = numbered(store, index, &placement.message, turn)
        {
            placement.message = Arc::new(event);
            // A non-durable event must not overtake a comparison, which would discard it.
            if let Some(client) = cause.client {
                store.wait_for_everything(client, turn);
            }
        }
    }
}

fn index_of(store: &Store, queue: QueueId) -> Option<usize> {
    store
        .mirrors
        .sources
        .iter()
        .position(|it| it.queue == queue)
}

/// Adds the ends of the short transactions to the unit of their change.
pub(super) fn end_short(
    store: &mut Store,
    cause: &Cause<'_>,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    while let Some(&(index, _)) = store.mirrors.transactions.short.last() {
        stage_end(store, index, cause, unit, turn);
        store.mirrors.transactions.short.pop();
    }
    store.mirrors.transactions.is_short = false;
}

fn stage_end(
    store: &mut Store,
    index: usize,
    cause: &Cause<'_>,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let source = &store.mirrors.sources[index];
    let event = MirrorEvent {
        extension: source.extension(Traits::default()),
        ..MirrorEvent::new(Action::Transaction, turn.wall().stamp())
    };
    let mut command = event.command(&queue_name(&source.name), Bytes::new());
    command.durable = !unit.is_empty();
    if let Some(id) = stage_event(store, index, command, unit, turn) {
        store.await_event(cause, index, id, turn.now.monotonic);
    }
}

impl Store {
    /// The events of mirrors form one transaction until the matching [`Store::end_long_transaction`].
    pub(crate) fn begin_long_transaction(&mut self) {
        self.mirrors.transactions.long += 1;
    }

    pub(crate) fn end_long_transaction(&mut self, turn: &mut Turn<'_>) {
        assert!(
            self.mirrors.transactions.long > 0,
            "a long transaction has begun"
        );
        self.mirrors.transactions.long -= 1;
        self.close_long_transactions(turn);
    }

    /// Writes the ends of the long transactions, unless one is still being applied. A crash may have prevented that.
    pub(crate) fn close_long_transactions(&mut self, turn: &mut Turn<'_>) {
        while self.mirrors.transactions.long == 0 {
            let first = self
                .cluster_entries()
                .of(Table::MirrorTransactions)
                .after(0)
                .next();
            let Some((id, &Row::MirrorTransaction(queue))) = first.map(|it| (it.id, &*it.row))
            else {
                return;
            };
            let mut unit = Unit::from_iter([Record::SettingRemoved(id)]);
            let index = index_of(self, queue);
            if let Some(index) = index {
                stage_end(self, index, &Cause::default(), &mut unit, turn);
            }
            self.append(&Cause::default(), &unit, true, turn);
            release_staged(self, turn);
            if let Some(index) = index {
                self.mirrors.sources[index].barrier = turn.storage.appended();
            }
        }
    }
}
