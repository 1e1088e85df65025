// SPDX-License-Identifier: Apache-2.0
//! The engine's background work as one table: what runs, in which order, and when the host must call for it.

use hind_model::time::{Instant, Now};

use super::Engine;
use crate::bindings::delete_queue;
use crate::large_message::delete_unreferenced;
use crate::mqtt_session::attach::expire_client_sessions;
use crate::routing::cluster::inbound::continue_review;
use crate::routing::retroactive::copy_retroactive;
use crate::transaction::end::continue_settlements;
use crate::turn::Turn;

/// All jobs, in the order in which they run.
const JOBS: &[Job] = &[
    // Effects that the gate could not release in one turn; see `GATE`.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.gate().lags()),
        deadline: |engine, now| at_once(engine.gate().lags(), now),
        run: Engine::release_held,
    },
    // Scheduled delivery.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| Some(now.at_wall(engine.store.next_alarm()?)),
        run: |engine, turn| engine.store.release_scheduled(turn.now),
    },
    // MQTT sessions that a new connection waits to take over.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.mqtt_sessions.deadline(),
        run: |engine, turn| {
            let is_leaving = |client| engine.deferred.is_leaving(client);
            engine.mqtt_sessions.expire_takeovers(
                &mut router!(engine),
                &mut engine.flow,
                &mut engine.purges,
                is_leaving,
                turn,
            )
        },
    },
    // Expiry of MQTT sessions, and delayed wills.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| Some(now.at_wall(engine.store.client_sessions().next_alarm()?)),
        run: |engine, turn| expire_client_sessions(&mut router!(engine), &mut engine.flow, turn),
    },
    // Expiry of AMQP termini.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.termini.deadline(),
        run: |engine, turn| {
            engine
                .termini
                .expire_termini(&mut router!(engine), &mut engine.purges, turn)
        },
    },
    // Timeouts of local transactions and XA branches.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.transactions.deadline(),
        run: |engine, turn| {
            engine
                .transactions
                .time_out_transactions(&mut router!(engine), turn)
        },
    },
    // Slow consumer detection.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.consumers.deadline(),
        run: |engine, turn| {
            engine
                .consumers
                .check_slow_consumers(&mut router!(engine), turn)
        },
    },
    // `message-expiry-scan-period`
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.scans.expiry_due,
        run: |engine, turn| {
            engine
                .scans
                .run_expiry_scan(&mut engine.store, &engine.cluster, turn)
        },
    },
    // `address-queue-scan-period`
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.scans.address_due,
        run: |engine, turn| engine.scans.run_address_scan(&mut router!(engine), turn),
    },
    // `message-counter-sample-period`
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.management.sampler.deadline(),
        run: |engine, turn| engine.management.sampler.run(&mut engine.store, turn.now),
    },
    // The retries of bridges, and their time limit for finishing.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.bridges.deadline(),
        run: |engine, turn| engine.bridges.expire(&mut router!(engine), turn),
    },
    // The timeouts of the grouping handler.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, now| engine.cluster.grouping_deadline(now),
        run: |engine, turn| {
            engine.cluster.expire_groups(
                &mut engine.store,
                &mut engine.clients,
                &mut engine.pages,
                turn,
            )
        },
    },
    // Cluster members whose link stays down.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.cluster.outage_due,
        run: |engine, turn| {
            (engine.cluster).expire_outages(engine.store.settings(), turn.now.monotonic)
        },
    },
    // `redistribution-delay`
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.cluster.redistribution.deadline(),
        run: |engine, turn| {
            engine
                .cluster
                .review_queues(&mut engine.store, &engine.deployment, turn)
        },
    },
    // Shared subscriptions without a local member.
    Job {
        trigger: Trigger::Timer,
        deadline: |engine, _| engine.cluster.draining.deadline(),
        run: |engine, turn| {
            while let Some(id) = engine
                .cluster
                .next_drained(&mut engine.store, turn.now.monotonic)
            {
                delete_queue(&mut engine.store, &mut engine.clients, None, id, turn);
            }
        },
    },
    // Consumers that may have lost their permission. It precedes dispatch.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.clients.has_reviews()),
        deadline: |engine, now| at_once(engine.clients.has_reviews(), now),
        run: Engine::review_consumers,
    },
    // Settlements and rollbacks of many messages.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.clients.has_settlements()),
        deadline: |engine, now| at_once(engine.clients.has_settlements(), now),
        run: |engine, turn| continue_settlements(&mut router!(engine), turn),
    },
    // Large commits and XA branches.
    Job {
        trigger: Trigger::EndOfTurn(can_commit),
        deadline: |engine, now| at_once(can_commit(engine), now),
        run: |engine, turn| {
            engine
                .transactions
                .continue_large_commit(&mut router!(engine), &engine.flow, turn)
        },
    },
    // Sends to thousands of queues: matching the queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.routing.fan_outs.is_matching()),
        deadline: |engine, now| at_once(engine.routing.fan_outs.is_matching(), now),
        run: Engine::continue_postponed_sends,
    },
    // Sends to thousands of queues: putting the message on them.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.routing.fan_outs.is_enqueuing()),
        deadline: |engine, now| at_once(engine.routing.fan_outs.is_enqueuing(), now),
        run: |engine, turn| {
            engine
                .routing
                .fan_outs
                .continue_enqueuing(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Addresses that are deleted with many queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.deletions.is_busy()),
        deadline: |engine, now| at_once(engine.deletions.is_busy(), now),
        run: |engine, turn| {
            engine
                .deletions
                .continue_deletion(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // A reload, or a changed address setting.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.deployment.is_deploying()),
        deadline: |engine, now| at_once(engine.deployment.is_deploying(), now),
        run: |engine, turn| {
            engine
                .deployment
                .continue_deployment(&mut router!(engine), turn)
        },
    },
    // Management lists and explanations, and replies that wait for one of the jobs above.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.management.has_replies()),
        deadline: |engine, now| {
            let management = Some(&engine.management).filter(|it| it.has_replies())?;
            management.reply_deadline(&engine.clients, now.monotonic)
        },
        run: |engine, turn| engine.management.continue_replies(managed!(engine), turn),
    },
    // CONNECTs that have waited for the end of an MQTT session.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.mqtt_sessions.can_retry(engine.store.state())),
        deadline: |engine, now| at_once(engine.mqtt_sessions.can_retry(engine.store.state()), now),
        run: |engine, turn| {
            engine
                .mqtt_sessions
                .retry_after_end(&mut router!(engine), &mut engine.flow, turn)
        },
    },
    // Deferred commands and disconnections.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.deferred.is_ready(&engine.clients)),
        deadline: |engine, now| at_once(engine.deferred.is_ready(&engine.clients), now),
        run: Engine::continue_deferred,
    },
    // Retained messages for new subscriptions.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.consumers.has_retained_copies()),
        deadline: |engine, now| at_once(engine.consumers.can_copy(engine.store.state()), now),
        run: |engine, turn| engine.consumers.copy_retained(&mut router!(engine), turn),
    },
    // Bulk queue operations.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.management.has_bulk_operations()),
        deadline: |engine, now| at_once(engine.management.has_bulk_operations(), now),
        run: |engine, turn| {
            engine.management.continue_bulk_operation(
                &mut router!(engine),
                &engine.flow,
                &mut engine.depager,
                &mut engine.large,
                turn,
            )
        },
    },
    // Replays, searches and purges of histories.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.management.history_jobs.is_in_use()),
        deadline: |engine, now| {
            let jobs = Some(&engine.management.history_jobs).filter(|it| it.is_in_use())?;
            jobs.deadline(&engine.store, now.monotonic)
        },
        run: |engine, turn| {
            let jobs = &mut engine.management.history_jobs;
            jobs.run(
                &mut router!(engine),
                &engine.flow,
                &mut engine.depager,
                turn,
            )
        },
    },
    // Messages of retroactive addresses for new queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.routing.has_retroactive_copies()),
        deadline: |engine, now| at_once(engine.routing.has_retroactive_copies(), now),
        run: |engine, turn| copy_retroactive(&mut router!(engine), turn),
    },
    // The lists of all bindings for cluster members.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.cluster.can_list(engine.store.state())),
        deadline: |engine, now| at_once(engine.cluster.can_list(engine.store.state()), now),
        run: |engine, turn| {
            engine.cluster.continue_lists(
                &mut engine.store,
                &engine.clients,
                &mut engine.pages,
                turn,
            )
        },
    },
    // Outdated bindings of cluster members.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.cluster.review.is_some()),
        deadline: |engine, now| at_once(engine.cluster.review.is_some(), now),
        run: |engine, turn| continue_review(&mut router!(engine), turn),
    },
    // Queues whose redistribution may start, change or continue.
    Job {
        trigger: Trigger::EndOfTurn(|engine| {
            engine
                .cluster
                .has_reviews(engine.store.state(), &engine.deployment)
        }),
        deadline: |engine, now| {
            at_once(
                engine
                    .cluster
                    .has_reviews(engine.store.state(), &engine.deployment),
                now,
            )
        },
        run: |engine, turn| {
            engine
                .cluster
                .review_queues(&mut engine.store, &engine.deployment, turn)
        },
    },
    // MQTT sessions that move between nodes.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.roaming.has_work(&engine.cluster)),
        deadline: |engine, now| engine.roaming.deadline(&engine.cluster, now),
        run: Engine::continue_roaming,
    },
    // MQTT client ids and retained messages for cluster members.
    Job {
        trigger: Trigger::EndOfTurn(|engine| {
            engine.cluster.has_mqtt_to_share(engine.store.state())
        }),
        deadline: |engine, now| {
            at_once(engine.cluster.has_mqtt_to_share(engine.store.state()), now)
        },
        run: |engine, turn| {
            engine
                .cluster
                .share_mqtt(&mut engine.store, &engine.clients, &mut engine.pages, turn)
        },
    },
    // Purges.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.purges.is_busy()),
        deadline: |engine, now| at_once(engine.purges.is_busy(), now),
        run: |engine, turn| engine.purges.continue_purges(&mut engine.store, turn),
    },
    // The backlog of deleted queues.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.store.state().has_deleted_backlog()),
        deadline: |engine, now| at_once(engine.store.state().has_deleted_backlog(), now),
        run: |engine, turn| engine.store.clear_deleted_backlog(turn.storage.live()),
    },
    // Expired messages that dispatch has had no budget for.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.store.has_expired()),
        deadline: |engine, now| at_once(engine.store.has_expired(), now),
        run: Engine::expire_found,
    },
    // Scale-down: this node's own, and the messages for members that have scaled down.
    Job {
        trigger: Trigger::EndOfTurn(|engine| {
            engine
                .scale_downs
                .has_work(&engine.bridges, &engine.cluster)
        }),
        deadline: |engine, now| engine.scale_downs.deadline(now),
        run: Engine::continue_scale_downs,
    },
    // The events, backlogs and waiting clients of mirrors.
    Job {
        trigger: Trigger::EndOfTurn(|engine| {
            engine.mirrors.is_in_use(&engine.store, &engine.clients)
        }),
        deadline: |engine, now| engine.mirrors.deadline(&engine.store, &engine.clients, now),
        run: |engine, turn| {
            (engine.mirrors).advance(&mut router!(engine), &mut engine.depager, turn)
        },
    },
    // The links to other sites.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.sites.is_in_use()),
        deadline: |engine, now| engine.sites.deadline(now),
        run: |engine, turn| engine.sites.review(&mut router!(engine), turn),
    },
    // Stream consumers.
    Job {
        trigger: Trigger::EndOfTurn(|engine| {
            engine.consumers.streams.is_in_use() || engine.consumers.streams.is_busy(&engine.store)
        }),
        deadline: |engine, now| at_once(engine.consumers.streams.is_busy(&engine.store), now),
        run: |engine, turn| {
            (engine.consumers.streams).run(&mut engine.store, &mut engine.depager, turn)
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
                .browse(&mut engine.store, &mut engine.depager, turn)
        },
    },
    // Replies to consumer flushes.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.consumers.has_flushes()),
        deadline: |_, _| None,
        run: |engine, turn| {
            engine
                .consumers
                .end_flushes(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Cluster bridges for a changed topology, and messages for members. The node takes requests only once in a turn.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.bridges.has_cluster_work(&engine.cluster)),
        deadline: |engine, now| {
            let has_work = engine.bridges.has_cluster_work(&engine.cluster);
            at_once(has_work || engine.bridges.has_requests(), now)
        },
        run: |engine, turn| engine.bridges.serve_cluster(&mut router!(engine), turn),
    },
    // The new messages of histories.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.pages.has_new_entries()),
        deadline: |engine, now| at_once(engine.pages.has_new_entries(), now),
        run: |engine, turn| engine.pages.finish_entries(&mut engine.store, turn),
    },
    // The limits of histories.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.store.histories().is_empty()),
        deadline: |engine, now| engine.retention.deadline(&engine.store, &engine.pages, now),
        run: |engine, turn| {
            engine.retention.run(
                &mut engine.store,
                &mut engine.pages,
                &engine.consumers.streams,
                turn,
            )
        },
    },
    // Page writes and page cursors.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.pages.is_idle(engine.store.state())),
        deadline: |_, _| None,
        run: |engine, turn| {
            engine
                .pages
                .finish_pages(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Queues that cluster members take to be full.
    Job {
        trigger: Trigger::EndOfTurn(|engine| !engine.cluster.dropping.is_empty()),
        deadline: |_, _| None,
        run: |engine, turn| {
            (engine.cluster).review_dropping(
                &mut engine.store,
                &engine.clients,
                &mut engine.pages,
                turn,
            )
        },
    },
    // Blocked producers.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.flow.has_blocked_addresses()),
        deadline: |_, _| None,
        run: |engine, turn| {
            engine
                .flow
                .unblock(&mut engine.store, &mut engine.clients, &engine.pages, turn)
        },
    },
    // Producers that were blocked until a replica was in sync.
    Job {
        trigger: Trigger::EndOfTurn(|engine| engine.flow.has_awaited_replica(&engine.store)),
        deadline: |_, _| None,
        run: |engine, turn| {
            engine.flow.unblock_with_replica(
                &mut engine.store,
                &mut engine.clients,
                &engine.pages,
                turn,
            )
        },
    },
    // The log lines about `global-max-size`.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |engine, turn| engine.flow.note_global_limit(&engine.store, turn),
    },
    // Large bodies that no message refers to.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |engine, turn| delete_unreferenced(&mut engine.store, turn),
    },
    // Free disk space.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: |engine, turn| {
            engine.flow.check_disk_budget(
                &mut engine.store,
                &mut engine.clients,
                &engine.pages,
                turn,
            )
        },
    },
    // Compaction.
    Job {
        trigger: Trigger::EndOfTurn(|_| true),
        deadline: |_, _| None,
        run: Engine::compact,
    },
];

