// SPDX-License-Identifier: Apache-2.0
//! Asks another site which of the [messages in doubt](crate::clients::doubts) it has stored, and answers its questions.
//!
//! Each site writes on the connection by which it federates the other's queues. Over Core those are two connections, and either may
//! still be down, so a question is repeated until it is answered.

use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::address::name::QUALIFIER;
use hind_model::command::Outcome;
use hind_model::event::Event;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::outgoing::Order;
use hind_model::site::{SiteOrder, TransferName};

use super::federation::Sites;
use crate::clients::doubts::{Doubt, DoubtKey};
use crate::delivery::settle::settle_messages;
use crate::routing::Router;
use crate::routing::link_id::{address_digest, has_arrived, named_caches};
use crate::turn::Turn;

const PERIOD: Duration = Duration::from_millis(250);
/// The most names in one [`Inquiry`], which must fit into an AMQP frame of 512 bytes.
const NAMES_MAX: usize = 10;
/// The most names of one queue that are asked for in one period.
const ROUND_MAX: usize = 2_000;

/// A question or its answer. FORMAT.md, "Named transfers".
#[derive(PartialEq, Eq, Debug)]
struct Inquiry {
    is_answer: bool,
    /// The queue at the site that asks, and the digest of its FQQN.
    queue: QueueId,
    address: u32,
    /// In an answer, each name has whether its message is stored.
    names: Vec<(TransferName, bool)>,
}

impl Inquiry {
    fn read(bytes: &[u8]) -> Option<Self> {
        let flag = |byte: u8| (byte <= 1).then_some(byte == 1);
        let (kind, rest) = bytes.split_first()?;
        let (queue, rest) = rest.split_first_chunk()?;
        let (address, rest) = rest.split_first_chunk()?;
        let (names, rest) = rest.as_chunks::<{ TransferName::LENGTH + 1 }>();
        if !rest.is_empty() || names.len() > NAMES_MAX {
            return None;
        }
        Some(Self {
            is_answer: flag(*kind)?,
            queue: QueueId(u64::from_be_bytes(*queue)),
            address: u32::from_be_bytes(*address),
            names: names
                .iter()
                .map(|[name @ .., is_stored]| TransferName::read(name).zip(flag(*is_stored)))
                .collect::<Option<_>>()?,
        })
    }

    fn to_bytes(&self) -> Bytes {
        let mut out = BytesMut::new();
        out.put_u8(self.is_answer.into());
        out.put_u64(self.queue.0);
        out.put_u32(self.address);
        for (name, is_stored) in &self.names {
            out.put_slice(&name.to_bytes());
            out.put_u8((*is_stored).into());
        }
        out.freeze()
    }

    fn send(&self, router: &mut Router<'_>, to: ConnectionId, turn: &mut Turn<'_>) {
        let order = Order::Site(SiteOrder::Receipts(self.to_bytes()));
        router.store.spend(1);
        router
            .clients
            .send_event(router.store, to, Event::Outgoing(Box::new(order)), turn);
    }
}

/// Notes the other site of a connection, if this broker federates its queues.
pub(crate) fn note_upstream(router: &mut Router<'_>, sites: &Sites, id: ConnectionId) {
    if let Some(node) = router.clients.naming_peer(id).cloned()
        && sites.queue_upstreams(&node).next().is_some()
    {
        router.clients.doubts.add_upstream(&node);
    }
}

