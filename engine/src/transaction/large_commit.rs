// SPDX-License-Identifier: Apache-2.0
//! Commits a transaction that is too large for one turn, a part per turn. FORMAT.md, "Large commits".
//!
//! Each part is first stored like a prepared branch. Storing the last one commits the transaction; then the parts are
//! applied in order. After a crash or failover, the parts are applied if the last one is among them and discarded if not.
//! The parts of a [large XA branch](super::large_branch) are stored, applied and discarded in the same way.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::event::{Answer, Event, Prepared, Refusal};
use hind_model::id::{ConnectionId, PreparedId, QueueId, SessionId, Ticket, Xid};
use hind_model::ordered::OrderedSet;
use hind_model::xa::XaError;

use super::commit::release_bodies;
use super::conclude::{end_prepared, targets_of_branch};
use super::end::{duplicate_refusal, early_refusal, targets_of, undo_operations};
use super::large_branch::{join_all, write_link};
use super::prepare::write_prepared;
use crate::clients::Clients;
use crate::clients::session::transaction::Transaction;
use crate::journal::record::{CommitPart, PartKind, Record};
use crate::journal::{Level, Position};
use crate::routing::Router;
use crate::state::commit_part::{BranchName, Decision};
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::Turn;

/// The client that waits for a commit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Requester {
    from: ConnectionId,
    role: Role,
    ticket: Option<Ticket>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Role {
    /// It owns a local transaction of this session.
    Local(SessionId),
    TransactionManager,
    /// It ends an XA branch heuristically. The operations are not applied in its name, and management replies to it.
    Operator,
}

/// The large commits in progress.
#[derive(Debug, Default)]
pub(crate) struct LargeCommits {
    commits: VecDeque<LargeCommit>,
    /// The backup would take the parts for XA branches in doubt, so every commit is one unit.
    is_disabled: bool,
    /// XA branches may be stored in parts although that is disabled.
    must_join: bool,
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
    /// The queues to which discarded parts return messages.
    suspended: Vec<QueueId>,
    /// It keeps a [long transaction](Store::begin_long_transaction) open.
    is_mirroring: bool,
}

/// An XA branch that is being prepared.
#[derive(Debug)]
struct Preparing {
    xid: Xid,
    owner: Option<Arc<str>>,
    /// The size of its messages.
    bytes: u64,
}

#[derive(Debug)]
enum Phase {
    /// Ends when all operations are in parts, or one is refused.
    Storing {
        operations: VecDeque<Operation>,
        /// How many operations at the front may be settlements that precede a send. A mirror gets the sends first, so that a target
        /// with only some parts lacks no message.
        unsorted: usize,
        duplicate_ids: OrderedSet<(Arc<str>, Bytes)>,
        /// `None` for a commit.
        preparing: Option<Preparing>,
    },
    /// The parts stay in the journal until the transaction manager decides.
    Prepared,
    /// Ends with the last part.
    Applying,
    /// Ends with the last part; the requester gets the refusal.
    Discarding(Option<Refusal>),
}

impl LargeCommits {
    /// Sets the highest format level that the other broker of the pair supports.
    pub(crate) fn set_level(&mut self, level: Level) {
        let is_disabled = level == Level::FIRST;
        self.must_join = is_disabled && (self.must_join || !self.is_disabled);
        self.is_disabled = is_disabled;
    }

    fn preparing(&self) -> impl Iterator<Item = &Preparing> {
        self.commits.iter().filter_map(|it| match &it.phase {
            Phase::Storing { preparing, .. } => preparing.as_ref(),
            _ => None,
        })
    }

    /// Whether the parts of this XA branch are being stored.
    pub(super) fn is_preparing(&self, xid: &Xid) -> bool {
        self.preparing().any(|it| it.xid == *xid)
    }

    /// Whether the parts of any XA branch are being stored.
    pub(super) fn is_preparing_any(&self) -> bool {
        self.preparing().next().is_some()
    }

    /// The size of the messages of the XA branches that are being prepared.
    pub(super) fn preparing_bytes(&self) -> u64 {
        self.preparing().map(|it| it.bytes).sum()
    }

