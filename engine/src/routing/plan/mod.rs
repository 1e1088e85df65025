// SPDX-License-Identifier: Apache-2.0
//! Decides where a message goes, and whether it is [admitted](admission). Nothing here changes the broker:
//! [`place`](super::place) adds a [`Plan`] to a change, and `hind route` prints it.

pub(crate) mod admission;
pub(crate) mod balance;
pub(crate) mod choose;
pub(crate) mod diverts;
pub(crate) mod groups;
mod hop;
mod locate;
pub(crate) mod naming;
mod repeated;
pub(crate) mod view;

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettings;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::time::Now;
use smallvec::SmallVec;

use super::Target;
use super::address_stamps::stamp_copy;
use super::cluster::forward::scheduled_time;
use super::fan_out::Matches;
use super::named::take_named;
use super::origin::{Custody, Duplicates, Origin, Recorded, WhenFull};
use super::undelivered::{Undeliverable, dead_copy_of};
use crate::address::full_policy::Admission;
use crate::cluster::registry::RoutingKey;
use crate::fate::DeadReason;
use crate::state::filters::Lookup;
use crate::store::Store;
use crate::store::chosen::Named;
use crate::store::duplicate_id::SeenId;
use crate::store::received_sends::SendId;
use crate::wall_time::WallTime;
use admission::Limits;
use diverts::Path;
use groups::{Assignment, is_grouped};
use view::View;

pub(crate) use hop::{Copied, Hop, InHistory, NotCopied, Outcome};

/// All destinations of a message and of its copies. The plan holds only until the broker next changes.
#[derive(Debug)]
pub(crate) struct Plan {
    pub first: Hop,
    pub duplicate: Option<SeenId>,
    /// The failed deliveries of the message at another site or node.
    pub attempts: u32,
    pub advances: Advances,
}

/// How a message reaches an address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    pub target: Target,
    pub routing: Option<RoutingType>,
    /// The connection that is sending it now.
    pub from: Option<ConnectionId>,
    pub origin: Origin,
    pub custody: Custody,
    pub duplicates: Duplicates,
}

/// What is known of a message before it is planned.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Given<'a> {
    /// The queues that its sender, another broker or an operator has chosen.
    pub queues: Option<&'a [QueueId]>,
    /// The results of the filters that were evaluated in earlier turns.
    pub matches: Option<&'a Matches>,
    /// See [`Cause::via`](crate::store::causes::Cause::via). It applies to the addresses and queues that the plan needs.
    pub via: Option<&'a str>,
    pub send_id: Option<&'a SendId>,
}

impl<'a> Given<'a> {
    pub fn queues(queues: &'a [QueueId]) -> Self {
        Self {
            queues: Some(queues),
            ..Self::default()
        }
    }
}

impl Plan {
    pub fn is_placed(&self) -> bool {
        self.first.outcome == Outcome::Placed
    }
}

/// What changes beside the destinations when a plan is carried out.
#[derive(Debug, Default)]
pub(crate) struct Advances {
    /// How many of the next ids its copies have.
    pub ids: u64,
    /// The queues and bindings that were examined.
    pub work: usize,
    /// The new positions of the round robins: among diverts, an address's anycast queues, and the queues of a routing name.
    pub divert: usize,
    pub anycast: Vec<(AddressId, usize)>,
    pub namesakes: Vec<(RoutingKey, usize)>,
    /// Whether each queue's filter has matched.
    pub filters: SmallVec<[(QueueId, bool); 4]>,
    pub lookups: Vec<Lookup>,
    pub groups: Vec<Assignment>,
}

/// A message at an address, while its queues are chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent<'a> {
    pub message: &'a Message,
    pub target: Target,
    pub routing: Option<RoutingType>,
    pub from: Option<ConnectionId>,
    /// The local queues of full addresses are left out.
    pub overflows: bool,
    /// The policy `DROP` of another node's full address applies.
    pub may_be_dropped: bool,
}

impl<'a> Sent<'a> {
    #[inline]
    pub fn of(message: &'a Message, arrival: Arrival, limits: Limits) -> Self {
        let may_be_dropped = arrival.origin.when_full() == WhenFull::Policy;
        Self {
            message,
            target: arrival.target,
            routing: arrival.routing,
            from: arrival.from,
            overflows: may_be_dropped && limits.is_dropping,
            may_be_dropped,
        }
    }
}

/// Makes one [`Plan`].
#[derive(Debug)]
pub(crate) struct Planner<'a> {
    pub view: View<'a>,
    pub advances: Advances,
    path: Path,
    now: Now,
    /// That of the first hop.
    send_id: Option<SendId>,
}

