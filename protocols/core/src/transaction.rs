// SPDX-License-Identifier: Apache-2.0
//! A session's local transactions and XA branches.

use std::time::Duration;

use hind_model::command::{Command, TransactionCommand, XaCommand};
use hind_model::id;
use hind_model::id::TransactionId;

use crate::codec::packet::transaction::{Commit, Rollback, XaCommit, XaEnd, XaTimeout};
use crate::codec::{Packet, Xid};
use crate::context::Context;
use crate::response::Expected;
use crate::session::Session;

impl Session {
    /// The transaction of the next send.
    pub(crate) fn transaction_of_sends(&mut self, cx: &mut Context<'_>) -> Option<TransactionId> {
        self.transaction_unless(self.mode.auto_commit_sends, cx)
    }

    /// The transaction of the next acknowledgement.
    pub(crate) fn transaction_of_acks(&mut self, cx: &mut Context<'_>) -> Option<TransactionId> {
        self.transaction_unless(self.mode.auto_commit_acks, cx)
    }

    /// The open transaction, begun if necessary. An XA session has none outside a branch.
    fn transaction_unless(&mut self, auto: bool, cx: &mut Context<'_>) -> Option<TransactionId> {
        if self.mode.xa {
            return self.transaction;
        }
        if auto {
            return None;
        }
        if self.transaction.is_none() {
            let id = self.next_transaction();
            let begin = TransactionCommand::BeginUntimed(self.id());
            cx.submit(Command::Transaction(id, begin));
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
                cx.submit(Command::Transaction(id, commit));
            }
            // The transaction is empty.
            None => self.send_null_response(correlation, cx),
        }
    }

    /// Acknowledged messages count as a delivery attempt. Prefetched ones do not, except the one that the application was
    /// processing, if the client asks for that.
    pub(crate) fn rollback(&mut self, rollback: &Rollback, cx: &mut Context<'_>) {
        // If acknowledgements are transacted, the message being processed was acknowledged and is counted for that reason.
        let first_failed =
            rollback.consider_last_message_as_delivered && self.transaction.is_none();
        for (number, consumer) in &mut self.consumers {
            consumer.release_deliveries(*number, first_failed, cx);
        }
        match self.transaction.take_if(|_| !self.mode.xa) {
            Some(id) => {
                let ticket = cx.ticket(&self.channel, Expected::Null(None));
                let rollback = TransactionCommand::Rollback(Some(ticket));
                cx.submit(Command::Transaction(id, rollback));
            }
            None => self.send_null_response(None, cx),
        }
    }

    /// Handles an XA packet. Any other packet is ignored, as in Artemis.
    pub(crate) fn handle_xa(&mut self, packet: Packet, cx: &mut Context<'_>) {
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
            Packet::XaFailed(xid) => return self.restart_as_rollback_only(&xid.into(), cx),
            Packet::XaPrepare(xid) => (XaCommand::Prepare(xid.into()), Expected::Xa),
            Packet::XaCommit(XaCommit { xid, one_phase }) => {
                let xid = xid.into();
                (XaCommand::Commit { xid, one_phase }, Expected::Xa)
            }
            Packet::XaRollback(xid) => {
                // The client has discarded its prefetched messages.
                for (number, consumer) in &mut self.consumers {
                    consumer.release_deliveries(*number, false, cx);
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
                cx.send(&mut self.channel, &timeout);
                return;
            }
            _ => return,
        };
        let ticket = cx.ticket(&self.channel, expected);
        cx.submit(Command::Xa(self.id(), command, ticket));
    }

    /// Handles SESS_XA_FAILED: after a reconnect, the client continues a branch that the broker may have rolled back. Its
    /// further work must be rolled back too, so the branch is started again as rollback-only. If the branch was prepared, these
    /// commands are refused, and so is the client's work in it.
    fn restart_as_rollback_only(&mut self, xid: &id::Xid, cx: &mut Context<'_>) {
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
            cx.submit(Command::Xa(self.id(), command, ticket));
        }
    }
}

impl From<Xid> for id::Xid {
    fn from(xid: Xid) -> Self {
        // Copied, so that a long-lived branch does not keep the read buffer in memory.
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
