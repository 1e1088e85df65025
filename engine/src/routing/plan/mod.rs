// SPDX-License-Identifier: Apache-2.0
//! Decides where a message goes. Nothing here changes the broker: [`place`](super::place) carries a [`Plan`] out, and
//! `hind route` prints it.

pub(crate) mod balance;
pub(crate) mod choose;
pub(crate) mod diverts;
pub(crate) mod groups;
mod locate;
pub(crate) mod naming;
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
use super::cluster::forward::{Forwards, scheduled_time};
use super::fan_out::Matches;
use super::named::{Named, take_named};
use super::origin::{Origin, Recorded, WhenFull};
use super::undelivered::{Undeliverable, dead_copy_of};
use crate::address::divert::Divert;
use crate::cluster::registry::RoutingKey;
use crate::fate::DeadReason;
use crate::queue::Queue;
use crate::routed::{Chosen, SeenId};
use crate::state::filters::Lookup;
use crate::store::Store;
use diverts::Path;
use groups::{Assignment, is_grouped};
use view::View;

/// All destinations of a message and of its copies. It holds only until the broker next changes.
#[derive(Debug)]
pub(crate) struct Plan {
    pub first: Hop,
    pub duplicate: Option<SeenId>,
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
}

/// What becomes of a message at one address.
#[derive(Debug)]
pub(crate) struct Hop {
    /// With its id.
    pub message: Arc<Message>,
    pub arrival: Arrival,
    pub outcome: Outcome,
    /// The queues of this node.
    pub queues: Chosen,
    /// The queues of other nodes.
    pub nodes: Forwards,
    pub history: InHistory,
    pub copies: Vec<Copied>,
    /// When it becomes deliverable, ms since 1970; 0: at once.
    pub scheduled: u64,
    /// Its queues were named, so they do not follow from its address.
    pub is_exact: bool,
    /// An exclusive divert has taken it from the queues of the address.
    pub is_taken: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    /// A queue or a stream takes it, or a divert has copied it.
    Placed,
    NoDestination,
    /// A full address with the policy `DROP` does not take it, here or on another node. Other destinations still do.
    Dropped,
}

/// What the history of an address is to a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InHistory {
    No,
    /// It keeps a copy for replays, whether or not the message has a destination.
    Archived,
    /// It is a destination, because the address is read only as a stream.
    Stream,
}

/// A copy for another address.
#[derive(Debug)]
pub(crate) struct Copied {
    /// `None`: `send-to-dla-on-no-route` makes it.
    pub divert: Option<Arc<Divert>>,
    /// The address or FQQN.
    pub to: Arc<str>,
    pub hop: Result<Hop, NotCopied>,
}

/// Why a copy is not made.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NotCopied {
    /// Its destination does not exist. It would have had this routing type.
    Missing(Option<RoutingType>),
    /// The queues of that address get the message itself.
    Passed,
    /// That address is full and drops messages.
    Full(AddressId),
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
    pub is_judged: bool,
}

/// Makes one [`Plan`].
#[derive(Debug)]
pub(crate) struct Planner<'a> {
    pub view: View<'a>,
    pub advances: Advances,
    path: Path,
    now: Now,
}

impl Hop {
    /// That of a message for exactly this queue.
    pub fn onto(queue: &Queue, message: Arc<Message>, origin: Origin) -> Self {
        let mut queues = Chosen::default();
        queues.add(queue, &message);
        Self {
            scheduled: scheduled_time(&message).unwrap_or(0),
            message,
            arrival: Arrival::of(Target::address(queue.address_id()), origin),
            outcome: Outcome::Placed,
            queues,
            nodes: Forwards::default(),
            history: InHistory::No,
            copies: Vec::new(),
            is_exact: true,
            is_taken: false,
        }
    }

    /// Whether only the copies of diverts that are not exclusive have a destination, if anything has.
    pub fn misses_address(&self) -> bool {
        self.queues.is_empty()
            && self.nodes.is_empty()
            && self.history != InHistory::Stream
            && !self.is_taken
    }

