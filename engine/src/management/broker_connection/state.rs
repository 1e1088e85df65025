// SPDX-License-Identifier: Apache-2.0
//! The state of the connections to other sites and of their links, for operators, `/metrics` and the console.

use hind_model::json::Json;
use hind_model::site::{Direction, Policy, PolicyKind};

use super::protocol;
use crate::links::bridge::{Bridge, Control};
use crate::links::federation::{LinkState, Peer, PolicyState, Stage};
use crate::management::explain::wording::excerpt;
use crate::management::operation::Look;
use crate::wall_time::WallTime;

/// The most links in one list.
const LISTED_MAX: usize = 1_000;

/// A connection that this broker makes, or an accepted one on which it carries out policies of the other site.
#[derive(Clone, Copy)]
pub(in crate::management) struct Site<'a> {
    /// An accepted connection is named by the other site's node id.
    pub name: &'a str,
    /// `None` if it was accepted.
    pub bridge: Option<&'a Bridge>,
    /// `None` while it is not connected.
    pub peer: Option<&'a Peer>,
}

impl<'a> Site<'a> {
    /// All of them, the accepted ones last.
    pub fn all(of: Look<'a, ()>) -> impl Iterator<Item = Self> {
        let made = of.bridges.sites().map(move |(_, bridge, _)| Self {
            name: &bridge.name,
            bridge: Some(bridge),
            peer: bridge.connection().and_then(|it| of.sites.peer_on(it)),
        });
        let peers = of.sites.peers();
        let accepted =
            peers.filter(move |(id, it)| it.has_policies() && !of.clients.role(*id).is_outgoing());
        made.chain(accepted.map(|(_, peer)| Self {
            name: peer.node.as_deref().unwrap_or_default(),
            bridge: None,
            peer: Some(peer),
        }))
    }

    fn word(self) -> &'static str {
        let Some(bridge) = self.bridge else {
            return "connected";
        };
        match (bridge.control, bridge.connected_to()) {
            (Control::Started, Some(_)) => "connected",
            (Control::Started, None) => "connecting",
            (Control::GivenUp, _) => "given up",
            _ if bridge.awaits_lock() => "waiting for lock",
            _ => "stopped",
        }
    }

    fn to_json(self, of: Look<'_, ()>) -> Json {
        let settings = self.bridge.and_then(Bridge::site);
        let configured = settings.into_iter().flat_map(|it| &it.policies);
        let policies = match self.peer {
            Some(peer) => peer.policy_states(),
            None => configured.map(|it| PolicyState::new(it)).collect(),
        };
        let error = self.bridge.and_then(|it| it.last_error.as_deref());
        Json::object([
            ("name", self.name.into()),
            ("accepted", self.bridge.is_none().into()),
            ("protocol", settings.map(|it| protocol(it)).into()),
            ("uri", settings.map(|it| &it.uri).into()),
            ("state", self.word().into()),
            (
                "connectedTo",
                self.bridge.and_then(Bridge::connected_to).into(),
            ),
            ("lastError", error.into()),
            (
                "mirror",
                self.bridge.and_then(|it| mirror(of, &it.name)).into(),
            ),
            (
                "policies",
                Json::List(policies.iter().map(policy).collect()),
            ),
        ])
    }

    fn link(self, state: &LinkState) -> Json {
        let link = &state.link;
        let connection = [
            ("connection", self.name.into()),
            ("accepted", self.bridge.is_none().into()),
        ];
        let own = [
            ("address", (&link.local.address).into()),
            ("queue", link.local.queue.as_ref().into()),
            ("selector", excerpt(&link.selector).into()),
            ("stage", state.shown_stage().word().into()),
            ("error", state.error.as_deref().into()),
            ("messages", state.messages.into()),
        ];
        Json::object(connection.into_iter().chain(names(&link.policy)).chain(own))
    }
}

/// The broker's attribute `SiteStates`.
pub(in crate::management) fn states(of: Look<'_, ()>) -> Json {
    Json::List(Site::all(of).map(|it| it.to_json(of)).collect())
}

/// The links of the connections with this name, or of all, those with an error first; and their number before the limit.
/// `None` if no connection has the name.
pub(super) fn links(of: Look<'_, ()>, name: Option<&str>) -> Option<(Vec<Json>, u64)> {
    let sites = Vec::from_iter(Site::all(of).filter(|it| name.is_none_or(|name| it.name == name)));
    let all = || {
        let sites = sites.iter().filter_map(|it| Some((*it, it.peer?)));
        sites.flat_map(|(site, peer)| peer.links().map(move |link| (site, link)))
    };
    let having = |has_error| all().filter(move |(_, it)| it.error.is_some() == has_error);
    let listed = having(true).chain(having(false)).take(LISTED_MAX);
    let listed = listed.map(|(site, link)| site.link(link)).collect();
    (name.is_none() || !sites.is_empty()).then(|| (listed, all().count() as u64))
}

/// How far the mirror of a connection is behind.
fn mirror(of: Look<'_, ()>, connection: &str) -> Option<Json> {
    let source = of
        .store
        .mirrors()
        .sources
        .iter()
        .find(|it| *it.name == *connection)?;
    let (all, last) = (&source.comparisons, &source.comparisons.last);
    let (messages, millis) = source.lag(of.store.state(), WallTime::of(of.now));
    Some(Json::object([
        ("lagMessages", messages.into()),
        ("lagMillis", millis.into()),
        ("backlog", u64::from(source.backlog.is_some()).into()),
        ("sync", u64::from(source.is_sync).into()),
        ("target", source.target.as_ref().into()),
        (
            "compares",
            (source.is_extended && source.connection.is_some()).into(),
        ),
        ("comparison", all.ended.into()),
        ("declined", last.is_declined.into()),
        ("differences", (last.repaired() + last.unrepaired()).into()),
        ("unrepaired", last.unrepaired().into()),
        (
            "differentQueues",
            Json::List(last.queues.iter().map(Json::from).collect()),
        ),
        ("repaired", all.repaired.into()),
    ]))
}

fn policy(of: &PolicyState<'_>) -> Json {
    let links = Stage::ALL.into_iter().zip(of.links);
    let links = links.map(|(stage, count)| (stage.word(), count.into()));
    let sums = [
        ("refused", of.refused.into()),
        ("messages", of.messages.into()),
    ];
    Json::object(names(of.policy).into_iter().chain(links).chain(sums))
}

/// The members that identify a policy.
fn names(policy: &Policy) -> [(&'static str, Json); 4] {
    let is_incoming = policy.direction == Direction::From;
    let kind = match policy.kind {
        PolicyKind::Bridge => "bridge",
        PolicyKind::Plain if is_incoming => "receiver",
        PolicyKind::Plain => "sender",
        PolicyKind::Waypoint => "peer",
        PolicyKind::Federation | PolicyKind::CoreFederation => "federation",
        PolicyKind::Mirror => "mirror",
    };
    [
        ("kind", kind.into()),
        ("group", (&policy.group).into()),
        ("policy", (&policy.name).into()),
        ("direction", if is_incoming { "in" } else { "out" }.into()),
    ]
}
