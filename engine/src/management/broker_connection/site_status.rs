// SPDX-License-Identifier: Apache-2.0
//! The result of `getSiteStatus`: this site, the other sites of its mirrors, and the last switch.

use hind_model::json::Json;
use hind_model::ordered::OrderedSet;
use hind_model::time::{Instant, Now};

use super::millis;
use crate::journal::record::Standing;
use crate::journal::record::sites::{BEHIND, PeerSite};
use crate::links::mirror::site::switch::SwitchRefusal;
use crate::store::Store;
use crate::store::mirrors::Source;
use crate::store::mirrors::figures::MirrorFigures;
use crate::store::mirrors::peers::Contact;
use crate::store::mirrors::relation::OwnMessages;
use crate::wall_time::WallTime;

/// The events of a mirror that are examined for its figures.
const SAMPLE: usize = 20_000;

/// The phases of a switch, in the order in which one peer's outweighs another's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Failed,
    Draining,
    Comparing,
    HandingOver,
    Done,
}

pub(super) fn explain(refusal: &SwitchRefusal) -> String {
    match refusal {
  SwitchRefusal::NoMirror => "This broker neither has a mirror nor is the target of one".into(),
  SwitchRefusal::NoPeer => "No Hind of 0.5.0 or later has mirrored to this broker, so no site can hand over. To take over without it, force the switch".into(),
  SwitchRefusal::Disconnected(node) => format!("The other site, node {node}, is not connected, so it cannot hand over. If it is lost, force the switch"),
 }
}

pub(super) fn status(store: &Store, now: Now) -> Json {
    let watch = store.mirrors();
    let sources = store
        .mirrors_record()
        .into_iter()
        .flat_map(|it| &it.sources)
        .map(|it| &it.0);
    let mut others = OrderedSet::from_iter(
        sources.chain(
            store
                .peer_sites()
                .map(|it| &it.node)
                .filter(|it| watch.contacts.get(*it).is_some_and(|it| it.is_connected)),
        ),
    );
    others.retain(|node| {
        watch
            .sources
            .iter()
            .all(|it| it.target.as_ref() != Some(*node))
    });
    let targets = watch
        .sources
        .iter()
        .map(|it| site(store, it.target.as_deref(), Some(it), now));
    let acts_on = match watch.acting.own_messages() {
        OwnMessages::None => "none",
        OwnMessages::New => "new",
        OwnMessages::All if watch.acting.foreign.is_some() => "own",
        OwnMessages::All => "all",
    };
    let switch = store
        .peer_sites()
        .filter_map(|it| progress(it, watch.contacts.get(&it.node)?, now.monotonic))
        .min()
        .or(watch.has_forced.then_some((Phase::Done, String::new())));
    let switch = switch.map_or(Json::Null, |(phase, detail)| {
        Json::object([
            (
                "phase",
                ["failed", "draining", "comparing", "handing-over", "done"][phase as usize].into(),
            ),
            ("detail", detail.into()),
        ])
    });
    Json::object([
        ("nodeID", store.node_id().into()),
        ("name", (&store.settings().management.name).into()),
        ("actsOn", acts_on.into()),
        ("switch", switch),
        (
            "sites",
            Json::List(
                targets
                    .chain(others.iter().map(|it| site(store, Some(it), None, now)))
                    .collect(),
            ),
        ),
    ])
}

/// How far a planned switch has got with one peer, and what it waits for.
fn progress(peer: &PeerSite, contact: &Contact, now: Instant) -> Option<(Phase, String)> {
    let switch = contact.switch.as_ref()?;
    let (request, until) = (switch.request, switch.until);
    let status = switch.timed_out.as_ref().or(contact.status.as_ref())?;
    let differences = status.report.mirror.as_ref().map_or(0, |it| it.differences);
    let (phase, detail) = if peer.term == request.term {
        if contact.is_ready(peer) || switch.has_succeeded {
            return Some((Phase::Done, String::new()));
        }
        (
            Phase::HandingOver,
            "The other site has handed over, and its last events have not arrived.".into(),
        )
    } else if peer.term.number >= request.term.number {
        return (!switch.has_succeeded)
            .then(|| (Phase::Failed, "Another switch has come first.".into()));
    } else if !contact.is_connected {
        (Phase::Draining, "The other site is not connected.".into())
    } else if peer.is_behind() {
        (
            Phase::Draining,
            "This site has lost data, and has not caught up.".into(),
        )
    } else if !status.draining.is_empty() {
        (
            Phase::Draining,
            format!(
                "A consumer or a transaction at the other site holds messages of the queue {}.",
                status.draining
            ),
        )
    } else if !status.has_drained {
        (Phase::Draining, "The other site has not paused yet.".into())
    } else if differences > 0 {
        (
            Phase::Comparing,
            format!(
                "The sites differ in {differences} messages; run `hind why` at the other site."
            ),
        )
    } else {
        (
            Phase::Comparing,
            "The comparison of the sites has not ended.".into(),
        )
    };
    Some((if now < until { phase } else { Phase::Failed }, detail))
}

