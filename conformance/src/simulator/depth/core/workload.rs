// SPDX-License-Identifier: Apache-2.0
//! The random workload of the Core clients.

use super::branch::Progress;
use super::client::{Client, ClientOutput};
use super::session::{Session, SessionKind};
use crate::simulator::clock;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{PlaceId, QUEUES, RETRIED, Sending, Shade};

/// The backlog, in messages, above which producers slow down.
const BACKLOG_MAX: usize = 300;
/// Branches that a client has at the same time.
const BRANCHES_MAX: usize = 4;

/// An action that the workload can choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Action {
    Send,
    SendAgain,
    Acknowledge,
    Consume,
    Browse,
    CloseConsumer,
    Force,
    Commit,
    RollBack,
    StartBranch,
    AdvanceBranch,
    Ping,
    Leave,
    Break,
}

/// Performs one random action of a connected client.
pub fn step(client: &mut Client, cx: &mut Context<'_>) -> ClientOutput {
    let session_kind = cx.random.pick(&SessionKind::ALL);
    let bytes = match choose(client, session_kind, cx) {
        Action::Send => send(client, session_kind, cx),
        Action::SendAgain => client.send_again(cx).unwrap_or_else(|| client.ping()),
        Action::Acknowledge => acknowledge(client, session_kind, cx),
        Action::Consume => {
            let place = match cx.random.chance(30) {
                true => client.subscription(cx),
                false => queue(cx),
            };
            let selector = selector(cx);
            client.consume(session_kind, place, selector, cx)
        }
        Action::Browse => {
            let (queue, selector) = (queue(cx), selector(cx));
            client.browse(session_kind, queue, selector, cx)
        }
        Action::CloseConsumer => {
            let consumer = cx.random.pick(&client.session(session_kind).open());
            client.close_consumer(session_kind, consumer, cx)
        }
        Action::Force => {
            let consumer = cx.random.pick(&client.session(session_kind).open());
            client.force(session_kind, consumer, cx)
        }
        Action::Commit => client.commit(cx),
        Action::RollBack => client.begin_rollback(cx),
        Action::StartBranch => client.start(cx),
        Action::AdvanceBranch => {
            let branch = cx.random.pick(&client.branches);
            client.advance_branch(branch, cx)
        }
        Action::Ping => client.ping(),
        Action::Leave => client.leave(cx),
        Action::Break => {
            cx.counters.hit("core.break");
            return ClientOutput {
                closes: true,
                ..ClientOutput::default()
            };
        }
    };
    ClientOutput {
        bytes,
        closes: false,
    }
}

/// Any queue except the one that is consumed without acknowledgements.
fn queue(cx: &mut Context<'_>) -> PlaceId {
    PlaceId(cx.random.index(QUEUES.len() - 1))
}

fn selector(cx: &mut Context<'_>) -> Option<Shade> {
    let shade = cx.random.pick(&[Shade::Light, Shade::Dark]);
    cx.random.chance(20).then_some(shade)
}

