// SPDX-License-Identifier: Apache-2.0
//! Why messages do not move to or from another site.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::finding::Cause;
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::{is_mirror_queue, queue_name};
use hind_model::site::{Direction, Policy, PolicyKind, Scope};

use super::report::{Culprit, Report};
use super::wording::{counted, excerpt};
use super::{Scene, Subject};
use crate::cluster::outbound::is_announced;
use crate::links::bridge::{Bridge, Control};
use crate::links::federation::{LinkState, Stage};
use crate::management::broker_connection::Site;
use crate::store::facts::Subject as Watched;

/// The start of the name of a queue that collects an address's messages for a bridge.
const BRIDGE_QUEUE: &str = "amqp-bridge-";

/// Reports why the queue's messages do not leave for another site. Returns whether that explains the queue.
pub(super) fn check_outgoing(of: Subject<'_>, report: &mut Report) -> bool {
    // Local consumers take the messages meanwhile.
    let is_consumed = of
        .consumers()
        .any(|(key, _)| !of.clients.role(key.0).is_outgoing());
    let mut found = Report::default();
    for site in Site::all(of.look).take(of.examined_max()) {
        check_links(of, site, Direction::To, &mut found);
        if let Some(bridge) = site.bridge
            && of.messages > 0
            && let Some((_, text, remedy)) = outage(of.scene, bridge)
            && uses(of, bridge, Direction::To)
        {
            let text = format!(
                "The queue holds {} for another site. {text}",
                counted(of.messages, "message")
            );
            found.add(Cause::LinkDown, text, remedy);
            found.blame(Culprit::Connection(bridge.name.clone()));
        }
    }
    let explains = !is_consumed && !found.findings.is_empty();
    match explains {
        true => report.findings.append(&mut found.findings),
        false => report
            .notes
            .extend(found.findings.into_iter().map(|it| it.text)),
    }
    explains
}

/// Reports why messages of other sites do not reach the queue.
pub(super) fn check_incoming(of: Subject<'_>, report: &mut Report) {
    for site in Site::all(of.look).take(of.examined_max()) {
        check_links(of, site, Direction::From, report);
        if let Some(bridge) = site.bridge.filter(|_| !of.is_quick)
            && let Some((cause, text, remedy)) = outage(of.scene, bridge)
            && uses(of, bridge, Direction::From)
        {
            report.add(
                cause,
                format!("The queue gets no messages from another site. {text}"),
                remedy,
            );
            report.blame(Culprit::Connection(bridge.name.clone()));
        }
    }
}

/// What waits for a connection that is down.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    pub queues: u64,
    pub messages: u64,
}

/// Reports each connection that is down. One that an operator or its lock has stopped counts only if messages wait for it.
pub(super) fn check_connections(
    of: Scene<'_>,
    backlogs: &OrderedMap<Arc<str>, Backlog>,
    report: &mut Report,
) {
    for (_, bridge, _) in of.bridges.sites().take(of.examined_max()) {
        let Some((cause, mut text, remedy)) = outage(of, bridge) else {
            continue;
        };
        let backlog = backlogs.get(&bridge.name);
        if let Some(it) = backlog {
            text = format!(
                "The backlog for another site is {} on {}. {text}",
                counted(it.messages, "message"),
                counted(it.queues, "queue")
            );
        }
        match (cause, backlog) {
            (Cause::SiteDisconnected, _) => report.add(cause, text, remedy),
            (_, Some(_)) => report.add(Cause::LinkDown, text, remedy),
            (_, None) => continue,
        }
        report.blame(Culprit::Connection(bridge.name.clone()));
    }
}

/// The cause, text and remedy for a connection that is not connected.
fn outage(of: Scene<'_>, bridge: &Bridge) -> Option<(Cause, String, String)> {
    let subject = || format!("The broker connection {}", excerpt(&bridge.name));
    let start = || (of.shell).manage("broker", "startBrokerConnection", &[(&bridge.name).into()]);
    let error = || {
        let error = bridge.last_error.as_deref().map(excerpt);
        error.map_or_else(String::new, |it| format!(" Last error: {it}"))
    };
    Some(match (bridge.control, bridge.connected_to()) {
        (Control::Started, Some(_)) => return None,
        (Control::Started, None) => (
            Cause::SiteDisconnected,
            format!("{} is not connected.{}", subject(), error()),
            "Start the other broker, or correct the connection's URI or credentials.".to_owned(),
        ),
        (Control::GivenUp, _) => (
            Cause::SiteDisconnected,
            format!(
                "{} has used up its attempts to connect.{}",
                subject(),
                error()
            ),
            start(),
        ),
        _ if bridge.awaits_lock() => (
            Cause::SiteStopped,
            format!("{} waits for the lock of its coordinator.", subject()),
            "Use the broker that holds the lock, or stop its lock coordinator.".to_owned(),
        ),
        _ => (
            Cause::SiteStopped,
            format!("{} is stopped.", subject()),
            start(),
        ),
    })
}

