// SPDX-License-Identifier: Apache-2.0
//! The end of any transaction: everything that it did becomes one unit of the log, or nothing of it happens.

use std::collections::BTreeSet;

use hind_model::command::Outcome;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};

use crate::delivery::settle::settle_messages;
use crate::queue::tally::Departure;
use crate::queue_operation::remove::remove_message;
use crate::routing;
use crate::routing::{Routed, Router, Target};
use crate::session::transaction::{Operation, Transaction};
use crate::turn::{Turn, Unit};

/// Why a transaction cannot be committed, if so: it has failed already, or carries a duplicate id the address (or
/// itself) has seen, or the disk has no space for so many `copies` of its messages.
pub(super) fn commit_refusal(
    router: &Router,
    transaction: &Transaction,
    copies: u64,
    turn: &Turn<'_>,
) -> Option<Refusal> {
    if transaction.failed.is_some() {
        return transaction.failed.clone();
    }
    if let Some(refusal) =
        router
            .flow
            .lacks_disk_space(&router.cx, transaction, copies, turn.storage)
    {
        return Some(refusal);
    }
    let mut own = BTreeSet::new();
    for operation in &transaction.operations {
        let Operation::Send(send) = operation else {
            continue;
        };
        let Some(id) = routing::duplicate_id(&send.message) else {
            continue;
        };
        if router.is_duplicate(&send.message) || !own.insert((send.message.address.clone(), id)) {
            return Some(Refusal::DuplicateId(send.message.address.clone()));
        }
    }
    None
}

/// Where the sends among some operations go, in their order.
pub(super) fn targets_of(
    router: &mut Router,
    from: ConnectionId,
    session: SessionId,
    operations: &[Operation],
    turn: &mut Turn<'_>,
) -> Result<Vec<Target>, Refusal> {
    let sends = operations.iter().filter_map(|operation| match operation {
        Operation::Send(send) => Some(send),
        Operation::Settle { .. } => None,
    });
    sends
        .map(|send| router.target(from, session, send, turn))
        .collect()
}

/// Does everything, with one target for each send, in one unit that begins with the records given.
pub(super) fn apply_operations(
    router: &mut Router,
    from: Option<ConnectionId>,
    operations: Vec<Operation>,
    targets: Vec<Target>,
    mut unit: Unit,
    turn: &mut Turn<'_>,
) {
    let mut targets = targets.into_iter();
    let mut routed: Vec<Routed> = Vec::new();
    let mut other = Vec::new();
    for operation in operations {
        match operation {
            Operation::Send(send) => {
                let target = targets.next().expect("one for each send");
                let one = router.route(send.message, target, send.routing, from, turn);
                one.records(&mut unit);
                if let Some(from) = from.filter(|_| router.cx.settings.audit.message) {
                    router.cx.audit_sent(from, &one.message, turn);
                }
                routed.push(one);
            }
            Operation::Settle {
                queue,
                messages,
                outcome: Outcome::Accepted,
            } => {
                if let Some(from) = from.filter(|_| router.cx.settings.audit.message) {
                    router.cx.audit_acknowledged(from, queue, &messages, turn);
                }
                let why = Departure::Acknowledged;
                for message in messages {
                    remove_message(&mut router.cx, queue, message, why, &mut unit, turn);
                }
            }
            Operation::Settle {
                queue,
                messages,
                outcome,
            } => other.push((queue, messages, outcome)),
        }
    }
    let sync = router.cx.settings.sync_transactional;
    router.cx.commit(from, &unit, sync, turn);
    for one in routed {
        router.arrive(from, one, turn);
    }
    for (queue, messages, outcome) in other {
        settle_messages(router, from, queue, &messages, outcome, true, turn);
    }
}

/// Nothing of it happens: what was delivered and settled in it counts as a failed attempt.
pub(crate) fn undo_operations(
    router: &mut Router,
    from: Option<ConnectionId>,
    operations: Vec<Operation>,
    turn: &mut Turn<'_>,
) {
    for operation in operations {
        if let Operation::Settle {
            queue, messages, ..
        } = operation
        {
            settle_messages(router, from, queue, &messages, Outcome::Failed, false, turn);
        }
    }
}