/// The place in [`JOBS`] of the gate's job, whose budget [`Engine::durable`] shares.
pub(super) const GATE: usize = 0;

/// The units of work that each of the [`JOBS`] has used in this turn.
#[derive(Debug)]
pub(super) struct JobUsage([u64; JOBS.len()]);

impl Default for JobUsage {
    fn default() -> Self {
        Self([0; JOBS.len()])
    }
}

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

/// Evaluates `$body` for each of the [`JOBS`], in order, with the constants `$place` and `$job`.
///
/// A loop would call two function pointers for each job in each turn. With a constant, the compiler inlines the job's test, so
/// that an idle job costs a load and a branch.
macro_rules! for_each_job {
    ($place:ident, $job:ident => $body:expr) => {
        for_each_job!(@tens $place, $job, $body, 0 1 2 3 4 5);
        const { assert!(JOBS.len() <= 60, "`for_each_job` needs a further ten") };
    };
    (@tens $place:ident, $job:ident, $body:expr, $($ten:literal)*) => {
        $(for_each_job!(@ones $place, $job, $body, $ten, 0 1 2 3 4 5 6 7 8 9);)*
    };
    (@ones $place:ident, $job:ident, $body:expr, $ten:literal, $($one:literal)*) => {
        $({
            const $place: usize = usize::saturating_mul($ten, 10).saturating_add($one);
            if $place < JOBS.len() {
                const $job: &Job = &JOBS[if $place < JOBS.len() { $place } else { 0 }];
                $body
            }
        })*
    };
}