impl<'a> Planner<'a> {
    #[inline]
    pub fn new(view: View<'a>, now: Now) -> Self {
        Self {
            advances: Advances {
                divert: view.diverts.next,
                ..Advances::default()
            },
            view,
            path: Path::default(),
            send_id: None,
            now,
        }
    }

    /// Plans a message that has been [prepared](prepare), and has this duplicate id.
    #[inline]
    pub fn plan(
        &mut self,
        message: Arc<Message>,
        arrival: Arrival,
        id: Option<&SeenId>,
        given: Given<'_>,
    ) -> Hop {
        let accepted = id.filter(|_| {
            arrival.origin == Origin::Client
                && arrival.duplicates == Duplicates::Discard
                && !self.view.store.settings().cluster.connections.is_empty()
        });
        self.send_id = given
            .send_id
            .copied()
            .or_else(|| Some(SendId::accepted(self.view.store, &accepted?.record)));
        let is_known = |it: &SeenId| {
            self.view
                .store
                .state()
                .duplicates()
                .contains(&it.record.address, &it.record.id)
        };
        match arrival.duplicates == Duplicates::Discard && id.is_some_and(is_known) {
            true => Hop::new(message, arrival, Outcome::Duplicate),
            false => self.route(message, arrival, given),
        }
    }

    /// Plans a message at one address: the disk, the diverts, the queues, the history, and last the dead-letter address.
    fn route(&mut self, message: Arc<Message>, arrival: Arrival, given: Given<'_>) -> Hop {
        let Arrival { target, origin, .. } = arrival;
        let mut hop = Hop::new(message, arrival, Outcome::Dropped);
        hop.limits = self
            .view
            .limits(&hop.message, arrival, self.path.is_empty());
        if matches!(hop.limits.disk, Admission::Drop | Admission::Refuse) {
            hop.is_dropped = true;
            return hop;
        }
        hop.scheduled = scheduled_time(&hop.message).unwrap_or(0);
        hop.is_gradual = given.matches.is_some();
        hop.is_exact = given.queues.is_some() || target.queue.is_some();
        if !self.view.diverts.is_empty()
            && given.queues.is_none()
            && origin.passes_diverts(target.queue.is_some())
        {
            hop.is_taken = self.divert(&hop.message, arrival, &mut hop.copies);
        }
        if !hop.is_taken {
            self.choose_queues(&mut hop, given);
            if let Some(id) = self.send_id.filter(|_| origin != Origin::DeadLetter) {
                self.leave_out_served(id, &mut hop);
            }
            hop.history = self.history(&hop);
        }
        hop.outcome = hop.outcome_of_leaves();
        if hop.outcome != Outcome::Placed
            && origin.is_sent()
            && let Some(copy) = self.dead_letter(&hop)
        {
            hop.copies.push(copy);
            hop.outcome = hop.outcome_of_leaves();
        }
        hop
    }

    /// Chooses the queues of this node and of others.
    #[inline]
    fn choose_queues(&mut self, hop: &mut Hop, given: Given<'_>) {
        let Hop {
            message,
            arrival,
            limits,
            queues,
            nodes,
            ..
        } = hop;
        let sent = Sent::of(message, *arrival, *limits);
        if let Some(named) = given.queues {
            self.choose_named(sent, named, *arrival, queues, nodes);
        } else {
            self.choose(sent, given.matches, queues);
            if arrival.origin.is_balanced() && is_grouped(self.view.store.settings(), message) {
                self.follow_group(sent, queues, nodes);
            } else if arrival.origin.is_balanced() && !self.view.cluster.bindings.is_empty() {
                self.balance(sent, queues, nodes);
            }
        }
        hop.is_dropped = sent.overflows || nodes.has_dropped;
    }

    /// Plans a copy, which gets the next id.
    fn route_copy(&mut self, mut copy: Message, arrival: Arrival) -> Hop {
        self.advances.ids += 1;
        let id = MessageId(self.view.store.last_id().0 + self.advances.ids);
        let settings = self
            .view
            .address(arrival.target.address)
            .map(|it| &*it.settings);
        prepare(&mut copy, id, settings, arrival, WallTime::of(self.now));
        self.route(copy.into(), arrival, Given::default())
    }

