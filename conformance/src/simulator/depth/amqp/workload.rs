// SPDX-License-Identifier: Apache-2.0
//! The random workload of the AMQP clients.

use super::client::{Client, ClientOutput};
use super::disposition::Verdict;
use super::link::{Link, LinkKind, Stage, To};
use super::send::{Credit, LinkKey};
use super::session::{self, Session};
use crate::simulator::clock;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::limits::{Limits, PRESSED};
use crate::simulator::depth::model::{AckMode, PlaceId, QUEUES, RETRIED, Sending, Shade};

/// The backlog, in messages, above which producers slow down.
const BACKLOG_MAX: usize = 300;
/// Transactions that a client has open at the same time.
const TRANSACTIONS_MAX: usize = 2;
/// The queue that is consumed pre-settled.
const AUTO: PlaceId = PlaceId(QUEUES.len() - 1);
/// The queue whose messages are always accepted, so that its order can be checked.
const CALM: PlaceId = PlaceId(0);

/// An action that the workload can choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Action {
    Send,
    SendAgain,
    ContinueTransfer,
    Abort,
    Answer,
    Credit,
    Drain,
    Produce,
    Consume,
    Coordinate,
    Detach,
    Declare,
    Commit,
    RollBack,
    DischargeLate,
    Begin,
    End,
    Ping,
    Leave,
    Break,
}

/// Performs one random action in one session of a connected client.
pub fn step(client: &mut Client, cx: &mut Context<'_>) -> ClientOutput {
    let at = cx.random.index(client.sessions.len());
    let bytes = match choose(client, at, cx) {
        Action::Send => send(client, at, cx),
        Action::SendAgain => {
            let to = LinkKey {
                session: at,
                handle: cx.random.pick(&for_retries(&client.sessions[at])),
            };
            let again = client.send_again(to, cx);
            again.unwrap_or_else(|| client.ping())
        }
        Action::ContinueTransfer => {
            let with = LinkKey {
                session: at,
                handle: cx.random.pick(&unfinished(&client.sessions[at])),
            };
            let frames = cx.random.pick(&[1, 5, usize::MAX]);
            client.continue_transfer(with, frames, cx)
        }
        Action::Abort => {
            let with = LinkKey {
                session: at,
                handle: cx.random.pick(&unfinished(&client.sessions[at])),
            };
            client.abort(with, cx)
        }
        Action::Answer => answer(client, at, cx),
        Action::Credit => credit(client, at, false, cx),
        Action::Drain => credit(client, at, true, cx),
        Action::Produce => {
            let to = match cx.random.below(10) {
                0..7 => To::One(Some(PlaceId(cx.random.index(QUEUES.len())))),
                7 => To::One(None),
                _ => To::Any,
            };
            client.produce(at, to, cx)
        }
        Action::Consume => consume(client, at, cx),
        Action::Coordinate => client.coordinate(at, cx),
        Action::Detach => {
            let link = cx.random.pick(&attached(&client.sessions[at]));
            let closed = cx.random.chance(50);
            client.detach(
                LinkKey {
                    session: at,
                    handle: link,
                },
                closed,
                cx,
            )
        }
        Action::Declare => client.declare(coordinator(client, at), cx),
        Action::Commit => discharge(client, false, cx),
        Action::RollBack => discharge(client, true, cx),
        Action::DischargeLate => client.discharge_late(coordinator(client, at), cx),
        Action::Begin => client.begin(at, cx),
        Action::End => client.end(at, cx),
        Action::Ping => client.ping(),
        Action::Leave => client.leave(cx),
        Action::Break => {
            cx.counters.hit("amqp.break");
            return ClientOutput {
                breaks: true,
                ..ClientOutput::default()
            };
        }
    };
    ClientOutput {
        bytes,
        breaks: false,
    }
}

fn handles(session: &Session, wanted: impl Fn(&Link) -> bool) -> Vec<u32> {
    let links = session.links.iter().filter(|(_, link)| wanted(link));
    links.map(|(handle, _)| *handle).collect()
}

/// Links on which a message may be sent now.
fn producers(session: &Session) -> Vec<u32> {
    handles(session, |link| {
        let producer = link.producer();
        producer.is_some_and(|it| it.rest.is_none()) && link.credit() > 0
    })
}

/// The [`producers`] that can send to the queue for resends.
fn for_retries(session: &Session) -> Vec<u32> {
    let leads_there = |handle: &u32| {
        let producer = session.links[handle].producer();
        producer.is_some_and(|it| matches!(it.to, To::One(Some(RETRIED)) | To::Any))
    };
    producers(session).into_iter().filter(leads_there).collect()
}

/// Links with a partly sent message.
fn unfinished(session: &Session) -> Vec<u32> {
    handles(session, |link| {
        link.producer().is_some_and(|it| it.rest.is_some())
    })
}

/// Consumer links that are not draining.
fn consumers(session: &Session) -> Vec<u32> {
    handles(session, |link| {
        link.consumer().is_some_and(|consumer| !consumer.drains)
    })
}

