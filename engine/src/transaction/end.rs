// SPDX-License-Identifier: Apache-2.0
//! Commit and rollback of the operations of any transaction. A commit is one atomic unit in the journal, unless it
//! is [large](super::large_commit).

use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::Outcome;
use hind_model::event::{Conclusion, Refusal};
use hind_model::id::{ConnectionId, QueueId, SessionId};
use hind_model::ordered::OrderedSet;

use super::keep;
use crate::audit_log::messages::{audit_acknowledged, audit_sent};
use crate::clients::session::role::Role;
use crate::clients::session::transaction::Transaction;
use crate::clients::settlements::{SettlementKind, Settlements};
use crate::delivery::settle::settle_messages;
use crate::fate::Fate;
use crate::flow_control::FlowControl;
use crate::keys::QueuedMessage;
use crate::routing::origin::Origin;
use crate::routing::plan::{Arrival, Given};
use crate::routing::{Router, Target};
use crate::state::State;
use crate::state::operation::Operation;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::store::duplicate_id::{duplicate_id, is_duplicate};
use crate::turn::{Turn, Unit};

/// Why a transaction cannot be committed, if it cannot: it has already failed, the disk lacks space for `copies` copies of
/// its messages, or a duplicate id is known to the address or occurs twice in the transaction.
pub(super) fn commit_refusal(
    state: &State,
    flow: &FlowControl,
    transaction: &Transaction,
    copies: u64,
    turn: &Turn<'_>,
) -> Option<Refusal> {
    let duplicate = || duplicate_refusal(state, &transaction.operations, &mut OrderedSet::new());
    early_refusal(state, flow, transaction, copies, turn).or_else(duplicate)
}

/// The causes of [`commit_refusal`] that need no pass over the operations.
pub(super) fn early_refusal(
    state: &State,
    flow: &FlowControl,
    transaction: &Transaction,
    copies: u64,
    turn: &Turn<'_>,
) -> Option<Refusal> {
    let lacks_space = || flow.lacks_disk_space(state, transaction, copies, turn.storage);
    transaction.failed.clone().or_else(lacks_space)
}

/// Refuses a duplicate id that the address knows or that is in `own`, to which it adds those of the operations.
pub(super) fn duplicate_refusal(
    state: &State,
    operations: &[Operation],
    own: &mut OrderedSet<(Arc<str>, Bytes)>,
) -> Option<Refusal> {
    for operation in operations {
        let Operation::Send(send) = operation else {
            continue;
        };
        let Some(id) = duplicate_id(&send.message) else {
            continue;
        };
        if is_duplicate(state, &send.message) || !own.insert((send.message.address.clone(), id)) {
            return Some(Refusal::DuplicateId(send.message.address.clone()));
        }
    }
    None
}

/// The targets of the sends among `operations`, in order.
pub(super) fn targets_of(
    router: &mut Router<'_>,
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
        .map(|send| {
            let target = router.target(from, session, send, turn)?;
            router.check_queue(target, send, turn).map(|()| target)
        })
        .collect()
}

/// Commits the operations and the records in `unit` as one change. `targets` has one entry for each send.
pub(super) fn apply_operations(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    operations: Vec<Operation>,
    targets: Vec<Target>,
    unit: Unit,
    turn: &mut Turn<'_>,
) {
    let mut targets = targets.into_iter();
    let mut change = Change::transaction(from, router.store.settings().sync_transactional);
    change.write_first(unit);
    let origin = match from.map(|it| router.clients.role(it)) {
        Some(Role::Node) => Origin::Node,
        _ => Origin::Client,
    };
    let mut other = Vec::new();
    for mut operation in operations {
        if let Operation::Settle {
            queue, messages, ..
        } = &mut operation
        {
            keep::conclude(
                router.store,
                router.clients,
                *queue,
                messages,
                Conclusion::Settled,
                turn,
            );
        }
        match operation {
            Operation::Send(send) => {
                let target = targets.next().expect("one for each send");
                let arrival = Arrival {
                    routing: send.routing,
                    from,
                    ..Arrival::of(target, origin)
                };
                let plan = router.plan_accepted(send.message, arrival, Given::default(), turn);
                if let Some(from) = from.filter(|_| router.store.settings().audit.message) {
                    audit_sent(
                        router.store,
                        router.clients,
                        from,
                        &plan.first.message,
                        turn,
                    );
                }
                router.place(plan, &mut change, turn);
            }
            Operation::Settle {
                queue,
                messages,
                outcome: Outcome::Accepted,
            } => {
                if let Some(from) = from.filter(|_| router.store.settings().audit.message) {
                    audit_acknowledged(router.store, router.clients, from, queue, &messages, turn);
                }
                let fate = Fate::Acknowledged;
                for message in messages {
                    change.remove(Removal::Message(QueuedMessage::new(queue, message), fate));
                }
            }
            Operation::Settle {
                queue,
                messages,
                outcome,
            } => other.push((queue, messages, outcome)),
        }
    }
    router.store.commit(&mut change, turn);
    for (queue, messages, outcome) in other {
        settle_messages(router, from, queue, &messages, outcome, true, turn);
    }
}

/// Discards the operations. Each delivery that they settled counts as a failed attempt, unless its consumer keeps it. What
/// exceeds the work budget is left for later turns.
pub(crate) fn undo_operations(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    operations: Vec<Operation>,
    turn: &mut Turn<'_>,
) {
    let mut operations = operations.into_iter();
    for operation in operations.by_ref() {
        undo_operation(router, from, operation, turn);
        if router.store.is_exhausted() {
            break;
        }
    }
    if operations.len() > 0 {
        let suspended = settled_queues(operations.as_slice());
        router.clients.defer_settlements(
            router.store,
            Settlements {
                from,
                operations,
                kind: SettlementKind::Undo,
                suspended,
            },
        );
    }
}

/// The queues whose messages the operations settle.
fn settled_queues(operations: &[Operation]) -> Vec<QueueId> {
    let mut queues = OrderedSet::new();
    for operation in operations {
        if let Operation::Settle { queue, .. } = operation {
            queues.insert(*queue);
        }
    }
    queues.into_iter().collect()
}

fn undo_operation(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    operation: Operation,
    turn: &mut Turn<'_>,
) {
    router.store.spend(1);
    if let Operation::Settle {
        queue,
        mut messages,
        ..
    } = operation
    {
        let conclusion = from.map_or(Conclusion::Requeued, |_| Conclusion::Kept);
        keep::conclude(
            router.store,
            router.clients,
            queue,
            &mut messages,
            conclusion,
            turn,
        );
        settle_messages(router, from, queue, &messages, Outcome::Failed, false, turn);
    }
}

/// Continues the settlements and rollbacks that earlier turns have left, each in its turn.
pub(crate) fn continue_settlements(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    while !router.store.is_exhausted()
        && let Some(mut job) = router.clients.next_settlements()
    {
        while !router.store.is_exhausted()
            && let Some(operation) = job.operations.next()
        {
            match (job.kind, operation) {
                (
                    SettlementKind::Apply { confirmed },
                    Operation::Settle {
                        queue,
                        messages,
                        outcome,
                    },
                ) => settle_messages(router, job.from, queue, &messages, outcome, confirmed, turn),
                (_, operation) => undo_operation(router, job.from, operation, turn),
            }
        }
        match job.operations.len() {
            0 => router.clients.end_settlements(router.store, job, turn),
            _ => router.clients.repeat_settlements(job),
        }
    }
}
