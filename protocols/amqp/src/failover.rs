// SPDX-License-Identifier: Apache-2.0
//! Clients of a node that another broker serves, or will: where they are to go [AMQP 2.8.16 redirect].

use bytes::BytesMut;
use hind_model::topology::host_and_port;

use crate::codec::{Encoder, ErrorCondition, Items, Map, Symbol, Value};
use crate::fault::condition;
use crate::options::Options;

/// Where another broker is as clients read it, written to `out`. `None`: the address is none.
///
/// A client that has come under TLS goes nowhere that is not said to have it.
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

/// Why a connection is closed whose client has done nothing wrong.
pub(crate) fn farewell<'a>(
    next: Option<&str>,
    options: &Options,
    info: &'a mut BytesMut,
) -> ErrorCondition<'a> {
    match next.and_then(|next| server(next, options, info)) {
        Some(server) => ErrorCondition {
            condition: Symbol(condition::REDIRECT),
            description: Some("another broker is active"),
            info: Some(server),
        },
        None => ErrorCondition {
            condition: Symbol(condition::FORCED),
            description: Some("the broker is stopping, or does not serve"),
            info: None,
        },
    }
}

/// A map of these, which is written to `out`.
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
