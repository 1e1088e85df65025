// SPDX-License-Identifier: Apache-2.0
//! The name of a queue that a client creates.
//!
//! Permissions are per address, but queue names are global. A client could therefore create `orders` on its own address, feed the
//! readers of `orders` and keep that queue from being created. Such a request cannot be told from an ordinary subscription, so it is
//! not refused: the queue gets a [scoped name](scoped_name). No queue is ever renamed.

use std::sync::Arc;

use hind_model::address::name::QUALIFIER;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::subscription_name;
use hind_model::security::permissions::Permission;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::uuid::Uuid;

use super::view::View;
use crate::clients::claimant::Claimant;
use crate::clients::session::{Session, rule_of_queue, rule_on};
use crate::keys::SessionKey;
use crate::queue::scoped_name;
use crate::store::Store;

/// The client for which a plan names its new queues.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Requester<'a> {
    Connected(SessionKey),
    /// The user of a dry run.
    Assumed(&'a Session),
}

/// A queue as a client asks for it.
#[derive(Clone, Copy)]
pub(crate) struct Requested<'a> {
    pub address: &'a Arc<str>,
    pub name: &'a Arc<str>,
    pub routing: RoutingType,
}

/// A request of a session to which the rules of ownership apply.
struct QueueRequest<'a> {
    store: &'a Store,
    session: &'a Session,
    is_mqtt: bool,
    address: &'a str,
    name: &'a str,
    is_subscription: bool,
}

impl View<'_> {
    /// The name of the queue that a request means, or that it would create.
    pub fn queue_name(&self, requested: Requested<'_>) -> Arc<str> {
        let (Requested { address, name, .. }, queues) = (requested, self.store.queues());
        let (scoped, claim) = (
            Arc::<str>::from(scoped_name::scoped(name, address)),
            self.claim(requested),
        );
        let here = |name: &str| queues.named(name).filter(|it| it.address_name() == address);
        let is_elsewhere = |name| self.cluster.bindings.namesakes(address, name).is_some();
        let is_scoped = match (here(&scoped), &claim) {
            (Some(queue), Some(it)) if queue.record().user == it.session.identity.user => true,
            (Some(_), _) => here(name).is_none() && claim.is_none_or(|it| it.joins_scoped()),
            _ if queues.named(name).is_some() || is_elsewhere(name) => false,
            _ if is_elsewhere(&scoped) => claim.is_none_or(|it| it.joins_scoped()),
            _ => claim.is_some_and(|it| it.needs_scope()),
        };
        if is_scoped { scoped } else { Arc::clone(name) }
    }

    /// Whether the name could be one that another user needs.
    pub fn needs_scope(&self, requested: Requested<'_>) -> bool {
        self.claim(requested).is_some_and(|it| it.needs_scope())
    }

    fn claim<'s>(&'s self, requested: Requested<'s>) -> Option<QueueRequest<'s>> {
        let (session, is_mqtt) = match self.requester? {
            Requester::Connected(it) => (
                self.clients.claiming_session(self.store, it)?,
                self.clients.client_session_of(it.connection).is_some(),
            ),
            Requester::Assumed(_) if self.store.ownership() == OwnershipPolicy::None => {
                return None;
            }
            Requester::Assumed(session) => (session, false),
        };
        Some(QueueRequest {
            store: self.store,
            session,
            is_mqtt,
            address: requested.address,
            name: requested.name,
            is_subscription: requested.routing == RoutingType::Multicast,
        })
    }
}

impl QueueRequest<'_> {
    fn needs_scope(&self) -> bool {
        !self.is_own_name() && !self.is_permitted() && (self.is_strict() || !self.is_ordinary())
    }

    /// Whether it means another user's scoped queue. If it always did, that user could set a queue up for a name's owner.
    fn joins_scoped(&self) -> bool {
        !self.is_own_name() && (!self.is_strict() || self.needs_scope() || self.has_setting())
    }

    fn is_strict(&self) -> bool {
        self.store.ownership() == OwnershipPolicy::Strict
    }

    /// Whether the name is derived from the address or from the session's own client id, or is random.
    fn is_own_name(&self) -> bool {
        let (address, name, client_id) =
            (self.address, self.name, self.session.principal().client_id);
        name == address
            || scoped_name::plain(name, address).is_some()
            || Uuid::parse(name).is_some()
            || self.is_mqtt && name == subscription_name::unescaped(Some(client_id), address)
            || has_own_client_id(self.store, self.session, name)
    }

    /// Whether the session could do the same on the address of that name, or has a setting for the queue.
    fn is_permitted(&self) -> bool {
        let claimant = Claimant::of(self.store, self.session);
        let permissions = [
            Permission::CreateDurableQueue,
            Permission::CreateNonDurableQueue,
            Permission::Send,
        ];
        let has_on_name = |it| !claimant.may(it, self.address) || claimant.may(it, self.name);
        claimant.is_administrator()
            || permissions.into_iter().all(has_on_name)
            || self.has_setting()
    }

    fn has_setting(&self) -> bool {
        let fqqn = [self.address, QUALIFIER, self.name].concat();
        rule_of_queue(self.store.settings(), &fqqn).is_some()
    }

    /// Whether the default policy keeps the name that Artemis gives the queue, on which operators and Artemis's nodes rely.
    fn is_ordinary(&self) -> bool {
        let (settings, roles) = (self.store.settings(), &self.session.identity.roles);
        let group = self.name.strip_suffix(self.address);
        if self.is_subscription && group.is_some_and(|it| it.ends_with('.')) {
            return true;
        }
        let mut personal = settings.security.personal();
        let has_own_addresses =
            personal.any(|rule| Permission::ALL.iter().any(|it| rule.allows(*it, roles)));
        let is_default = |pattern: &str| pattern.chars().eq([settings.wildcard.any_words]);
        let rule = rule_on(settings, self.name, self.session.principal());
        !has_own_addresses && rule.is_none_or(|(it, _)| self.is_subscription && is_default(it))
    }
}

/// Whether the name begins with a client id that the session has shown to be its own.
pub(crate) fn has_own_client_id(store: &Store, session: &Session, name: &str) -> bool {
    let (who, access) = (session.principal(), store.settings().security.access());
    (access.client_ids.is_some() || who.client_id == who.user)
        && is_subscription_of(who.client_id, name)
}

/// Whether some protocol gives a subscription of this client id that name.
pub(crate) fn is_subscription_of(client_id: &str, name: &str) -> bool {
    let id = Some(client_id);
    let starts = [
        subscription_name::unescaped(id, ""),
        subscription_name::core(id, "", true),
        subscription_name::core(id, "", false),
    ];
    !client_id.is_empty() && starts.iter().any(|it| name.starts_with(it))
}
