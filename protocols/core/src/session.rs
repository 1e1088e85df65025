// SPDX-License-Identifier: Apache-2.0
//! One session: translates the packets on its channel into engine commands.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use hind_model::command::{Command, Metadata, SessionCommand};
use hind_model::id::{ConsumerId, SessionId, Ticket, TransactionId};
use hind_model::protocol::{Outbound, Reattachment};
use hind_model::security::login::LoginExpiry;
use hind_model::security::rights::PeerRole;
use hind_model::security::user::Identity;
use hind_model::site::{FEDERATION_NAME, REACH, SiteCommand};

use crate::channel::{Channel, is_confirmable};
use crate::codec::packet::connection::PacketsConfirmed;
use crate::codec::packet::session::{AddMetadata, AddMetadataConfirmed, CreateSession};
use crate::codec::{Dialect, Packet, SimpleString, channel, hornetq};
use crate::consumer::Consumer;
use crate::context::{Context, number, send_packet};
use crate::greeting;
use crate::producer::LastAddress;
use crate::response::Expected;
use crate::transaction::Branch;
use crate::upload::Upload;

/// The metadata key that JMS clients set on every session.
const JMS_SESSION: &str = "jms-session";

/// The transaction and acknowledgement modes from the client's CREATESESSION.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionMode {
    /// The session takes part in XA transactions.
    pub xa: bool,
    /// Sends are not part of a transaction.
    pub auto_commit_sends: bool,
    /// Acknowledgements are not part of a transaction.
    pub auto_commit_acks: bool,
    /// A message is acknowledged by being sent.
    pub pre_acknowledge: bool,
}

/// A Core session.
///
/// Requests are processed in order, and answered when their effects are durable. A transacted session has one transaction at a
/// time, which begins with its first send or acknowledgement.
#[derive(Debug)]
pub(crate) struct Session {
    pub channel: Channel,
    /// The name that the client gave the session. Reattachment finds the session by it.
    pub name: Arc<str>,
    /// The name under which the host knows it; `None`: no client may reattach it.
    pub known_as: Option<Arc<str>>,
    pub mode: SessionMode,
    pub consumers: BTreeMap<u32, Consumer>,
    /// The open local transaction, or the current XA branch.
    pub transaction: Option<TransactionId>,
    pub branch: Option<Branch>,
    pub last_transaction: u32,
    /// The client is a JMS client.
    pub is_jms: bool,
    /// Where messages without an address go, and the address of the last one.
    pub addresses: LastAddress,
    pub upload: Option<Upload>,
    /// A producer of the session has been granted credit.
    pub has_had_credit: bool,
    last_body: u32,
    /// The sizes of received packets that are still being processed, oldest first. Each can be confirmed when all requests up
    /// to its ticket are answered.
    unconfirmed: VecDeque<(Ticket, usize)>,
    /// The client has sent SESS_CLOSE.
    is_closed: bool,
    /// The client has sent SESS_STOP. No pending delivery begins before SESS_START.
    pub is_stopped: bool,
    /// When the token of its login ends the connection.
    pub login_expiry: Option<Box<LoginExpiry>>,
}

impl Session {
    /// Opens a session after a successful login. Its consumers wait for SESS_START.
    pub fn open(
        channel: Channel,
        create: &CreateSession,
        identity: Identity,
        cx: &mut Context<'_>,
    ) -> Self {
        let session = Self {
            channel,
            name: create.name.as_str().into(),
            known_as: None,
            mode: SessionMode {
                xa: create.xa,
                auto_commit_sends: create.auto_commit_sends,
                auto_commit_acks: create.auto_commit_acks,
                pre_acknowledge: create.pre_acknowledge,
            },
            consumers: BTreeMap::new(),
            transaction: None,
            branch: None,
            last_transaction: 0,
            is_jms: false,
            addresses: LastAddress::new(create.default_address.as_deref(), cx),
            upload: None,
            has_had_credit: false,
            last_body: 0,
            unconfirmed: VecDeque::new(),
            is_closed: false,
            is_stopped: false,
            login_expiry: None,
        };
        let client_id = create.client_id.0.iter().flatten().next();
        let open = SessionCommand::Open {
            identity,
            client_id: client_id.map(|id| Arc::from(id.as_str())),
        };
        cx.submit(Command::Session(session.id(), open));
        cx.submit(Command::Session(session.id(), SessionCommand::Stop(None)));
        session
    }

