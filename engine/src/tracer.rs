// SPDX-License-Identifier: Apache-2.0
//! Records the steps of sampled messages as spans.
//!
//! Sampling follows from a message's `traceparent` alone, so it needs no stored state and survives paging, a failover or a
//! hop. OpenTelemetry's SDK is not used: it reads clocks and allocates for each attribute, which a turn must not.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::event::Refusal;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::properties::INGRESS_TIMESTAMP;
use hind_model::message::{BrokerValue, Message};
use hind_model::ordered::OrderedMap;
use hind_model::random::Random;
use hind_model::time::{Instant, Now};
use hind_model::trace::{
    Peer, Sampler, Settlement, Span, Step, TRACE_PARENT, TRACE_STATE, TraceContext, carried,
};

use crate::fate::{Counter, Fate};
use crate::journal::Position;
use crate::queue::Queue;
use crate::wall_time::WallTime;

/// The entries of [`Tracer::steps`], and of [`Tracer::storing`].
const REMEMBERED_MAX: usize = 65_536;
const UNSAMPLED_SLOTS: usize = 4096;
/// A longer `tracestate` or message id is left out of spans. W3C Trace Context §3.3.1.5 asks for this much.
const TEXT_MAX: usize = 512;
/// In [`Tracer::steps`], all queues of a message.
const ANY_QUEUE: QueueId = QueueId(0);

/// Makes the spans of sampled messages. Each is a child of the span that the message's `traceparent` names.
///
/// Whether a message is sampled follows from the message alone, so it is traced after paging, a restart, a failover or a hop to
/// another node. The tracer remembers only times; where one is missing, a span is shorter or left out.
#[derive(Debug)]
pub(crate) struct Tracer {
    sampler: Sampler,
    random: Random,
    /// Recent messages that are not sampled, by their ids modulo the length. It spares their later steps the search of the
    /// properties.
    unsampled: Box<[MessageId; UNSAMPLED_SLOTS]>,
    sending: Sending,
    /// The last step of each message on each queue. The oldest messages are forgotten first.
    steps: OrderedMap<(MessageId, QueueId), LastStep>,
    /// The spans that end when their position is durable. Until then, their `end` is their start.
    storing: VecDeque<(Position, Span)>,
    /// The spans of this turn, for the host to take.
    pub finished: Vec<Span>,
}

/// The send that is being handled.
#[derive(Clone, Copy, Debug, Default)]
enum Sending {
    #[default]
    None,
    Unsampled,
    /// With its id and number of queues so far.
    Sampled(MessageId, u64),
}

#[derive(Clone, Copy, Debug)]
enum LastStep {
    /// It has been waiting for a consumer since then.
    Ready(Instant),
    Delivered(Instant),
}

impl Tracer {
    pub fn new(sampler: Sampler, seed: u64) -> Self {
        Self {
            sampler,
            random: Random::new(seed),
            unsampled: Box::new([MessageId(0); UNSAMPLED_SLOTS]),
            sending: Sending::None,
            steps: OrderedMap::new(),
            storing: VecDeque::new(),
            finished: Vec::new(),
        }
    }

    /// Begins a send, and returns its span for [`Tracer::end_send`] if it is sampled. A message without a context may get one
    /// here, unless another broker has decided that already.
    #[inline]
    pub fn begin_send(
        &mut self,
        message: &mut Arc<Message>,
        is_from_client: bool,
        now: Now,
    ) -> Option<Box<Span>> {
        self.sending = Sending::Unsampled;
        let (context, is_root) = match carried(message, TRACE_PARENT) {
            Some(text) => (self.sampler.sample(text)?, false),
            None => {
                let started = self.sampler.start_trace(&mut self.random);
                (started.filter(|_| is_from_client)?, true)
            }
        };
        Some(self.begin_sampled_send(message, context, is_root, now))
    }

    #[cold]
    fn begin_sampled_send(
        &mut self,
        message: &mut Arc<Message>,
        context: TraceContext,
        is_root: bool,
        now: Now,
    ) -> Box<Span> {
        self.sending = Sending::Sampled(MessageId(0), 0);
        let step = Step::Accept {
            from: Peer::default(),
            body_size: message.body.len(),
            queues: None,
            refusal: None,
        };
        let mut span = self.span(context, message, None, step, now);
        if is_root {
            (span.id, span.parent) = (context.span, 0);
            let text = context.to_string();
            let parent = (TRACE_PARENT, Some(BrokerValue::Text(&text)));
            Arc::make_mut(message).set_broker_properties(&[parent]);
        }
        Box::new(span)
    }

