// SPDX-License-Identifier: Apache-2.0
//! Decides which messages this site acts on, and whether it delivers. To act on a message is to expire, replace or bridge it.

use std::sync::Arc;

use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::filter_selects;
use hind_model::time::Instant;

use super::peers::Contact;
use super::relation::{OwnMessages, Relation};
use crate::address::pages::Page;
use crate::journal::record::Standing;
use crate::journal::record::sites::{ActiveSite, PeerSite};
use crate::queue::standby::Standby;
use crate::store::Store;
use crate::wall_time::WallTime;

/// The most queues whose links take the other site's messages on demand.
pub(crate) const LINKED_MAX: usize = 4_096;

/// What follows from the records and the contacts of all sites.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct Acting {
    /// The messages of other sites that this site leaves alone.
    pub foreign: Option<Arc<Standby>>,
    /// Set if it leaves some of its own alone too: which ones it acts on, and all that it leaves alone.
    pub own: Option<(OwnMessages, Arc<Standby>)>,
    /// It delivers nothing from mirrored queues.
    pub is_paused: bool,
    /// The address filters of the mirrors to the sites that have caused `own` or `is_paused`.
    filters: Vec<String>,
}

/// Why a consumer takes messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Taker {
    Client,
    /// A bridge of this broker.
    Bridge,
    /// Redistribution, a federation or another broker's link, for a consumer elsewhere.
    Demand,
}

/// Whether [`Taker::Demand`] may take the other site's messages from a queue. While both sites have such a taker, each would move a copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LinkedQueue {
    New,
    /// It may from then on, unless the other site reports a taker first.
    HeldUntil(Instant),
    Free,
}

/// What one peer contributes to [`Acting`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PeerEffect {
    /// This site acts on the messages of the peer and of its former node ids.
    takes_theirs: bool,
    /// It acts on those of its own former node ids.
    takes_former: bool,
    limit: OwnMessages,
    is_paused: bool,
    /// The number of this site's and the peer's former node ids.
    formers: [usize; 2],
}

impl Acting {
    pub fn own_messages(&self) -> OwnMessages {
        self.own.as_ref().map_or(OwnMessages::All, |it| it.0)
    }
}

impl Store {
    /// The messages of a queue that this site leaves to another.
    #[inline]
    pub(crate) fn standby_of(&self, queue: QueueId) -> Option<&Arc<Standby>> {
        match &self.mirrors.acting.own {
            Some((_, standby)) if self.is_at_other_site(queue) => Some(standby),
            _ => self.mirrors.acting.foreign.as_ref(),
        }
    }

    /// Whether this site leaves a message to another.
    pub(crate) fn stands_by(&self, queue: QueueId, message: &Message) -> bool {
        self.standby_of(queue)
            .is_some_and(|it| it.includes(message))
    }

    /// Whether a queue has a copy at a site that limits what this site does.
    fn is_at_other_site(&self, queue: QueueId) -> bool {
        self.queue(queue).is_some_and(|queue| {
            self.is_mirrored(queue)
                && self
                    .mirrors
                    .acting
                    .filters
                    .iter()
                    .any(|it| filter_selects(it, queue.address_name()))
        })
    }

    /// Whether expiry leaves a queue's part of a page unread, because the other site's messages there would only fill memory.
    pub(crate) fn leaves_page_to_other_site(
        &self,
        queue: QueueId,
        id: PageId,
        page: &Page,
        wall: WallTime,
    ) -> bool {
        /// By then, in ms, a connected site has removed its expired messages, so the rest are this site's.
        const OVERDUE: u64 = 60_000;
        self.standby_of(queue).is_some_and(|standby| {
            let is_overdue = page.expires.saturating_add(OVERDUE) < wall.stamp()
                && self.mirrors.contacts.values().any(|it| it.is_connected);
            standby.includes_own(page.first)
                || !is_overdue
                    && self
                        .mirrors
                        .spans
                        .origins(id)
                        .any(|it| standby.includes_origin(it))
        })
    }

    /// The messages that a taker leaves alone. A queue that scales down hands over all.
    pub(crate) fn standby_for(&mut self, taker: Taker, queue: QueueId) -> Option<Arc<Standby>> {
        if taker == Taker::Client
            || self.mirrors_record().is_none()
            || !self
                .queue(queue)
                .is_some_and(|it| self.is_mirrored(it) && !it.is_handed_over())
        {
            return None;
        }
        let watch = &mut self.mirrors;
        if watch.linked.len() < LINKED_MAX && !watch.linked.contains_key(&queue) {
            watch.linked.insert(queue, LinkedQueue::New);
            watch.has_news = true;
        }
        let is_free = watch.linked.get(&queue) == Some(&LinkedQueue::Free);
        let standby = self
            .standby_of(queue)
            .filter(|_| !is_free || taker == Taker::Bridge)?;
        // After an ordinary restart the sites soon meet, and new messages must not have overtaken the old ones by then.
        let of = self.queue(queue)?;
        let first_paged = self
            .pages()
            .after(of.address_id(), PageId(0))
            .next()
            .map(|(_, it)| it.first);
        let has_old = of
            .entries()
            .next()
            .map(|it| it.0)
            .into_iter()
            .chain(first_paged)
            .any(|it| standby.includes_own(it));
        Some(if has_old && !is_free {
            Arc::new(Standby::ALL)
        } else {
            Arc::clone(standby)
        })
    }

