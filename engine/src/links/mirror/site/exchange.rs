// SPDX-License-Identifier: Apache-2.0
//! The exchange with one other site, over one or both links of a mirror.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::event::Event;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::ordered::OrderedMap;
use hind_model::outgoing::Order;
use hind_model::site::SiteOrder;
use hind_model::time::{Instant, Now};

use super::flush::Flush;
use super::loss::{check_own_data, last_known_id, learn_formers, peer_or_new};
use super::standby::enter_term;
use super::switch::HandOver;
use crate::journal::record::sites::{ActiveSite, BEHIND, PeerSite};
use crate::links::mirror::log;
use crate::links::mirror::seen::DeletionReplay;
use crate::notice::site::MirrorNotice;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::Store;
use crate::store::mirrors::Source;
use crate::store::mirrors::figures::MirrorFigures;
use crate::store::mirrors::relation::{OwnMessages, Relation, Transition};
use crate::store::mirrors::status::{
    HandshakeStage, MirrorsBack, SiteClaim, SiteReport, SiteStatus,
};
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The events that a status examines for its figures.
const SAMPLE: usize = 512;

/// One link of an exchange.
#[derive(Debug, Default)]
pub(super) struct StatusLink {
    stage: HandshakeStage,
    pub heard: Option<Arc<SiteStatus>>,
    sent: Option<SiteStatus>,
    /// This site's last id that the peer knew in its first status, until the handshake ends.
    known_id: Option<u64>,
    /// The mirror's queue, which is suspended until the target knows whether this site is behind.
    pub suspended: Option<QueueId>,
}

/// What all exchanges share in one review.
#[derive(Clone, Copy, Debug)]
pub(super) struct Review<'a> {
    /// Changed figures are sent.
    pub is_tick: bool,
    /// The store has changed since the last checkpoint.
    pub has_traffic: bool,
    pub linked_queues: &'a [u64],
}

/// The links to one peer, and the work for it.
#[derive(Debug, Default)]
pub(super) struct StatusExchange {
    pub links: OrderedMap<ConnectionId, StatusLink>,
    began: Option<Instant>,
    /// This site's last id at its latest checkpoint.
    last_id: u64,
    /// The peer's claim, and how far this site is from confirming it.
    claim: (SiteClaim, Flush),
    /// The comparison in which the peer gives back what this site has lost.
    recovery: Flush,
    hand_over: Option<HandOver>,
    replay: Option<DeletionReplay>,
}

impl StatusExchange {
    /// The peer has more messages to adopt, so its claim is confirmed anew.
    pub fn withdraw_confirmation(&mut self) {
        self.claim = Default::default();
    }

    /// Acts on the peer's status, and sends this site's. Returns whether the exchange waits for something that no status will announce.
    pub fn review(
        &mut self,
        router: &mut Router<'_>,
        node: &Arc<str>,
        review: Review<'_>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let store = &mut *router.store;
        let mut peer = peer_or_new(store, node);
        let before = store.effect_of(&peer);
        self.began.get_or_insert(turn.now.monotonic);
        let is_new = self.check_links(store, &mut peer, turn);
        let heard = self
            .links
            .values()
            .filter_map(|it| it.heard.as_ref())
            .filter(|it| it.stage > HandshakeStage::Greeting);
        let latest = heard.max_by_key(|it| (it.claim.run, it.serial)).cloned();
        if is_new || review.has_traffic && latest.is_some() {
            (peer.checkpoint, self.last_id) = (peer.checkpoint + 1, store.last_id().0);
            let contact = store.contact_mut(node);
            if contact.run == 0 {
                contact.run = peer.checkpoint;
            }
        }
        let contact = store.contact_mut(node);
        contact.is_connected = latest.is_some();
        contact.is_handing_over &= latest.is_some();
        if let Some(status) = &latest {
            self.follow(store, &mut peer, status, turn);
        }
        if is_new || latest.is_some() {
            store.put_peer_site(&peer, turn);
        }
        if is_new || store.effect_of(&peer) != before {
            store.refresh_standby();
        }
        if let Some(status) = &latest {
            self.confirm(store, &peer, status);
        }
        let status = SiteStatus {
            members: u32::try_from(router.cluster.members.len()).unwrap_or(u32::MAX),
            ..self.status(store, &peer, review.linked_queues, turn.now)
        };
        store.spend(8);
        let has_unsent = self.send(router, &status, review.is_tick, turn);
        let has_events = status
            .report
            .mirror
            .is_some_and(|it| it.is_connected && it.events > 0);
        latest.is_some()
            && (has_unsent
                || has_events
                || peer.is_behind()
                || self.claim.1 != Flush::Done
                || self.hand_over.is_some()
                || status.request.is_some())
    }

