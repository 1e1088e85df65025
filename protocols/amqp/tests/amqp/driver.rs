// SPDX-License-Identifier: Apache-2.0
//! The AMQP side of the test driver: what a client sends and receives, and common starting states.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_amqp::codec::{
    Attach, Begin, Composite, DeliveryState, Descriptor, Detach, Disposition, Encoder, Flow, Frame,
    FrameKind, Items, Map, Open, Outcome, ProtocolHeader, ProtocolId, Role, Source, Symbols,
    Target, TargetOrCoordinator, Transfer, Value,
};
use hind_amqp::{Connection, Options};
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettings;
use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, Deliveries, Outcome as EngineOutcome, ResourceCommand,
    Send, SessionCommand, TransactionCommand, UploadCommand,
};
use hind_model::event::QueueFacts;
use hind_model::id::{ConsumerId, DeliveryId, Ticket};
use hind_model::message::{Kind, Message};
use hind_model::site::SiteCommand;
use hind_model::terminus::TerminusCommand;
pub use hind_test_driver::WALL;

use crate::rendering::Sent;

/// The shared driver around an AMQP connection.
#[derive(Debug)]
pub struct Driver(hind_test_driver::Driver<Connection>);

impl Deref for Driver {
    type Target = hind_test_driver::Driver<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Driver {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Driver {
    /// A connection just accepted.
    pub fn new() -> Self {
        Self::with(Options::default())
    }

    pub fn with(options: Options) -> Self {
        let machine = Connection::new(Arc::new(options), "node".into(), 0x1234_5678_9abc_def0);
        Self(hind_test_driver::Driver::new(machine))
    }

    /// A client that has logged in without SASL and has sent no frame yet.
    pub fn authenticated(mut self) -> Self {
        self.header(ProtocolId::Amqp);
        self.accept_login();
        self.expects(["AMQP 0 1.0.0"]);
        self
    }

    /// A client whose connection is open.
    pub fn open(self, open: &Open<'_>) -> Self {
        let mut driver = self.authenticated();
        driver.sends_frame(open);
        driver.completes_all();
        driver.expects(["open"]);
        driver
    }

    /// A client with a session on channel 0.
    pub fn begun() -> Self {
        Self::new().open(&open()).begin(&begin())
    }

    pub fn begin(mut self, begin: &Begin<'_>) -> Self {
        self.sends_frame(begin);
        self.completes_all();
        self.expects(["begin"]);
        self
    }

    /// A client that sends to `orders` on the link of handle 0.
    pub fn sending() -> Self {
        let mut driver = Self::begun();
        driver.attach(&sends_to("orders", 0));
        driver
    }

    /// A client that receives from `orders` on the link of handle 0, and has given credit for ten messages.
    pub fn receiving() -> Self {
        let mut driver = Self::begun();
        driver.attach(&receives_from("orders", 0));
        driver.grants(0, 10);
        driver
    }

    /// Attaches a link while the engine completes all commands, and returns those. The broker's frames are consumed.
    pub fn attach(&mut self, attach: &Attach<'_>) -> Vec<Command> {
        self.sends_frame(attach);
        let commands = self.completes_all();
        let output = self.frames();
        assert!(output[0].is("attach"), "{}", output[0]);
        let is_detach = |output: &Sent| output.is("detach");
        assert!(!output.iter().any(is_detach), "refused: {}", output[1]);
        commands
    }

    /// The client grants credit, counted from the first message.
    pub fn grants(&mut self, handle: u32, credit: u32) {
        self.sends_frame(&Flow {
            handle: Some(handle),
            delivery_count: Some(0),
            link_credit: Some(credit),
            ..flow()
        });
        self.asked();
    }

    /// The client sends a protocol header.
    pub fn header(&mut self, id: ProtocolId) {
        self.writes(&ProtocolHeader(id).bytes());
    }

    /// The client sends a frame on channel 0.
    pub fn sends_frame<'p>(&mut self, performative: &impl Composite<'p>) {
        self.sends_frame_on(0, performative);
    }

    pub fn sends_frame_on<'p>(&mut self, channel: u16, performative: &impl Composite<'p>) {
        self.writes(&frame(channel, performative));
    }

    /// The client sends a message or a part of one.
    pub fn sends(&mut self, transfer: &Transfer<'_>, payload: &[u8]) {
        self.writes(&transferred(transfer, payload));
    }

    pub fn is_asked_to_log_in(&self) -> bool {
        self.pending_login().is_some()
    }

    /// The engine completes all commands until no more follow. Returns them.
    pub fn completes_all(&mut self) -> Vec<Command> {
        let mut all = Vec::new();
        loop {
            let commands = self.asked();
            if commands.is_empty() {
                return all;
            }
            for command in &commands {
                if let Some(ticket) = ticket(command) {
                    self.done(Some(ticket));
                }
            }
            all.extend(commands);
        }
    }

    /// The engine delivers a message to the link of this handle on channel 0. Deliveries count up from 1.
    pub fn deliver(&mut self, handle: u32, message: impl Into<Arc<Message>>) {
        self.deliver_again(ConsumerId(handle.into()), message, 0);
    }

