// SPDX-License-Identifier: Apache-2.0
//! CONNECT and CONNACK: who, with which limits, and what of its session is kept [MQTT 5.0 §3.1, §3.2].

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::client_session::{SessionExpiry, Will};
use hind_model::command::Attach;
use hind_model::id::Ticket;
use hind_model::security::user::Credentials;
use hind_model::time::Now;

use crate::authentication::Authentication;
use crate::codec::{self, ConnAck, Connect, Property, PropertyBlock, Reason, Version};
use crate::convert::{self, Header};
use crate::options::Options;
use crate::topic::{self, Destination};

/// What a client says before it is let in.
#[derive(Debug)]
pub(crate) struct ConnectRequest {
    /// What it speaks.
    pub version: Version,
    /// Its name, given to it if it had none.
    pub client_id: Arc<str>,
    /// For the login modules.
    pub credentials: Credentials,
    /// The exchange by which it authenticates instead.
    pub authentication: Option<Authentication>,
    /// What it is told at the end of that.
    pub final_auth_data: Option<Bytes>,
    /// Seconds after which it will have been heard of.
    pub keep_alive: u16,
    /// What it asks of the connection.
    pub limits: ClientLimits,
    is_assigned: bool,
    clean: bool,
    will: Option<Box<Will>>,
}

/// What a client asks of its connection and its session.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClientLimits {
    /// How long its session is kept, in seconds.
    pub session_expiry: u32,
    /// Publications that it takes at the same time.
    pub receive_maximum: u16,
    /// The largest packet that it takes, in bytes.
    pub packet_max: usize,
    /// The highest topic alias that it takes.
    pub topic_alias_maximum: u16,
}

/// Why a CONNECT that can be read is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Rejection {
    /// What the client is told.
    pub reason: Reason,
    /// The clause it has broken, if it has.
    pub clause: Option<&'static str>,
    /// What is wrong.
    pub detail: &'static str,
}

impl ConnectRequest {
    /// Reads a CONNECT. `generate_id` makes a name for a client that has none.
    pub fn read(
        connect: &Connect<'_>,
        options: &Options,
        now: Now,
        generate_id: impl FnOnce() -> String,
    ) -> Result<Self, Rejection> {
        let is_assigned = connect.client_id.is_empty();
        if is_assigned && !allows_empty_client_id(connect) {
            return Err(Rejection {
                reason: Reason::ClientIdentifierNotValid,
                clause: Some("MQTT-3.1.3-8"),
                detail: "a client without an identifier asks for a session that is kept",
            });
        }
        let client_id = match is_assigned {
            true => Arc::from(generate_id()),
            false => Arc::from(connect.client_id),
        };
        let (limits, method) = client_limits(connect, options);
        let authentication = match method {
            None => None,
            Some(name) => Some(
                Authentication::begin(&options.methods, name).ok_or(Rejection {
                    reason: Reason::BadAuthenticationMethod,
                    clause: None,
                    detail: "the authentication method is not known here",
                })?,
            ),
        };
        Ok(Self {
            version: connect.version,
            credentials: credentials(connect),
            authentication,
            final_auth_data: None,
            keep_alive: connect.keep_alive,
            limits,
            is_assigned,
            clean: connect.clean_start,
            will: will(connect, &client_id, options, now)?,
            client_id,
        })
    }

    /// What the engine is asked for once the client is known.
    pub fn attach(&mut self, options: &Options, ticket: Ticket) -> Attach {
        Attach {
            client_id: Arc::clone(&self.client_id),
            clean: self.clean,
            expiry: SessionExpiry(self.limits.session_expiry),
            window: self.limits.receive_maximum,
            will: self.will.take(),
            // As in Artemis, where all queues of such clients are durable.
            durable_leave: self.version == Version::V5,
            take_over: options.allow_link_stealing,
            ticket,
        }
    }