fn attached(session: &Session) -> Vec<u32> {
    handles(session, |link| link.stage == Stage::Attached)
}

fn coordinator(client: &Client, at: usize) -> LinkKey {
    let handle = client.sessions[at].coordinator();
    LinkKey {
        session: at,
        handle: handle.expect("asked for where there is one"),
    }
}

fn choose(client: &Client, at: usize, cx: &mut Context<'_>) -> Action {
    let session = &client.sessions[at];
    match session.stage {
        session::Stage::Away => return Action::Begin,
        session::Stage::Beginning | session::Stage::Ending => return Action::Ping,
        session::Stage::Open => {}
    }
    let full = cx.model.backlog() > BACKLOG_MAX;
    let count =
        |of: fn(&LinkKind) -> bool| session.links.values().filter(|it| of(&it.work)).count();
    let outlets = count(|work| matches!(work, LinkKind::Produces(_)));
    let inlets = count(|work| matches!(work, LinkKind::Consumes(_)));
    let coordinators = count(|work| matches!(work, LinkKind::Coordinates));
    let (ready, begun) = (producers(session).len(), unfinished(session).len());
    let retries = !for_retries(session).is_empty();
    let idle = consumers(session);
    let is_dry = |handle: &u32| session.links[handle].credit() == 0;
    let has_coordinator = session.coordinator().is_some();
    let open = client.transactions.iter().any(|begun| begun.at == at);
    let few = client.transactions.len() < TRANSACTIONS_MAX && !client.declares();
    // A connection is to last long enough for a transaction or two.
    let ends = cx.random.chance(20);
    let when = |condition: bool, weight: u64| if condition { weight } else { 0 };
    cx.random.weighted(&[
        (when(ready > 0, if full { 4 } else { 44 }), Action::Send),
        (
            when(retries && !client.unconfirmed.is_empty(), 20),
            Action::SendAgain,
        ),
        (when(begun > 0, 20), Action::ContinueTransfer),
        (when(begun > 0, 2), Action::Abort),
        (
            when(
                !session.held.is_empty(),
                if session.held.len() > 20 { 90 } else { 40 },
            ),
            Action::Answer,
        ),
        (when(idle.iter().any(is_dry), 40), Action::Credit),
        (when(!idle.is_empty(), 3), Action::Drain),
        (
            when(outlets < 3, if outlets == 0 { 60 } else { 3 }),
            Action::Produce,
        ),
        (
            when(inlets < 3, if inlets == 0 { 60 } else { 3 }),
            Action::Consume,
        ),
        (when(coordinators == 0, 6), Action::Coordinate),
        (when(!attached(session).is_empty(), 3), Action::Detach),
        (when(has_coordinator && few, 8), Action::Declare),
        (when(has_coordinator && open, 7), Action::Commit),
        (when(has_coordinator && open, 3), Action::RollBack),
        (
            when(has_coordinator && client.gone.is_some(), 10),
            Action::DischargeLate,
        ),
        (when(ends, 2), Action::End),
        (1, Action::Ping),
        (when(ends, 1), Action::Leave),
        (when(ends, 1), Action::Break),
    ])
}

fn send(client: &mut Client, at: usize, cx: &mut Context<'_>) -> Vec<u8> {
    let handle = cx.random.pick(&producers(&client.sessions[at]));
    let link = &client.sessions[at].links[&handle];
    let to = link.producer().map_or(To::Any, |producer| producer.to);
    let open: Vec<_> = client.transactions.iter().map(|it| it.number).collect();
    let random = &mut *cx.random;
    let wall = clock::wall(cx.now);
    let place = match to {
        To::One(place) => place,
        To::Any => (!random.chance(15)).then(|| PlaceId(random.index(QUEUES.len()))),
    };
    let transaction = (!open.is_empty() && random.chance(60)).then(|| random.pick(&open));
    let persistent = random.chance(85);
    let may_retry = place == Some(RETRIED) && persistent && transaction.is_none();
    let sending = Sending::any(place, persistent, transaction, may_retry, wall, random);
    let sending = Sending {
        size: match random.below(100) {
            0 => random.between(10_000, 60_000),
            1..15 => random.between(1_000, 9_000),
            _ => random.between(0, 300),
        } as usize,
        ..sending
    };
    // The client would not learn that a pre-settled message was refused.
    let limits = cx.model.limits.as_ref();
    let may_refuse = limits.is_some_and(|limits| limits.refuses(place));
    let settled = !sending.duplicate_id && !may_refuse && random.chance(20);
    client.send(
        LinkKey {
            session: at,
            handle,
        },
        sending,
        settled,
        cx,
    )
}

