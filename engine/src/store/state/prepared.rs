// SPDX-License-Identifier: Apache-2.0
//! Prepared XA branches: the durable state of distributed transactions.

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::id::{MessageId, PreparedId, QueueId, Xid};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::State;
use super::commit_part::BranchName;
use crate::address::ledger::{Ledger, weight};
use crate::journal::Liveness;
use crate::journal::record::{
    CommitPart, CommitPartRecord, Key, PreparedRecord, PreparedSendRecord, Record, level_2,
};
use crate::state::operation::Operation;

/// An XA branch that is in doubt, or that an operator has ended heuristically; or a part of a large commit.
#[derive(Debug, Default)]
pub struct PreparedBranch {
    /// Its journal record; `None` only during replay. That of a part has an XID only for [`PreparedBranches::iter`] to list.
    record: Option<PreparedRecord>,
    /// Set for a part of a large commit.
    part: Option<CommitPart>,
    /// The messages that it sends, in order.
    sends: OrderedMap<MessageId, PreparedSendRecord>,
    /// Settlements that are not in the journal: of non-durable messages, or other than acknowledgements. A restart loses them,
    /// and the messages are delivered again.
    volatile: Vec<Operation>,
}

impl PreparedBranch {
    /// Messages that it sends when it commits, in their order.
    pub fn messages(&self) -> impl Iterator<Item = &Message> {
        self.sends.values().map(|send| &*send.message.message)
    }

    /// The journal records of those messages.
    pub(crate) fn sends(&self) -> impl Iterator<Item = &PreparedSendRecord> {
        self.sends.values()
    }

    /// The settlements that are not in the journal.
    pub(crate) fn volatile(&self) -> &[Operation] {
        &self.volatile
    }

    /// The queues whose messages it settles, with repetitions.
    pub(crate) fn settled_queues(&self) -> impl Iterator<Item = QueueId> {
        let acknowledged = self.record.iter().flat_map(|record| &record.acknowledged);
        let volatile = self
            .volatile
            .iter()
            .filter_map(|operation| match operation {
                Operation::Settle { queue, .. } => Some(*queue),
                Operation::Send(_) => None,
            });
        acknowledged.map(|(queue, _)| *queue).chain(volatile)
    }

    /// The operations of its commit: the sends, the acknowledgements, then the volatile ones.
    fn operations(&self) -> Vec<Operation> {
        let send = |send: &PreparedSendRecord| {
            Operation::Send(Send {
                message: Arc::clone(&send.message.message),
                retain: false,
                packet: None,
                routing: send.routing,
                transaction: None,
                upload: None,
                ticket: None,
            })
        };
        let mut operations: Vec<Operation> = self.sends.values().map(send).collect();
        let acknowledged = self.record.iter().flat_map(|record| &record.acknowledged);
        operations.extend(
            acknowledged.map(|(queue, message)| Operation::acknowledgement(*queue, *message)),
        );
        operations.extend(self.volatile.iter().cloned());
        operations
    }
}

/// All prepared XA branches.
///
/// *Invariants*: each branch with a record is in `by_xid` or, if it is a part, in `by_part`; `memory` is the total weight of
/// their messages; the ids of a branch's messages lie between its own id and that of the next branch.
#[derive(Debug, Default)]
pub struct PreparedBranches {
    branches: OrderedMap<PreparedId, PreparedBranch>,
    by_xid: OrderedMap<Xid, PreparedId>,
    by_part: OrderedMap<CommitPart, PreparedId>,
    memory: Ledger,
}

impl PreparedBranches {
    /// The client's branch with that XID.
    pub fn named(&self, xid: &Xid) -> Option<(&PreparedRecord, &PreparedBranch)> {
        self.get(*self.by_xid.get(xid)?)
    }

    /// The branch with that id.
    pub(crate) fn get(&self, id: PreparedId) -> Option<(&PreparedRecord, &PreparedBranch)> {
        let branch = self.branches.get(&id)?;
        Some((branch.record.as_ref()?, branch))
    }

