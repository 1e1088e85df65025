// SPDX-License-Identifier: Apache-2.0
//! The steps of an accepted message: diverts, the choice of queues on this node, bridges, and the dead-letter address.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId};
use hind_model::message::Message;
use hind_model::selector::Selector;

use super::Trace;
use super::sketch::{Bound, Target};
use crate::address::divert::{Divert, round_robin};
use crate::address::full_policy::Admission;
use crate::bridge::Control;
use crate::incident::DeadReason;
use crate::management::explain::EXAMINED_MAX;
use crate::management::explain::wording::{counted, excerpt};
use crate::queue::Queue;
use crate::queue::admission::Exclusion;
use crate::routing;
use crate::routing::cluster::balance::Sent;
use crate::routing::divert::{COPIES_MAX, copy_of, routing_after};
use crate::routing::undelivered::{dead_copy_of, origin_filter};

/// Whether a local queue gets the message, and if not, why.
pub(super) struct Choice<'a> {
    pub queue: Bound<'a>,
    pub obstacle: Option<String>,
    /// It would get another message like this one.
    pub takes_turns: bool,
}

impl<'a> Trace<'a> {
    /// Routes a message of a producer or a divert. Returns whether it reaches a queue.
    pub(super) fn send(
        &mut self,
        message: &Message,
        target: &Target<'a>,
        routing: Option<RoutingType>,
    ) -> bool {
        self.route(message, target, routing, true) || self.dead_letter(message, &target.address)
    }

    /// If it `is_judged`, the policy `DROP` applies.
    fn route(
        &mut self,
        message: &Message,
        target: &Target<'a>,
        routing: Option<RoutingType>,
        is_judged: bool,
    ) -> bool {
        let before = self.queues.len() + self.remote;
        let (is_diverted, exclusive) = self.divert(message, &target.address, routing);
        let overflows =
            is_judged && exclusive.is_none() && self.sketch.overflows(target, is_diverted);
        let mut choices = self.choose(message, target, routing, overflows, exclusive.as_deref());
        let mut remote = Vec::new();
        if exclusive.is_none() {
            let sent = Sent {
                message,
                // The address is passed by its name, because it need not exist yet.
                target: routing::Target {
                    address: AddressId(0),
                    queue: None,
                },
                routing,
                from: None,
                overflows,
                is_judged,
            };
            remote = self.balance(target, sent, &mut choices);
        }
        if choices.is_empty() && remote.is_empty() && exclusive.is_none() {
            self.step(
                "address",
                &target.address,
                false,
                "No queue is bound to it, or to a wildcard that matches it.",
            );
        }
        for choice in choices {
            self.list_queue(message, &target.address, choice);
        }
        for (queue, passes, text) in remote {
            self.remote += usize::from(passes == Some(true));
            self.step("node", &queue, passes, text);
        }
        self.queues.len() + self.remote > before
    }

