// SPDX-License-Identifier: Apache-2.0
//! Sends a delivery to its consumer as a `MessageDispatch`.

use hind_model::command::{ConsumerCommand, Deliveries, Outcome, Settle};
use hind_model::event::Delivery;
use hind_model::protocol::{Scratch, Segments};

use crate::advisory;
use crate::codec::{Encoder, Header, Message, MessageDispatch};
use crate::consumer::Consumers;
use crate::context::Context;
use crate::convert::{self, Receiver};
use crate::dispatched::Dispatch;

impl Consumers {
    /// Sends a delivery whose body is in memory.
    pub fn deliver(&mut self, delivery: &Delivery, cx: &mut Context<'_>) {
        let Some(mut dispatch) = self.dispatch(delivery, convert::outgoing, cx) else {
            return;
        };
        let message = dispatch.message.as_mut();
        let shared = Segments::SHARED..=Encoder::CONTENT_MAX as usize;
        match message.and_then(|it| {
            it.content
                .take_if(|content| shared.contains(&content.len()))
        }) {
            Some(content) => {
                let head = cx.out.bytes.head();
                let tail = cx
                    .encoder
                    .encode_around(&dispatch, content.len() as u32, head);
                cx.out.bytes.payload(&content);
                cx.out.bytes.payload(&tail);
            }
            None => cx.send(&dispatch),
        }
    }

    /// Records a delivery as dispatched, and returns the command that the caller must send. `None`: the consumer does not
    /// want it any more.
    pub fn dispatch(
        &mut self,
        delivery: &Delivery,
        convert: fn(&Delivery, &Receiver<'_>, &mut Scratch) -> Message,
        cx: &mut Context<'_>,
    ) -> Option<MessageDispatch> {
        // The engine requeues the deliveries of a closed consumer.
        let (key, consumer) = self.of_part(delivery.consumer)?;
        let is_pulled = consumer.prefetch == 0;
        if is_pulled && !consumer.is_browser {
            if consumer.parts.len() > 1 {
                consumer.set_credit(0, cx);
            }
            if !self.cancel_pull(key) {
                // The pull has timed out, or another part has answered it.
                settle(delivery, Outcome::Released, cx);
                return None;
            }
        }
        let consumer = self.open.get_mut(&key)?;
        let sequence = consumer.dispatched.next_sequence;
        self.sequences.end = self.sequences.end.max(sequence + 1);
        let part = consumer.part(delivery.consumer)?;
        if let Some(browse) = &mut part.browse {
            if browse.has_ended {
                return None;
            }
            browse.delivered += 1;
        }
        let receiver = Receiver {
            destination: &part.destination,
            address: &part.address,
            sequence,
            options: cx.options,
            version: cx.encoder.format().version,
        };
        let completed = advisory::completed(delivery, cx.options);
        let delivery = completed.as_ref().unwrap_or(delivery);
        let mut message = convert(delivery, &receiver, &mut cx.out.scratch);
        if let (Some(reader), Some(id)) = (&part.reader, &mut message.message_id) {
            convert::message_id::set_of_stream(id, &delivery.message, reader);
        }
        if let Some(reply_to) = &message.reply_to {
            cx.advise(|it, commands| it.mention(reply_to, commands));
        }
        let destination = Some(part.destination.clone());
        consumer
            .dispatched
            .push(Dispatch::new(sequence, &message, delivery, is_pulled));
        Some(MessageDispatch {
            header: Header::default(),
            consumer_id: consumer.id.clone(),
            destination,
            message: Some(message),
            redelivery_counter: i32::try_from(delivery.attempts).unwrap_or(i32::MAX),
        })
    }

    /// Takes back the last dispatch, which could not be sent, and settles it with `outcome` if the engine has not.
    pub fn withdraw(
        &mut self,
        delivery: &Delivery,
        outcome: Option<Outcome>,
        cx: &mut Context<'_>,
    ) {
        let Some((_, consumer)) = self.of_part(delivery.consumer) else {
            return;
        };
        let is_same =
            |it: &mut Dispatch| (it.part, it.delivery) == (delivery.consumer, delivery.delivery);
        let Some(dispatch) = consumer.dispatched.list.pop_back_if(is_same) else {
            return;
        };
        if let Some(outcome) = outcome.filter(|_| !consumer.is_browser) {
            settle(delivery, outcome, cx);
        }
        if consumer.prefetch == 0 && !consumer.is_browser {
            // The client still waits for the answer to its pull.
            consumer.send_end(cx);
        } else if !dispatch.is_credited || consumer.is_browser {
            consumer
                .part(delivery.consumer)
                .into_iter()
                .for_each(|part| part.grant(1, cx));
        }
    }
}

fn settle(delivery: &Delivery, outcome: Outcome, cx: &mut Context<'_>) {
    let settle = ConsumerCommand::Settle(Settle {
        deliveries: Deliveries::One(delivery.delivery),
        outcome,
        transaction: None,
        ticket: None,
    });
    cx.submit_for(delivery.consumer, settle);
}
