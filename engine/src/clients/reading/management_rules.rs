// SPDX-License-Identifier: Apache-2.0
//! The `view` and `edit` permissions on the methods of management. Management messages and the web server's queries are
//! checked alike.

use std::cell::Cell;
use std::ops::Bound::Unbounded;

use hind_model::event::Refusal;
use hind_model::management::declaration::counterpart;
use hind_model::management::reading::{BROWSE, Queues, Reading, Verdict};
use hind_model::security::permissions::Permission;
use hind_model::settings::MessageRbac;

use crate::clients::Clients;
use crate::clients::session::Session;
use crate::keys::SessionKey;
use crate::store::Store;

/// The units of work of one check, which builds an address and matches it against the security settings.
pub(crate) const CHECK: u64 = 2;

/// The permission that a method needs.
pub(crate) fn permission_for(rbac: &MessageRbac, method: &str) -> Permission {
    // No pattern that was written for Artemis names the explanations.
    match method.starts_with("explain") || rbac.view.iter().any(|it| method.starts_with(&**it)) {
        true => Permission::View,
        false => Permission::Edit,
    }
}

/// The security settings as they apply to one caller.
pub(crate) struct Rules<'a> {
    store: &'a Store,
    rbac: &'a MessageRbac,
    session: &'a Session,
    checks: Cell<u64>,
}

impl Rules<'_> {
    /// Runs `check`, if the `view` and `edit` permissions apply to the caller.
    pub fn apply<T>(
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        check: impl FnOnce(&Rules<'_>) -> T,
    ) -> Option<T> {
        let of_query = clients.caller(caller.connection);
        if of_query.is_some_and(|it| !it.needs_permission) {
            return None;
        }
        let of_query = of_query.map(|it| Session::new(it.identity.clone(), None));
        let facts = &store.settings().management;
        let (rbac, session) = match &of_query {
            Some(session) => (&facts.rbac, session),
            None => (
                facts.message_rbac.as_ref()?,
                &*clients.session_mut(caller.connection, caller.session)?,
            ),
        };
        let rules = Rules {
            store,
            rbac,
            session,
            checks: Cell::new(0),
        };
        let (outcome, checks) = (check(&rules), rules.checks.get());
        store.spend(checks * CHECK);
        Some(outcome)
    }

    /// A method that Artemis lacks is denied with its counterpart, unless a rule grants it by name.
    pub fn check_counterpart(&self, resource: &str, method: &str) -> Result<(), Refusal> {
        let Some(counterpart) = counterpart(method) else {
            return Ok(());
        };
        match self.on(resource, counterpart).1 {
            Err(_) if self.on(resource, method).0.grants_by_name() => Ok(()),
            outcome => outcome,
        }
    }

    pub(super) fn check_reading(
        &self,
        resource: &str,
        method: &str,
        reading: Reading<'_>,
    ) -> Result<(), Refusal> {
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

    pub(super) fn check_browsing_all(&self) -> Result<(), Refusal> {
        let mut queues = self.store.queues().by_name_from(Unbounded);
        queues.try_for_each(|it| self.on_browse(it.name()).1)
    }

    pub fn grants(&self, resource: &str, method: &str) -> bool {
        self.on(resource, method).0.is_granted
    }

    pub fn on_browse(&self, queue: &str) -> (Verdict, Result<(), Refusal>) {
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
