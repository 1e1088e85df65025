// SPDX-License-Identifier: Apache-2.0
//! What every simulated broker accepts: its protocols, their options and its users.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::protocol::Connection;
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;

use crate::simulator::settings::{LARGE_FROM, ROLE};

/// The only user that lacks the role [`ROLE`], and the name of its own role.
pub const GUEST: &str = "guest";

/// The protocol of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Protocol {
    Amqp,
    Core,
    Mqtt,
    OpenWire,
    Stomp,
}

impl Protocol {
    pub fn name(self) -> &'static str {
        match self {
            Self::Amqp => "AMQP",
            Self::Core => "CORE",
            Self::Mqtt => "MQTT",
            Self::OpenWire => "OPENWIRE",
            Self::Stomp => "STOMP",
        }
    }
}

/// The acceptor options that depend on the clients of a run.
#[derive(Debug)]
pub struct Acceptors {
    pub amqp: Arc<hind_amqp::Options>,
    /// The connection TTL of STOMP.
    pub stomp_ttl: Option<Duration>,
    /// `handshake-timeout`. A handshake counts as complete once its machine has a deadline.
    pub handshake_timeout: Option<Duration>,
}

impl Default for Acceptors {
    fn default() -> Self {
        Self {
            amqp: Arc::new(amqp()),
            stomp_ttl: hind_stomp::Options::default().connection_ttl,
            handshake_timeout: None,
        }
    }
}

impl Acceptors {
    /// The machine of an accepted connection.
    pub fn machine(
        &self,
        protocol: Protocol,
        id: ConnectionId,
        node_id: Arc<str>,
        now: Now,
    ) -> Box<dyn Connection> {
        let large_message_bytes_min = Some(LARGE_FROM);
        match protocol {
            Protocol::Amqp => {
                let machine = hind_amqp::Connection::new(Arc::clone(&self.amqp), node_id, id.0);
                Box::new(machine.with_tunnelling(hind_core::tunnelling()))
            }
            Protocol::Core => {
                let machine = hind_core::Connection::new(Arc::new(core()), node_id, now);
                Box::new(machine.with_embedding(hind_amqp::embedding()))
            }
            Protocol::Mqtt => Box::new(hind_mqtt::Connection::new(Arc::default(), id, id.0)),
            Protocol::OpenWire => {
                let options = hind_openwire::Options {
                    large_message_bytes_min,
                    support_advisory: false,
                    ..Default::default()
                };
                Box::new(hind_openwire::Connection::new(Arc::new(options)))
            }
            Protocol::Stomp => {
                let options = hind_stomp::Options {
                    connection_ttl: self.stomp_ttl,
                    large_message_bytes_min,
                    ..Default::default()
                };
                Box::new(hind_stomp::Connection::new(Arc::new(options), id))
            }
        }
    }
}

/// Short enough for a partition to outlast them.
pub const TIMEOUTS: Timeouts = Timeouts {
    check_period: Duration::from_millis(500),
    connection_ttl: Some(Duration::from_millis(1_500)),
    call_timeout: Duration::from_secs(1),
};

pub const RETRY: Retry = Retry {
    interval: Duration::from_millis(50),
    multiplier: Factor::from_millionths(2_000_000),
    max_interval: Duration::from_millis(400),
    initial_attempts: None,
    reconnect_attempts: None,
};

/// The options of every broker's Core acceptor.
pub fn core() -> hind_core::Options {
    hind_core::Options {
        cluster_user: Some(credentials("member")),
        ..hind_core::Options::default()
    }
}

/// The usual options of an AMQP connection.
pub fn amqp() -> hind_amqp::Options {
    hind_amqp::Options {
        credits: 40,
        low_credits: 10,
        large_message_bytes_min: Some(LARGE_FROM),
        frame_size_max: 2_048,
        idle_time_out: TIMEOUTS.connection_ttl,
        ..hind_amqp::Options::default()
    }
}

/// The result of a login with these credentials.
pub fn identity(login: &Credentials) -> Identity {
    let is_member = *login == credentials("member");
    let role = if login.user.as_deref() == Some(GUEST) {
        GUEST
    } else {
        ROLE
    };
    let roles = (!is_member).then(|| role.to_owned());
    Identity {
        user: login.user.as_deref().unwrap_or("client").into(),
        roles: Arc::new(roles.into_iter().collect()),
        is_member,
        seat: None,
    }
}

pub fn credentials(user: &str) -> Credentials {
    Credentials {
        user: Some(user.to_owned()),
        password: Some("secret".to_owned()),
    }
}
