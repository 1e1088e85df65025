// SPDX-License-Identifier: Apache-2.0
//! The producers of a load: for each connection, one thread that sends and one that receives responses.

use super::clock::Clock;
use super::first_failure::FirstFailure;
use super::pending::{Expected, Pending};
use super::statistics::Latencies;
use super::{Arguments, SendArguments};
use crate::client::connect::Broker;
use crate::client::{Destination, Error, Ids, Mode, OutgoingMessage, Responses, Sending};
use crate::failure::Failure;
use bytes::Bytes;
use hind_core::codec::{HeadBuilder, PropertiesBuilder, Value, message_kind};
use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// What "any number" of messages on their way means.
const PENDING_MAX: usize = 1 << 20;
/// A pause shorter than this, in µs, is none: sleeping takes longer.
const PAUSE_MIN: i64 = 20;

/// What all producers of a load share.
#[derive(Debug)]
pub struct Load {
    pub clock: Clock,
    /// No more is to be sent.
    pub stop: AtomicBool,
    pub sent: AtomicU64,
    /// How often a producer had to wait for an answer before it could send.
    pub blocked: AtomicU64,
    pub completed: AtomicU64,
    /// From the moment a message was due until it was sent; only with a rate.
    pub delays: Option<Latencies>,
    /// From sending to the broker's answer.
    pub answers: Latencies,
    /// What may still be sent; `None`: any number.
    left: Option<AtomicU64>,
    failure: FirstFailure,
}

/// What one thread sends.
struct Sender {
    load: Arc<Load>,
    sending: Sending,
    pending: Arc<Pending>,
    destinations: Vec<Arc<Destination>>,
    send: SendArguments,
    commit_interval: u64,
    /// Between two messages of this thread, in µs.
    period: Option<f64>,
    body: Bytes,
    ids: Ids,
}

impl Load {
    pub fn new(arguments: &Arguments, send: &SendArguments, clock: Clock) -> Self {
        let left = (arguments.message_count > 0).then(|| AtomicU64::new(arguments.message_count));
        Self {
            clock,
            stop: AtomicBool::new(false),
            sent: AtomicU64::new(0),
            blocked: AtomicU64::new(0),
            completed: AtomicU64::new(0),
            delays: send.rate.map(|_| Latencies::default()),
            answers: Latencies::default(),
            left,
            failure: FirstFailure::default(),
        }
    }

    /// Connects all producers and lets them go.
    ///
    /// # Errors
    /// One of them cannot connect, or has nowhere to send to.
    pub fn start(
        self: &Arc<Self>,
        broker: &mut Broker,
        arguments: &Arguments,
        send: &SendArguments,
        destinations: &[Destination],
    ) -> Result<Vec<JoinHandle<()>>, Failure> {
        let producers: Vec<&Destination> = destinations
            .iter()
            .flat_map(|destination| std::iter::repeat_n(destination, send.producers))
            .collect();
        let connections = if send.shared_connections {
            send.threads.clamp(1, producers.len())
        } else {
            producers.len()
        };
        let mode = if arguments.commit_interval > 0 {
            Mode::Transacted
        } else {
            Mode::AutoCommit
        };
        let mut senders = Vec::new();
        for (number, mut session) in broker.open_all(mode, connections)?.into_iter().enumerate() {
            let mut own = Vec::new();
            for destination in producers.iter().skip(number).step_by(connections) {
                own.push(Arc::new(Destination {
                    name: destination.prepare(&mut session)?,
                    topic: destination.topic,
                }));
            }
            let share = own.len() as f64 / producers.len() as f64;
            let pending = match send.max_pending {
                0 => PENDING_MAX,
                max => max * own.len(),
            };
            let (sending, answers) = session.split()?;
            let pending = Arc::new(Pending::new(pending));
            let sender = Sender {
                load: Arc::clone(self),
                sending,
                pending: Arc::clone(&pending),
                destinations: own,
                send: send.clone(),
                commit_interval: arguments.commit_interval,
                period: send.rate.map(|rate| 1e6 / (rate as f64 * share)),
                body: vec![b'.'; send.message_size].into(),
                ids: Ids::new(),
            };
            senders.push((sender, answers, pending));
        }
        // Start all threads together, after every producer has connected.
        let threads = senders.into_iter().flat_map(|(sender, answers, pending)| {
            let load = Arc::clone(self);
            [
                std::thread::spawn(move || load.receive_responses(answers, &pending)),
                std::thread::spawn(move || sender.run()),
            ]
        });
        Ok(threads.collect())
    }

    /// The first thing that went wrong.
    pub fn failure(&self) -> Option<Error> {
        self.failure.get()
    }

