// SPDX-License-Identifier: Apache-2.0
//! Tells Hind 0.1.0 from Artemis. Both ignore the [greeting](crate::greeting), but they word the refusal of a session with an
//! unknown version differently. Artemis expects such requests, because its clients try one version after another.

use hind_model::protocol::Segments;

use super::Client;
use crate::codec::packet::connection::code;
use crate::codec::packet::session::CreateSession;
use crate::codec::{Form, Packet, Version, channel};

/// The version that release 0.1.0 states.
const FIRST_RELEASE: Version = Version::spoken_with(136);
/// A part of its refusal.
const WORDING: &str = "spoken here are";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Probe {
    /// No request is open, and nothing is known.
    Idle,
    /// The next packet on the channel of sessions answers it.
    Sent,
    FirstRelease,
}

impl Probe {
    /// Whether a packet on the channel of sessions is the awaited refusal.
    pub fn takes(&mut self, packet: &Packet) -> bool {
        if *self != Self::Sent {
            return false;
        }
        *self = Self::Idle;
        let Packet::Exception(refusal) = packet else {
            return false;
        };
        if (refusal.message.as_deref()).is_some_and(|text| text.contains(WORDING)) {
            *self = Self::FirstRelease;
        }
        refusal.code == code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS
    }
}

impl Client {
    /// Asks whether the broker is Hind 0.1.0, unless its topology has ruled that out. Call it between the topology and the first
    /// session, whose creation then follows the answer.
    pub(crate) fn probe(&mut self, out: &mut Segments) {
        debug_assert!(self.has_topology() && self.sessions.is_empty());
        if self.hind_node_id.is_some() || self.version != FIRST_RELEASE {
            return;
        }
        self.probe = Probe::Sent;
        let create = CreateSession {
            name: "probe".to_owned(),
            channel: channel::FIRST_OF_SESSIONS,
            version: 1,
            username: None,
            password: None,
            large_message_size_min: i32::MAX,
            xa: false,
            auto_commit_sends: true,
            auto_commit_acks: true,
            confirmation_window: -1,
            pre_acknowledge: false,
            default_address: None,
            client_id: Form(None),
        };
        let create = Packet::CreateSession(Box::new(create));
        self.write(&create, channel::SESSION, out);
    }

    /// Whether [`Client::probe`] has found Hind 0.1.0.
    pub(crate) fn is_first_release(&self) -> bool {
        self.probe == Probe::FirstRelease
    }
}