    /// The engine's id of the session.
    pub fn id(&self) -> SessionId {
        SessionId(u64::from(number(&self.channel)))
    }

    /// The engine's id of one of its consumers.
    pub fn consumer_id(&self, consumer: u32) -> ConsumerId {
        ConsumerId(self.id().0 << 32 | u64::from(consumer))
    }

    /// Whether a received packet is still being processed.
    pub fn is_busy(&self) -> bool {
        !self.unconfirmed.is_empty()
    }

    /// Whether the session can be reattached over another connection.
    pub fn can_reattach(&self) -> bool {
        self.channel.is_resumable() && self.known_as.is_some()
    }

    /// Takes its name from the host, so that no client reattaches it.
    pub fn forget(&mut self, out: &mut Outbound) {
        let name = self.known_as.take();
        out.succession.extend(name.map(Reattachment::Forgotten));
    }

    /// A new id for an upload or download.
    pub fn next_body(&mut self) -> u64 {
        self.last_body = self.last_body.wrapping_add(1);
        self.id().0 << 32 | u64::from(self.last_body)
    }

    /// Handles a packet whose frame had `size` bytes.
    pub fn receive(&mut self, packet: Packet, size: usize, cx: &mut Context<'_>) {
        if self.is_closed {
            return;
        }
        let counts = self.channel.is_resumable() && is_confirmable(&packet);
        self.handle_packet(packet, cx);
        if counts {
            self.unconfirmed.push_back((cx.requests.last(), size));
            self.confirm(cx);
            if self.is_busy() {
                cx.requests.wait(number(&self.channel));
            }
        }
    }

