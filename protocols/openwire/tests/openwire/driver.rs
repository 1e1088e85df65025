// SPDX-License-Identifier: Apache-2.0
//! The shared test driver, with a client that speaks in OpenWire commands.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::command::{self as engine, ConsumerCommand, SessionCommand, TransactionCommand};
use hind_model::id::{self, Ticket};
use hind_model::message::{self, Kind};
use hind_openwire::codec::*;
use hind_openwire::{Connection, Options};

const UNLIMITED: Limits = Limits {
    buffered: usize::MAX,
    stream_from: usize::MAX,
    cache: usize::MAX,
};
pub const CONNECTION: &str = "ID:test-1:1";
/// The header of a command that requires a response.
pub const ASKS: Header = Header {
    command_id: 7,
    response_required: true,
};

/// One client and its connection.
#[derive(Debug)]
pub struct Client {
    driver: hind_test_driver::Driver<Connection>,
    encoder: Encoder,
    decoder: Decoder,
    messages: u64,
}

impl Deref for Client {
    type Target = hind_test_driver::Driver<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.driver
    }
}

impl DerefMut for Client {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.driver
    }
}

/// The defaults of the Java client.
pub fn preferences() -> Preferences {
    Preferences {
        version: 12,
        tight: true,
        cache: true,
        cache_size: 1024,
        stack_traces: true,
        max_inactivity_ms: 30_000,
        max_inactivity_initial_delay_ms: 10_000,
        ..Preferences::default()
    }
}

pub fn connection_info() -> ConnectionInfo {
    ConnectionInfo {
        header: ASKS,
        connection_id: ConnectionId {
            value: CONNECTION.into(),
        },
        client_id: Some("client".into()),
        user_name: Some("user".into()),
        ..ConnectionInfo::default()
    }
}

impl Client {
    pub fn accepted(options: Options) -> Self {
        Self {
            driver: hind_test_driver::Driver::new(Connection::new(Arc::new(options))),
            encoder: Encoder::default(),
            decoder: Decoder::default(),
            messages: 0,
        }
    }

    /// A client that has negotiated the wire format, and the broker's preferences.
    pub fn negotiated(options: Options, own: &Preferences) -> (Self, Preferences) {
        let mut client = Self::accepted(options);
        client.sends(own.to_info());
        let mut output = client.output_bytes();
        let Ok(Some(Decoded::Command(Command::WireFormatInfo(info)))) =
            client.decoder.decode(&mut output, UNLIMITED)
        else {
            panic!("expected a WireFormatInfo");
        };
        let broker = Preferences::from_info(&info).expect("valid preferences");
        let format = own.negotiate(&broker);
        (client.encoder, client.decoder) = (Encoder::new(format), Decoder::new(format));
        let rest = client.decode(output);
        assert!(matches!(rest[..], [Command::BrokerInfo(_)]), "{rest:?}");
        (client, broker)
    }

    /// A client that has logged in with `info` and opened session 1.
    pub fn connected_with(options: Options, info: ConnectionInfo) -> Self {
        let options = Options {
            support_advisory: false,
            ..options
        };
        let (mut client, _) = Self::negotiated(options, &preferences());
        client.sends(info);
        client.accept_login();
        client.confirm_all();
        client.expect_response();
        client.sends(SessionInfo {
            header: Header::default(),
            session_id: session_id(1),
        });
        client.asked();
        client
    }

    pub fn connected() -> Self {
        Self::connected_with(Options::default(), connection_info())
    }

    /// A `failover:` client that has just reconnected.
    pub fn reconnected() -> Self {
        let info = ConnectionInfo {
            fault_tolerant: true,
            failover_reconnect: true,
            ..connection_info()
        };
        Self::connected_with(Options::default(), info)
    }

    pub fn sends(&mut self, command: impl Into<Command>) {
        self.sends_all([command.into()]);
    }

    /// Sends commands in one write.
    pub fn sends_all(&mut self, commands: impl IntoIterator<Item = Command>) {
        let mut bytes = BytesMut::new();
        for command in commands {
            self.encoder.encode(&command, &mut bytes);
        }
        self.writes(&bytes);
    }

    fn decode(&mut self, mut bytes: BytesMut) -> Vec<Command> {
        let mut commands = Vec::new();
        while let Some(Decoded::Command(command)) = self
            .decoder
            .decode(&mut bytes, UNLIMITED)
            .expect("valid frames")
        {
            commands.push(command);
        }
        assert!(bytes.is_empty(), "an incomplete frame");
        commands
    }

    /// Takes the commands that the broker has sent.
    pub fn received(&mut self) -> Vec<Command> {
        let bytes = self.output_bytes();
        self.decode(bytes)
    }

