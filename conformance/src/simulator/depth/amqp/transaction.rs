// SPDX-License-Identifier: Apache-2.0
//! The AMQP client's transactions, declared and discharged through a coordinator link.

use bytes::BytesMut;
use hind_amqp::codec::{Composite, Declare, Descriptor, Discharge, Encoder, Transfer};

use super::client::{Client, frame};
use super::send::LinkKey;
use super::session::Sent;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::TransactionNumber;

/// A transaction that is declared and not yet discharged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct OpenTransaction {
    pub number: TransactionNumber,
    /// The broker's `txn-id`.
    pub name: Vec<u8>,
    /// The session of its coordinator link. The transaction ends with either.
    pub at: usize,
}

impl Client {
    fn request<'p>(&mut self, key: LinkKey, request: &impl Composite<'p>, sent: Sent) -> Vec<u8> {
        let mut payload = BytesMut::new();
        let mut out = Encoder::new(&mut payload);
        out.descriptor(Descriptor::Code(0x77));
        request.write(&mut out);
        let session = &mut self.sessions[key.session];
        let number = session.next_delivery;
        session.next_delivery = number.wrapping_add(1);
        session.next_outgoing = session.next_outgoing.wrapping_add(1);
        session.sent.insert(number, sent);
        if let Some(link) = session.links.get_mut(&key.handle) {
            link.count = link.count.wrapping_add(1);
        }
        let transfer = Transfer {
            handle: key.handle,
            delivery_id: Some(number),
            delivery_tag: Some(&number.to_be_bytes()),
            message_format: Some(0),
            ..Transfer::default()
        };
        frame(Self::channel(key.session), &transfer, &payload)
    }

    /// Declares a transaction. It is open once the broker has returned its id.
    pub(super) fn declare(&mut self, to: LinkKey, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("amqp_out.declare");
        self.request(to, &Declare { global_id: None }, Sent::Declare(to.handle))
    }

    /// Whether a declare waits for its outcome.
    pub(super) fn declares(&self) -> bool {
        let mut sent = self.sessions.iter().flat_map(|it| it.sent.values());
        sent.any(|sent| matches!(sent, Sent::Declare(_)))
    }

    /// Commits an open transaction or, with `fail`, rolls it back.
    pub(super) fn discharge(
        &mut self,
        to: LinkKey,
        number: TransactionNumber,
        fail: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let mut open = self.transactions.iter();
        let Some(place) = open.position(|it| it.number == number) else {
            return Vec::new();
        };
        let begun = self.transactions.remove(place);
        let sent = match fail {
            true => {
                cx.counters.hit("amqp_out.rollback");
                cx.model.aborting(number);
                Sent::RollBack
            }
            false => {
                cx.counters.hit("amqp_out.commit");
                cx.model.committing(number);
                Sent::Commit(number)
            }
        };
        let discharge = Discharge {
            txn_id: &begun.name,
            fail,
        };
        self.request(to, &discharge, sent)
    }

    /// Tries to commit a transaction that the broker rolled back when its coordinator link was detached.
    pub(super) fn discharge_late(&mut self, to: LinkKey, cx: &mut Context<'_>) -> Vec<u8> {
        let Some(name) = self.gone.take() else {
            return Vec::new();
        };
        cx.counters.hit("amqp_out.discharge_late");
        let discharge = Discharge {
            txn_id: &name,
            fail: false,
        };
        self.request(to, &discharge, Sent::Late)
    }

    /// Records that the open transactions of a session's coordinator link are rolled back.
    pub(super) fn end_transactions(&mut self, at: usize, cx: &mut Context<'_>) {
        for begun in &self.transactions {
            if begun.at == at {
                cx.counters.hit("amqp.transaction_ends_with_link");
                cx.model.aborting(begun.number);
                self.gone = Some(begun.name.clone());
            }
        }
        self.transactions.retain(|begun| begun.at != at);
    }
}
