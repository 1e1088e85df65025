// SPDX-License-Identifier: Apache-2.0
//! Commit and rollback of XA branches, by the transaction manager or heuristically by an operator.

use hind_model::id::{ConnectionId, PreparedId, SessionId, Xid};
use hind_model::xa::XaError;

use super::Transactions;
use super::branches::is_associated;
use super::end::{apply_operations, commit_refusal, targets_of, undo_operations};
use super::large_branch::Decision;
use super::large_commit::Requester;
use crate::clients::Clients;
use crate::clients::session::Session;
use crate::journal::record::{Heuristic, PreparedRecord, Record};
use crate::keys::SessionKey;
use crate::routing::{Router, Target};
use crate::state::State;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::store::duplicate_id::is_duplicate;
use crate::turn::{Turn, Unit};

impl Transactions {
    /// Refuses a branch that is suspended or still associated with this session.
    pub(super) fn check_idle(
        &self,
        clients: &Clients,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
    ) -> Result<(), XaError> {
        match is_associated(clients, from, session, xid) || self.branches.is_suspended(xid) {
            true => Err(XaError::Protocol),
            false => Ok(()),
        }
    }

    /// Commits a prepared branch or, with `one_phase`, one that is not prepared.
    pub(super) fn commit_branch(
        &mut self,
        router: &mut Router<'_>,
        caller: SessionKey,
        xid: &Xid,
        one_phase: bool,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        router.store.wait_for_everything(caller.connection, turn);
        self.check_idle(router.clients, caller.connection, caller.session, xid)?;
        if !self.branches.contains(xid) {
            // A transaction manager that repeats a commit takes an unknown branch for a committed one.
            let id = prepared_id(router.store.state(), xid)
                .inspect_err(|_| router.store.wait_for_original(caller.connection, turn))?;
            if one_phase {
                return Err(XaError::Protocol);
            }
            end_prepared(
                router,
                Some(caller.connection),
                id,
                true,
                Record::PreparedEnded(id),
                turn,
            );
            return Ok(());
        }
        if !one_phase {
            return Err(XaError::Protocol);
        }
        let transaction = self.take_branch(router.store, router.clients, xid, XaError::Protocol);
        let transaction = transaction.ok_or(XaError::Unknown)?;
        let refusal = commit_refusal(
            router.store.state(),
            router.flow,
            &transaction,
            super::COPIES_AT_COMMIT,
            turn,
        );
        let refused = refusal.is_some();
        let operations = transaction.operations;
        let targets = match refused {
            true => None,
            false => targets_of_branch(router, &operations, turn),
        };
        match targets {
            Some(targets) => {
                apply_operations(
                    router,
                    Some(caller.connection),
                    operations,
                    targets,
                    Unit::new(),
                    turn,
                );
                Ok(())
            }
            None => {
                undo_operations(router, Some(caller.connection), operations, turn);
                Err(XaError::RolledBack)
            }
        }
    }

    /// Rolls back a branch, prepared or not.
    pub(super) fn rollback_branch(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        router.store.wait_for_everything(from, turn);
        self.check_idle(router.clients, from, session, xid)?;
        if let Some(transaction) =
            self.take_branch(router.store, router.clients, xid, XaError::Protocol)
        {
            undo_operations(router, Some(from), transaction.operations, turn);
            return Ok(());
        }
        let id = prepared_id(router.store.state(), xid)?;
        end_prepared(
            router,
            Some(from),
            id,
            false,
            Record::PreparedEnded(id),
            turn,
        );
        Ok(())
    }

