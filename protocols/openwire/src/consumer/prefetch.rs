// SPDX-License-Identifier: Apache-2.0
//! How many messages a consumer may receive: its prefetch window, its pulls, and the end of a browse.

use std::time::Duration;

use hind_model::command::{ConsumerCommand, Credit};
use hind_model::id::ConsumerId;
use hind_model::time::Instant;

use super::{Consumer, Consumers, Part};
use crate::codec::{ConsumerControl, Header, MessageDispatch, MessagePull, Throwable};
use crate::context::Context;
use crate::refusal::{ILLEGAL_STATE, throwable};
use crate::requests::Purpose;

/// A `MessagePull` that has not been answered with a message or with an empty dispatch.
#[derive(Debug)]
pub(crate) struct Pull {
    number: u64,
    deadline: Option<Instant>,
}

/// The progress of a browser. It has reached the end if a flush leaves some of its credit unused.
#[derive(Debug)]
pub(crate) struct Browse {
    /// All credit that it has received, in messages.
    credit: i64,
    pub delivered: i64,
    is_flushing: bool,
    pub has_ended: bool,
}

impl Browse {
    pub fn new(credit: i64) -> Self {
        Self {
            credit,
            delivered: 0,
            is_flushing: false,
            has_ended: false,
        }
    }
}

impl Part {
    /// Adds credit.
    pub fn grant(&mut self, messages: i64, cx: &mut Context<'_>) {
        if let Some(browse) = &mut self.browse {
            if browse.has_ended {
                return;
            }
            browse.credit += messages;
        }
        cx.submit_for(self.id, ConsumerCommand::Credit(Credit::messages(messages)));
        self.look_for_end(cx);
    }

    /// Flushes a browser that has credit left.
    pub fn look_for_end(&mut self, cx: &mut Context<'_>) {
        if let Some(browse) = &mut self.browse
            && !browse.is_flushing
            && browse.delivered < browse.credit
        {
            browse.is_flushing = true;
            let purpose = Purpose::Browse(self.id, browse.credit);
            let ticket = cx.requests.expect(Header::default(), purpose, 1);
            cx.submit_for(self.id, ConsumerCommand::Flush(ticket));
        }
    }
}

impl Consumer {
    /// Replaces the credit of every part.
    pub fn set_credit(&self, messages: i64, cx: &mut Context<'_>) {
        for part in &self.parts {
            cx.submit_for(
                part.id,
                ConsumerCommand::SetCredit(Credit::messages(messages)),
            );
        }
    }

    /// Sends a dispatch without a message, which ends a pull or a browse.
    pub fn send_end(&self, cx: &mut Context<'_>) {
        cx.send(&MessageDispatch {
            consumer_id: self.id.clone(),
            destination: self.parts.first().map(|part| part.destination.clone()),
            ..MessageDispatch::default()
        });
    }
}

impl Consumers {
    /// Handles a `MessagePull`. It replaces an earlier one, and means nothing to a consumer with a window.
    pub fn pull(&mut self, pull: &MessagePull, cx: &mut Context<'_>) -> Result<(), Throwable> {
        let key = self.key(&pull.consumer_id);
        if let Some(key) = key {
            self.cancel_pull(key);
        }
        match key.and_then(|key| Some((key, self.open.get_mut(&key)?))) {
            None if pull.header.response_required => {
                return Err(throwable(ILLEGAL_STATE, "Consumer does not exist"));
            }
            // A `failover:` client replays the last pull of consumers that it has closed.
            None => {}
            Some((_, consumer)) if consumer.prefetch > 0 => {}
            Some((_, consumer)) if consumer.is_browser => {
                for part in &mut consumer.parts {
                    if part
                        .browse
                        .as_ref()
                        .is_some_and(|it| it.delivered >= it.credit)
                    {
                        part.grant(1, cx);
                    }
                }
            }
            Some((key, consumer)) => {
                let timeout = u64::try_from(pull.timeout)
                    .ok()
                    .filter(|millis| *millis > 0);
                let deadline = timeout.map(|it| cx.now.monotonic.after(Duration::from_millis(it)));
                let number = cx.number();
                consumer.pull = Some(Pull { number, deadline });
                consumer.set_credit(1, cx);
                self.deadlines.extend(deadline.map(|at| (at, key)));
                if pull.timeout < 0 {
                    self.end_pull_when_flushed(key, number, cx);
                }
            }
        }
        cx.respond(pull.header);
        Ok(())
    }

