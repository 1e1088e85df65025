// SPDX-License-Identifier: Apache-2.0
//! Chooses between local and remote queues (`message-load-balancing`).
//!
//! A message goes to one queue of each routing name in the cluster: to one anycast queue of its address, and to one
//! multicast queue of each name. A subscription that exists on one node only therefore gets every message.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::forward::Forwards;
use super::remote_address::takes_anycast;
use crate::cluster::Cluster;
use crate::cluster::binding::RemoteBinding;
use crate::cluster::outbound::{is_announced, routing_name};
use crate::cluster::registry::{Namesakes, RoutingKey};
use crate::context::Context;
use crate::paging::PageStore;
use crate::queue::{Queue, WithPublisher};
use crate::routed::Chosen;
use crate::routing::Target;
use crate::routing::choose::{has_capacity, takes};
use crate::state::State;

/// A message that is being routed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent<'a> {
    pub message: &'a Message,
    pub target: Target,
    pub routing: Option<RoutingType>,
    pub from: Option<ConnectionId>,
    /// The local queues of full addresses are left out.
    pub overflows: bool,
    /// A producer sends it now, so the policy `DROP` of another node's full address applies.
    pub is_judged: bool,
}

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

impl Cluster {
    /// Selects the remote queues for a message, and removes from `chosen` the local queues that they replace.
    pub(in crate::routing) fn balance(
        &self,
        cx: &mut Context,
        pages: &PageStore,
        sent: Sent<'_>,
        chosen: &mut Chosen,
    ) -> Forwards {
        let mut forwards = Forwards::default();
        let mut replaced: SmallVec<[QueueId; 4]> = SmallVec::new();
        let examined = self.visit_candidates(cx, pages, sent, |candidates| {
            match candidates.pick(self, sent) {
                Some(Candidate::Remote(binding)) if self.drops(binding, sent) => {
                    forwards.has_dropped = true;
                }
                Some(Candidate::Remote(binding)) => {
                    forwards.add(binding);
                    replaced.extend(candidates.local().map(Queue::id));
                }
                _ => {}
            }
        });
        cx.state.work.spend_each(examined);
        if !replaced.is_empty() {
            replaced.sort_unstable();
            chosen.remove(&replaced, &cx.state.queues);
        }
        forwards
    }

    pub(crate) fn drops(&self, binding: &RemoteBinding, sent: Sent<'_>) -> bool {
        binding.announced.is_dropping && sent.is_judged && self.is_reachable(binding)
    }

    /// Calls `visit` for each routing name under which a remote queue accepts the message. Returns the number of remote queues
    /// that were examined.
    pub(crate) fn visit_candidates(
        &self,
        cx: &Context,
        pages: &PageStore,
        sent: Sent<'_>,
        visit: impl FnMut(&Candidates<'_>),
    ) -> usize {
        let address = cx.state.addresses.get(sent.target.address);
        let named = sent.target.queue.and_then(|id| cx.state.queues.get(id));
        address.map_or(0, |it| {
            self.visit_candidates_on(cx, pages, (&it.record.name, named), sent, visit)
        })
    }

    /// [`Cluster::visit_candidates`] for an address, and the queue of an FQQN, that need not exist here.
    pub(crate) fn visit_candidates_on(
        &self,
        cx: &Context,
        pages: &PageStore,
        (address, named): (&Arc<str>, Option<&Queue>),
        sent: Sent<'_>,
        mut visit: impl FnMut(&Candidates<'_>),
    ) -> usize {
        let mut examined = 0;
        for (key, namesakes) in self.bindings.reach(address) {
            examined += namesakes.bindings.len();
            // A wildcard must not take the messages of the broker's own addresses to other nodes.
            if key.0 != *address && !is_announced(&cx.settings, address)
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
                if candidates.collect(cx, pages, self, sent, named) {
                    visit(&candidates);
                }
            }
        }
        examined
    }

    /// The remote queues to which the messages of a local queue may be redistributed: those of the same routing name that are
    /// reachable and have consumers.
    pub(crate) fn redistribution_targets<'a>(
        &'a self,
        state: &'a State,
        queue: &'a Queue,
    ) -> impl Iterator<Item = &'a RemoteBinding> {
        let namesakes = self.namesakes_of(queue).into_iter();
        let bindings = namesakes.flat_map(|it| self.bindings.of(it));
        bindings.filter(move |binding| {
            !binding.consumers.is_empty()
                && binding.announced.precedence >= self.precedence_of(queue)
                && self.is_reachable(binding)
                && self
                    .member_of(binding)
                    .is_some_and(|it| it.takes_redistributed())
                && routing_of(state, binding, Some(queue.routing())) == queue.routing()
        })
    }

    fn namesakes_of<'a>(&'a self, queue: &Queue) -> Option<&'a Namesakes> {
        let name: &Arc<str> = routing_name(queue);
        self.bindings.namesakes(queue.address_name(), name)
    }
}