/// Answers one delivery, or all from one to another.
fn answer(client: &mut Client, at: usize, cx: &mut Context<'_>) -> Vec<u8> {
    let session = &client.sessions[at];
    let numbers: Vec<u32> = session.held.keys().copied().collect();
    let first = cx.random.index(numbers.len());
    let last = match cx.random.chance(20) {
        true => first + cx.random.index(numbers.len() - first),
        false => first,
    };
    let (first, last) = (numbers[first], numbers[last]);
    let calm = session.held.range(first..=last);
    let places = calm.map(|(_, held)| cx.model.subscriptions[held.id.0].place);
    let is_calm = places.into_iter().any(|place| place == CALM);
    let open = client.transactions.clone();
    let transaction = match open.is_empty() || cx.random.chance(40) {
        true => None,
        false => Some(&open[cx.random.index(open.len())]),
    };
    let verdict = match transaction.is_some() || is_calm {
        true => Verdict::Accepted,
        false => cx.random.weighted(&[
            (80, Verdict::Accepted),
            (5, Verdict::Released),
            (5, Verdict::Failed(false)),
            (2, Verdict::Failed(true)),
            (2, Verdict::Declined),
            (2, Verdict::Rejected),
            (2, Verdict::NoOutcome),
        ]),
    };
    client.answer(at, first, last, verdict, transaction, cx)
}

fn credit(client: &mut Client, at: usize, drain: bool, cx: &mut Context<'_>) -> Vec<u8> {
    let handle = cx.random.pick(&consumers(&client.sessions[at]));
    let link = client.sessions[at].links.get_mut(&handle);
    let Some(LinkKind::Consumes(consumer)) = link.map(|link| &mut link.work) else {
        return Vec::new();
    };
    consumer.drains = drain;
    let credit = Credit {
        messages: consumer.window,
        drain,
        echo: cx.random.chance(20),
    };
    cx.counters.hit(match drain {
        true => "amqp_out.drain",
        false => "amqp_out.credit",
    });
    client.flow(at, Some((handle, credit)))
}

fn consume(client: &mut Client, at: usize, cx: &mut Context<'_>) -> Vec<u8> {
    if cx.random.chance(30) {
        let subscribed = client.subscribe(at, cx);
        return subscribed.unwrap_or_else(|| client.ping());
    }
    let queue = PlaceId(cx.random.index(QUEUES.len()));
    let mode = match queue == AUTO {
        true => AckMode::Auto,
        false => AckMode::Individual,
    };
    let shade = cx.random.pick(&[Shade::Light, Shade::Dark]);
    let selector = cx.random.chance(20).then_some(shade);
    client.consume(at, queue, mode, selector, cx)
}

/// Ends a transaction, with the coordinator that has begun it.
fn discharge(client: &mut Client, fail: bool, cx: &mut Context<'_>) -> Vec<u8> {
    let open = client.transactions.iter();
    let open =
        open.filter_map(|it| Some((it.number, it.at, client.sessions[it.at].coordinator()?)));
    let open: Vec<_> = open.collect();
    if open.is_empty() {
        return client.ping();
    }
    let (number, session, handle) = cx.random.pick(&open);
    client.discharge(LinkKey { session, handle }, number, fail, cx)
}

/// Completes the client's open work, and closes once it has every outcome and credit to send again.
pub fn end(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    for at in 0..client.sessions.len() {
        if let Some(handle) = unfinished(&client.sessions[at]).first() {
            return client.continue_transfer(
                LinkKey {
                    session: at,
                    handle: *handle,
                },
                usize::MAX,
                cx,
            );
        }
    }
    if !client.transactions.is_empty() {
        return discharge(client, false, cx);
    }
    // No consumer may be left to drain a full address. One that refuses messages gives no credit either, as in Artemis.
    let limits = cx.model.limits.as_ref();
    let blocks = limits.is_some_and(Limits::blocks);
    let refuses = limits.is_some_and(|limits| limits.refuses(Some(PRESSED)));
    let may_be_full = |to: &To| blocks || refuses && matches!(to, To::One(Some(PRESSED)) | To::Any);
    let is_busy = |session: &Session| {
        let waits = |link: &Link| {
            link.producer().is_some_and(|it| !may_be_full(&it.to)) && link.credit() == 0
        };
        let drains = |link: &Link| link.consumer().is_some_and(|consumer| consumer.drains);
        let mut links = session.links.values();
        let is_answered = session.sent.is_empty() && session.awaited.is_empty();
        !is_answered || links.any(|link| waits(link) || drains(link))
    };
    if !client.sessions.iter().any(is_busy) {
        return client.leave(cx);
    }
    // A client that was silent has let its session window run out, and gets no credit for deliveries that it has not
    // settled.
    let sessions = 0..client.sessions.len();
    let open = sessions.filter(|at| client.sessions[*at].stage == session::Stage::Open);
    let open: Vec<usize> = open.collect();
    let mut bytes = Vec::new();
    for at in open {
        bytes.append(&mut client.sessions[at].withheld);
        bytes.extend(client.flow(at, None));
    }
    match bytes.is_empty() {
        true => client.ping(),
        false => bytes,
    }
}