    fn fail(&self, error: Error) {
        self.failure.note(error);
        self.stop.store(true, Ordering::Relaxed);
    }

    fn receive_responses(&self, mut answers: Responses, pending: &Pending) {
        loop {
            let answer = answers.next();
            let now = self.clock.now();
            if let Err(error) = answer {
                self.fail(error);
                break;
            }
            match pending.pop() {
                Some(Expected::Message(sent)) => {
                    self.answers.record(now - sent);
                    self.completed.fetch_add(1, Ordering::Relaxed);
                }
                Some(Expected::Commit) => {}
                Some(Expected::Close) | None => break,
            }
        }
        pending.end();
    }

    /// Whether one more message may be sent.
    fn take_one(&self) -> bool {
        if self.stop.load(Ordering::Relaxed) {
            return false;
        }
        let Some(left) = &self.left else {
            return true;
        };
        let one_less = |left: u64| left.checked_sub(1);
        left.try_update(Ordering::Relaxed, Ordering::Relaxed, one_less)
            .is_ok()
    }
}

impl Sender {
    fn run(mut self) {
        if let Err(error) = self.send_all() {
            self.load.fail(error);
        }
    }

    fn send_all(&mut self) -> Result<(), Error> {
        let start = self.load.clock.now();
        let mut number: u64 = 0;
        while self.load.take_one() {
            let due = self
                .period
                .map(|period| start + (number as f64 * period) as i64);
            if let Some(due) = due {
                self.pause_until(due)?;
            }
            let Some(now) = self.reserve_send(due)? else {
                return Ok(());
            };
            let destination =
                Arc::clone(&self.destinations[number as usize % self.destinations.len()]);
            let message = self.message(&destination, now);
            self.sending.send(&destination.name, message)?;
            self.load.sent.fetch_add(1, Ordering::Relaxed);
            number += 1;
            if self.commit_interval > 0 && number.is_multiple_of(self.commit_interval) {
                self.commit()?;
            }
        }
        if self.commit_interval > 0 && !number.is_multiple_of(self.commit_interval) {
            self.commit()?;
        }
        self.expect(|| Expected::Close)?;
        self.sending.close()
    }

    fn pause_until(&mut self, due: i64) -> Result<(), Error> {
        let early = due - self.load.clock.now();
        if early < PAUSE_MIN {
            return Ok(());
        }
        self.sending.flush()?;
        std::thread::sleep(Duration::from_micros(early.unsigned_abs()));
        Ok(())
    }

    /// Waits until one more message may be on its way, and notes when it leaves; that time, in µs. `None`: there will be
    /// no answer to it.
    fn reserve_send(&mut self, due: Option<i64>) -> Result<Option<i64>, Error> {
        if self.pending.is_full() {
            self.load.blocked.fetch_add(1, Ordering::Relaxed);
        }
        let clock = self.load.clock;
        let mut now = 0;
        let is_open = self.expect(|| {
            now = clock.now();
            Expected::Message(now)
        })?;
        if let (Some(due), Some(delays)) = (due, &self.load.delays) {
            delays.record(now - due);
        }
        Ok(is_open.then_some(now))
    }

    /// Notes what the next answer is to. What is waited for has to be sent first.
    fn expect(&mut self, expected: impl FnOnce() -> Expected) -> Result<bool, Error> {
        if self.pending.is_full() {
            self.sending.flush()?;
        }
        Ok(self.pending.push(expected))
    }

    fn commit(&mut self) -> Result<(), Error> {
        self.expect(|| Expected::Commit)?;
        self.sending.commit()?;
        self.sending.flush()
    }

    fn message(&mut self, destination: &Destination, now: i64) -> OutgoingMessage {
        let mut properties = PropertiesBuilder::default();
        properties.push("time", &Value::Long(now));
        if let Some(group) = &self.send.group {
            properties.push("_AMQ_GROUP_ID", &Value::Text(group));
        }
        let routing_type = Value::Byte(destination.routing_type());
        properties.push("_AMQ_ROUTING_TYPE", &routing_type);
        let millis = now / 1000;
        let head = HeadBuilder {
            id: 0,
            address: Some(Cow::Borrowed(&destination.name)),
            user_id: self.send.enable_msg_id.then(|| self.ids.next()),
            kind: message_kind::BYTES,
            durable: self.send.persistent,
            expiration: if self.send.ttl > 0 {
                millis + self.send.ttl
            } else {
                0
            },
            timestamp: if self.send.enable_timestamp {
                millis
            } else {
                0
            },
            priority: 4,
            properties,
        };
        OutgoingMessage {
            head: head.finish(),
            body: self.body.clone(),
        }
    }
}
