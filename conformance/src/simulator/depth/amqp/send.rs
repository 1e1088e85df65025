// SPDX-License-Identifier: Apache-2.0
//! The AMQP client's outgoing transfers, flows, detaches and ends.

use hind_amqp::codec::{DeliveryState, Detach, End, Flow, Transfer};

use super::client::{Client, frame};
use super::link::{LinkKind, PartialTransfer, Stage};
use super::message;
use super::session::{self, Sent};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{AckMode, Kind, Sending, SubscriptionId, Uid};

/// Identifies a link of a client by the index of its session and its handle.
#[derive(Clone, Copy, Debug)]
pub(super) struct LinkKey {
    pub session: usize,
    pub handle: u32,
}

/// The most bytes that a transfer frame needs beside its payload.
const HEAD_MAX: usize = 64;

/// The link fields of a flow frame.
#[derive(Clone, Copy, Debug)]
pub(super) struct Credit {
    pub messages: u32,
    /// The broker must use up the credit or give it back.
    pub drain: bool,
    /// The broker must reply with its own flow state.
    pub echo: bool,
}

impl Client {
    /// Sends a new message.
    pub(super) fn send(
        &mut self,
        key: LinkKey,
        sending: Sending,
        settled: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let uid = cx.model.sending(self.connection(), sending);
        let message = &mut cx.model.messages[uid.0];
        message.of_amqp = true;
        // What one link sends keeps its order.
        message.session = self.sessions[key.session].links[&key.handle].number;
        self.transfer_message(key.session, key.handle, uid, settled, cx)
    }

    /// Resends an unconfirmed message with its duplicate id. `None` if there is none.
    pub(super) fn send_again(&mut self, key: LinkKey, cx: &mut Context<'_>) -> Option<Vec<u8>> {
        let uid = loop {
            let uid = self.unconfirmed.pop()?;
            if cx.model.may_send_again(uid) {
                break uid;
            }
        };
        cx.counters.hit("amqp_out.send_again");
        cx.model.sending_again(self.connection(), uid);
        Some(self.transfer_message(key.session, key.handle, uid, false, cx))
    }

    fn transfer_message(
        &mut self,
        at: usize,
        handle: u32,
        uid: Uid,
        settled: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("amqp_out.transfer");
        let transaction = cx.model.messages[uid.0].sending.transaction;
        let of = |begun: &&super::transaction::OpenTransaction| Some(begun.number) == transaction;
        let name = self.transactions.iter().find(of).map(|it| it.name.clone());
        let payload = message::encode(uid, cx.model);
        let most = self.broker_frame_max - HEAD_MAX;
        let size = cx.random.pick(&[most, most, 1_000, 300]);
        let session = &mut self.sessions[at];
        let number = session.next_delivery;
        session.next_delivery = number.wrapping_add(1);
        let last = payload.chunks(size).len() - 1;
        let client = self.number;
        cx.trace.line(
            cx.now,
            format_args!("amqp{client}"),
            format_args!(
                "sends {uid} as {number}, in {} parts, {transaction:?}",
                last + 1
            ),
        );
        let tag = number.to_be_bytes();
        let part = |(place, part): (usize, &[u8])| {
            let is_first = place == 0;
            let transfer = Transfer {
                handle,
                delivery_id: is_first.then_some(number),
                delivery_tag: is_first.then_some(&tag),
                message_format: is_first.then_some(0),
                // It is enough that the last frame is settled.
                settled: settled && place == last,
                more: place < last,
                state: name.as_deref().filter(|_| is_first).map(|txn_id| {
                    DeliveryState::Transactional {
                        txn_id,
                        outcome: None,
                    }
                }),
                ..Transfer::default()
            };
            frame(Self::channel(at), &transfer, part)
        };
        let frames = payload.chunks(size).enumerate().map(part).collect();
        if !settled {
            let sent = match transaction {
                Some(_) => Sent::InTransaction(uid),
                None => Sent::Message(uid),
            };
            session.sent.insert(number, sent);
        } else if last > 0 {
            session.settled.insert(number, Sent::Settled(uid));
        }
        let Some(link) = session.links.get_mut(&handle) else {
            return Vec::new();
        };
        link.count = link.count.wrapping_add(1);
        if let LinkKind::Produces(producer) = &mut link.work {
            producer.rest = Some(PartialTransfer {
                uid,
                number,
                frames,
            });
        }
        // Now and then the rest comes later.
        let frames = match transaction.is_none() && last > 0 && cx.random.chance(30) {
            true => 1 + cx.random.index(last),
            false => last + 1,
        };
        self.continue_transfer(
            LinkKey {
                session: at,
                handle,
            },
            frames,
            cx,
        )
    }

