// SPDX-License-Identifier: Apache-2.0
//! Traces requests for page and large-message files, and tells the model which messages a damaged file held.

use bytes::Bytes;
use hind_engine::storage::file::is_history;
use hind_engine::storage::page::Entries;
use hind_engine::storage::record::LastAddress;
use hind_engine::storage::request::{LargeRequest, PageRequest, Request};
use hind_model::id::PageId;
use hind_model::message::Body;

use super::World;
use crate::simulator::depth::model::{Message, Uid};
use crate::simulator::disk::bulk::Name;

impl World {
    /// Traces a request for a page or large-message file.
    pub(super) fn trace_page(&mut self, request: &Request) {
        let request = match request {
            Request::Page(request) => request,
            Request::Large(request) => return self.trace_body(request),
            _ => return,
        };
        let (what, page, of) = match request {
            PageRequest::Append {
                page,
                offset,
                pieces,
            } => {
                let bytes: usize = pieces.iter().map(Bytes::len).sum();
                ("page.append", *page, (*offset, bytes as u64))
            }
            PageRequest::Seal(page) => ("page.seal", *page, (0, 0)),
            PageRequest::Read {
                page,
                offset,
                length,
            } => ("page.read", *page, (*offset, u64::from(*length))),
            PageRequest::Patch {
                page,
                offset,
                bytes,
            } => ("page.patch", *page, (*offset, bytes.len() as u64)),
            PageRequest::Delete(page) => ("page.delete", *page, (0, 0)),
            PageRequest::SetAside(page) => ("page.set_aside", *page, (0, 0)),
            PageRequest::List => ("page.list", PageId(0), (0, 0)),
        };
        self.counters.hit(what);
        self.trace.line(
            self.now,
            format_args!("node"),
            format_args!("{what} {page} {of:?}"),
        );
    }

    /// Traces a request for a large-message file.
    fn trace_body(&mut self, request: &LargeRequest) {
        let what = match request {
            LargeRequest::Append {
                body,
                offset,
                bytes,
            } => format!("body.append {body} ({offset}, {})", bytes.len()),
            other => format!("{other:?}"),
        };
        self.trace
            .line(self.now, format_args!("node"), format_args!("{what}"));
    }

    /// A planted bug: files go that the log may still need after a crash.
    pub(super) fn delete_pages_early(&mut self) {
        let Some(process) = self.machine.process.as_ref().filter(|_| self.machine.open) else {
            return;
        };
        let pages = &process.node().engine().state().pages;
        let done = |(name, sealed)| match name {
            Name::Page(page) if sealed && pages.get(page).is_none() => Some(page),
            _ => None,
        };
        let done: Vec<PageId> = self.machine.disk.bulk.files().filter_map(done).collect();
        for page in done {
            self.machine
                .disk
                .serve(Request::Page(PageRequest::Delete(page)));
        }
    }

    /// Files that were damaged just now may lose the messages that were in them, and no others.
    pub(super) fn account_for_damage(&mut self) {
        for (name, content) in self.machine.disk.bulk.take_before_damage() {
            let page = match name {
                // The broker must report what a history has lost.
                Name::Page(page) if is_history(page) => continue,
                Name::Page(page) => page,
                Name::Body(_) => {
                    if let Some(uid) = Message::read_uid(&content) {
                        self.model.messages[uid.0].body_damaged = true;
                    }
                    continue;
                }
            };
            let Some(state) = self
                .machine
                .process
                .as_ref()
                .map(|it| it.node().engine().state())
            else {
                continue;
            };
            // A page that is not needed any more may be after a crash: the log has yet to say so.
            let address = state.pages.get(page).map(|page| page.address);
            let address = address.and_then(|id| state.addresses.get(id));
            let address = address.map(|address| address.record.name.clone());
            let chunk = Bytes::from(content);
            let mut addresses = LastAddress::default();
            for entry in Entries::new(page, 0, &chunk, true) {
                let uid = entry.decode(&mut addresses).and_then(|it| uid(&it.message));
                if let Some(uid) = uid {
                    self.model.damaged(uid, address.as_deref());
                    self.mqtt.mqtt_model.damaged(uid);
                }
            }
        }
    }
}

/// The id of a message: STOMP clients put it in a property, MQTT clients in the body.
fn uid(message: &hind_model::message::Message) -> Option<Uid> {
    let property = message.carries("uid");
    match (property, &message.body) {
        (Some(property), _) => property.to_text().parse().ok().map(Uid),
        (None, Body::Inline(body)) => Message::read_uid(body),
        (None, Body::Large(_)) => None,
    }
}
