// SPDX-License-Identifier: Apache-2.0
//! The random workload of the Core clients.

use super::branch::Progress;
use super::client::{Client, ClientOutput};
use super::session::{Session, Work};
use crate::simulator::client::Scene;
use crate::simulator::clock;
use crate::simulator::model::{PlaceId, QUEUES, RETRIED, Sending, Shade};

/// The backlog, in messages, above which producers slow down.
const BACKLOG_MAX: usize = 300;
/// Branches that a client has at the same time.
const BRANCHES_MAX: usize = 4;

/// An action that the workload can choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Act {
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
    GoOnWithBranch,
    Ping,
    Leave,
    Break,
}

/// Performs one random action of a connected client.
pub fn step(client: &mut Client, scene: &mut Scene<'_>) -> ClientOutput {
    let work = scene.random.pick(&Work::ALL);
    let bytes = match choose(client, work, scene) {
        Act::Send => send(client, work, scene),
        Act::SendAgain => client.send_again(scene).unwrap_or_else(|| client.ping()),
        Act::Acknowledge => acknowledge(client, work, scene),
        Act::Consume => {
            let place = match scene.random.chance(30) {
                true => client.subscription(scene),
                false => queue(scene),
            };
            let selector = selector(scene);
            client.consume(work, place, selector, scene)
        }
        Act::Browse => {
            let (queue, selector) = (queue(scene), selector(scene));
            client.browse(work, queue, selector, scene)
        }
        Act::CloseConsumer => {
            let consumer = scene.random.pick(&client.session(work).open());
            client.close_consumer(work, consumer, scene)
        }
        Act::Force => {
            let consumer = scene.random.pick(&client.session(work).open());
            client.force(work, consumer, scene)
        }
        Act::Commit => client.commit(scene),
        Act::RollBack => client.begin_rollback(scene),
        Act::StartBranch => client.start(scene),
        Act::GoOnWithBranch => {
            let branch = scene.random.pick(&client.branches);
            client.go_on(branch, scene)
        }
        Act::Ping => client.ping(),
        Act::Leave => client.leave(scene),
        Act::Break => {
            scene.counters.hit("core.break");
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
fn queue(scene: &mut Scene<'_>) -> PlaceId {
    PlaceId(scene.random.index(QUEUES.len() - 1))
}

fn selector(scene: &mut Scene<'_>) -> Option<Shade> {
    let shade = scene.random.pick(&[Shade::Light, Shade::Dark]);
    scene.random.chance(20).then_some(shade)
}

fn choose(client: &Client, work: Work, scene: &mut Scene<'_>) -> Act {
    let session = client.session(work);
    if session.is_busy {
        return Act::Ping;
    }
    let full = scene.model.backlog() > BACKLOG_MAX;
    let open = session.open().len();
    let consumers = session.consumers.len();
    // Outside a branch, the XA session only receives.
    let works = work != Work::Xa || session.transaction.is_some() && client.asked.is_none();
    let manages = work == Work::Xa && client.may_manage() && !client.recovers;
    let transacted = work == Work::Transacted && session.transaction.is_some();
    let at_work = client
        .branches
        .iter()
        .any(|it| it.progress == Progress::AtWork);
    let busy =
        client.asked.is_some() || client.recovers || client.sessions.iter().any(|it| it.is_busy);
    let unprepared = |progress| matches!(progress, Progress::AtWork | Progress::Idle);
    let is_beginning = client.sessions.iter().any(Session::is_beginning);
    let may_leave =
        !busy && !is_beginning && !client.branches.iter().any(|it| unprepared(it.progress));
    // A connection is to last long enough for a branch or two.
    let ends = scene.random.chance(20);
    let when = |condition: bool, weight: u64| if condition { weight } else { 0 };
    scene.random.weighted(&[
        (when(works, if full { 4 } else { 40 }), Act::Send),
        (
            when(work == Work::Auto && !client.unconfirmed.is_empty(), 20),
            Act::SendAgain,
        ),
        (when(works && session.holds() > 0, 50), Act::Acknowledge),
        (when(session.browsers.is_empty(), 1), Act::Browse),
        (
            when(consumers < 2, if consumers == 0 { 40 } else { 4 }),
            Act::Consume,
        ),
        (when(open > 0, 2), Act::CloseConsumer),
        (when(open > 0, 2), Act::Force),
        (when(transacted, 9), Act::Commit),
        (when(transacted, 4), Act::RollBack),
        (
            when(
                manages && !at_work && client.branches.len() < BRANCHES_MAX,
                60,
            ),
            Act::StartBranch,
        ),
        (
            when(manages && !client.branches.is_empty(), 15),
            Act::GoOnWithBranch,
        ),
        (4, Act::Ping),
        (when(ends && may_leave, 1), Act::Leave),
        (when(ends, 1), Act::Break),
        // Sessions that reattach lose nothing by a break.
        (when(client.window.is_some(), 2), Act::Break),
    ])
}

fn send(client: &mut Client, work: Work, scene: &mut Scene<'_>) -> Vec<u8> {
    begin_if_needed(client, work, scene);
    let transaction = client.session(work).transaction;
    let random = &mut *scene.random;
    let wall = clock::wall(scene.now);
    let place = (!random.chance(10)).then(|| PlaceId(random.index(QUEUES.len())));
    let persistent = random.chance(85);
    let may_retry = place == Some(RETRIED) && persistent && work == Work::Auto;
    let sending = Sending::any((place, persistent, transaction), may_retry, wall, random);
    let sending = Sending {
        size: match random.below(100) {
            0 => random.between(10_000, 60_000),
            1..15 => random.between(1_000, 6_000),
            _ => random.between(0, 300),
        } as usize,
        ..sending
    };
    let awaited = transaction.is_none() && random.chance(70);
    client.send(work, sending, awaited, scene)
}

/// A transaction of a session begins with the first thing that is done in it.
fn begin_if_needed(client: &mut Client, work: Work, scene: &mut Scene<'_>) {
    if work == Work::Transacted && client.session(work).transaction.is_none() {
        let number = scene.model.beginning(client.connection());
        client.session_mut(work).transaction = Some(number);
    }
}

fn acknowledge(client: &mut Client, work: Work, scene: &mut Scene<'_>) -> Vec<u8> {
    begin_if_needed(client, work, scene);
    let consumers = client.session(work).consumers.iter();
    let holding = consumers.filter(|(_, consumer)| !consumer.unanswered.is_empty());
    let holding: Vec<(i64, usize)> = holding
        .map(|(number, consumer)| (*number, consumer.unanswered.len()))
        .collect();
    let (consumer, holds) = scene.random.pick(&holding);
    let index = scene.random.index(holds);
    client.acknowledge(work, consumer, index, scene)
}

/// Completes the client's open work, XA branches included, and then closes.
pub fn end(client: &mut Client, scene: &mut Scene<'_>) -> Vec<u8> {
    let is_busy = |session: &Session| session.is_busy || session.is_beginning();
    let busy = client.recovers || client.sessions.iter().any(is_busy);
    if busy || client.asked.is_some() {
        return client.ping();
    }
    if client.session(Work::Transacted).transaction.is_some() {
        return client.commit(scene);
    }
    match client.branches.first().copied() {
        Some(branch) => client.go_on(branch, scene),
        None => client.leave(scene),
    }
}
