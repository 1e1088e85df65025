// SPDX-License-Identifier: Apache-2.0
//! Applies [scoped names](super::plan::naming) to a client's commands: the queue that a plain name means, and the names that are refused.

use std::ops::Bound;
use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ConsumerOpen, Subscription};
use hind_model::event::Refusal;
use hind_model::id::ConnectionId;
use hind_model::security::permissions::Permission;
use hind_model::security::rights::OwnershipPolicy;

use super::Router;
use super::plan::naming::{Requested, has_own_client_id, is_subscription_of};
use crate::clients::claimant::Claimant;
use crate::keys::SessionKey;
use crate::queue::{Queue, scoped_name};

/// How many scoped queues of other users are examined for a name without an address.
const NAMESAKES_MAX: usize = 64;

impl Router<'_> {
    /// Checks that a client may create a queue under the name that its plan has given it.
    ///
    /// # Errors
    /// With the strict policy: it would share the messages of another user's subscription on another node.
    pub(crate) fn check_queue_name(
        &mut self,
        caller: SessionKey,
        requested: Requested<'_>,
    ) -> Result<(), Refusal> {
        let Requested {
            address,
            name,
            routing,
        } = requested;
        if self.store.ownership() == OwnershipPolicy::Strict
            && routing == RoutingType::Multicast
            && self.view_for(caller).needs_scope(requested)
        {
            return Err(self.clients.refuse_subscription(
                self.store,
                caller,
                &format!("{address}{QUALIFIER}{name}"),
            ));
        }
        Ok(())
    }

    /// Checks that the name of a subscription does not begin with a client id that `allowed-client-ids` denies the session.
    pub(crate) fn check_subscription_name(
        &mut self,
        caller: SessionKey,
        name: &str,
    ) -> Result<(), Refusal> {
        let session = self.clients.session_mut(caller.connection, caller.session);
        let foreign = session
            .filter(|it| it.has_foreign_client_id)
            .and_then(|it| it.client_id.clone());
        match foreign.filter(|it| is_subscription_of(it, name)) {
            Some(id) => Err(self.clients.refuse_client_id(self.store, caller, &id)),
            None => Ok(()),
        }
    }

    /// Gives a consumer's request the scoped name of the queue that it means.
    pub(crate) fn resolve_source(&self, from: ConnectionId, open: &mut ConsumerOpen) {
        if split_fqqn(&open.address).1.is_some()
            || self.store.state().stream_in(&open.address).is_some()
        {
            return;
        }
        let caller = SessionKey::new(from, open.session);
        let is_wanted = |it: &&Queue| {
            open.subscription == Subscription::Existing
                || it.routing() == RoutingType::Anycast
                    && open.routing != Some(RoutingType::Multicast)
        };
        if let Some(queue) = self.scoped_queue(caller, &open.address).filter(is_wanted) {
            open.address = Arc::clone(queue.name());
        } else if let Subscription::Named { queue, .. } = &mut open.subscription {
            let requested = Requested {
                address: &open.address,
                name: queue,
                routing: RoutingType::Multicast,
            };
            let (name, queues) = (
                self.view_for(caller).queue_name(requested),
                self.store.queues(),
            );
            // A durable subscription that changes its topic must meet its former queue, which the protocol then deletes.
            let former = || queues.scoped_of(&self.clients.user_of(from, open.session), queue);
            let existing = queues.named(&name).or_else(former);
            *queue = existing.map_or(name, |it| Arc::clone(it.name()));
        }
    }

    /// The name of the queue that a client means by a name without an address.
    pub(crate) fn resolve_queue(&self, caller: SessionKey, name: &Arc<str>) -> Arc<str> {
        Arc::clone(self.scoped_queue(caller, name).map_or(name, Queue::name))
    }

    /// The scoped queue that a client means by its plain name: one that the client has asked for, or another user's if the client
    /// could mean no other queue.
    fn scoped_queue(&self, caller: SessionKey, name: &str) -> Option<&Queue> {
        let queues = Some(self.store.queues()).filter(|it| it.has_scoped())?;
        let session = self
            .clients
            .get(caller.connection)?
            .sessions
            .get(&caller.session)?;
        let has_name = |it: &&Queue| scoped_name::plain(it.name(), it.address_name()) == Some(name);
        let joined = session
            .joined
            .and_then(|id| queues.get(id))
            .filter(has_name);
        if let Some(own) = joined.or_else(|| queues.scoped_of(&session.identity.user, name)) {
            return Some(own);
        }
        let claimant = Claimant::of(
            self.store,
            self.clients.claiming_session(self.store, caller)?,
        );
        let may_read = |name: &str| {
            claimant.may(Permission::Consume, name) || claimant.may(Permission::Browse, name)
        };
        if queues.named(name).is_some()
            || may_read(name)
            || has_own_client_id(self.store, session, name)
        {
            return None;
        }
        let first = scoped_name::scoped(name, "");
        let namesakes = queues
            .by_name_from(Bound::Included(&first))
            .take(NAMESAKES_MAX);
        let found = namesakes
            .take_while(has_name)
            .find(|it| may_read(&it.fqqn()))?;
        queues.get(found.id())
    }
}
