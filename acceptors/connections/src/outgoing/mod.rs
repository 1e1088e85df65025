// SPDX-License-Identifier: Apache-2.0
//! The connections that the node makes to other brokers, and the discovery groups in which it finds them.
//!
//! Such a connection reads even while its output or the node's backlog is full. Two brokers that forward to each other would
//! otherwise wait for each other.

mod attempt;
pub mod searches;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use hind_core::outgoing::Options;
use hind_model::outgoing::{Dial, OutgoingId, Request, Task};
use hind_model::protocol::{Connection, Outbound};
use hind_model::time::Now;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::connection::SharedContext;

/// How long a connection may take to finish once the node has stopped serving.
const STOP_GRACE: Duration = Duration::from_secs(1);

/// Makes the machine of an AMQP connection to another site, or of an MQTT bridge. The flag is whether its TLS has a key of this broker.
pub type AmqpMachine = fn(&Dial, bool, Now, &mut Outbound) -> io::Result<Box<dyn Connection>>;

/// The attempts that are running.
type Attempts = Mutex<BTreeMap<OutgoingId, Running>>;

#[derive(Debug)]
struct Running {
    /// Dropping it ends the attempt.
    _hang_up: oneshot::Sender<()>,
    /// The attempt ends when the node stops serving clients.
    ends_with_clients: bool,
}

/// Carries out the node's requests for outgoing connections. They count against no limit of an acceptor.
///
/// *Invariant*: the node gets one `Input::OutgoingEnded` for each dial, after all other inputs of that connection.
#[derive(Debug)]
pub struct Outgoing {
    context: Arc<SharedContext>,
    options: Options,
    amqp: AmqpMachine,
    attempts: Arc<Attempts>,
}

impl Outgoing {
    pub fn new(context: &Arc<SharedContext>, options: Options, amqp: AmqpMachine) -> Self {
        Self {
            context: Arc::clone(context),
            options,
            amqp,
            attempts: Arc::default(),
        }
    }

    pub fn request(&self, request: Request) {
        match request {
            Request::Dial(dial) => self.dial(*dial),
            Request::HangUp(id) => drop(self.attempts.lock().remove(&id)),
        }
    }

    /// The node has stopped serving, and has told its connections so. Ends those that do not finish in time, except the
    /// ones of a scale-down.
    pub fn stop_serving(&self) {
        let attempts = Arc::clone(&self.attempts);
        // The node may serve again before the time is over, and make new connections.
        let running: BTreeSet<_> = attempts.lock().keys().copied().collect();
        tokio::spawn(async move {
            tokio::time::sleep(STOP_GRACE).await;
            let mut attempts = attempts.lock();
            attempts.retain(|id, it| !(it.ends_with_clients && running.contains(id)));
        });
    }

    fn dial(&self, dial: Dial) {
        let (hang_up, hung_up) = oneshot::channel();
        let running = Running {
            _hang_up: hang_up,
            ends_with_clients: !matches!(dial.task, Task::ScaleDown(_)),
        };
        let id = dial.id;
        self.attempts.lock().insert(id, running);
        let (context, options) = (Arc::clone(&self.context), self.options.clone());
        let (amqp, attempts) = (self.amqp, Arc::clone(&self.attempts));
        tokio::spawn(async move {
            attempt::run(context, dial, options, amqp, hung_up).await;
            attempts.lock().remove(&id);
        });
    }
}
