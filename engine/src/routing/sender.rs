// SPDX-License-Identifier: Apache-2.0
//! Who sends a message. The origin and the custody of a send are determined here, once.

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::Message;
use hind_model::message::properties::{
    BRIDGE_DUPLICATE_ID, BRIDGED, ROUTE_TO, SCALE_DOWN_TO, is_forwarding_header,
};

use super::Target;
use super::classic_schedule::is_classic_schedule;
use super::fan_out::Matches;
use super::forwarded::has_headers;
use super::origin::{Custody, Duplicates, Origin};
use super::plan::{Arrival, Given};
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::keys::SessionKey;
use crate::queue::naming::FormerName;
use crate::store::received_sends::SendId;

/// The session that sends a message, and what routing must know of it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender<'a> {
    pub from: ConnectionId,
    pub session: SessionId,
    pub origin: Origin,
    pub custody: Custody,
    pub duplicates: Duplicates,
    /// The message has [forwarding headers](super::forwarded).
    pub has_headers: bool,
    /// The message has a [schedule of ActiveMQ Classic](super::classic_schedule).
    pub has_classic_schedule: bool,
    /// The failed deliveries of the message at another site or node.
    pub attempts: u32,
    /// The message has waited on a queue of another node.
    pub is_moved: bool,
    /// Set by another node for a producer's message with a duplicate id.
    pub send_id: Option<SendId>,
    /// The name under which a link of that node may have sent the message.
    pub former_name: Option<&'a FormerName>,
    /// The value of [`OWN_LINKS`](hind_model::site::OWN_LINKS).
    pub own_links: &'a [u8],
    /// The results of the filters of a [fan-out](super::fan_out).
    pub matches: Option<&'a Matches>,
    /// For a will: when its client connected, ms since 1970.
    pub will_made_at: Option<u64>,
}

impl Sender<'_> {
    /// The sender of a command.
    #[inline]
    pub fn of(clients: &Clients, caller: SessionKey, message: &Message) -> Self {
        let mut sender = Self::client(caller.connection, caller.session);
        let role = clients.role_of(caller.connection, caller.session);
        if role == Role::Node {
            (sender.origin, sender.custody) = (Origin::Node, Custody::Admitted);
        } else if role.is_link() {
            (sender.origin, sender.custody) = (Origin::Federation, Custody::Link);
        }
        // A link moves a queue's message, maybe back to the site that it was sent to, or once for each queue of its address.
        if role.moves_to_queues() && split_fqqn(&message.address).1.is_some() {
            sender.duplicates = Duplicates::Ignore;
        }
        let properties = &message.properties;
        if properties.has_directives()
            && properties.has_name(|it| is_forwarding_header(it) || is_classic_schedule(it))
        {
            sender.read_headers(message);
        }
        sender
    }

    pub const fn client(from: ConnectionId, session: SessionId) -> Self {
        Self {
            from,
            session,
            origin: Origin::Client,
            custody: Custody::Producer,
            duplicates: Duplicates::Discard,
            has_headers: false,
            has_classic_schedule: false,
            attempts: 0,
            is_moved: false,
            send_id: None,
            former_name: None,
            own_links: &[],
            matches: None,
            will_made_at: None,
        }
    }

    /// A Core bridge opens its session as a client does, in Artemis and in every release of Hind. Only its messages identify it.
    fn read_headers(&mut self, message: &Message) {
        let has = |names: [&str; 2]| {
            message
                .properties
                .has_name(|it| names.map(str::as_bytes).contains(&it))
        };
        self.has_headers = has_headers(message);
        self.has_classic_schedule = !self.has_headers;
        if self.origin != Origin::Node && has([BRIDGE_DUPLICATE_ID, BRIDGED]) {
            self.custody = Custody::Link;
            if !has([ROUTE_TO, SCALE_DOWN_TO]) {
                self.origin = Origin::Bridge;
            }
        }
    }

    /// Whether the message enters the broker from an application, and not from another broker.
    pub fn is_application(&self) -> bool {
        !self.has_headers && self.origin != Origin::Node
    }

    #[inline]
    pub fn given(&self) -> Given<'_> {
        Given {
            matches: self.matches,
            send_id: self.send_id.as_ref(),
            ..Given::default()
        }
    }

    #[inline]
    pub const fn arrival(&self, target: Target, routing: Option<RoutingType>) -> Arrival {
        Arrival {
            target,
            routing,
            from: Some(self.from),
            origin: self.origin,
            custody: self.custody,
            duplicates: self.duplicates,
        }
    }
}
