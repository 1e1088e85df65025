// SPDX-License-Identifier: Apache-2.0
//! The open frames: the client's parameters, and the broker's limits, capabilities and failover list
//! [AMQP 2.4.1, 2.7.1].

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::run::{self, Run};

use crate::codec::{self, Encoder, Items, Map, Symbols, Value, write_frame};
use crate::failover;
use crate::fault::{Fault, Scope, condition};
use crate::options::Options;

/// The capability by which a client asks to be the only connection of its container.
const SOLE_CONNECTION: &str = "sole-connection-for-container";
pub(crate) const SHARED_SUBSCRIPTIONS: &str = "SHARED-SUBS";
/// The capability of a Hind that takes [named transfers](hind_model::site::TransferName). It is offered only if it is desired.
pub(crate) const TRANSFERS: &str = "hind-transfers";
/// The connection property of a broker connection, and the key of its name there.
pub(crate) const CONNECTION_INFO: &str = "broker-connection-info";
pub(crate) const CONNECTION_NAME: &str = "connectionName";
/// The offered capabilities, in Artemis's order and spelling, which clients compare.
const OFFERED: [&str; 4] = [
    SOLE_CONNECTION,
    "DELAYED_DELIVERY",
    SHARED_SUBSCRIPTIONS,
    "ANONYMOUS-RELAY",
];
/// The connection property which announces that a close frame follows at once.
const FAILED: &str = "amqp:connection-establishment-failed";

/// The parameters of the client's open frame.
#[derive(Clone, Debug)]
pub(crate) struct RemoteOpen {
    /// The client's container id, which serves as its client id.
    pub container_id: Arc<str>,
    /// The largest frame that the client accepts, in bytes.
    pub frame_size_max: usize,
    /// The client closes the connection after this time without a frame.
    pub idle_time_out: Option<Duration>,
    /// No other connection may have the same container id.
    pub is_sole: bool,
    /// Its `product` is the Qpid JMS client.
    pub is_qpid_jms: bool,
    /// The name of the broker connection, if the client is the broker of another site.
    pub broker_connection: Option<Arc<str>>,
    /// A server offers shared subscriptions.
    pub has_shared_subscriptions: bool,
    /// It desires or offers [`TRANSFERS`].
    pub names_transfers: bool,
    /// The run that a Hind broker has stated.
    pub run: Option<Box<Run>>,
}

impl RemoteOpen {
    /// Reads an open frame.
    ///
    /// # Errors
    /// Its `max-frame-size` is below the minimum of the specification.
    pub fn read(open: &codec::Open<'_>) -> Result<Self, Fault> {
        let frame_size_max = open.max_frame_size.unwrap_or(u32::MAX);
        if frame_size_max < Options::FRAME_SIZE_MIN {
            return Err(Fault::violation(
                Scope::Connection,
                condition::INVALID_FIELD,
                "AMQP 2.7.1 max-frame-size",
                "max-frame-size is below 512",
            ));
        }
        let idle = open.idle_time_out.filter(|millis| *millis > 0);
        let product = open.properties.and_then(|it| it.get("product"));
        let name = match open.properties.and_then(|it| it.get(CONNECTION_INFO)) {
            Some(Value::Map(info)) => info.get(CONNECTION_NAME),
            _ => None,
        };
        let run = match open.properties.and_then(|it| it.get(run::KEY)) {
            Some(Value::String(statement)) => Run::parse(statement).map(Box::new),
            _ => None,
        };
        Ok(Self {
            run,
            broker_connection: name.map(|it| crate::convert::text(&it).into()),
            is_qpid_jms: matches!(product, Some(Value::String("QpidJMS"))),
            has_shared_subscriptions: open.offered_capabilities.0.contains(&SHARED_SUBSCRIPTIONS),
            names_transfers: [&open.desired_capabilities, &open.offered_capabilities]
                .iter()
                .any(|it| it.0.contains(&TRANSFERS)),
            container_id: open.container_id.into(),
            frame_size_max: frame_size_max as usize,
            idle_time_out: idle.map(|millis| Duration::from_millis(millis.into())),
            is_sole: open.desired_capabilities.0.contains(&SOLE_CONNECTION),
        })
    }

    /// Whether the client follows `amqp:connection:redirect` and expects that a close may follow the open at once. Qpid
    /// JMS does, and is recognised by its request for a sole connection; Proton gives up.
    pub const fn follows_redirects(&self) -> bool {
        self.is_sole
    }
}

/// Appends the broker's open frame. `servers` are for a failover. `failed`: a close follows at once.
pub(crate) fn write(
    options: &Options,
    node_id: &str,
    servers: &[&str],
    client: Option<&RemoteOpen>,
    failed: bool,
    out: &mut BytesMut,
) {
    let idle = options.idle_time_out.map(|idle| idle.as_millis() / 2);
    let mut properties = BytesMut::new();
    let mut pairs = Encoder::new(&mut properties);
    let mut count = 0;
    let mut pair = |name, value: Value<'_>| {
        pairs.value(&Value::Symbol(name));
        pairs.value(&value);
        count += 2;
    };
    pair("product", Value::String(&options.product.0));
    pair("version", Value::String(&options.product.1));
    if failed {
        pair(FAILED, Value::Boolean(true));
    }
    let (mut list, mut listed) = (BytesMut::new(), 0);
    for address in servers {
        if let Some(server) = failover::server(address, options, &mut BytesMut::new()) {
            Encoder::new(&mut list).value(&Value::Map(server));
            listed += 1;
        }
    }
    if listed > 0 {
        let items = Items {
            count: listed,
            encoded: &list,
        };
        pair("failover-server-list", Value::List(items));
    }
    let fits = |length: usize| client.is_none_or(|client| length + 300 < client.frame_size_max);
    let has_properties = fits(properties.len() + node_id.len());
    let transfers = client
        .is_some_and(|it| it.names_transfers)
        .then_some(TRANSFERS);
    let open = codec::Open {
        container_id: node_id,
        hostname: None,
        max_frame_size: Some(options.frame_size_max),
        channel_max: Some(u16::MAX),
        idle_time_out: idle.and_then(|idle| u32::try_from(idle).ok()),
        outgoing_locales: Symbols::default(),
        incoming_locales: Symbols::default(),
        offered_capabilities: Symbols(OFFERED.into_iter().chain(transfers).collect()),
        desired_capabilities: Symbols::default(),
        // The client's frames may be as small as 512 bytes [AMQP 2.4.1].
        properties: has_properties.then_some(Map(Items {
            count,
            encoded: &properties,
        })),
    };
    write_frame(0, &open, out);
}
