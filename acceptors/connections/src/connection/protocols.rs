// SPDX-License-Identifier: Apache-2.0
//! The names of the wire protocols.

/// A wire protocol that an acceptor can be configured for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Protocol {
    /// Artemis's native protocol.
    Core,
    /// AMQP 1.0.
    Amqp,
    /// MQTT 3.1, 3.1.1, 5.
    Mqtt,
    /// STOMP 1.0, 1.1, 1.2.
    Stomp,
    /// The protocol of ActiveMQ Classic.
    OpenWire,
    /// The ancestor of Core.
    HornetQ,
}

impl Protocol {
    /// All protocols, in the order in which detection tries them.
    pub const ALL: [Self; 6] = [
        Self::Core,
        Self::Amqp,
        Self::Mqtt,
        Self::Stomp,
        Self::OpenWire,
        Self::HornetQ,
    ];

    /// The word used in broker.xml and in the log.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Core => "CORE",
            Self::Amqp => "AMQP",
            Self::Mqtt => "MQTT",
            Self::Stomp => "STOMP",
            Self::OpenWire => "OPENWIRE",
            Self::HornetQ => "HORNETQ",
        }
    }

    /// Whether a client logs in with each session, and so stays connected after a refused login.
    pub const fn opens_sessions_later(self) -> bool {
        matches!(self, Self::Core | Self::HornetQ)
    }

    /// The protocol of a word of broker.xml, in any case.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|protocol| protocol.word().eq_ignore_ascii_case(word))
    }
}
