// SPDX-License-Identifier: Apache-2.0
//! The `view` and `edit` permissions of a query, on the addresses that Artemis's `ArtemisRbacMBeanServerBuilder` checks.

use hind_model::event::Refusal;
use hind_model::management::{Caller, Cause, Fault, Kind, Resource};
use hind_model::security::permissions::Permission;

use super::Availability;
use crate::clients::reading::{CHECK, permission_for};
use crate::clients::session::Session;
use crate::management::access::report_denial;
use crate::store::Store;

/// Checks the permissions of one query.
#[derive(Debug)]
pub(super) struct Permissions {
    /// `None` if the web server has authorised the query.
    session: Option<Session>,
    /// Only an active broker sends the notification of a denied permission.
    reports: bool,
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
            .map_err(|refusal| self.denial(store, &refusal))
    }

    /// Reports a refusal, and returns it as the query's fault.
    pub fn denial(&self, store: &mut Store, refusal: &Refusal) -> Fault {
        if self.reports {
            report_denial(store, refusal);
        }
        Fault::new(Cause::Denied, refusal.to_string())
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
        let permission = method.map_or(Permission::View, |it| permission_for(rbac, it));
        let name = permission_name(resource);
        let words = [Some(&*rbac.prefix), Some(&*name), method];
        let address = Vec::from_iter(words.into_iter().flatten()).join(".");
        // A `::` in a resource's name must not cut the method off, as it would in an FQQN.
        session.check_address(store.settings(), permission, &address)
    }
}

/// A resource as the addresses of permissions name it, such as `queue.orders`.
pub(super) fn permission_name(resource: &Resource) -> String {
    match resource.kind {
        Kind::Broker => component(Kind::Broker).to_owned(),
        kind => format!("{}.{}", component(kind), resource.name),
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