    fn handle_packet(&mut self, packet: Packet, cx: &mut Context<'_>) {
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
                cx.submit(Command::Session(self.id(), SessionCommand::Start));
                for number in self.consumers.keys().copied().collect::<Vec<_>>() {
                    self.send_pending(number, cx);
                }
            }
            Packet::StopSession(()) => {
                self.is_stopped = true;
                let ticket = cx.ticket(&self.channel, Expected::Null(None));
                let stop = SessionCommand::Stop(Some(ticket));
                cx.submit(Command::Session(self.id(), stop));
            }
            Packet::CloseSession(()) => self.close(cx),
            Packet::AddMetadata(metadata) => {
                self.metadata(metadata.key, metadata.data, false, true, cx);
            }
            Packet::AddMetadataConfirmed(it) if it.key == REACH && !it.requires_confirmation => {
                take_reach(it, cx)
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
                // A confirmation of packets that were never sent is ignored. At worst, that client cannot reattach.
                let _ = self.channel.confirmed(command_id);
            }
            other => self.handle_xa(other, cx),
        }
    }

    fn close(&mut self, cx: &mut Context<'_>) {
        if let Some(confirmed) = self.channel.flush() {
            self.send_confirmation(confirmed, cx);
        }
        self.is_closed = true;
        self.forget(cx.out);
        self.consumers.clear();
        self.upload = None;
        let ticket = cx.ticket(&self.channel, Expected::Closed);
        let close = SessionCommand::Close(Some(ticket));
        cx.submit(Command::Session(self.id(), close));
    }

    fn metadata(
        &mut self,
        key: String,
        value: String,
        unique: bool,
        requires_response: bool,
        cx: &mut Context<'_>,
    ) {
        if !requires_response && let Some(command) = greeting::site_command(&key, &value) {
            return cx.submit(Command::Site(command));
        }
        self.is_jms |= key == JMS_SESSION;
        // This is all the handshake that a Core federation has.
        if key == FEDERATION_NAME && self.consumers.is_empty() {
            cx.submit(Command::Peer(self.id(), PeerRole::CoreFederation));
        }
        let ticket = requires_response.then(|| cx.ticket(&self.channel, Expected::Null(None)));
        let metadata = Metadata {
            key: key.into(),
            value: value.into(),
            unique,
            ticket,
        };
        let metadata = SessionCommand::Metadata(Box::new(metadata));
        cx.submit(Command::Session(self.id(), metadata));
    }

    /// The client's filter with Artemis's identifiers; empty if there is none.
    pub fn filter(&self, filter: Option<SimpleString>, cx: &Context<'_>) -> String {
        match (filter, cx.dialect) {
            (None, _) => String::new(),
            (Some(filter), Dialect::Artemis) => filter.0,
            (Some(filter), Dialect::HornetQ) => hornetq::filter(&filter).into_owned(),
        }
    }

    /// A ticket, if the client waits for a response or the packet has to be confirmed.
    pub fn ticket_if(
        &mut self,
        requires_response: bool,
        correlation: Option<i64>,
        cx: &mut Context<'_>,
    ) -> Option<Ticket> {
        if requires_response {
            Some(cx.ticket(&self.channel, Expected::Null(correlation)))
        } else if self.channel.is_resumable() {
            Some(cx.ticket(&self.channel, Expected::Nothing))
        } else {
            None
        }
    }

    /// Responds to a call that has no work for the engine. As with Artemis, a program may take the response to any call as proof that
    /// its earlier sends and acknowledgements are stored.
    pub fn respond_when_stored(&mut self, correlation: Option<i64>, cx: &mut Context<'_>) {
        let ticket = cx.ticket(&self.channel, Expected::Null(correlation));
        cx.submit(Command::Session(self.id(), SessionCommand::Barrier(ticket)));
    }

    /// Delays the confirmation of the packets received so far until all requests made by now are answered.
    pub fn hold_confirmations(&mut self, cx: &mut Context<'_>) {
        for (ticket, _) in &mut self.unconfirmed {
            *ticket = cx.requests.last();
        }
        cx.requests.wait(number(&self.channel));
    }

    /// Counts the packets that have been processed, and confirms them whenever the confirmation window is full.
    pub fn confirm(&mut self, cx: &mut Context<'_>) {
        while let Some((ticket, size)) = self.unconfirmed.front().copied()
            && cx.requests.is_answered_up_to(ticket)
        {
            self.unconfirmed.pop_front();
            if let Some(confirmed) = self.channel.processed(size) {
                self.send_confirmation(confirmed, cx);
            }
        }
    }

    /// Confirms the processed packets even if the confirmation window is not full.
    pub fn confirm_all(&mut self, cx: &mut Context<'_>) {
        if let Some(confirmed) = self.channel.flush() {
            self.send_confirmation(confirmed, cx);
        }
    }

    fn send_confirmation(&mut self, command_id: i32, cx: &mut Context<'_>) {
        let confirmed = Packet::PacketsConfirmed(PacketsConfirmed { command_id });
        cx.send(&mut self.channel, &confirmed);
    }
}

/// Passes on the reach of a federating Hind. An empty one asks whether this broker takes it; earlier releases do not answer.
fn take_reach(AddMetadataConfirmed { key, data, .. }: AddMetadataConfirmed, cx: &mut Context<'_>) {
    if data.is_empty() {
        send_packet(
            &Packet::AddMetadata(AddMetadata { key, data }),
            channel::CONTROL,
            cx.version,
            cx.out,
        );
    } else {
        cx.submit(Command::Site(SiteCommand::Reach(data.into())));
    }
}
