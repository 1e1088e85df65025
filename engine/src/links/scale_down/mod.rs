// SPDX-License-Identifier: Apache-2.0
//! Scale-down: a node that leaves hands all its messages to another one, the target (manual, chapter High Availability).
//!
//! [`Departure`] is this node's own. A [`Redirect`] sends the messages that wait here for another node to that node's target.
//! Both order [steps](hind_model::scale_down::Step) from the machine of one outgoing connection, through which the messages pass.

mod clients;
mod departure;
mod drain;
mod forget;
mod left_out;
mod link;
mod redirect;
mod steps;
mod stored;

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::event::Event;
use hind_model::ha::connector::Connector;
use hind_model::id::ConnectionId;
use hind_model::outgoing::Report;
use hind_model::time::{Instant, Now};

use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::keys::LinkAttempt;
use crate::links::bridge::{Bridges, Departed, Endpoint, announced};

use crate::mqtt::roaming::Roaming;
use crate::routing::Router;
use crate::routing::cluster::members::MemberQueue;
use crate::store::Store;
use crate::turn::Turn;
pub(crate) use clients::has_clients;
use departure::Departure;
use forget::Forgetting;
pub(crate) use link::Dialer;
use link::TargetLink;
use redirect::Redirect;

/// The subsystems that a hand-over works with.
struct Parts<'a> {
    router: Router<'a>,
    bridges: &'a mut Bridges,
    roaming: &'a mut Roaming,
    dialer: &'a mut Dialer,
}

/// This node's scale-down, and the redirects for other nodes.
#[derive(Debug, Default)]
pub(crate) struct ScaleDowns {
    departure: Option<Box<Departure>>,
    redirects: Vec<Redirect>,
    forgettings: Vec<Forgetting>,
    /// The emptied queues of members that have scaled down, each with the time of its deletion.
    to_reap: Vec<(Instant, MemberQueue)>,
    pub dialer: Dialer,
}

impl ScaleDowns {
    /// Begins this node's scale-down, unless it has begun. `first` is tried before the configured targets.
    pub fn begin(&mut self, first: Option<&Connector>, stops: bool, turn: &mut Turn<'_>) {
        let new = || Box::new(Departure::new(first.map(Endpoint::of), None, turn));
        self.departure.get_or_insert_with(new).stops |= stops;
    }

    /// Continues the hand-overs that the journal lists as unfinished.
    pub fn restore(&mut self, store: &Store, cluster: &Cluster, turn: &mut Turn<'_>) {
        if let Some(target) = stored::target_of(store.state(), store.node_id()) {
            let first = Some(announced(store.settings(), &target.address));
            let new = || Box::new(Departure::new(first, Some(target.node_id), turn));
            self.departure.get_or_insert_with(new);
        }
        for member in cluster.members.values() {
            if let Some(target) = stored::target_of(store.state(), &member.node_id) {
                let departed = Departed {
                    connection: member.connection,
                    node: Arc::clone(&member.node_id),
                    target: target.node_id,
                };
                if !self.has_redirect(&departed) {
                    self.redirects.push(Redirect::restored(departed, turn));
                }
            }
        }
    }

    fn has_redirect(&self, departed: &Departed) -> bool {
        let mut all = self.redirects.iter();
        all.any(|it| it.departed.is(departed.connection, &departed.node))
    }

    /// Whether this node's scale-down has begun, and has not ended.
    pub fn is_departing(&self) -> bool {
        self.departure.as_ref().is_some_and(|it| !it.has_ended())
    }

    /// Whether this node's scale-down has ended, and the node has not returned to serving.
    pub fn has_departed(&self) -> bool {
        self.departure.as_ref().is_some_and(|it| it.has_ended())
    }

    /// Whether a send is left unanswered: a member's, after the last pass has begun. The member then sends it to the target.
    #[inline]
    pub fn ignores(&self, send: &Send) -> bool {
        self.departure.as_ref().is_some_and(|it| it.is_closed) && send.ticket.is_some()
    }

    /// Begins to remove a node that an operator has declared gone. A redirect of its messages ends.
    pub fn forget(&mut self, router: &mut Router<'_>, node: &str, turn: &mut Turn<'_>) {
        self.forgettings
            .extend(Forgetting::begin(router, node, turn));
    }

    pub fn has_work(&self, bridges: &Bridges, cluster: &Cluster) -> bool {
        !cluster.to_forget.is_empty()
            || !self.forgettings.is_empty()
            || self.is_departing()
            || !self.redirects.is_empty()
            || !self.to_reap.is_empty()
            || bridges.has_departed_members()
    }

