// SPDX-License-Identifier: Apache-2.0
//! The steps of a plan: diverts, the queues of this node and of others, bridges, the history and the dead-letter address.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::selector::Selector;

use super::DryRun;
use crate::address::divert::Divert;
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::cluster::binding::RemoteBinding;
use crate::links::bridge::Control;
use crate::management::explain::EXAMINED_MAX;
use crate::management::explain::wording::{counted, excerpt};
use crate::queue::Queue;
use crate::queue::admission::Exclusion;
use crate::routing::plan::balance::Candidate;
use crate::routing::plan::view::View;
use crate::routing::plan::{Copied, Hop, InHistory, NotCopied, Outcome, Sent};

/// Whether a message goes somewhere, `None` if it does at another turn of a round robin; and the reason.
type Verdict = (Option<bool>, String);

/// The decisions of a [`Hop`] on its queues, in a form that is quick to search.
struct Decisions<'a> {
    sent: Sent<'a>,
    exclusive: Option<&'a str>,
    chosen: OrderedSet<QueueId>,
    /// The chosen anycast queue of each address.
    anycast: OrderedMap<&'a str, &'a Queue>,
    /// The local queues that a remote one replaces.
    replaced: OrderedSet<QueueId>,
    /// The remote queues that accept the message.
    candidates: OrderedSet<QueueId>,
}

