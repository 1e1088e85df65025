// SPDX-License-Identifier: Apache-2.0
//! Transactions of a session, and its work on branches of distributed ones.

use std::time::Duration;

use hind_model::command::{Command, TransactionCommand, XaCommand};
use hind_model::id;
use hind_model::id::TransactionId;

use crate::answers::Expected;
use crate::codec::packet::transaction::{Commit, Rollback, XaCommit, XaEnd, XaTimeout};
use crate::codec::{Packet, Xid};
use crate::context::Context;
use crate::session::Session;

impl Session {
    /// The transaction that what is sent now belongs to.
    pub(crate) fn transaction_of_sends(&mut self, cx: &mut Context<'_>) -> Option<TransactionId> {
        self.transaction_unless(self.terms.auto_commit_sends, cx)
    }

    /// The transaction that what is acknowledged now belongs to.
    pub(crate) fn transaction_of_acks(&mut self, cx: &mut Context<'_>) -> Option<TransactionId> {
        self.transaction_unless(self.terms.auto_commit_acks, cx)
    }

    /// The open one, begun if need be; outside its branches a session for distributed transactions has none.
    fn transaction_unless(&mut self, auto: bool, cx: &mut Context<'_>) -> Option<TransactionId> {
        if self.terms.xa {
            return self.transaction;
        }
        if auto {
            return None;
        }
        if self.transaction.is_none() {
            let id = self.next_transaction();
            let begin = TransactionCommand::BeginUntimed(self.id());
            cx.ask(Command::Transaction(id, begin));
            self.transaction = Some(id);
        }
        self.transaction
    }

    fn next_transaction(&mut self) -> TransactionId {
        self.last_transaction = self.last_transaction.wrapping_add(1);
        TransactionId(self.id().0 << 32 | u64::from(self.last_transaction))
    }

    pub(crate) fn commit(&mut self, commit: &Commit, cx: &mut Context<'_>) {
        let correlation = commit.correlation.0;
        match self.transaction.take() {
            Some(id) => {
                let ticket = cx.ticket(&self.channel, Expected::Commit(correlation));
                let commit = TransactionCommand::Commit(Some(ticket));
                cx.ask(Command::Transaction(id, commit));
            }
            // Nothing was done in it.
            None => self.say_done(correlation, cx),
        }
    }

    /// What was acknowledged counts as an attempt; what was only sent to the client ahead of its need does not, except
    /// the message that it had in hand, if it says so.
    pub(crate) fn rollback(&mut self, rollback: &Rollback, cx: &mut Context<'_>) {
        // Where acknowledgements are part of the transaction, the one in hand was acknowledged and counts by that.
        let had_one_in_hand =
            rollback.consider_last_message_as_delivered && self.transaction.is_none();
        for (number, consumer) in &mut self.consumers {
            consumer.give_back(*number, had_one_in_hand, cx);
        }
        match self.transaction.take_if(|_| !self.terms.xa) {
            Some(id) => {
                let ticket = cx.ticket(&self.channel, Expected::Null(None));
                let rollback = TransactionCommand::Rollback(Some(ticket));
                cx.ask(Command::Transaction(id, rollback));
            }
            None => self.say_done(None, cx),
        }
    }

    /// Whatever else a session may be told is about branches; the rest is not for it, and ignored as Artemis does.
    pub(crate) fn branch(&mut self, packet: Packet, cx: &mut Context<'_>) {
        let (command, expected) = match packet {
            Packet::XaStart(xid) => {
                let id = self.next_transaction();
                self.transaction = Some(id);
                (XaCommand::Start(xid.into(), id), Expected::Xa)
            }
            Packet::XaJoin(xid) => {
                let id = self.next_transaction();
                self.transaction = Some(id);
                (XaCommand::Join(xid.into(), id), Expected::Xa)
            }
            Packet::XaResume(xid) => {
                let id = self.next_transaction();
                self.transaction = Some(id);
                (XaCommand::Resume(xid.into(), id), Expected::Xa)
            }
            Packet::XaSuspend(()) => {
                let id = self.transaction.take().unwrap_or_default();
                (XaCommand::Suspend(id), Expected::Xa)
            }
            Packet::XaEnd(XaEnd { xid, failed }) => {
                self.transaction = None;
                let xid = xid.into();
                (XaCommand::End { xid, failed }, Expected::Xa)
            }
            Packet::XaFailed(xid) => return self.lose_branch(&xid.into(), cx),
            Packet::XaPrepare(xid) => (XaCommand::Prepare(xid.into()), Expected::Xa),
            Packet::XaCommit(XaCommit { xid, one_phase }) => {
                let xid = xid.into();
                (XaCommand::Commit { xid, one_phase }, Expected::Xa)
            }
            Packet::XaRollback(xid) => {
                // The client has thrown away what it had.
                for (number, consumer) in &mut self.consumers {
                    consumer.give_back(*number, false, cx);
                }
                (XaCommand::Rollback(xid.into()), Expected::Xa)
            }
            Packet::XaForget(xid) => (XaCommand::Forget(xid.into()), Expected::Xa),
            Packet::XaInDoubt(()) => (XaCommand::Recover, Expected::XaBranches),
            Packet::XaSetTimeout(XaTimeout { seconds }) => {
                let seconds = u64::try_from(seconds).ok().filter(|seconds| *seconds > 0);
                let timeout = seconds.map(Duration::from_secs);
                (XaCommand::SetTimeout(timeout), Expected::XaTimeout)
            }
            Packet::XaGetTimeout(()) => {
                let seconds = cx.options.transaction_timeout.as_secs();
                let seconds = i32::try_from(seconds).unwrap_or(i32::MAX);
                let timeout = Packet::XaGetTimeoutResponse(XaTimeout { seconds });
                cx.say(&mut self.channel, &timeout);
                return;
            }
            _ => return,
        };
        let ticket = cx.ticket(&self.channel, expected);
        cx.ask(Command::Xa(self.id(), command, ticket));
    }
}

impl Session {
    /// A client that has lost its connection goes on in a branch that the broker has undone meanwhile, or may have. What it
    /// sends from now on is to come to nothing with the rest: there is such a branch again, and it can only be rolled back.
    /// If it had been prepared, all this is refused, and so is what the client sends in it.
    fn lose_branch(&mut self, xid: &id::Xid, cx: &mut Context<'_>) {
        let (begins, joins) = (self.next_transaction(), self.next_transaction());
        self.transaction = Some(joins);
        let failed = true;
        for command in [
            XaCommand::Start(xid.clone(), begins),
            XaCommand::End {
                xid: xid.clone(),
                failed,
            },
            XaCommand::Join(xid.clone(), joins),
        ] {
            let ticket = cx.ticket(&self.channel, Expected::Nothing);
            cx.ask(Command::Xa(self.id(), command, ticket));
        }
    }
}

impl From<Xid> for id::Xid {
    fn from(xid: Xid) -> Self {
        // Copied, because they outlive the frame they lie in by far.
        let owned = |bytes: &[u8]| bytes::Bytes::copy_from_slice(bytes);
        Self {
            format: xid.format_id,
            global: owned(&xid.global_transaction_id),
            branch: owned(&xid.branch_qualifier),
        }
    }
}

impl From<id::Xid> for Xid {
    fn from(xid: id::Xid) -> Self {
        Self {
            format_id: xid.format,
            branch_qualifier: xid.branch,
            global_transaction_id: xid.global,
        }
    }
}