fn site(store: &Store, node: Option<&str>, mirror: Option<&Source>, now: Now) -> Json {
    let (peer, contact) = (
        node.and_then(|it| store.peer_site(it)),
        node.and_then(|it| store.mirrors().contacts.get(it)),
    );
    let (status, term) = (
        contact.and_then(|it| it.status.as_ref()),
        peer.map(|it| it.term).unwrap_or_default(),
    );
    let is_taken = node.and_then(|it| store.standing(it)) == Some(Standing::TakenOver);
    let state = |is_behind, is_ready| match (is_behind, is_ready) {
        (true, _) => "behind",
        (false, true) => "ready",
        (false, false) => "catching-up",
    };
    let is_behind = (
        peer.is_some_and(PeerSite::is_behind),
        peer.is_some_and(|it| it.their_trusted_from == BEHIND),
    );
    let is_ready = peer.is_none_or(|peer| {
        is_taken || !peer.is_dual && status.is_none() || contact.is_some_and(|it| it.is_ready(peer))
    });
    let is_connected = contact.is_some_and(|it| it.is_connected)
        || peer.is_none()
            && (mirror.is_some_and(|it| it.connection.is_some())
                || store
                    .mirrors()
                    .incoming
                    .values()
                    .any(|it| Some(&**it) == node));
    let heard = contact
        .and_then(|it| it.heard_at)
        .map(|it| millis(now.monotonic.since(it)));
    let incoming = status
        .and_then(|it| it.report.mirror.clone())
        .map(|it| MirrorFigures {
            is_connected: it.is_connected && is_connected,
            is_exact: it.is_exact && (is_connected || it.is_sync),
            ..it
        });
    Json::object([
        ("nodeID", node.into()),
        ("name", status.map(|it| &*it.name).into()),
        ("connection", mirror.map(|it| &*it.name).into()),
        ("connected", is_connected.into()),
        ("heardMillisAgo", heard.unwrap_or(Json::Null)),
        (
            "active",
            ["origin", "here", "there"][term.active as usize].into(),
        ),
        ("term", term.number.into()),
        ("exclusive", term.is_exclusive.into()),
        ("takenOver", is_taken.into()),
        ("stateHere", state(is_behind.0, is_ready).into()),
        (
            "stateThere",
            status
                .map_or("unknown", |it| {
                    state(is_behind.1, it.is_ready && it.claim.term == term.reversed())
                })
                .into(),
        ),
        (
            "outgoing",
            mirror.map_or(Json::Null, |it| {
                figures(
                    &MirrorFigures::of(store.state(), it, SAMPLE, WallTime::of(now)),
                    is_behind.1,
                )
            }),
        ),
        (
            "incoming",
            incoming.map_or(Json::Null, |it| figures(&it, is_behind.0)),
        ),
    ])
}

/// `is_behind`: the target has lost messages that no event has brought again yet.
fn figures(of: &MirrorFigures, is_behind: bool) -> Json {
    let sync = match (of.has_sync, of.is_sync) {
        (false, _) => "off",
        (true, true) => "on",
        (true, false) => "suspended",
    };
    Json::object([
        ("connected", of.is_connected.into()),
        ("sync", sync.into()),
        ("events", of.events.into()),
        ("lagMillis", of.lag_ms.into()),
        ("leftBehind", of.left_behind.into()),
        ("exact", (of.is_exact && !is_behind).into()),
        ("compared", of.is_compared.into()),
        ("differences", of.differences.into()),
        (
            "queues",
            Json::List(of.queues.iter().map(Json::from).collect()),
        ),
    ])
}