impl DryRun<'_> {
    /// Lists what becomes of a message at one address. `path` has the diverts that it has passed.
    pub(super) fn describe(&mut self, view: &View<'_>, hop: &Hop, path: &mut Vec<Arc<Divert>>) {
        let Some(address) = view.address(hop.arrival.target.address) else {
            return;
        };
        self.describe_limits(address, hop);
        if hop.is_ignored() && hop.copies.is_empty() {
            return;
        }
        let (name, decisions) = (&address.record.name, Decisions::of(view, hop));
        for divert in view.diverts.of(name) {
            if self.may_examine() {
                self.describe_divert(view, hop, divert, path);
            }
        }
        let queues = match hop.arrival.target.queue {
            Some(_) => Vec::from_iter(view.queues_on(address).take(EXAMINED_MAX + 1)),
            None => Vec::from_iter(
                view.matching_queues(address.record.id)
                    .iter()
                    .filter_map(|id| view.queue(*id)),
            ),
        };
        let namesakes = view
            .cluster
            .bindings
            .matching_queues(name)
            .filter(|_| !hop.is_taken);
        let mut remote = namesakes
            .flat_map(|(_, it)| view.cluster.bindings.of(it))
            .peekable();
        if hop.history == InHistory::Stream {
            self.step(
                "history",
                name,
                true,
                "It keeps the message for stream consumers.",
            );
        } else if queues.is_empty() && remote.peek().is_none() && !hop.is_taken {
            self.step(
                "address",
                name,
                false,
                "No queue is bound to it, or to a wildcard that matches it.",
            );
        }
        self.examined += queues.len();
        for queue in queues {
            match self.obstacle(view, &decisions, queue) {
                Some((passes, text)) => self.step("queue", queue.name(), passes, text),
                None => self.list_queue(&hop.message, name, queue),
            }
        }
        for binding in remote {
            if !self.may_examine() {
                break;
            }
            let (passes, text) = self.judge(view, hop, &decisions, binding);
            let [queue, node] =
                [binding.announced.queue_name(), binding.announced.node_id()].map(excerpt);
            self.remote += usize::from(passes == Some(true));
            self.step("node", &format!("{queue} on node {node}"), passes, text);
        }
        self.describe_mirrors(view, hop, address);
        for copy in hop.copies.iter().filter(|it| it.divert.is_none()) {
            self.describe_dead_letter(view, copy, path);
        }
    }

    /// Lists what discards a message at an address, or blocks its producer.
    fn describe_limits(&mut self, address: &Address, hop: &Hop) {
        let name = &address.record.name;
        if hop.outcome == Outcome::Duplicate {
            self.step(
                "duplicate",
                name,
                false,
                "The address has already seen this _AMQ_DUPL_ID.",
            );
        }
        let own = if address.shut {
            "An operator has blocked it"
        } else {
            "It is full"
        };
        for (condition, admission) in [
            ("The disk is full", hop.limits.disk),
            (own, hop.limits.address),
        ] {
            let (passes, effect) = match admission {
                Admission::Block => (None, "the producer would be blocked"),
                Admission::Drop if hop.is_ignored() => {
                    (Some(false), "the message would be dropped")
                }
                Admission::Accept | Admission::Drop | Admission::Refuse => continue,
            };
            self.step(
                "address",
                name,
                passes,
                format!("{condition}, so {effect}."),
            );
        }
    }

    fn describe_divert(
        &mut self,
        view: &View<'_>,
        hop: &Hop,
        divert: Arc<Divert>,
        path: &mut Vec<Arc<Divert>>,
    ) {
        let is_it = |other: &Arc<Divert>| Arc::ptr_eq(other, &divert);
        let copies = Vec::from_iter(
            hop.copies
                .iter()
                .filter(|it| it.divert.as_ref().is_some_and(is_it)),
        );
        let deployment = &divert.deployment;
        let (passes, text) = if !copies.is_empty() {
            let verb = if deployment.exclusive {
                "It is exclusive, and moves"
            } else {
                "It copies"
            };
            (
                Some(true),
                format!(
                    "{verb} the message to {}.",
                    excerpt(&deployment.forwarding.join(", "))
                ),
            )
        } else if path.iter().any(is_it) {
            (
                Some(false),
                "The message has already passed through it.".to_owned(),
            )
        } else if !divert.accepts(&hop.message) {
            (
                Some(false),
                format!("Its filter does not match: {}", excerpt(&deployment.filter)),
            )
        } else if let Some(exclusive) = exclusive_divert(hop) {
            (
                Some(false),
                format!("The exclusive divert {exclusive} takes the message first."),
            )
        } else {
            (
                None,
                "It takes turns with the other diverts of its routing name, and is not next."
                    .to_owned(),
            )
        };
        self.step("divert", &deployment.name, passes, text);
        path.push(divert);
        self.depth += 1;
        for copy in copies {
            let obstacle = match &copy.hop {
                Ok(hop) => {
                    self.describe(view, hop, path);
                    continue;
                }
                Err(NotCopied::Missing(_)) => "It does not exist, and is not created.",
                Err(NotCopied::Passed) => "Its queues have already had the message.",
            };
            self.step("address", &copy.to, false, obstacle);
        }
        self.depth -= 1;
        path.pop();
    }

    fn describe_dead_letter(
        &mut self,
        view: &View<'_>,
        copy: &Copied,
        path: &mut Vec<Arc<Divert>>,
    ) {
        let Ok(hop) = &copy.hop else {
            return self.step(
                "dead-letter",
                &copy.to,
                false,
                "send-to-dla-on-no-route names it, but it does not exist.",
            );
        };
        self.step(
            "dead-letter",
            &copy.to,
            true,
            "No queue takes the message, so it goes here (send-to-dla-on-no-route).",
        );
        self.depth += 1;
        self.describe(view, hop, path);
        self.depth -= 1;
    }

    /// Why the plan leaves out a local queue; `None` if it does not.
    fn obstacle(
        &mut self,
        view: &View<'_>,
        decisions: &Decisions<'_>,
        queue: &Queue,
    ) -> Option<Verdict> {
        let (sent, no) = (decisions.sent, |text: &str| {
            Some((Some(false), text.to_owned()))
        });
        if decisions.chosen.contains(&queue.id()) {
            return None;
        }
        if let Some(divert) = decisions.exclusive {
            return no(&format!(
                "The exclusive divert {divert} takes the message instead."
            ));
        }
        if sent.target.queue.is_some_and(|named| named != queue.id()) {
            return no("The message names another queue.");
        }
        if let Some(exclusion) = sent.exclusion(view.clients, queue) {
            return no(&describe(queue, exclusion));
        }
        if !sent.fits(view, queue) {
            return no("Its address is full, so the message would be dropped.");
        }
        let is_consumed = is_wanted(queue, sent.message);
        let chosen = decisions
            .anycast
            .get(&**queue.address_name())
            .filter(|_| !decisions.replaced.contains(&queue.id()));
        match chosen.map(|it| (it.name(), is_wanted(it, sent.message))) {
            Some((chosen, true)) if !is_consumed => no(&format!(
                "It has no consumer for the message, and the anycast queue {chosen} has one."
            )),
            Some((chosen, _)) => Some((
                None,
                format!("The anycast queues of an address take turns, and {chosen} is next."),
            )),
            None => {
                let text = "Load balancing sends the message to a queue on another node.";
                Some(((!is_consumed).then_some(false), text.to_owned()))
            }
        }
    }

    /// What the plan means for a remote queue.
    fn judge(
        &mut self,
        view: &View<'_>,
        hop: &Hop,
        decisions: &Decisions<'_>,
        binding: &RemoteBinding,
    ) -> Verdict {
        let (cluster, announced, sent) = (view.cluster, &binding.announced, decisions.sent);
        if hop.nodes.contains(binding) {
            let text = match cluster.is_reachable(binding) {
                true => "It gets the message.",
                false => "The message would wait here until that node is connected.",
            };
            return (Some(true), text.to_owned());
        }
        let text = match decisions.candidates.contains(&binding.id) {
            true if sent.is_dropped_by(cluster, binding) => {
                "Its address is full, and drops messages.".to_owned()
            }
            true if binding.consumers.take(sent.message) => {
                return (
                    None,
                    "It takes turns with the queues of its name, and is not next.".to_owned(),
                );
            }
            true => {
                "It has no consumer for the message, and another queue of its name is preferred."
                    .to_owned()
            }
            false
                if announced
                    .routing
                    .zip(sent.routing)
                    .is_some_and(|(own, asked)| own != asked) =>
            {
                "It has the other routing type.".to_owned()
            }
            false
                if binding
                    .filter
                    .as_ref()
                    .is_some_and(|it| !it.matches(sent.message)) =>
            {
                format!("Its filter does not match: {}", excerpt(&announced.filter))
            }
            false => match cluster.member_of(binding).filter(|it| !it.shares_load()) {
                Some(member) => format!("message-load-balancing is {}.", member.balancing.word()),
                None => "The message is for another queue.".to_owned(),
            },
        };
        (Some(false), text)
    }

    /// Lists a queue that gets the message, and its bridges.
    fn list_queue(&mut self, message: &Message, address: &str, queue: &Queue) {
        let bridges = self
            .look
            .bridges
            .configured()
            .filter(|(_, it, _)| it.queue == *queue.name());
        let mut bridges = Vec::from_iter(bridges);
        bridges.dedup_by_key(|(.., it)| it.name.clone());
        let mut text = match self.look.store.queue(queue.id()) {
            Some(_) => "It gets the message".to_owned(),
            None => "It would be created, and gets the message".to_owned(),
        };
        if **queue.address_name() != *address {
            text += &format!(" through the wildcard {}", excerpt(queue.address_name()));
        }
        text += &match (queue.consumers().len(), is_wanted(queue, message)) {
            _ if queue.is_paused() => ". It is paused.".to_owned(),
            _ if !bridges.is_empty() => ".".to_owned(),
            (0, _) => ". It has no consumer.".to_owned(),
            (all, false) => format!(
                ". It has {}, but no selector matches.",
                counted(all, "consumer")
            ),
            (all, _) => format!(". It has {}.", counted(all, "consumer")),
        };
        self.step("queue", queue.name(), true, text);
        self.queues.push(queue.name().clone());
        self.depth += 1;
        for (_, bridge, deployment) in bridges {
            let filter = Selector::parse(&deployment.filter).unwrap_or_default();
            let to = deployment
                .forwarding_address
                .as_ref()
                .unwrap_or(&message.address);
            let (passes, text) = match (bridge.control, bridge.connected_to()) {
                _ if filter.is_some_and(|it| !it.matches(message)) => (
                    Some(false),
                    format!("Its filter does not match: {}", excerpt(&deployment.filter)),
                ),
                (Control::Started, Some(peer)) => (
                    Some(true),
                    format!("It forwards the message to {to} on {peer}."),
                ),
                _ => (
                    None,
                    format!(
                        "It is stopped, paused or not connected. Later it forwards the message to {to}."
                    ),
                ),
            };
            self.step("bridge", &deployment.name, passes, text);
        }
        self.describe_sites(message, queue);
        self.depth -= 1;
    }
}

