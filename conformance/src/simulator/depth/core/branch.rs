// SPDX-License-Identifier: Apache-2.0
//! The Core client as an XA transaction manager. It has one XA request outstanding at a time.

use bytes::Bytes;
use hind_core::codec::packet::transaction::{XaCommit, XaEnd, xa};
use hind_core::codec::{Packet, Xid};

use super::broken;
use super::client::Client;
use super::session::{Expected, SessionKind};
use crate::simulator::check::Violation;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::TransactionNumber;

/// The state of a branch, as far as the client knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// Started: the session is associated with it.
    AtWork,
    /// Ended, and not yet prepared.
    Idle,
    /// PREPARE was sent, and its answer never came.
    Unknown,
    /// Prepared, and waiting for a decision.
    Prepared,
    /// The client has decided to commit it.
    Commits,
    /// The client has decided to roll it back.
    RollsBack,
}

/// An XA branch that is not yet complete.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Branch {
    /// Its branch qualifier, unique for this client.
    pub name: u32,
    /// Its transaction in the model.
    pub number: TransactionNumber,
    /// Its state.
    pub progress: Progress,
    /// The COMMIT of an earlier connection may still wait in the broker.
    pub has_pending_commit: bool,
}

/// The outstanding XA request, with the qualifier of its branch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum XaRequest {
    Start(u32),
    End(u32),
    Prepare(u32),
    CommitAtOnce(u32),
    Commit(u32),
    Rollback(u32),
}

impl Client {
    fn xid(&self, name: u32) -> Xid {
        Xid {
            format_id: 7,
            branch_qualifier: Bytes::copy_from_slice(&name.to_be_bytes()),
            global_transaction_id: Bytes::from(format!("core{}", self.number)),
        }
    }

    /// The qualifier of `xid`, if the branch is one of this client's.
    fn name_of(&self, xid: &Xid) -> Option<u32> {
        let name = xid.branch_qualifier[..].try_into().ok();
        let name = name.map(u32::from_be_bytes)?;
        (self.xid(name) == *xid).then_some(name)
    }

    fn branch_mut(&mut self, name: u32) -> Option<&mut Branch> {
        self.branches.iter_mut().find(|branch| branch.name == name)
    }

    /// Whether the client may send an XA request.
    pub(super) fn may_manage(&self) -> bool {
        self.xa_request.is_none() && !self.session(SessionKind::Xa).is_busy
    }

    /// Begins a branch.
    pub(super) fn start(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        self.last_name += 1;
        let name = self.last_name;
        let number = cx.model.beginning(self.connection());
        self.branches.push(Branch {
            name,
            number,
            progress: Progress::AtWork,
            has_pending_commit: false,
        });
        self.session_mut(SessionKind::Xa).transaction = Some(number);
        cx.counters.hit("core_out.xa_start");
        self.manage(XaRequest::Start(name), &Packet::XaStart(self.xid(name)))
    }

    fn manage(&mut self, xa_request: XaRequest, packet: &Packet) -> Vec<u8> {
        self.xa_request = Some(xa_request);
        self.packet(SessionKind::Xa, packet)
    }

    /// Sends the next request that moves a branch towards commit or rollback.
    pub(super) fn advance_branch(&mut self, branch: Branch, cx: &mut Context<'_>) -> Vec<u8> {
        let Branch {
            name,
            number,
            progress,
            ..
        } = branch;
        let xid = self.xid(name);
        match progress {
            Progress::AtWork => {
                self.session_mut(SessionKind::Xa).transaction = None;
                let failed = false;
                cx.counters.hit("core_out.xa_end");
                self.manage(XaRequest::End(name), &Packet::XaEnd(XaEnd { xid, failed }))
            }
            Progress::Idle if cx.random.chance(20) => {
                cx.model.committing(number);
                cx.counters.hit("core_out.xa_commit_one_phase");
                let commit = XaCommit {
                    xid,
                    one_phase: true,
                };
                self.manage(XaRequest::CommitAtOnce(name), &Packet::XaCommit(commit))
            }
            Progress::Idle if cx.random.chance(15) => self.roll_back(branch, cx),
            Progress::Idle => {
                cx.model.preparing(number);
                self.set(name, Progress::Unknown);
                cx.counters.hit("core_out.xa_prepare");
                self.manage(XaRequest::Prepare(name), &Packet::XaPrepare(xid))
            }
            Progress::Prepared if cx.random.chance(30) => self.roll_back(branch, cx),
            Progress::Prepared | Progress::Commits => {
                cx.model.committing(number);
                self.set(name, Progress::Commits);
                cx.counters.hit("core_out.xa_commit");
                let commit = XaCommit {
                    xid,
                    one_phase: false,
                };
                self.manage(XaRequest::Commit(name), &Packet::XaCommit(commit))
            }
            Progress::RollsBack => self.roll_back(branch, cx),
            Progress::Unknown => Vec::new(),
        }
    }

    /// Starts a rollback as Artemis's client does: stop the session, return the buffered messages, then roll back.
    fn roll_back(&mut self, branch: Branch, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("core_out.xa_rollback");
        self.xa_request = Some(XaRequest::Rollback(branch.name));
        self.stop(SessionKind::Xa)
    }