    /// Returns whether a divert accepts the message, and the name of an exclusive one that takes it.
    fn divert(
        &mut self,
        message: &Message,
        address: &Arc<str>,
        routing: Option<RoutingType>,
    ) -> (bool, Option<Arc<str>>) {
        let mut all = self.look.router.own.diverts.of(address);
        all.retain(|_| self.may_examine() && self.sketch.copies < COPIES_MAX);
        let is_new = |it: &Arc<Divert>| !self.sketch.path.contains(&it.deployment.name);
        let mut used = Vec::from_iter(
            all.iter()
                .filter(|it| is_new(it) && it.accepts(message))
                .cloned(),
        );
        let exclusive = used.iter().find(|it| it.deployment.exclusive);
        let (applies, exclusive) = (
            !used.is_empty(),
            exclusive.map(|it| it.deployment.name.clone()),
        );
        used.retain(|it| it.deployment.exclusive == exclusive.is_some());
        if exclusive.is_none() {
            round_robin(&mut self.sketch.next_divert, &mut used);
            self.sketch.passed.push(address.clone());
        }
        for divert in all {
            let name = &divert.deployment.name;
            let (passes, text) = if used.iter().any(|it| Arc::ptr_eq(it, &divert)) {
                self.forward(message, address, &divert, routing);
                continue;
            } else if self.sketch.path.contains(name) {
                (
                    Some(false),
                    "The message has already passed through it.".to_owned(),
                )
            } else if !divert.accepts(message) {
                (
                    Some(false),
                    format!(
                        "Its filter does not match: {}",
                        excerpt(&divert.deployment.filter)
                    ),
                )
            } else if let Some(exclusive) = &exclusive {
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
            self.step("divert", name, passes, text);
        }
        if exclusive.is_none() {
            self.sketch.passed.pop();
        }
        (applies, exclusive)
    }

    fn forward(
        &mut self,
        message: &Message,
        address: &str,
        divert: &Divert,
        routing: Option<RoutingType>,
    ) {
        let (deployment, routing) = (&divert.deployment, routing_after(divert, routing));
        let verb = if deployment.exclusive {
            "It is exclusive, and moves"
        } else {
            "It copies"
        };
        let text = format!(
            "{verb} the message to {}.",
            excerpt(&deployment.forwarding.join(", "))
        );
        self.step("divert", &deployment.name, true, text);
        self.sketch.path.push(deployment.name.clone());
        self.depth += 1;
        for forwarding in &deployment.forwarding {
            let obstacle = match self.forwarding_target(forwarding, routing) {
                None => "It does not exist, and is not created.",
                Some(to) if self.sketch.passed.contains(&to.address) => {
                    "Its queues have already had the message."
                }
                Some(to)
                    if self.sketch.admission(&to.address) == Admission::Drop
                        && !self.sketch.overflows(&to, false) =>
                {
                    self.has_dropped = true;
                    "It is full, so the copy would be dropped."
                }
                Some(to) => {
                    self.sketch.copies += 1;
                    self.send(
                        &copy_of(message, address, divert, forwarding.clone()),
                        &to,
                        routing,
                    );
                    continue;
                }
            };
            self.step("address", forwarding, false, obstacle);
        }
        self.depth -= 1;
        self.sketch.path.pop();
    }

    fn choose(
        &mut self,
        message: &Message,
        target: &Target<'a>,
        routing: Option<RoutingType>,
        overflows: bool,
        exclusive: Option<&str>,
    ) -> Vec<Choice<'a>> {
        let addresses = match target.queue {
            Some(_) => vec![target.address.clone()],
            None => self.sketch.matching(&target.address),
        };
        let mut choices = Vec::new();
        for address in addresses {
            let left = (EXAMINED_MAX + 1).saturating_sub(self.examined);
            let queues = Vec::from_iter(self.sketch.queues_on(&address).take(left));
            self.examined += queues.len();
            let is_full = overflows && self.sketch.admission(&address) != Admission::Accept;
            let first = choices.len();
            for queue in queues {
                let exclusion = match &target.queue {
                    Some(_) => queue.exclusion_by_name(message, || None),
                    None => queue.exclusion(message, routing, None, || None),
                };
                let obstacle = match (exclusive, &target.queue, exclusion) {
                    (Some(divert), ..) => Some(format!(
                        "The exclusive divert {divert} takes the message instead."
                    )),
                    (_, Some(named), _) if named.name() != queue.name() => {
                        Some("The message names another queue.".to_owned())
                    }
                    (.., Some(exclusion)) => Some(describe(&queue, exclusion)),
                    _ if is_full => {
                        Some("Its address is full, so the message would be dropped.".to_owned())
                    }
                    _ => None,
                };
                self.has_dropped |= is_full && exclusion.is_none();
                choices.push(Choice {
                    queue,
                    obstacle,
                    takes_turns: false,
                });
            }
            self.choose_anycast(message, &address, &mut choices[first..]);
        }
        choices
    }