    /// Sends up to `frames` more frames of a partly sent message.
    pub(super) fn continue_transfer(
        &mut self,
        key: LinkKey,
        frames: usize,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let connection = self.connection();
        let session = &mut self.sessions[key.session];
        let link = session.links.get_mut(&key.handle);
        let Some(LinkKind::Produces(producer)) = link.map(|link| &mut link.work) else {
            return Vec::new();
        };
        let Some(rest) = &mut producer.rest else {
            return Vec::new();
        };
        let frames = frames.min(rest.frames.len());
        let bytes: Vec<u8> = rest.frames.drain(..frames).flatten().collect();
        match rest.frames.is_empty() {
            true => {
                cx.model.sending_last(connection, rest.uid);
                producer.rest = None;
            }
            false => cx.counters.hit("amqp_out.in_parts"),
        }
        let frames = u32::try_from(frames).expect("a message is short");
        session.next_outgoing = session.next_outgoing.wrapping_add(frames);
        bytes
    }

    /// Aborts a partly sent message.
    pub(super) fn abort(&mut self, key: LinkKey, cx: &mut Context<'_>) -> Vec<u8> {
        let connection = self.connection();
        let session = &mut self.sessions[key.session];
        let link = session.links.get_mut(&key.handle);
        let Some(LinkKind::Produces(producer)) = link.map(|link| &mut link.work) else {
            return Vec::new();
        };
        let Some(rest) = producer.rest.take() else {
            return Vec::new();
        };
        cx.counters.hit("amqp_out.abort");
        cx.model.broken_off(connection, rest.uid);
        session.break_off(rest.number);
        session.next_outgoing = session.next_outgoing.wrapping_add(1);
        let aborted = Transfer {
            handle: key.handle,
            aborted: true,
            ..Transfer::default()
        };
        frame(Self::channel(key.session), &aborted, &[])
    }

    /// A flow frame with the session's incoming window and, optionally, the credit of one link.
    pub(super) fn flow(&mut self, at: usize, of: Option<(u32, Credit)>) -> Vec<u8> {
        let session = &mut self.sessions[at];
        session.limit = session.next_incoming.wrapping_add(session.window);
        let link = of.and_then(|(handle, credit)| {
            let link = session.links.get_mut(&handle)?;
            // The broker may use earlier credit until it receives this frame.
            link.limit = link.limit.max(link.count + credit.messages);
            Some((handle, link.count, credit))
        });
        let flow = Flow {
            next_incoming_id: Some(session.next_incoming),
            incoming_window: session.window,
            next_outgoing_id: session.next_outgoing,
            outgoing_window: i32::MAX as u32,
            handle: link.map(|(handle, ..)| handle),
            delivery_count: link.map(|(_, count, _)| count),
            link_credit: link.map(|(.., credit)| credit.messages),
            available: None,
            drain: link.is_some_and(|(.., credit)| credit.drain),
            echo: link.is_some_and(|(.., credit)| credit.echo),
            properties: None,
        };
        frame(Self::channel(at), &flow, &[])
    }

    /// Detaches a link; `closed` ends a subscription for good, if it is this client's alone.
    pub(super) fn detach(
        &mut self,
        key: LinkKey,
        mut closed: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("amqp_out.detach");
        let connection = self.connection();
        let session = &mut self.sessions[key.session];
        let Some(link) = session.links.get_mut(&key.handle) else {
            return Vec::new();
        };
        link.stage = Stage::Detaching;
        match &mut link.work {
            LinkKind::Produces(producer) => {
                if let Some(rest) = producer.rest.take() {
                    cx.model.broken_off(connection, rest.uid);
                    session.break_off(rest.number);
                }
            }
            LinkKind::Consumes(consumer) => {
                let place = cx.model.subscriptions[consumer.id.0].place;
                let is_durable = cx.model.places[place.0].kind == Kind::Durable;
                closed &= consumer.is_own || !is_durable;
                let delete = closed && consumer.is_own;
                if delete {
                    cx.counters.hit("amqp_out.unsubscribe");
                }
                cx.model.unsubscribing(consumer.id, delete);
                session.held.retain(|_, held| held.handle != key.handle);
            }
            LinkKind::Coordinates => self.end_transactions(key.session, cx),
        }
        let detach = Detach {
            handle: key.handle,
            closed,
            error: None,
        };
        frame(Self::channel(key.session), &detach, &[])
    }

    /// Ends a session: what is open in it is undone, and what it holds goes back.
    pub(super) fn end(&mut self, at: usize, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("amqp_out.end");
        self.abandon_partial_transfers(at, cx);
        self.end_transactions(at, cx);
        let session = &mut self.sessions[at];
        session.stage = session::Stage::Ending;
        session.held.clear();
        for link in session
            .links
            .values()
            .filter(|it| it.stage != Stage::Detaching)
        {
            if let LinkKind::Consumes(consumer) = &link.work {
                cx.model.unsubscribing(consumer.id, false);
            }
        }
        frame(Self::channel(at), &End { error: None }, &[])
    }

    /// Records the end of a consumer. Pre-settled messages in flight to it are lost.
    pub(super) fn release_subscription(id: SubscriptionId, cx: &mut Context<'_>) {
        let of = &cx.model.subscriptions[id.0];
        if of.mode == AckMode::Auto {
            let place = of.place;
            cx.model.places[place.0].lost_below = cx.model.messages.len();
        }
        cx.model.unsubscribed(id);
    }
}
