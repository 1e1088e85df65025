// SPDX-License-Identifier: Apache-2.0
//! Sends the store-and-forward queue of a member that has scaled down to that member's target, which may be this node.
//!
//! The messages keep their duplicate ids, so the target recognises those that the member had already taken. The member's bindings
//! stay until the target has its queues, so that no subscription misses a message meanwhile.
//!
//! A member that comes back takes its messages itself. Its bridge is paused until none of them can be at the target too.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::scale_down::{Destination, Step};
use hind_model::time::Instant;

use super::drain::Drain;
use super::link::{LinkState, TargetLink};
use super::{Parts, steps, stored};
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::cluster::member::{Member, MemberId};
use crate::journal::record::StoredTarget;
use crate::links::bridge::Departed;
use crate::notice::Notice;
use crate::notice::scale_down::ScaleDownEvent;
use crate::routing::Router;
use crate::routing::cluster::members::MemberQueue;
use crate::store::Store;
use crate::turn::Turn;

/// Artemis names its target before it has created its queues there, and gives up if one appears while it does.
const HEAD_START: Duration = Duration::from_secs(3);
/// The time in which this node hears of the target's new queues.
const LINGER: Duration = Duration::from_secs(1);
/// How often that time is repeated while a subscription is missing there. It may have been deleted.
const LINGERS_MAX: u32 = 60;
/// How long a member that has come back waits for a target that takes nothing.
const STALL: Duration = Duration::from_secs(60);
/// A redirect that takes longer than this is logged with its last error.
const WARN_AFTER: Duration = Duration::from_secs(10);
const TICK: Duration = Duration::from_millis(100);

/// The redirect of one member's messages.
#[derive(Debug)]
pub(super) struct Redirect {
    pub departed: Departed,
    pub link: TargetLink,
    drain: Option<Drain>,
    moved: u64,
    /// When the member may be forgotten; `None` until the target has been asked for its queues.
    ends_at: Option<Instant>,
    lingers: u32,
    /// Since when the queue may hold messages that the target has stored; renewed when one moves.
    in_doubt_since: Option<Instant>,
    /// The connections that the link had lost when that was asked.
    losses: u32,
    warn_at: Option<Instant>,
    pub due: Instant,
    began: Instant,
    /// Once it is complete: the emptied queue, if that is to be deleted later, and when.
    pub to_reap: Option<(Instant, MemberQueue)>,
}

impl Redirect {
    /// Begins the redirect of a member that has just named its target.
    pub fn new(
        departed: Departed,
        store: &mut Store,
        cluster: &Cluster,
        turn: &mut Turn<'_>,
    ) -> Self {
        let target = StoredTarget {
            node_id: Arc::clone(&departed.target),
            address: Arc::default(),
        };
        // A new connection waits until everything is durable.
        stored::put(store, Arc::clone(&departed.node), target, None, turn);
        let is_hind = member(cluster, &departed).is_some_and(|(_, it)| it.is_hind);
        Self::begin(departed, is_hind, turn.now.monotonic)
    }

    /// Continues a redirect that was interrupted.
    pub fn restored(departed: Departed, turn: &Turn<'_>) -> Self {
        let now = turn.now.monotonic;
        Self {
            ends_at: None,
            in_doubt_since: Some(now),
            ..Self::begin(departed, true, now)
        }
    }

    fn begin(departed: Departed, is_hind: bool, now: Instant) -> Self {
        let start = if is_hind { now } else { now.after(HEAD_START) };
        Self {
            link: TargetLink::new(Some(Arc::clone(&departed.target)), start),
            departed,
            drain: None,
            moved: 0,
            // Hind has created all its queues at the target.
            ends_at: is_hind.then(|| now.after(LINGER)),
            lingers: 0,
            in_doubt_since: None,
            losses: 0,
            warn_at: Some(now.after(WARN_AFTER)),
            due: now,
            began: now,
            to_reap: None,
        }
    }

