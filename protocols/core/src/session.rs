// SPDX-License-Identifier: Apache-2.0
//! One session: what its client says on its channel, and what the engine is asked for it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use hind_model::command::{Command, Metadata, SessionCommand};
use hind_model::id::{ConsumerId, SessionId, Ticket, TransactionId};
use hind_model::protocol::Reattachment;
use hind_model::security::user::Identity;

use crate::answers::Expected;
use crate::channel::{Channel, is_confirmable};
use crate::codec::packet::connection::PacketsConfirmed;
use crate::codec::packet::session::{AddMetadataConfirmed, CreateSession};
use crate::codec::{Dialect, Packet, SimpleString, hornetq};
use crate::consumer::Consumer;
use crate::context::{Context, number};
use crate::large_message::Upload;
use crate::producer::LastAddress;

/// What JMS clients say of each session, whatever its value.
const JMS_SESSION: &str = "jms-session";

/// What the client chose when it created the session.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Terms {
    /// Transactions are branches of distributed ones.
    pub xa: bool,
    /// Sends are no part of a transaction.
    pub auto_commit_sends: bool,
    /// Acknowledgements are no part of a transaction.
    pub auto_commit_acks: bool,
    /// A message is acknowledged by being sent.
    pub pre_acknowledge: bool,
}

/// A session.
///
/// Requests are dealt with in order, and answered when what they changed is durable. A session that does not commit by
/// itself has one transaction after the other, each begun by its first send or acknowledgement.
#[derive(Debug)]
pub(crate) struct Session {
    pub channel: Channel,
    /// The client's name for it, by which it finds it again.
    pub name: Arc<str>,
    pub terms: Terms,
    pub consumers: BTreeMap<u32, Consumer>,
    /// The open transaction, or the branch the session works on.
    pub transaction: Option<TransactionId>,
    pub last_transaction: u32,
    /// Its client is a JMS one.
    pub is_jms: bool,
    /// Where messages without an address go, and the address of the last one.
    pub addresses: LastAddress,
    pub upload: Option<Upload>,
    last_body: u32,
    /// Packets that are to be confirmed when they are dealt with, oldest first: with the last ticket given by then.
    arrivals: VecDeque<(Ticket, usize)>,
    /// The client has said good-bye.
    is_closed: bool,
    /// It wants no message before it says so: not even one that it was about to be sent.
    pub is_stopped: bool,
}

impl Session {
    /// Opens the session of a client that was let in. Its consumers wait for SESS_START.
    pub fn open(
        channel: Channel,
        create: &CreateSession,
        identity: Identity,
        cx: &mut Context<'_>,
    ) -> Self {
        let session = Self {
            channel,
            name: create.name.as_str().into(),
            terms: Terms {
                xa: create.xa,
                auto_commit_sends: create.auto_commit_sends,
                auto_commit_acks: create.auto_commit_acks,
                pre_acknowledge: create.pre_acknowledge,
            },
            consumers: BTreeMap::new(),
            transaction: None,
            last_transaction: 0,
            is_jms: false,
            addresses: LastAddress::new(create.default_address.as_deref(), cx),
            upload: None,
            last_body: 0,
            arrivals: VecDeque::new(),
            is_closed: false,
            is_stopped: false,
        };
        let client_id = create.client_id.0.iter().flatten().next();
        let open = SessionCommand::Open {
            identity,
            client_id: client_id.map(|id| Arc::from(id.as_str())),
        };
        cx.ask(Command::Session(session.id(), open));
        cx.ask(Command::Session(session.id(), SessionCommand::Stop(None)));
        let name = Arc::clone(&session.name);
        cx.out.succession.push(Reattachment::Known(name));
        session
    }

    /// By what the engine knows it.
    pub fn id(&self) -> SessionId {
        SessionId(u64::from(number(&self.channel)))
    }

    /// By what the engine knows one of its consumers.
    pub fn consumer_id(&self, consumer: u32) -> ConsumerId {
        ConsumerId(self.id().0 << 32 | u64::from(consumer))
    }

    /// Whether something that has arrived is not dealt with yet.
    pub fn is_busy(&self) -> bool {
        !self.arrivals.is_empty()
    }

    /// Whether it can go on over another connection.
    pub fn goes_on(&self) -> bool {
        self.channel.is_resumable() && !self.is_closed
    }

    /// A number for a large body on its way in or out.
    pub fn next_body(&mut self) -> u64 {
        self.last_body = self.last_body.wrapping_add(1);
        self.id().0 << 32 | u64::from(self.last_body)
    }

    /// A packet of its client, and how long its frame was, in bytes.
    pub fn packet(&mut self, packet: Packet, size: usize, cx: &mut Context<'_>) {
        if self.is_closed {
            return;
        }
        let counts = self.channel.is_resumable() && is_confirmable(&packet);
        self.deal_with(packet, cx);
        if counts {
            self.arrivals.push_back((cx.requests.last(), size));
            self.confirm(cx);
            if self.is_busy() {
                cx.requests.wait(number(&self.channel));
            }
        }
    }