/// Whether a policy of any connection concerns the queue.
pub(super) fn is_linked(of: Subject<'_>) -> bool {
    let mut bridges = of.bridges.sites().take(of.examined_max());
    bridges.any(|(_, it, _)| uses(of, it, Direction::To) || uses(of, it, Direction::From))
}

/// Whether the connection would have a link of the queue in this direction.
fn uses(of: Subject<'_>, bridge: &Bridge, direction: Direction) -> bool {
    let (queue, settings) = (of.queue, of.store.settings());
    let Some(connection) = bridge.site() else {
        return false;
    };
    if is_mirror_queue(queue.name()) {
        return direction == Direction::To && *queue.name() == queue_name(&connection.name);
    }
    let selects = |policy: &Policy| {
        let name = match (policy.scope, direction) {
            (Scope::Queue, _) => Some(&**queue.name()),
            (Scope::Address, Direction::From) if queue.routing() == RoutingType::Multicast => None,
            (Scope::Address, Direction::To) if is_queue_of(policy, queue.name()) => None,
            (Scope::Address, _) => return false,
        };
        policy.direction == direction
            && policy.selects(&settings.wildcard, queue.address_name(), name)
    };
    is_announced(settings, queue.address_name()) && connection.policies.iter().any(|it| selects(it))
}

/// Whether the queue collects the messages of an address for this policy.
fn is_queue_of(policy: &Policy, queue: &str) -> bool {
    let group = queue.strip_prefix(BRIDGE_QUEUE);
    policy.kind == PolicyKind::Bridge && group.is_some_and(|it| it.starts_with(&*policy.group))
}

/// Reports the first link of the queue that has failed or is refused.
fn check_links(of: Subject<'_>, site: Site<'_>, direction: Direction, report: &mut Report) {
    let Some(peer) = site.peer else {
        return;
    };
    let of_address = peer.links_of(Watched::Address(of.queue.address_id()));
    let of_address = of_address
        .filter(|it| direction == Direction::From || is_queue_of(&it.link.policy, of.queue.name()));
    let links = peer
        .links_of(Watched::Queue(of.queue.id()))
        .chain(of_address);
    let mut links = links
        .take(of.examined_max())
        .filter(|it| it.link.policy.direction == direction);
    if let Some(state) = links.find(|it| it.has_failed() || it.is_refused()) {
        report_link(site, state, report);
    }
}

fn report_link(site: Site<'_>, state: &LinkState, report: &mut Report) {
    let policy = &state.link.policy;
    let (way, target) = match policy.direction {
        Direction::To => ("to", "the other site"),
        Direction::From => ("from", "this broker"),
    };
    let connection = match site.bridge {
        Some(_) => "broker connection",
        None => "the connection of node",
    };
    let subject = format!(
        "The link {way} another site (policy {} on {connection} {})",
        excerpt(&policy.name),
        excerpt(site.name)
    );
    let error = excerpt(state.error.as_deref().unwrap_or_default());
    if state.is_refused() {
        let text = format!("{subject} is attached, but {target} refuses its messages: {error}");
        let remedy =
            format!("Make room at {target}, or correct its address settings or permissions.");
        return report.add(Cause::LinkRefused, text, remedy);
    }
    let (what, then) = match state.stage {
        Stage::GivenUp => (
            "has used up its attempts",
            " Then stop and start the connection.",
        ),
        _ => ("has failed, and is retried", ""),
    };
    let remedy = "Create the address or queue at the other site, or give the connection's user the permissions there.";
    report.add(
        Cause::LinkFailed,
        format!("{subject} {what}: {error}"),
        format!("{remedy}{then}"),
    );
}