    /// The place in its transaction of the branch with that id, if it is a part.
    pub(crate) fn part(&self, id: PreparedId) -> Option<CommitPart> {
        self.branches.get(&id)?.part
    }

    /// The ids of all parts.
    pub(crate) fn parts(&self) -> &OrderedMap<CommitPart, PreparedId> {
        &self.by_part
    }

    /// The journal record of a branch or a part.
    pub(crate) fn record(&self, id: PreparedId) -> Option<Record> {
        let (record, branch) = self.get(id)?;
        Some(match branch.part {
            Some(part) => BranchName::Part(part).record(id, record.at, record.acknowledged.clone()),
            None => Record::Prepared(record.clone()),
        })
    }

    /// All branches, in the order in which they were prepared.
    pub fn iter(&self) -> impl Iterator<Item = (&PreparedRecord, &PreparedBranch)> {
        let branches = self.branches.values();
        branches.filter_map(|branch| Some((branch.record.as_ref()?, branch)))
    }

    /// The branches of transaction managers: [`PreparedBranches::iter`] without the parts of large commits.
    pub fn of_clients(&self) -> impl Iterator<Item = (&PreparedRecord, &PreparedBranch)> {
        self.iter().filter(|(_, branch)| branch.part.is_none())
    }

    /// One step of a pass over all messages: the next higher id, which is that of a message or else of a branch.
    pub(crate) fn next_after(&self, id: MessageId) -> Option<(MessageId, Option<&Message>)> {
        let next = id.0 + 1;
        let current = self.branches.range(..PreparedId(next)).next_back();
        match current.and_then(|(_, it)| it.sends.range(MessageId(next)..).next()) {
            Some((id, send)) => Some((*id, Some(&*send.message.message))),
            None => self
                .branches
                .range(PreparedId(next)..)
                .next()
                .map(|(id, _)| (MessageId(id.0), None)),
        }
    }

    /// The number of branches.
    pub fn len(&self) -> usize {
        self.branches.len()
    }

    /// Whether there are no branches.
    pub fn is_empty(&self) -> bool {
        self.branches.is_empty()
    }

    /// The memory of their messages.
    pub fn memory(&self) -> Ledger {
        self.memory
    }

    /// The operations of the branch's commit.
    pub(crate) fn operations(&self, id: PreparedId) -> Vec<Operation> {
        let branch = self.branches.get(&id);
        branch.map(PreparedBranch::operations).unwrap_or_default()
    }

    /// The durable state, one line per record.
    pub fn lines(&self) -> Vec<String> {
        let branch = |branch: &PreparedBranch| {
            let sends = branch.sends.values().map(|send| format!("{send:?}"));
            let mut lines: Vec<String> = sends.collect();
            lines.push(format!("{:?}", branch.record));
            lines
        };
        self.branches.values().flat_map(branch).collect()
    }

    /// Checks the invariants; for the simulator and tests.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        let mut memory = Ledger::default();
        let mut named = OrderedSet::new();
        for (id, branch) in &self.branches {
            let next = self.branches.range(PreparedId(id.0 + 1)..).next();
            let next = next.map_or(u64::MAX, |(id, _)| id.0);
            let between = |message: &MessageId| (id.0..next).contains(&message.0);
            assert!(branch.sends.keys().all(between), "numbers of {id}");
            branch.messages().for_each(|one| memory.add(weight(one)));
            let Some(record) = &branch.record else {
                continue;
            };
            let indexed = match &branch.part {
                Some(part) => self.by_part.get(part),
                None => self.by_xid.get(&record.xid),
            };
            assert_eq!(indexed, Some(id), "{}", record.xid);
            named.insert(*id);
            let over = record.heuristic.is_some();
            let nothing = branch.sends.is_empty() && record.acknowledged.is_empty();
            assert!(!over || nothing, "{} is over", record.xid);
        }
        assert_eq!(self.memory, memory, "prepared branches: ledger");
        let indexed = self.by_xid.len() + self.by_part.len();
        assert_eq!(indexed, named.len(), "prepared branches: names");
    }
}

