// SPDX-License-Identifier: Apache-2.0
//! The commit at a mirror's source or target. The events are in the same unit of the journal as their change.

use hind_model::id::ConnectionId;

use super::Change;
use super::mirror_command::release_staged;
use super::mirror_removal::{awaited_move, forwarded_copy};
use super::mirror_send::add_events;
use super::mirror_transaction::{end_short, is_indivisible, number_sends};
use super::removal::Removal;
use crate::store::Store;
use crate::store::mirrors::moves::MoveId;
use crate::turn::Turn;

#[inline(never)]
pub(super) fn commit(store: &mut Store, change: &mut Change<'_>, turn: &mut Turn<'_>) {
    assert!(
        !store.mirrors.transactions.is_short && store.mirrors.consumed.is_empty(),
        "the previous commit has ended its mirror transaction, and has stored its consumed messages"
    );
    if !change.placements.is_empty() {
        turn.storage.join_units(true);
    }
    store.rank(&mut change.placements, &change.cause, turn);
    let before = store.last_id();
    let awaited_move = match store.mirrors.is_on() {
        true => add_send_events(store, change, turn),
        false => None,
    };
    let producer = follow_awaited_message(store, change);
    store.add_message_records(change, awaited_move, turn);
    if !store.mirrors.consumed.is_empty() {
        store.add_consumed_rows(&mut change.unit, turn);
    }
    change.add_trailer();
    if store.mirrors.transactions.is_short {
        end_short(store, &change.cause, &mut change.unit, turn);
    }
    store.apply(change, turn);
    if let Some(producer) = producer {
        store.wait_for_original(producer, turn);
    }
    if store.mirrors.is_on()
        && let Some(client) = change.cause.client
        && store.awaits_event_after(client, before)
    {
        // An event gets a later id when it moves into a page, and the number of its transaction may be later too.
        release_staged(store, turn);
        store.await_last_id(client);
    }
}

/// Adds the events of the placements to the change. Returns the move that the events of its removals must wait for.
fn add_send_events(
    store: &mut Store,
    change: &mut Change<'_>,
    turn: &mut Turn<'_>,
) -> Option<MoveId> {
    let Change {
        cause,
        placements,
        removals,
        is_transaction,
        ..
    } = change;
    let is_indivisible = is_indivisible(*is_transaction, placements, removals);
    add_events(store, placements, cause, turn);
    store.mirrors.transactions.is_short = is_indivisible;
    number_sends(store, placements, cause, turn);
    awaited_move(
        store,
        placements,
        !removals.is_empty(),
        *is_transaction,
        cause,
    )
}

/// A message that a producer awaits on its way to another node can expire, or be routed anew. The producer then waits for the copy.
/// Returns the producer if the copy stays on this node, whose own mirror must confirm it.
fn follow_awaited_message(store: &mut Store, change: &Change<'_>) -> Option<ConnectionId> {
    if store.mirrors.in_transit.is_empty() || change.placements.is_empty() {
        return None;
    }
    let [Removal::Message(queued, _)] = change.removals[..] else {
        return None;
    };
    let copy = (change.placements.iter()).find_map(|it| forwarded_copy(store, it));
    store.mirrors.in_transit.pass(queued, copy)
}