/// Asks the questions that are due, and releases the messages that have waited too long.
pub(crate) fn ask(router: &mut Router<'_>, sites: &Sites, turn: &mut Turn<'_>) {
    let now = turn.now.monotonic;
    while !router.store.is_exhausted()
        && let Some((key, mut doubt)) = router.clients.doubts.take_due(now)
    {
        router.store.spend(1);
        let to = sites
            .queue_upstreams(&key.1)
            .find(|it| router.clients.naming_peer(*it).is_some());
        if let Some((to, queue)) = to.zip(router.store.queue(key.0)) {
            let address =
                address_digest(&[&**queue.address_name(), QUALIFIER, &**queue.name()].concat());
            let names = Vec::from_iter(
                doubt
                    .unanswered
                    .keys()
                    .take(ROUND_MAX)
                    .map(|it| (*it, false)),
            );
            for names in names.chunks(NAMES_MAX) {
                let question = Inquiry {
                    is_answer: false,
                    queue: key.0,
                    address,
                    names: names.to_vec(),
                };
                question.send(router, to, turn);
            }
        }
        doubt.due = now.after(PERIOD);
        keep_or_end(router, key, doubt, turn);
    }
}

/// Handles a question or an answer. A malformed one is ignored, so its messages return to their queue in the end.
pub(crate) fn receive(
    router: &mut Router<'_>,
    sites: &Sites,
    from: ConnectionId,
    bytes: &[u8],
    turn: &mut Turn<'_>,
) {
    match router
        .clients
        .naming_peer(from)
        .cloned()
        .zip(Inquiry::read(bytes))
    {
        Some((node, inquiry)) if inquiry.is_answer => conclude(router, from, node, &inquiry, turn),
        Some((node, inquiry)) => answer(
            router,
            &Vec::from_iter(sites.queue_upstreams(&node)),
            inquiry,
            turn,
        ),
        None => {}
    }
}

/// `links` are the connections on which the messages can have arrived, newest first.
fn answer(
    router: &mut Router<'_>,
    links: &[ConnectionId],
    mut inquiry: Inquiry,
    turn: &mut Turn<'_>,
) {
    let state = router.store.state();
    for names in inquiry.names.chunk_by_mut(|a, b| a.0.node == b.0.node) {
        let sessions = links
            .iter()
            .filter_map(|it| router.clients.get(*it)?.sessions.values().next());
        let caches = Vec::from_iter(
            sessions.flat_map(|it| named_caches(state, names[0].0.node, &it.identity)),
        );
        for (name, is_stored) in names {
            *is_stored = caches
                .iter()
                .any(|it| has_arrived(state, it, *name, inquiry.address));
        }
    }
    router.store.spend_each(links.len() * NAMES_MAX);
    inquiry.is_answer = true;
    if let Some(&to) = links.first() {
        router.store.wait_for_original(to, turn);
        inquiry.send(router, to, turn);
    }
}

fn conclude(
    router: &mut Router<'_>,
    from: ConnectionId,
    node: Arc<str>,
    answer: &Inquiry,
    turn: &mut Turn<'_>,
) {
    let key = (answer.queue, node);
    let asked = router
        .clients
        .doubts
        .get(&key)
        .zip(router.clients.get(from));
    let may_answer = asked.is_some_and(|(doubt, client)| {
        client
            .sessions
            .values()
            .any(|it| it.identity.user == doubt.user)
    });
    let Some(mut doubt) = may_answer
        .then(|| router.clients.doubts.take(&key))
        .flatten()
    else {
        return;
    };
    let mut stored = Vec::new();
    for (name, is_stored) in &answer.names {
        let list = if *is_stored {
            &mut stored
        } else {
            &mut doubt.missing
        };
        list.extend(doubt.unanswered.remove(name));
    }
    settle_messages(router, None, key.0, &stored, Outcome::Accepted, false, turn);
    keep_or_end(router, key, doubt, turn);
}

fn keep_or_end(router: &mut Router<'_>, key: DoubtKey, doubt: Doubt, turn: &mut Turn<'_>) {
    if !doubt.unanswered.is_empty() && turn.now.monotonic < doubt.until {
        return router.clients.doubts.put(key, doubt);
    }
    let messages = doubt.end(router.store, key.0);
    settle_messages(
        router,
        None,
        key.0,
        &messages,
        Outcome::Released,
        false,
        turn,
    );
}