impl Engine {
    /// When [`Engine::expire`] must be called at the latest.
    pub fn deadline(&self, now: Now) -> Option<Instant> {
        let mut earliest: Option<Instant> = None;
        for_each_job!(PLACE, JOB => {
            // A failed engine skips the work at the end of a turn, so that work would keep the host busy for ever.
            if (!self.failed || matches!(JOB.trigger, Trigger::Timer))
                && let Some(at) = (JOB.deadline)(self, now)
            {
                earliest = Some(earliest.map_or(at, |earlier| earlier.min(at)));
            }
        });
        earliest
    }

    /// Starts a turn in which the commands, and each background job, may use `budget` units of [work](crate::work). The
    /// rest is left for later turns, which [`Engine::deadline`] asks for. An engine without this call has no budget.
    pub fn begin_turn(&mut self, budget: u64) {
        self.store.begin_turn(budget);
        self.usage = JobUsage::default();
        self.deferred.pay_debts(budget);
    }

    /// The units of [work](crate::work) that the engine has done.
    pub fn work_done(&self) -> u64 {
        self.store.work_done()
    }

    /// Runs the timers, after a deadline has passed.
    pub fn expire(&mut self, turn: &mut Turn<'_>) {
        for (place, job) in JOBS.iter().enumerate() {
            if matches!(job.trigger, Trigger::Timer) {
                self.run_job(place, turn);
            }
        }
    }

