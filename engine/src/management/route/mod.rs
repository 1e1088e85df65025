// SPDX-License-Identifier: Apache-2.0
//! `explainRoute`: what would happen to a message, without sending it or creating anything. See `docs/guides/why.md`.
//!
//! It prints the [plan](crate::routing::plan) that a send would carry out. Only the reasons are worked out here.

mod delivery;
mod probe;
mod sites;
mod target;

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::MessageId;
use hind_model::json::Json;

use super::explain::history::describe_deletion;
use super::explain::missing::topic_address;
use super::explain::wording::{counted, excerpt};
use super::explain::{EXAMINED_MAX, Scene, similar};
use super::handler::{Handler, operation};
use super::operation::{Arguments, Call, Look, Outcome};
use crate::management::explain::permissions::Asker;
use crate::routing::origin::{Custody, Duplicates, Origin};
use crate::routing::plan::admission::Obstacle;
use crate::routing::plan::naming::Requester;
use crate::routing::plan::{self, Arrival, Given, Planner, prepare};
use crate::store::duplicate_id::duplicate_record;
use crate::wall_time::WallTime;
use probe::Probe;

pub(super) const OPERATIONS: &[Handler<()>] = &[operation("explainRoute", explain)];

/// The most steps and queues that are listed.
const LISTED_MAX: usize = 1_000;

/// What becomes of the message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    Routed,
    Unrouted,
    Dropped,
    Refused,
}

/// The way of one message so far.
struct DryRun<'a> {
    look: Look<'a, ()>,
    steps: Vec<Json>,
    /// The steps beyond [`LISTED_MAX`].
    omitted: usize,
    /// How far the next step is indented.
    depth: usize,
    /// The local queues that get the message, once for each copy.
    queues: Vec<Arc<str>>,
    /// How many queues on other nodes get it.
    remote: usize,

    /// The queues and diverts that were examined.
    examined: usize,
    notes: Vec<String>,
}

/// `explainRoute(address, options)`.
fn explain(call: &mut Call<'_, '_>, (): (), with: Arguments<'_>) -> Outcome {
    let probe = Probe::read(with.name(0)?, with.text(1), call.turn.wall())?;
    let look = call.look(&());
    let mut dry_run = DryRun {
        look,
        steps: Vec::new(),
        omitted: 0,
        depth: 0,
        queues: Vec::new(),
        remote: 0,

        examined: 0,
        notes: Vec::new(),
    };
    let end = dry_run.follow(&probe);
    let units =
        dry_run.examined + 4 * dry_run.steps.len() + look.store.queues().count().min(EXAMINED_MAX);
    let result = dry_run.finish(&probe.message.address, end);
    call.router.store.spend_each(units);
    Ok(result.to_string().into())
}

