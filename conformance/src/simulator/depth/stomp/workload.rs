// SPDX-License-Identifier: Apache-2.0
//! The random workload of the STOMP clients, weighted so that queues neither run dry nor grow.

use hind_engine::journal::large_message::CHUNK;

use super::Client;
use crate::simulator::clock;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::limits::{Limits, PRESSED};
use crate::simulator::depth::model::{
    AckMode, Kind, Place, PlaceId, QUEUES, RETRIED, Sending, Shade, TOPIC_NAMES,
};
use crate::simulator::random::Random;
use crate::simulator::settings::LARGE_FROM;

/// An action that the workload can choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Action {
    Send,
    SendAgain,
    Acknowledge,
    Reject,
    Subscribe,
    Unsubscribe,
    Begin,
    Commit,
    Abort,
    Leave,
    Beat,
    SendInvalid,
}

/// The backlog, in messages, above which producers slow down.
const BACKLOG_MAX: usize = 300;
/// The queue that is consumed with `ack:auto`.
const AUTO: PlaceId = PlaceId(QUEUES.len() - 1);
/// The queue whose messages are never rejected, so that its order can be checked.
const CALM: PlaceId = PlaceId(0);

/// Performs one random action of a connected client, and returns its frame.
pub fn step(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    match choose(client, cx) {
        Action::Send => send(client, cx),
        Action::SendAgain => client.send_again(cx).unwrap_or_else(|| client.beat(cx)),
        Action::Acknowledge => acknowledge(client, cx),
        Action::Reject => reject(client, cx),
        Action::Subscribe => subscribe(client, cx),
        Action::Unsubscribe => unsubscribe(client, cx),
        Action::Begin => client.begin(cx),
        Action::Commit => client.commit(cx),
        Action::Abort => client.abort(cx),
        Action::Leave => client.leave(cx),
        Action::Beat => client.beat(cx),
        Action::SendInvalid => client.send_invalid(cx),
    }
}

fn choose(client: &Client, cx: &mut Context<'_>) -> Action {
    let open = client
        .subscriptions
        .iter()
        .filter(|held| !held.closed)
        .count();
    let holds: usize = client
        .subscriptions
        .iter()
        .map(|held| held.unanswered.len())
        .sum();
    let busy = holds > 0;
    let transaction = client.transaction.is_some();
    let full = cx.model.backlog() > BACKLOG_MAX;
    let may_send_invalid = cx.random.chance(30);
    let when = |condition: bool, weight: u64| if condition { weight } else { 0 };
    cx.random.weighted(&[
        (if full { 4 } else { 44 }, Action::Send),
        (2, Action::SendAgain),
        (
            when(busy, if holds > 20 { 90 } else { 40 }),
            Action::Acknowledge,
        ),
        (when(busy && client.can_reject(), 5), Action::Reject),
        (
            when(open < 4, if open == 0 { 60 } else { 4 }),
            Action::Subscribe,
        ),
        (when(open > 0, 2), Action::Unsubscribe),
        (when(!transaction, 3), Action::Begin),
        (when(transaction, 7), Action::Commit),
        (when(transaction, 3), Action::Abort),
        (1, Action::Leave),
        (1, Action::Beat),
        (when(may_send_invalid, 1), Action::SendInvalid),
    ])
}

fn send(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    let random = &mut *cx.random;
    let wall = clock::wall(cx.now);
    let transaction = client.transaction.filter(|_| random.chance(60));
    let persistent = random.chance(80);
    let mut place = (!random.chance(15)).then(|| PlaceId(random.index(QUEUES.len())));
    if place == Some(PRESSED) && waits(cx.model.limits.as_ref()) && !is_producer(client) {
        place = Some(CALM);
    }
    let may_retry = place == Some(RETRIED) && persistent && transaction.is_none();
    let sending = Sending::any(place, persistent, transaction, may_retry, wall, random);
    let sending = Sending {
        size: size(random),
        ..sending
    };
    count_kinds(&sending, cx);
    let receipt = cx.random.chance(60);
    client.send(sending, receipt, cx)
}

/// Most bodies are small, some go to a file of their own, and a few of those take more than one chunk of it.
fn size(random: &mut Random) -> usize {
    let size = match random.below(100) {
        0 => random.between(10_000, 80_000),
        1..20 => random.between(1_000, 6_000),
        _ => random.between(0, 300),
    };
    let size = if size > 60_000 { 5 * size } else { size };
    usize::try_from(size).expect("a body is small")
}

/// Whether producers of [`PRESSED`] may be blocked until another client consumes from it.
fn waits(limits: Option<&Limits>) -> bool {
    limits.is_some_and(Limits::blocks)
}