    /// Leaves one of the anycast queues of an address: the next with a consumer for the message, or else the next.
    fn choose_anycast(
        &mut self,
        message: &Message,
        address: &Arc<str>,
        choices: &mut [Choice<'a>],
    ) {
        let is_candidate = |it: &&mut Choice<'_>| {
            it.obstacle.is_none() && it.queue.routing() == RoutingType::Anycast
        };
        let mut candidates = Vec::from_iter(choices.iter_mut().filter(is_candidate));
        let count = candidates.len();
        if count < 2 {
            return;
        }
        let existing = self.look.cx.state.addresses.named(address);
        let next = self.sketch.next_anycast.entry(address.clone());
        let next = next.or_insert(existing.map_or(0, |it| it.next_anycast));
        candidates.rotate_left(*next % count);
        let consumed = candidates
            .iter()
            .position(|it| is_wanted(&it.queue, message));
        let skipped = consumed.unwrap_or(0);
        *next = next.wrapping_add(skipped + 1);
        let chosen = candidates.remove(skipped).queue.name().clone();
        for other in candidates {
            other.takes_turns = consumed.is_none() || is_wanted(&other.queue, message);
            other.obstacle = Some(match other.takes_turns {
                true => {
                    format!("The anycast queues of an address take turns, and {chosen} is next.")
                }
                false => format!(
                    "It has no consumer for the message, and the anycast queue {chosen} has one."
                ),
            });
        }
    }

    /// Adds the step of a local queue, and those of its bridges.
    fn list_queue(&mut self, message: &Message, address: &str, choice: Choice<'a>) {
        let queue = &choice.queue;
        if let Some(obstacle) = choice.obstacle {
            return self.step(
                "queue",
                queue.name(),
                (!choice.takes_turns).then_some(false),
                obstacle,
            );
        }
        let bridges = self
            .look
            .bridges
            .configured()
            .filter(|(_, it, _)| it.queue == *queue.name());
        let mut bridges = Vec::from_iter(bridges);
        bridges.dedup_by_key(|(.., it)| it.name.clone());
        let mut text = match queue {
            Bound::Existing(_) => "It gets the message".to_owned(),
            Bound::New(_) => "It would be created, and gets the message".to_owned(),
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
        self.depth -= 1;
    }

    /// Applies `send-to-dla-on-no-route`. Returns whether the dead letter reaches a queue.
    fn dead_letter(&mut self, message: &Message, address: &str) -> bool {
        let settings = self.look.cx.settings_for(address);
        let name = settings.dead_letter_address.as_deref();
        let name =
            name.filter(|it| settings.send_to_dla_on_no_route && !it.is_empty() && *it != address);
        let Some(name) = name.filter(|_| self.sketch.admission(address) != Admission::Drop) else {
            return false;
        };
        let ((to, named), sent_to) = (split_fqqn(name), split_fqqn(&message.address).0);
        if settings.auto_create_dead_letter_resources {
            let (prefix, suffix) = (
                &settings.dead_letter_queue_prefix,
                &settings.dead_letter_queue_suffix,
            );
            let own = || (format!("{prefix}{sent_to}{suffix}"), origin_filter(sent_to));
            let (queue, filter) = named.map_or_else(own, |it| (it.to_owned(), String::new()));
            if self.sketch.queue(&queue).is_none() {
                let routing = self.look.cx.settings_for(to).default_queue_routing_type;
                self.sketch.add_address(to, routing);
                self.sketch.add_queue(to, &queue, routing, &filter);
            }
        }
        let target = match named {
            Some(queue) => self.sketch.queue_target(to, queue),
            None => self.sketch.bound_address(to),
        };
        let Some(target) = target else {
            self.step(
                "dead-letter",
                name,
                false,
                "send-to-dla-on-no-route names it, but it does not exist.",
            );
            return false;
        };
        self.step(
            "dead-letter",
            name,
            true,
            "No queue takes the message, so it goes here (send-to-dla-on-no-route).",
        );
        let copy = Message {
            address: name.into(),
            ..dead_copy_of(message, None, DeadReason::Unroutable, self.look.now.wall)
        };
        self.depth += 1;
        let is_routed = self.route(&copy, &target, None, false);
        self.depth -= 1;
        is_routed
    }
}

/// Whether a consumer of the queue accepts the message.
pub(super) fn is_wanted(queue: &Queue, message: &Message) -> bool {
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