    /// Whether these operations are too much work for one turn.
    pub(super) fn is_large(&self, store: &mut Store, operations: &[Operation]) -> bool {
        let most = store.portion().saturating_mul(2);
        if self.is_disabled || most == usize::MAX {
            return false;
        }
        let mut total = 0;
        operations.iter().any(|operation| {
            total += weight(store, operation);
            total > most
        })
    }

    /// Starts to commit a transaction that was taken from its connection, or to prepare it with the XID and the owner in `prepares`.
    /// The requester waits until that ends.
    pub(super) fn begin(
        &mut self,
        router: &mut Router<'_>,
        requester: Requester,
        transaction: Transaction,
        prepares: Option<(Xid, Option<Arc<str>>)>,
        turn: &mut Turn<'_>,
    ) {
        // A part stores its messages once more.
        let copies = 1 + super::COPIES_AT_COMMIT;
        if let Some(refusal) = early_refusal(
            router.store.state(),
            router.flow,
            &transaction,
            copies,
            turn,
        ) {
            undo_operations(router, Some(requester.from), transaction.operations, turn);
            return requester.answer(router.store, router.clients, Some(refusal), turn);
        }
        if !router.store.has_no_bodies() {
            for operation in &transaction.operations {
                if let Operation::Send(send) = operation {
                    router.store.bodies_mut().acquire_of(&send.message);
                }
            }
        }
        router.clients.begin_job(Some(requester.from));
        // The id alone is unique here, but a merge may bring the parts of the other broker.
        let id = u128::from(router.store.random().number()) << 64
            | u128::from(router.store.new_id(turn));
        let bytes = transaction.bytes;
        let phase = Phase::Storing {
            unsorted: match router.store.mirrors().is_on() {
                true => transaction.operations.len(),
                false => 0,
            },
            operations: transaction.operations.into(),
            duplicate_ids: OrderedSet::new(),
            preparing: prepares.map(|(xid, owner)| Preparing { xid, owner, bytes }),
        };
        self.commits
            .push_back(LargeCommit::new(id, Some(requester), Vec::new(), phase));
    }

    /// Starts to apply or discard the stored parts of a commit. The requester waits until that ends.
    pub(super) fn begin_ending(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        id: u128,
        requester: Option<Requester>,
        parts: Vec<PreparedId>,
        applies: bool,
    ) {
        clients.begin_job(requester.map(|requester| requester.from));
        let mut commit = LargeCommit::new(id, requester, parts, Phase::Applying);
        if !applies {
            commit.begin_discarding(store, None);
        } else if requester.is_none() {
            // It may have been applied in part before a restart.
            commit.begin_mirroring(store);
        }
        self.commits.push_back(commit);
    }

    /// Takes over the commits whose parts recovery or a merge has found. Without `discards`, it leaves those that lack
    /// their last part, which may still arrive.
    pub(crate) fn resume(&mut self, store: &mut Store, clients: &mut Clients, discards: bool) {
        for (id, stored) in store.prepared().commit_parts() {
            let applies = stored.decision == Decision::Committed;
            let is_known = self.commits.iter().any(|commit| commit.id == id);
            if !is_known && (applies || discards && stored.decision == Decision::None) {
                self.begin_ending(store, clients, id, None, stored.branches, applies);
            }
        }
    }

    /// Whether a commit can take its next step.
    pub(crate) fn is_ready(&self, store: &Store) -> bool {
        self.must_join || self.next_due(store).is_some()
    }

    /// With a mirror, one commit is applied at a time. Overlapping ones could keep its transaction open without end.
    fn next_due(&self, store: &Store) -> Option<usize> {
        let is_taken = store.mirrors().is_on() && self.commits.iter().any(|it| it.is_mirroring);
        let waits =
            |it: &LargeCommit| is_taken && !it.is_mirroring && matches!(it.phase, Phase::Applying);
        self.commits
            .iter()
            .position(|it| it.is_due(store) && !waits(it))
    }

