// SPDX-License-Identifier: Apache-2.0
//! Makes the AMQP machine of a connection to another site, and the machine of an MQTT bridge.

use std::io;
use std::sync::Arc;

use hind_amqp::outgoing::{self, Sasl};
use hind_config::security::scram::{Hash, ScramClient};
use hind_model::outgoing::{Dial, Task};
use hind_model::protocol::{Connection, Outbound};
use hind_model::security::exchange::ClientExchange;
use hind_model::time::Now;
use hind_system::entropy;

use crate::assembly;

/// The machine of an attempt that does not speak Core.
///
/// # Errors
/// As [`amqp`].
#[doc(hidden)]
pub fn machine(
    dial: &Dial,
    has_certificate: bool,
    now: Now,
    out: &mut Outbound,
) -> io::Result<Box<dyn Connection>> {
    match &dial.task {
        Task::Mqtt(task) => Ok(Box::new(hind_mqtt::outgoing::Bridge::new(
            dial, task, now, out,
        ))),
        _ => amqp(dial, has_certificate, now, out),
    }
}

/// The AMQP machine for `dial`. `has_certificate`: the connection has TLS with a key of this broker.
///
/// # Errors
/// A parameter is invalid, or the system gives no randomness.
pub fn amqp(
    dial: &Dial,
    has_certificate: bool,
    now: Now,
    out: &mut Outbound,
) -> io::Result<Box<dyn Connection>> {
    let parameters = dial.parameters.iter();
    let options = hind_amqp::Options::parse(parameters.map(|(key, value)| (&**key, &**value)));
    let options = Arc::new(hind_amqp::Options {
        product: ("hind".to_owned(), assembly::version()),
        ..options.map_err(io::Error::other)?
    });
    let is_restricted = dial
        .parameters
        .iter()
        .any(|(key, _)| key == "saslMechanisms");
    let sasl = Sasl {
        exchanges: scram(dial)?,
        has_certificate,
        allowed: is_restricted.then(|| options.mechanisms.clone()),
    };
    let seed = entropy::seed()?;
    let machine = outgoing::connection(dial, options, sasl, seed, now, out);
    Ok(machine.with_tunnelling(hind_core::tunnelling()))
}

/// The SCRAM mechanisms, the strongest first; none without a user and a password.
fn scram(dial: &Dial) -> io::Result<Vec<Box<dyn ClientExchange>>> {
    let (Some(user), Some(password)) = (&dial.credentials.user, &dial.credentials.password) else {
        return Ok(Vec::new());
    };
    let nonce = format!("{:032x}", entropy::node_seed()?);
    let client = |hash| -> Box<dyn ClientExchange> {
        Box::new(ScramClient::new(hash, user, password, &nonce))
    };
    Ok(Hash::ALL.map(client).into())
}
