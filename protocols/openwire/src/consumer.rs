// SPDX-License-Identifier: Apache-2.0
//! Opens and closes consumers and browsers.

mod prefetch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::advisory;
use hind_model::command::{Command, ConsumerCommand, Outcome, ResourceCommand};
use hind_model::event::{Answer, Refusal};
use hind_model::history::stream;
use hind_model::id::ConsumerId;
use hind_model::time::{Instant, Now};

use crate::attempts::{Attempt, LastDelivered};
use crate::codec::{self, ConsumerInfo, Destination, DestinationKind, Header, Throwable};
use crate::consumer::prefetch::{Browse, Pull};
use crate::context::Context;
use crate::dispatched::{Dispatched, Omissions, SEQUENCE_STEP};
use crate::refusal::{ILLEGAL_STATE, throwable};
use crate::requests::{Purpose, Request};
use crate::session::{ROOT, Sessions};
use crate::source::{self, Source};

/// The most consumers of one connection, counting each part of a composite destination.
const CONSUMERS_MAX: usize = 100_000;
/// The longest connection id in the id of a consumer, in bytes.
const CONNECTION_ID_MAX: usize = 1024;

/// The engine consumer for one part of a destination.
#[derive(Debug)]
pub(crate) struct Part {
    pub id: ConsumerId,
    pub destination: Destination,
    pub address: Arc<str>,
    /// Present for a browser.
    pub browse: Option<Browse>,
    /// Present for a stream: what the ids of its messages begin with.
    pub reader: Option<Arc<str>>,
}

/// A consumer or browser, as the client sees it.
#[derive(Debug)]
pub(crate) struct Consumer {
    pub id: codec::ConsumerId,
    /// Their engine ids are consecutive.
    pub parts: Vec<Part>,
    pub is_browser: bool,
    /// Whether its acknowledgements remove application messages from a queue.
    consumes: bool,
    /// The window of each part, in messages. With 0, the client pulls.
    pub prefetch: i64,
    pub pull: Option<Pull>,
    pub dispatched: Dispatched,
    /// See [`Consumers::note_old_copy`].
    pub has_named_old_copy: bool,
}

impl Consumer {
    /// The part with this engine id.
    pub fn part(&mut self, id: ConsumerId) -> Option<&mut Part> {
        let index = id.0.checked_sub(self.parts.first()?.id.0)?;
        self.parts.get_mut(usize::try_from(index).ok()?)
    }
}

/// The consumers of a connection. Each has the engine id of its first part as its key.
#[derive(Debug)]
pub(crate) struct Consumers {
    pub(crate) open: BTreeMap<ConsumerId, Consumer>,
    /// The keys, by the numbers of the session and the consumer.
    keys: BTreeMap<(i64, i64), ConsumerId>,
    /// When each pull times out.
    pub(crate) deadlines: BTreeSet<(Instant, ConsumerId)>,
    /// The span of the broker sequence ids that this connection has assigned.
    pub(crate) sequences: std::ops::Range<i64>,
    /// A new consumer waits for the state of its durable subscriptions. Reading pauses, so that no command overtakes it.
    pub is_querying: bool,
    /// What the next consumer adds to its sequence ids; less than [`SEQUENCE_STEP`].
    offset: i64,
    parts: usize,
    consuming: usize,
}

impl Consumers {
    pub fn new(now: Now) -> Self {
        // Ids from before a failover must not be mistaken for those of this connection.
        let first = i64::try_from(now.wall % (1 << 42)).unwrap_or(0) << 20;
        Self {
            open: BTreeMap::new(),
            keys: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            sequences: first..first,
            is_querying: false,
            offset: 0,
            parts: 0,
            consuming: 0,
        }
    }

    /// The key of the consumer that a client names.
    pub fn key(&self, id: &codec::ConsumerId) -> Option<ConsumerId> {
        self.keys.get(&(id.session_id, id.value)).copied()
    }

    /// The key and the consumer to which an engine consumer belongs.
    pub fn of_part(&mut self, part: ConsumerId) -> Option<(ConsumerId, &mut Consumer)> {
        let (key, consumer) = self.open.range_mut(..=part).next_back()?;
        consumer.part(part)?;
        Some((*key, consumer))
    }

    /// Whether an engine consumer belongs to an open consumer.
    pub fn contains(&self, part: ConsumerId) -> bool {
        let consumer = self.open.range(..=part).next_back();
        consumer.is_some_and(|(_, it)| it.parts.last().is_some_and(|last| part <= last.id))
    }