    #[inline]
    fn history(&self, hop: &Hop) -> InHistory {
        let Hop {
            message, arrival, ..
        } = hop;
        let recorded = arrival.origin.recorded();
        if !self.view.store.settings().address_settings.has_history()
            || recorded == Recorded::Never
            || hop.is_dropped && hop.queues.is_empty()
        {
            return InHistory::No;
        }
        let address = self.view.address(arrival.target.address);
        let is_stream = address.is_some_and(|it| {
            self.view.queues_on(it).next().is_none()
                && is_read_as_stream(self.view.store, &it.record.name)
                && self.view.pages.is_sure_of_history(self.view.store, it)
        });
        match recorded {
            _ if is_stream => InHistory::Stream,
            _ if !message.durable => InHistory::No,
            Recorded::IfPlaced if hop.outcome_of_leaves() != Outcome::Placed => InHistory::No,
            _ => InHistory::Archived,
        }
    }

    /// `send-to-dla-on-no-route`, which does not apply to what a full address drops.
    #[cold]
    fn dead_letter(&mut self, hop: &Hop) -> Option<Copied> {
        let (message, id) = (&*hop.message, hop.arrival.target.address);
        let address = self
            .view
            .address(id)
            .filter(|it| it.settings.send_to_dla_on_no_route)?;
        // As in Artemis, the producer of a message with a routing type learns that its queue is missing.
        if self.path.is_empty()
            && hop.arrival.routing.is_some()
            && self.view.is_refused_for_queue(hop)
        {
            return None;
        }
        let (settings, name) = (
            Arc::clone(&address.settings),
            Arc::clone(&address.record.name),
        );
        let to = Undeliverable::Dead
            .address(&settings)
            .filter(|it| **it != *name && !self.view.drops(id))?;
        let target = self
            .view
            .undelivered_target(&settings, message, &name, Undeliverable::Dead);
        let hop = target.ok_or(NotCopied::Missing(None)).map(|target| {
            let mut copy = dead_copy_of(
                message,
                None,
                DeadReason::Unroutable,
                WallTime::of(self.now),
            );
            let origin = std::mem::replace(&mut copy.address, to.into());
            stamp_copy(
                self.view.store,
                self.view.clients,
                &origin,
                None,
                &mut copy,
                WallTime::of(self.now),
            );
            self.route_copy(copy, Arrival::of(target, Origin::DeadLetter))
        });
        Some(Copied {
            divert: None,
            to: to.into(),
            hop,
        })
    }
}

impl Arrival {
    /// The arrival of a message without a routing type, which no connection is sending and nothing can refuse.
    pub const fn of(target: Target, origin: Origin) -> Self {
        Self {
            target,
            routing: None,
            from: None,
            origin,
            custody: Custody::Broker,
            duplicates: match origin.leaves_duplicate_id() {
                true => Duplicates::Remember,
                false => Duplicates::Ignore,
            },
        }
    }
}

/// Gives a message its id and the expiry that its address allows. Removes its forwarding headers, and returns the queues that they
/// name.
#[inline]
pub(crate) fn prepare(
    message: &mut Message,
    id: MessageId,
    settings: Option<&AddressSettings>,
    arrival: Arrival,
    wall: WallTime,
) -> Option<Named> {
    message.id = id;
    if arrival.origin.is_replica() {
        return None;
    }
    if let Some(settings) = settings {
        limit_expiration(message, settings, wall);
    }
    take_named(message).filter(|_| arrival.target.queue.is_none())
}

/// Whether an address without queues needs none, because its history is asked for by an address setting and not only by
/// `journal-retention-directory`.
pub(crate) fn is_read_as_stream(store: &Store, address: &str) -> bool {
    let matches = &store.settings().address_settings;
    matches.retention().is_none()
        || matches
            .merged_history(&store.settings().lookup_name(address))
            .enabled
            .is_some()
}

/// Applies the expiry settings of an address. `expiry-delay` overrides `min-expiry-delay` and `max-expiry-delay` (manual,
/// chapter Message Expiry).
pub(super) fn limit_expiration(message: &mut Message, settings: &AddressSettings, wall: WallTime) {
    let after = |delay: Duration| wall.stamp_after(delay);
    let mut expiration = message.expiration;
    if settings.no_expiry {
        expiration = 0;
    } else if expiration == 0 {
        let bounds = settings.max_expiry_delay.or(settings.min_expiry_delay);
        // On its own expiry address a message would expire again and again.
        let may_expire =
            |_: &Duration| Undeliverable::Expired.address(settings) != Some(&*message.address);
        expiration = settings
            .expiry_delay
            .or(bounds)
            .filter(may_expire)
            .map_or(0, after);
    } else if settings.expiry_delay.is_none() {
        expiration = expiration.max(settings.min_expiry_delay.map_or(0, after));
        expiration = expiration.min(settings.max_expiry_delay.map_or(u64::MAX, after));
    }
    message.set_expiration(expiration);
}