    /// Ends a send that is not sampled.
    #[inline]
    pub fn skip_send(&mut self) {
        self.sending = Sending::None;
    }

    /// Ends a sampled send.
    pub fn end_send(
        &mut self,
        mut span: Span,
        peer: Peer,
        is_transacted: bool,
        error: Option<&Refusal>,
    ) {
        if let Sending::Sampled(id, count) = std::mem::take(&mut self.sending)
            && let Step::Accept {
                from,
                queues,
                refusal,
                ..
            } = &mut span.step
        {
            (span.message, *from) = (id, peer);
            *queues = (!is_transacted).then_some(count);
            *refusal = error.map(|error| {
                let text = error.to_string();
                text[..text.floor_char_boundary(TEXT_MAX)].into()
            });
            self.finished.push(span);
        }
    }

    /// Whether a routed message is sampled.
    #[inline]
    pub fn is_sampled(&mut self, message: &Message) -> bool {
        self.context(message).is_some()
    }

    #[inline]
    fn context(&mut self, message: &Message) -> Option<TraceContext> {
        let slot = &mut self.unsampled[message.id.0 as usize % UNSAMPLED_SLOTS];
        if *slot == message.id {
            return None;
        }
        let context = carried(message, TRACE_PARENT).and_then(|it| self.sampler.sample(it));
        if context.is_none() {
            *slot = message.id;
        }
        context
    }

    /// A message has been routed. `queues` gives their number and, if it is stored, its position and whether it is paged.
    #[inline]
    pub fn routed(
        &mut self,
        message: &Message,
        queues: impl FnOnce() -> (usize, Option<(Position, bool)>),
        now: Now,
    ) {
        if matches!(self.sending, Sending::Unsampled) {
            self.unsampled[message.id.0 as usize % UNSAMPLED_SLOTS] = message.id;
        } else if let Some(context) = self.context(message) {
            self.routed_sampled(context, message, queues(), now);
        }
    }

    #[cold]
    fn routed_sampled(
        &mut self,
        context: TraceContext,
        message: &Message,
        (queues, stored): (usize, Option<(Position, bool)>),
        now: Now,
    ) {
        if let Sending::Sampled(id, count) = &mut self.sending {
            *count += queues as u64;
            if id.0 == 0 {
                *id = message.id;
            }
        }
        if queues == 0 {
            return;
        }
        self.remember((message.id, ANY_QUEUE), LastStep::Ready(now.monotonic));
        if let Some((position, is_paged)) = stored.filter(|_| self.storing.len() < REMEMBERED_MAX) {
            let span = self.span(context, message, None, Step::Store { is_paged }, now);
            let place = self.storing.partition_point(|(it, _)| *it <= position);
            self.storing.insert(place, (position, span));
        }
    }

    /// The journal is durable up to `position`.
    pub fn durable(&mut self, position: Position, now: Now) {
        while let Some((_, mut span)) = self.storing.pop_front_if(|(it, _)| *it <= position) {
            (span.duration, span.end) = (now.monotonic.since(span.end), now.monotonic);
            if let Some(step) = self.steps.get_mut(&(span.message, ANY_QUEUE)) {
                *step = LastStep::Ready(now.monotonic);
            }
            self.finished.push(span);
        }
    }

    /// A consumer gets a message that has been delivered `attempts` times before.
    #[inline]
    pub fn delivered(
        &mut self,
        queue: &Queue,
        message: &Message,
        attempts: u32,
        to: impl FnOnce() -> Peer,
        now: Now,
    ) {
        if let Some(context) = self.context(message) {
            let (to, attempt) = (to(), attempts.saturating_add(1));
            self.delivered_sampled(context, queue, message, Step::Deliver { to, attempt }, now);
        }
    }