    /// Commits or rolls back a prepared branch on an operator's request, and keeps the heuristic outcome until the branch is
    /// forgotten.
    ///
    /// # Errors
    /// The branch is unknown or already has a heuristic outcome.
    pub(crate) fn end_branch_heuristically(
        &mut self,
        router: &mut Router<'_>,
        operator: Option<ConnectionId>,
        xid: &Xid,
        how: Heuristic,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        let id = prepared_id(router.store.state(), xid)?;
        let record = router
            .store
            .state()
            .prepared_record(id)
            .ok_or(XaError::Unknown)?;
        let last = Record::Prepared(PreparedRecord {
            heuristic: Some(how),
            acknowledged: Vec::new(),
            ..record
        });
        let commits = how == Heuristic::Committed;
        if router.store.prepared().link_of(id).is_some() {
            let requester = operator.map(Requester::operator);
            self.large_commits.decide(
                router.store,
                router.clients,
                requester,
                Decision {
                    branch: id,
                    commits,
                    last,
                },
                turn,
            );
        } else {
            end_prepared(router, None, id, commits, last, turn);
        }
        Ok(())
    }
}

/// The id of a prepared branch that has no heuristic outcome.
pub(super) fn prepared_id(state: &State, xid: &Xid) -> Result<PreparedId, XaError> {
    let (record, _) = state.prepared().named(xid).ok_or(XaError::Unknown)?;
    match record.heuristic {
        None => Ok(record.id),
        Some(Heuristic::Committed) => Err(XaError::HeuristicallyCommitted),
        Some(Heuristic::RolledBack) => Err(XaError::HeuristicallyRolledBack),
    }
}

/// The targets of a branch's sends, or `None` if one of them has none any more. Permissions were checked at the send, and
/// the branch's sessions may have closed, so this uses the broker's own session.
pub(super) fn targets_of_branch(
    router: &mut Router<'_>,
    operations: &[Operation],
    turn: &mut Turn<'_>,
) -> Option<Vec<Target>> {
    router.on_behalf(Session::internal(), |router, from, session| {
        targets_of(router, from, session, operations, turn).ok()
    })
}

/// Forgets a branch that has a heuristic outcome.
pub(super) fn forget_branch(
    store: &mut Store,
    from: ConnectionId,
    xid: &Xid,
    turn: &mut Turn<'_>,
) -> Result<(), XaError> {
    store.wait_for_everything(from, turn);
    let branch = store.prepared().named(xid);
    let over = branch.filter(|(record, _)| record.heuristic.is_some());
    let id = over.ok_or(XaError::Unknown)?.0.id;
    let sync = store.settings().sync_transactional;
    store.write(Some(from), &[Record::PreparedEnded(id)], sync, turn);
    Ok(())
}

/// Commits or rolls back a prepared branch, atomically with the record `last`.
pub(super) fn end_prepared(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    id: PreparedId,
    commits: bool,
    last: Record,
    turn: &mut Turn<'_>,
) {
    let operations = router.store.prepared().operations(id);
    let unit = Unit::from_iter([last]);
    if commits {
        let (operations, targets) = locate_prepared(router, operations, turn);
        apply_operations(router, from, operations, targets, unit, turn);
    } else {
        let sync = router.store.settings().sync_transactional;
        router.store.write(from, &unit, sync, turn);
        undo_operations(router, from, operations, turn);
    }
}

/// The operations of a prepared branch and the targets of its sends. The commit cannot be refused, so this drops a message
/// whose destination was deleted and cannot be auto-created, or whose duplicate id was used meanwhile.
fn locate_prepared(
    router: &mut Router<'_>,
    operations: Vec<Operation>,
    turn: &mut Turn<'_>,
) -> (Vec<Operation>, Vec<Target>) {
    let (mut going, mut targets) = (Vec::new(), Vec::new());
    router.on_behalf(Session::internal(), |router, from, session| {
        for operation in operations {
            if let Operation::Send(send) = &operation {
                if is_duplicate(router.store.state(), &send.message) {
                    continue;
                }
                let Ok(target) = router.target(from, session, send, turn) else {
                    continue;
                };
                targets.push(target);
            }
            going.push(operation);
        }
    });
    (going, targets)
}
