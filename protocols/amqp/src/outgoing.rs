// SPDX-License-Identifier: Apache-2.0
//! The machine of a broker connection: the client's side of the handshake, and then an ordinary [`Connection`] with one session.

mod sasl;

use std::sync::Arc;

use bytes::{Buf, BufMut, BytesMut};
use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::outgoing::{Dial, OutgoingId, Report, Task};
use hind_model::protocol::{self, Close, Outbound, PeerViolation};
use hind_model::run::{self, RunReport};
use hind_model::site::SiteTask;
use hind_model::time::{Instant, Now};
use hind_model::topology::host_and_port;

use crate::admission;
use crate::channels::Channels;
use crate::codec::{
    self, Begin, Frame, FrameKind, Performative, ProtocolHeader, ProtocolId, Symbols, Value,
    write_frame,
};
use crate::connection::{Connection, State, report_run};
use crate::idle_timeout::IdleTimeout;
use crate::open::{CONNECTION_INFO, CONNECTION_NAME, RemoteOpen, SHARED_SUBSCRIPTIONS, TRANSFERS};
use crate::options::Options;
use crate::session;
use crate::site::{Entries, describe};
pub use sasl::Sasl;
use sasl::{Login, Progress};

/// The machine for a socket that has just connected for a [`Task::Site`]. Its first bytes and commands are appended to `out`.
///
/// It reports every failure as [`Close::Refused`] with the reason. `seed` must be unpredictable.
pub fn connection(
    dial: &Dial,
    options: Arc<Options>,
    sasl: Sasl,
    seed: u64,
    now: Now,
    out: &mut Outbound,
) -> Box<Dialled> {
    let Task::Site(task) = &dial.task else {
        unreachable!("the other tasks speak Core");
    };
    report(dial.id, Report::Opened, out);
    put_header(ProtocolId::Sasl, out);
    let host = host_and_port(&dial.address).map_or(&*dial.address, |(host, _)| host);
    let handshake = Handshake {
        id: dial.id,
        task: (**task).clone(),
        host: host.to_owned(),
        run: dial.run().map(str::to_owned),
        login: Login::new(sasl, dial.credentials.clone()),
        awaits: Awaits::SaslHeader,
        until: now.monotonic.after(dial.timeouts.call_timeout),
    };
    Box::new(Dialled {
        handshake: Some(Box::new(handshake)),
        connection: Connection::new(options, Arc::clone(&task.node_id), seed),
    })
}

/// The machine of a broker connection.
#[derive(Debug)]
pub struct Dialled {
    /// Set until the session has begun. Meanwhile `connection` gets no input.
    handshake: Option<Box<Handshake>>,
    connection: Connection,
}

#[derive(Debug)]
struct Handshake {
    id: OutgoingId,
    task: SiteTask,
    host: String,
    /// The statement of this broker's run.
    run: Option<String>,
    login: Login,
    awaits: Awaits,
    until: Instant,
}

#[derive(Debug)]
enum Awaits {
    SaslHeader,
    SaslFrame,
    AmqpHeader,
    Open,
    /// With the peer's open frame, and its `channel-max`.
    Begin(RemoteOpen, Option<u16>),
}

fn report(id: OutgoingId, report: Report, out: &mut Outbound) {
    out.commands.push(Command::Outgoing(id, Box::new(report)));
}

fn put_header(protocol: ProtocolId, out: &mut Outbound) {
    let header = ProtocolHeader(protocol).bytes();
    out.bytes.head().put_slice(&header);
}

impl Handshake {
    /// Reads until the input ends or the session has begun, which the result tells.
    fn read(
        &mut self,
        connection: &mut Connection,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<bool, String> {
        loop {
            if let Awaits::SaslHeader | Awaits::AmqpHeader = self.awaits {
                let Some(header) = input.first_chunk() else {
                    return Ok(false);
                };
                self.header(ProtocolHeader::read(*header))?;
                input.advance(ProtocolHeader::LENGTH);
                continue;
            }
            let frame = Frame::next(input, connection.options.frame_size_max as usize);
            let Some(frame) = frame.map_err(|it| it.detail)? else {
                return Ok(false);
            };
            let length = frame.length;
            let has_begun = !frame.body.is_empty() && self.frame(connection, &frame, now, out)?;
            input.advance(length);
            if has_begun {
                return Ok(true);
            }
        }
    }

    fn header(&mut self, header: Option<ProtocolHeader>) -> Result<(), &'static str> {
        self.awaits = match (&self.awaits, header.map(|it| it.0)) {
            (Awaits::SaslHeader, Some(ProtocolId::Sasl)) => Awaits::SaslFrame,
            (Awaits::AmqpHeader, Some(ProtocolId::Amqp)) => Awaits::Open,
            (Awaits::SaslHeader, Some(ProtocolId::Amqp)) => {
                return Err("the server does not offer SASL; enable it there");
            }
            _ => {
                return Err(
                    "the server does not answer in AMQP 1.0; check the port and sslEnabled",
                );
            }
        };
        Ok(())
    }

