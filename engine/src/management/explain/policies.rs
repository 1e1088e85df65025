// SPDX-License-Identifier: Apache-2.0
//! Whether the patterns of federations, AMQP bridges and mirrors select a queue or an address.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::site::{Direction, Match, Policy, PolicyKind, Scope, Wire};

use super::report::Report;
use super::wording::excerpt;
use super::{Scene, Subject};
use crate::cluster::outbound::is_announced;
use crate::management::broker_connection::Site;
use crate::queue::Queue;
use crate::queue::collector::is_for_federation;
use crate::store::mirrors::Source;

/// The most connections, policies of one connection, and patterns of one policy that are named.
const NAMED_MAX: usize = 5;

/// What the policies of one connection do with a queue's messages in one direction.
pub(in crate::management) struct Verdict<'a> {
    pub connection: &'a str,
    /// The first policy that selects the queue, or why none does.
    pub policy: Result<&'a Policy, String>,
}

/// Notes each connection that serves other queues and leaves this one out. That is often intended, so it is no finding.
pub(super) fn note(of: Subject<'_>, report: &mut Report) {
    for (direction, what) in [
        (Direction::From, "brings no messages for this queue"),
        (
            Direction::To,
            "takes none of its messages to the other site",
        ),
    ] {
        let left_out = verdicts(of.scene, of.queue, direction).filter_map(|it| {
            Some(format!(
                "The broker connection {} {what}: {}.",
                excerpt(it.connection),
                it.policy.err()?
            ))
        });
        report.notes.extend(left_out.take(NAMED_MAX));
    }
    let mirrors = of
        .store
        .mirrors()
        .sources
        .iter()
        .filter(|_| of.store.is_mirrored(of.queue));
    let left_out = mirrors.filter_map(|it| {
        Some(format!(
            "The mirror {} does not copy this queue. {}",
            excerpt(&it.name),
            mirror_exclusion(it, of.queue.address_name())?
        ))
    });
    report.notes.extend(left_out.take(NAMED_MAX));
}

/// Why a mirror leaves an address out; `None` if it does not.
pub(in crate::management) fn mirror_exclusion(mirror: &Source, address: &str) -> Option<String> {
    (!mirror.settings.selects(address)).then(|| {
        format!(
            "Its address-filter \"{}\", a list of prefixes, leaves out {}.",
            excerpt(&mirror.settings.address_filter),
            excerpt(address)
        )
    })
}

/// One for each connection that has a policy in this direction.
pub(in crate::management) fn verdicts<'a>(
    of: Scene<'a>,
    queue: &'a Queue,
    direction: Direction,
) -> impl Iterator<Item = Verdict<'a>> {
    let is_ordinary = is_announced(of.store.settings(), queue.address_name())
        && !queue.is_internal()
        && !is_for_federation(queue);
    let sites = Site::all(of.look).take_while(move |_| is_ordinary);
    sites.take(of.examined_max()).filter_map(move |site| {
        let mut reasons = Vec::new();
        let selecting = policies(site, direction).find(|policy| {
            let reason = exclusion(of, policy, queue);
            reason
                .map(|it| reasons.push(format!("policy {} {it}", excerpt(&policy.name))))
                .is_none()
        });
        if reasons.len() > NAMED_MAX {
            reasons.splice(
                NAMED_MAX..,
                ["no other policy selects it either".to_owned()],
            );
        }
        (selecting.is_some() || !reasons.is_empty()).then(|| Verdict {
            connection: site.name,
            policy: selecting.ok_or_else(|| reasons.join("; ")),
        })
    })
}

/// The policies by which messages go this way, whichever site carries them out.
fn policies(site: Site<'_>, direction: Direction) -> impl Iterator<Item = &Policy> {
    let connection = site.bridge.and_then(|it| it.site());
    let local = connection
        .map(|it| &it.policies[..])
        .or(site.peer.map(|it| it.policies()));
    let local = local
        .unwrap_or_default()
        .iter()
        .filter(move |it| it.direction == direction && it.kind != PolicyKind::Mirror);
    let remote = connection
        .filter(|_| direction == Direction::To)
        .into_iter()
        .flat_map(|it| {
            let downstream = match &it.wire {
                Wire::Core(stream) => stream.downstream.as_ref(),
                Wire::Amqp => None,
            };
            let federated = it.federations.iter().flat_map(|it| &it.remote_policies);
            federated.chain(downstream.into_iter().flat_map(|it| &it.policies))
        });
    local.chain(remote).map(Arc::as_ref)
}

/// Why a policy does not select the queue, to follow the policy's name.
fn exclusion(of: Scene<'_>, policy: &Policy, queue: &Queue) -> Option<String> {
    let (syntax, address) = (&of.store.settings().wildcard, queue.address_name());
    let name = (policy.scope == Scope::Queue).then_some(&**queue.name());
    if policy.selects(syntax, address, name) {
        let is_anycast = name.is_none() && queue.routing() == RoutingType::Anycast;
        return is_anycast
            .then(|| "is for multicast addresses, and the queue is anycast".to_owned());
    }
    if let Some(exclude) = policy
        .excludes
        .iter()
        .find(|it| it.fits(syntax, address, name))
    {
        return Some(format!("excludes {}", describe(exclude)));
    }
    let named = Vec::from_iter(policy.includes.iter().take(NAMED_MAX).map(describe)).join(", ");
    Some(match policy.includes.len() {
        0 => "includes nothing".to_owned(),
        1..=NAMED_MAX => format!("includes only {named}"),
        all => format!("includes only {named} and {} more", all - NAMED_MAX),
    })
}

fn describe(pattern: &Match) -> String {
    match [&pattern.address, &pattern.queue].map(|it| excerpt(it)) {
        [address, queue] if queue.is_empty() => format!("address \"{address}\""),
        [address, queue] if address.is_empty() => format!("queue \"{queue}\""),
        [address, queue] => format!("queue \"{queue}\" on address \"{address}\""),
    }
}