    #[track_caller]
    pub fn received_one(&mut self) -> Command {
        let mut commands = self.received();
        assert_eq!(commands.len(), 1, "{commands:#?}");
        commands.remove(0)
    }

    #[track_caller]
    pub fn expect_response(&mut self) {
        let expected = Response {
            header: Header::default(),
            correlation_id: ASKS.command_id,
        };
        assert_eq!(self.received_one(), expected.into());
    }

    /// The class and the message of the only command, an `ExceptionResponse`.
    #[track_caller]
    pub fn exception(&mut self) -> (String, String) {
        let Command::ExceptionResponse(ExceptionResponse {
            exception: Some(it),
            ..
        }) = self.received_one()
        else {
            panic!("expected an ExceptionResponse");
        };
        let text = |text: Option<Arc<str>>| text.as_deref().unwrap_or_default().to_owned();
        (text(it.class), text(it.message))
    }

    /// The engine confirms every command that has a ticket. Returns all commands.
    pub fn confirm_all(&mut self) -> Vec<engine::Command> {
        let commands = self.asked();
        for ticket in commands.iter().filter_map(ticket) {
            self.done(Some(ticket));
        }
        commands
    }

    /// Opens consumer 1 of session 1 on the queue `q`.
    pub fn consumes(&mut self, prefetch: i32) -> id::ConsumerId {
        self.opens(consumer_info(prefetch))[0]
    }

    /// Opens a consumer, and returns its engine consumers.
    pub fn opens(&mut self, info: ConsumerInfo) -> Vec<id::ConsumerId> {
        self.sends(info);
        let opened = self
            .confirm_all()
            .into_iter()
            .filter_map(|command| match command {
                engine::Command::Consumer(id, ConsumerCommand::Open(_)) => Some(id),
                _ => None,
            });
        let opened = opened.collect();
        self.expect_response();
        opened
    }

    /// The engine delivers a new message.
    pub fn deliver(&mut self, consumer: id::ConsumerId) {
        self.deliver_after(consumer, 0);
    }

    fn deliver_after(&mut self, consumer: id::ConsumerId, attempts: u32) {
        self.messages += 1;
        let mut message =
            message::Message::new("q".into(), Kind::Bytes, Bytes::from_static(b"body"));
        message.id = id::MessageId(self.messages);
        self.deliver_again(consumer, message, attempts);
    }

    /// Delivers `N` messages, and returns their ids as the client sees them.
    pub fn dispatched<const N: usize>(&mut self, consumer: id::ConsumerId) -> [MessageId; N] {
        [(); N].map(|()| self.dispatched_again(consumer, 0))
    }

    /// The same for one message with this many failed attempts.
    pub fn dispatched_again(&mut self, consumer: id::ConsumerId, attempts: u32) -> MessageId {
        self.deliver_after(consumer, attempts);
        match self.received_one() {
            Command::MessageDispatch(MessageDispatch {
                message: Some(message),
                ..
            }) => message.message_id.expect("an id"),
            other => panic!("expected a dispatch: {other:?}"),
        }
    }

    /// Takes the engine's commands in short form.
    pub fn steps(&mut self) -> Vec<String> {
        self.asked().iter().map(describe).collect()
    }
}

/// The ticket with which the engine answers a command.
pub fn ticket(command: &engine::Command) -> Option<Ticket> {
    use engine::Command::{Consumer, Resource, Send, Session, Transaction, Xa};
    match command {
        Send(_, send) => send.ticket,
        Session(_, SessionCommand::Metadata(metadata)) => metadata.ticket,
        Consumer(_, ConsumerCommand::Settle(settle)) => settle.ticket,
        Consumer(_, ConsumerCommand::Reject(reject)) => reject.ticket,
        Consumer(_, ConsumerCommand::Open(open)) => Some(open.ticket),
        Session(_, SessionCommand::Close(ticket))
        | Transaction(
            _,
            TransactionCommand::Commit(ticket) | TransactionCommand::Rollback(ticket),
        ) => *ticket,
        Session(_, SessionCommand::Room { ticket, .. })
        | Consumer(_, ConsumerCommand::Flush(ticket))
        | Resource(_, _, ticket)
        | Xa(_, _, ticket) => Some(*ticket),
        _ => None,
    }
}

