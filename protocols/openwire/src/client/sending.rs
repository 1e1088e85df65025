// SPDX-License-Identifier: Apache-2.0
//! A client's sends: one for each destination of a message, in its session or transaction.

use bytes::Bytes;
use hind_model::command::{Command, Send, TransactionCommand};
use hind_model::event::Refusal;
use smallvec::SmallVec;

use super::Client;
use crate::codec::{Message, ProducerAck, Throwable};
use crate::context::Context;
use crate::convert::{self, Content};
use crate::refusal::{INVALID_DESTINATION, MESSAGE_FORMAT, throwable};
use crate::requests::{Lane, Purpose};
use crate::ticket::UNREPORTED;

impl Client {
    /// Handles a message whose content is in memory.
    pub fn send(&mut self, message: &Message, cx: &mut Context<'_>) -> Result<(), Throwable> {
        let content = convert::content(message).map_err(|why| throwable(MESSAGE_FORMAT, why));
        let content_bytes = message.content.as_ref().map_or(0, Bytes::len);
        self.send_content(message, content, content_bytes, cx)
    }

    /// Sends a message with this content, which took `content_bytes` on the wire. A failure also fails its transaction.
    pub fn send_content(
        &mut self,
        message: &Message,
        content: Result<Content, Throwable>,
        content_bytes: usize,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let mut window_ack = self.producers.window_ack(message, content_bytes);
        let result = content.and_then(|it| self.submit_sends(message, &it, &mut window_ack, cx));
        if let Some(ack) = window_ack {
            cx.send(&ack);
        }
        if let (Err(_), Some(transaction)) = (&result, &message.transaction_id) {
            self.transactions.fail(transaction, self.sessions.root, cx);
        }
        result
    }

    /// Has the commit report the refusal of an upload, if the message has a transaction and its client waits for no response.
    /// Returns whether it will.
    pub fn leave_to_commit(
        &mut self,
        message: &Message,
        refusal: &Refusal,
        cx: &mut Context<'_>,
    ) -> bool {
        let id = message.transaction_id.as_ref();
        let id = id.filter(|_| !message.header.response_required);
        let Some(work) = id.and_then(|id| self.transactions.work(id).ok()) else {
            return false;
        };
        cx.submit(Command::Transaction(
            work.id,
            TransactionCommand::Fail(refusal.clone()),
        ));
        true
    }

    /// Submits one send for each destination, or none. On success, the request has taken `window_ack`.
    fn submit_sends(
        &mut self,
        message: &Message,
        content: &Content,
        window_ack: &mut Option<ProducerAck>,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let sender = message.producer_id.as_ref().map_or(-1, |id| id.session_id);
        let (session, transaction) = match &message.transaction_id {
            None => (self.sessions.for_producer(sender), None),
            Some(id) => {
                let work = self.transactions.work(id)?;
                work.sender = Some(sender);
                (work.session, Some(work.id))
            }
        };
        let destination = message.destination.as_ref();
        let destination = destination
            .ok_or_else(|| throwable(INVALID_DESTINATION, "The message has no destination."))?;
        let client_id = &self.sessions.client_id;
        let mut converted = SmallVec::<[_; 1]>::new();
        for address in self.producers.addresses.get(destination, cx.options)? {
            let detects_duplicates = self.producers.detects_duplicates && !address.is_temporary;
            let copy = convert::message(
                message,
                content,
                address,
                client_id,
                detects_duplicates,
                cx.now,
            );
            let copy = copy.map_err(|why| throwable(MESSAGE_FORMAT, why))?;
            converted.push((copy.into(), address.routing));
        }
        let (header, replies) = (message.header, converted.len());
        let is_left_to_commit = transaction.is_some() && !header.response_required;
        let ticket = match window_ack.take() {
            Some(ack) => {
                let purpose = Purpose::Window {
                    ack,
                    is_left_to_commit,
                };
                Some(cx.requests.expect(header, purpose, replies))
            }
            None if is_left_to_commit => Some(UNREPORTED),
            None => cx.ticket_if_required(header, replies),
        };
        let lane = transaction.map_or(Lane::Session(session), Lane::Transaction);
        for (message, routing) in converted {
            let send = Send {
                message,
                retain: false,
                packet: None,
                routing: Some(routing),
                transaction,
                upload: content.upload,
                ticket,
            };
            self.deferred.send(lane, session, send, cx);
        }
        Ok(())
    }
}
