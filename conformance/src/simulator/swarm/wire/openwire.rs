// SPDX-License-Identifier: Apache-2.0
//! An OpenWire client with one session.

use bytes::BytesMut;
use hind_openwire::codec::primitive::{Map, MapWriter, Value};
use hind_openwire::codec::{
    self, AckType, Command, ConnectionId, ConnectionInfo, ConsumerId, ConsumerInfo, Decoded,
    Decoder, Destination, DestinationKind, Encoder, Header, Limits, LocalTransactionId, MessageAck,
    MessageId, MessageKind, Preferences, ProducerId, ProducerInfo, SessionId, SessionInfo,
    TransactionId, TransactionInfo, TransactionOperation, WireFormat,
};

use super::{Headers, Login, Message, Purpose, Received, Reply, Unit, Wire, properties, text};

const LIMITS: Limits = Limits {
    buffered: usize::MAX,
    stream_from: usize::MAX,
    cache: usize::MAX,
};
/// The id of the last command of the handshake.
const READY: i32 = i32::MAX;

#[derive(Debug)]
pub struct OpenWire {
    login: Login,
    encoder: Encoder,
    decoder: Decoder,
    /// The id of each delivery, by tag.
    deliveries: Vec<Option<MessageId>>,
}

fn preferences() -> Preferences {
    Preferences {
        version: WireFormat::NEWEST_VERSION.into(),
        tight: true,
        ..Preferences::default()
    }
}

fn header(command_id: i32, response_required: bool) -> Header {
    Header {
        command_id,
        response_required,
    }
}

fn destination(name: &str, is_topic: bool) -> Option<Destination> {
    let kind = if is_topic {
        DestinationKind::Topic
    } else {
        DestinationKind::Queue
    };
    Some(Destination {
        kind,
        name: name.into(),
    })
}

fn received(message: &codec::Message) -> Received {
    let property = |name| {
        let map = Map::parse(message.properties.as_deref()?).ok()?;
        Some(match map.iter().find(|it| it.0 == name)?.1 {
            Value::Text(it) => it.to_string(),
            other => text(other),
        })
    };
    let attempts = message.redelivery_counter.cast_unsigned();
    let headers = Headers {
        is_durable: message.persistent,
        priority: message.priority as _,
        group: message.group_id.as_deref().map(str::to_owned),
        expires: Some(message.expiration.cast_unsigned()).filter(|it| *it > 0),
        attempts: attempts..=attempts,
        properties: properties(property),
    };
    Received {
        body: message.content.as_deref().unwrap_or_default().to_vec(),
        headers: Some(headers),
    }
}

impl OpenWire {
    pub fn open(login: Login, out: &mut BytesMut) -> Self {
        let mut encoder = Encoder::default();
        encoder.encode(&preferences().to_info(), out);
        Self {
            login,
            encoder,
            decoder: Decoder::default(),
            deliveries: Vec::new(),
        }
    }

    fn connection(&self) -> ConnectionId {
        ConnectionId {
            value: format!("ID:{}", self.login.client_id).into(),
        }
    }

    fn producer(&self) -> ProducerId {
        ProducerId {
            connection_id: self.connection().value,
            session_id: 1,
            value: 1,
        }
    }

    fn consumer(&self) -> ConsumerId {
        ConsumerId {
            connection_id: self.connection().value,
            session_id: 1,
            value: 1,
        }
    }

    fn log_in(&mut self, format: WireFormat, out: &mut BytesMut) {
        (self.encoder, self.decoder) = (Encoder::new(format), Decoder::new(format));
        let connection = ConnectionInfo {
            connection_id: self.connection(),
            client_id: Some(self.login.client_id.as_str().into()),
            user_name: Some(self.login.user.into()),
            ..ConnectionInfo::default()
        };
        let session = SessionInfo {
            header: Header::default(),
            session_id: SessionId {
                connection_id: self.connection().value,
                value: 1,
            },
        };
        let last = match &self.login.purpose {
            Purpose::Consume {
                name,
                selector,
                is_topic,
                window,
                ..
            } => Command::from(ConsumerInfo {
                header: header(READY, true),
                consumer_id: self.consumer(),
                destination: destination(name, *is_topic),
                prefetch_size: (*window).into(),
                selector: selector.as_deref().map(Into::into),
                ..ConsumerInfo::default()
            }),
            _ => Command::from(ProducerInfo {
                header: header(READY, true),
                producer_id: self.producer(),
                ..ProducerInfo::default()
            }),
        };
        for command in [connection.into(), session.into(), last] {
            self.encoder.encode(&command, out);
        }
    }

