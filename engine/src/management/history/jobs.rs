// SPDX-License-Identifier: Apache-2.0
//! The replays, searches and purges that are in progress, and the clients that wait for them.
//!
//! A client's other commands go on meanwhile, because its own consumer may have to make room for its replay.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, PageId, SessionId};
use hind_model::json::Json;
use hind_model::time::Instant;

use super::purge::Purge;
use super::replay::Replay;
use super::scan::Scan;
use super::search::Search;
use crate::management::request::Reply;
use crate::management::send_reply;
use crate::paging::Depager;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// The replays that may run at the same time, and the searches and purges.
const REPLAYS_MAX: usize = 8;
const OTHERS_MAX: usize = 32;
/// The replays that are still listed after their end.
const ENDED_MAX: usize = 64;

/// All jobs on histories.
#[derive(Debug, Default)]
pub(crate) struct HistoryJobs {
    /// In the order of their turns.
    running: VecDeque<(Task, Option<Waiter>)>,
    /// The last progress of the replays that have ended, newest first.
    ended: VecDeque<Json>,
}

/// What a job does.
#[derive(Debug)]
pub(crate) enum Task {
    Replay(Box<Replay>),
    Search(Box<Search>),
    Purge(Purge),
}

/// Who gets the outcome of a job.
#[derive(Debug)]
pub(crate) struct Waiter {
    pub from: ConnectionId,
    pub session: SessionId,
    pub reply: Option<Reply>,
}

impl Task {
    fn scan(&self) -> Option<&Scan> {
        match self {
            Self::Replay(replay) => Some(&replay.scan),
            Self::Search(search) => Some(&search.scan),
            Self::Purge(_) => None,
        }
    }

    fn is_reading(&self) -> bool {
        self.scan().is_some_and(|it| it.cursor.is_waiting())
    }
}

impl HistoryJobs {
    /// Whether there is any job.
    #[inline]
    pub fn is_in_use(&self) -> bool {
        !self.running.is_empty()
    }

    /// When [`HistoryJobs::run`] can go on.
    pub fn deadline(&self, store: &Store, now: Instant) -> Option<Instant> {
        let deadlines = self.running.iter().filter_map(|(task, _)| match task {
            Task::Replay(replay) => replay.deadline(store, now),
            _ => (!task.is_reading()).then_some(now),
        });
        deadlines.min()
    }

    /// The number of page reads in progress.
    pub fn reads(&self) -> usize {
        self.running.iter().filter(|it| it.0.is_reading()).count()
    }

    /// Passes a page read to the jobs that wait for it.
    pub fn page_read(&mut self, part: (PageId, u64), result: Result<(&Bytes, bool), &str>) {
        for (task, _) in &mut self.running {
            match task {
                Task::Replay(replay) => replay.scan.cursor.page_read(part, result),
                Task::Search(search) => search.scan.cursor.page_read(part, result),
                Task::Purge(_) => false,
            };
        }
    }

    /// Lets each job go on, as far as the work budget goes, and replies for those that end.
    pub fn run(&mut self, router: &mut Router<'_>, depager: &mut Depager, turn: &mut Turn<'_>) {
        for _ in 0..self.running.len() {
            let Some((mut task, waiter)) =
                self.running.pop_front_if(|_| !router.store.is_exhausted())
            else {
                return;
            };
            let outcome = match &mut task {
                Task::Replay(replay) => replay.run(router, depager, turn),
                Task::Search(search) => search.run(router.store, depager, turn).map(Ok),
                Task::Purge(purge) => purge.run(router.store, turn).map(Ok),
            };
            let Some(outcome) = outcome else {
                self.running.push_back((task, waiter));
                continue;
            };
            if let Task::Replay(replay) = &task {
                self.ended.push_front(replay.progress(router.store, true));
                self.ended.truncate(ENDED_MAX);
            }
            if let Some(waiter) = waiter {
                if matches!(task, Task::Purge(_)) {
                    router.store.wait_for_everything(waiter.from, turn);
                }
                // There is no reply if the client has disconnected or may not send to the reply address.
                let _ = send_reply(
                    router,
                    waiter.from,
                    waiter.session,
                    waiter.reply,
                    (outcome, false),
                    turn,
                );
            }
        }
    }

    /// Begins a job that has been admitted.
    pub(in crate::management) fn add(&mut self, task: Task, waiter: Option<Waiter>) {
        self.running.push_back((task, waiter));
    }

    pub(super) fn admit_replay(&self) -> Result<(), Refusal> {
        match self.running_replays().count() < REPLAYS_MAX {
            true => Ok(()),
            false => Err(Refusal::LimitReached("replays at the same time")),
        }
    }

    pub(super) fn admit_other(&self) -> Result<(), Refusal> {
        match self.running.len() - self.running_replays().count() < OTHERS_MAX {
            true => Ok(()),
            false => Err(Refusal::LimitReached(
                "searches and purges of histories at the same time",
            )),
        }
    }

    /// Returns whether a replay with this id was still sending.
    pub(super) fn cancel(&mut self, id: u64) -> bool {
        self.running.iter_mut().any(|(task, _)| match task {
            Task::Replay(replay) => replay.id() == id && replay.cancel(),
            _ => false,
        })
    }

    /// The replays that run and then those that have ended, each newest first.
    pub(super) fn replays(&self, store: &Store) -> Json {
        let mut running = Vec::from_iter(self.running_replays());
        running.sort_by_key(|it| it.id());
        let running = running.iter().rev().map(|it| it.progress(store, false));
        Json::List(running.chain(self.ended.iter().cloned()).collect())
    }

    fn running_replays(&self) -> impl Iterator<Item = &Replay> {
        self.running.iter().filter_map(|(task, _)| match task {
            Task::Replay(replay) => Some(&**replay),
            _ => None,
        })
    }
}
