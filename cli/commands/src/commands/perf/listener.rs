// SPDX-License-Identifier: Apache-2.0
//! Consumers of a load: a thread for each connection.

use super::ReceiveArguments;
use super::clock::Clock;
use super::first_failure::FirstFailure;
use super::statistics::Latencies;
use crate::client::connect::Broker;
use crate::client::{Consumer, ConsumerOptions, Destination, Error, Mode, Session, Subscription};
use crate::failure::Failure;
use hind_core::codec::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How often a thread checks whether to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What all consumers share.
#[derive(Debug)]
pub struct Listener {
    clock: Clock,
    /// No more is to be received.
    pub stop: AtomicBool,
    pub received: AtomicU64,
    /// From sending to receiving.
    pub transfers: Latencies,
    failure: FirstFailure,
}

/// One consumer that is to be made.
struct Wanted<'a> {
    destination: &'a Destination,
    subscription: Subscription,
}

impl Listener {
    pub fn new(clock: Clock) -> Self {
        Self {
            clock,
            stop: AtomicBool::new(false),
            received: AtomicU64::new(0),
            transfers: Latencies::default(),
            failure: FirstFailure::default(),
        }
    }

    /// Connects all consumers and lets them listen. `connections`: how many they share; 0: each has its own.
    ///
    /// # Errors
    /// One of them cannot connect or subscribe.
    pub fn start(
        self: &Arc<Self>,
        broker: &mut Broker,
        receive: &ReceiveArguments,
        destinations: &[Destination],
        connections: usize,
    ) -> Result<Vec<JoinHandle<()>>, Failure> {
        let wanted = wanted(receive, destinations);
        let connections = match connections {
            0 => wanted.len(),
            some => some.min(wanted.len()),
        };
        let client_id = broker.client_id.clone();
        let mut ready = Vec::new();
        let sessions = broker.open_all(Mode::AutoCommit, connections)?;
        for (number, mut session) in sessions.into_iter().enumerate() {
            let mut consumers = Vec::new();
            let mut durable_queues = Vec::new();
            for consumer in wanted.iter().skip(number).step_by(connections) {
                let queue = consumer.destination.subscribe(
                    &mut session,
                    &consumer.subscription,
                    client_id.as_deref(),
                    None,
                )?;
                if receive.durable {
                    durable_queues.push(queue.clone());
                }
                let options = ConsumerOptions {
                    queue,
                    filter: None,
                    browse: false,
                };
                consumers.push(Consumer::open(&mut session, options)?);
            }
            session.start()?;
            session.flush()?;
            ready.push((session, consumers, durable_queues));
        }
        let threads = ready
            .into_iter()
            .map(|(session, consumers, subscriptions)| {
                let listener = Arc::clone(self);
                let one_by_one = receive.tx;
                std::thread::spawn(move || {
                    if let Err(error) =
                        listener.listen(session, consumers, &subscriptions, one_by_one)
                    {
                        listener.fail(error);
                    }
                })
            });
        Ok(threads.collect())
    }

    /// The first thing that went wrong.
    pub fn failure(&self) -> Option<Error> {
        self.failure.get()
    }

    fn fail(&self, error: Error) {
        self.failure.note(error);
    }

    fn listen(
        &self,
        mut session: Session,
        mut consumers: Vec<Consumer>,
        subscriptions: &[String],
        one_by_one: bool,
    ) -> Result<(), Error> {
        while !self.stop.load(Ordering::Relaxed) {
            session.wait(Some(Instant::now() + POLL_INTERVAL))?;
            for consumer in &mut consumers {
                while let Some(delivery) = consumer.take(&mut session)? {
                    let now = self.clock.now();
                    if let Some(Value::Long(sent)) = delivery.head.properties().get("time") {
                        self.transfers.record(now - sent);
                    }
                    self.received.fetch_add(1, Ordering::Relaxed);
                    consumer.acknowledge(&mut session, &delivery);
                    if one_by_one {
                        session.flush()?;
                    }
                }
            }
        }
        for consumer in consumers {
            consumer.close(&mut session)?;
        }
        for queue in subscriptions {
            Destination::unsubscribe(&mut session, queue)?;
        }
        session.close()
    }
}

/// One consumer for each place; subscriptions are named as the `artemis` command names them.
fn wanted<'a>(receive: &ReceiveArguments, destinations: &'a [Destination]) -> Vec<Wanted<'a>> {
    let mut wanted = Vec::new();
    for destination in destinations {
        for shared in 0..receive.shared.max(1) {
            for consumer in 0..receive.consumers {
                let name = |number: usize| format!("{}{number}", destination.name);
                let subscription = match (receive.shared > 0, receive.durable) {
                    (true, true) => Subscription::SharedDurable(name(shared)),
                    (true, false) => Subscription::Shared(name(shared)),
                    (false, true) => Subscription::Durable(name(consumer)),
                    (false, false) => Subscription::Plain,
                };
                wanted.push(Wanted {
                    destination,
                    subscription,
                });
            }
        }
    }
    wanted
}
