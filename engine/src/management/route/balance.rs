// SPDX-License-Identifier: Apache-2.0
//! The step of load balancing: which queues on other nodes get the message.

use hind_model::id::QueueId;
use hind_model::ordered::OrderedMap;

use super::Trace;
use super::delivery::{Choice, is_wanted};
use super::sketch::{Bound, Target};
use crate::cluster::binding::RemoteBinding;
use crate::cluster::outbound::routing_name;
use crate::management::explain::wording::excerpt;
use crate::routing::cluster::balance::{Candidate, Candidates, Sent};

/// A remote queue's name, whether it gets the message, and why.
pub(super) type RemoteStep = (String, Option<bool>, String);

impl<'a> Trace<'a> {
    /// Chooses among the queues of all nodes, and withdraws the local choices that lose to a remote one.
    pub(super) fn balance(
        &mut self,
        target: &Target<'a>,
        sent: Sent<'_>,
        choices: &mut [Choice<'a>],
    ) -> Vec<RemoteStep> {
        let (cx, router) = (self.look.cx, self.look.router);
        let (cluster, named) = (&*router.cluster, target.queue.as_deref());
        // Whether each candidate is chosen.
        let mut chosen = OrderedMap::<QueueId, bool>::new();
        cluster.visit_candidates_on(
            cx,
            router.pages,
            (&target.address, named),
            sent,
            |candidates| {
                let is_namesake = |it: &Choice<'_>| {
                    let key = (it.queue.address_name(), routing_name(&it.queue));
                    it.obstacle.is_none()
                        && it.queue.routing() == candidates.routing
                        && key == (&candidates.key.0, &candidates.key.1)
                };
                let new = choices.iter().filter(|it| {
                    named.is_none() && matches!(it.queue, Bound::New(_)) && is_namesake(it)
                });
                let new = Vec::from_iter(new.map(|it| it.queue.clone()));
                let candidates = candidates.with_local(new.iter().map(|it| &**it));
                let best = self.pick(&candidates, sent);
                for (place, candidate) in candidates.queues.iter().enumerate() {
                    let Candidate::Remote(binding) = candidate else {
                        continue;
                    };
                    let is_chosen = best == Some(place) && !cluster.drops(binding, sent);
                    chosen.insert(binding.id, is_chosen);
                    for local in choices.iter_mut().filter(|it| is_chosen && is_namesake(it)) {
                        local.obstacle = Some(
                            "Load balancing sends the message to a queue on another node."
                                .to_owned(),
                        );
                        local.takes_turns = is_wanted(&local.queue, sent.message);
                    }
                }
            },
        );
        let reach = cluster.bindings.reach(&target.address);
        let mut steps = Vec::new();
        for binding in reach.flat_map(|(_, it)| cluster.bindings.of(it)) {
            if !self.may_examine() {
                break;
            }
            let (passes, text) = self.judge(binding, sent, chosen.get(&binding.id).copied());
            let [queue, node] =
                [binding.announced.queue_name(), binding.announced.node_id()].map(excerpt);
            steps.push((format!("{queue} on node {node}"), passes, text));
        }
        steps
    }

    /// The index of the next candidate, by the sketch's round robin.
    fn pick(&mut self, candidates: &Candidates<'_>, sent: Sent<'_>) -> Option<usize> {
        if candidates.queues.len() == 1 {
            return Some(0);
        }
        let position = self.sketch.next_namesake.entry(candidates.key.clone());
        let position = position.or_insert(candidates.position());
        let best = candidates.best(self.look.router.cluster, sent, *position)?;
        *position = best + 1;
        Some(best)
    }

    /// `is_chosen` is `None` for a queue that was no candidate.
    fn judge(
        &mut self,
        binding: &RemoteBinding,
        sent: Sent<'_>,
        is_chosen: Option<bool>,
    ) -> (Option<bool>, String) {
        let (cluster, announced) = (&*self.look.router.cluster, &binding.announced);
        let text = match is_chosen {
            Some(true) if cluster.is_reachable(binding) => {
                return (Some(true), "It gets the message.".to_owned());
            }
            Some(true) => {
                return (
                    Some(true),
                    "The message would wait here until that node is connected.".to_owned(),
                );
            }
            Some(false) if cluster.drops(binding, sent) => {
                self.has_dropped = true;
                "Its address is full, and drops messages.".to_owned()
            }
            Some(false) if binding.consumers.take(sent.message) => {
                return (
                    None,
                    "It takes turns with the queues of its name, and is not next.".to_owned(),
                );
            }
            Some(false) => {
                "It has no consumer for the message, and another queue of its name is preferred."
                    .to_owned()
            }
            None if announced
                .routing
                .zip(sent.routing)
                .is_some_and(|(own, asked)| own != asked) =>
            {
                "It has the other routing type.".to_owned()
            }
            None if binding
                .filter
                .as_ref()
                .is_some_and(|it| !it.matches(sent.message)) =>
            {
                format!("Its filter does not match: {}", excerpt(&announced.filter))
            }
            None => match cluster.member_of(binding).filter(|it| !it.shares_load()) {
                Some(member) => format!("message-load-balancing is {}.", member.balancing.word()),
                None => "The message is for another queue.".to_owned(),
            },
        };
        (Some(false), text)
    }
}