    /// Takes one step of one commit.
    pub(super) fn step(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        if std::mem::take(&mut self.must_join) {
            join_all(router.store, turn);
        }
        let ready = self.next_due(router.store);
        let Some(mut commit) = ready.and_then(|at| self.commits.remove(at)) else {
            return;
        };
        match commit.phase {
            Phase::Storing { .. } => commit.store_part(router, turn),
            Phase::Prepared => unreachable!("a prepared branch has left the list"),
            Phase::Applying => {
                commit.begin_mirroring(router.store);
                commit.end_part(router, true, turn);
            }
            Phase::Discarding(_) => commit.end_part(router, false, turn),
        }
        router.store.spend_each(router.store.portion());
        let is_prepared = matches!(commit.phase, Phase::Prepared);
        self.must_join |= is_prepared && self.is_disabled;
        let is_storing = matches!(commit.phase, Phase::Storing { .. });
        if is_prepared || commit.parts.is_empty() && !is_storing {
            return commit.finish(router.store, router.clients, turn);
        }
        commit.awaited = turn.storage.appended();
        self.commits.push_back(commit);
    }
}

impl Requester {
    pub fn local(from: ConnectionId, session: SessionId, ticket: Option<Ticket>) -> Self {
        Self {
            from,
            role: Role::Local(session),
            ticket,
        }
    }

    pub fn of_branch(from: ConnectionId, ticket: Ticket) -> Self {
        Self {
            from,
            role: Role::TransactionManager,
            ticket: Some(ticket),
        }
    }

    pub fn operator(from: ConnectionId) -> Self {
        Self {
            from,
            role: Role::Operator,
            ticket: None,
        }
    }

    /// The connection in whose name the operations are applied.
    pub fn owner(self) -> Option<ConnectionId> {
        (self.role != Role::Operator).then_some(self.from)
    }

    fn answer(
        self,
        store: &mut Store,
        clients: &mut Clients,
        refusal: Option<Refusal>,
        turn: &mut Turn<'_>,
    ) {
        let refusal = refusal.map(|refusal| match self.role {
            Role::Local(_) => refusal,
            _ => Refusal::Xa(XaError::RolledBack),
        });
        clients.answer(
            store,
            self.from,
            self.ticket,
            refusal.map_or(Ok(()), Err),
            turn,
        );
    }

    /// Why the sends among the operations have no target, if one has none.
    fn target_refusal(
        self,
        router: &mut Router<'_>,
        operations: &[Operation],
        turn: &mut Turn<'_>,
    ) -> Option<Refusal> {
        match self.role {
            Role::Local(session) => targets_of(router, self.from, session, operations, turn).err(),
            _ => targets_of_branch(router, operations, turn)
                .is_none()
                .then_some(Refusal::Xa(XaError::RolledBack)),
        }
    }
}

impl LargeCommit {
    /// Whether the next step may be taken. At a stalled gate it is not delayed: the client's connection cannot close, nor the
    /// broker stop, before the commit has ended.
    fn is_due(&self, store: &Store) -> bool {
        store.gate().is_open(self.awaited) || store.gate().is_stalled()
    }

    fn new(id: u128, requester: Option<Requester>, parts: Vec<PreparedId>, phase: Phase) -> Self {
        Self {
            id,
            requester,
            parts: parts.into(),
            phase,
            awaited: Position(0),
            suspended: Vec::new(),
            is_mirroring: false,
        }
    }

    fn begin_mirroring(&mut self, store: &mut Store) {
        if !std::mem::replace(&mut self.is_mirroring, true) {
            store.begin_long_transaction();
        }
    }

    /// Checks and stores the next part, or starts to roll back.
    fn store_part(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let (
            Phase::Storing {
                operations,
                unsorted,
                duplicate_ids,
                preparing,
            },
            Some(requester),
        ) = (&mut self.phase, self.requester)
        else {
            unreachable!("only a client's commit stores parts");
        };
        let mut part = take_part(router.store, operations, unsorted);
        if part.is_empty() {
            return;
        }
        let refusal = duplicate_refusal(router.store.state(), &part, duplicate_ids)
            .or_else(|| requester.target_refusal(router, &part, turn));
        if let Some(Refusal::DuplicateId(_)) = refusal {
            router.store.wait_for_original(requester.from, turn);
        }
        if refusal.is_some() {
            part.extend(std::mem::take(operations));
            release_bodies(router.store, &part);
            undo_operations(router, Some(requester.from), part, turn);
            return self.begin_discarding(router.store, refusal);
        }
        let name = CommitPart {
            commit: self.id,
            index: u32::try_from(self.parts.len()).expect("a part has at least one operation"),
            kind: match operations.is_empty() && preparing.is_none() {
                true => PartKind::Last,
                false => PartKind::Inner,
            },
        };
        release_bodies(router.store, &part);
        let branch = BranchName::Part(name);
        let stored = write_prepared(router.store, requester.from, branch, None, part, turn);
        self.parts.push_back(stored);
        if !operations.is_empty() {
            return;
        }
        self.phase = match preparing {
            Some(Preparing { xid, owner, .. }) => {
                write_link(router.store, requester.from, name, xid, owner.clone(), turn);
                Phase::Prepared
            }
            None => Phase::Applying,
        };
    }

