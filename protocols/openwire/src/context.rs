// SPDX-License-Identifier: Apache-2.0
//! Per-call context of the command and event handlers: time, options, pending requests and output.

use std::sync::Arc;

use hind_model::command::{Command, ConsumerCommand};
use hind_model::event::{Answer, Prepared, Refusal};
use hind_model::id::{ConsumerId, Ticket};
use hind_model::protocol::Outbound;
use hind_model::time::Now;
use hind_model::xa::XaError;

use crate::advisory::temporary::{TemporaryAdvisories, is_temporary};
use crate::codec::{
    ConnectionError, DataArrayResponse, Destination, Encoder, ExceptionResponse, Header, Id,
    IntegerResponse, MessageDispatch, Object, ProducerInfo, RemoveInfo, Response, Structure,
    Throwable, TransactionId,
};
use crate::destination;
use crate::options::Options;
use crate::refusal::{ROLLED_BACK, commit_in_doubt, throwable};
use crate::requests::{Purpose, Request, Requests};
use crate::xid::from_xid;

/// `XAResource.XA_OK`.
const XA_OK: i32 = 0;
/// `XAResource.XA_RDONLY`.
const XA_RDONLY: i32 = 3;

/// What every handler needs to send frames to the client and commands to the engine.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub now: Now,
    pub options: &'a Options,
    /// The broker blocks at least one destination of this connection's producers.
    pub is_blocked: bool,
    pub encoder: &'a mut Encoder,
    pub requests: &'a mut Requests,
    pub temporary: &'a mut TemporaryAdvisories,
    pub out: &'a mut Outbound,
}

impl Context<'_> {
    /// Sends a frame to the client.
    pub fn send(&mut self, command: &impl Structure) {
        self.encoder.encode(command, self.out.bytes.head());
    }

    /// Passes a command to the engine.
    pub fn submit(&mut self, command: Command) {
        self.out.commands.push(command);
    }

    /// Passes a command for a consumer to the engine.
    pub fn submit_for(&mut self, consumer: ConsumerId, command: ConsumerCommand) {
        self.submit(Command::Consumer(consumer, command));
    }

    /// A new engine id.
    pub fn number(&mut self) -> u64 {
        self.requests.numbers(1)
    }

    /// The ticket for `replies` engine commands that carry out the client's command, if that needs a response.
    pub fn ticket_if_required(&mut self, header: Header, replies: usize) -> Option<Ticket> {
        (header.response_required).then(|| self.requests.expect(header, Purpose::Respond, replies))
    }

    /// Reports success, if the command asked for a response.
    pub fn respond(&mut self, header: Header) {
        if header.response_required {
            self.send(&Response {
                header: Header::default(),
                correlation_id: header.command_id,
            });
        }
    }

    /// Reports failure: as the response if the command asked for one, and otherwise to the client's exception listener.
    pub fn fail(&mut self, header: Header, exception: Throwable) {
        match header.response_required {
            true => self.send_exception_response(header, exception),
            false => self.send_error(exception),
        }
    }

    /// Sends the response that the engine's replies to a request call for.
    pub fn complete(&mut self, mut request: Request) {
        let header = request.header;
        if let Purpose::Window { ack, .. } = &request.purpose {
            self.send(ack);
        }
        let exception = match (request.purpose, request.refusal) {
            (Purpose::Xa, None) => return self.respond_xa(header, request.answers.pop()),
            // After an exception, the client would neither redeliver the branch's messages nor forget them.
            (Purpose::RepeatedRollback, Some(Refusal::Xa(XaError::Unknown)))
            | (_, None)
            | (Purpose::Delete, Some(Refusal::QueueMissing(_) | Refusal::AddressMissing(_))) => {
                return self.respond(header);
            }
            (Purpose::Credit(_) | Purpose::Pull(..) | Purpose::Browse(..), _) => return,
            (
                Purpose::Window {
                    is_left_to_commit, ..
                },
                _,
            ) if is_left_to_commit => return,
            (Purpose::TransactedAck(_) | Purpose::End(_), Some(refusal)) => {
                return self.send_exception_response(header, refusal.into());
            }
            (Purpose::RepeatedCommit, Some(Refusal::Xa(XaError::Unknown))) => commit_in_doubt(),
            (Purpose::Commit, Some(refusal)) => throwable(ROLLED_BACK, refusal),
            (_, Some(refusal)) => refusal.into(),
        };
        self.fail(header, exception);
    }

    /// Sends the response to an XA operation that has succeeded.
    fn respond_xa(&mut self, command: Header, answer: Option<Answer>) {
        let (header, correlation_id) = (Header::default(), command.command_id);
        match answer.filter(|_| command.response_required) {
            Some(Answer::Xa(prepared)) => {
                let result = match prepared {
                    Prepared::Ready => XA_OK,
                    Prepared::ReadOnly => XA_RDONLY,
                };
                self.send(&IntegerResponse {
                    header,
                    correlation_id,
                    result,
                });
            }
            Some(Answer::Branches(xids)) => {
                let object =
                    |xid| Object::Id(Id::Transaction(TransactionId::Xa(Arc::new(from_xid(xid)))));
                let data = Some(xids.iter().map(object).collect());
                self.send(&DataArrayResponse {
                    header,
                    correlation_id,
                    data,
                });
            }
            _ => self.respond(command),
        }
    }

    /// Runs a method of [`TemporaryAdvisories`], and sends the dispatches that it returns.
    pub fn advise<D: IntoIterator<Item = MessageDispatch>>(
        &mut self,
        method: impl FnOnce(&mut TemporaryAdvisories, &mut Vec<Command>) -> D,
    ) {
        for dispatch in method(self.temporary, &mut self.out.commands) {
            self.send(&dispatch);
        }
    }

    /// Advises the client of the temporary destinations of its new producer, and returns them.
    pub fn advise_for_producer(&mut self, info: &ProducerInfo) -> Vec<Destination> {
        let parts = info
            .destination
            .as_ref()
            .and_then(|it| destination::split(it).ok());
        let temporary = Vec::from_iter(parts.into_iter().flatten().filter(is_temporary));
        for part in &temporary {
            self.advise(|it, commands| it.watch(part, 1, commands));
        }
        temporary
    }

    /// Responds to a `ProducerInfo`: for an anonymous producer, once the client has been advised of all destinations.
    pub fn respond_when_advised(&mut self, info: &ProducerInfo) {
        if info.destination.is_some() {
            return self.respond(info.header);
        }
        let lacks_some = self.temporary.lacks_some();
        let ticket = lacks_some
            .then(|| self.ticket_if_required(info.header, 1))
            .flatten();
        self.temporary.watch_all(ticket, &mut self.out.commands);
        if ticket.is_none() {
            self.respond(info.header);
        }
    }

    /// The last sequence number that has reached the application, or `None` if the client does not know or cannot tell.
    pub fn last_delivered(&self, info: &RemoveInfo) -> Option<i64> {
        const UNKNOWN: i64 = -2;
        let last = info.last_delivered_sequence_id;
        (self.encoder.format().version >= 5 && last != UNKNOWN).then_some(last)
    }

    /// Sends an `ExceptionResponse`. A client that does not wait for one ignores it.
    pub fn send_exception_response(&mut self, header: Header, exception: Throwable) {
        self.send(&ExceptionResponse {
            header: Header::default(),
            correlation_id: header.command_id,
            exception: Some(exception),
        });
    }

    /// Sends an exception to the client's exception listener.
    pub fn send_error(&mut self, exception: Throwable) {
        self.send(&ConnectionError {
            exception: Some(exception),
            ..ConnectionError::default()
        });
    }
}
