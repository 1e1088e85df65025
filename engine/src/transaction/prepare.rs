// SPDX-License-Identifier: Apache-2.0
//! Prepares XA branches. A prepared branch stores its sends, which are routed at commit. The messages that it acknowledges
//! stay on their queues, reserved.

use std::sync::Arc;

use hind_model::command::{Outcome, Send};
use hind_model::event::Prepared;
use hind_model::id::{ConnectionId, MessageId, PreparedId, QueueId, SessionId, Xid};
use hind_model::xa::XaError;

use super::Transactions;
use super::conclude::{prepared_id, targets_of_branch};
use super::end::{commit_refusal, undo_operations};
use crate::clients::session::transaction::Transaction;
use crate::journal::record::{MessageRecord, PreparedSendRecord, Record};
use crate::keys::QueuedMessage;
use crate::routing::Router;
use crate::state::State;
use crate::state::commit_part::BranchName;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::store::commit::Change;
use crate::turn::{Turn, Unit};

/// The records and operations collected during a prepare.
#[derive(Debug, Default)]
struct Preparation {
    unit: Unit,
    /// The acknowledgements that are journalled.
    acknowledged: Vec<(QueueId, MessageId)>,
    /// The settlements that are not: those of non-durable messages, and outcomes other than acceptance.
    volatile: Vec<Operation>,
    /// Messages that move from pages to the journal, so that the branch keeps no page alive.
    unpaged: Vec<QueuedMessage>,
}

impl Preparation {
    fn send(&mut self, branch: PreparedId, number: MessageId, send: Send) {
        let mut message = send.message;
        Arc::make_mut(&mut message).id = number;
        self.unit.push(Record::PreparedSend(PreparedSendRecord {
            branch,
            routing: send.routing,
            message: MessageRecord {
                message,
                routes: Default::default(),
            },
        }));
    }
}

impl Transactions {
    /// Makes a branch durable without applying it. After [`XaError::RolledBack`], the branch no longer exists.
    pub(super) fn prepare_branch(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        turn: &mut Turn<'_>,
    ) -> Result<Prepared, XaError> {
        // Another session may have prepared or ended the branch, and that may not be durable yet.
        router.store.wait_for_everything(from, turn);
        self.check_idle(router.clients, from, session, xid)?;
        let owner = self.branches.owner(xid).cloned();
        let Some(transaction) =
            self.take_branch(router.store, router.clients, xid, XaError::Protocol)
        else {
            return prepared_id(router.store.state(), xid).map(|_| Prepared::Ready);
        };
        if !self.can_hold(router.store, &transaction) || !can_commit(router, &transaction, turn) {
            undo_operations(router, Some(from), transaction.operations, turn);
            return Err(XaError::RolledBack);
        }
        // An empty branch is stored too: programs that were written for Artemis decide it whatever its vote was.
        let name = BranchName::Client(xid);
        write_prepared(
            router.store,
            from,
            name,
            owner,
            transaction.operations,
            turn,
        );
        Ok(Prepared::Ready)
    }

    /// Whether the messages of one more prepared branch stay within the limit.
    pub(super) fn can_hold(&self, store: &Store, transaction: &Transaction) -> bool {
        let held = store.prepared().memory().bytes + self.large_commits.preparing_bytes();
        held + transaction.bytes <= store.settings().limits.prepared_bytes
    }
}

/// Whether a commit of the branch would succeed now.
fn can_commit(router: &mut Router<'_>, transaction: &Transaction, turn: &mut Turn<'_>) -> bool {
    // The prepare itself writes the messages once.
    let copies = 1 + super::COPIES_AT_COMMIT;
    commit_refusal(router.store.state(), router.flow, transaction, copies, turn).is_none()
        && targets_of_branch(router, &transaction.operations, turn).is_some()
}

/// Stores operations as a prepared branch, in one unit.
pub(super) fn write_prepared(
    store: &mut Store,
    from: ConnectionId,
    name: BranchName<'_>,
    owner: Option<Arc<str>>,
    operations: Vec<Operation>,
    turn: &mut Turn<'_>,
) -> PreparedId {
    let id = PreparedId(store.new_id(turn));
    store.set_owner(id.0, owner, turn);
    let mut preparation = Preparation::default();
    for operation in operations {
        match operation {
            Operation::Send(send) => {
                let number = MessageId(store.new_id(turn));
                preparation.send(id, number, send);
            }
            Operation::Settle {
                queue,
                messages,
                outcome: Outcome::Accepted,
            } => {
                for message in messages {
                    prepare_acknowledgement(store.state(), queue, message, &mut preparation);
                }
            }
            settle => preparation.volatile.push(settle),
        }
    }
    let Preparation {
        unit,
        acknowledged,
        volatile,
        unpaged,
    } = preparation;
    let mut change = Change::new(Some(from), store.settings().sync_transactional);
    change.write_first(unit);
    change.write_last([name.record(id, turn.wall().stamp(), acknowledged)]);
    store.commit_unpaging(change, &unpaged, turn);
    store.state_mut().keep_volatile_operations(id, volatile);

    id
}

/// Adds an acknowledgement to the branch. It survives a restart only if the message is durable.
fn prepare_acknowledgement(
    state: &State,
    queue_id: QueueId,
    message: MessageId,
    preparation: &mut Preparation,
) {
    let queue = state.queues().get(queue_id);
    let Some((queue, entry)) = queue.and_then(|queue| Some((queue, queue.entry(message)?))) else {
        return;
    };
    let place = entry.paged;
    let page = place.and_then(|place| state.pages().get(place.page));
    let logs = match place {
        None => queue.logs(&entry.message),
        Some(at) => queue.logs_page(at.page) && page.is_some_and(|page| page.is_durable(at.index)),
    };
    if !logs {
        preparation.volatile.push(Operation::Settle {
            queue: queue_id,
            messages: vec![message],
            outcome: Outcome::Accepted,
        });
        return;
    }
    preparation.acknowledged.push((queue_id, message));
    if place.is_some() {
        preparation
            .unpaged
            .push(QueuedMessage::new(queue_id, message));
    }
}
