// SPDX-License-Identifier: Apache-2.0
//! The rule by which one user may take what belongs to another. docs/guides/ownership.md lists what can be owned.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::security::permissions::Permission;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::security::user::Identity;
use hind_model::settings::matches::Principal;

use super::Clients;
use crate::clients::session::{Session, rule_on};
use crate::journal::layout::{Reader, Sink};
use crate::keys::SessionKey;
use crate::store::Store;

/// A user who asks for something that may have another owner. Its connection may be on another node.
///
/// Its checks are neither audited nor counted as denials, because most of them only choose among ways to allow a request.
pub(crate) struct Claimant<'a> {
    pub store: &'a Store,
    pub identity: &'a Identity,
    /// What `{clientId}` stands for.
    client_id: &'a str,
    checks: Cell<u64>,
}

impl<'a> Claimant<'a> {
    pub fn new(store: &'a Store, identity: &'a Identity, client_id: &'a str) -> Self {
        Self {
            store,
            identity,
            client_id,
            checks: Cell::new(0),
        }
    }

    pub fn of(store: &'a Store, session: &'a Session) -> Self {
        Self::new(store, &session.identity, session.principal().client_id)
    }

    /// The [work](crate::work) of its checks so far.
    pub fn work(&self) -> u64 {
        self.checks.get()
    }

    /// Whether it has a permission on an address or FQQN.
    pub fn may(&self, permission: Permission, name: &str) -> bool {
        self.checks.set(self.checks.get() + 1);
        let who = Principal {
            user: &self.identity.user,
            client_id: self.client_id,
        };
        rule_on(self.store.settings(), name, who)
            .is_some_and(|(_, it)| it.allows(permission, &self.identity.roles))
    }

    /// Whether the match for all addresses grants it a permission.
    pub fn may_by_default(&self, permission: Permission) -> bool {
        self.may(
            permission,
            &self.store.settings().wildcard.any_words.to_string(),
        )
    }

    /// Whether it could delete any queue by a management message.
    pub fn is_administrator(&self) -> bool {
        let management = &self.store.settings().management;
        let mut rbac = management.message_rbac.iter();
        self.identity.is_member
            || self.may(Permission::Manage, &management.address)
                && rbac.all(|it| {
                    self.may(
                        Permission::Edit,
                        &format!("{}.broker.destroyQueue", it.prefix),
                    )
                })
    }

    /// Whether it may take what `owner` owns. `may_destroy` tells whether its permissions let it destroy that anyway. `may_use` tells
    /// whether they let it do what the creator has done, which is enough if no owner is known.
    pub fn may_take(
        &self,
        owner: Option<&Arc<str>>,
        may_use: impl FnOnce() -> bool,
        may_destroy: impl FnOnce() -> bool,
    ) -> bool {
        let policy = self.store.ownership();
        policy == OwnershipPolicy::None
            || owner == Some(&self.identity.user)
            || self.is_administrator()
            || owner.is_none() && may_use()
            || policy == OwnershipPolicy::Permissions && may_destroy()
    }
}

impl Clients {
    /// A session, unless it neither owns anything nor is bound by an owner.
    pub(crate) fn claiming_session(&self, store: &Store, caller: SessionKey) -> Option<&Session> {
        let session: &Session = self.get(caller.connection)?.sessions.get(&caller.session)?;
        (store.ownership() != OwnershipPolicy::None && !session.is_trusted()).then_some(session)
    }

    /// The owner of what a session creates or takes.
    pub(crate) fn new_owner(&self, store: &Store, caller: SessionKey) -> Option<Arc<str>> {
        Some(Arc::clone(
            &self.claiming_session(store, caller)?.identity.user,
        ))
    }

    /// Whether a session's user passes a rule of ownership.
    pub(crate) fn passes(
        &self,
        store: &mut Store,
        caller: SessionKey,
        rule: impl FnOnce(&Claimant<'_>) -> bool,
    ) -> bool {
        let Some(session) = self.claiming_session(store, caller) else {
            return true;
        };
        let claimant = Claimant::of(store, session);
        let passes = rule(&claimant);
        store.spend(claimant.work());
        passes
    }

    /// Counts a refusal that only an administrator would not get, and notes it for the audit log. `what` is its subject and reason.
    pub(crate) fn refuse_claim(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        what: &str,
    ) -> Refusal {
        let user = self.user_of(caller.connection, caller.session);
        let refusal = Refusal::NotOwner(format!("User {user} may not use {what}"));
        let address = Arc::clone(&store.settings().management.address);
        store.note_denied(user, Permission::Manage, &address);
        self.authorizations.failed += 1;
        refusal
    }
}

/// Appends a user and its roles for another node.
pub(crate) fn encode_identity(identity: &Identity, out: &mut impl Sink) {
    out.u8(identity.is_member.into());
    out.text(&identity.user);
    out.count(identity.roles.len());
    identity.roles.iter().for_each(|it| out.text(it));
}

pub(crate) fn decode_identity(from: &mut Reader<'_>) -> Option<Identity> {
    Some(Identity {
        is_member: from.bits(1)? == 1,
        user: from.shared_text()?,
        roles: Arc::new(BTreeSet::from_iter(
            from.list(4, |it| it.text().map(str::to_owned))?,
        )),
        seat: None,
    })
}
