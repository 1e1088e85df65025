// SPDX-License-Identifier: Apache-2.0
//! Messages that are not ready: they wait for their time, or for the end of a transaction.

use hind_model::address::name::split_fqqn;
use hind_model::finding::Cause;
use hind_model::id::Xid;
use hind_model::json::Json;
use hind_model::message::Message;

use super::report::Report;
use super::wording::{counted, duration};
use super::{EXAMINED_MAX, STUCK_AFTER, Scene, Subject};
use crate::clients::session::transaction::Transaction;
use crate::management::broker::xid_name;
use crate::state::operation::Operation;

/// The operations of one transaction that are examined.
const OPERATIONS_MAX: usize = 1_000;

pub(super) fn check(of: Subject<'_>, report: &mut Report) {
    timed(of, report);
    if of.is_quick {
        return suspect_transaction(of, report);
    }
    prepared(of, report);
    // A queue that is being consumed has open transactions all the time.
    if !of.is_flowing() {
        open(of, report);
    }
}

/// Stands in for the search of all transactions: messages are in delivery, and no consumer holds one.
fn suspect_transaction(of: Subject<'_>, report: &mut Report) {
    let is_delivering =
        of.queue.delivering().all.messages > 0 && of.queue.consumers().len() <= of.examined_max();
    if is_delivering && !of.is_flowing() && of.holder(|_| true).is_none() {
        let text = "Messages were acknowledged in a transaction that has not been committed.";
        report.add(Cause::OpenTransaction, text, of.shell.why(of.queue.name()));
    }
}

/// Reports the oldest prepared branch, whichever queues it concerns, if its transaction manager seems to be gone.
pub(super) fn check_forgotten_branch(of: Scene<'_>, report: &mut Report) {
    const FORGOTTEN_AFTER: u64 = 60_000;
    let oldest = of.store.prepared().of_clients().next();
    if let Some((record, _)) = oldest.filter(|(it, _)| of.wall.age_of(it.at) >= FORGOTTEN_AFTER)
        && !report.has(Cause::PreparedTransaction)
    {
        let age = duration(of.wall.age_of(record.at));
        let text = format!(
            "An XA transaction has been prepared for {age}. Its messages wait for its outcome."
        );
        report.add(Cause::PreparedTransaction, text, resolve(of, &record.xid));
    }
}

fn timed(of: Subject<'_>, report: &mut Report) {
    let scheduled = || of.queue.scheduled_entries().take(of.examined_max());
    let deliver = || {
        of.shell
            .manage(&of.resource(), "deliverScheduledMessages", &["".into()])
    };
    let due_in = |at: u64| duration(at.saturating_sub(of.wall.stamp()));
    let total = counted(of.queue.waiting().all.messages, "message");
    let fresh = scheduled().find(|it| it.attempts == 0);
    if let Some(entry) = fresh {
        let due = due_in(entry.scheduled);
        let text = format!(
            "The queue holds {total} for later delivery. The next scheduled one is due in {due}."
        );
        report.add(Cause::Scheduled, text, deliver());
    } else if let Some(at) = of.queue.cursor().next_due() {
        let text = format!(
            "Paged messages are scheduled. The next is due in {}.",
            due_in(at)
        );
        report.add(Cause::Scheduled, text, deliver());
    }
    if let Some(entry) = scheduled().find(|it| it.attempts > 0) {
        let text = format!(
            "The queue holds {total} for later delivery. Message {} has had {} and waits another {} (redelivery-delay).",
            entry.message.id,
            counted(entry.attempts, "failed attempt"),
            due_in(entry.scheduled)
        );
        report.add(Cause::RedeliveryDelay, text, deliver());
    }
}

/// Reports the oldest prepared branch that concerns the queue.
fn prepared(of: Subject<'_>, report: &mut Report) {
    let branches = of.store.prepared();
    let mut budget = EXAMINED_MAX;
    for (record, _) in branches.of_clients().take(of.examined_max()) {
        // A transaction manager commits a branch at once.
        if of.wall.age_of(record.at) < STUCK_AFTER || budget == 0 {
            return;
        }
        let parts = || branches.contents(record.id).map(|(_, part)| part);
        let settled = parts().flat_map(|it| it.settled_queues());
        let settled = settled.map(|queue| (queue == of.queue.id()).then_some("acknowledged"));
        let sent = parts().flat_map(|it| it.messages());
        let sent = sent.map(|message| of.is_destination(message).then_some("sent"));
        let operations = settled
            .take(OPERATIONS_MAX)
            .chain(sent.take(OPERATIONS_MAX));
        let mut operations = operations.inspect(|_| budget = budget.saturating_sub(1));
        if let Some(what) = operations.find_map(|it| it) {
            let text = format!(
                "Messages were {what} in an XA transaction that has been prepared for {}, and wait for its outcome.",
                duration(of.wall.age_of(record.at))
            );
            return report.add(
                Cause::PreparedTransaction,
                text,
                resolve(of.scene, &record.xid),
            );
        }
    }
}

fn resolve(of: Scene<'_>, xid: &Xid) -> String {
    let xid = [Json::from(xid_name(xid))];
    format!(
        "Let its transaction manager recover. If that is gone for good, decide with `{}` or `{}`.",
        of.shell.manage("broker", "commitPreparedTransaction", &xid),
        of.shell
            .manage("broker", "rollbackPreparedTransaction", &xid)
    )
}

/// Reports one open transaction that concerns the queue.
fn open(of: Subject<'_>, report: &mut Report) {
    let clients = of.clients.iter().take(of.examined_max());
    let local = clients.flat_map(|(id, it)| it.transactions.values().map(move |it| (Some(id), it)));
    let branches = of.transactions.open_branches().map(|(_, it)| (None, it));
    let mut budget = EXAMINED_MAX;
    for (client, transaction) in local.chain(branches) {
        let Some(what) = of.part_in(transaction) else {
            budget = budget.saturating_sub(transaction.operations.len().clamp(1, OPERATIONS_MAX));
            if budget == 0 {
                return;
            }
            continue;
        };
        let (place, remedy) = match client {
            Some(id) => (
                format!("a transaction on {}", of.connection(id)),
                format!("Let the application commit, or roll the transaction back with `{}`.", of.shell.close(id)),
            ),
            None => (
                "an XA transaction".to_owned(),
                "Let the application commit. The broker rolls the transaction back when it times out.".to_owned(),
            ),
        };
        let text = format!("Messages were {what} in {place} that has not been committed.");
        return report.add(Cause::OpenTransaction, text, remedy);
    }
}

impl Subject<'_> {
    /// What a transaction does with messages of the queue, if anything.
    fn part_in(&self, transaction: &Transaction) -> Option<&'static str> {
        let mut operations = transaction.operations.iter().take(OPERATIONS_MAX);
        operations.find_map(|operation| match operation {
            Operation::Send(send) => self.is_destination(&send.message).then_some("sent"),
            Operation::Settle { queue, .. } => {
                (*queue == self.queue.id()).then_some("acknowledged")
            }
        })
    }

    fn is_destination(&self, message: &Message) -> bool {
        let (address, queue) = split_fqqn(&message.address);
        *address == **self.queue.address_name() && queue.is_none_or(|it| *it == **self.queue.name())
    }
}
