// SPDX-License-Identifier: Apache-2.0
//! Local transactions of a connection, and what all transactions collect while they are open.

use std::collections::btree_map::Entry;
use std::time::Duration;

use hind_model::command::{Send, Settle};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, Ticket, TransactionId};

use super::end::{apply_operations, commit_refusal, targets_of, undo_operations};
use super::large_commit::Requester;
use super::{Transactions, keep};
use crate::audit_log::messages::{TransactionStep, audit_operation};
use crate::clients::Clients;
use crate::clients::session::transaction::Transaction;
use crate::delivery::settle::{consumer_queue, settle_in_rolled_back_branch, take_deliveries};
use crate::keys::{ConsumerKey, SessionKey};
use crate::notice::Notice;
use crate::routing::Router;
use crate::routing::sender::Sender;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::{Turn, Unit};

impl Transactions {
    /// Begins a local transaction, which is rolled back after `timeout` if one is given.
    pub(crate) fn begin(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        id: TransactionId,
        timeout: Option<Duration>,
        turn: &mut Turn<'_>,
    ) {
        let from = caller.connection;
        let deadline = turn.now.monotonic.after(timeout.unwrap_or(Duration::MAX));
        let limit = store.settings().limits.transactions;
        let Some(client) = clients.get_mut(from) else {
            return;
        };
        let open = client.transactions.len();
        let refusal = match client.transactions.entry(id) {
            Entry::Occupied(_) => Refusal::TransactionOpen,
            Entry::Vacant(_) if client.associations.contains_key(&id) => Refusal::TransactionOpen,
            Entry::Vacant(_) if open >= limit => {
                Refusal::LimitReached("open transactions of one connection")
            }
            Entry::Vacant(place) => {
                place.insert(Transaction::new(caller.session, deadline));
                if timeout.is_some() {
                    self.deadlines.insert((deadline, from, id));
                }
                return;
            }
        };
        clients.answer(store, from, None, Err(refusal), turn);
    }