    /// Advances the stage of each link. Returns whether one has had its first status.
    fn check_links(&mut self, store: &mut Store, peer: &mut PeerSite, turn: &mut Turn<'_>) -> bool {
        let mut is_new = false;
        for (connection, link) in &mut self.links {
            let Some(status) = &link.heard else { continue };
            if link.stage == HandshakeStage::Greeting {
                is_new = true;
                link.known_id = Some(status.report.your_last_id);
                check_own_data(store, peer, status, turn);
                if store.mirrors().back_to(&peer.node).is_some() {
                    store.end_takeover(&peer.node, turn);
                }
            }
            link.stage = match status.stage {
                HandshakeStage::Greeting => HandshakeStage::Checked,
                _ => HandshakeStage::Informed,
            };
            if status.stage == HandshakeStage::Informed {
                store.resume_queues(Vec::from_iter(link.suspended.take()));
                let first_id = store.mirrors().first_id;
                for source in store
                    .mirrors_mut()
                    .sources
                    .iter_mut()
                    .filter(|it| it.connection == Some(*connection))
                {
                    source.comparisons.is_wanted |=
                        !std::mem::replace(&mut source.has_addenda, true);
                    // No checkpoint shows that a target has lost the events that it confirmed after the last one.
                    // It may have confirmed any event of an earlier run.
                    if let Some(known) = link.known_id.take()
                        && known < source.confirmed.max(first_id).0
                        && !peer.is_dual
                    {
                        let earlier = self.replay.as_ref().map_or(known, |it| it.known);
                        self.replay = Some(DeletionReplay::after(known.min(earlier)));
                    }
                }
            }
        }
        is_new
    }

    /// Updates the peer's record and contact from its latest status.
    fn follow(
        &mut self,
        store: &mut Store,
        peer: &mut PeerSite,
        status: &Arc<SiteStatus>,
        turn: &mut Turn<'_>,
    ) {
        note_status(store, peer, status, turn);
        self.repeat_deletions(store, peer, status.claim.trusted_from, turn);
        learn_formers(store, peer, status, turn);
        let term = peer
            .term
            .later(status.claim.term.reversed(), store.node_id(), &peer.node);
        enter_term(store, peer, term, turn);
        HandOver::advance(&mut self.hand_over, status.request, store, peer, turn);
        if peer.is_behind() {
            self.catch_up(store, peer, status, turn);
        }
        take_role(store, peer, status, turn);
        assert!(
            peer.term.active != ActiveSite::There
                || store.contact_mut(&peer.node).relation.own_messages() == OwnMessages::None,
            "a site leaves its messages to a peer that the term names as active"
        );
    }

    /// Undoes what the peer deleted while it was behind, and sends a one-way peer the deletions that it has missed.
    fn repeat_deletions(
        &mut self,
        store: &mut Store,
        peer: &mut PeerSite,
        trusted_from: u64,
        turn: &mut Turn<'_>,
    ) {
        let has_changed =
            std::mem::replace(&mut peer.their_trusted_from, trusted_from) != trusted_from;
        if has_changed {
            compare_with(store, &peer.node);
        }
        if trusted_from != BEHIND {
            let is_owed = store.mirrors().index_back_to(&peer.node).is_some_and(|it| {
                std::mem::take(&mut store.mirrors_mut().sources[it].owes_deletions)
            });
            if (has_changed || is_owed) && !peer.is_dual {
                self.replay = Some(DeletionReplay::default());
            }
        }
        self.replay
            .take_if(|it| it.advance(store, &peer.node, turn));
        store.mirrors_mut().has_news |= self.replay.is_some();
    }

    /// Ends the time in which this site is behind, after a comparison in each direction. A one-way source has nothing to wait for.
    fn catch_up(
        &mut self,
        store: &mut Store,
        peer: &mut PeerSite,
        status: &SiteStatus,
        turn: &mut Turn<'_>,
    ) {
        assert!(peer.is_behind(), "only a site that is behind catches up");
        if status.mirrors_back != MirrorsBack::No {
            if !store.contact_mut(&peer.node).is_confirmed(peer) {
                return self.recovery = Flush::default();
            }
            self.recovery.advance(store, &peer.node, |_| false, true);
            if self.recovery != Flush::Done {
                return;
            }
            peer.formers
                .iter_mut()
                .for_each(|it| it.is_complete |= status.has_sent_all);
            // The peer has ignored this site's creations so far.
            compare_with(store, &peer.node);
        }
        (peer.trusted_from, self.recovery) = (store.new_id(turn), Flush::default());
    }