    /// Rolls the branch back, now that the session has stopped.
    pub(super) fn roll_back_now(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let Some(XaRequest::Rollback(name)) = self.xa_request else {
            return Vec::new();
        };
        self.give_back(SessionKind::Xa, cx);
        let Some(branch) = self.branch_mut(name) else {
            return Vec::new();
        };
        let number = branch.number;
        branch.progress = Progress::RollsBack;
        cx.model.rolling_back(number);
        self.packet(SessionKind::Xa, &Packet::XaRollback(self.xid(name)))
    }

    fn set(&mut self, name: u32, progress: Progress) {
        if let Some(branch) = self.branch_mut(name) {
            branch.progress = progress;
        }
    }

    /// Handles the response to the outstanding XA request.
    pub(super) fn managed(
        &mut self,
        code: i32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let Some(xa_request) = self.xa_request else {
            return broken(format!("an answer of XA ({code}) that nobody asked for"));
        };
        // A transaction manager takes an unknown branch for committed when it repeats a commit.
        let is_committed = code == xa::NOT_A_BRANCH
            && matches!(xa_request, XaRequest::Commit(name) if self.branch_mut(name).is_some_and(|it| it.has_pending_commit));
        if code != xa::OK && !is_committed {
            // Recovery finds the branch's state once the broker is back.
            return match cx.ending {
                true => Ok(Vec::new()),
                false => broken(format!("{xa_request:?} was answered by {code}")),
            };
        }
        self.xa_request = None;
        match xa_request {
            XaRequest::Start(_) => {}
            XaRequest::End(name) => self.set(name, Progress::Idle),
            XaRequest::Prepare(name) => {
                self.set(name, Progress::Prepared);
                if let Some(branch) = self.branch_mut(name).copied() {
                    cx.model.prepared(branch.number)?;
                }
            }
            XaRequest::CommitAtOnce(name) | XaRequest::Commit(name) => {
                if let Some(branch) = self.over(name) {
                    cx.model.committed(branch.number);
                }
            }
            XaRequest::Rollback(name) => {
                self.over(name);
                return Ok(self.start_again(SessionKind::Xa));
            }
        }
        Ok(Vec::new())
    }

    fn over(&mut self, name: u32) -> Option<Branch> {
        let at = self
            .branches
            .iter()
            .position(|branch| branch.name == name)?;
        Some(self.branches.remove(at))
    }

    /// Forgets the unprepared branches, which end with the connection. Recovery resolves the others.
    pub(super) fn forget_unprepared(&mut self) {
        // The outcome of a one-phase commit stays unknown.
        if let Some(XaRequest::CommitAtOnce(name)) = self.xa_request.take() {
            self.over(name);
        }
        self.branches
            .retain(|branch| !matches!(branch.progress, Progress::AtWork | Progress::Idle));
    }

    /// Reconciles the client's branches with those that the broker lists as prepared, after a reconnect.
    pub(super) fn recovered(
        &mut self,
        found: &[Xid],
        cx: &mut Context<'_>,
    ) -> Result<(), Violation> {
        self.recovers = false;
        let found: Vec<u32> = found.iter().filter_map(|xid| self.name_of(xid)).collect();
        // The PREPARE of an earlier connection can wait in the broker while a later connection recovers.
        let late = self
            .presumed_aborted
            .extract_if(.., |it| found.contains(&it.name));
        self.branches.extend(late);
        for name in &found {
            if self.branch_mut(*name).is_none() {
                return broken(format!("branch {name} is prepared, although it is over"));
            }
        }
        for branch in self.branches.clone() {
            let is_there = found.contains(&branch.name);
            cx.counters.hit(match is_there {
                true => "core.recovered",
                false => "core.not_recovered",
            });
            match (branch.progress, is_there) {
                (Progress::Unknown, true) => {
                    cx.model.prepared(branch.number)?;
                    self.set(branch.name, Progress::Prepared);
                }
                (Progress::Unknown, false) => {
                    cx.model.not_prepared(branch.number);
                    self.set(branch.name, Progress::RollsBack);
                    let branch = self.over(branch.name);
                    self.presumed_aborted.extend(branch);
                }
                (Progress::Prepared, false) => {
                    return broken(format!("{branch:?} was prepared and is gone"));
                }
                (Progress::Commits, true) => {
                    let is_pending = cx.model.may_still_commit(branch.number);
                    if let Some(branch) = self.branch_mut(branch.name) {
                        branch.has_pending_commit = is_pending;
                    }
                    if !is_pending {
                        cx.model.prepared(branch.number)?;
                    }
                }
                (Progress::Commits, false) => {
                    cx.model.committed(branch.number);
                    self.over(branch.name);
                }
                (Progress::RollsBack, false) => {
                    self.over(branch.name);
                }
                (Progress::Prepared | Progress::RollsBack, true)
                | (Progress::AtWork | Progress::Idle, _) => {}
            }
        }
        Ok(())
    }

    /// Stops the session; the response, `Expected::Stopped`, triggers the next step.
    fn stop(&mut self, session_kind: SessionKind) -> Vec<u8> {
        let session = self.session_mut(session_kind);
        session.is_busy = true;
        session.expected.push_back((None, Expected::Stopped));
        self.packet(session_kind, &Packet::StopSession(()))
    }

    /// Starts the rollback of the local transaction by stopping its session.
    pub(super) fn begin_rollback(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("core_out.rollback");
        self.stop(SessionKind::Transacted)
    }

    pub(super) fn start_again(&mut self, session_kind: SessionKind) -> Vec<u8> {
        self.session_mut(session_kind).is_busy = false;
        self.packet(session_kind, &Packet::StartSession(()))
    }
}
