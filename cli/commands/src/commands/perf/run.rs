// SPDX-License-Identifier: Apache-2.0
//! Runs a measurement, from the arguments to the summary.

use super::clock::Clock;
use super::listener::Listener;
use super::load::Load;
use super::statistics::Statistics;
use super::{Arguments, ClientArguments, ConsumerArguments, ProducerArguments, ReceiveArguments};
use crate::client::connect::{Broker, Protocol};
use crate::client::{BrokerUrl, Destination, Error};
use crate::failure::{Failure, Outcome};
use crate::interruption;
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);
/// How soon the end of a run is noticed.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Messages count as lost when none arrives for this long.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);
/// Credit of the producers, in bytes, at least: it is asked for ahead, and is not what is to be measured.
const PRODUCER_WINDOW_MIN: i32 = 1 << 20;

/// A measurement under way.
struct Run<'a> {
    arguments: &'a Arguments,
    statistics: Statistics,
    start: Instant,
    bar: ProgressBar,
}

pub fn producer(arguments: &ProducerArguments) -> Outcome {
    let common = &arguments.common;
    let mut broker = sending_broker(common)?;
    let destinations = common.destinations(false);
    interruption::catch()?;
    let load = Arc::new(Load::new(common, &arguments.send, Clock::start()));
    let threads = load.start(&mut broker, common, &arguments.send, &destinations)?;
    let mut run = Run::new(common, Some(&load), None)?;
    run.watch(|| !all_finished(&threads), common.duration())?;
    load.stop.store(true, Ordering::Relaxed);
    join(threads);
    run.end(load.failure())
}

pub fn consumer(arguments: &ConsumerArguments) -> Outcome {
    let common = &arguments.common;
    let mut broker = common.connect.broker(false)?;
    let destinations = common.destinations(arguments.receive.durable);
    arguments
        .receive
        .check(broker.client_id.as_ref(), &destinations)?;
    interruption::catch()?;
    let listener = Arc::new(Listener::new(Clock::start()));
    let threads = listener.start(
        &mut broker,
        &arguments.receive,
        &destinations,
        arguments.num_connections,
    )?;
    let mut run = Run::new(common, None, Some(&listener))?;
    let wanted = match common.message_count {
        0 => u64::MAX,
        count => count,
    };
    let keep_running =
        || !all_finished(&threads) && listener.received.load(Ordering::Relaxed) < wanted;
    run.watch(keep_running, common.duration())?;
    listener.stop.store(true, Ordering::Relaxed);
    join(threads);
    run.end(listener.failure())
}

pub fn client(arguments: &ClientArguments) -> Outcome {
    let common = &arguments.common;
    if arguments
        .consumer_protocol
        .is_some_and(|protocol| protocol != Protocol::Core)
    {
        return Err(Failure::new(
            "--consumer-protocol: only CORE is supported by this command yet",
        ));
    }
    let mut broker = sending_broker(common)?;
    let destinations = common.destinations(arguments.receive.durable);
    arguments
        .receive
        .check(broker.client_id.as_ref(), &destinations)?;
    let mut consumers = broker.clone();
    if let Some(url) = &arguments.consumer_url {
        consumers.url = BrokerUrl::parse(url)?;
    }
    // The consumers have the client ID: the subscriptions are theirs.
    broker.client_id = None;
    interruption::catch()?;
    let clock = Clock::start();
    let listener = Arc::new(Listener::new(clock));
    let listening = listener.start(
        &mut consumers,
        &arguments.receive,
        &destinations,
        arguments.consumer_connections,
    )?;
    let load = Arc::new(Load::new(common, &arguments.send, clock));
    let sending = load.start(&mut broker, common, &arguments.send, &destinations)?;
    let mut run = Run::new(common, Some(&load), Some(&listener))?;
    run.watch(
        || !all_finished(&sending) && !any_finished(&listening),
        common.duration(),
    )?;
    load.stop.store(true, Ordering::Relaxed);
    join(sending);
    let mut failure = load.failure();
    if failure.is_none() {
        let expected =
            load.completed.load(Ordering::Relaxed) * copies(&arguments.receive, &destinations);
        failure = run.receive_the_rest(&listener, &listening, expected)?;
    }
    listener.stop.store(true, Ordering::Relaxed);
    join(listening);
    run.end(failure.or_else(|| listener.failure()))
}

/// How often each message is received.
fn copies(receive: &ReceiveArguments, destinations: &[Destination]) -> u64 {
    let of = |destination: &Destination| match (destination.topic, receive.shared) {
        (false, _) => 1,
        (true, 0) => receive.consumers,
        (true, shared) => shared,
    };
    destinations.iter().map(of).min().unwrap_or(1) as u64
}