    /// Whether any consumer removes application messages from a queue.
    pub fn any_consumes(&self) -> bool {
        self.consuming > 0
    }

    /// Whether a consumer of this session does.
    pub fn any_consumes_in(&self, session: i64) -> bool {
        let mut keys = self.keys_of(Some(session));
        keys.any(|key| self.open.get(&key).is_some_and(|it| it.consumes))
    }

    fn keys_of(&self, session: Option<i64>) -> impl Iterator<Item = ConsumerId> {
        let (first, last) = (session.unwrap_or(i64::MIN), session.unwrap_or(i64::MAX));
        self.keys
            .range((first, i64::MIN)..=(last, i64::MAX))
            .map(|(_, key)| *key)
    }

    /// Handles a `ConsumerInfo`. A repeated one changes nothing.
    pub fn add(
        &mut self,
        info: &ConsumerInfo,
        sessions: &Sessions,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let id = &info.consumer_id;
        if self.key(id).is_some() {
            cx.respond(info.header);
            return Ok(());
        }
        let session = sessions.get(id.session_id).ok_or_else(|| {
            let message = "Cannot add a consumer to a session that had not been registered.";
            throwable(ILLEGAL_STATE, message)
        })?;
        if id.connection_id.len() > CONNECTION_ID_MAX {
            return Err(Refusal::LimitReached("length of a connection id").into());
        }
        let sources = source::sources(info, session, &sessions.client_id, cx.options)?;
        if self.parts + sources.len().max(1) > CONSUMERS_MAX {
            return Err(Refusal::LimitReached("consumers of one connection").into());
        }
        let key = self.insert(info, &sources, cx);
        let queues = Vec::from_iter(sources.iter().filter_map(Source::durable_queue).cloned());
        if queues.is_empty() {
            self.open_parts(key, sources, info.header, cx);
            return Ok(());
        }
        let purpose = Purpose::Subscriptions(key, sources);
        let ticket = cx.requests.expect(info.header, purpose, queues.len());
        for queue in queues {
            cx.submit(Command::Resource(
                session,
                ResourceCommand::QueryQueue { queue },
                ticket,
            ));
        }
        self.is_querying = true;
        Ok(())
    }

    fn insert(
        &mut self,
        info: &ConsumerInfo,
        sources: &[Source],
        cx: &mut Context<'_>,
    ) -> ConsumerId {
        let count = sources.len().max(1);
        let key = ConsumerId(cx.requests.numbers(count));
        let prefetch = info.prefetch_size.max(0).into();
        let parts = sources.iter().zip(key.0..).map(|(source, id)| Part {
            id: ConsumerId(id),
            destination: source.destination.clone(),
            address: Arc::clone(&source.open.address),
            browse: info.browser.then(|| Browse::new(prefetch)),
            reader: stream::split(&source.open.address)
                .map(|_| format!("ID:{}:{}", cx.options.broker_id, info.consumer_id).into()),
        });
        let is_advisory = |it: &Source| it.destination.name.starts_with(advisory::PREFIX);
        let is_topic = |it: &Source| {
            matches!(
                it.destination.kind,
                DestinationKind::Topic | DestinationKind::TempTopic
            )
        };
        let omissions = Omissions {
            forgets: info.optimized_acknowledge,
            undercounts: sources.iter().any(is_topic),
        };
        let consumer = Consumer {
            id: info.consumer_id.clone(),
            parts: parts.collect(),
            is_browser: info.browser,
            consumes: !info.browser && !sources.iter().all(is_advisory),
            prefetch,
            pull: None,
            dispatched: Dispatched::new(self.sequences.start + self.offset, omissions),
            has_named_old_copy: false,
        };
        self.offset = (self.offset + 1) % SEQUENCE_STEP;
        self.parts += count;
        self.consuming += usize::from(consumer.consumes);
        self.keys
            .insert((consumer.id.session_id, consumer.id.value), key);
        self.open.insert(key, consumer);
        key
    }

