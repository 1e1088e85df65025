// SPDX-License-Identifier: Apache-2.0
//! Uploads and downloads of large bodies.

use bytes::Bytes;
use hind_model::command::*;
use hind_model::event::{Delivery, Event};
use hind_model::id::*;

use crate::harness::broker::*;

pub(crate) fn begin(broker: &mut Broker, client: u64, upload: u64, address: &str) {
    let begin = UploadBegin {
        session: SESSION,
        address: address.into(),
        routing: None,
        ticket: Some(Ticket(77)),
    };
    let begin = UploadCommand::Begin(Box::new(begin));
    broker.ask(client, Command::Upload(UploadId(upload), begin));
}

pub(crate) fn append(broker: &mut Broker, client: u64, upload: u64, bytes: &[u8]) {
    for piece in bytes.chunks(50_000) {
        let append = UploadCommand::Append(Bytes::copy_from_slice(piece));
        broker.ask(client, Command::Upload(UploadId(upload), append));
    }
}

pub(crate) fn open(broker: &mut Broker, client: u64, download: u64, delivery: &Delivery) {
    let open = DownloadOpen {
        body: delivery.message.body.large().expect("a large message"),
        consumer: delivery.consumer,
        delivery: delivery.delivery,
    };
    let id = DownloadId(download);
    broker.ask(client, Command::Download(id, DownloadCommand::Open(open)));
}

pub(crate) fn next(broker: &mut Broker, client: u64, download: u64) {
    let id = DownloadId(download);
    broker.ask(client, Command::Download(id, DownloadCommand::Next));
}

/// The bytes of the windows a client was given since the last look.
pub(crate) fn windows(broker: &mut Broker, client: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    broker.events.retain(|(to, event)| match event {
        Event::Window(_, window) if to.0 == client => {
            bytes.extend_from_slice(window);
            false
        }
        _ => true,
    });
    bytes
}