impl<'a> Decisions<'a> {
    fn of(view: &'a View<'_>, hop: &'a Hop) -> Self {
        let (arrival, exclusive) = (hop.arrival, exclusive_divert(hop));
        let sent = Sent::of(&hop.message, arrival, hop.limits);
        let chosen = OrderedSet::from_iter(hop.queues.iter());
        let anycast = chosen
            .iter()
            .filter_map(|id| view.queue(*id))
            .filter(|it| it.routing() == RoutingType::Anycast);
        let anycast = anycast.map(|it| (&**it.address_name(), it)).collect();
        let (mut replaced, mut candidates) = (OrderedSet::new(), OrderedSet::new());
        view.visit_candidates(sent, |all| {
            for candidate in &all.queues {
                if let Candidate::Remote(binding) = candidate {
                    candidates.insert(binding.id);
                    replaced.extend(
                        all.local()
                            .filter(|_| hop.nodes.contains(binding))
                            .map(Queue::id),
                    );
                }
            }
        });
        Self {
            sent,
            exclusive,
            chosen,
            anycast,
            replaced,
            candidates,
        }
    }
}

/// The name of the first exclusive divert that takes the message.
fn exclusive_divert(hop: &Hop) -> Option<&str> {
    let divert = hop
        .copies
        .first()
        .filter(|_| hop.is_taken)?
        .divert
        .as_ref()?;
    Some(&divert.deployment.name)
}

/// Whether a consumer of the queue accepts the message.
fn is_wanted(queue: &Queue, message: &Message) -> bool {
    let mut consumers = queue.consumers().iter().take(EXAMINED_MAX);
    consumers.any(|(key, it)| it.takes(message, ConnectionId::default(), key.0))
}

fn describe(queue: &Queue, exclusion: Exclusion) -> String {
    match exclusion {
        Exclusion::RoutingType => format!("It is {}, and the message is not.", queue.routing()),
        Exclusion::NoLocal => "Its subscriber is no-local.".to_owned(),
        Exclusion::Disabled => "It is disabled.".to_owned(),
        Exclusion::NoConsumers => {
            "It has no consumer, and purge-on-no-consumers is set.".to_owned()
        }
        Exclusion::Internal => "Only the broker puts messages on it.".to_owned(),
        Exclusion::Filter => format!(
            "Its filter does not match: {}",
            excerpt(&queue.record().filter)
        ),
    }
}
