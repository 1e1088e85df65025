// SPDX-License-Identifier: Apache-2.0
//! The engine's background work as one table: what runs, in which order, and when the host must call for it.

use hind_model::time::{Instant, Now};

use crate::engine::{Engine, Turn};

/// When a [`Job`] runs.
enum Trigger {
    /// In [`Engine::expire`], after any deadline has passed. The job checks its own.
    Timer,
    /// In [`Engine::finish`], if the function says that it has work.
    EndOfTurn(fn(&Engine) -> bool),
}

/// One kind of background work.
struct Job {
    trigger: Trigger,
    /// When it needs a turn even if no input arrives.
    deadline: fn(&Engine, Now) -> Option<Instant>,
    run: fn(&mut Engine, &mut Turn<'_>),
}

/// All jobs, in the order in which they run.
const JOBS: &[Job] = &[
    // Scheduled delivery.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| engine.alarms.first().map(|(at, _)| now.at_wall(*at)),
        run: |engine, turn| engine.ring_alarms(turn.now),
    },
    // MQTT sessions that a new connection waits to take over.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.claims.deadline(),
        run: Engine::press_claims,
    },
    // Expiry of MQTT sessions, and delayed wills.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| Some(now.at_wall(engine.state.client_sessions.next_alarm()?)),
        run: Engine::expire_client_sessions,
    },
    // Expiry of AMQP termini.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.termini.deadline(),
        run: Engine::expire_termini,
    },
    // Timeouts of local transactions and XA branches.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| {
            let local = engine.transaction_deadlines.first().map(|(at, ..)| *at);
            local.into_iter().chain(engine.branches.deadline()).min()
        },
        run: Engine::time_out_transactions,
    },
    // Slow consumer detection.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.slow_checks.deadline(),
        run: Engine::check_pace,
    },
    // `message-expiry-scan-period`
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.expiry_scan,
        run: Engine::run_expiry_scan,
    },
    // `address-queue-scan-period`
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.address_scan,
        run: Engine::run_address_scan,
    },
    // Retained messages for new subscriptions.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.copies.is_empty()),
        deadline: |engine, now| at_once(engine.can_copy(), now),
        run: Engine::copy_retained,
    },
    // Bulk queue operations.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.management.sweeps.is_empty()),
        deadline: |engine, now| at_once(!engine.management.sweeps.is_empty(), now),
        run: Engine::go_on_sweeping,
    },
    // Messages of retroactive addresses for new queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.kept.is_empty()),
        deadline: |engine, now| at_once(!engine.kept.is_empty(), now),
        run: Engine::give_kept,
    },
    // Notifications of denied permissions.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.management.denied.is_empty()),
        deadline: |_, _| None,
        run: Engine::notify_of_denied,
    },
    // Purges.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.purges.is_empty()),
        deadline: |engine, now| at_once(!engine.purges.is_empty(), now),
        run: Engine::purge_on,
    },
    // The backlog of deleted queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.state.has_remains()),
        deadline: |engine, now| at_once(engine.state.has_remains(), now),
        run: |engine, turn| engine.state.clear_remains(turn.storage.live()),
    },
    // Dispatch and depaging.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: dispatch_deadline,
        run: Engine::dispatch_rounds,
    },
    // Queue browsers.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.browsing.is_busy()),
        deadline: |engine, now| at_once(engine.browsing.is_busy(), now),
        run: Engine::browse,
    },
    // Replies to consumers that have asked for all that is there.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.flushes.is_empty()),
        deadline: |_, _| None,
        run: Engine::end_flushes,
    },
    // Page writes and page cursors.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::finish_pages,
    },
    // Blocked producers.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.blocking.is_empty()),
        deadline: |_, _| None,
        run: Engine::unblock,
    },
    // The log lines about `global-max-size`.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::note_global_limit,
    },
    // Large bodies that no message refers to.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::let_large_go,
    },
    // Free disk space.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::check_disk_budget,
    },
    // Compaction.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::clean,
    },
];

fn at_once(has_work: bool, now: Now) -> Option<Instant> {
    has_work.then_some(now.monotonic)
}

fn dispatch_deadline(engine: &Engine, now: Now) -> Option<Instant> {
    let pages = &engine.page_work;
    // While the disk has enough to read, a failed read is repeated after its next completion.
    let retry = || {
        pages
            .retries
            .deadline()
            .filter(|_| pages.reads.len() < engine.reads_max())
    };
    at_once(!engine.dirty.is_empty() || !pages.wanting.is_empty(), now).or_else(retry)
}

impl Engine {
    /// When [`Engine::expire`] must be called at the latest.
    pub fn deadline(&self, now: Now) -> Option<Instant> {
        // A failed engine skips the work at the end of a turn, so that work would keep the host busy for ever.
        let runs = |job: &&Job| !self.failed || matches!(job.trigger, Trigger::Timer);
        JOBS.iter()
            .filter(runs)
            .filter_map(|job| (job.deadline)(self, now))
            .min()
    }

    /// Runs the timers, after a deadline has passed.
    pub fn expire(&mut self, turn: &mut Turn<'_>) {
        for job in JOBS {
            if matches!(job.trigger, Trigger::Timer) {
                (job.run)(self, turn);
            }
        }
    }

    /// Ends a turn: delivers what has become deliverable in it, and does a portion of the background work.
    pub fn finish(&mut self, turn: &mut Turn<'_>) {
        if self.failed {
            return;
        }
        for job in JOBS {
            if matches!(job.trigger, Trigger::EndOfTurn(has_work) if has_work(self)) {
                (job.run)(self, turn);
            }
        }
    }
}