    #[cold]
    fn delivered_sampled(
        &mut self,
        context: TraceContext,
        queue: &Queue,
        message: &Message,
        step: Step,
        now: Now,
    ) {
        let span = self.span(context, message, Some(queue), step, now);
        let last = self.remember((message.id, queue.id()), LastStep::Delivered(now.monotonic));
        let waited = match last.or_else(|| self.steps.get(&(message.id, ANY_QUEUE)).copied()) {
            Some(LastStep::Ready(since)) => Some(now.monotonic.since(since)),
            Some(LastStep::Delivered(_)) => None,
            None => age(message, now),
        };
        if let Some(duration) = waited {
            self.finished.push(Span {
                id: self.random.number().max(1),
                step: Step::Wait,
                duration,
                ..span.clone()
            });
        }
        self.finished.push(span);
    }

    /// A message is about to leave its queue for good.
    #[inline]
    pub fn departed(&mut self, queue: &Queue, id: MessageId, fate: Fate, now: Now) {
        if self.unsampled[id.0 as usize % UNSAMPLED_SLOTS] != id {
            let step = match (fate, fate.counter()) {
                (Fate::DeadLettered(reason), _) if !queue.is_stream() => Step::DeadLetter {
                    reason: reason.word(),
                },
                (_, Counter::Acknowledged) => Step::Settle(Settlement::Accepted),
                (_, Counter::Expired) => Step::Expire,
                (_, Counter::Killed) => Step::Remove { is_replaced: false },
                (_, Counter::Replaced) => Step::Remove { is_replaced: true },
            };
            self.ended(queue, id, step, false, now);
        }
    }

    /// A delivered message returns to its queue.
    pub fn returned(&mut self, queue: &Queue, id: MessageId, outcome: Settlement, now: Now) {
        self.ended(queue, id, Step::Settle(outcome), true, now);
    }

    fn ended(&mut self, queue: &Queue, id: MessageId, step: Step, returns: bool, now: Now) {
        let Some(message) = queue.entry(id).map(|entry| &*entry.message) else {
            return;
        };
        let Some(context) = self.context(message) else {
            return;
        };
        let last = match returns {
            true => self.remember((id, queue.id()), LastStep::Ready(now.monotonic)),
            false => self.steps.remove(&(id, queue.id())),
        };
        let mut span = self.span(context, message, Some(queue), step, now);
        if let Some(LastStep::Delivered(since)) = last {
            span.duration = now.monotonic.since(since);
        }
        self.finished.push(span);
    }

    /// Records a step, and returns the one before.
    fn remember(&mut self, key: (MessageId, QueueId), step: LastStep) -> Option<LastStep> {
        // Making room first keeps the step of an old message, which would be the first to go.
        if self.steps.len() >= REMEMBERED_MAX && !self.steps.contains_key(&key) {
            self.steps.pop_first();
        }
        self.steps.insert(key, step)
    }

    /// A span that begins and ends now.
    fn span(
        &mut self,
        context: TraceContext,
        message: &Message,
        queue: Option<&Queue>,
        step: Step,
        now: Now,
    ) -> Span {
        let is_short = |text: &str| text.len() <= TEXT_MAX;
        let state = carried(message, TRACE_STATE).and_then(|it| str::from_utf8(it).ok());
        let is_printable = |text: &str| text.bytes().all(|it| matches!(it, b' '..=b'~'));
        Span {
            trace: context.trace,
            id: self.random.number().max(1),
            parent: context.span,
            state: state
                .filter(|it| is_short(it) && is_printable(it))
                .map(Arc::from),
            step,
            end: now.monotonic,
            duration: Duration::ZERO,
            address: Arc::clone(&message.address),
            queue: queue.map(|it| Arc::clone(it.name())),
            message: message.id,
            user_id: message.user_id.clone().filter(|it| is_short(it)),
        }
    }
}

/// How long ago a message arrived, by its ingress timestamp or else by its producer's.
fn age(message: &Message, now: Now) -> Option<Duration> {
    let arrival = message.properties.get(INGRESS_TIMESTAMP);
    let arrival = arrival.and_then(|it| u64::try_from(it.as_integer()?).ok());
    let since = arrival.or((message.timestamp > 0).then_some(message.timestamp))?;
    WallTime::of(now)
        .stamp()
        .checked_sub(since)
        .map(Duration::from_millis)
}
