// SPDX-License-Identifier: Apache-2.0
//! The engine's background work as one table: what runs, in which order, and when the host must call for it.

use hind_model::time::{Instant, Now};

use super::Engine;
use crate::large_message::delete_unreferenced;
use crate::mqtt_session::attach::expire_client_sessions;
use crate::turn::Turn;

/// All jobs, in the order in which they run.
const JOBS: &[Job] = &[
    // Scheduled delivery.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| Some(now.at_wall(engine.router.cx.next_alarm()?)),
        run: |engine, turn| engine.router.cx.release_scheduled(turn.now),
    },
    // MQTT sessions that a new connection waits to take over.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.mqtt_sessions.deadline(),
        run: |engine, turn| {
            engine
                .mqtt_sessions
                .expire_takeovers(&mut engine.router, turn)
        },
    },
    // Expiry of MQTT sessions, and delayed wills.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| {
            Some(now.at_wall(engine.router.cx.state.client_sessions.next_alarm()?))
        },
        run: |engine, turn| expire_client_sessions(&mut engine.router, turn),
    },
    // Expiry of AMQP termini.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.termini.deadline(),
        run: |engine, turn| engine.termini.expire_termini(&mut engine.router, turn),
    },
    // Timeouts of local transactions and XA branches.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.transactions.deadline(),
        run: |engine, turn| {
            engine
                .transactions
                .time_out_transactions(&mut engine.router, turn)
        },
    },
    // Slow consumer detection.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.consumers.deadline(),
        run: |engine, turn| {
            engine
                .consumers
                .check_slow_consumers(&mut engine.router, turn)
        },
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
        trigger: Trigger::EndOfTurn(|engine| engine.consumers.has_retained_copies()),
        deadline: |engine, now| at_once(engine.consumers.can_copy(&engine.router.cx), now),
        run: |engine, turn| engine.consumers.copy_retained(&mut engine.router, turn),
    },
    // Bulk queue operations.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.management.has_bulk_operations()),
        deadline: |engine, now| at_once(engine.management.has_bulk_operations(), now),
        run: |engine, turn| {
            engine
                .management
                .continue_bulk_operation(&mut engine.router, &mut engine.depager, turn)
        },
    },
    // Messages of retroactive addresses for new queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.router.has_retroactive_copies()),
        deadline: |engine, now| at_once(engine.router.has_retroactive_copies(), now),
        run: |engine, turn| engine.router.copy_retroactive(turn),
    },
    // Notifications of denied permissions.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.router.cx.denied.is_empty()),
        deadline: |_, _| None,
        run: |engine, turn| engine.router.notify_of_denied(turn),
    },
    // Purges.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.router.purges.is_busy()),
        deadline: |engine, now| at_once(engine.router.purges.is_busy(), now),
        run: |Engine { router, .. }, turn| router.purges.continue_purges(&mut router.cx, turn),
    },
    // The backlog of deleted queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.router.cx.state.has_deleted_backlog()),
        deadline: |engine, now| at_once(engine.router.cx.state.has_deleted_backlog(), now),
        run: |engine, turn| {
            engine
                .router
                .cx
                .state
                .clear_deleted_backlog(turn.storage.live())
        },
    },
    // Dispatch and depaging.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: dispatch_deadline,
        run: Engine::dispatch_rounds,
    },
    // Queue browsers.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.consumers.has_busy_browsers()),
        deadline: |engine, now| at_once(engine.consumers.has_busy_browsers(), now),
        run: |engine, turn| {
            engine
                .consumers
                .browse(&mut engine.router.cx, &mut engine.depager, turn)
        },
    },
    // Replies to consumer flushes.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.consumers.has_flushes()),
        deadline: |_, _| None,
        run: |engine, turn| engine.consumers.end_flushes(&mut engine.router.cx, turn),
    },
    // Page writes and page cursors.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |Engine { router, .. }, turn| router.pages.finish_pages(&mut router.cx, turn),
    },
    // Blocked producers.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.router.flow.has_blocked_addresses()),
        deadline: |_, _| None,
        run: |Engine { router, .. }, turn| router.flow.unblock(&mut router.cx, &router.pages, turn),
    },
    // The log lines about `global-max-size`.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |Engine { router, .. }, turn| router.flow.note_global_limit(&router.cx, turn),
    },
    // Large bodies that no message refers to.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |engine, turn| delete_unreferenced(&mut engine.router.cx, turn),
    },
    // Free disk space.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |Engine { router, .. }, turn| {
            router
                .flow
                .check_disk_budget(&mut router.cx, &router.pages, turn)
        },
    },
    // Compaction.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::compact,
    },
];

/// When a [`Job`] runs.
enum Trigger {
    /// In [`Engine::expire`], after any deadline has passed. The job checks its own.
    Timer,
    /// In [`Engine::finish`], if the function returns true.
    EndOfTurn(fn(&Engine) -> bool),
}

/// One kind of background work.
struct Job {
    trigger: Trigger,
    /// When it needs a turn even if no input arrives.
    deadline: fn(&Engine, Now) -> Option<Instant>,
    run: fn(&mut Engine, &mut Turn<'_>),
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

fn at_once(has_work: bool, now: Now) -> Option<Instant> {
    has_work.then_some(now.monotonic)
}

fn dispatch_deadline(engine: &Engine, now: Now) -> Option<Instant> {
    let cx = &engine.router.cx;
    let retry = || engine.depager.retry_deadline(engine.other_page_reads());
    at_once(!cx.dirty.is_empty() || !cx.to_depage.is_empty(), now).or_else(retry)
}
