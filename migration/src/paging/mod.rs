// SPDX-License-Identifier: Apache-2.0
//! Streams the live messages of Artemis's pages to the sink.

mod cursors;
mod entries;
pub(crate) mod folders;

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, Bytes};
use hind_engine::journal::record::{AddressRecord, MessageRecord};
use hind_model::id::{MessageId, QueueId};
use rustc_hash::FxHashSet;

use crate::bindings::Bindings;
use crate::branches::Branches;
use crate::context::Context;
use crate::fields::Fields;
use crate::message::{Layout, Malformed, Reader, Stored};
use crate::queues::{Origin, Queues};
use crate::references::{Routes, new_route};
use crate::{Error, Unreadable};
pub(crate) use cursors::{Cursors, Position};
use entries::Entries;
use folders::{Folders, Page};

/// A decoded entry of a page.
struct Paged {
    transaction: Option<u64>,
    stored: Stored,
    /// Sorted, without repetitions.
    routes: Routes,
}

impl Paged {
    fn read(reader: &mut Reader, mut content: Bytes) -> Result<Self, Malformed> {
        let cut_off = || Malformed::new("the entry is cut off".into());
        let transaction = content
            .try_get_i64()
            .map_err(|_| cut_off())?
            .try_into()
            .ok();
        let layout = match content.try_get_i8().map_err(|_| cut_off())? {
            0 | 2 => Layout::Persister,
            -1 | 1 => content
                .try_get_i32()
                .map(|_| Layout::CoreLarge)
                .map_err(|_| cut_off())?,
            other => {
                let what = format!("the entry is a large message of the unknown kind {other}");
                return Err(Malformed::unknown_layout(what));
            }
        };
        let stored = reader.read(layout, &mut content)?;
        let mut from = Fields(&content);
        let queues = 0..from.count().ok_or_else(cut_off)?;
        let routes: Option<Routes> = queues
            .map(|_| from.u64().map(QueueId).map(new_route))
            .collect();
        let mut routes = routes.ok_or_else(cut_off)?;
        routes.sort_unstable_by_key(|route| route.queue);
        routes.dedup_by_key(|route| route.queue);
        Ok(Self {
            transaction,
            stored,
            routes,
        })
    }
}

/// An address whose pages are being read.
struct Address<'a> {
    record: &'a AddressRecord,
    queues: &'a BTreeSet<QueueId>,
    /// Hind holds a journal message back behind any page that begins with a lower id, so this starts above all of them.
    last: MessageId,
}

pub(crate) struct Pages<'a> {
    pub cursors: Cursors,
    pub queues: &'a mut Queues,
    pub branches: &'a mut Branches,
    /// The paged messages that prepared branches have acknowledged. Hind keeps those in its journal.
    pub unpaged: Vec<MessageRecord>,
    /// The ids of the messages in Hind's journal, if a branch has acknowledged a paged one.
    pub journal_ids: FxHashSet<MessageId>,
}

impl Pages<'_> {
    pub fn import(
        &mut self,
        cx: &mut Context<'_>,
        folders: &Folders,
        bindings: &Bindings,
    ) -> Result<(), Error> {
        let mut bound: BTreeMap<&str, BTreeSet<QueueId>> = BTreeMap::new();
        for (id, (_, address)) in &bindings.queues {
            bound.entry(address).or_default().insert(*id);
        }
        for (name, pages) in folders {
            let Some(queues) = bound.get(name.as_str()) else {
                let count = pages.len();
                cx.warn(format!("The address {name:?} has {count} pages and no durable queue; they are not imported."));
                cx.advance(pages.iter().map(|page| page.size).sum());
                continue;
            };
            let lasts = queues.iter().map(|queue| self.queues.by_id[queue].last);
            let mut address = Address {
                record: &bindings.addresses[name.as_str()],
                queues,
                last: lasts.max().unwrap_or_default(),
            };
            for page in pages {
                if !queues
                    .iter()
                    .all(|it| self.cursors.is_complete(*it, page.number))
                {
                    self.import_page(cx, &mut address, page)?;
                }
                cx.advance(page.size);
            }
        }
        Ok(())
    }

    fn import_page(
        &mut self,
        cx: &mut Context<'_>,
        address: &mut Address<'_>,
        page: &Page,
    ) -> Result<(), Error> {
        let mut entries = Entries::new(page);
        for index in 0..i32::MAX {
            let Some((offset, content)) = entries.next(cx)? else {
                break;
            };
            let at = |queue| Position {
                queue,
                page: page.number,
                index,
            };
            let unreadable = |what| {
                Unreadable::at(
                    &page.name,
                    offset,
                    format!("message {index} of the page: {what}"),
                )
            };
            let is_live = |queue: QueueId| !self.cursors.is_consumed(at(queue));
            match Paged::read(&mut cx.reader, content) {
                Ok(mut paged) => {
                    paged
                        .routes
                        .retain(|it| address.queues.contains(&it.queue) && is_live(it.queue));
                    if !paged.routes.is_empty() {
                        self.import_message(cx, address, paged, &at, &unreadable)?;
                    }
                }
                Err(what) if address.queues.iter().copied().any(is_live) => {
                    cx.skip_message(unreadable(what.to_string()), &what)?;
                }
                Err(_) => {}
            }
        }
        Ok(())
    }

    fn import_message(
        &mut self,
        cx: &mut Context<'_>,
        address: &mut Address<'_>,
        Paged {
            transaction,
            stored,
            routes,
        }: Paged,
        at: &dyn Fn(QueueId) -> Position,
        unreadable: &dyn Fn(String) -> Unreadable,
    ) -> Result<(), Error> {
        if let Some(transaction) = transaction.filter(|it| !self.cursors.has_committed(*it)) {
            if let Some(&branch) = self.branches.page_transactions.get(&transaction) {
                self.branches.add_send(branch, stored, &routes);
            }
            return Ok(());
        }
        let origin = Origin {
            id: stored.message.id.0,
            last_paged: Some(&mut address.last),
            unreadable,
        };
        let Some(mut record) = self.queues.put(cx, stored, routes, origin)? else {
            return Ok(());
        };
        if !self.branches.acknowledged_in_pages.is_empty() {
            self.unpage_acknowledged(cx, &mut record, at);
        }
        if !record.routes.is_empty() {
            cx.sink.paged(address.record, record)?;
        }
        Ok(())
    }

    /// Moves the routes that prepared branches have acknowledged to a record for the journal.
    fn unpage_acknowledged(
        &mut self,
        cx: &mut Context<'_>,
        record: &mut MessageRecord,
        at: &dyn Fn(QueueId) -> Position,
    ) {
        let mut taken = Vec::new();
        record.routes.retain(|route| {
            let branch = self.branches.acknowledged_in_pages.get(&at(route.queue));
            taken.extend(branch.map(|branch| (*branch, *route)));
            branch.is_none()
        });
        if taken.is_empty() {
            return;
        }
        let mut message = (*record.message).clone();
        message.durable = true;
        // A message that went to several addresses may have a journal record already.
        if !self.journal_ids.insert(message.id) {
            message.id = MessageId(cx.new_id());
        }
        for (branch, route) in &taken {
            self.branches
                .add_acknowledged(*branch, route.queue, message.id);
            if let Some(queue) = self.queues.by_id.get_mut(&route.queue) {
                queue.summary.paged -= 1;
            }
        }
        self.unpaged.push(MessageRecord {
            message: message.into(),
            routes: taken.into_iter().map(|(_, route)| route).collect(),
        });
    }
}