impl<'a> Candidates<'a> {
    /// The candidates that there would be with these further local queues.
    pub fn with_local<'b>(&'b self, new: impl Iterator<Item = &'b Queue>) -> Candidates<'b> {
        let (local, remote) = self.queues.split_at(self.local().count());
        let all = local.iter().copied().chain(new.map(Candidate::Local));
        Candidates {
            queues: all.chain(remote.iter().copied()).collect(),
            key: self.key,
            routing: self.routing,
            namesakes: self.namesakes,
        }
    }

    /// Adds the queues of one routing type, or with `named` only those with its name. Returns whether one is remote.
    fn collect(
        &mut self,
        cx: &'a Context,
        pages: &'a PageStore,
        cluster: &'a Cluster,
        sent: Sent<'_>,
        named: Option<&'a Queue>,
    ) -> bool {
        let routing = self.routing;
        let publisher = || cx.clients.get(sent.from?)?.client_id();
        let message = sent.message;
        let fields = WithPublisher { message, publisher };
        let remote = cluster.bindings.of(self.namesakes).filter(|binding| {
            routing_of(&cx.state, binding, sent.routing) == routing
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
        let queues = &cx.state.queues;
        let only = named.or_else(|| {
            queues
                .named(name)
                .filter(|_| routing == RoutingType::Multicast)
        });
        let all = (only.is_none() && routing == RoutingType::Anycast)
            .then(|| cx.state.addresses.named(address));
        let all = all.flatten().into_iter().flat_map(|it| &it.queues);
        let local = all.filter_map(|id| queues.get(*id)).chain(only);
        let local = local.filter(|queue| {
            *queue.address_name() == *address
                && (!sent.overflows || has_capacity(cx, pages, queue.address_id()))
                && takes(cx, queue, message, Some(routing), sent.from)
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
    pub fn pick(&self, cluster: &Cluster, sent: Sent<'_>) -> Option<Candidate<'a>> {
        if let [only] = self.queues[..] {
            return Some(only);
        }
        let best = self.best(cluster, sent, self.position())?;
        self.namesakes.next.set(best + 1);
        Some(self.queues[best])
    }

    /// The position of the round robin.
    pub fn position(&self) -> usize {
        self.namesakes.next.get()
    }

    /// The index of the queue that [`Candidates::pick`] returns at that position.
    pub fn best(&self, cluster: &Cluster, sent: Sent<'_>, first: usize) -> Option<usize> {
        let count = self.queues.len();
        let balancing = self.queues.iter().find_map(|it| match it {
            Candidate::Remote(binding) => Some(cluster.member_of(binding)?.balancing),
            Candidate::Local(_) => None,
        })?;
        let rank = |candidate: Candidate<'_>| match (candidate, balancing) {
            (Candidate::Local(_), MessageLoadBalancing::Strict) => 0,
            (Candidate::Local(queue), _) if has_consumer(queue, sent) => 0,
            (Candidate::Local(_), _) => 1,
            (Candidate::Remote(binding), _) if cluster.drops(binding, sent) => 4,
            (Candidate::Remote(binding), _) if !cluster.is_reachable(binding) => 3,
            (Candidate::Remote(_), MessageLoadBalancing::Strict) => 0,
            (Candidate::Remote(_), MessageLoadBalancing::Off) => 2,
            (Candidate::Remote(binding), _) if binding.consumers.take(sent.message) => 0,
            (Candidate::Remote(_), _) => 2,
        };
        let precedence = |candidate: &Candidate<'_>| match candidate {
            Candidate::Local(queue) => cluster.precedence_of(queue),
            Candidate::Remote(binding) => cluster.remote_precedence(binding),
        };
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

fn has_consumer(queue: &Queue, sent: Sent<'_>) -> bool {
    let origin = sent.from.unwrap_or_default();
    let mut consumers = queue.consumers().iter();
    consumers.any(|(key, consumer)| consumer.takes(sent.message, origin, key.0))
}

/// The routing type of a remote queue. Where Artemis leaves it open, it is taken to be that of the local queue of the same
/// name, or else that of the message.
fn routing_of(state: &State, binding: &RemoteBinding, asked: Option<RoutingType>) -> RoutingType {
    let announced = &binding.announced;
    let local = || {
        let queue = state.queues.named(&announced.address)?;
        (*queue.address_name() == announced.address).then(|| queue.routing())
    };
    let routing = announced.routing.or_else(local).or(asked);
    routing.unwrap_or(RoutingType::Anycast)
}
