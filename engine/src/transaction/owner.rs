// SPDX-License-Identifier: Apache-2.0
//! Which users may see and decide an XA branch. It belongs to the user who has started it.

use std::sync::Arc;

use hind_model::command::XaCommand;
use hind_model::event::Refusal;
use hind_model::id::{PreparedId, QueueId, Xid};
use hind_model::security::permissions::Permission;
use hind_model::security::rights::OwnershipPolicy;

use super::Transactions;
use crate::clients::Clients;
use crate::clients::claimant::Claimant;
use crate::keys::SessionKey;
use crate::state::operation::Operation;
use crate::store::Store;

/// What an operation of a branch concerns.
#[derive(Clone, Copy, PartialEq)]
enum Subject<'a> {
    SentTo(&'a str),
    SettledOn(QueueId),
}

impl Transactions {
    /// Checks that a session may carry out a command on the branch `xid`.
    pub(super) fn authorize_branch(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        command: &XaCommand,
        xid: &Xid,
    ) -> Result<(), Refusal> {
        // JMS clients report all connections to a broker as one resource manager. So a transaction manager joins an application's
        // second connection to the branch of its first, whatever their users are.
        let only_joins = matches!(
            command,
            XaCommand::Join(..) | XaCommand::Resume(..) | XaCommand::End { .. }
        );
        if only_joins && store.ownership() != OwnershipPolicy::Strict
            || clients.passes(store, caller, |it| self.may_decide(it, xid))
        {
            return Ok(());
        }
        let what = format!(
            "the XA branch {xid}: it belongs to another user. Connect as that user or as an administrator"
        );
        Err(clients.refuse_claim(store, caller, &what))
    }

    fn may_decide(&self, claimant: &Claimant<'_>, xid: &Xid) -> bool {
        let Some(open) = self.branches.transaction(xid) else {
            let prepared = claimant.store.prepared().named(xid);
            return prepared.is_none_or(|(it, _)| may_decide_prepared(claimant, it.id));
        };
        may_take(claimant, self.branches.owner(xid), || {
            open.operations.iter().map(|it| match it {
                Operation::Send(send) => Subject::SentTo(&send.message.address),
                Operation::Settle { queue, .. } => Subject::SettledOn(*queue),
            })
        })
    }
}

/// The prepared branches that a session may decide.
pub(super) fn recoverable(store: &mut Store, clients: &Clients, caller: SessionKey) -> Vec<Xid> {
    let all = Vec::from_iter(
        store
            .prepared()
            .of_clients()
            .map(|(it, _)| (it.id, it.xid.clone())),
    );
    let own = all
        .into_iter()
        .filter(|(id, _)| clients.passes(store, caller, |it| may_decide_prepared(it, *id)));
    own.map(|(_, xid)| xid).collect()
}

fn may_decide_prepared(claimant: &Claimant<'_>, id: PreparedId) -> bool {
    let store = claimant.store;
    may_take(claimant, store.owner(id.0), || {
        store.prepared().contents(id).flat_map(|(_, part)| {
            let sent = part.messages().map(|it| Subject::SentTo(&it.address));
            sent.chain(part.settled_queues().map(Subject::SettledOn))
        })
    })
}

/// A commit sends the branch's messages and a rollback destroys them, so another user needs `send` and `consume` for them.
fn may_take<'a, I: Iterator<Item = Subject<'a>>>(
    claimant: &Claimant<'_>,
    owner: Option<&Arc<str>>,
    subjects: impl Fn() -> I,
) -> bool {
    let may_all = |for_sent: &[Permission]| {
        let mut last = None;
        subjects()
            .filter(|it| last.replace(*it) != Some(*it))
            .all(|subject| match subject {
                Subject::SentTo(address) => for_sent.iter().all(|it| claimant.may(*it, address)),
                Subject::SettledOn(id) => claimant
                    .store
                    .queue(id)
                    .is_none_or(|it| claimant.may(Permission::Consume, &it.fqqn())),
            })
    };
    let both = [Permission::Send, Permission::Consume];
    let may_destroy = || match subjects().next() {
        Some(_) => may_all(&both),
        None => both.iter().all(|it| claimant.may_by_default(*it)),
    };
    claimant.may_take(owner, || may_all(&[Permission::Send]), may_destroy)
}
