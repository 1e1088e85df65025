// SPDX-License-Identifier: Apache-2.0
//! The export thread: takes batches of spans, and posts them until the receiver has them or the attempts are used up.

use std::sync::{Arc, Weak, mpsc};
use std::time::{Duration, Instant, SystemTime};

use hind_config::Settings;
use hind_config::traces::TraceExport;
use hind_connections::connection::SharedContext;
use hind_logging::catalogue::traces;
use hind_logging::line::{self, Line};
use hind_logging::quota::Quota;
use hind_system::clock::Clock;
use hind_system::entropy;

use crate::otlp;
use crate::receiver::{Failure, Receiver};
use crate::span_queue::SpanQueue;

/// The pauses before the further attempts to post a batch, unless the receiver names one.
const PAUSES: [Duration; 3] = [
    Duration::from_secs(1),
    Duration::from_secs(2),
    Duration::from_secs(4),
];
/// How long a broker that stops waits for its last spans to be exported.
const STOP_WAIT: Duration = Duration::from_secs(1);

/// The running export of one broker's spans. Dropping it exports what is left.
#[derive(Debug)]
pub struct Exporter {
    queue: Arc<SpanQueue>,
    /// Disconnects when the thread ends.
    ended: parking_lot::Mutex<mpsc::Receiver<()>>,
}

impl Exporter {
    /// Reads the certificates as a start does, and sends nothing.
    ///
    /// # Errors
    /// Why the export would not start.
    pub fn check(options: &TraceExport) -> Result<(), String> {
        Receiver::new(options).map(drop)
    }

    /// Starts to trace the messages of a broker that has had no input yet, if the settings ask for it. A failure is logged.
    pub fn start(settings: &Settings, context: &Arc<SharedContext>) -> Option<Self> {
        let options = settings.trace_export.as_ref()?;
        let url = options.shown_url();
        let started = Self::try_start(options, &settings.name, context);
        match &started {
            Ok(_) => Line::server_info(format!("Exporting traces to {url}")).log(),
            Err(cause) => traces::NOT_STARTED.log(format!(
                "Cannot export traces to {url}: {cause}. The broker serves without tracing; correct the OTEL_* variables."
            )),
        }
        started.ok()
    }

    fn try_start(
        options: &TraceExport,
        name: &str,
        context: &Arc<SharedContext>,
    ) -> Result<Self, String> {
        let seed = entropy::seed().map_err(|error| format!("no random bytes: {error}"))?;
        let queue = Arc::new(SpanQueue::new(options.queue_size, options.batch_size));
        let export = Export {
            receiver: Receiver::new(options)?,
            options: options.clone(),
            broker: name.to_owned(),
            queue: Arc::clone(&queue),
            clock: context.clock,
            context: Arc::downgrade(context),
            quota: Quota::default(),
        };
        let ((running, ended), label) = (mpsc::channel(), line::thread_label());
        let thread = std::thread::Builder::new().name("hind-tracing".to_owned());
        let spawned = thread.spawn(move || {
            line::label_thread(label);
            export.run();
            drop(running);
        });
        spawned.map_err(|error| format!("no thread: {error}"))?;
        let sink = Arc::clone(&queue);
        let put = Box::new(move |spans: &mut _| sink.put(spans));
        context.turn.start_tracing(options.sampler, seed, put);
        let ended = ended.into();
        Ok(Self { queue, ended })
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        self.queue.close();
        // After the wait, the thread ends by itself with its first failure.
        let _ = self.ended.get_mut().recv_timeout(STOP_WAIT);
    }
}

/// Up to a quarter of `pause`, so that the brokers of one receiver do not all try again at once.
fn jitter(pause: Duration) -> Duration {
    let [random] = entropy::bytes().unwrap_or_default();
    pause * u32::from(random) / 1024
}

struct Export {
    receiver: Receiver,
    options: TraceExport,
    broker: String,
    queue: Arc<SpanQueue>,
    clock: Clock,
    context: Weak<SharedContext>,
    quota: Quota,
}

impl Export {
    fn run(&self) {
        let (mut batch, mut request, mut origin) = (Vec::new(), Vec::new(), 0);
        let (mut resource, mut lost, mut reported_drops) = (None, 0, 0);
        while self.queue.take(self.options.delay, &mut batch) {
            // The node has its id before it takes a message.
            let resource = resource.get_or_insert_with(|| self.resource());
            request.clear();
            origin = self.origin(origin);
            otlp::request(resource, &batch, origin, &mut request);
            let count = batch.drain(..).count();
            if let Err(failure) = self.post(&request) {
                lost += failure
                    .rejected
                    .map_or(count, |it| it.min(count as u64) as usize);
                self.log_failure(&failure, lost);
                if !self.queue.pause_until(Instant::now()) {
                    return;
                }
            }
            let dropped = self.queue.dropped();
            if dropped > reported_drops && self.quota.admits("", "dropped", 1).is_some() {
                reported_drops = dropped;
                traces::SPANS_DROPPED.log(format!(
                    "The queue of {} spans for {} was full; {dropped} spans have been dropped so far. Messages are not affected. \
                     Sample fewer messages, or raise OTEL_BSP_MAX_QUEUE_SIZE.",
                    self.options.queue_size,
                    self.options.shown_url()
                ));
            }
        }
    }

    fn post(&self, request: &[u8]) -> Result<(), Failure> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let Err(failure) = self.receiver.post(request) else {
                return Ok(());
            };
            let pause = pauses.next().filter(|_| failure.is_temporary);
            let pause = pause.map(|own| failure.retry_after.unwrap_or(own) + jitter(own));
            if !pause.is_some_and(|it| self.queue.pause_until(Instant::now() + it)) {
                return Err(failure);
            }
        }
    }

    fn log_failure(&self, failure: &Failure, lost: usize) {
        if self.quota.admits("", "failed", 1).is_some() {
            traces::EXPORT_FAILED.log(format!(
                "Cannot export spans to {}: {}. {lost} spans have been lost so far; messages are not affected. Check the receiver.",
                self.options.shown_url(),
                failure.cause
            ));
        }
    }

    /// The start of the monotonic clock in ns since 1970. It follows the wall clock only in steps of a millisecond or more, so
    /// that the spans of one message keep their order across requests.
    fn origin(&self, last: u64) -> u64 {
        let wall = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let wall = u64::try_from(wall.as_nanos()).unwrap_or(u64::MAX);
        let origin = wall.saturating_sub(self.clock.monotonic().as_nanos());
        if origin.abs_diff(last) < 1_000_000 {
            last
        } else {
            origin
        }
    }

    /// The configured attributes, and Hind's own for the names that those lack.
    fn resource(&self) -> Vec<(String, String)> {
        let context = self.context.upgrade();
        let node = context.as_ref().and_then(|it| it.node_id.get());
        let own = [
            ("service.name", Some("hind")),
            ("service.version", Some(env!("CARGO_PKG_VERSION"))),
            ("service.instance.id", node.map(AsRef::as_ref)),
            ("hind.broker.name", Some(&self.broker)),
        ];
        let own = own
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())));
        let mut resource = Vec::from_iter(self.options.resource.iter().cloned().chain(own));
        resource.sort_by(|a, b| a.0.cmp(&b.0));
        resource.dedup_by(|later, first| later.0 == first.0);
        resource
    }
}
