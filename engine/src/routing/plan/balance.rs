// SPDX-License-Identifier: Apache-2.0
//! Chooses between local and remote queues (`message-load-balancing`).
//!
//! A message goes to one queue of each routing name in the cluster: to one anycast queue of its address, and to one
//! multicast queue of each name. A subscription that exists on one node only therefore gets every message.

use hind_model::address::routing_type::RoutingType;
use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::QueueId;
use smallvec::SmallVec;

use super::choose::takes;
use super::view::View;
use super::{Planner, Sent};
use crate::cluster::Cluster;
use crate::cluster::binding::RemoteBinding;
use crate::cluster::outbound::{is_announced, routing_name};
use crate::cluster::registry::{Namesakes, RoutingKey};
use crate::queue::{Queue, WithPublisher};
use crate::routing::cluster::forward::Forwards;
use crate::routing::cluster::remote_address::takes_anycast;
use crate::state::State;
use crate::store::chosen::Chosen;

/// A queue that accepts a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Candidate<'a> {
    Local(&'a Queue),
    Remote(&'a RemoteBinding),
}

/// The queues of one routing name that accept a message, of which one gets it.
#[derive(Clone, Debug)]
pub(crate) struct Candidates<'a> {
    /// The local ones first. At least one is remote.
    pub queues: SmallVec<[Candidate<'a>; 8]>,
    /// Their address and routing name.
    pub key: &'a RoutingKey,
    pub routing: RoutingType,
    namesakes: &'a Namesakes,
}

/// The positions of round robins that a plan has advanced. The first `earlier` are those of other copies of the message.
#[derive(Debug)]
pub(super) struct Positions<'a> {
    advanced: &'a mut Vec<(RoutingKey, usize)>,
    earlier: usize,
}

impl<'a> Positions<'a> {
    pub fn new(advanced: &'a mut Vec<(RoutingKey, usize)>) -> Self {
        Self {
            earlier: advanced.len(),
            advanced,
        }
    }
}

impl Planner<'_> {
    /// Adds the remote queues for a message, and removes from `chosen` the local queues that they replace.
    pub(super) fn balance(&mut self, sent: Sent<'_>, chosen: &mut Chosen, nodes: &mut Forwards) {
        let (view, mut positions) = (&self.view, Positions::new(&mut self.advances.namesakes));
        let mut replaced: SmallVec<[QueueId; 4]> = SmallVec::new();
        self.advances.work += view.visit_candidates(sent, |candidates| {
            match candidates.pick(view.cluster, sent, &mut positions) {
                Some(Candidate::Remote(binding)) if sent.is_dropped_by(view.cluster, binding) => {
                    nodes.has_dropped = true
                }
                Some(Candidate::Remote(binding)) => {
                    nodes.add(binding);
                    replaced.extend(candidates.local().map(Queue::id));
                }
                Some(Candidate::Local(_)) | None => {}
            }
        });
        if !replaced.is_empty() {
            replaced.sort_unstable();
            chosen.remove(&replaced, view.store.queues());
        }
    }
}

impl Sent<'_> {
    /// Whether the address of a remote queue is full, and would drop the message.
    pub fn is_dropped_by(self, cluster: &Cluster, binding: &RemoteBinding) -> bool {
        binding.announced.is_dropping && self.may_be_dropped && cluster.is_reachable(binding)
    }
}

impl View<'_> {
    /// Calls `visit` for each routing name under which a remote queue accepts the message. Returns the number of remote queues
    /// that were examined.
    pub fn visit_candidates(
        &self,
        sent: Sent<'_>,
        mut visit: impl FnMut(&Candidates<'_>),
    ) -> usize {
        let Some(address) = self.address(sent.target.address).map(|it| &it.record.name) else {
            return 0;
        };
        let named = sent.target.queue.and_then(|id| self.queue(id));
        let mut examined = 0;
        let publisher = || self.clients.get(sent.from?)?.client_id();
        let fields = WithPublisher {
            message: sent.message,
            publisher,
        };
        for (key, namesakes) in self.cluster.bindings.candidates(address, &fields) {
            examined += namesakes.bindings.len();
            // A wildcard must not take the messages of the broker's own addresses to other nodes.
            if key.0 != *address && !is_announced(self.store.settings(), address)
                || named.is_some_and(|it| key.0 != *it.address_name() || key.1 != *routing_name(it))
            {
                continue;
            }
            let types = match key.0 == key.1 {
                true => &[RoutingType::Multicast, RoutingType::Anycast][..],
                false => &[RoutingType::Multicast],
            };
            let asked = named.map(Queue::routing).or(sent.routing);
            for routing in types
                .iter()
                .filter(|it| asked.is_none_or(|asked| asked == **it))
            {
                let mut candidates = Candidates {
                    queues: SmallVec::new(),
                    key,
                    routing: *routing,
                    namesakes,
                };
                if candidates.collect(self, sent, named) {
                    visit(&candidates);
                }
            }
        }
        examined
    }
}