fn sending_broker(arguments: &Arguments) -> Result<Broker, Failure> {
    let mut broker = arguments.connect.broker(false)?;
    if broker.url.producer_window >= 0 {
        broker.url.producer_window = broker.url.producer_window.max(PRODUCER_WINDOW_MIN);
    }
    Ok(broker)
}

fn all_finished(threads: &[JoinHandle<()>]) -> bool {
    threads.iter().all(JoinHandle::is_finished)
}

fn any_finished(threads: &[JoinHandle<()>]) -> bool {
    threads.iter().any(JoinHandle::is_finished)
}

fn join(threads: Vec<JoinHandle<()>>) {
    for thread in threads {
        // What went wrong in it has been noted.
        let _ = thread.join();
    }
}

impl<'a> Run<'a> {
    fn new(
        arguments: &'a Arguments,
        load: Option<&Arc<Load>>,
        listener: Option<&Arc<Listener>>,
    ) -> Result<Self, Failure> {
        let statistics = Statistics::new(
            load.cloned(),
            listener.cloned(),
            arguments.json.as_deref(),
            arguments.hdr.as_deref(),
        )?;
        // Hidden when silent, or when the run has no known end.
        let bar = match (arguments.duration, arguments.message_count) {
            _ if arguments.connect.silent => ProgressBar::hidden(),
            (0, 0) => ProgressBar::hidden(),
            (0, count) => ProgressBar::new(count),
            (seconds, _) => ProgressBar::new(seconds),
        };
        let style = ProgressStyle::with_template("[{elapsed_precise}] {wide_bar} {percent:>3}%")
            .map_err(|error| Failure::new(error.to_string()))?;
        Ok(Self {
            arguments,
            statistics,
            start: Instant::now(),
            bar: bar.with_style(style),
        })
    }

    fn is_warming_up(&self) -> bool {
        self.start.elapsed().as_secs() < self.arguments.warmup
    }

    /// Shows every second what happens, until it is over.
    fn watch(&mut self, keep_running: impl Fn() -> bool, duration: Option<Duration>) -> Outcome {
        let interrupted = interruption::count();
        let mut next = Instant::now() + SECOND;
        let is_late = |start: Instant| duration.is_some_and(|duration| start.elapsed() >= duration);
        while keep_running() && !is_late(self.start) && interruption::count() == interrupted {
            if Instant::now() < next {
                std::thread::sleep(POLL_INTERVAL);
                continue;
            }
            next += SECOND;
            self.show()?;
        }
        Ok(())
    }

    fn show(&mut self) -> Outcome {
        let warming_up = self.is_warming_up();
        self.statistics.sample(warming_up)?;
        let table = self
            .statistics
            .second(warming_up, self.arguments.show_latency)?;
        if !self.arguments.connect.silent {
            self.bar
                .suspend(|| crate::terminal::lines(format_args!("{table}")));
        }
        let done = match self.arguments.duration {
            0 => self.statistics.messages(),
            _ => self.start.elapsed().as_secs(),
        };
        self.bar.set_position(done);
        Ok(())
    }

    /// Waits for what was sent and not received yet.
    fn receive_the_rest(
        &mut self,
        listener: &Listener,
        threads: &[JoinHandle<()>],
        expected: u64,
    ) -> Result<Option<Error>, Failure> {
        let mut last = (0, Instant::now());
        let progress = std::cell::RefCell::new(&mut last);
        let keep_running = || {
            let received = listener.received.load(Ordering::Relaxed);
            let mut last = progress.borrow_mut();
            if received != last.0 {
                **last = (received, Instant::now());
            }
            received < expected && !any_finished(threads) && last.1.elapsed() < RECEIVE_TIMEOUT
        };
        self.watch(keep_running, None)?;
        let received = listener.received.load(Ordering::Relaxed);
        let missing = expected.saturating_sub(received);
        let interrupted = interruption::count() > 1;
        Ok(
            (missing > 0 && !interrupted && listener.failure().is_none())
                .then(|| Error::Lost(format!("{missing} messages were sent but not received"))),
        )
    }

    fn end(mut self, failure: Option<Error>) -> Outcome {
        self.bar.finish_and_clear();
        let warming_up = self.is_warming_up();
        self.statistics.sample(warming_up)?;
        let summary = self.statistics.summary(failure.is_some())?;
        if !self.arguments.connect.silent {
            crate::terminal::lines(format_args!("{summary}"));
        }
        failure.map_or(Ok(()), |failure| Err(failure.into()))
    }
}
