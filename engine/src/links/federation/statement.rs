// SPDX-License-Identifier: Apache-2.0
//! Keeps an upstream's knowledge of this node's [`Reach`] up to date.

use std::sync::Arc;

use crc32c::crc32c_append;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::site::{Policy, Scope, SiteOrder};

use super::Peer;
use crate::cluster::reach::Reach;
use crate::queue::collector::Collector;
use crate::routing::Router;
use crate::store::facts::Subject;
use crate::turn::Turn;

/// What an upstream was last told.
#[derive(Debug)]
pub(super) struct Statement {
    reach: Reach,
    /// The diverts' generation and the number of policies, on which its checksum depends.
    basis: (u64, usize),
}

fn federates_addresses(policy: &Policy) -> bool {
    policy.kind.is_federation() && policy.scope == Scope::Address
}

impl Peer {
    /// States this node's reach if it has changed. The first statement precedes the first link of an address.
    pub(super) fn state_reach(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let is_wanted = router.clients.federated.takes_reach(self.connection)
            && self.policies.iter().any(|it| federates_addresses(it));
        let Some(upstream) = self.node.clone().filter(|_| is_wanted) else {
            return;
        };
        router.cluster.review_split(router.store.state());
        let settings = router.store.settings();
        let is_ready = router.cluster.check_ready(settings);
        let basis = (router.own.diverts.generation, self.policies.len());
        let members = || router.cluster.reached(settings, &upstream);
        let holds = |it: &Statement| {
            it.basis == basis
                && it.reach.is_ready == is_ready
                && members().eq(it.reach.members.iter().cloned())
        };
        if self.statement.as_ref().is_some_and(holds) {
            return;
        }
        let reach = Reach {
            node: Arc::clone(router.store.node_id()),
            is_ready,
            diverts: self.divert_checksum(router),
            members: members().collect(),
            addresses: settings
                .cluster
                .connections
                .first()
                .map_or("", |it| &it.address)
                .into(),
        };
        self.order(
            router.store,
            router.clients,
            SiteOrder::Reach(reach.encode().into()),
            turn,
        );
        self.statement = Some(Statement { reach, basis });
        router
            .cluster
            .announce_upstream(router.store, &upstream, turn);
        router.cluster.upstreams.changed.get_or_insert_default();
        // The subscriptions of other members may be demand now.
        self.scanned_remote = Some(QueueId(0));
    }

    /// Tells the cluster of a local or remote subscription whose address this connection federates.
    pub(super) fn note_namesakes(&self, router: &mut Router<'_>, subject: Subject) {
        let Subject::Queue(id) = subject else {
            return;
        };
        let local = router
            .store
            .queue(id)
            .map(|it| (Some(it.routing()), it.address_name(), it.name()));
        let remote = || {
            let it = &router.cluster.bindings.get(id)?.announced;
            Some((it.routing, &it.address, &it.routing_name))
        };
        if let Some((Some(RoutingType::Multicast), address, name)) = local.or_else(remote)
            && self.federates(router, address)
// Another site needs a message from only one of the nodes.
&& Collector::parse(name, address).is_none()
        {
            let key = (Arc::clone(address), Arc::clone(name));
            router.cluster.note_federated(router.store.state(), key);
        }
    }

    /// Whether the queues and diverts of an address may get messages from this connection.
    fn federates(&self, router: &Router<'_>, address: &str) -> bool {
        let syntax = &router.store.settings().wildcard;
        self.policies.iter().any(|it| {
            federates_addresses(it)
                && (syntax.is_wildcard(address) || it.selects(syntax, address, None))
        })
    }

    fn divert_checksum(&self, router: &Router<'_>) -> u32 {
        let diverts = router
            .own
            .diverts
            .iter()
            .map(|it| &it.deployment)
            .filter(|it| self.federates(router, &it.address));
        let texts = diverts.flat_map(|it| {
            [&*it.address, &*it.filter]
                .into_iter()
                .chain(it.forwarding.iter().map(|it| &**it))
        });
        texts.fold(0, |sum, it| crc32c_append(sum, it.as_bytes()))
    }
}