/// Whether the client sends to [`PRESSED`]; the others consume from it.
fn is_producer(client: &Client) -> bool {
    client.number.is_multiple_of(2)
}

fn count_kinds(sending: &Sending, cx: &mut Context<'_>) {
    for (asked, counter) in [
        (sending.persistent, "send.persistent"),
        (!sending.persistent, "send.non_persistent"),
        (sending.expires.is_some(), "send.expiring"),
        (sending.due.is_some(), "send.scheduled"),
        (sending.duplicate_id, "send.duplicate_id"),
        (sending.transaction.is_some(), "send.in_transaction"),
        (sending.place.is_none(), "send.to_topic"),
        (sending.size as u64 >= LARGE_FROM, "send.large"),
        (sending.size > CHUNK, "send.of_several_chunks"),
    ] {
        if asked {
            cx.counters.hit(counter);
        }
    }
}

/// A subscription that holds something, and a place in what it holds.
fn held(client: &Client, cx: &mut Context<'_>, but: Option<PlaceId>) -> Option<(usize, usize)> {
    let holding: Vec<usize> = (0..client.subscriptions.len())
        .filter(|at| !client.subscriptions[*at].unanswered.is_empty())
        .filter(|at| Some(client.subscriptions[*at].place) != but)
        .collect();
    if holding.is_empty() {
        return None;
    }
    let at = cx.random.pick(&holding);
    let index = cx.random.index(client.subscriptions[at].unanswered.len());
    Some((at, index))
}

fn acknowledge(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    let Some((at, index)) = held(client, cx, None) else {
        return client.beat(cx);
    };
    let (in_transaction, receipt) = (cx.random.chance(40), cx.random.chance(50));
    client.acknowledge(at, index, in_transaction, receipt, cx)
}

fn reject(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    match held(client, cx, Some(CALM)) {
        Some((at, index)) => client.reject(at, index, cx),
        None => client.beat(cx),
    }
}

fn subscribe(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    let mode = cx
        .random
        .pick(&[AckMode::Client, AckMode::Individual, AckMode::Individual]);
    match cx.random.below(10) {
        0..6 => {
            let mut queue = PlaceId(cx.random.index(QUEUES.len()));
            if queue == PRESSED && waits(cx.model.limits.as_ref()) && is_producer(client) {
                queue = CALM;
            }
            let mode = if queue == AUTO { AckMode::Auto } else { mode };
            let selector = cx
                .random
                .chance(20)
                .then(|| cx.random.pick(&[Shade::Light, Shade::Dark]))
                .filter(|_| queue != CALM || cx.model.limits.is_none());
            let window = cx
                .random
                .chance(30)
                .then(|| cx.random.pick(&[0, 500, 5_000]));
            client.subscribe(Some(queue), mode, selector, window, cx)
        }
        6..8 => {
            let mode = if cx.random.chance(50) {
                AckMode::Auto
            } else {
                mode
            };
            client.subscribe(None, mode, None, None, cx)
        }
        _ => {
            // A durable subscription has one address for its whole life.
            let (name, topic) = cx
                .random
                .pick(&[("first", TOPIC_NAMES[0]), ("second", TOPIC_NAMES[2])]);
            let taken = client
                .subscriptions
                .iter()
                .any(|held| held.durable.as_deref() == Some(name));
            match taken {
                true => client.beat(cx),
                false => client.subscribe_durable(name, topic, mode, cx),
            }
        }
    }
}

fn unsubscribe(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    let open: Vec<usize> = (0..client.subscriptions.len())
        .filter(|at| !client.subscriptions[*at].closed)
        .collect();
    let at = cx.random.pick(&open);
    let delete = cx.random.chance(50);
    client.unsubscribe(at, delete, cx)
}

/// Commits the client's open transaction, or else disconnects.
pub fn end(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    if client.transaction.is_some() {
        return client.commit(cx);
    }
    client.leave(cx)
}

/// The last client empties every place that is known to exist, one message at a time.
pub fn drain(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    if client.subscriptions.is_empty() {
        let mut bytes = client.drain_given_up();
        for place in places_to_drain(cx) {
            bytes.extend(client.drain(place, cx));
        }
        return bytes;
    }
    let mut bytes = Vec::new();
    while let Some((at, _)) = held(client, cx, None) {
        bytes.extend(client.acknowledge(at, 0, false, true, cx));
    }
    bytes
}

fn places_to_drain(cx: &Context<'_>) -> Vec<PlaceId> {
    let exists = |place: &Place| match place.kind {
        Kind::Queue => true,
        Kind::Durable => place.is_subscribed(),
        Kind::Temporary => false,
    };
    let places = cx.model.places.iter().enumerate();
    places
        .filter(|(_, place)| exists(place))
        .map(|(number, _)| PlaceId(number))
        .collect()
}
