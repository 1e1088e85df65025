// SPDX-License-Identifier: Apache-2.0
//! The open frame: who speaks, and what each end can bear [AMQP 2.4.1, 2.7.1].

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::topology::Topology;

use crate::codec::{self, Encoder, Items, Map, Symbols, Value};
use crate::context::say;
use crate::failover;
use crate::fault::{Fault, Scope, condition};
use crate::options::Options;

/// The client wants to be the only one of its container.
const SOLE_CONNECTION: &str = "sole-connection-for-container";
/// What the broker can do, in Artemis's order and letters: clients compare.
const OFFERED: [&str; 4] = [
    SOLE_CONNECTION,
    "DELAYED_DELIVERY",
    "SHARED-SUBS",
    "ANONYMOUS-RELAY",
];
/// Says before anything else that the connection will be closed.
const FAILED: &str = "amqp:connection-establishment-failed";

/// What a client has said of itself.
#[derive(Clone, Debug)]
pub(crate) struct Terms {
    /// Its name.
    pub container_id: Arc<str>,
    /// The largest frame that it takes, in bytes.
    pub frame_size_max: usize,
    /// After so long without a frame it gives the broker up.
    pub idle_time_out: Option<Duration>,
    /// Nobody else may have its name.
    pub is_sole: bool,
    /// Its `product` is the Qpid JMS client.
    pub is_qpid_jms: bool,
}

impl Terms {
    /// Reads an open frame.
    ///
    /// # Errors
    /// It says less than everybody has to bear.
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
        Ok(Self {
            is_qpid_jms: matches!(product, Some(Value::String("QpidJMS"))),
            container_id: open.container_id.into(),
            frame_size_max: frame_size_max as usize,
            idle_time_out: idle.map(|millis| Duration::from_millis(millis.into())),
            is_sole: open.desired_capabilities.0.contains(&SOLE_CONNECTION),
        })
    }

    /// Whether the client goes where `amqp:connection:redirect` tells it, and knows that a close may follow the open at once. Qpid's
    /// JMS client does, which wants to be the only one of its container; proton gives up.
    pub const fn follows_redirects(&self) -> bool {
        self.is_sole
    }
}

/// Appends the broker's open frame. `failed`: a close follows at once.
pub(crate) fn write(
    options: &Options,
    node_id: &str,
    topology: Option<&Topology>,
    client: Option<&Terms>,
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
    let mut servers = BytesMut::new();
    let next = topology.and_then(|topology| match topology.is_here {
        true => topology.backup.as_ref(),
        false => topology.failover_candidate(),
    });
    let mut place = BytesMut::new();
    if let Some(server) = next.and_then(|next| failover::server(next, options, &mut place)) {
        Encoder::new(&mut servers).value(&Value::Map(server));
        let list = Items {
            count: 1,
            encoded: &servers,
        };
        pair("failover-server-list", Value::List(list));
    }
    let fits = |length: usize| client.is_none_or(|client| length + 300 < client.frame_size_max);
    let said = fits(properties.len() + node_id.len());
    let open = codec::Open {
        container_id: node_id,
        hostname: None,
        max_frame_size: Some(options.frame_size_max),
        channel_max: Some(u16::MAX),
        idle_time_out: idle.and_then(|idle| u32::try_from(idle).ok()),
        outgoing_locales: Symbols::default(),
        incoming_locales: Symbols::default(),
        offered_capabilities: Symbols(OFFERED.to_vec()),
        desired_capabilities: Symbols::default(),
        // The client may take no more than 512 bytes [AMQP 2.4.1].
        properties: said.then_some(Map(Items {
            count,
            encoded: &properties,
        })),
    };
    say(0, &open, out);
}