    /// Begins or ends a transaction, if the session has them.
    fn transact(
        &mut self,
        id: i32,
        operation: TransactionOperation,
        out: &mut BytesMut,
    ) -> Option<TransactionId> {
        if self.login.unit == Unit::Single {
            return None;
        }
        let local = LocalTransactionId {
            value: id.into(),
            connection_id: self.connection(),
        };
        let info = TransactionInfo {
            header: header(id, operation != TransactionOperation::Begin),
            connection_id: None,
            transaction_id: Some(TransactionId::Local(local)),
            operation,
        };
        self.encoder.encode(&info, out);
        info.transaction_id
    }
}

impl Wire for OpenWire {
    fn send(&mut self, messages: &[Message], commits: bool, out: &mut BytesMut) {
        let id = messages[0].uid as i32;
        let transaction = self.transact(id, TransactionOperation::Begin, out);
        for message in messages {
            let mut properties = BytesMut::new();
            let mut map = MapWriter::new(&mut properties);
            for (name, value) in message.properties() {
                map.put(name, &Value::Text(value.into()));
            }
            if let Some(due) = message.due {
                map.put("_AMQ_SCHED_DELIVERY", &Value::Long(due.cast_signed()));
            }
            let message_id = MessageId {
                producer_id: Some(self.producer()),
                producer_sequence_id: message.uid as i64,
                ..MessageId::default()
            };
            let command = Command::from(codec::Message {
                kind: MessageKind::Bytes,
                header: header(message.uid as i32, transaction.is_none()),
                producer_id: Some(self.producer()),
                destination: destination(&message.destination, message.is_topic),
                transaction_id: transaction.clone(),
                message_id: Some(message_id),
                group_id: message.group.map(|it| it.to_string().into()),
                persistent: message.is_durable,
                expiration: message.expires.unwrap_or(0).cast_signed(),
                priority: message.priority as _,
                timestamp: message.timestamp.cast_signed(),
                content: Some(message.body().into()),
                properties: Some(properties.freeze()),
                ..codec::Message::default()
            });
            self.encoder.encode(&command, out);
        }
        let end = if commits {
            TransactionOperation::CommitOnePhase
        } else {
            TransactionOperation::Rollback
        };
        self.transact(id, end, out);
    }

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut) {
        let transaction_id = self.transact(tag as i32, TransactionOperation::Begin, out);
        let id = &self.deliveries[tag as usize];
        let ack = MessageAck {
            header: header(tag as i32, transaction_id.is_none()),
            consumer_id: self.consumer(),
            ack_type: AckType::Individual,
            first_message_id: id.clone(),
            last_message_id: id.clone(),
            message_count: 1,
            transaction_id,
            ..MessageAck::default()
        };
        self.encoder.encode(&ack, out);
        self.transact(tag as i32, TransactionOperation::CommitOnePhase, out);
    }

    fn read(&mut self, input: &mut BytesMut, out: &mut BytesMut) -> Result<Vec<Reply>, String> {
        let mut replies = Vec::new();
        while let Some(Decoded::Command(command)) =
            self.decoder.decode(input, LIMITS).map_err(text)?
        {
            match command {
                Command::WireFormatInfo(info) => {
                    let broker = Preferences::from_info(&info).map_err(text)?;
                    self.log_in(preferences().negotiate(&broker), out);
                }
                Command::Response(it) if it.correlation_id == READY => replies.push(Reply::Ready),
                Command::Response(it) => replies.push(Reply::Done(it.correlation_id as u64)),
                Command::ExceptionResponse(it) if it.correlation_id != READY => {
                    replies.push(Reply::Refused(it.correlation_id as u64, text(it)))
                }
                Command::MessageDispatch(it) => {
                    let message = it.message.ok_or("a dispatch without a message")?;

                    replies.push(Reply::Delivery(
                        self.deliveries.len() as u64,
                        received(&message),
                    ));
                    self.deliveries.push(message.message_id);
                }
                Command::BrokerInfo(_)
                | Command::KeepAliveInfo(_)
                | Command::ConnectionControl(_) => {}
                other => replies.push(Reply::Failed(text(other))),
            }
        }
        Ok(replies)
    }
}