/// Applies the records of prepared branches. Compaction can move a branch's record behind its messages.
impl State {
    pub(super) fn apply_prepared(&mut self, record: &PreparedRecord, live: &mut Liveness) {
        let branch = self.prepared.branches.entry(record.id).or_default();
        branch.record = Some(record.clone());
        self.prepared.by_xid.insert(record.xid.clone(), record.id);
        if record.heuristic.is_some() {
            branch.volatile.clear();
            let sends = std::mem::take(&mut branch.sends);
            self.release_prepared_sends(sends, live);
        }
    }

    pub(super) fn apply_commit_part(&mut self, record: &CommitPartRecord) {
        let branch = self.prepared.branches.entry(record.id).or_default();
        branch.record = Some(level_2::branch_of(record));
        branch.part = Some(record.part);
        self.prepared.by_part.insert(record.part, record.id);
    }

    pub(super) fn apply_prepared_send(&mut self, record: &PreparedSendRecord) {
        let branch = self.prepared.branches.entry(record.branch).or_default();
        let message = &record.message.message;
        if branch.sends.insert(message.id, record.clone()).is_none() {
            self.large.acquire_of(message);
            self.prepared.memory.add(weight(message));
            self.charge_globally(message);
        }
    }

    pub(super) fn apply_prepared_ended(&mut self, id: PreparedId, live: &mut Liveness) {
        live.dead(Key::Prepared(id));
        self.owners.remove(id.0, live);
        let Some(branch) = self.prepared.branches.remove(&id) else {
            return;
        };
        if let Some(part) = branch.part {
            self.prepared.by_part.remove(&part);
        } else if let Some(record) = branch.record {
            self.prepared.by_xid.remove(&record.xid);
        }
        self.release_prepared_sends(branch.sends, live);
    }

    fn release_prepared_sends(
        &mut self,
        sends: OrderedMap<MessageId, PreparedSendRecord>,
        live: &mut Liveness,
    ) {
        self.work.spend_each(sends.len());
        for (id, send) in sends {
            let message = &send.message.message;
            self.large.release_of(message);
            self.prepared.memory.subtract(weight(message));
            self.uncharge_globally(message);
            live.dead(Key::PreparedSend(id));
        }
    }

    /// The record of a branch's message, for compaction to rewrite.
    pub(crate) fn prepared_send_record(&self, id: MessageId) -> Option<PreparedSendRecord> {
        let mut branches = self.prepared.branches.range(..PreparedId(id.0));
        let (_, branch) = branches.next_back()?;
        branch.sends.get(&id).cloned()
    }

    /// The record of a client's branch.
    pub(crate) fn prepared_record(&self, id: PreparedId) -> Option<PreparedRecord> {
        self.prepared.branches.get(&id)?.record.clone()
    }

    /// After replay: messages whose branch has no record belong to one that ended long ago.
    pub(crate) fn remove_orphan_branches(&mut self, live: &mut Liveness) {
        let branches = self.prepared.branches.iter();
        let orphans = branches.filter(|(_, branch)| branch.record.is_none());
        let orphans: Vec<PreparedId> = orphans.map(|(id, _)| *id).collect();
        for id in orphans {
            self.apply_prepared_ended(id, live);
        }
    }

    /// After replay: withholds from delivery the messages that prepared branches have acknowledged.
    pub(crate) fn reserve_acknowledged(&mut self) {
        let branches = self.prepared.branches.values();
        let records = branches.filter_map(|branch| branch.record.as_ref());
        for (queue, message) in records.flat_map(|record| &record.acknowledged) {
            if let Some(queue) = self.queues.get_mut(*queue) {
                queue.reserve(*message);
            }
        }
    }

    /// Sets the operations of a prepared branch that are not in the journal.
    pub(crate) fn keep_volatile_operations(&mut self, id: PreparedId, operations: Vec<Operation>) {
        if let Some(branch) = self.prepared.branches.get_mut(&id) {
            branch.volatile = operations;
        }
    }
}
