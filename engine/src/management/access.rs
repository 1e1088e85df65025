// SPDX-License-Identifier: Apache-2.0
//! What a call needs besides the `view` or `edit` permission on its own method: that on its counterpart in Artemis, and that
//! on `browse` if it is a [`Reading`]. Management messages and the web server's queries are checked alike.

use std::cell::Cell;
use std::ops::Bound::Unbounded;
use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::json::Json;
use hind_model::management::declaration::counterpart;
use hind_model::management::reading::{self, BROWSE, Queues, Reading, Verdict};
use hind_model::security::permissions::Permission;
use hind_model::settings::MessageRbac;

use super::operation::Call;
use crate::clients::session::Session;
use crate::routing::Router;
use crate::store::Store;

/// The units of work of one check, which builds an address and matches it against the security settings.
pub(super) const CHECK: u64 = 2;

/// The permission that a method needs.
pub(super) fn permission_for(rbac: &MessageRbac, method: &str) -> Permission {
    // No pattern that was written for Artemis names the explanations.
    match method.starts_with("explain") || rbac.view.iter().any(|it| method.starts_with(&**it)) {
        true => Permission::View,
        false => Permission::Edit,
    }
}

/// Sends the notification of a denied permission.
pub(super) fn report_denial(store: &mut Store, refusal: &Refusal) {
    if let Refusal::NotAuthorized {
        user,
        permission,
        address,
        ..
    } = refusal
    {
        store.note_denied(Arc::clone(user), *permission, address);
    }
}

/// Takes the properties that the caller may not read out of an explanation.
pub(super) fn conceal_findings(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    result: &mut Json,
) {
    Rules::apply(router, from, session, |rules| {
        reading::conceal_findings(result, |queue| !rules.on_browse(queue).0.is_granted);
    });
}

impl Call<'_, '_> {
    /// Checks that the caller may browse every queue.
    pub(super) fn check_browsing_all(&mut self) -> Result<(), Refusal> {
        let checked = Rules::apply(&mut self.router, self.from, self.session, |rules| {
            let mut queues = rules.store.queues().by_name_from(Unbounded);
            queues.try_for_each(|it| rules.on_browse(it.name()).1)
        });
        checked.unwrap_or(Ok(()))
    }

    /// Checks a call whose own method the caller may use. `resource` is a part of the permission's address, such as
    /// `queue.orders`.
    pub(super) fn check_related(
        &mut self,
        resource: &str,
        method: &str,
        arguments: &[Json],
    ) -> Result<(), Refusal> {
        let checked = Rules::apply(&mut self.router, self.from, self.session, |rules| {
            rules.check_counterpart(resource, method)?;
            rules.check_reading(resource, method, arguments)
        });
        checked.unwrap_or(Ok(()))
    }
}

/// The security settings as they apply to one caller.
struct Rules<'a> {
    store: &'a Store,
    rbac: &'a MessageRbac,
    session: &'a Session,
    checks: Cell<u64>,
}

impl Rules<'_> {
    /// Runs `check`, if the `view` and `edit` permissions apply to the caller.
    fn apply<T>(
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        check: impl FnOnce(&Rules<'_>) -> T,
    ) -> Option<T> {
        let (store, of_query) = (&*router.store, router.clients.caller(from));
        if of_query.is_some_and(|it| !it.needs_permission) {
            return None;
        }
        let of_query = of_query.map(|it| Session::new(it.identity.clone(), None));
        let facts = &store.settings().management;
        let (rbac, session) = match &of_query {
            Some(session) => (&facts.rbac, session),
            None => (
                facts.message_rbac.as_ref()?,
                &*router.clients.session_mut(from, session)?,
            ),
        };
        let rules = Rules {
            store,
            rbac,
            session,
            checks: Cell::new(0),
        };
        let (outcome, checks) = (check(&rules), rules.checks.get());
        router.store.spend(checks * CHECK);
        Some(outcome)
    }

    fn check_counterpart(&self, resource: &str, method: &str) -> Result<(), Refusal> {
        let Some(counterpart) = counterpart(method) else {
            return Ok(());
        };
        let (theirs, outcome) = self.on(resource, counterpart);
        match theirs.denies_by_name() && !self.on(resource, method).0.grants_by_name() {
            true => outcome,
            false => Ok(()),
        }
    }

    fn check_reading(&self, resource: &str, method: &str, with: &[Json]) -> Result<(), Refusal> {
        let Some(reading) = Reading::of(method, with) else {
            return Ok(());
        };
        let (own, _) = self.on(resource, method);
        let check = |queue: &str| match self.on_browse(queue) {
            (browse, _) if reading.allows(own, browse) => Ok(()),
            (_, outcome) => outcome,
        };
        let queues = self.store.queues();
        match reading.queues {
            Queues::Own => resource.strip_prefix("queue.").map_or(Ok(()), check),
            Queues::OfAddress(name) => {
                check(name)?;
                let address = self.store.addresses().named(name).into_iter();
                let ids = address.flat_map(|it| it.queues.iter());
                ids.filter_map(|id| queues.get(*id))
                    .try_for_each(|it| check(it.name()))
            }
            Queues::All => queues
                .by_name_from(Unbounded)
                .try_for_each(|it| check(it.name())),
            Queues::OfFindings => Ok(()),
        }
    }

    fn on_browse(&self, queue: &str) -> (Verdict, Result<(), Refusal>) {
        self.on(&format!("queue.{queue}"), BROWSE)
    }

    /// The verdict on a method, with the refusal if it is denied. A match names the method that is its last word.
    fn on(&self, resource: &str, method: &str) -> (Verdict, Result<(), Refusal>) {
        self.checks.set(self.checks.get() + 1);
        let (settings, session) = (self.store.settings(), self.session);
        let address = format!("{}.{resource}.{method}", self.rbac.prefix);
        let outcome = session.check_address(settings, permission_for(self.rbac, method), &address);
        let rule = settings.security.rule_for(&address, session.principal());
        let verdict = Verdict {
            is_granted: outcome.is_ok(),
            is_by_name: rule.is_some_and(|(it, _)| it.rsplit('.').next() == Some(method)),
        };
        (verdict, outcome)
    }
}