    /// Adds a send to a transaction. The send is admitted now and routed at commit.
    pub(crate) fn send(
        &mut self,
        router: &mut Router<'_>,
        sender: &Sender<'_>,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let Some(transaction) = send.transaction else {
            return Err(Refusal::Unknown("transaction"));
        };
        let from = sender.from;
        self.open_transaction(router.clients, from, transaction)?;
        if sender.has_headers
            && !self.take_acknowledged(router, sender, transaction, &mut send, turn)?
        {
            return Ok(());
        }
        let Some(send) = router.admit_ahead(sender, send, turn)? else {
            return Ok(());
        };
        let audited = router.store.settings().audit.message;
        let audited = audited.then(|| Operation::Send(send.clone()));
        let size = send.message.size();
        let open = self.reserve_operation(router.store, router.clients, from, transaction, size)?;
        open.bytes += size;
        let body = send.message.body.large();
        open.operations.push(Operation::Send(send));
        if let Some(audited) = audited {
            let step = TransactionStep::Added(transaction);
            audit_operation(router.store, router.clients, from, &audited, step, turn);
        }
        if let Some(large) = body {
            router.store.bodies_mut().acquire(large.id);
        }
        Ok(())
    }

    /// Adds a consumer's outcome to an open transaction.
    ///
    /// # Errors
    /// The consumer, its deliveries or the transaction are unknown, or the transaction is full.
    pub(crate) fn settle_in_transaction(
        &mut self,
        router: &mut Router<'_>,
        key: ConsumerKey,
        transaction: TransactionId,
        settle: Settle,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let (from, queue) = (key.0, consumer_queue(router.clients, key)?);
        // Checked first, so that refused deliveries stay with the consumer.
        if let Err(refusal) =
            self.reserve_operation(router.store, router.clients, from, transaction, 0)
        {
            if let Refusal::Xa(_) = refusal {
                settle_in_rolled_back_branch(router, key, queue, settle.deliveries, turn);
            }
            return Err(refusal);
        }
        let kept = keep::to_keep(router.store, router.clients, key, settle.deliveries);
        let Some(messages) = take_deliveries(router.store, key, queue, settle, turn.now)? else {
            return Ok(());
        };
        keep::remember(router.store, key, queue, kept, &messages, turn);
        let operation = Operation::Settle {
            queue,
            messages: messages.into_vec(),
            outcome: settle.outcome,
        };
        if router.store.settings().audit.message {
            let step = TransactionStep::Added(transaction);
            audit_operation(router.store, router.clients, from, &operation, step, turn);
        }
        self.reserve_operation(router.store, router.clients, from, transaction, 0)?
            .operations
            .push(operation);
        // The limit of unsettled deliveries may have held the consumer back.
        router.store.mark_dirty(queue);
        Ok(())
    }

    /// Marks a transaction as failed: after losing one of its messages, it must not commit the others.
    pub(crate) fn fail_transaction(
        &mut self,
        clients: &mut Clients,
        from: ConnectionId,
        id: TransactionId,
        why: Refusal,
    ) {
        if let Ok(open) = self.open_transaction(clients, from, id) {
            open.failed.get_or_insert(why);
        }
    }

    /// Commits a local transaction, or rolls it back if the commit is refused.
    pub(crate) fn commit_transaction(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        id: TransactionId,
        ticket: Option<Ticket>,
        turn: &mut Turn<'_>,
    ) {
        let Some(transaction) = self.take_transaction(router.store, router.clients, from, id)
        else {
            let refusal = Refusal::Unknown("transaction");
            router
                .clients
                .answer(router.store, from, ticket, Err(refusal), turn);
            return;
        };
        if self
            .large_commits
            .is_large(router.store, &transaction.operations)
        {
            let requester = Requester::local(from, transaction.session, ticket);
            return self
                .large_commits
                .begin(router, requester, transaction, None, turn);
        }
        // Addresses that were deleted since the sends are created again; if that fails, the transaction is rolled back.
        let targets = match commit_refusal(
            router.store.state(),
            router.flow,
            &transaction,
            super::COPIES_AT_COMMIT,
            turn,
        ) {
            Some(refusal) => Err(refusal),
            None => targets_of(
                router,
                from,
                transaction.session,
                &transaction.operations,
                turn,
            ),
        };
        let result = match targets {
            Ok(targets) => {
                let operations = transaction.operations;
                apply_operations(router, Some(from), operations, targets, Unit::new(), turn);
                Ok(())
            }
            Err(refusal) => {
                if let Refusal::DuplicateId(_) = refusal {
                    router.store.wait_for_original(from, turn);
                }
                undo_operations(router, Some(from), transaction.operations, turn);
                Err(refusal)
            }
        };
        router
            .clients
            .answer(router.store, from, ticket, result, turn);
    }

    /// Rolls back a local transaction: on request, when its session closes, or on timeout. On request it also rolls back the work of
    /// an XA branch.
    pub(crate) fn rollback_transaction(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        id: TransactionId,
        ticket: Option<Ticket>,
        turn: &mut Turn<'_>,
    ) {
        let result = self
            .take_transaction(router.store, router.clients, from, id)
            .map(|transaction| transaction.operations)
            .or_else(|| self.give_up_work(router.store, router.clients, from, id))
            .map(|operations| {
                if router.store.settings().audit.message {
                    for operation in &operations {
                        let step = TransactionStep::RolledBack(id);
                        audit_operation(router.store, router.clients, from, operation, step, turn);
                    }
                }
                undo_operations(router, Some(from), operations, turn);
            })
            .ok_or(Refusal::Unknown("transaction"));
        router
            .clients
            .answer(router.store, from, ticket, result, turn);
    }

    /// Rolls back the transactions and branches that have timed out. A later commit is refused.
    pub(crate) fn time_out_transactions(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        while let Some((deadline, client, id)) = self.deadlines.first().copied() {
            if deadline > turn.now.monotonic || router.store.is_exhausted() {
                break;
            }
            turn.notices.push(Notice::TransactionTimedOut {
                client,
                transaction: id,
            });
            self.rollback_transaction(router, client, id, None, turn);
        }
        self.time_out_branches(router, turn);
    }

    /// The transaction with this id on a connection: a local one, or the XA branch that a session is associated with.
    fn open_transaction<'a>(
        &'a mut self,
        clients: &'a mut Clients,
        from: ConnectionId,
        id: TransactionId,
    ) -> Result<&'a mut Transaction, Refusal> {
        let client = clients.get_mut(from).ok_or(Refusal::Unknown("client"))?;
        if let Some(association) = client.associations.get(&id) {
            return self.branches.transaction_of(association);
        }
        let open = client.transactions.get_mut(&id);
        open.ok_or(Refusal::Unknown("transaction"))
    }

    /// The open transaction, if another operation with `bytes` of messages fits into it. Otherwise marks it as failed.
    pub(super) fn reserve_operation<'a>(
        &'a mut self,
        store: &'a Store,
        clients: &'a mut Clients,
        from: ConnectionId,
        id: TransactionId,
        bytes: u64,
    ) -> Result<&'a mut Transaction, Refusal> {
        let limits = store.settings().limits;
        let open = self.open_transaction(clients, from, id)?;
        let full = open.operations.len() >= limits.transaction_operations
            || open.bytes + bytes > limits.transaction_bytes;
        if full {
            let refusal = Refusal::LimitReached("size of one transaction");
            open.failed = Some(refusal.clone());
            return Err(refusal);
        }
        Ok(open)
    }

    /// Removes a local transaction from its connection.
    fn take_transaction(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: TransactionId,
    ) -> Option<Transaction> {
        let client = clients.get_mut(from)?;
        let transaction = client.transactions.remove(&id)?;
        let deadline = (transaction.deadline, from, id);
        self.deadlines.remove(&deadline);
        release_bodies(store, &transaction.operations);
        Some(transaction)
    }
}

/// Releases a transaction's references to large bodies. A new owner must acquire them before the turn ends.
pub(super) fn release_bodies(store: &mut Store, operations: &[Operation]) {
    if store.has_no_bodies() {
        return;
    }
    for operation in operations {
        if let Operation::Send(send) = operation {
            store.bodies_mut().release_of(&send.message);
        }
    }
}
