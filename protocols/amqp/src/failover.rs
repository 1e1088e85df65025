// SPDX-License-Identifier: Apache-2.0
//! Tells clients where the active broker or its backup is [AMQP 2.8.16 redirect].

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::topology::{Topology, host_and_port};

use crate::codec::{Encoder, ErrorCondition, Items, Map, Symbol, Value};
use crate::fault::condition;
use crate::options::Options;

/// The brokers of `failover-server-list`: the one that would serve next, then the `others` of the node.
pub(crate) fn servers<'a>(topology: Option<&'a Topology>, others: &'a [Arc<str>]) -> Vec<&'a str> {
    let next = topology.and_then(|topology| match topology.is_here {
        true => topology.backup.as_ref(),
        false => topology.failover_candidate(),
    });
    let further = others.iter().filter(|it| Some(*it) != next);
    next.into_iter().chain(further).map(|it| &**it).collect()
}

/// Encodes a broker's address into `out`, as a redirect or `failover-server-list` has it. `None`: the address is
/// invalid.
///
/// A client that connected with TLS follows it only if the scheme is `amqps`.
pub(crate) fn server<'a>(
    address: &str,
    options: &Options,
    out: &'a mut BytesMut,
) -> Option<Map<'a>> {
    let (host, port) = host_and_port(address)?;
    let scheme = match options.peer_has_tls {
        true => "amqps",
        false => "amqp",
    };
    let all = [
        ("hostname", Value::String(host)),
        ("network-host", Value::String(host)),
        ("port", Value::Int(port.into())),
        ("scheme", Value::String(scheme)),
    ];
    Some(pairs(&all, out))
}

/// The error that closes a connection because this broker is not active: a redirect to `next`, or a forced close.
pub(crate) fn redirect_error<'a>(
    next: Option<&str>,
    options: &Options,
    info: &'a mut BytesMut,
) -> ErrorCondition<'a> {
    match next.and_then(|next| server(next, options, info)) {
        Some(server) => ErrorCondition {
            condition: Symbol(condition::REDIRECT),
            description: Some(
                "this broker is not active; reconnect to the broker that the error's info names",
            ),
            info: Some(server),
        },
        None => ErrorCondition {
            condition: Symbol(condition::FORCED),
            description: Some(
                "this broker is stopping or not active; reconnect later or to another broker",
            ),
            info: None,
        },
    }
}

/// Encodes a map with symbol keys into `out`.
pub(crate) fn pairs<'a>(pairs: &[(&str, Value<'_>)], out: &'a mut BytesMut) -> Map<'a> {
    let mut encoder = Encoder::new(out);
    for (name, value) in pairs {
        encoder.value(&Value::Symbol(name));
        encoder.value(value);
    }
    Map(Items {
        count: 2 * pairs.len(),
        encoded: out,
    })
}