/// A command as its name and what the tests compare.
pub fn describe(command: &engine::Command) -> String {
    use engine::Command::{Consumer, Resource, Send, Session, Transaction, Xa};
    let name = |debug: String| {
        debug
            .split(['(', ' '])
            .next()
            .unwrap_or_default()
            .to_owned()
    };
    match command {
        Send(_, send) => format!("Send {}", send.message.address),
        Session(_, SessionCommand::Room { address, .. }) => format!("Room {address}"),
        Consumer(_, ConsumerCommand::Credit(credit)) => format!("Credit {}", credit.messages),
        Consumer(_, ConsumerCommand::SetCredit(credit)) => format!("SetCredit {}", credit.messages),
        Consumer(_, ConsumerCommand::Settle(settle)) => match settle.deliveries {
            engine::Deliveries::One(id) => format!("{:?} {id}", settle.outcome),
            engine::Deliveries::UpTo(id) => format!("{:?} ..{id}", settle.outcome),
        },
        Consumer(_, ConsumerCommand::Reject(reject)) => format!("Reject {}", reject.cause),
        Consumer(_, command) => name(format!("{command:?}")),
        Session(_, command) => format!("Session{}", name(format!("{command:?}"))),
        Transaction(_, command) => name(format!("{command:?}")),
        Resource(_, command, _) => name(format!("{command:?}")),
        Xa(_, command, _) => format!("Xa{}", name(format!("{command:?}"))),
        other => name(format!("{other:?}")),
    }
}

pub fn session_id(value: i64) -> SessionId {
    SessionId {
        connection_id: CONNECTION.into(),
        value,
    }
}

pub fn consumer_id() -> ConsumerId {
    ConsumerId {
        connection_id: CONNECTION.into(),
        session_id: 1,
        value: 1,
    }
}

pub fn producer_id(session_id: i64) -> ProducerId {
    ProducerId {
        connection_id: CONNECTION.into(),
        session_id,
        value: 1,
    }
}

pub fn queue(name: &str) -> Option<Destination> {
    Some(Destination {
        kind: DestinationKind::Queue,
        name: name.into(),
    })
}

pub fn consumer_info(prefetch_size: i32) -> ConsumerInfo {
    ConsumerInfo {
        header: ASKS,
        consumer_id: consumer_id(),
        destination: queue("q"),
        prefetch_size,
        ..ConsumerInfo::default()
    }
}

/// An asynchronous send of 100 bytes from session 1.
pub fn message(destination: &str) -> Message {
    Message {
        kind: MessageKind::Bytes,
        producer_id: Some(producer_id(1)),
        destination: queue(destination),
        message_id: Some(MessageId {
            producer_id: Some(producer_id(1)),
            producer_sequence_id: 1,
            ..MessageId::default()
        }),
        content: Some(vec![1; 100].into()),
        ..Message::default()
    }
}

/// An asynchronous acknowledgement of `count` messages from `first` to `last`.
pub fn ack(
    ack_type: AckType,
    first: &MessageId,
    last: &MessageId,
    message_count: i32,
) -> MessageAck {
    MessageAck {
        consumer_id: consumer_id(),
        ack_type,
        first_message_id: Some(first.clone()),
        last_message_id: Some(last.clone()),
        message_count,
        ..MessageAck::default()
    }
}

/// A standard acknowledgement in this transaction.
pub fn ack_in(
    transaction_id: Option<TransactionId>,
    first: &MessageId,
    last: &MessageId,
    count: i32,
) -> MessageAck {
    MessageAck {
        transaction_id,
        ..ack(AckType::Standard, first, last, count)
    }
}

pub fn remove(object_id: Id, last_delivered_sequence_id: i64) -> RemoveInfo {
    RemoveInfo {
        header: Header::default(),
        object_id,
        last_delivered_sequence_id,
    }
}

pub fn remove_connection() -> RemoveInfo {
    RemoveInfo {
        header: ASKS,
        ..remove(Id::Connection(connection_info().connection_id), -1)
    }
}

pub fn local(value: i64) -> Option<TransactionId> {
    Some(TransactionId::Local(LocalTransactionId {
        value,
        connection_id: connection_info().connection_id,
    }))
}

pub fn branch(number: u8) -> Option<TransactionId> {
    let id = XaTransactionId {
        format_id: 1,
        global_transaction_id: Some(vec![number]),
        branch_qualifier: Some(vec![]),
    };
    Some(TransactionId::Xa(Arc::new(id)))
}

/// A `TransactionInfo`. As with the Java client, all but `BEGIN` require a response.
pub fn transaction(
    operation: TransactionOperation,
    transaction_id: Option<TransactionId>,
) -> TransactionInfo {
    let header = Header {
        response_required: operation != TransactionOperation::Begin,
        ..ASKS
    };
    TransactionInfo {
        header,
        connection_id: None,
        transaction_id,
        operation,
    }
}