fn choose(client: &Client, session_kind: SessionKind, cx: &mut Context<'_>) -> Action {
    let session = client.session(session_kind);
    if session.is_busy {
        return Action::Ping;
    }
    let full = cx.model.backlog() > BACKLOG_MAX;
    let open = session.open().len();
    let consumers = session.consumers.len();
    // Outside a branch, the XA session only receives.
    let works = session_kind != SessionKind::Xa
        || session.transaction.is_some() && client.xa_request.is_none();
    let manages = session_kind == SessionKind::Xa && client.may_manage() && !client.recovers;
    let transacted = session_kind == SessionKind::Transacted && session.transaction.is_some();
    let at_work = client
        .branches
        .iter()
        .any(|it| it.progress == Progress::AtWork);
    let busy = client.xa_request.is_some()
        || client.recovers
        || client.sessions.iter().any(|it| it.is_busy);
    let unprepared = |progress| matches!(progress, Progress::AtWork | Progress::Idle);
    let is_beginning = client.sessions.iter().any(Session::is_beginning);
    let may_leave =
        !busy && !is_beginning && !client.branches.iter().any(|it| unprepared(it.progress));
    // A connection is to last long enough for a branch or two.
    let ends = cx.random.chance(20);
    let when = |condition: bool, weight: u64| if condition { weight } else { 0 };
    cx.random.weighted(&[
        (when(works, if full { 4 } else { 40 }), Action::Send),
        (
            when(
                session_kind == SessionKind::Auto && !client.unconfirmed.is_empty(),
                20,
            ),
            Action::SendAgain,
        ),
        (when(works && session.holds() > 0, 50), Action::Acknowledge),
        (when(session.browsers.is_empty(), 1), Action::Browse),
        (
            when(consumers < 2, if consumers == 0 { 40 } else { 4 }),
            Action::Consume,
        ),
        (when(open > 0, 2), Action::CloseConsumer),
        (when(open > 0, 2), Action::Force),
        (when(transacted, 9), Action::Commit),
        (when(transacted, 4), Action::RollBack),
        (
            when(
                manages && !at_work && client.branches.len() < BRANCHES_MAX,
                60,
            ),
            Action::StartBranch,
        ),
        (
            when(manages && !client.branches.is_empty(), 15),
            Action::AdvanceBranch,
        ),
        (4, Action::Ping),
        (when(ends && may_leave, 1), Action::Leave),
        (when(ends, 1), Action::Break),
        // Sessions that reattach lose nothing by a break.
        (when(client.window.is_some(), 2), Action::Break),
    ])
}

fn send(client: &mut Client, session_kind: SessionKind, cx: &mut Context<'_>) -> Vec<u8> {
    begin_if_needed(client, session_kind, cx);
    let transaction = client.session(session_kind).transaction;
    let random = &mut *cx.random;
    let wall = clock::wall(cx.now);
    let place = (!random.chance(10)).then(|| PlaceId(random.index(QUEUES.len())));
    let persistent = random.chance(85);
    let may_retry = place == Some(RETRIED) && persistent && session_kind == SessionKind::Auto;
    let sending = Sending::any(place, persistent, transaction, may_retry, wall, random);
    let sending = Sending {
        size: match random.below(100) {
            0 => random.between(10_000, 60_000),
            1..15 => random.between(1_000, 6_000),
            _ => random.between(0, 300),
        } as usize,
        ..sending
    };
    let awaited = transaction.is_none() && random.chance(70);
    client.send(session_kind, sending, awaited, cx)
}

/// A transaction of a session begins with the first thing that is done in it.
fn begin_if_needed(client: &mut Client, session_kind: SessionKind, cx: &mut Context<'_>) {
    if session_kind == SessionKind::Transacted && client.session(session_kind).transaction.is_none()
    {
        let number = cx.model.beginning(client.connection());
        client.session_mut(session_kind).transaction = Some(number);
    }
}

fn acknowledge(client: &mut Client, session_kind: SessionKind, cx: &mut Context<'_>) -> Vec<u8> {
    begin_if_needed(client, session_kind, cx);
    let consumers = client.session(session_kind).consumers.iter();
    let holding = consumers.filter(|(_, consumer)| !consumer.unanswered.is_empty());
    let holding: Vec<(i64, usize)> = holding
        .map(|(number, consumer)| (*number, consumer.unanswered.len()))
        .collect();
    let (consumer, holds) = cx.random.pick(&holding);
    let index = cx.random.index(holds);
    client.acknowledge(session_kind, consumer, index, cx)
}

/// Completes the client's open work, XA branches included, and then closes.
pub fn end(client: &mut Client, cx: &mut Context<'_>) -> Vec<u8> {
    let is_busy = |session: &Session| session.is_busy || session.is_beginning();
    let busy = client.recovers || client.sessions.iter().any(is_busy);
    if busy || client.xa_request.is_some() {
        return client.ping();
    }
    if client
        .session(SessionKind::Transacted)
        .transaction
        .is_some()
    {
        return client.commit(cx);
    }
    match client.branches.first().copied() {
        Some(branch) => client.advance_branch(branch, cx),
        None => client.leave(cx),
    }
}