    /// The frames that the broker has sent since the last call.
    pub fn frames(&mut self) -> Vec<Sent> {
        Sent::all(&self.output_bytes())
    }

    /// The only frame that the broker has sent.
    pub fn only_frame(&mut self) -> Sent {
        let mut output = self.frames();
        assert_eq!(output.len(), 1, "{output:#?}");
        output.remove(0)
    }

    /// Asserts that the broker has sent exactly these frames since the last call, each with at least the given fields.
    #[track_caller]
    pub fn expects<const N: usize>(&mut self, expected: [&str; N]) {
        let output = self.frames();
        let pairs = output.iter().zip(expected);
        let is_it = output.len() == N && pairs.into_iter().all(|(output, it)| output.is(it));
        let output: Vec<_> = output.iter().map(ToString::to_string).collect();
        assert!(is_it, "expected {expected:#?}\nreceived {output:#?}");
    }

    /// Asserts that the broker's last frame is a close with this condition, and that it closes the socket on the
    /// client's reply.
    #[track_caller]
    pub fn expects_close(&mut self, condition: &str) {
        let output = self.frames();
        let last = output.last().expect("a close");
        let close = format!("close channel=0 error={condition}");
        assert!(last.is(&close), "expected {close}, received {last}");
        assert_eq!(self.close, None);
        self.sends_frame(&hind_amqp::codec::Close { error: None });
        self.assert_closed_with_error();
        self.expects([]);
    }

    /// The messages that were submitted to the engine. Session commands are skipped.
    pub fn submitted_sends(&mut self) -> Vec<Send> {
        let commands = self.asked().into_iter();
        commands
            .filter_map(|command| match command {
                Command::Send(_, send) => Some(send),
                Command::Session(..) => None,
                other => panic!("expected a message: {other:?}"),
            })
            .collect()
    }

    #[track_caller]
    pub fn submitted_send(&mut self) -> Send {
        let mut sends = self.submitted_sends();
        assert_eq!(sends.len(), 1, "{sends:#?}");
        sends.remove(0)
    }

    /// The outcomes that were submitted to the engine, by the engine's delivery id.
    pub fn submitted_settles(&mut self) -> Vec<(u64, EngineOutcome)> {
        let commands = self.asked().into_iter();
        commands
            .map(|command| match command {
                Command::Consumer(_, ConsumerCommand::Settle(settle)) => match settle.deliveries {
                    Deliveries::One(DeliveryId(id)) => (id, settle.outcome),
                    other => panic!("expected one delivery: {other:?}"),
                },
                other => panic!("expected an outcome: {other:?}"),
            })
            .collect()
    }
}

/// The ticket of a command, if the engine replies to it.
pub fn ticket(command: &Command) -> Option<Ticket> {
    match command {
        Command::Session(_, command) => match command {
            SessionCommand::Close(ticket) | SessionCommand::Stop(ticket) => *ticket,
            SessionCommand::Metadata(metadata) => metadata.ticket,
            SessionCommand::Room { ticket, .. } => Some(*ticket),
            _ => None,
        },
        Command::Send(_, send) => send.ticket,
        Command::Terminus(_, TerminusCommand::Send(_, _, send)) => send.ticket,
        Command::Upload(_, UploadCommand::End { ticket, .. }) => Some(*ticket),
        Command::Consumer(_, command) => match command {
            ConsumerCommand::Open(open) | ConsumerCommand::Reopen(open) => Some(open.ticket),
            ConsumerCommand::Flush(ticket) => Some(*ticket),
            ConsumerCommand::Settle(settle) => settle.ticket,
            ConsumerCommand::Close(ticket) => *ticket,
            _ => None,
        },
        Command::Transaction(
            _,
            TransactionCommand::Commit(ticket) | TransactionCommand::Rollback(ticket),
        ) => *ticket,
        Command::Resource(_, _, ticket) | Command::Site(SiteCommand::MaySend(_, _, ticket)) => {
            Some(*ticket)
        }
        _ => None,
    }
}

/// The first of these commands that opens a consumer.
pub fn opened(commands: &[Command]) -> &ConsumerOpen {
    let mut all = commands.iter();
    let open = all.find_map(|command| match command {
        Command::Consumer(_, ConsumerCommand::Open(open)) => Some(&**open),
        _ => None,
    });
    open.unwrap_or_else(|| panic!("expected a consumer: {commands:#?}"))
}

/// The commands for addresses and queues among these.
pub fn resources(commands: Vec<Command>) -> Vec<ResourceCommand> {
    let all = commands.into_iter();
    all.filter_map(|command| match command {
        Command::Resource(_, command, _) => Some(command),
        _ => None,
    })
    .collect()
}

/// The subscription `link` of the container `c` to `news`, as the engine describes it.
pub fn subscription() -> QueueFacts {
    QueueFacts {
        exists: true,
        name: "c.link".into(),
        address: "news".into(),
        routing: RoutingType::Multicast,
        filter: "".into(),
        durable: true,
        temporary: false,
        auto_created: false,
        configured: false,
        consumers: 0,
        messages: 0,
        options: QueueOptions::default(),
        settings: Arc::new(AddressSettings::default()),
    }
}