    /// Pauses or resumes a queue according to [`Acting::is_paused`].
    pub(crate) fn follow_site_pause(&mut self, id: QueueId) {
        let is_paused = self.mirrors.acting.is_paused && self.is_at_other_site(id);
        if self
            .queue(id)
            .is_some_and(|it| it.pauses().site != is_paused)
            && let Some(queue) = self.queue_mut(id)
        {
            queue.follow_site_pause(is_paused);
        }
    }

    /// Makes [`Acting`] agree with the records and the contacts. The queues follow over the next turns.
    pub(crate) fn refresh_standby(&mut self) {
        let acting = self.acting();
        if acting != self.mirrors.acting {
            self.mirrors.acting = acting;
            self.mirrors.following = Some(Following::START);
        }
    }

    /// The peer's record need not be stored yet.
    pub(crate) fn effect_of(&self, peer: &PeerSite) -> PeerEffect {
        let unknown = Contact::default();
        let contact = self.mirrors.contacts.get(&peer.node).unwrap_or(&unknown);
        let is_taken = self.standing(&peer.node) == Some(Standing::TakenOver);
        let mirror = self.mirrors.back_to(&peer.node).filter(|_| !is_taken);
        // Under a lock coordinator, the lock decides which site is in use.
        let waits =
            peer.is_dual && mirror.is_some_and(|it| !self.mirrors.coordinated.contains(&it.name));
        let is_standby = mirror.is_some() && peer.term.active == ActiveSite::There;
        let is_excluded = contact.is_handing_over || contact.relation == Relation::Excluded;
        PeerEffect {
            takes_theirs: is_taken
                || peer.term.active == ActiveSite::Here
                    && (contact.is_ready(peer) || !waits && contact.status.is_none()),
            takes_former: is_taken || contact.relation == Relation::Active,
            limit: match waits || is_standby {
                true => contact.relation.own_messages(),
                false => OwnMessages::All,
            },
            is_paused: mirror.is_some() && is_excluded || is_standby && peer.term.is_exclusive,
            formers: [peer.formers.len(), peer.their_formers.len()],
        }
    }

    fn acting(&self) -> Acting {
        let sources = self.mirrors_record().map_or(&[][..], |it| &it.sources);
        let mut theirs = OrderedSet::from_iter(
            sources
                .iter()
                .filter(|it| it.1 != Standing::Standby)
                .map(|it| &it.0),
        );
        let mut ours = OrderedSet::from_iter([&self.node_id]);
        let (mut acting, mut own, mut has_former) = (Acting::default(), OwnMessages::All, false);
        for peer in self.peer_sites() {
            let effect = self.effect_of(peer);
            if effect.takes_theirs {
                let formers = peer.their_formers.iter().map(|it| &it.node);
                theirs.extend(formers.chain([&peer.node]));
            } else {
                has_former |= !peer.their_formers.is_empty();
            }
            if effect.takes_former {
                ours.extend(peer.formers.iter().map(|it| &it.node));
            }
            if effect.is_paused || effect.limit < OwnMessages::All {
                let mirror = self.mirrors.back_to(&peer.node);
                let mirror = mirror.expect("only the target of a mirror limits this site");
                (acting.filters).push(mirror.settings.address_filter.to_string());
            }
            acting.is_paused |= effect.is_paused;
            own = own.min(effect.limit);
        }
        acting.filters.sort();
        let standby = |origins: &OrderedSet<&Arc<str>>, own_from| {
            Arc::new(Standby::except(origins.iter().copied().cloned(), own_from))
        };
        acting.own = match own {
            OwnMessages::All => None,
            OwnMessages::New => Some((own, standby(&theirs, self.mirrors.first_id))),
            OwnMessages::None => Some((own, Arc::new(Standby::ALL))),
        };
        ours.extend(theirs.iter().copied());
        acting.foreign = (has_former || sources.iter().any(|it| !ours.contains(&it.0)))
            .then(|| standby(&ours, MessageId(0)));
        acting
    }
}

/// The last queue or MQTT session to which a new [`Acting`] has been applied.
#[derive(Debug)]
pub(crate) enum Following {
    Queue(QueueId),
    Session(Option<Arc<str>>),
}

impl Following {
    pub const START: Self = Self::Queue(QueueId(0));
}
