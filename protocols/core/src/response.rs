// SPDX-License-Identifier: Apache-2.0
//! Translates the engine's replies into the response packets that the client waits for.

use std::sync::Arc;

use hind_model::event::{Answer, Prepared, Refusal};
use hind_model::id::UploadId;
use hind_model::xa::XaError;

use crate::codec::packet::connection::{Exception, NullResponse, code};
use crate::codec::packet::producer::ProducerCredits;
use crate::codec::packet::transaction::{XaResponse, XaSetTimeoutResponse, xa};
use crate::codec::{Packet, Since, Version, Xid};
use crate::context::Context;
use crate::hornetq;
use crate::refusal;
use crate::resource;
use crate::session::Session;

/// What to do when the engine replies to a request.
#[derive(Debug)]
pub(crate) enum Expected {
    /// No response; the reply only allows the packet to be confirmed.
    Nothing,
    /// NULL_RESPONSE with this correlation id, or EXCEPTION.
    Null(Option<i64>),
    /// Like `Null`, for a commit.
    Commit(Option<i64>),
    /// NULL_RESPONSE, after which the session is removed.
    Closed,
    /// The consumer with this number is open.
    Consumer(u32),
    /// The description of that consumer's queue, which is the response to its creation.
    ConsumerQueue(u32),
    /// The description of a queue that the client named with this prefix.
    Queue(Option<Arc<str>>),
    /// The description of an address that the client named with this prefix.
    Address(Option<Arc<str>>),
    /// All available messages were delivered to this consumer: the marker with this sequence number follows.
    ForcedDelivery(u32, i64),
    /// Credit for producers.
    ProducerCredits(ProducerCredits),
    /// The start of a large message. The engine replies only to refuse it.
    UploadBegun(UploadId),
    /// The body of a large message is stored.
    Upload,
    /// XA_RESP.
    Xa,
    /// XA_RESP to a rollback, or to the commit of a prepared branch.
    XaDecision,
    /// XA_RESP to the end of a branch that cannot commit.
    XaRollbackOnly,
    /// Whether a timeout was set.
    XaTimeout,
    /// Branches in doubt.
    XaBranches,
}

/// The engine's reply to a request.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The request has succeeded.
    Done,
    /// The request has succeeded, with a result.
    Answer(Answer),
    /// The request was refused.
    Refused(Refusal),
}

impl Session {
    /// Handles the engine's reply to one of the session's requests.
    pub fn handle_reply(&mut self, expected: Expected, outcome: Outcome, cx: &mut Context<'_>) {
        // The last part of a large message is confirmed only when the message itself has been sent. An exception precedes the
        // confirmation, which a bridge would take for success.
        let is_exception = matches!(
            (&expected, &outcome),
            (Expected::Null(_), Outcome::Refused(_))
        );
        if !matches!(expected, Expected::Upload) && !is_exception {
            self.confirm(cx);
        }
        match outcome {
            Outcome::Done => self.done(expected, cx),
            Outcome::Answer(answer) => self.send_answer(expected, answer, cx),
            Outcome::Refused(refusal) => self.refused(expected, &refusal, cx),
        }
    }

    fn done(&mut self, expected: Expected, cx: &mut Context<'_>) {
        match expected {
            Expected::Null(correlation) | Expected::Commit(correlation) => {
                self.send_null_response(correlation, cx);
            }
            Expected::Closed => self.send_null_response(None, cx),
            Expected::Consumer(number) => self.consumer_opened(number),
            Expected::ForcedDelivery(number, sequence) => self.queue_marker(number, sequence, cx),
            Expected::ProducerCredits(credits) => self.answer_credits(credits, false, cx),
            Expected::Upload => self.uploaded(cx),
            Expected::Xa | Expected::XaDecision => self.send_xa_response(xa::OK, None, cx),
            Expected::XaRollbackOnly => {
                self.refused(expected, &Refusal::Xa(XaError::RolledBack), cx);
            }
            Expected::XaTimeout => {
                let done = XaSetTimeoutResponse { ok: true };
                cx.send(&mut self.channel, &Packet::XaSetTimeoutResponse(done));
            }
            Expected::XaBranches => {
                cx.send(&mut self.channel, &Packet::XaInDoubtResponse(Vec::new()));
            }
            Expected::Nothing
            | Expected::UploadBegun(_)
            | Expected::ConsumerQueue(_)
            | Expected::Queue(_)
            | Expected::Address(_) => {}
        }
    }