/// An encoded frame.
pub fn frame<'p>(channel: u16, performative: &impl Composite<'p>) -> Vec<u8> {
    let mut out = BytesMut::new();
    Frame::write(FrameKind::Amqp, channel, &mut out, |out| {
        performative.write(&mut Encoder::new(out));
    });
    out.to_vec()
}

/// An encoded transfer frame on channel 0 with its payload.
pub fn transferred(transfer: &Transfer<'_>, payload: &[u8]) -> Vec<u8> {
    let mut out = BytesMut::new();
    Frame::write(FrameKind::Amqp, 0, &mut out, |out| {
        transfer.write(&mut Encoder::new(out));
        out.extend_from_slice(payload);
    });
    out.to_vec()
}

/// An encoded message whose body is a string.
pub fn text(text: &str) -> Vec<u8> {
    let mut out = BytesMut::from(&[0, 0x53, 0x77][..]);
    Encoder::new(&mut out).value(&Value::String(text));
    out.to_vec()
}

/// A JMS selector filter, as an encoded map entry.
pub fn selector(expression: &str) -> Vec<u8> {
    let mut out = BytesMut::new();
    let mut pair = Encoder::new(&mut out);
    pair.value(&Value::Symbol("jms-selector"));
    pair.descriptor(Descriptor::Name("apache.org:selector-filter:string"));
    pair.value(&Value::String(expression));
    out.to_vec()
}

/// A map of `pairs` encoded entries.
pub fn map(pairs: usize, encoded: &[u8]) -> Map<'_> {
    let count = 2 * pairs;
    Map(Items { count, encoded })
}

/// A text message that arrived over another protocol.
pub fn message(text: &str) -> Message {
    let body = Bytes::copy_from_slice(text.as_bytes());
    let mut message = Message::new(Arc::from("orders"), Kind::Text, body);
    message.durable = false;
    message
}

/// An open frame with only the mandatory field.
pub fn open() -> Open<'static> {
    Open {
        container_id: "c",
        hostname: None,
        max_frame_size: None,
        channel_max: None,
        idle_time_out: None,
        outgoing_locales: Symbols::default(),
        incoming_locales: Symbols::default(),
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

/// A begin frame with windows of a thousand transfers.
pub fn begin() -> Begin<'static> {
    Begin {
        remote_channel: None,
        next_outgoing_id: 0,
        incoming_window: 1000,
        outgoing_window: 1000,
        handle_max: None,
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

/// The flow frame of a session that has had no transfers.
pub fn flow() -> Flow<'static> {
    Flow {
        next_incoming_id: Some(0),
        incoming_window: 1000,
        outgoing_window: 1000,
        ..Flow::default()
    }
}

/// A link on which the client sends.
pub fn sends_to(address: &str, handle: u32) -> Attach<'_> {
    let target = Target {
        address: Some(Value::String(address)),
        ..target()
    };
    Attach {
        target: Some(TargetOrCoordinator::Target(Box::new(target))),
        initial_delivery_count: Some(0),
        ..link(Role::Sender, handle)
    }
}

/// A link on which the client receives.
pub fn receives_from(address: &str, handle: u32) -> Attach<'_> {
    let address = Some(Value::String(address));
    receives(
        Source {
            address,
            ..source()
        },
        handle,
    )
}

/// A link on which the client receives from `source`.
pub fn receives(source: Source<'_>, handle: u32) -> Attach<'_> {
    Attach {
        source: Some(Box::new(source)),
        ..link(Role::Receiver, handle)
    }
}

/// A link without source and target.
pub fn link(role: Role, handle: u32) -> Attach<'static> {
    Attach {
        name: "link",
        handle,
        role,
        snd_settle_mode: None,
        rcv_settle_mode: None,
        source: None,
        target: None,
        unsettled: None,
        incomplete_unsettled: false,
        initial_delivery_count: None,
        max_message_size: None,
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

/// A source without fields.
pub fn source() -> Source<'static> {
    Source::default()
}

/// A target without fields: an anonymous relay.
pub fn target() -> Target<'static> {
    Target::default()
}

/// A message on the link of handle 0, or the first part of one.
pub fn transfer(id: u32) -> Transfer<'static> {
    Transfer {
        delivery_id: Some(id),
        delivery_tag: Some(b"tag"),
        message_format: Some(0),
        ..part()
    }
}

/// A further part of a message on the link of handle 0.
pub fn part() -> Transfer<'static> {
    Transfer::default()
}

/// The disposition by which a receiver settles the deliveries from `first` to `last`.
pub fn settles(first: u32, last: u32, outcome: Outcome<'_>) -> Disposition<'_> {
    Disposition {
        role: Role::Receiver,
        first,
        last: Some(last),
        settled: true,
        state: Some(DeliveryState::Outcome(outcome)),
        batchable: false,
    }
}

/// A detach frame without an error.
pub fn detach(handle: u32, closed: bool) -> Detach<'static> {
    Detach {
        handle,
        closed,
        error: None,
    }
}