    /// Takes the next step, and returns whether the redirect goes on.
    pub fn proceed(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) -> bool {
        let (router, now) = (&mut parts.router, turn.now.monotonic);
        self.due = now.after(TICK);
        parts
            .bridges
            .pause_member(router, &self.departed, true, turn);
        let Some((id, member)) = member(router.cluster, &self.departed) else {
            return false;
        };
        let (queue, is_back) = (member.queue, member.is_connected);
        self.watch_drain(router.store, router.clients, turn);
        let is_empty = router.store.message_count(queue) == 0;
        let doubt = self.in_doubt_since.filter(|_| !is_empty);
        if is_back && doubt.is_none_or(|since| now.since(since) >= STALL) {
            return false;
        }
        if self.link.state == LinkState::Busy {
            return true;
        }
        if std::mem::replace(&mut self.losses, self.link.losses) != self.link.losses {
            self.ends_at = None;
        }
        match (self.ends_at, self.link.state) {
            (Some(end), _) if is_empty && now < end => {}
            (Some(_), _)
                if is_empty && self.lingers < LINGERS_MAX && !self.is_replaced(router, id) =>
            {
                self.lingers += 1;
                self.ends_at = Some(now.after(LINGER));
            }
            (Some(_), _) if is_empty => {
                self.forget_member(router, turn);
                return false;
            }
            (_, LinkState::Down) => self.connect(parts, turn),
            (None, _) => {
                let queues = steps::queues_of(router, id, &self.departed.target, false)
                    .into_values()
                    .collect();
                self.link
                    .begin(router.store, router.clients, Step::Create(queues), turn);
                self.ends_at = Some(now.after(LINGER));
            }
            (Some(_), _) => {
                let destination = Destination::Replaced(Arc::new(steps::queues_of(
                    router,
                    id,
                    &self.departed.target,
                    router.clients.naming_peer(self.link.connection).is_some(),
                )));
                self.drain = Drain::begin(
                    router.store,
                    router.clients,
                    &mut self.link,
                    queue,
                    destination,
                    turn,
                );
                self.in_doubt_since.get_or_insert(now);
            }
        }
        true
    }

    fn watch_drain(&mut self, store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        let moved =
            (self.drain.as_mut()).map_or(0, |it| it.proceed(store, clients, &self.link, turn));
        self.moved += moved;
        if moved > 0 {
            self.in_doubt_since = Some(turn.now.monotonic);
        }
        if let Some(drain) = self.drain.take_if(|_| self.link.state != LinkState::Busy) {
            drain.end(store, turn.wall());
            self.in_doubt_since
                .take_if(|_| self.link.state == LinkState::Idle);
        }
    }

    /// Whether this node knows each subscription of the member at the target.
    fn is_replaced(&self, router: &Router<'_>, member: MemberId) -> bool {
        let (cluster, target) = (&*router.cluster, &self.departed.target);
        let id = cluster.find_member(self.departed.connection, target);
        let is_known = |queue: &str| {
            let name = format!("{queue}{target}");
            id.is_some_and(|id| cluster.bindings.find(id, &name).is_some())
        };
        let mut queues = steps::queues_of(router, member, target, false).into_values();
        target == router.store.node_id()
            || queues.all(|it| it.routing == Some(RoutingType::Anycast) || is_known(&it.queue))
    }

    /// Ends the redirect, complete or not.
    pub fn end(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) {
        if let Some(drain) = self.drain.take() {
            drain.end(parts.router.store, turn.wall());
        }
        self.link.close(parts.dialer, turn);
        (parts.bridges).pause_member(&mut parts.router, &self.departed, false, turn);
    }

    fn connect(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        let Departed { node, target, .. } = &self.departed;
        if let Some(reason) = &self.link.last_error
            && self.warn_at.take_if(|at| *at <= now).is_some()
        {
            turn.notices
                .push(Notice::ScaleDown(ScaleDownEvent::RedirectDelayed {
                    node: Arc::clone(node),
                    target: Arc::clone(target),
                    reason: reason.clone(),
                }));
        }
        let addresses = |_: Option<&_>| parts.bridges.endpoints_of_node(parts.router.store, target);
        self.link
            .connect(parts.router.store, parts.dialer, None, addresses, now);
    }

    fn forget_member(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let Departed { node, target, .. } = &self.departed;
        let (index, now) = (self.departed.connection, turn.now.monotonic);
        let policy = router.store.settings().address_settings.departure(index);
        if let Some(reaper) = policy.reaper {
            let due = reaper.grace(now.since(self.began)).map(|it| now.after(it));
            self.to_reap = due.zip(router.remove_member_only(index, node, turn));
        } else {
            router.remove_member(index, node, turn);
        }
        turn.notices
            .push(Notice::ScaleDown(ScaleDownEvent::Redirected {
                node: Arc::clone(node),
                target: Arc::clone(target),
                moved: self.moved,
            }));
    }
}

fn member<'a>(cluster: &'a Cluster, departed: &Departed) -> Option<(MemberId, &'a Member)> {
    let id = cluster.find_member(departed.connection, &departed.node)?;
    Some((id, cluster.members.get(&id).filter(|it| !it.is_forgotten)?))
}
