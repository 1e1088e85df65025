// SPDX-License-Identifier: Apache-2.0
//! XA branches that are prepared, or that an operator has ended heuristically.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_engine::journal::record::{
    Heuristic, MessageRecord, PreparedRecord, PreparedSendRecord, Record,
};
use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, PreparedId, QueueId, Xid};
use hind_model::message::Message;
use hind_model::message::properties::{ROUTE_TO, Value};
use rustc_hash::FxHashMap;

use crate::Error;
use crate::bindings::Bindings;
use crate::context::Context;
use crate::fields::Fields;
use crate::journal::{Item, Journal, Payloads, Prepared, kind};
use crate::message::Stored;
use crate::paging::Position;
use crate::references::{Routes, is_of_message, live_messages};

#[derive(Debug)]
struct Branch {
    xid: Xid,
    /// The messages and their queues by Artemis's ids, which ascend in the order of sending.
    sends: BTreeMap<u64, (Stored, BTreeSet<QueueId>)>,
    acknowledged: Vec<(QueueId, MessageId)>,
}

/// The prepared branches. The maps lead to an index in `branches`.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    branches: Vec<Branch>,
    xids: BTreeSet<Xid>,
    /// The acknowledged journal messages, by queue and Artemis's id.
    acknowledged: FxHashMap<(QueueId, u64), usize>,
    pub acknowledged_in_pages: FxHashMap<Position, usize>,
    /// The transactions that have sent messages to pages.
    pub page_transactions: FxHashMap<u64, usize>,
}

impl Branches {
    pub fn read(cx: &mut Context<'_>, journal: &Journal) -> Result<Self, Error> {
        let (mut branches, mut payloads) = (Self::default(), Payloads::new(journal));
        for prepared in &journal.prepared {
            let xid = Fields(&prepared.xid).xid();
            let Some(xid) = xid.filter(|xid| branches.xids.insert(xid.clone())) else {
                let what = "the XID of a prepared branch is malformed, or is that of another";
                cx.skip(journal.unreadable(prepared.place, what))?;
                continue;
            };
            let index = branches.branches.len();
            branches.branches.push(Branch {
                xid,
                sends: BTreeMap::new(),
                acknowledged: Vec::new(),
            });
            branches.read_records(cx, journal, prepared, index)?;
            let (sent, orphans) = live_messages(cx, journal, &prepared.items)?;
            for Item { id, place, .. } in orphans {
                let what = format!("a prepared branch sends message {id}, whose record is missing");
                cx.skip(journal.unreadable(*place, what))?;
            }
            for live in sent {
                if let Some(stored) = payloads.message(cx, live.item)? {
                    branches.add_send(index, stored, &live.routes);
                }
            }
        }
        Ok(branches)
    }

    fn read_records(
        &mut self,
        cx: &mut Context<'_>,
        journal: &Journal,
        prepared: &Prepared,
        index: usize,
    ) -> Result<(), Error> {
        for item in &prepared.items {
            let mut from = item.fields();
            let read = match item.kind {
                kind::ACKNOWLEDGE => {
                    let key = from.u64().map(|queue| (QueueId(queue), item.id));
                    key.map(|key| self.acknowledged.insert(key, index))
                }
                kind::PAGE_ACKNOWLEDGE => {
                    Position::read(from).map(|it| self.acknowledged_in_pages.insert(it, index))
                }
                kind::PAGE_TRANSACTION if !item.is_update => from
                    .u64()
                    .map(|id| self.page_transactions.insert(id, index)),
                // Hind takes a duplicate id from its message, at the commit.
                kind::DUPLICATE_ID | kind::PAGE_TRANSACTION => continue,
                kind if is_of_message(kind) || kind::is_bookkeeping(kind) => continue,
                _ => {
                    cx.skip_unknown(journal.unknown(item))?;
                    continue;
                }
            };
            if read.is_none() {
                cx.skip(journal.malformed(item))?;
            }
        }
        Ok(())
    }

    /// Adds a message to a branch. One that went to several addresses can be in the journal and in the pages of each.
    pub fn add_send(&mut self, branch: usize, stored: Stored, routes: &Routes) {
        let send = self.branches[branch].sends.entry(stored.message.id.0);
        let (_, queues) = send.or_insert((stored, BTreeSet::new()));
        queues.extend(routes.iter().map(|route| route.queue));
    }

    pub fn add_acknowledged(&mut self, branch: usize, queue: QueueId, message: MessageId) {
        self.branches[branch].acknowledged.push((queue, message));
    }