    /// When [`ScaleDowns::proceed`] is due even without an input.
    pub fn deadline(&self, now: Now) -> Option<Instant> {
        let departure = self.departure.as_ref().and_then(|it| it.due());
        let redirects = self.redirects.iter().map(|it| it.due);
        let requests = self.dialer.has_requests().then_some(now.monotonic);
        let forgettings = self.forgettings.iter().map(|it| it.due);
        redirects
            .chain(forgettings)
            .chain(self.to_reap.iter().map(|it| it.0))
            .chain(departure)
            .chain(requests)
            .min()
    }

    /// Takes the next steps. Returns how this node's scale-down has ended, if it has just done so. `stuck` receives the clients
    /// that have not left in time.
    pub fn proceed(
        &mut self,
        router: &mut Router<'_>,
        bridges: &mut Bridges,
        roaming: &mut Roaming,
        stuck: &mut Vec<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Option<ScaleDownEnd> {
        for departed in bridges.take_departed_members() {
            if !self.has_redirect(&departed) {
                self.redirects
                    .push(Redirect::new(departed, router.store, router.cluster, turn));
            }
        }
        router.cluster.redistribution.is_suspended = self.departure.is_some();
        let is_last_pass = self.departure.as_ref().is_some_and(|it| it.takes_all());
        let dialer = &mut self.dialer;
        let mut parts = Parts {
            router: router.reborrow(),
            bridges,
            roaming,
            dialer,
        };
        let is_over = |it: &mut Redirect| is_last_pass || !it.proceed(&mut parts, turn);
        for mut redirect in Vec::from_iter(self.redirects.extract_if(.., is_over)) {
            redirect.end(&mut parts, turn);
            self.to_reap.extend(redirect.to_reap.take());
            let node = &redirect.departed.node;
            // The last pass takes over the queue, and must know that its member has left.
            if !is_last_pass && self.redirects.iter().all(|it| it.departed.node != *node) {
                stored::remove(parts.router.store, node, turn);
            }
        }
        let now = turn.now.monotonic;
        for (_, queue) in self.to_reap.extract_if(.., |it| it.0 <= now) {
            parts.router.delete_unused_forwarding(queue, turn);
        }
        self.forgettings
            .retain_mut(|it| it.proceed(&mut parts.router, turn));
        self.departure.as_mut()?.proceed(&mut parts, stuck, turn)
    }

    /// Forgets a scale-down that has ended, so that the node can serve.
    pub fn resume(&mut self, router: &mut Router<'_>, bridges: &mut Bridges, turn: &mut Turn<'_>) {
        if self.departure.take_if(|it| it.has_ended()).is_some() {
            let own = Arc::clone(router.store.node_id());
            stored::remove(router.store, &own, turn);
            router.cluster.redistribution.is_suspended = false;
            router.cluster.note_new_settings();
            bridges.start_all(router, turn);
            self.restore(router.store, router.cluster, turn);
        }
    }

    /// The broker stops serving. After a complete scale-down, the members are told the target.
    pub fn shut_down(&mut self, store: &Store, clients: &Clients, turn: &mut Turn<'_>) {
        self.forgettings.clear();
        for mut redirect in self.redirects.drain(..) {
            redirect.link.hang_up(&mut self.dialer);
        }
        if let Some(departure) = &mut self.departure {
            departure.shut_down(store, clients, &mut self.dialer, turn);
        }
    }

    /// Handles a report about an attempt that [`Dialer::has_made`].
    pub fn report(
        &mut self,
        store: &mut Store,
        attempt: LinkAttempt,
        report: Report,
        turn: &mut Turn<'_>,
    ) {
        match self.link_of(attempt.number) {
            Some(link) => link.report(store, attempt.connection, report, turn),
            None if report == Report::Opened => {
                turn.events.push((attempt.connection, Event::Stopping))
            }
            None => {}
        }
    }

    /// An attempt that [`Dialer::has_made`] has ended.
    pub fn ended(&mut self, number: u64, reason: &str, now: Instant) {
        if let Some(link) = self.link_of(number) {
            link.ended(reason, now);
        }
    }

    fn link_of(&mut self, number: u64) -> Option<&mut TargetLink> {
        let own = self.departure.iter_mut().map(|it| &mut it.link);
        let mut all = own.chain(self.redirects.iter_mut().map(|it| &mut it.link));
        all.find(|link| link.attempt == Some(number))
    }
}

/// How this node's scale-down has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ScaleDownEnd {
    /// The target has everything.
    pub is_complete: bool,
    /// The node has been asked to stop.
    pub stops: bool,
}