    fn end_pull_when_flushed(&mut self, key: ConsumerId, number: u64, cx: &mut Context<'_>) {
        let Some(consumer) = self.open.get(&key).filter(|it| !it.parts.is_empty()) else {
            return self.end_pull(key, number, cx);
        };
        let purpose = Purpose::Pull(key, number);
        let ticket = cx
            .requests
            .expect(Header::default(), purpose, consumer.parts.len());
        for part in &consumer.parts {
            cx.submit_for(part.id, ConsumerCommand::Flush(ticket));
        }
    }

    /// Removes a consumer's pull, and returns whether it had one.
    pub fn cancel_pull(&mut self, key: ConsumerId) -> bool {
        let Some(pull) = self.open.get_mut(&key).and_then(|it| it.pull.take()) else {
            return false;
        };
        if let Some(deadline) = pull.deadline {
            self.deadlines.remove(&(deadline, key));
        }
        true
    }

    /// Reports that no message is available, unless the pull with this number has been answered.
    pub fn end_pull(&mut self, key: ConsumerId, number: u64, cx: &mut Context<'_>) {
        if let Some(consumer) = self.open.get(&key)
            && consumer
                .pull
                .as_ref()
                .is_some_and(|pull| pull.number == number)
        {
            consumer.set_credit(0, cx);
            consumer.send_end(cx);
            self.cancel_pull(key);
        }
    }

    /// When the next pull times out.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Ends the pulls that have timed out. A flush comes first, so that a busy broker does not hide available messages.
    pub fn expire_pulls(&mut self, cx: &mut Context<'_>) {
        while let Some(&(at, key)) = self.deadlines.first()
            && at <= cx.now.monotonic
        {
            self.deadlines.pop_first();
            if let Some(pull) = self.open.get(&key).and_then(|it| it.pull.as_ref()) {
                self.end_pull_when_flushed(key, pull.number, cx);
            }
        }
    }

    /// Handles the end of a browser's flush, at whose start it had received `credit`.
    pub fn browsed(&mut self, id: ConsumerId, credit: i64, cx: &mut Context<'_>) {
        let Some((_, consumer)) = self.of_part(id) else {
            return;
        };
        let Some(Part {
            browse: Some(browse),
            ..
        }) = consumer.part(id)
        else {
            return;
        };
        browse.is_flushing = false;
        if browse.delivered >= credit {
            return consumer
                .part(id)
                .into_iter()
                .for_each(|part| part.look_for_end(cx));
        }
        browse.has_ended = true;
        cx.submit_for(id, ConsumerCommand::SetCredit(Credit::messages(0)));
        let mut browses = consumer
            .parts
            .iter()
            .filter_map(|part| part.browse.as_ref());
        if browses.all(|browse| browse.has_ended) {
            consumer.send_end(cx);
        }
    }

    /// Handles a `ConsumerControl`, with which a `failover:` client restores the window of a consumer that it replayed without.
    pub fn control(&mut self, control: &ConsumerControl, cx: &mut Context<'_>) {
        cx.respond(control.header);
        let Some(key) = self.key(&control.consumer_id) else {
            return;
        };
        let prefetch = i64::from(control.prefetch.max(0));
        if prefetch > 0 {
            self.cancel_pull(key);
        }
        let Some(consumer) = self.open.get_mut(&key).filter(|it| it.prefetch != prefetch) else {
            return;
        };
        let before = std::mem::replace(&mut consumer.prefetch, prefetch);
        if consumer.is_browser || (before > 0 && prefetch > 0) {
            for part in &mut consumer.parts {
                part.grant(prefetch - before, cx);
            }
        } else {
            consumer.dispatched.forgo_credit();
            consumer.set_credit(prefetch, cx);
        }
    }
}
