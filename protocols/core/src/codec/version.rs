// SPDX-License-Identifier: Apache-2.0
//! Protocol versions, and the encodings that depend on them.

/// How a message is laid out inside its packet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layout {
    /// HornetQ and Artemis 1.x: a second offset, after the body, gives the end of the message.
    TwoEnds,
    /// Artemis 2.x: only the end of the body is given; the rest delimits itself.
    OneEnd,
}

/// The protocol version that both ends of a connection use.
///
/// The client announces it in SUBSCRIBE_TOPOLOGY_V2, or else in CREATESESSION. From then on it governs both decoding and
/// encoding.
///
/// *Invariant*: [`Version::OLDEST`] ≤ version ≤ [`Version::NEWEST`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Version(i32);

impl Version {
    /// HornetQ 2.1, the oldest version that Artemis 2 accepts.
    pub const OLDEST: Self = Self(121);
    /// Artemis 2.37 and later. The broker announces it to every client.
    pub const NEWEST: Self = Self(136);
    /// Artemis 1.5, the last version with [`Layout::TwoEnds`] and with `jms.` prefixes in addresses.
    pub const LAST_OF_TWO_ENDS: Self = Self(128);

    /// The version to use with a client that announced `number`, clamped to the supported range. [`Version::is_admitted`]
    /// decides whether such a client gets a session.
    pub const fn spoken_with(number: i32) -> Self {
        if number < Self::OLDEST.0 {
            Self::OLDEST
        } else if number > Self::NEWEST.0 {
            Self::NEWEST
        } else {
            Self(number)
        }
    }

    /// Whether a client that announced `number` may create a session. If not, the reply is EXCEPTION 108.
    pub const fn is_admitted(number: i32) -> bool {
        number >= Self::OLDEST.0 && number <= Self::NEWEST.0
    }

    /// The number on the wire.
    pub const fn number(self) -> i32 {
        self.0
    }

    /// How messages are laid out.
    pub const fn layout(self) -> Layout {
        if self.0 > Self::LAST_OF_TWO_ENDS.0 {
            Layout::OneEnd
        } else {
            Layout::TwoEnds
        }
    }

    /// The form of DISCONNECT that the client understands: 1 to 3.
    pub const fn disconnect_form(self) -> u8 {
        match self.0 {
            ..=124 => 1,
            125..=130 => 2,
            _ => 3,
        }
    }

    /// The form of CLUSTER_TOPOLOGY that the client is sent: 1 to 4. A broker that is not clustered never used the third, and
    /// it is not known whether the clients of that time accept it from one.
    pub const fn topology_form(self, clustered: bool) -> u8 {
        match self.0 {
            ..=121 => 1,
            122..=124 => 2,
            125..=130 if clustered => 3,
            125..=130 => 2,
            _ => 4,
        }
    }

    /// The only form of SESS_QUEUEQUERY_RESP that the client accepts as its response: 1 to 3.
    pub const fn queue_query_form(self) -> u8 {
        match self.0 {
            ..=125 => 1,
            126..=128 => 2,
            _ => 3,
        }
    }

    /// The only form of SESS_BINDINGQUERY_RESP that the client accepts as its response: 1 to 5.
    pub const fn binding_query_form(self) -> u8 {
        match self.0 {
            ..=125 => 1,
            126 => 2,
            127..=128 => 3,
            129..=134 => 4,
            _ => 5,
        }
    }

    /// Whether DISCONNECT_CONSUMER may be sent.
    pub const fn knows_disconnect_consumer(self) -> bool {
        self.0 >= 124
    }
}

impl Default for Version {
    /// The version of a connection whose client has not announced one yet.
    fn default() -> Self {
        Self::NEWEST
    }
}
