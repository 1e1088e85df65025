// SPDX-License-Identifier: Apache-2.0
//! The connection state of a simulated AMQP client.

use bytes::{BufMut, BytesMut};
use hind_amqp::codec::{
    Begin, Close, Composite, Encoder, Frame, FrameKind, Open, ProtocolHeader, ProtocolId, SaslInit,
    Symbol, Symbols,
};

use super::idle::{self, Idle};
use super::link::LinkKind;
use super::session::{self, Sent, Session};
use super::transaction::OpenTransaction;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{ConnectionNumber, Uid};
use crate::simulator::network::LinkId;

/// The state of the client's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// Not connected.
    Away,
    /// SASL, open and begin were sent; ends with the broker's replies.
    Connecting,
    /// The client may send any frame.
    Connected,
    /// Its close frame was sent; ends with the broker's.
    Leaving,
    /// Both close frames were exchanged; ends when the network link does.
    Closed,
}

/// The result of one step of the client.
#[derive(Debug, Default)]
pub struct ClientOutput {
    /// The bytes to send.
    pub bytes: Vec<u8>,
    /// The client breaks its network link after sending them.
    pub breaks: bool,
}

/// A simulated AMQP client that works at the byte level.
#[derive(Debug)]
pub struct Client {
    /// Its index among the AMQP clients.
    pub number: usize,
    /// The state of its connection.
    pub stage: Stage,
    /// Its current network link.
    pub link: Option<LinkId>,
    /// The idle timers of both ends.
    pub idle: Idle,
    pub(super) connection: Option<ConnectionNumber>,
    pub(super) input: BytesMut,
    /// The client's `max-frame-size`.
    pub(super) frame_max: u32,
    /// The broker's `max-frame-size`.
    pub(super) broker_frame_max: usize,
    pub(super) sessions: [Session; 2],
    /// Transactions that are open.
    pub(super) transactions: Vec<OpenTransaction>,
    /// The id of a transaction that ended when its coordinator link was detached.
    pub(super) gone: Option<Vec<u8>>,
    /// Messages with a duplicate id whose outcome the client never received.
    pub(super) unconfirmed: Vec<Uid>,
    pub(super) last_link: usize,
}

impl Client {
    /// A client that has never connected.
    pub fn new(number: usize) -> Self {
        Self {
            number,
            stage: Stage::Away,
            link: None,
            idle: Idle::default(),
            connection: None,
            input: BytesMut::new(),
            frame_max: 0,
            broker_frame_max: 0,
            sessions: Default::default(),
            transactions: Vec::new(),
            gone: None,
            unconfirmed: Vec::new(),
            last_link: 0,
        }
    }

    pub(super) fn connection(&self) -> ConnectionNumber {
        self.connection.expect("acts only while connected")
    }

    /// The channel of a session in the frames of this client.
    pub(super) fn channel(at: usize) -> u16 {
        3 * u16::try_from(at).expect("there are two") + 1
    }

    /// Returns the bytes that open a connection on a new network link: SASL, open and begin, pipelined.
    pub fn connect(
        &mut self,
        link: LinkId,
        connection: ConnectionNumber,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        self.link = Some(link);
        self.connection = Some(connection);
        self.stage = Stage::Connecting;
        self.input.clear();
        self.idle = Idle::new(cx.now);
        self.frame_max = cx.random.pick(&[512, 700, 4_000, 100_000]);
        cx.counters.hit("amqp_out.open");
        let mut out = BytesMut::new();
        if cx.random.chance(70) {
            log_in(cx.random.chance(50), &mut out);
        }
        out.put_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
        let container = format!("amqp{}", self.number);
        let open = Open {
            container_id: &container,
            hostname: Some("simulated"),
            max_frame_size: Some(self.frame_max),
            channel_max: None,
            idle_time_out: Some(idle::TIME_OUT as u32),
            outgoing_locales: Symbols::default(),
            incoming_locales: Symbols::default(),
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
        };
        out.put_slice(&frame(0, &open, &[]));
        for at in 0..self.sessions.len() {
            out.put_slice(&self.begin(at, cx));
        }
        out.to_vec()
    }

    /// Begins a session.
    pub(super) fn begin(&mut self, at: usize, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("amqp_out.begin");
        let start = cx.random.pick(&[0, u32::MAX - 9]);
        let session = &mut self.sessions[at];
        *session = Session {
            stage: session::Stage::Beginning,
            window: cx.random.pick(&[1, 3, 50, 1_000, 1_000]),
            next_outgoing: start,
            next_delivery: start,
            ..Session::default()
        };
        let begin = Begin {
            remote_channel: None,
            next_outgoing_id: start,
            incoming_window: session.window,
            outgoing_window: i32::MAX as u32,
            handle_max: None,
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
        };
        frame(Self::channel(at), &begin, &[])
    }

    /// An empty frame, which resets the broker's idle timeout.
    pub fn ping(&self) -> Vec<u8> {
        let mut out = BytesMut::new();
        Frame::write(FrameKind::Amqp, 0, &mut out, |_| {});
        out.to_vec()
    }

    /// Closes the connection in order.
    pub fn leave(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("amqp_out.close");
        self.stage = Stage::Leaving;
        for at in 0..self.sessions.len() {
            self.abandon_partial_transfers(at, cx);
        }
        cx.model.leaving(self.connection());
        frame(0, &Close { error: None }, &[])
    }

    /// Records in the model that the partly sent messages of a session will never be completed.
    pub(super) fn abandon_partial_transfers(&mut self, at: usize, cx: &mut Context<'_>) {
        let connection = self.connection();
        for link in self.sessions[at].links.values_mut() {
            if let LinkKind::Produces(producer) = &mut link.work
                && let Some(rest) = producer.rest.take()
            {
                cx.model.broken_off(connection, rest.uid);
            }
        }
    }

    /// Resets the client after its network link has ended.
    pub fn disconnected(&mut self, cx: &mut Context<'_>) {
        for at in 0..self.sessions.len() {
            self.abandon_partial_transfers(at, cx);
            for sent in std::mem::take(&mut self.sessions[at].sent).into_values() {
                sent.outcome_lost(cx.model);
                if let Sent::Message(uid) = sent {
                    self.unconfirmed.push(uid);
                }
            }
        }
        cx.model.ended(self.connection(), false);
        self.sessions = Default::default();
        self.transactions.clear();
        self.gone = None;
        self.stage = Stage::Away;
        self.link = None;
        self.connection = None;
    }
}

fn log_in(by_name: bool, out: &mut BytesMut) {
    out.put_slice(&ProtocolHeader(ProtocolId::Sasl).bytes());
    let init = SaslInit {
        mechanism: Symbol(if by_name { "PLAIN" } else { "ANONYMOUS" }),
        initial_response: by_name.then_some(b"\0client\0secret"),
        hostname: None,
    };
    Frame::write(FrameKind::Sasl, 0, out, |out| {
        init.write(&mut Encoder::new(out));
    });
}

/// A frame on a channel, with its payload.
pub(in crate::simulator) fn frame<'p>(
    channel: u16,
    performative: &impl Composite<'p>,
    payload: &[u8],
) -> Vec<u8> {
    let mut out = BytesMut::new();
    Frame::write(FrameKind::Amqp, channel, &mut out, |out| {
        performative.write(&mut Encoder::new(out));
        out.put_slice(payload);
    });
    out.to_vec()
}