    /// Ends a turn: delivers what has become deliverable in it, and does a portion of the background work.
    pub fn finish(&mut self, turn: &mut Turn<'_>) {
        if self.failed {
            return;
        }
        self.clients.date_denials(turn.now.wall);
        self.publish_facts(turn);
        for_each_job!(PLACE, JOB => {
            if matches!(JOB.trigger, Trigger::EndOfTurn(has_work) if has_work(self)) {
                self.run_job(PLACE, turn);
            }
        });
    }

    /// Runs a job, unless it has used its budget in an earlier call of this turn and asks for another turn anyway.
    #[inline(never)]
    fn run_job(&mut self, place: usize, turn: &mut Turn<'_>) {
        let job = &JOBS[place];
        let is_due = |at: Instant| at <= turn.now.monotonic;
        let is_spent = self.usage.0[place] >= self.store.budget();
        if !(is_spent && (job.deadline)(self, turn.now).is_some_and(is_due)) {
            self.metered(place, |engine| {
                (job.run)(engine, turn);
                engine.publish_facts(turn);
            });
        }
    }

    /// Runs `action` with what is left of a job's budget.
    pub(super) fn metered(&mut self, job: usize, action: impl FnOnce(&mut Self)) {
        let allowed = self.store.budget().saturating_sub(self.usage.0[job]);
        let (left, before) = (self.store.allow(allowed), self.store.work_done());
        action(self);
        self.usage.0[job] += self.store.work_done() - before;
        self.store.allow(left);
    }

    /// Runs work that must not be interrupted. It still counts against the caller's budget.
    pub(super) fn unmetered<T>(&mut self, action: impl FnOnce(&mut Self) -> T) -> T {
        let (left, before) = (self.store.allow(u64::MAX), self.store.work_done());
        let result = action(self);
        self.store
            .allow(left.saturating_sub(self.store.work_done() - before));
        result
    }
}

fn can_commit(engine: &Engine) -> bool {
    engine.transactions.large_commits.is_ready(&engine.store)
}

fn at_once(has_work: bool, now: Now) -> Option<Instant> {
    has_work.then_some(now.monotonic)
}

fn dispatch_deadline(engine: &Engine, now: Now) -> Option<Instant> {
    let retry = || engine.depager.retry_deadline(engine.other_page_reads());
    at_once(
        !engine.store.dirty().is_empty() || !engine.store.to_depage().is_empty(),
        now,
    )
    .or_else(retry)
}
