// SPDX-License-Identifier: Apache-2.0
//! The state machines of the connections that the broker makes to other brokers; see [`hind_model::outgoing`].
//!
//! Each is a `Job` on a [`Client`], and the host runs it like the machine of an accepted connection.

mod federation;
mod forward;
mod link;
mod membership;
#[doc(hidden)]
pub mod readiness;
mod scale_down;

use std::sync::Arc;

use hind_model::outgoing::{Dial, Forward, Task};
use hind_model::protocol::{Connection, Embedding, Outbound};
use hind_model::security::user::Credentials;
use hind_model::site::Wire;
use hind_model::time::Now;

use crate::client::{Client, Role};
use federation::Federation;
use forward::Forwarder;
use link::Link;
use membership::Membership;
use scale_down::ScaleDown;

/// The settings that all outgoing connections share.
#[derive(Clone, Debug)]
pub struct Options {
    /// The parameters other than host and port of the connector that this node announces.
    pub reach: Arc<[(String, String)]>,
    /// The longest frame that is accepted from the other broker, in bytes.
    pub frame_bytes_max: usize,
    /// Encodes AMQP messages for the other broker; `None`: they are converted to Core.
    pub embedding: Option<Arc<dyn Embedding>>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            reach: Arc::default(),
            frame_bytes_max: 16 * 1024 * 1024,
            embedding: None,
        }
    }
}

/// The machine for a socket that has just connected. Its first bytes and commands are appended to `out`.
///
/// The machine reports every failure as [`Close::Refused`](hind_model::protocol::Close::Refused) with the reason.
pub fn connection(
    dial: &Dial,
    options: &Options,
    now: Now,
    out: &mut Outbound,
) -> Box<dyn Connection> {
    open(dial, None, options, now, out)
}

/// As [`connection`], for a broker that may tell its topology only after a login: Artemis from 2.57 on, and Hind unless this
/// broker has proved the cluster password.
#[doc(hidden)]
pub fn connection_with_login(
    dial: &Dial,
    options: &Options,
    now: Now,
    out: &mut Outbound,
) -> Box<dyn Connection> {
    open(dial, Some(&dial.credentials), options, now, out)
}

fn open(
    dial: &Dial,
    login: Option<&Credentials>,
    options: &Options,
    now: Now,
    out: &mut Outbound,
) -> Box<dyn Connection> {
    let role = match &dial.task {
        Task::Forward(forward) if forward.cluster.is_none() => Role::Broker,
        Task::Site(_) => Role::Broker,
        _ => Role::Member,
    };
    let frame_bytes_max = match dial.task {
        // A federation receives messages, like an acceptor.
        Task::Site(_) => crate::Options::default().frame_bytes_max,
        _ => options.frame_bytes_max,
    };
    let mut client = Client::connect_as(
        role,
        login,
        dial.timeouts,
        frame_bytes_max,
        now.monotonic,
        &mut out.bytes,
    );
    if let Some(run) = dial.run() {
        client.send_run(run, &mut out.bytes);
    }
    match &dial.task {
        Task::Forward(forward) => Box::new(Link::open(dial.id, client, now, out, |_| {
            Forwarder::new(dial, Forward::clone(forward), options, now)
        })),
        Task::ScaleDown(task) => Box::new(Link::open(dial.id, client, now, out, |cx| {
            ScaleDown::start(dial, (**task).clone(), options, cx)
        })),
        Task::Site(task) => match &task.connection.wire {
            Wire::Core(stream) => Box::new(Link::open(dial.id, client, now, out, |_| {
                Federation::new(dial, task, stream, now)
            })),
            Wire::Amqp => unreachable!("the host runs another machine for AMQP"),
        },
        Task::Mqtt(_) => unreachable!("the host runs another machine for MQTT"),
        Task::Membership => Box::new(Link::open(dial.id, client, now, out, |cx| {
            Membership::start(&dial.credentials, options.reach.clone(), cx)
        })),
    }
}