    /// Writes the CONNACK that lets it in. `false`: it is larger than the client takes.
    pub fn accept(
        &self,
        options: &Options,
        session_present: bool,
        server_keep_alive: Option<u16>,
        out: &mut BytesMut,
    ) -> bool {
        let above_zero = |number: u16| (number > 0).then_some(number);
        let connack = ConnAck {
            session_present,
            receive_maximum: options
                .receive_maximum
                .filter(|maximum| *maximum < u16::MAX),
            maximum_packet_size: options.maximum_packet_size,
            assigned_client_id: self.is_assigned.then_some(&*self.client_id),
            topic_alias_maximum: above_zero(options.topic_alias_maximum),
            server_keep_alive,
            authentication_method: self.authentication.as_ref().map(|it| it.method.name()),
            authentication_data: self.final_auth_data.as_deref(),
            ..ConnAck::default()
        };
        connack.write(self.version, Reason::Success, self.limits.packet_max, out)
    }

    /// Writes the CONNACK that keeps it out.
    pub fn reject(
        &self,
        reason: Reason,
        text: Option<&str>,
        server: Option<&str>,
        out: &mut BytesMut,
    ) {
        let connack = ConnAck {
            reason_string: text,
            server_reference: server,
            ..ConnAck::default()
        };
        connack.write(self.version, reason, self.limits.packet_max, out);
    }

    /// Writes the AUTH that asks it for more.
    pub fn challenge(&self, data: &[u8], out: &mut BytesMut) {
        if let Some(authentication) = &self.authentication {
            let reason = Reason::ContinueAuthentication;
            codec::auth(reason, authentication.method.name(), Some(data), out);
        }
    }
}

/// MQTT 5.0 gives every client a name; 3.1.1 those whose session is not kept; 3.1 none.
fn allows_empty_client_id(connect: &Connect<'_>) -> bool {
    match connect.version {
        Version::V3_1 => false,
        Version::V3_1_1 => connect.clean_start,
        Version::V5 => true,
    }
}

fn client_limits<'a>(connect: &Connect<'a>, options: &Options) -> (ClientLimits, Option<&'a str>) {
    let mut method = None;
    let mut limits = ClientLimits {
        session_expiry: match (connect.version, connect.clean_start) {
            (Version::V5, _) | (_, true) => 0,
            (_, false) => options.default_session_expiry_s,
        },
        receive_maximum: options.default_in_flight_maximum,
        packet_max: Options::PACKET_MAX as usize,
        topic_alias_maximum: 0,
    };
    for property in connect.properties.iter() {
        match property {
            Property::SessionExpiryInterval(seconds) => limits.session_expiry = seconds,
            Property::ReceiveMaximum(maximum) => limits.receive_maximum = maximum,
            Property::MaximumPacketSize(bytes) => limits.packet_max = bytes as usize,
            Property::TopicAliasMaximum(maximum) => limits.topic_alias_maximum = maximum,
            Property::AuthenticationMethod(name) => method = Some(name),
            _ => {}
        }
    }
    (limits, method)
}

/// A password that is no text is nobody's.
fn credentials(connect: &Connect<'_>) -> Credentials {
    Credentials {
        user: connect.user.map(str::to_owned),
        password: connect
            .password
            .map(|password| String::from_utf8_lossy(password).into_owned()),
    }
}

fn will(
    connect: &Connect<'_>,
    client_id: &Arc<str>,
    options: &Options,
    now: Now,
) -> Result<Option<Box<Will>>, Rejection> {
    let Some(will) = &connect.will else {
        return Ok(None);
    };
    if topic::is_reserved(will.topic) {
        return Err(Rejection {
            reason: Reason::TopicNameInvalid,
            clause: None,
            detail: "a will is for a topic that belongs to the server",
        });
    }
    let destination = Destination::of(will.topic, options);
    let header = Header {
        address: &destination.address,
        client_id,
        qos: will.qos,
        retain: will.retain,
        options,
    };
    let payload = Bytes::copy_from_slice(will.payload);
    Ok(Some(Box::new(Will {
        message: convert::message(header, will.properties, payload, now),
        routing: destination.routing,
        retain: will.retain,
        delay_s: delay(will.properties),
    })))
}

fn delay(properties: PropertyBlock<'_>) -> u32 {
    let delays = properties.iter().filter_map(|property| match property {
        Property::WillDelayInterval(seconds) => Some(seconds),
        _ => None,
    });
    delays.last().unwrap_or(0)
}