    /// Works towards confirming the peer's claim. A peer that is behind is compared first.
    fn confirm(&mut self, store: &mut Store, peer: &PeerSite, status: &SiteStatus) {
        if self.claim.0 != status.claim {
            self.claim = (status.claim, Flush::default());
        }
        let is_behind = status.claim.trusted_from == BEHIND;
        if status.claim.term == peer.term.reversed()
            && (!is_behind || self.mirrors_back(store, &peer.node) == MirrorsBack::Yes)
        {
            self.claim
                .1
                .advance(store, &peer.node, Queue::has_standby_in_flight, is_behind);
        }
    }

    fn mirrors_back(&self, store: &Store, node: &str) -> MirrorsBack {
        let watch = store.mirrors();
        let way = |source: &Source| match source.target.as_deref() {
            _ if source.lacks_lock || !source.settings.acknowledgements => MirrorsBack::No,
            Some(target) if target == node => MirrorsBack::Yes,
            // The link to a lost host can look connected for a while.
            Some(target)
                if store.standing(target).is_some()
                    && watch
                        .contacts
                        .get(target)
                        .map_or(source.connection.is_none(), |it| it.heard_at <= self.began) =>
            {
                MirrorsBack::Perhaps
            }
            _ => MirrorsBack::No,
        };
        watch
            .sources
            .iter()
            .map(way)
            .max_by_key(|it| *it as u8)
            .unwrap_or_default()
    }

    /// This site's status, without its stage and serial.
    fn status(
        &self,
        store: &mut Store,
        peer: &PeerSite,
        linked_queues: &[u64],
        now: Now,
    ) -> SiteStatus {
        let contact = store.contact_mut(&peer.node);
        let (claim, is_ready) = (contact.claim(peer), contact.is_ready(peer));
        let open = contact.switch.as_ref().filter(|it| {
            it.timed_out.is_none()
                && !peer.is_behind()
                && (it.request.term.number > peer.term.number
                    || it.request.term == peer.term && !it.has_succeeded)
        });
        let request = open.map(|it| it.request);
        let mirror = store
            .mirrors()
            .sources
            .iter()
            .find(|it| it.target.as_ref() == Some(&peer.node));
        let mut runs = store.runs();
        runs.last_mut().into_iter().for_each(|it| it.1 = u64::MAX);
        let flush = self.hand_over.as_ref().map(|it| it.flush);
        let draining = match flush {
            Some(Flush::Draining(after)) => store.queues().next_after(after),
            _ => None,
        };
        SiteStatus {
            name: (*store.settings().management.name).into(),
            checkpoint: peer.checkpoint,
            last_id: self.last_id,
            your_checkpoint: peer.their_checkpoint,
            claim,
            confirmed: if self.claim.1 == Flush::Done {
                self.claim.0
            } else {
                SiteClaim::default()
            },
            mirrors_back: self.mirrors_back(store, &peer.node),
            is_ready,
            has_sent_all: mirror.is_some_and(|it| {
                it.settings.address_filter.is_empty()
                    && it.settings.queue_creation
                    && !it.comparisons.last.is_declined
                    && it.comparisons.last.withheld == 0
            }),
            runs,
            formers: peer.formers.clone(),
            your_formers: peer.their_formers.clone(),
            request,
            has_drained: flush.is_some() && draining.is_none(),
            draining: draining
                .filter(|it| it.pauses().site && it.delivering().all.messages > 0)
                .map(|it| Arc::clone(it.name()))
                .unwrap_or_default(),
            report: SiteReport {
                your_last_id: last_known_id(store, peer),
                mirror: mirror
                    .map(|it| MirrorFigures::of(store.state(), it, SAMPLE, WallTime::of(now))),
                linked_queues: linked_queues.to_vec(),
            },
            ..SiteStatus::default()
        }
    }