    /// Returns whether the session has begun.
    fn frame(
        &mut self,
        connection: &mut Connection,
        frame: &Frame<'_>,
        now: Now,
        out: &mut Outbound,
    ) -> Result<bool, String> {
        if let Awaits::SaslFrame = self.awaits {
            if frame.kind != FrameKind::Sasl {
                return Err("the server sent an AMQP frame before the SASL outcome".to_owned());
            }
            let progress = self.login.step(frame.body, &self.host, out.bytes.head());
            let refused = |why: &String| report(self.id, Report::LoginRefused(why.clone()), out);
            if let Progress::Done = progress.inspect_err(refused)? {
                self.open(&connection.options, out);
            }
            return Ok(false);
        }
        let (performative, _) = Performative::read(frame.body).map_err(|it| it.detail)?;
        match (&performative, &self.awaits) {
            (Performative::Open(open), Awaits::Open) => {
                let remote = RemoteOpen::read(open).map_err(|it| it.description)?;
                if remote.container_id == self.task.node_id {
                    return Err("the server is this broker itself; correct the URI".to_owned());
                }
                self.awaits = Awaits::Begin(remote, open.channel_max);
                Ok(false)
            }
            (Performative::Begin(begin), Awaits::Begin(remote, channel_max))
                if begin.remote_channel == Some(0) =>
            {
                let options = Arc::clone(&connection.options);
                let idle = IdleTimeout::new(options.idle_time_out, remote.idle_time_out, now);
                let (node_id, seed) = (Arc::clone(&connection.node_id), connection.seed);
                let identity = Default::default();
                let mut channels = Channels::new(
                    options,
                    node_id,
                    identity,
                    remote.clone(),
                    *channel_max,
                    seed,
                );
                channels.tunnel = connection.tunnel;
                channels.dialled((self.id, self.task.clone()), now, frame.channel, begin, out);
                connection.state = State::Open(Box::new(channels));
                (connection.idle, connection.has_opened) = (Some(idle), true);
                Ok(true)
            }
            (Performative::Close(codec::Close { error: Some(error) }), _)
                if error.condition.0 == admission::REFUSED =>
            {
                report_run(RunReport::Refused, out);
                Err(run::REFUSED.to_owned())
            }
            (Performative::Close(close), _) => {
                Err(describe("the connection", close.error.as_ref()))
            }
            _ => Err("the server sent another frame in place of open and begin".to_owned()),
        }
    }

    /// Sends the AMQP header, the open frame and the begin frame at once [AMQP 2.4.2].
    fn open(&mut self, options: &Options, out: &mut Outbound) {
        put_header(ProtocolId::Amqp, out);
        let mut info = Entries::default();
        info.text(CONNECTION_NAME, Value::String(&self.task.connection.name));
        info.text("nodeId", Value::String(&self.task.node_id));
        let mut properties = Entries::default();
        properties.symbol("product", Value::String(&options.product.0));
        properties.symbol("version", Value::String(&options.product.1));
        properties.symbol(CONNECTION_INFO, Value::Map(info.map()));
        if let Some(run) = &self.run {
            properties.symbol(run::KEY, Value::String(run));
        }
        let idle = options.idle_time_out.map(|idle| idle.as_millis() / 2);
        let open = codec::Open {
            container_id: &self.task.node_id,
            hostname: Some(&self.host),
            max_frame_size: Some(options.frame_size_max),
            channel_max: Some(0),
            idle_time_out: idle.and_then(|idle| u32::try_from(idle).ok()),
            outgoing_locales: Symbols::default(),
            incoming_locales: Symbols::default(),
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols(vec![SHARED_SUBSCRIPTIONS, TRANSFERS]),
            properties: Some(properties.map()),
        };
        write_frame(0, &open, out.bytes.head());
        let begin: Begin<'_> = session::begin_frame(None);
        write_frame(0, &begin, out.bytes.head());
        self.awaits = Awaits::AmqpHeader;
    }
}

impl Dialled {
    /// Lets its links carry messages in their Core encoding.
    #[must_use]
    pub fn with_tunnelling(
        mut self: Box<Self>,
        tunnelling: &'static dyn protocol::Tunnelling,
    ) -> Box<Self> {
        self.connection.tunnel = Some(tunnelling);
        self
    }

    fn end(&mut self, close: Close, out: &mut Outbound) {
        (self.handshake, self.connection.state) = (None, State::Closed);
        out.close = Some(close);
    }
}

impl protocol::Connection for Dialled {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if let Some(handshake) = &mut self.handshake {
            match handshake.read(&mut self.connection, now, input, out) {
                Ok(false) => return Ok(()),
                Ok(true) => self.handshake = None,
                Err(why) => self.end(Close::Refused(why), out),
            }
        }
        self.connection.receive(now, input, out)
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match (&event, &self.connection.state) {
            (_, State::Closed) | (Event::Topology(_), _) => {}
            (Event::Stopping, state) => {
                if let State::Open(_) = state {
                    write_frame(0, &codec::Close { error: None }, out.bytes.head());
                }
                self.end(Close::Orderly, out);
            }
            _ if self.handshake.is_some() => {}
            _ => self.connection.event(now, event, out),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match &self.handshake {
            Some(handshake) => Some(handshake.until),
            None => self.connection.deadline(),
        }
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        match &self.handshake {
            Some(handshake) if handshake.until <= now.monotonic => {
                let why = "the server did not complete the AMQP handshake in time";
                self.end(Close::Refused(why.to_owned()), out);
            }
            Some(_) => {}
            None => self.connection.expire(now, out),
        }
    }

    fn paused(&self) -> bool {
        self.handshake.is_none() && self.connection.paused()
    }
}
