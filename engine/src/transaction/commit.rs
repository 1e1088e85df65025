// SPDX-License-Identifier: Apache-2.0
//! Local transactions of a connection, and what all transactions collect while they are open.

use std::collections::btree_map::Entry;
use std::time::Duration;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId, Ticket, TransactionId};

use super::{Operation, Transaction};
use crate::address::full_policy::Verdict;
use crate::audit::messages::Part;
use crate::engine::{Engine, Turn, Unit};
use crate::notice::Notice;

impl Engine {
    /// A client begins a transaction, which is rolled back after `timeout`, if there is one.
    pub(crate) fn begin(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
        session: SessionId,
        timeout: Option<Duration>,
        turn: &mut Turn<'_>,
    ) {
        let deadline = turn.now.monotonic.after(timeout.unwrap_or(Duration::MAX));
        let limit = self.settings.limits.transactions;
        let Some(client) = self.clients.get_mut(from) else {
            return;
        };
        let open = client.transactions.len();
        let refusal = match client.transactions.entry(id) {
            Entry::Occupied(_) => Refusal::TransactionOpen,
            Entry::Vacant(_) if client.at_work.contains_key(&id) => Refusal::TransactionOpen,
            Entry::Vacant(_) if open >= limit => {
                Refusal::LimitReached("open transactions of one connection")
            }
            Entry::Vacant(place) => {
                place.insert(Transaction::new(session, deadline));
                if timeout.is_some() {
                    self.transaction_deadlines.insert((deadline, from, id));
                }
                return;
            }
        };
        self.answer(from, None, Err(refusal), turn);
    }

    /// Takes an open transaction out of its client's hands.
    fn take_transaction(&mut self, from: ConnectionId, id: TransactionId) -> Option<Transaction> {
        let client = self.clients.get_mut(from)?;
        let transaction = client.transactions.remove(&id)?;
        let deadline = (transaction.deadline, from, id);
        self.transaction_deadlines.remove(&deadline);
        self.let_bodies_go(&transaction);
        Some(transaction)
    }

    /// A transaction ends: whoever takes its large messages needs their bodies before this turn does.
    pub(super) fn let_bodies_go(&mut self, transaction: &Transaction) {
        for operation in &transaction.operations {
            if let Operation::Send(send) = operation {
                self.state.large.release_of(&send.message);
            }
        }
    }

    /// The transaction that a client calls so: one of its own, or the branch that one of its sessions is at work on.
    fn open_transaction(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
    ) -> Result<&mut Transaction, Refusal> {
        let client = self
            .clients
            .get_mut(from)
            .ok_or(Refusal::Unknown("client"))?;
        if let Some(at_work) = client.at_work.get(&id) {
            return self.branches.at_work(at_work);
        }
        let open = client.transactions.get_mut(&id);
        open.ok_or(Refusal::Unknown("transaction"))
    }

    /// A client sends a message inside a transaction: checked now, carried out at commit.
    pub(crate) fn send_in_transaction(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let Some(transaction) = send.transaction else {
            return Err(Refusal::Unknown("transaction"));
        };
        let checked = self.target(from, session, &send, turn);
        let checked = checked.and_then(|to| Ok((to, self.admit_send(from, &send, to, turn)?)));
        let open = self.open_transaction(from, transaction)?;
        let target = match checked {
            Ok((target, Verdict::Accept)) => target,
            Ok((_, Verdict::Drop)) => return Ok(()),
            Err(refusal) => {
                // A transaction that lost one of its messages must not commit the others.
                open.failed = Some(refusal.clone());
                return Err(refusal);
            }
        };
        send.message = self.stamped(send.message, from, session, target, turn.now.wall);
        let heard = self.settings.audit.message;
        let heard = heard.then(|| Operation::Send(send.clone()));
        let size = send.message.size();
        let open = self.room_in_transaction(from, transaction, size)?;
        open.bytes += size;
        let body = send.message.body.large();
        open.operations.push(Operation::Send(send));
        if let Some(heard) = heard {
            self.audit_part(from, &heard, Part::Added(transaction), turn);
        }
        if let Some(large) = body {
            self.state.large.acquire(large.id);
        }
        Ok(())
    }

    /// The open transaction, if one more operation with so many bytes of messages fits into it; else it has failed.
    pub(crate) fn room_in_transaction(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
        bytes: u64,
    ) -> Result<&mut Transaction, Refusal> {
        let limits = self.settings.limits;
        let open = self.open_transaction(from, id)?;
        let full = open.operations.len() >= limits.transaction_operations
            || open.bytes + bytes > limits.transaction_bytes;
        if full {
            let refusal = Refusal::LimitReached("size of one transaction");
            open.failed = Some(refusal.clone());
            return Err(refusal);
        }
        Ok(open)
    }

    /// A transaction that lost one of its messages must not commit the others.
    pub(crate) fn fail_transaction(&mut self, from: ConnectionId, id: TransactionId, why: Refusal) {
        if let Ok(open) = self.open_transaction(from, id) {
            open.failed.get_or_insert(why);
        }
    }

    /// A client commits: all or nothing.
    pub(crate) fn commit_transaction(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
        ticket: Option<Ticket>,
        turn: &mut Turn<'_>,
    ) {
        let Some(transaction) = self.take_transaction(from, id) else {
            self.answer(from, ticket, Err(Refusal::Unknown("transaction")), turn);
            return;
        };
        // The addresses were there when it sent; those deleted since are made again, or nothing of the transaction happens.
        let targets = match self.refuses(&transaction, super::COPIES_AT_COMMIT, turn) {
            Some(refusal) => Err(refusal),
            None => self.targets(from, transaction.session, &transaction.operations, turn),
        };
        let end = match targets {
            Ok(targets) => {
                let operations = transaction.operations;
                self.carry_out(Some(from), operations, targets, Unit::new(), turn);
                Ok(())
            }
            Err(refusal) => {
                self.undo(Some(from), transaction.operations, turn);
                Err(refusal)
            }
        };
        self.answer(from, ticket, end, turn);
    }

    /// A client rolls back, or its transaction ends with its session or its time.
    pub(crate) fn rollback_transaction(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
        ticket: Option<Ticket>,
        turn: &mut Turn<'_>,
    ) {
        let end = self
            .take_transaction(from, id)
            .map(|transaction| {
                if self.settings.audit.message {
                    for operation in &transaction.operations {
                        self.audit_part(from, operation, Part::RolledBack(id), turn);
                    }
                }
                self.undo(Some(from), transaction.operations, turn);
            })
            .ok_or(Refusal::Unknown("transaction"));
        self.answer(from, ticket, end, turn);
    }

    /// Rolls back what has been open for too long; its commit will be refused.
    pub(crate) fn time_out_transactions(&mut self, turn: &mut Turn<'_>) {
        while let Some((deadline, client, id)) = self.transaction_deadlines.first().copied() {
            if deadline > turn.now.monotonic {
                break;
            }
            turn.notices.push(Notice::TransactionTimedOut {
                client,
                transaction: id,
            });
            self.rollback_transaction(client, id, None, turn);
        }
        self.time_out_branches(turn);
    }
}