impl DryRun<'_> {
    fn follow(&mut self, probe: &Probe) -> End {
        let session =
            Asker::named(self.look.store, self.look.clients, probe.user.as_deref()).session();
        let mut planner = Planner::new(self.look.router.view(), self.look.now);
        planner.view.requester = session.as_ref().map(Requester::Assumed);
        planner.view.reach_max = EXAMINED_MAX + 1;
        let target = match self.locate(&mut planner.view, probe) {
            Ok(target) => target,
            Err(end) => return end,
        };
        let arrival = Arrival {
            routing: probe.routing,
            custody: Custody::Producer,
            duplicates: Duplicates::Discard,
            ..Arrival::of(target, Origin::Client)
        };
        let (mut message, view) = (probe.message.clone(), &planner.view);
        let settings = view.address(target.address).map(|it| &*it.settings);
        prepare(
            &mut message,
            MessageId(u64::MAX),
            settings,
            arrival,
            WallTime::of(self.look.now),
        );
        let id = duplicate_record(self.look.store.settings(), &probe.message);
        let message = Arc::new(message);
        // As for a send, what a plan creates can change that plan.
        let hop = loop {
            let drafted = planner.view.creations().len();
            let hop = planner.plan(Arc::clone(&message), arrival, id.as_ref(), Given::default());
            if planner.view.creations().len() == drafted {
                break hop;
            }
            planner = Planner::new(planner.view, self.look.now);
        };
        if let Err(refused) = planner.view.admit(&hop) {
            self.step(
                "address",
                split_fqqn(&refused.at).0,
                false,
                describe_obstacle(&refused.obstacle),
            );
            return End::Refused;
        }
        self.describe(&planner.view, &hop, &mut Vec::new());
        match hop.outcome {
            plan::Outcome::Placed => End::Routed,
            plan::Outcome::Duplicate | plan::Outcome::Dropped => End::Dropped,
            plan::Outcome::Unrouted => End::Unrouted,
        }
    }

    /// Records a step. `passes` is `None` if it cannot be known, or is only a remark.
    fn step(
        &mut self,
        kind: &str,
        name: &str,
        passes: impl Into<Option<bool>>,
        text: impl Into<String>,
    ) {
        if self.steps.len() == LISTED_MAX {
            self.omitted += 1;
            return;
        }
        self.steps.push(Json::object([
            ("depth", self.depth.into()),
            ("kind", kind.into()),
            ("name", excerpt(name).into()),
            ("passes", passes.into().into()),
            ("text", Json::Text(text.into())),
        ]));
    }

    /// Counts a queue or divert that is about to be examined. False once there have been too many.
    fn may_examine(&mut self) -> bool {
        self.examined += 1;
        self.examined <= EXAMINED_MAX
    }

    fn finish(mut self, address: &str, end: End) -> Json {
        let (outcome, summary) = match end {
            End::Routed if self.queues.is_empty() && self.remote == 0 => (
                "routed",
                "The message would be kept for stream consumers.".to_owned(),
            ),
            End::Routed if self.remote == 0 => (
                "routed",
                format!(
                    "The message would reach {}.",
                    counted(self.queues.len(), "queue")
                ),
            ),
            End::Routed => (
                "routed",
                format!(
                    "The message would reach {} here and {} on other nodes.",
                    counted(self.queues.len(), "queue"),
                    self.remote
                ),
            ),
            End::Unrouted => (
                "unrouted",
                "The message would be confirmed, and reach no queue.".to_owned(),
            ),
            End::Dropped => (
                "dropped",
                "The message would be confirmed and discarded.".to_owned(),
            ),
            End::Refused => ("refused", "The producer would get an error.".to_owned()),
        };
        if self.examined > EXAMINED_MAX {
            let note = format!(
                "Only the first {EXAMINED_MAX} queues and diverts were examined; more may get the message."
            );
            self.notes.push(note);
        }
        if self.omitted > 0 {
            self.notes
                .push(format!("{} further steps are not listed.", self.omitted));
        }
        if let Some(other) = similar::consumed_name(Scene::new(self.look), address, address) {
            self.notes
                .push(format!("A consumer waits on the similar name {other}."));
        }
        for deletion in self.look.router.own.auto_deleted.last(address) {
            self.notes
                .push(describe_deletion(Scene::new(self.look), deletion).0);
        }
        if let Some(topic) = topic_address(self.look.store, address) {
            self.notes.push(format!("An MQTT client that publishes to {address} sends to the address {topic}. Ask for that one."));
        }
        let queues = Vec::from_iter(self.queues.iter().take(LISTED_MAX));
        Json::object([
            ("address", address.into()),
            ("outcome", outcome.into()),
            ("summary", summary.into()),
            ("queues", queues.into()),
            ("steps", Json::List(self.steps)),
            ("notes", self.notes.into()),
        ])
    }
}

fn describe_obstacle(obstacle: &Obstacle) -> String {
    match obstacle {
Obstacle::NoQueue => "It has no anycast queue, and none is created (auto-create-queues). No divert takes the message.".to_owned(),
Obstacle::NoForwardingQueue(divert) => format!("The divert {divert} forwards to it, but it has no queue and none is created."),
Obstacle::DiskFull => "The disk is full, so the message would be refused.".to_owned(),
Obstacle::Full | Obstacle::Dropping => "It is full, so the message would be refused.".to_owned(),
Obstacle::NotAccepted => "None of its queues accepts the message.".to_owned(),
}
}