    /// Whether anything takes the message or a copy of it.
    pub fn has_destination(&self) -> bool {
        let mut copies = self.copies.iter().filter_map(|it| it.hop.as_ref().ok());
        !self.queues.is_empty()
            || !self.nodes.is_empty()
            || self.history == InHistory::Stream
            || copies.any(Self::has_destination)
    }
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
            now,
        }
    }

    /// Plans a message that has been [prepared](prepare). `named` are the queues that its sender has chosen, and `matches` the
    /// results of the filters that were evaluated in earlier turns.
    pub fn route(
        &mut self,
        message: Arc<Message>,
        arrival: Arrival,
        named: Option<&[QueueId]>,
        matches: Option<&Matches>,
    ) -> Hop {
        let Arrival {
            target,
            routing,
            from,
            origin,
        } = arrival;
        let (mut copies, mut is_taken) = (Vec::new(), false);
        if !self.view.diverts.is_empty()
            && named.is_none()
            && origin.passes_diverts(target.queue.is_some())
        {
            is_taken = self.divert(&message, arrival, &mut copies);
        }
        let is_judged = origin.when_full() == WhenFull::Policy;
        let overflows = is_judged && !is_taken && self.view.drops(target.address);
        let sent = Sent {
            message: &message,
            target,
            routing,
            from,
            overflows,
            is_judged,
        };
        let (mut queues, mut nodes) = (Chosen::default(), Forwards::default());
        match named {
            _ if is_taken => {}
            Some(named) => self.choose_named(sent, named, origin, &mut queues, &mut nodes),
            None => {
                self.choose(sent, matches, &mut queues);
                if origin.is_balanced() && is_grouped(self.view.store.settings(), &message) {
                    self.follow_group(sent, &mut queues, &mut nodes);
                } else if origin.is_balanced() && !self.view.cluster.bindings.is_empty() {
                    self.balance(sent, &mut queues, &mut nodes);
                }
            }
        }
        let is_dropped = overflows || nodes.has_dropped;
        let is_placed =
            !queues.is_empty() || !nodes.is_empty() || copies.iter().any(|it| it.hop.is_ok());
        let history = match is_taken || is_dropped && queues.is_empty() {
            true => InHistory::No,
            false => self.history(&message, arrival, is_placed),
        };
        let mut hop = Hop {
            outcome: match is_placed || history == InHistory::Stream {
                _ if is_dropped => Outcome::Dropped,
                true => Outcome::Placed,
                false => Outcome::NoDestination,
            },
            scheduled: scheduled_time(&message).unwrap_or(0),
            is_exact: named.is_some() || target.queue.is_some(),
            message,
            arrival,
            queues,
            nodes,
            history,
            copies,
            is_taken,
        };
        if origin.is_sent() && !hop.has_destination() {
            hop.copies
                .extend(self.dead_letter(&hop.message, target.address));
        }
        hop
    }

    /// Plans a copy, which gets the next id.
    fn route_copy(&mut self, mut copy: Message, arrival: Arrival) -> Hop {
        self.advances.ids += 1;
        let id = MessageId(self.view.store.last_id().0 + self.advances.ids);
        let settings = self
            .view
            .address(arrival.target.address)
            .map(|it| &*it.settings);
        prepare(&mut copy, id, settings, arrival, self.now.wall);
        self.route(copy.into(), arrival, None, None)
    }

    #[inline]
    fn history(&self, message: &Message, arrival: Arrival, is_placed: bool) -> InHistory {
        let recorded = arrival.origin.recorded();
        if !self.view.store.settings().address_settings.has_history() || recorded == Recorded::Never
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
            Recorded::IfPlaced if !is_placed => InHistory::No,
            _ => InHistory::Archived,
        }
    }

    /// `send-to-dla-on-no-route`. It does not apply to what a full address drops.
    #[cold]
    fn dead_letter(&mut self, message: &Message, id: AddressId) -> Option<Copied> {
        let address = self
            .view
            .address(id)
            .filter(|it| it.settings.send_to_dla_on_no_route)?;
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
            let mut copy = dead_copy_of(message, None, DeadReason::Unroutable, self.now.wall);
            let origin = std::mem::replace(&mut copy.address, to.into());
            stamp_copy(
                self.view.store,
                self.view.clients,
                &origin,
                None,
                &mut copy,
                self.now.wall,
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
    /// That of a message without a routing type, which no connection is sending.
    pub const fn of(target: Target, origin: Origin) -> Self {
        Self {
            target,
            routing: None,
            from: None,
            origin,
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
    wall: u64,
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
pub(super) fn limit_expiration(message: &mut Message, settings: &AddressSettings, wall: u64) {
    let after =
        |delay: Duration| wall.saturating_add(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX));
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