    fn send_answer(&mut self, expected: Expected, answer: Answer, cx: &mut Context<'_>) {
        let packet = match (expected, answer) {
            (Expected::Queue(prefix), Answer::Queue(facts)) => {
                // An old client compares the address with that of its topic, and deletes the subscription if they differ.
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
            (Expected::Xa, Answer::Xa(Prepared::Ready)) => {
                return self.send_xa_response(xa::OK, None, cx);
            }
            (Expected::Xa, Answer::Xa(Prepared::ReadOnly)) => {
                return self.send_xa_response(xa::READ_ONLY, None, cx);
            }
            (Expected::XaBranches, Answer::Branches(branches)) => {
                Packet::XaInDoubtResponse(branches.into_iter().map(Xid::from).collect())
            }
            _ => return,
        };
        cx.send(&mut self.channel, &packet);
    }

    fn refused(&mut self, expected: Expected, refusal: &Refusal, cx: &mut Context<'_>) {
        match expected {
            Expected::Null(correlation) => self.send_exception(correlation, refusal, cx),
            // A transaction that the engine does not know was not committed.
            Expected::Commit(correlation) if matches!(refusal, Refusal::Unknown(_)) => {
                let code = code::TRANSACTION_ROLLED_BACK;
                let exception = Exception::to(correlation, code, refusal.to_string());
                cx.send(&mut self.channel, &Packet::Exception(exception));
            }
            Expected::Commit(correlation) => self.send_exception(correlation, refusal, cx),
            Expected::Closed => self.send_null_response(None, cx),
            Expected::Consumer(number) => {
                let requires_response = self
                    .consumers
                    .remove(&number)
                    .is_some_and(|consumer| consumer.requires_response);
                if requires_response {
                    self.send_exception(None, refusal, cx);
                }
            }
            Expected::ConsumerQueue(number) if !self.consumers.contains_key(&number) => {}
            Expected::ConsumerQueue(_) | Expected::Queue(_) | Expected::Address(_) => {
                self.send_exception(None, refusal, cx);
            }
            Expected::ProducerCredits(credits) => {
                // Any other refusal is reported when the client sends.
                self.answer_credits(credits, matches!(refusal, Refusal::AddressFull(_)), cx);
            }
            Expected::UploadBegun(id) => self.upload_begin_refused(id, refusal.clone()),
            Expected::Upload => self.upload_refused(refusal, cx),
            Expected::Xa | Expected::XaDecision | Expected::XaRollbackOnly => {
                let code = match (refusal, expected) {
                    (Refusal::Xa(error), _) => error.code(),
                    // The branch is unchanged. After XAER_RMERR, Narayana would record a heuristic outcome, and not try again.
                    (_, Expected::XaDecision) => xa::RESOURCE_MANAGER_UNAVAILABLE,
                    _ => xa::RESOURCE_MANAGER_ERROR,
                };
                self.send_xa_response(code, Some(refusal.to_string()), cx);
            }
            Expected::XaTimeout => {
                let done = XaSetTimeoutResponse { ok: false };
                cx.send(&mut self.channel, &Packet::XaSetTimeoutResponse(done));
            }
            Expected::XaBranches => self.send_exception(None, refusal, cx),
            Expected::Nothing | Expected::ForcedDelivery(..) => {}
        }
    }

    /// Sends NULL_RESPONSE.
    pub fn send_null_response(&mut self, correlation: Option<i64>, cx: &mut Context<'_>) {
        let done = Packet::NullResponse(NullResponse::to(correlation));
        cx.send(&mut self.channel, &done);
    }

    /// Sends EXCEPTION. The client must be waiting for a response.
    pub fn send_exception(
        &mut self,
        correlation: Option<i64>,
        refusal: &Refusal,
        cx: &mut Context<'_>,
    ) {
        let code = refusal::exception(refusal);
        let exception = Exception::to(correlation, code, refusal.to_string());
        cx.send(&mut self.channel, &Packet::Exception(exception));
    }

    fn send_xa_response(&mut self, code: i32, error: Option<String>, cx: &mut Context<'_>) {
        let response = XaResponse {
            error: error.is_some(),
            code,
            message: error,
            correlation: Since(None),
        };
        cx.send(&mut self.channel, &Packet::XaResponse(response));
    }
}