impl<'a> Candidates<'a> {
    /// Adds the queues of one routing type, or with `named` only those with its name. Returns whether one is remote.
    fn collect(&mut self, view: &'a View<'_>, sent: Sent<'_>, named: Option<&'a Queue>) -> bool {
        let (cluster, routing) = (view.cluster, self.routing);
        let publisher = || view.clients.get(sent.from?)?.client_id();
        let message = sent.message;
        let fields = WithPublisher { message, publisher };
        let remote = cluster.bindings.of(self.namesakes).filter(|binding| {
            routing_of(view.store.state(), binding, sent.routing) == routing
                && match routing {
                    RoutingType::Anycast => takes_anycast(cluster, binding),
                    RoutingType::Multicast => cluster.member_of(binding).is_some(),
                }
                && named.is_none_or(|it| **it.name() == *binding.announced.queue_name())
                && binding.filter.as_ref().is_none_or(|it| it.matches(&fields))
        });
        self.queues.extend(remote.map(Candidate::Remote));
        if self.queues.is_empty() {
            return false;
        }
        let (address, name) = self.key;
        let only = named.or_else(|| {
            view.queue_named(name)
                .filter(|_| routing == RoutingType::Multicast)
        });
        let all = (only.is_none() && routing == RoutingType::Anycast)
            .then(|| view.address_named(address));
        let local = all
            .flatten()
            .into_iter()
            .flat_map(|it| view.queues_on(it))
            .chain(only);
        let local = local.filter(|queue| {
            *queue.address_name() == *address
                && sent.fits(view, queue)
                && takes(view.clients, queue, message, Some(routing), sent.from)
        });
        self.queues.insert_many(0, local.map(Candidate::Local));
        true
    }

    /// The local ones.
    pub fn local(&self) -> impl Iterator<Item = &'a Queue> {
        self.queues.iter().map_while(|it| match it {
            Candidate::Local(queue) => Some(*queue),
            Candidate::Remote(_) => None,
        })
    }

    /// The next queue of the highest precedence, round-robin: one that is in demand; else a local one; else one whose member is connected; else any.
    pub(super) fn pick(
        &self,
        cluster: &Cluster,
        sent: Sent<'_>,
        positions: &mut Positions<'_>,
    ) -> Option<Candidate<'a>> {
        if let [only] = self.queues[..] {
            return Some(only);
        }
        let advanced = positions.advanced[..positions.earlier]
            .iter()
            .rfind(|it| it.0 == *self.key);
        let best = self.best(
            cluster,
            sent,
            advanced.map_or(self.namesakes.next.get(), |it| it.1),
        )?;
        positions.advanced.push((self.key.clone(), best + 1));
        Some(self.queues[best])
    }

    /// The index of the best queue, from `first` on.
    fn best(&self, cluster: &Cluster, sent: Sent<'_>, first: usize) -> Option<usize> {
        let count = self.queues.len();
        let balancing = self.queues.iter().find_map(|it| match it {
            Candidate::Remote(binding) => Some(cluster.member_of(binding)?.balancing),
            Candidate::Local(_) => None,
        })?;
        let rank = |candidate: Candidate<'_>| match (candidate, balancing) {
            (Candidate::Local(_), MessageLoadBalancing::Strict) => 0,
            (Candidate::Local(queue), _) if sent.is_wanted_on(queue) => 0,
            (Candidate::Local(_), _) => 1,
            (Candidate::Remote(binding), _) if sent.is_dropped_by(cluster, binding) => 4,
            (Candidate::Remote(binding), _) if !cluster.is_reachable(binding) => 3,
            (Candidate::Remote(_), MessageLoadBalancing::Strict) => 0,
            (Candidate::Remote(_), MessageLoadBalancing::Off) => 2,
            (Candidate::Remote(binding), _) if binding.consumers.take(sent.message) => 0,
            (Candidate::Remote(_), _) => 2,
        };
        let precedence = |candidate: &Candidate<'_>| candidate.precedence(cluster);
        let highest = self.queues.iter().map(precedence).max()?;
        let rank = |it| {
            if precedence(&it) == highest {
                rank(it)
            } else {
                u8::MAX
            }
        };
        let (mut best, mut best_rank) = (0, u8::MAX);
        for index in (first..first + count).map(|it| it % count) {
            let rank = rank(self.queues[index]);
            if rank < best_rank {
                (best, best_rank) = (index, rank);
            }
            if rank == 0 {
                break;
            }
        }
        Some(best)
    }
}

/// The routing type of a remote queue. Where Artemis leaves it open, it is taken to be that of the local queue of the same
/// name, or else that of the message.
pub(crate) fn routing_of(
    state: &State,
    binding: &RemoteBinding,
    asked: Option<RoutingType>,
) -> RoutingType {
    let announced = &binding.announced;
    let local = || {
        let queue = state.queues().named(&announced.address)?;
        (*queue.address_name() == announced.address).then(|| queue.routing())
    };
    let routing = announced.routing.or_else(local).or(asked);
    routing.unwrap_or(RoutingType::Anycast)
}

impl Candidate<'_> {
    /// Only the queues of the highest [precedence](crate::cluster::precedence) may get a message.
    pub(super) fn precedence(&self, cluster: &Cluster) -> i64 {
        match self {
            Self::Local(queue) => cluster.precedence_of(queue.record()),
            Self::Remote(binding) => cluster.remote_precedence(binding),
        }
    }
}