    /// Continues to open a consumer, now that the queues of its durable subscriptions are known.
    pub fn subscribe(
        &mut self,
        key: ConsumerId,
        mut sources: Vec<Source>,
        queries: &Request,
        cx: &mut Context<'_>,
    ) {
        self.is_querying = false;
        let durable = sources.iter_mut().filter(|it| it.durable_queue().is_some());
        let result = durable
            .zip(&queries.answers)
            .try_for_each(|pair| match pair {
                (source, Answer::Queue(queue)) => source.reconcile(queue),
                _ => Ok(()),
            });
        match result {
            Ok(()) => self.open_parts(key, sources, queries.header, cx),
            Err(exception) => {
                self.take(key);
                cx.fail(queries.header, exception);
            }
        }
    }

    fn open_parts(
        &mut self,
        key: ConsumerId,
        sources: Vec<Source>,
        header: Header,
        cx: &mut Context<'_>,
    ) {
        let Some(consumer) = self.open.get_mut(&key).filter(|_| !sources.is_empty()) else {
            return cx.respond(header);
        };
        let deletions = sources.iter().filter(|it| it.outdated.is_some()).count();
        let ticket = cx
            .requests
            .expect(header, Purpose::Consumer(key), sources.len() + deletions);
        for (mut source, part) in sources.into_iter().zip(&mut consumer.parts) {
            if let Some(queue) = source.outdated {
                let delete = ResourceCommand::DeleteQueue { queue };
                cx.submit(Command::Resource(source.open.session, delete, ticket));
            }
            source.open.ticket = ticket;
            cx.submit_for(part.id, ConsumerCommand::Open(Box::new(source.open)));
            match part.browse {
                Some(_) => part.look_for_end(cx),
                None => cx.submit_for(part.id, ConsumerCommand::KeepOnRollback),
            }
            if source.is_exclusive {
                cx.submit_for(part.id, ConsumerCommand::Exclusive);
            }
            let announce = source.announcement.map(|it| it.command(part.id));
            cx.out.commands.extend(announce);
        }
    }

    fn take(&mut self, key: ConsumerId) -> Option<Consumer> {
        self.cancel_pull(key);
        let consumer = self.open.remove(&key)?;
        self.keys
            .remove(&(consumer.id.session_id, consumer.id.value));
        self.parts -= consumer.parts.len().max(1);
        self.consuming -= usize::from(consumer.consumes);
        Some(consumer)
    }

    /// Closes consumers, of which the client reports one `last_delivered`. Deliveries that have reached the application count as
    /// failed attempts; prefetched ones do not.
    pub fn close(
        &mut self,
        keys: &[ConsumerId],
        last_delivered: Option<i64>,
        cx: &mut Context<'_>,
    ) {
        let consumers = Vec::from_iter(keys.iter().filter_map(|key| self.take(*key)));
        let dispatched = consumers.iter().map(|it| &it.dispatched);
        let reports = LastDelivered::for_each(last_delivered, &self.sequences, dispatched);
        for (consumer, mut last) in consumers.iter().zip(reports) {
            // A `ConnectionConsumer` reports nothing, but acknowledges every message that its listener has had.
            if let (
                ROOT,
                LastDelivered::AtMost {
                    may_have_failed, ..
                },
            ) = (consumer.id.session_id, &mut last)
            {
                *may_have_failed = false;
            }
            let attempts = consumer.dispatched.attempts(last);
            for (dispatch, attempt) in attempts.filter(|_| !consumer.is_browser) {
                match attempt {
                    Attempt::Failed => cx.submit(dispatch.settlement(Outcome::Failed)),
                    Attempt::Possible if dispatch.attempts == 0 => {
                        let count = ConsumerCommand::CountAttempt(dispatch.delivery);
                        cx.submit_for(dispatch.part, count);
                    }
                    Attempt::Possible | Attempt::None => {}
                }
            }
            for part in &consumer.parts {
                cx.submit_for(part.id, ConsumerCommand::Close(None));
            }
        }
    }

    /// Handles the `RemoveInfo` of a consumer.
    pub fn remove(
        &mut self,
        id: &codec::ConsumerId,
        last_delivered: Option<i64>,
        cx: &mut Context<'_>,
    ) {
        if let Some(key) = self.key(id) {
            self.close(&[key], last_delivered, cx);
        }
    }

    /// Closes the consumers of a session, or of all sessions.
    pub fn remove_all(
        &mut self,
        session: Option<i64>,
        last_delivered: Option<i64>,
        cx: &mut Context<'_>,
    ) {
        self.close(&Vec::from_iter(self.keys_of(session)), last_delivered, cx);
    }
}
