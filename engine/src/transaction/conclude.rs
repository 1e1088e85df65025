// SPDX-License-Identifier: Apache-2.0
//! What ends a branch, prepared or not: its transaction manager, or an operator who has waited long enough for it.

use hind_model::id::{ConnectionId, PreparedId, SessionId, Xid};
use hind_model::xa::XaError;

use super::Operation;
use crate::engine::{Engine, Turn, Unit};
use crate::routing::Target;
use crate::session::Session;
use crate::storage::record::{Heuristic, PreparedRecord, Record};

impl Engine {
    /// Refuses to end a branch that the session is at work on, or that is suspended.
    pub(super) fn check_idle(
        &self,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
    ) -> Result<(), XaError> {
        match self.works_on(from, session, xid) || self.branches.is_suspended(xid) {
            true => Err(XaError::Protocol),
            false => Ok(()),
        }
    }

    /// The number of a branch that is prepared and waits for its transaction manager.
    pub(super) fn waiting(&self, xid: &Xid) -> Result<PreparedId, XaError> {
        let (record, _) = self.state.prepared.named(xid).ok_or(XaError::Unknown)?;
        match record.heuristic {
            None => Ok(record.id),
            Some(Heuristic::Committed) => Err(XaError::HeuristicallyCommitted),
            Some(Heuristic::RolledBack) => Err(XaError::HeuristicallyRolledBack),
        }
    }

    /// Where the sends of a branch go; `None` if one of them can go nowhere any more. Its sessions may be gone; what they
    /// were allowed to do was looked up when they did it.
    pub(super) fn targets_of_branch(
        &mut self,
        operations: &[Operation],
        turn: &mut Turn<'_>,
    ) -> Option<Vec<Target>> {
        self.on_behalf(Session::of_the_broker(), |engine, from, session| {
            engine.targets(from, session, operations, turn).ok()
        })
    }

    /// Carries a branch out, prepared or not (`one_phase`).
    pub(super) fn commit_branch(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        one_phase: bool,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        self.wait_for_everything(from, turn);
        self.check_idle(from, session, xid)?;
        if !self.branches.contains(xid) {
            let id = self.waiting(xid)?;
            if one_phase {
                return Err(XaError::Protocol);
            }
            self.end_prepared(Some(from), id, true, Record::PreparedEnded(id), turn);
            return Ok(());
        }
        if !one_phase {
            return Err(XaError::Protocol);
        }
        let transaction = self.take_branch(xid, XaError::Protocol);
        let transaction = transaction.ok_or(XaError::Unknown)?;
        let refusal = self.refuses(&transaction, super::COPIES_AT_COMMIT, turn);
        let refused = refusal.is_some();
        let operations = transaction.operations;
        let targets = match refused {
            true => None,
            false => self.targets_of_branch(&operations, turn),
        };
        match targets {
            Some(targets) => {
                self.carry_out(Some(from), operations, targets, Unit::new(), turn);
                Ok(())
            }
            None => {
                self.undo(Some(from), operations, turn);
                Err(XaError::RolledBack)
            }
        }
    }

    /// Nothing of the branch happens, prepared or not.
    pub(super) fn rollback_branch(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        self.wait_for_everything(from, turn);
        self.check_idle(from, session, xid)?;
        if let Some(transaction) = self.take_branch(xid, XaError::Protocol) {
            self.undo(Some(from), transaction.operations, turn);
            return Ok(());
        }
        let id = self.waiting(xid)?;
        self.end_prepared(Some(from), id, false, Record::PreparedEnded(id), turn);
        Ok(())
    }

    /// The transaction manager knows that an operator has ended the branch.
    pub(super) fn forget_branch(
        &mut self,
        from: ConnectionId,
        xid: &Xid,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        self.wait_for_everything(from, turn);
        let branch = self.state.prepared.named(xid);
        let over = branch.filter(|(record, _)| record.heuristic.is_some());
        let id = over.ok_or(XaError::Unknown)?.0.id;
        let sync = self.settings.sync_transactional;
        self.commit(Some(from), &[Record::PreparedEnded(id)], sync, turn);
        Ok(())
    }

    /// An operator ends a branch whose transaction manager does not come back. It stays among those to be recovered, and
    /// whoever commits it or rolls it back is told, until it is forgotten. Durable when everything appended is.
    ///
    /// # Errors
    /// There is no such branch, or it has been ended so before.
    pub fn end_branch_heuristically(
        &mut self,
        xid: &Xid,
        how: Heuristic,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        let id = self.waiting(xid)?;
        let record = self.state.prepared_record(id).ok_or(XaError::Unknown)?;
        let record = PreparedRecord {
            heuristic: Some(how),
            acknowledged: Vec::new(),
            ..record
        };
        let commits = how == Heuristic::Committed;
        self.end_prepared(None, id, commits, Record::Prepared(record), turn);
        Ok(())
    }

    /// Carries out or undoes what is prepared, in one unit with the record that says so.
    fn end_prepared(
        &mut self,
        from: Option<ConnectionId>,
        id: PreparedId,
        commits: bool,
        last: Record,
        turn: &mut Turn<'_>,
    ) {
        let operations = self.state.prepared.operations(id);
        let unit = Unit::from_iter([last]);
        if commits {
            let (operations, targets) = self.what_still_goes(operations, turn);
            self.carry_out(from, operations, targets, unit, turn);
        } else {
            let sync = self.settings.sync_transactional;
            self.commit(from, &unit, sync, turn);
            self.undo(from, operations, turn);
        }
    }

    /// What is prepared commits whatever has happened since, but for messages whose address or queue somebody has deleted
    /// that may not be made again, and those that somebody has sent meanwhile under the same duplicate id.
    fn what_still_goes(
        &mut self,
        operations: Vec<Operation>,
        turn: &mut Turn<'_>,
    ) -> (Vec<Operation>, Vec<Target>) {
        let (mut going, mut targets) = (Vec::new(), Vec::new());
        self.on_behalf(Session::of_the_broker(), |engine, from, session| {
            for operation in operations {
                if let Operation::Send(send) = &operation {
                    if engine.is_duplicate(&send.message) {
                        continue;
                    }
                    let Ok(target) = engine.locate(from, session, send, turn) else {
                        continue;
                    };
                    targets.push(target);
                }
                going.push(operation);
            }
        });
        (going, targets)
    }
}