    fn deal_with(&mut self, packet: Packet, cx: &mut Context<'_>) {
        match packet {
            Packet::Send(send) => self.send(&send, cx),
            Packet::SendLarge(send) => self.send_large(&send, cx),
            Packet::SendContinuation(part) => self.send_continuation(&part, cx),
            Packet::RequestProducerCredits(request) => self.request_credits(request, cx),
            Packet::Acknowledge(acknowledge) => self.acknowledge(&acknowledge, false, cx),
            Packet::AcknowledgeOne(acknowledge) => self.acknowledge(&acknowledge, true, cx),
            Packet::ConsumerCredits(credits) => self.consumer_credits(&credits, cx),
            Packet::ForceDelivery(force) => self.force_delivery(&force, cx),
            Packet::Expired(expired) => self.expired(&expired, cx),
            Packet::CreateConsumer(create) => self.create_consumer(create, cx),
            Packet::CloseConsumer(close) => self.close_consumer(&close, cx),
            Packet::Commit(commit) => self.commit(&commit, cx),
            Packet::Rollback(rollback) => self.rollback(&rollback, cx),
            Packet::CreateAddress(create) => self.create_address(&create, cx),
            Packet::CreateQueue(create) => self.create_queue(*create, cx),
            Packet::CreateSharedQueue(create) => self.create_shared_queue(*create, cx),
            Packet::DeleteQueue(delete) => self.delete_queue(&delete, cx),
            Packet::QueueQuery(query) => self.query_queue(&query, cx),
            Packet::BindingQuery(query) => self.query_address(&query, cx),
            Packet::StartSession(()) => {
                self.is_stopped = false;
                cx.ask(Command::Session(self.id(), SessionCommand::Start));
                for number in self.consumers.keys().copied().collect::<Vec<_>>() {
                    self.go_on(number, cx);
                }
            }
            Packet::StopSession(()) => {
                self.is_stopped = true;
                let ticket = cx.ticket(&self.channel, Expected::Null(None));
                let stop = SessionCommand::Stop(Some(ticket));
                cx.ask(Command::Session(self.id(), stop));
            }
            Packet::CloseSession(()) => self.close(cx),
            Packet::AddMetadata(metadata) => {
                self.metadata(metadata.key, metadata.data, false, true, cx);
            }
            Packet::AddMetadataConfirmed(AddMetadataConfirmed {
                key,
                data,
                requires_confirmation,
            }) => self.metadata(key, data, false, requires_confirmation, cx),
            Packet::AddUniqueMetadata(AddMetadataConfirmed { key, data, .. }) => {
                self.metadata(key, data, true, true, cx);
            }
            Packet::PacketsConfirmed(PacketsConfirmed { command_id }) => {
                // Who speaks of packets that were never sent is told nothing: it only keeps itself from resuming.
                let _ = self.channel.confirmed(command_id);
            }
            other => self.branch(other, cx),
        }
    }

    fn close(&mut self, cx: &mut Context<'_>) {
        if let Some(confirmed) = self.channel.flush() {
            self.say_confirmed(confirmed, cx);
        }
        self.is_closed = true;
        let name = Arc::clone(&self.name);
        cx.out.succession.push(Reattachment::Forgotten(name));
        self.consumers.clear();
        self.upload = None;
        let ticket = cx.ticket(&self.channel, Expected::Closed);
        let close = SessionCommand::Close(Some(ticket));
        cx.ask(Command::Session(self.id(), close));
    }

    fn metadata(
        &mut self,
        key: String,
        value: String,
        unique: bool,
        is_awaited: bool,
        cx: &mut Context<'_>,
    ) {
        self.is_jms |= key == JMS_SESSION;
        let ticket = is_awaited.then(|| cx.ticket(&self.channel, Expected::Null(None)));
        let metadata = Metadata {
            key: key.into(),
            value: value.into(),
            unique,
            ticket,
        };
        let metadata = SessionCommand::Metadata(Box::new(metadata));
        cx.ask(Command::Session(self.id(), metadata));
    }

    /// A filter in the broker's words.
    pub fn filter(&self, filter: Option<SimpleString>, cx: &Context<'_>) -> String {
        match (filter, cx.dialect) {
            (None, _) => String::new(),
            (Some(filter), Dialect::Artemis) => filter.0,
            (Some(filter), Dialect::HornetQ) => hornetq::filter(&filter).into_owned(),
        }
    }

    /// A ticket if the client waits for an answer, or for the packet to be confirmed.
    pub fn ticket_if(
        &mut self,
        is_awaited: bool,
        correlation: Option<i64>,
        cx: &mut Context<'_>,
    ) -> Option<Ticket> {
        if is_awaited {
            Some(cx.ticket(&self.channel, Expected::Null(correlation)))
        } else if self.channel.is_resumable() {
            Some(cx.ticket(&self.channel, Expected::Nothing))
        } else {
            None
        }
    }

    /// What has arrived so far is not dealt with before what has been asked by now is answered.
    pub fn hold_confirmations(&mut self, cx: &mut Context<'_>) {
        for (ticket, _) in &mut self.arrivals {
            *ticket = cx.requests.last();
        }
        cx.requests.wait(number(&self.channel));
    }

    /// Confirms what has been dealt with, if it is time.
    pub fn confirm(&mut self, cx: &mut Context<'_>) {
        while let Some((ticket, size)) = self.arrivals.front().copied()
            && cx.requests.is_answered_to(ticket)
        {
            self.arrivals.pop_front();
            if let Some(confirmed) = self.channel.dealt_with(size) {
                self.say_confirmed(confirmed, cx);
            }
        }
    }

    /// Confirms it whether it is time or not: the client has nothing else to say.
    pub fn confirm_all(&mut self, cx: &mut Context<'_>) {
        if let Some(confirmed) = self.channel.flush() {
            self.say_confirmed(confirmed, cx);
        }
    }

    fn say_confirmed(&mut self, command_id: i32, cx: &mut Context<'_>) {
        let confirmed = Packet::PacketsConfirmed(PacketsConfirmed { command_id });
        cx.say(&mut self.channel, &confirmed);
    }
}