    /// Notes the id that Hind has for the journal message `original`, in the branches that have acknowledged it.
    pub fn note_imported(&mut self, original: u64, record: &MessageRecord) {
        for route in &record.routes {
            if let Some(&branch) = self.acknowledged.get(&(route.queue, original)) {
                self.add_acknowledged(branch, route.queue, record.message.id);
            }
        }
    }

    /// Stores the prepared branches, and then the heuristic outcomes in the journal.
    pub fn store(
        mut self,
        cx: &mut Context<'_>,
        journal: &Journal,
        bindings: &Bindings,
    ) -> Result<(), Error> {
        for branch in self.branches {
            branch.store(cx, bindings)?;
        }
        for item in journal.items.iter().filter(|it| it.kind == kind::HEURISTIC) {
            let Some((xid, outcome)) = read_heuristic(item) else {
                cx.skip(journal.malformed(item))?;
                continue;
            };
            if self.xids.insert(xid.clone()) {
                let record = PreparedRecord {
                    id: PreparedId(cx.new_id()),
                    xid,
                    at: cx.options.now,
                    heuristic: Some(outcome),
                    acknowledged: Vec::new(),
                };
                cx.sink.record(Record::Prepared(record))?;
                cx.count("heuristically ended XA branches", 1);
            }
        }
        Ok(())
    }
}

fn read_heuristic(item: &Item) -> Option<(Xid, Heuristic)> {
    let mut from = item.fields();
    let xid = from.xid()?;
    match from.bool()? {
        true => Some((xid, Heuristic::Committed)),
        false => Some((xid, Heuristic::RolledBack)),
    }
}

impl Branch {
    /// Hind finds a message's branch by its id, so the ids of the messages follow that of the branch.
    fn store(self, cx: &mut Context<'_>, bindings: &Bindings) -> Result<(), Error> {
        let id = PreparedId(cx.new_id());
        let mut unnamed = 0;
        for (stored, mut queues) in self.sends.into_values() {
            queues.retain(|queue| bindings.queues.contains_key(queue));
            let Some(first) = queues.first() else {
                cx.count("messages of deleted queues left out", 1);
                continue;
            };
            let mut routing = Some(bindings.queues[first].0.routing);
            let Some(mut message) = cx.finish(stored)? else {
                continue;
            };
            message.id = MessageId(cx.new_id());
            if !name_queues(cx, &mut message, &queues, bindings) {
                routing = asked_routing(&message);
                unnamed += 1;
            }
            let message = MessageRecord {
                message: Arc::new(message),
                routes: Routes::new(),
            };
            let branch = id;
            cx.sink.record(Record::PreparedSend(PreparedSendRecord {
                branch,
                routing,
                message,
            }))?;
        }
        if unnamed > 0 {
            cx.warn(format!(
                "The prepared XA branch {} sends {unnamed} messages to another node or a mirror; its commit routes them anew.",
                self.xid
            ));
        }
        cx.count("prepared XA branches", 1);
        Ok(cx.sink.record(Record::Prepared(PreparedRecord {
            id,
            xid: self.xid,
            at: cx.options.now,
            heuristic: None,
            acknowledged: self.acknowledged,
        }))?)
    }
}

fn asked_routing(message: &Message) -> Option<RoutingType> {
    match message.asked_routing()? {
        0 => Some(RoutingType::Multicast),
        1 => Some(RoutingType::Anycast),
        _ => None,
    }
}

/// Artemis routes a message when it is sent, Hind at the commit. This makes the commit choose the queues that Artemis chose,
/// without filters and diverts. It cannot if the message's address does not reach one of them.
fn name_queues(
    cx: &Context<'_>,
    message: &mut Message,
    queues: &BTreeSet<QueueId>,
    bindings: &Bindings,
) -> bool {
    message.properties = message.properties.without_forwarding_headers();
    let sent_to = split_fqqn(&message.address).0;
    let mut addresses = queues.iter().map(|queue| &*bindings.queues[queue].1);
    if !addresses.all(|it| it == sent_to || cx.options.settings.wildcard.matches(it, sent_to)) {
        return false;
    }
    let ids: Vec<u8> = queues.iter().flat_map(|it| it.0.to_be_bytes()).collect();
    let mut properties = message.properties.without(&[]);
    properties.push(ROUTE_TO, Value::Bytes(&ids));
    message.properties = properties.finish();
    true
}
