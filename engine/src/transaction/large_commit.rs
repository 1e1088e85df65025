// SPDX-License-Identifier: Apache-2.0
//! Commits a transaction that is too large for one turn, a part per turn. FORMAT.md, "Large commits".
//!
//! Each part is first stored as a prepared branch. Storing the last one commits the transaction; then the parts are
//! applied in order. After a crash or failover, the parts are applied if the last one is among them and discarded if not.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, PreparedId, SessionId, Ticket};
use hind_model::xa::XaError;

use super::commit::release_bodies;
use super::conclude::{end_prepared, targets_of_branch};
use super::end::{duplicate_refusal, early_refusal, targets_of, undo_operations};
use super::prepare::write_prepared;
use crate::context::Context;
use crate::routing::Router;
use crate::session::transaction::{Operation, Transaction};
use crate::state::commit_part::CommitPart;
use crate::storage::record::Record;
use crate::storage::{Level, Position};
use crate::turn::Turn;

/// The client that waits for a commit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Requester {
    from: ConnectionId,
    /// The session of a local transaction; `None` for an XA branch.
    session: Option<SessionId>,
    ticket: Option<Ticket>,
}

/// The large commits in progress.
#[derive(Debug, Default)]
pub(crate) struct LargeCommits {
    commits: VecDeque<LargeCommit>,
    /// The backup would take the parts for XA branches in doubt, so every commit is one unit.
    is_disabled: bool,
}

#[derive(Debug)]
struct LargeCommit {
    id: u128,
    /// `None` for a commit that was found in the journal.
    requester: Option<Requester>,
    /// The parts that are stored, and not yet applied or discarded.
    parts: VecDeque<PreparedId>,
    phase: Phase,
    /// The next step waits until the last one is durable, so that other clients' records never queue behind many parts.
    awaited: Position,
}

#[derive(Debug)]
enum Phase {
    /// Ends when all operations are in parts, or one is refused.
    Storing {
        operations: VecDeque<Operation>,
        duplicate_ids: BTreeSet<(Arc<str>, Bytes)>,
    },
    /// Ends with the last part.
    Applying,
    /// Ends with the last part; the requester gets the refusal.
    Discarding(Option<Refusal>),
}

impl LargeCommits {
    /// Sets the highest format level that the other broker of the pair supports.
    pub(crate) fn set_level(&mut self, level: Level) {
        self.is_disabled = level == Level::FIRST;
    }

    /// Whether these operations are too much work for one turn.
    pub(super) fn is_large(&self, cx: &mut Context, operations: &[Operation]) -> bool {
        let most = cx.state.work.portion().saturating_mul(2);
        if self.is_disabled || most == usize::MAX {
            return false;
        }
        let mut total = 0;
        operations.iter().any(|operation| {
            total += weight(cx, operation);
            total > most
        })
    }

    /// Starts the commit of a transaction that was taken from its owner. The requester waits until it ends.
    pub(super) fn begin(
        &mut self,
        router: &mut Router,
        requester: Requester,
        transaction: Transaction,
        turn: &mut Turn<'_>,
    ) {
        // A part stores its messages once more.
        let copies = 1 + super::COPIES_AT_COMMIT;
        if let Some(refusal) = early_refusal(router, &transaction, copies, turn) {
            undo_operations(router, Some(requester.from), transaction.operations, turn);
            return requester.answer(&mut router.cx, Some(refusal), turn);
        }
        let cx = &mut router.cx;
        if !cx.state.large.is_unused() {
            for operation in &transaction.operations {
                if let Operation::Send(send) = operation {
                    cx.state.large.acquire_of(&send.message);
                }
            }
        }
        cx.begin_job(Some(requester.from));
        // The id alone is unique here, but a merge may bring the parts of the other broker.
        let id = u128::from(cx.random.number()) << 64 | u128::from(cx.new_id(turn));
        self.commits.push_back(LargeCommit {
            id,
            requester: Some(requester),
            parts: VecDeque::new(),
            phase: Phase::Storing {
                operations: transaction.operations.into(),
                duplicate_ids: BTreeSet::new(),
            },
            awaited: Position(0),
        });
    }

    /// Takes over the commits whose parts recovery or a merge has found. Without `discards`, it leaves those that lack
    /// their last part, which may still arrive.
    pub(crate) fn resume(&mut self, cx: &Context, discards: bool) {
        for (id, stored) in cx.state.prepared.commit_parts() {
            let is_known = self.commits.iter().any(|commit| commit.id == id);
            if is_known || !stored.is_committed && !discards {
                continue;
            }
            self.commits.push_back(LargeCommit {
                id,
                requester: None,
                parts: stored.branches.into(),
                phase: match stored.is_committed {
                    true => Phase::Applying,
                    false => Phase::Discarding(None),
                },
                awaited: Position(0),
            });
        }
    }

    /// Whether a commit can take its next step.
    pub(crate) fn is_ready(&self, cx: &Context) -> bool {
        self.commits.iter().any(|it| cx.gate.is_open(it.awaited))
    }

