// SPDX-License-Identifier: Apache-2.0
//! Producers and their windows.

use std::collections::BTreeMap;

use bytes::Bytes;
use hind_model::advisory;
use hind_model::command::{self, Command, ResourceCommand, SessionCommand};
use hind_model::event::Refusal;
use hind_model::id::SessionId;

use crate::codec::{Destination, Header, Message, ProducerAck, ProducerInfo, Throwable};
use crate::context::Context;
use crate::destination::Addresses;
use crate::requests::Purpose;
use crate::session::Sessions;

/// The most producers of one connection.
const PRODUCERS_MAX: usize = 100_000;
/// What the client adds to the content and the properties when it charges a message to a window, in bytes.
const MESSAGE_OVERHEAD: usize = 1024;
/// Management shows at most this many bytes of a producer's name or destination.
const LISTED_BYTES_MAX: usize = 512;

#[derive(Debug)]
struct Producer {
    session: SessionId,
    /// Its id in management.
    number: u64,
    has_window: bool,
    /// The temporary destinations that it sends to.
    temporary: Vec<Destination>,
}

/// The open producers, by the numbers of their session and their own.
#[derive(Debug)]
pub(crate) struct Producers {
    open: BTreeMap<(i64, i64), Producer>,
    pub addresses: Addresses,
    /// A message's id is its duplicate id, because the client repeats unconfirmed sends after a failover.
    pub detects_duplicates: bool,
}

impl Producers {
    pub fn new(detects_duplicates: bool) -> Self {
        Self {
            open: BTreeMap::new(),
            addresses: Addresses::default(),
            detects_duplicates,
        }
    }

    /// Handles a `ProducerInfo`: checks its destinations, and auto-creates them.
    pub fn add(
        &mut self,
        info: &ProducerInfo,
        sessions: &Sessions,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let key = (info.producer_id.session_id, info.producer_id.value);
        if self.open.contains_key(&key) {
            cx.respond(info.header);
            return Ok(());
        }
        if self.open.len() >= PRODUCERS_MAX {
            return Err(Refusal::LimitReached("producers of one connection").into());
        }
        let addresses = match &info.destination {
            Some(destination) => self.addresses.get(destination, cx.options)?,
            None => &[],
        };
        let (session, number) = (sessions.for_producer(key.0), cx.number());
        let listed = |text: &str| text[..text.floor_char_boundary(LISTED_BYTES_MAX)].into();
        let producer = SessionCommand::AddProducer(Box::new(command::Producer {
            id: number,
            name: listed(&info.producer_id.to_string()),
            address: info.destination.as_ref().map(|it| listed(&it.name)),
        }));
        cx.submit(Command::Session(session, producer));
        let temporary = cx.advise_for_producer(info);
        // A late reply must not auto-create a lasting queue in place of a deleted temporary one.
        let targets = addresses
            .iter()
            .filter(|it| !it.is_temporary && !it.name.starts_with(advisory::PREFIX));
        match targets.clone().count() {
            0 => cx.respond_when_advised(info),
            count => {
                let ticket =
                    cx.requests
                        .expect(info.header, Purpose::Producer(key.0, key.1), count);
                for address in targets {
                    let target = ResourceCommand::Target {
                        address: address.name.clone(),
                        routing: Some(address.routing),
                    };
                    cx.submit(Command::Resource(session, target, ticket));
                }
            }
        }
        let has_window = info.window_size > 0;
        self.open.insert(
            key,
            Producer {
                session,
                number,
                has_window,
                temporary,
            },
        );
        Ok(())
    }

    pub fn remove(&mut self, key: (i64, i64), cx: &mut Context<'_>) {
        if let Some(producer) = self.open.remove(&key) {
            let remove = SessionCommand::RemoveProducer(producer.number);
            cx.submit(Command::Session(producer.session, remove));
            cx.temporary
                .remove_producer(&producer.temporary, &mut cx.out.commands);
        }
    }

    /// Forgets the producers of a session that closes.
    pub fn forget_session(&mut self, session: i64, cx: &mut Context<'_>) {
        let of_session = self.open.range((session, i64::MIN)..=(session, i64::MAX));
        for key in Vec::from_iter(of_session.map(|(key, _)| *key)) {
            let temporary = self
                .open
                .remove(&key)
                .map(|it| it.temporary)
                .unwrap_or_default();
            cx.temporary
                .remove_producer(&temporary, &mut cx.out.commands);
        }
    }

    /// What returns the space of a message to its producer's window, if the client has charged it to one.
    pub fn window_ack(&self, message: &Message, content_bytes: usize) -> Option<ProducerAck> {
        let id = message
            .producer_id
            .as_ref()
            .filter(|_| !message.header.response_required)?;
        self.open
            .get(&(id.session_id, id.value))
            .filter(|it| it.has_window)?;
        let properties = message.properties.as_ref().map_or(0, Bytes::len);
        Some(ProducerAck {
            header: Header::default(),
            producer_id: id.clone(),
            size: i32::try_from(MESSAGE_OVERHEAD + content_bytes + properties).unwrap_or(i32::MAX),
        })
    }
}
