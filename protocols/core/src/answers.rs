// SPDX-License-Identifier: Apache-2.0
//! What the engine says of a session's requests, as the packets that its client waits for.

use std::sync::Arc;

use hind_model::event::{Answer, Prepared, Refusal};
use hind_model::id::UploadId;

use crate::codec::packet::connection::{Exception, NullResponse, code};
use crate::codec::packet::producer::ProducerCredits;
use crate::codec::packet::transaction::{XaResponse, XaSetTimeoutResponse, xa};
use crate::codec::{Packet, Since, Version, Xid};
use crate::context::Context;
use crate::hornetq;
use crate::refusal;
use crate::resource;
use crate::session::Session;

/// What a client waits for, or the session itself.
#[derive(Debug)]
pub(crate) enum Expected {
    /// Nobody waits; but until then the packet is not confirmed.
    Nothing,
    /// NULL_RESPONSE with this correlation, or EXCEPTION.
    Null(Option<i64>),
    /// The same, to a commit.
    Commit(Option<i64>),
    /// The same, and the session is gone.
    Closed,
    /// A consumer begins.
    Consumer(u32),
    /// Its queue, as the answer to its beginning, if it has begun.
    ConsumerQueue(u32),
    /// A queue, for a client that asked for it with this prefix.
    Queue(Option<Arc<str>>),
    /// An address, likewise.
    Address(Option<Arc<str>>),
    /// All there is has been delivered: the mark with this number.
    Mark(u32, i64),
    /// Credit for producers.
    Room(ProducerCredits),
    /// A large message has begun; only a refusal is ever said.
    UploadBegun(UploadId),
    /// Its body is on the disk.
    Upload,
    /// XA_RESP.
    Xa,
    /// Whether a timeout was set.
    XaTimeout,
    /// Branches in doubt.
    XaBranches,
}

/// How the engine has answered.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// It is done.
    Done,
    /// There is something to say about it.
    Told(Answer),
    /// It is not done.
    Refused(Refusal),
}

impl Session {
    /// The engine has answered a request.
    pub fn answered(&mut self, expected: Expected, outcome: Outcome, cx: &mut Context<'_>) {
        if !matches!(expected, Expected::Upload) {
            // That packet is dealt with when its message is.
            self.confirm(cx);
        }
        match outcome {
            Outcome::Done => self.done(expected, cx),
            Outcome::Told(answer) => self.told(expected, answer, cx),
            Outcome::Refused(refusal) => self.refused(expected, &refusal, cx),
        }
    }

    fn done(&mut self, expected: Expected, cx: &mut Context<'_>) {
        match expected {
            Expected::Null(correlation) | Expected::Commit(correlation) => {
                self.say_done(correlation, cx);
            }
            Expected::Closed => self.say_done(None, cx),
            Expected::Consumer(number) => self.consumer_opened(number),
            Expected::Mark(number, sequence) => self.mark(number, sequence, cx),
            Expected::Room(credits) => {
                cx.say(&mut self.channel, &Packet::ProducerCredits(credits));
            }
            Expected::Upload => self.uploaded(cx),
            Expected::Xa => self.say_xa(xa::OK, None, cx),
            Expected::XaTimeout => {
                let done = XaSetTimeoutResponse { ok: true };
                cx.say(&mut self.channel, &Packet::XaSetTimeoutResponse(done));
            }
            Expected::XaBranches => {
                cx.say(&mut self.channel, &Packet::XaInDoubtResponse(Vec::new()));
            }
            Expected::Nothing
            | Expected::UploadBegun(_)
            | Expected::ConsumerQueue(_)
            | Expected::Queue(_)
            | Expected::Address(_) => {}
        }
    }