    /// Takes one step of one commit.
    pub(crate) fn step(&mut self, router: &mut Router, turn: &mut Turn<'_>) {
        let mut commits = self.commits.iter();
        let ready = commits.position(|it| router.cx.gate.is_open(it.awaited));
        let Some(mut commit) = ready.and_then(|at| self.commits.remove(at)) else {
            return;
        };
        match commit.phase {
            Phase::Storing { .. } => commit.store_part(router, turn),
            Phase::Applying => commit.end_part(router, true, turn),
            Phase::Discarding(_) => commit.end_part(router, false, turn),
        }
        router
            .cx
            .state
            .work
            .spend_each(router.cx.state.work.portion());
        if !commit.parts.is_empty() {
            commit.awaited = turn.storage.appended();
            self.commits.push_back(commit);
        } else if let Some(requester) = commit.requester {
            let refusal = match commit.phase {
                Phase::Discarding(refusal) => refusal,
                _ => None,
            };
            requester.answer(&mut router.cx, refusal, turn);
            router.cx.end_job(Some(requester.from), turn);
        }
    }
}

impl Requester {
    pub fn local(from: ConnectionId, session: SessionId, ticket: Option<Ticket>) -> Self {
        Self {
            from,
            session: Some(session),
            ticket,
        }
    }

    pub fn of_branch(from: ConnectionId, ticket: Ticket) -> Self {
        Self {
            from,
            session: None,
            ticket: Some(ticket),
        }
    }

    fn answer(self, cx: &mut Context, refusal: Option<Refusal>, turn: &mut Turn<'_>) {
        let refusal = refusal.map(|refusal| match self.session {
            Some(_) => refusal,
            None => Refusal::Xa(XaError::RolledBack),
        });
        cx.answer(self.from, self.ticket, refusal.map_or(Ok(()), Err), turn);
    }

    /// Why the sends among the operations have no target, if one has none.
    fn target_refusal(
        self,
        router: &mut Router,
        operations: &[Operation],
        turn: &mut Turn<'_>,
    ) -> Option<Refusal> {
        match self.session {
            Some(session) => targets_of(router, self.from, session, operations, turn).err(),
            None => targets_of_branch(router, operations, turn)
                .is_none()
                .then_some(Refusal::Xa(XaError::RolledBack)),
        }
    }
}

impl LargeCommit {
    /// Checks and stores the next part, or starts to roll back.
    fn store_part(&mut self, router: &mut Router, turn: &mut Turn<'_>) {
        let (
            Phase::Storing {
                operations,
                duplicate_ids,
            },
            Some(requester),
        ) = (&mut self.phase, self.requester)
        else {
            unreachable!("only a client's commit stores parts");
        };
        let mut part = take_part(&mut router.cx, operations);
        let refusal = duplicate_refusal(router, &part, duplicate_ids)
            .or_else(|| requester.target_refusal(router, &part, turn));
        if refusal.is_some() {
            part.extend(std::mem::take(operations));
            release_bodies(&mut router.cx, &part);
            undo_operations(router, Some(requester.from), part, turn);
            self.phase = Phase::Discarding(refusal);
            return;
        }
        let name = CommitPart {
            commit: self.id,
            index: u32::try_from(self.parts.len()).expect("a part has at least one operation"),
            is_last: operations.is_empty(),
        };
        release_bodies(&mut router.cx, &part);
        let stored = write_prepared(&mut router.cx, requester.from, &name.xid(), part, turn);
        self.parts.push_back(stored);
        if name.is_last {
            self.phase = Phase::Applying;
        }
    }

    /// Applies or discards the first part.
    fn end_part(&mut self, router: &mut Router, applies: bool, turn: &mut Turn<'_>) {
        let from = self.requester.map(|requester| requester.from);
        // A connection that was closed meanwhile has no position for the messages to wait for.
        let from = from.filter(|from| router.cx.clients.contains_key(*from));
        if let Some(id) = self.parts.pop_front() {
            end_prepared(router, from, id, applies, Record::PreparedEnded(id), turn);
        }
    }
}

/// Removes one portion of operations from the front, splitting a long settlement.
fn take_part(cx: &mut Context, operations: &mut VecDeque<Operation>) -> Vec<Operation> {
    let (mut part, mut left) = (Vec::new(), cx.state.work.portion());
    while left > 0
        && let Some(mut operation) = operations.pop_front()
    {
        if let Operation::Settle {
            queue,
            messages,
            outcome,
        } = &mut operation
            && messages.len() > left
        {
            let portion = cx.state.work.portion();
            for rest in messages[left..].chunks(portion).rev() {
                operations.push_front(Operation::Settle {
                    queue: *queue,
                    messages: rest.to_vec(),
                    outcome: *outcome,
                });
            }
            messages.truncate(left);
        }
        left = left.saturating_sub(weight(cx, &operation));
        part.push(operation);
    }
    part
}

/// The work of committing an operation, in messages: a send counts for each queue that it may reach, and for its size.
fn weight(cx: &mut Context, operation: &Operation) -> usize {
    const BYTES: u64 = 4_096;
    match operation {
        Operation::Settle { messages, .. } => messages.len(),
        Operation::Send(send) => {
            let addresses = &mut cx.state.addresses;
            let address = addresses.id(&send.message.address);
            let queues = address.map_or(1, |id| addresses.reach(id).len().max(1));
            queues + usize::try_from(send.message.size() / BYTES).unwrap_or(0)
        }
    }
}