    /// Suspends the queues of the stored parts until all are discarded, so that no newer message overtakes theirs.
    fn begin_discarding(&mut self, store: &mut Store, refusal: Option<Refusal>) {
        let parts = self.parts.iter().filter_map(|id| store.prepared().get(*id));
        let mut queues = OrderedSet::new();
        queues.extend(parts.flat_map(|(_, part)| part.settled_queues()));
        self.suspended = Vec::from_iter(queues);
        store.suspend_queues(&self.suspended);
        self.phase = Phase::Discarding(refusal);
    }

    /// Resumes the queues, and answers the requester.
    fn finish(self, store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        store.resume_queues(self.suspended);
        if self.is_mirroring {
            store.end_long_transaction(turn);
        }
        let Some(requester) = self.requester else {
            return;
        };
        match (self.phase, requester.ticket) {
            (Phase::Prepared, Some(ticket)) => {
                let ready = Box::new(Answer::Xa(Prepared::Ready));
                clients.send_event(store, requester.from, Event::Answer(ticket, ready), turn);
            }
            (Phase::Discarding(refusal), _) => requester.answer(store, clients, refusal, turn),
            _ => requester.answer(store, clients, None, turn),
        }
        clients.end_job(store, Some(requester.from), turn);
    }

    /// Applies or discards the first part.
    fn end_part(&mut self, router: &mut Router<'_>, applies: bool, turn: &mut Turn<'_>) {
        let from = self.requester.and_then(Requester::owner);
        // A connection that was closed meanwhile has no position for the messages to wait for.
        let from = from.filter(|from| router.clients.contains(*from));
        if let Some(id) = self.parts.pop_front() {
            end_prepared(router, from, id, applies, Record::PreparedEnded(id), turn);
        }
    }
}

/// Removes one portion of operations from the front, splitting a long settlement. A settlement among the `unsorted`
/// moves to the back instead.
fn take_part(
    store: &mut Store,
    operations: &mut VecDeque<Operation>,
    unsorted: &mut usize,
) -> Vec<Operation> {
    let (mut part, mut left) = (Vec::new(), store.portion());
    while left > 0
        && let Some(mut operation) = operations.pop_front()
    {
        if *unsorted > 0 {
            *unsorted -= 1;
            if matches!(operation, Operation::Settle { .. }) {
                operations.push_back(operation);
                left -= 1;
                continue;
            }
        }
        if let Operation::Settle {
            queue,
            messages,
            outcome,
        } = &mut operation
            && messages.len() > left
        {
            let portion = store.portion();
            for rest in messages[left..].chunks(portion).rev() {
                operations.push_front(Operation::Settle {
                    queue: *queue,
                    messages: rest.to_vec(),
                    outcome: *outcome,
                });
            }
            messages.truncate(left);
        }
        left = left.saturating_sub(weight(store, &operation));
        part.push(operation);
    }
    part
}

/// The work of committing an operation, in messages: a send counts for each queue that it may reach, and for its size.
fn weight(store: &mut Store, operation: &Operation) -> usize {
    const BYTES: u64 = 4_096;
    match operation {
        Operation::Settle { messages, .. } => messages.len(),
        Operation::Send(send) => {
            let address = store.addresses().id(&send.message.address);
            let queues = address.map_or(1, |id| {
                store.addresses_mut().matching_queues(id).len().max(1)
            });
            queues + usize::try_from(send.message.size() / BYTES).unwrap_or(0)
        }
    }
}