    fn told(&mut self, expected: Expected, answer: Answer, cx: &mut Context<'_>) {
        let packet = match (expected, answer) {
            (Expected::Queue(prefix), Answer::Queue(facts)) => {
                // It compares the address with that of its topic, and deletes a subscription to another one.
                let is_old = facts.exists && cx.version <= Version::LAST_OF_TWO_ENDS;
                let missing = || hornetq::missing_prefix(&facts.address, facts.routing);
                let prefix = prefix.or_else(|| is_old.then(missing).flatten());
                resource::queue(&facts, prefix.as_ref(), cx.version)
            }
            (Expected::ConsumerQueue(number), Answer::Queue(facts)) => {
                let is_old = self.is_jms && cx.version <= Version::LAST_OF_TWO_ENDS;
                let Some(consumer) = self.consumers.get_mut(&number) else {
                    return;
                };
                let packet = resource::queue(&facts, consumer.prefix.as_ref(), cx.version);
                if is_old && consumer.prefix.is_none() {
                    consumer.prefix = hornetq::missing_prefix(&facts.address, facts.routing);
                }
                packet
            }
            (Expected::Address(prefix), Answer::Address(facts)) => {
                resource::address(&facts, prefix.as_ref(), cx.version)
            }
            (Expected::Xa, Answer::Xa(Prepared::Ready)) => return self.say_xa(xa::OK, None, cx),
            (Expected::Xa, Answer::Xa(Prepared::ReadOnly)) => {
                return self.say_xa(xa::READ_ONLY, None, cx);
            }
            (Expected::XaBranches, Answer::Branches(branches)) => {
                Packet::XaInDoubtResponse(branches.into_iter().map(Xid::from).collect())
            }
            _ => return,
        };
        cx.say(&mut self.channel, &packet);
    }

    fn refused(&mut self, expected: Expected, refusal: &Refusal, cx: &mut Context<'_>) {
        match expected {
            Expected::Null(correlation) => self.say_refused(correlation, refusal, cx),
            // Whatever has happened to a transaction that is not there: it was not committed.
            Expected::Commit(correlation) if matches!(refusal, Refusal::Unknown(_)) => {
                let code = code::TRANSACTION_ROLLED_BACK;
                let exception = Exception::to(correlation, code, refusal.to_string());
                cx.say(&mut self.channel, &Packet::Exception(exception));
            }
            Expected::Commit(correlation) => self.say_refused(correlation, refusal, cx),
            Expected::Closed => self.say_done(None, cx),
            Expected::Consumer(number) => {
                let is_awaited = self
                    .consumers
                    .remove(&number)
                    .is_some_and(|consumer| consumer.is_awaited);
                if is_awaited {
                    self.say_refused(None, refusal, cx);
                }
            }
            Expected::ConsumerQueue(number) if !self.consumers.contains_key(&number) => {}
            Expected::ConsumerQueue(_) | Expected::Queue(_) | Expected::Address(_) => {
                self.say_refused(None, refusal, cx);
            }
            Expected::Room(credits) => {
                let packet = match refusal {
                    Refusal::AddressFull(_) => Packet::ProducerFailCredits(credits),
                    // Whatever else is wrong, the client is to hear of it when it sends.
                    _ => Packet::ProducerCredits(credits),
                };
                cx.say(&mut self.channel, &packet);
            }
            Expected::UploadBegun(id) => self.upload_unwanted(id, refusal.clone()),
            Expected::Upload => self.upload_refused(refusal, cx),
            Expected::Xa => {
                let code = match refusal {
                    Refusal::Xa(error) => error.code(),
                    _ => xa::RESOURCE_MANAGER_ERROR,
                };
                self.say_xa(code, Some(refusal.to_string()), cx);
            }
            Expected::XaTimeout => {
                let done = XaSetTimeoutResponse { ok: false };
                cx.say(&mut self.channel, &Packet::XaSetTimeoutResponse(done));
            }
            Expected::XaBranches => self.say_refused(None, refusal, cx),
            Expected::Nothing | Expected::Mark(..) => {}
        }
    }

    /// NULL_RESPONSE.
    pub fn say_done(&mut self, correlation: Option<i64>, cx: &mut Context<'_>) {
        let done = Packet::NullResponse(NullResponse::to(correlation));
        cx.say(&mut self.channel, &done);
    }

    /// EXCEPTION, which somebody must be waiting for.
    pub fn say_refused(
        &mut self,
        correlation: Option<i64>,
        refusal: &Refusal,
        cx: &mut Context<'_>,
    ) {
        let code = refusal::exception(refusal);
        let exception = Exception::to(correlation, code, refusal.to_string());
        cx.say(&mut self.channel, &Packet::Exception(exception));
    }

    fn say_xa(&mut self, code: i32, error: Option<String>, cx: &mut Context<'_>) {
        let response = XaResponse {
            error: error.is_some(),
            code,
            message: error,
            correlation: Since(None),
        };
        cx.say(&mut self.channel, &Packet::XaResponse(response));
    }
}
