// SPDX-License-Identifier: Apache-2.0
//! The `view` and `edit` permissions of a query, on the addresses that Artemis's `ArtemisRbacMBeanServerBuilder` checks.

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::management::{Caller, Cause, Fault, Kind, Resource};
use hind_model::security::permissions::Permission;
use hind_model::settings::MessageRbac;

use super::Availability;
use crate::session::Session;
use crate::store::Store;

/// The units of work of one check, which builds an address and matches it against the security settings.
const CHECK: u64 = 2;

/// Checks the permissions of one query.
#[derive(Debug)]
pub(super) struct Permissions {
    /// `None` if the web server has authorised the query.
    session: Option<Session>,
    /// Only an active broker sends the notification of a denied permission.
    reports: bool,
}

/// Whether the `view` permission is enough for a method.
pub(in crate::management) fn is_view(rbac: &MessageRbac, method: &str) -> bool {
    // No pattern that was written for Artemis names the explanations.
    method.starts_with("explain") || rbac.view.iter().any(|begin| method.starts_with(&**begin))
}

impl Permissions {
    pub fn of(caller: &Caller, availability: &Availability) -> Self {
        let session = || Session::new(caller.identity.clone(), None);
        Self {
            session: caller.needs_permission.then(session),
            reports: *availability == Availability::Active,
        }
    }

    /// Whether the caller may call a method of a resource or, without a method, see the resource in a list.
    pub fn allows(&self, store: &mut Store, resource: &Resource, method: Option<&str>) -> bool {
        self.check(store, resource, method).is_ok()
    }

    /// Fails unless the caller may call a method of a resource.
    pub fn require(
        &self,
        store: &mut Store,
        resource: &Resource,
        method: &str,
    ) -> Result<(), Fault> {
        self.check(store, resource, Some(method))
            .map_err(|refusal| {
                if self.reports
                    && let Refusal::NotAuthorized {
                        user,
                        permission,
                        address,
                        ..
                    } = &refusal
                {
                    store.note_denied(Arc::clone(user), *permission, address);
                }
                Fault::new(Cause::Denied, refusal.to_string())
            })
    }

    fn check(
        &self,
        store: &mut Store,
        resource: &Resource,
        method: Option<&str>,
    ) -> Result<(), Refusal> {
        let Some(session) = &self.session else {
            return Ok(());
        };
        store.spend(CHECK);
        let rbac = &store.settings().management.rbac;
        let permission = match method.is_none_or(|method| is_view(rbac, method)) {
            true => Permission::View,
            false => Permission::Edit,
        };
        let name = (resource.kind != Kind::Broker).then_some(&*resource.name);
        let words = [
            Some(&*rbac.prefix),
            Some(component(resource.kind)),
            name,
            method,
        ];
        let address = Vec::from_iter(words.into_iter().flatten()).join(".");
        // A `::` in a resource's name must not cut the method off, as it would in an FQQN.
        session.check_address(store.settings(), permission, &address)
    }
}

fn component(kind: Kind) -> &'static str {
    match kind {
        Kind::Broker => "broker",
        Kind::Address => "address",
        Kind::Queue => "queue",
        // Artemis takes these words from the object name, where they are plural.
        Kind::Acceptor => "acceptors",
        Kind::Bridge => "bridges",
        Kind::ClusterConnection => "cluster-connections",
        Kind::BroadcastGroup => "broadcast-groups",
        Kind::BrokerConnection => "broker-connections",
        Kind::ConnectionRouter => "connection-routers",
        Kind::Divert => "divert",
    }
}
