// SPDX-License-Identifier: Apache-2.0
//! A session's local transactions and XA branches.

use std::time::Duration;

use hind_model::command::{Command, TransactionCommand, XaCommand};
use hind_model::event::Refusal;
use hind_model::id;
use hind_model::id::TransactionId;
use hind_model::xa::XaError;

use crate::codec::packet::transaction::{Commit, Rollback, XaCommit, XaEnd, XaTimeout};
use crate::codec::{Packet, Xid};
use crate::context::Context;
use crate::response::Expected;
use crate::session::Session;

/// The XA branch that a session works in.
#[derive(Debug)]
pub(crate) struct Branch {
    xid: id::Xid,
    /// The client has continued it after a reconnect, and may never end it.
    is_interrupted: bool,
}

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
        if self.branch.is_some() {
            return self.send_exception(correlation, &Refusal::Xa(XaError::Protocol), cx);
        }
        match self.transaction.take() {
            Some(id) => {
                let ticket = cx.ticket(&self.channel, Expected::Commit(correlation));
                let commit = TransactionCommand::Commit(Some(ticket));
                cx.submit(Command::Transaction(id, commit));
            }
            None => self.respond_when_stored(correlation, cx),
        }
    }

    /// Acknowledged messages count as a delivery attempt. Prefetched ones do not, except the one that the application was
    /// processing, if the client asks for that.
    ///
    /// After a reconnect, an XA client's `end` sends this in place of SESS_XA_END.
    pub(crate) fn rollback(&mut self, rollback: &Rollback, cx: &mut Context<'_>) {
        // If acknowledgements are transacted, the message being processed was acknowledged and is counted for that reason.
        let first_failed =
            rollback.consider_last_message_as_delivered && self.transaction.is_none();
        for (number, consumer) in &mut self.consumers {
            consumer.release_deliveries(*number, first_failed, cx);
        }
        self.branch = None;
        if let Some(id) = self.transaction.take() {
            // If the engine does not know the transaction, it has refused its work too.
            let ticket = cx.ticket(&self.channel, Expected::Nothing);
            let rollback = TransactionCommand::Rollback(Some(ticket));
            cx.submit(Command::Transaction(id, rollback));
        }
        self.respond_when_stored(None, cx);
    }

    /// Makes the session's further work part of a branch, and returns the engine's id for that.
    fn enter(&mut self, xid: &id::Xid, is_interrupted: bool) -> TransactionId {
        let (xid, id) = (xid.clone(), self.next_transaction());
        self.branch = Some(Branch {
            xid,
            is_interrupted,
        });
        *self.transaction.insert(id)
    }

    /// Ends the session's work in its branch, for a client that goes on without SESS_XA_END.
    fn leave_if(&mut self, condition: impl FnOnce(&mut Branch) -> bool, cx: &mut Context<'_>) {
        if let Some(Branch { xid, .. }) = self.branch.take_if(condition) {
            self.transaction = None;
            self.submit_unanswered(XaCommand::End { xid, failed: false }, cx);
        }
    }

    fn submit_unanswered(&mut self, command: XaCommand, cx: &mut Context<'_>) {
        let ticket = cx.ticket(&self.channel, Expected::Nothing);
        cx.submit(Command::Xa(self.id(), command, ticket));
    }

    /// Handles an XA packet. Any other packet is ignored, as in Artemis.
    pub(crate) fn handle_xa(&mut self, packet: Packet, cx: &mut Context<'_>) {
        let (command, expected) = match packet {
            Packet::XaStart(xid) => {
                let xid = xid.into();
                let id = self.enter(&xid, false);
                (XaCommand::Start(xid, id), Expected::Xa)
            }
            Packet::XaJoin(xid) => {
                self.leave_if(|_| true, cx);
                let xid = xid.into();
                let id = self.enter(&xid, false);
                (XaCommand::Join(xid, id), Expected::Xa)
            }
            Packet::XaResume(xid) => {
                let xid = xid.into();
                // The engine refuses a session that works in a branch, and that work goes on.
                let id = match self.branch {
                    Some(_) => self.next_transaction(),
                    None => self.enter(&xid, false),
                };
                (XaCommand::Resume(xid, id), Expected::Xa)
            }
            Packet::XaSuspend(()) => {
                self.branch = None;
                let id = self.transaction.take().unwrap_or_default();
                (XaCommand::Suspend(id), Expected::Xa)
            }
            Packet::XaEnd(XaEnd { xid, failed }) => {
                let xid = xid.into();
                // A transaction manager can also end another branch through this session.
                let own = self.branch.take_if(|it| it.xid == xid);
                if own.is_some() {
                    self.transaction = None;
                }
                // The client would refuse a commit in one phase by itself, and nobody would roll the branch back.
                let expected = match own.is_some_and(|it| it.is_interrupted && !failed) {
                    true => Expected::XaRollbackOnly,
                    false => Expected::Xa,
                };
                (XaCommand::End { xid, failed }, expected)
            }
            Packet::XaFailed(xid) => return self.restart_as_rollback_only(&xid.into(), cx),
            Packet::XaPrepare(xid) => (XaCommand::Prepare(xid.into()), Expected::Xa),
            Packet::XaCommit(XaCommit { xid, one_phase }) => {
                let expected = match one_phase {
                    true => Expected::Xa,
                    false => Expected::XaDecision,
                };
                let xid = xid.into();
                (XaCommand::Commit { xid, one_phase }, expected)
            }
            Packet::XaRollback(xid) => {
                // The client has discarded its prefetched messages.
                for (number, consumer) in &mut self.consumers {
                    consumer.release_deliveries(*number, false, cx);
                }
                let xid = xid.into();
                // The connection was cut during the client's `end`, which it does not repeat.
                self.leave_if(|it| it.is_interrupted && it.xid == xid, cx);
                (XaCommand::Rollback(xid), Expected::XaDecision)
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
        let (begins, joins) = (self.next_transaction(), self.enter(xid, true));
        let failed = true;
        for command in [
            XaCommand::Start(xid.clone(), begins),
            XaCommand::End {
                xid: xid.clone(),
                failed,
            },
            XaCommand::Join(xid.clone(), joins),
        ] {
            self.submit_unanswered(command, cx);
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