    /// Sends the status on each link that has had another. Returns whether a changed report waits for the next tick.
    fn send(
        &mut self,
        router: &mut Router<'_>,
        status: &SiteStatus,
        is_tick: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        let (mut serial, mut has_unsent) = (None, false);
        for (connection, link) in &mut self.links {
            let mut status = SiteStatus {
                stage: link.stage,
                ..status.clone()
            };
            if let Some(sent) = &link.sent {
                let is_urgent = *sent
                    != SiteStatus {
                        serial: sent.serial,
                        report: sent.report.clone(),
                        ..status.clone()
                    };
                let has_figures = sent.report != status.report;
                // A greeting is sent once: it restarts the handshake at the target.
                if link.stage == HandshakeStage::Greeting || !(is_urgent || is_tick && has_figures)
                {
                    has_unsent |= has_figures && link.stage != HandshakeStage::Greeting;
                    continue;
                }
            }
            status.serial = *serial.get_or_insert_with(|| router.store.new_id(turn));
            send_status(router, *connection, status.encode(), turn);
            link.sent = Some(status);
        }
        has_unsent
    }
}

/// Stops acting on this site's messages, or begins to, as the term and the peer's confirmation say.
fn take_role(store: &mut Store, peer: &PeerSite, status: &Arc<SiteStatus>, turn: &mut Turn<'_>) {
    let contact = store.contact_mut(&peer.node);
    if let Some(switch) = contact
        .switch
        .as_mut()
        .filter(|it| it.until <= turn.now.monotonic)
    {
        switch.timed_out.get_or_insert_with(|| Arc::clone(status));
    }
    if peer.term.active == ActiveSite::There {
        let is_exclusive = peer.term.is_exclusive;
        contact
            .relation
            .apply(Transition::PeerIsActive { is_exclusive });
    } else if contact.is_ready(peer) {
        if contact.relation == Relation::CatchingUp && peer.is_dual {
            log(&peer.node, MirrorNotice::CaughtUp, turn);
        }
        contact.relation.apply(Transition::Confirmed);
        if let Some(switch) = &mut contact.switch {
            switch.has_succeeded |= switch.request.term == peer.term;
        }
        if peer.term.active == ActiveSite::Here && peer.is_dual {
            store.end_takeover(&peer.node, turn);
        }
    }
}

/// Updates what this run knows of the peer, and the checkpoints in the peer's record.
fn note_status(
    store: &mut Store,
    peer: &mut PeerSite,
    status: &Arc<SiteStatus>,
    turn: &mut Turn<'_>,
) {
    let is_dual =
        status.mirrors_back == MirrorsBack::Yes && store.mirrors().back_to(&peer.node).is_some();
    let contact = store.contact_mut(&peer.node);
    let before = contact.status.replace(Arc::clone(status));
    let before = before.filter(|it| it.claim.run == status.claim.run);
    let is_equal =
        (status.report.mirror.as_ref()).is_some_and(|it| it.is_compared && it.differences == 0);
    contact.has_lost_nothing = contact.has_lost_nothing && before.is_some() || is_dual && is_equal;
    if !peer.is_dual && !peer.is_behind() && peer.term.number == 0 {
        contact.relation.apply(Transition::Unopposed);
    }
    // When one link closes, the earlier status of the other is no sign of life.
    if before.is_none_or(|it| it.serial < status.serial) {
        contact.heard_at = Some(turn.now.monotonic);
        if store.mirrors().has_merged {
            store.skip_known_ids(status.report.your_last_id, turn);
        }
    }
    // In a split brain, the other broker of this pair makes checkpoints too.
    peer.checkpoint = peer.checkpoint.max(status.your_checkpoint);
    peer.their_checkpoint = peer.their_checkpoint.max(status.checkpoint);
    peer.their_last_id = peer.their_last_id.max(status.last_id);
    peer.is_dual = is_dual || peer.is_dual && status.mirrors_back == MirrorsBack::Perhaps;
}

fn compare_with(store: &mut Store, node: &str) {
    if let Some(index) = store.mirrors().index_back_to(node) {
        store.mirrors_mut().sources[index].comparisons.request();
    }
}

/// Sends a status once all that it tells is durable.
pub(super) fn send_status(
    router: &mut Router<'_>,
    to: ConnectionId,
    status: Bytes,
    turn: &mut Turn<'_>,
) {
    router.store.wait_for_everything(to, turn);
    router.clients.send_event(
        router.store,
        to,
        Event::Outgoing(Box::new(Order::Site(SiteOrder::MirrorStatus(status)))),
        turn,
    );
}
