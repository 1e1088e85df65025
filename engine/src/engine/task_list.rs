// SPDX-License-Identifier: Apache-2.0
//! The engine's background work: what runs, and in which order.

use hind_model::time::{Instant, Now};

use super::Engine;
use super::tasks::{Task, Timer, Turns};
use crate::bindings::delete_queue;
use crate::delivery::link_consumer::prepare_unnamed;
use crate::large_message::delete_unreferenced;
use crate::links::inquiry;
use crate::merge::missed::follow_split;
use crate::mqtt::attach::expire_client_sessions;
use crate::routing::cluster::inbound::continue_review;
use crate::routing::fan_out::continue_enqueuing;
use crate::routing::retroactive::copy_retroactive;
use crate::transaction::end::continue_settlements;

/// The work that begins at a time.
pub(super) const TIMERS: &[Timer] = &[
    // Scheduled delivery.
    Timer {
        deadline: |engine, now| engine.store.next_alarm(now),
        step: |engine, turn| engine.store.release_scheduled(turn.now),
    },
    // MQTT sessions that a new connection waits to take over.
    Timer {
        deadline: |engine, _| engine.mqtt_sessions.deadline(),
        step: |engine, turn| {
            let is_leaving = |client| engine.deferred.is_leaving(client);
            engine.mqtt_sessions.expire_takeovers(
                &mut router!(engine),
                &mut engine.purges,
                is_leaving,
                turn,
            )
        },
    },
    // Expiry of MQTT sessions, and delayed wills.
    Timer {
        deadline: |engine, _| engine.store.client_sessions().next_alarm(),
        step: |engine, turn| expire_client_sessions(&mut router!(engine), turn),
    },
    // Expiry of AMQP termini.
    Timer {
        deadline: |engine, _| engine.termini.deadline(),
        step: |engine, turn| {
            engine
                .termini
                .expire_termini(&mut router!(engine), &mut engine.purges, turn)
        },
    },
    // Timeouts of local transactions and XA branches.
    Timer {
        deadline: |engine, _| engine.transactions.deadline(),
        step: |engine, turn| {
            engine
                .transactions
                .time_out_transactions(&mut router!(engine), turn)
        },
    },
    // Slow consumer detection.
    Timer {
        deadline: |engine, _| engine.consumers.deadline(),
        step: |engine, turn| {
            engine
                .consumers
                .check_slow_consumers(&mut router!(engine), turn)
        },
    },
    // `acknowledgement-timeout`.
    Timer {
        deadline: |engine, now| {
            engine
                .consumers
                .acknowledgement_checks
                .deadline(now.monotonic)
        },
        step: |engine, turn| {
            engine
                .consumers
                .acknowledgement_checks
                .run(&mut engine.store, &engine.clients, turn)
        },
    },
    // The statistics under `$SYS`.
    Timer {
        deadline: |engine, _| engine.routing.system_topics.deadline(),
        step: |engine, turn| {
            engine.routing.system_topics.publish_statistics(
                &mut engine.store,
                &engine.clients,
                turn,
            )
        },
    },
    // Failed reads of large bodies.
    Timer {
        deadline: |engine, _| engine.large.retry_deadline(),
        step: |engine, turn| (engine.large).retry_reads(&mut engine.store, &engine.clients, turn),
    },
    // `message-expiry-scan-period`
    Timer {
        deadline: |engine, _| engine.scans.expiry_due,
        step: |engine, turn| engine.scans.run_expiry_scan(&mut router!(engine), turn),
    },
    // `address-queue-scan-period`
    Timer {
        deadline: |engine, _| engine.scans.address_due,
        step: |engine, turn| engine.scans.run_address_scan(&mut router!(engine), turn),
    },
    // `message-counter-sample-period`
    Timer {
        deadline: |engine, _| engine.management.sampler.deadline(),
        step: |engine, turn| engine.management.sampler.run(&mut engine.store, turn.now),
    },
    // The retries of bridges, and their time limit for finishing.
    Timer {
        deadline: |engine, _| engine.bridges.deadline(),
        step: |engine, turn| engine.bridges.expire(&mut router!(engine), turn),
    },
    // The timeouts of the grouping handler.
    Timer {
        deadline: |engine, now| engine.cluster.grouping_deadline(now),
        step: |engine, turn| {
            engine
                .cluster
                .expire_groups(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Cluster members whose link stays down.
    Timer {
        deadline: |engine, _| engine.cluster.outage_due,
        step: |engine, turn| {
            (engine.cluster).expire_outages(engine.store.settings(), turn.now.monotonic)
        },
    },
    // Federated messages that wait for another node's link.
    Timer {
        deadline: |engine, _| engine.routing.carriers.deadline(),
        step: |engine, turn| engine.routing.carriers.review(&mut engine.store, turn.now),
    },
    // `redistribution-delay`
    Timer {
        deadline: |engine, _| engine.cluster.redistribution.deadline(),
        step: |engine, turn| {
            engine
                .cluster
                .review_queues(&mut engine.store, &engine.deployment, turn)
        },
    },
    // The publications that are kept while the pair may be split.
    Timer {
        deadline: |engine, now| engine.cluster.split.deadline(now.monotonic),
        step: |engine, turn| follow_split(&mut router!(engine), turn),
    },
    // Shared subscriptions without a local member.
    Timer {
        deadline: |engine, _| engine.cluster.draining.deadline(),
        step: |engine, turn| {
            while let Some(id) = engine.cluster.next_drained(&mut engine.store, turn) {
                delete_queue(&mut engine.store, &mut engine.clients, None, id, turn);
            }
        },
    },
];

/// The work at the end of a turn, in order: what makes messages deliverable, then dispatch, then what follows from deliveries.
pub(super) const TASKS: &[Task] = &[
    // Effects that the gate could not release in one turn; see `GATE`.
    Task {
        has_work: |engine| engine.gate().lags(),
        turns: Turns::UntilDone,
        step: Engine::release_held,
    },
    // Consumers that may have lost their permission. It precedes dispatch.
    Task {
        has_work: |engine| engine.clients.has_reviews(),
        turns: Turns::UntilDone,
        step: Engine::review_consumers,
    },
    // Settlements and rollbacks of many messages.
    Task {
        has_work: |engine| engine.clients.has_settlements(),
        turns: Turns::UntilDone,
        step: |engine, turn| continue_settlements(&mut router!(engine), turn),
    },
    // The transactions of a mirror whose link is gone.
    Task {
        has_work: |engine| !engine.mirrors.held.is_empty(),
        turns: Turns::At(|engine, now| engine.mirrors.background_deadline(now.monotonic)),
        step: Engine::continue_held_events,
    },
    // Large commits and XA branches.
    Task {
        has_work: can_commit,
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .transactions
                .continue_large_commit(&mut router!(engine), turn)
        },
    },
    // Sends to thousands of queues: matching the queues.
    Task {
        has_work: |engine| engine.routing.fan_outs.is_matching(),
        turns: Turns::UntilDone,
        step: Engine::continue_postponed_sends,
    },
    // Sends to thousands of queues: putting the message on them.
    Task {
        has_work: |engine| engine.store.has_fan_out(),
        turns: Turns::UntilDone,
        step: |engine, turn| continue_enqueuing(&mut engine.store, &mut engine.clients, turn),
    },
    // Addresses that are deleted with many queues.
    Task {
        has_work: |engine| engine.deletions.is_busy(),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .deletions
                .continue_deletion(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // A reload, or a changed address setting.
    Task {
        has_work: |engine| engine.deployment.is_deploying(),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .deployment
                .continue_deployment(&mut router!(engine), turn)
        },
    },
    // Management lists and explanations, and replies that wait for one of the jobs above.
    Task {
        has_work: |engine| engine.management.has_replies(),
        turns: Turns::At(|engine, now| {
            let management = Some(&engine.management).filter(|it| it.has_replies())?;
            management.reply_deadline(&engine.clients, now.monotonic)
        }),
        step: |engine, turn| engine.management.continue_replies(managed!(engine), turn),
    },
    // CONNECTs that have waited for the end of an MQTT session.
    Task {
        has_work: |engine| engine.mqtt_sessions.can_retry(engine.store.state()),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .mqtt_sessions
                .retry_after_end(&mut router!(engine), turn)
        },
    },
    // Deferred commands and disconnections.
    Task {
        has_work: |engine| engine.deferred.is_ready(&engine.clients),
        turns: Turns::UntilDone,
        step: Engine::continue_deferred,
    },
    // Retained messages for new subscriptions.
    Task {
        has_work: |engine| engine.consumers.has_retained_copies(),
        turns: Turns::At(|engine, now| {
            at_once(engine.consumers.can_copy(engine.store.state()), now)
        }),
        step: |engine, turn| engine.consumers.copy_retained(&mut router!(engine), turn),
    },
    // Bulk queue operations.
    Task {
        has_work: |engine| engine.management.has_bulk_operations(),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine.management.continue_bulk_operation(
                &mut router!(engine),
                &mut engine.depager,
                &mut engine.large,
                turn,
            )
        },
    },
    // Replays, searches and purges of histories.
    Task {
        has_work: |engine| engine.management.history_jobs.is_in_use(),
        turns: Turns::At(|engine, now| {
            let jobs = Some(&engine.management.history_jobs).filter(|it| it.is_in_use())?;
            jobs.deadline(&engine.store, now.monotonic)
        }),
        step: |engine, turn| {
            let jobs = &mut engine.management.history_jobs;
            jobs.run(&mut router!(engine), &mut engine.depager, turn)
        },
    },
    // Messages of retroactive addresses for new queues.
    Task {
        has_work: |engine| engine.routing.has_retroactive_copies(),
        turns: Turns::UntilDone,
        step: |engine, turn| copy_retroactive(&mut router!(engine), turn),
    },
    // The lists of all bindings for cluster members.
    Task {
        has_work: |engine| engine.cluster.can_list(engine.store.state()),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .cluster
                .continue_lists(&mut engine.store, &engine.clients, turn)
        },
    },
    // Outdated bindings of cluster members.
    Task {
        has_work: |engine| engine.cluster.review.is_some(),
        turns: Turns::UntilDone,
        step: |engine, turn| continue_review(&mut router!(engine), turn),
    },
    // Queues whose redistribution may start, change or continue.
    Task {
        has_work: |engine| {
            engine
                .cluster
                .has_reviews(engine.store.state(), &engine.deployment)
        },
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .cluster
                .review_queues(&mut engine.store, &engine.deployment, turn)
        },
    },
    // MQTT sessions that move between nodes.
    Task {
        has_work: |engine| engine.roaming.has_work(&engine.cluster),
        turns: Turns::At(|engine, now| engine.roaming.deadline(&engine.cluster, now)),
        step: Engine::continue_roaming,
    },
    // MQTT client ids and retained messages for cluster members.
    Task {
        has_work: |engine| engine.cluster.has_mqtt_to_share(engine.store.state()),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .cluster
                .share_mqtt(&mut engine.store, &engine.clients, turn)
        },
    },
    // Owners that have waited for the pair's format level.
    Task {
        has_work: |engine| engine.store.state().owners().has_unstored(),
        turns: Turns::At(|engine, now| {
            at_once(engine.store.state().owners().can_store_more(), now)
        }),
        step: |engine, turn| engine.store.store_owners(turn),
    },
    // Links that have waited for the pair's format level.
    Task {
        has_work: |engine| !engine.clients.unnamed_links.is_empty(),
        turns: Turns::None,
        step: |engine, turn| prepare_unnamed(&mut router!(engine), turn),
    },
    // Purges.
    Task {
        has_work: |engine| engine.purges.is_busy(),
        turns: Turns::UntilDone,
        step: |engine, turn| engine.purges.continue_purges(&mut engine.store, turn),
    },
    // The backlog of deleted queues.
    Task {
        has_work: |engine| engine.store.state().has_deleted_backlog(),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .store
                .state_mut()
                .clear_deleted_backlog(turn.storage.live())
        },
    },
    // Expired messages that dispatch has had no budget for.
    Task {
        has_work: |engine| engine.store.has_expired(),
        turns: Turns::UntilDone,
        step: Engine::expire_found,
    },
    // Scale-down: this node's own, and the messages for members that have scaled down.
    Task {
        has_work: |engine| {
            engine
                .scale_downs
                .has_work(&engine.bridges, &engine.cluster)
        },
        turns: Turns::At(|engine, now| engine.scale_downs.deadline(now)),
        step: Engine::continue_scale_downs,
    },
    // The events, backlogs and waiting clients of mirrors.
    Task {
        has_work: |engine| engine.mirrors.is_in_use(&engine.store, &engine.clients),
        turns: Turns::At(|engine, now| {
            engine.mirrors.deadline(&engine.store, &engine.clients, now)
        }),
        step: |engine, turn| {
            (engine.mirrors).advance(&mut router!(engine), &mut engine.depager, turn)
        },
    },
    // The links to other sites.
    Task {
        has_work: |engine| engine.sites.is_in_use(),
        turns: Turns::At(|engine, now| engine.sites.deadline(&engine.cluster, now)),
        step: |engine, turn| engine.sites.review(&mut router!(engine), turn),
    },
    // The messages that a lost link has left in doubt.
    Task {
        has_work: |engine| engine.clients.doubts.deadline().is_some(),
        turns: Turns::At(|engine, _| engine.clients.doubts.deadline()),
        step: |engine, turn| inquiry::ask(&mut router!(engine), &engine.sites, turn),
    },
    // Stream consumers.
    Task {
        has_work: |engine| {
            engine.consumers.streams.is_in_use() || engine.consumers.streams.is_busy(&engine.store)
        },
        turns: Turns::At(|engine, now| {
            at_once(engine.consumers.streams.is_busy(&engine.store), now)
        }),
        step: |engine, turn| {
            (engine.consumers.streams).run(&mut engine.store, &mut engine.depager, turn)
        },
    },
    // Dispatch and depaging.
    Task {
        has_work: |Engine { store, depager, .. }| {
            !store.dirty().is_empty()
                || !store.to_depage().is_empty()
                || store.has_expired()
                || depager.has_waiting_reads()
        },
        turns: Turns::At(dispatch_deadline),
        step: Engine::dispatch_rounds,
    },
    // Queue browsers.
    Task {
        has_work: |engine| engine.consumers.has_busy_browsers(),
        turns: Turns::UntilDone,
        step: |engine, turn| {
            engine
                .consumers
                .browse(&mut engine.store, &mut engine.depager, turn)
        },
    },
    // Replies to consumer flushes.
    Task {
        has_work: |engine| engine.consumers.has_flushes(),
        turns: Turns::None,
        step: |engine, turn| {
            engine
                .consumers
                .end_flushes(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Cluster bridges for a changed topology, and messages for members. The node takes requests only once in a turn.
    Task {
        has_work: |engine| engine.bridges.has_cluster_work(&engine.cluster),
        turns: Turns::At(|engine, now| {
            let has_work = engine.bridges.has_cluster_work(&engine.cluster);
            at_once(has_work || engine.bridges.has_requests(), now)
        }),
        step: |engine, turn| engine.bridges.serve_cluster(&mut router!(engine), turn),
    },
    // The new messages of histories.
    Task {
        has_work: |engine| engine.pages.has_new_entries(),
        turns: Turns::UntilDone,
        step: |engine, turn| engine.pages.finish_entries(&mut engine.store, turn),
    },
    // The limits of histories.
    Task {
        has_work: |engine| !engine.store.histories().is_empty(),
        turns: Turns::At(|engine, now| {
            engine.retention.deadline(&engine.store, &engine.pages, now)
        }),
        step: |engine, turn| {
            engine.retention.run(
                &mut engine.store,
                &mut engine.pages,
                &engine.consumers.streams,
                turn,
            )
        },
    },
    // Page writes and page cursors.
    Task {
        has_work: |engine| !engine.pages.is_idle(&engine.store),
        turns: Turns::None,
        step: |engine, turn| {
            engine
                .pages
                .finish_pages(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Queues that cluster members take to be full.
    Task {
        has_work: |engine| !engine.cluster.dropping.is_empty(),
        turns: Turns::None,
        step: |engine, turn| (engine.cluster).review_dropping(&mut engine.store, turn),
    },
    // Blocked producers.
    Task {
        has_work: |engine| engine.flow.may_unblock(&engine.store),
        turns: Turns::None,
        step: |engine, turn| {
            engine
                .flow
                .unblock(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Producers that were blocked until a replica was in sync.
    Task {
        has_work: |engine| engine.flow.has_awaited_replica(&engine.store),
        turns: Turns::None,
        step: |engine, turn| {
            engine
                .flow
                .unblock_with_replica(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // The log lines about `global-max-size`.
    Task {
        has_work: |engine| engine.flow.is_global_limit_news(&engine.store),
        turns: Turns::None,
        step: |engine, turn| engine.flow.note_global_limit(&engine.store, turn),
    },
    // Large bodies that no message refers to.
    Task {
        has_work: |engine| engine.store.state().has_released_bodies(),
        turns: Turns::None,
        step: |engine, turn| delete_unreferenced(&mut engine.store, turn),
    },
    // Free disk space.
    Task {
        has_work: |_| true,
        turns: Turns::None,
        step: |engine, turn| {
            engine
                .flow
                .check_disk_budget(&mut engine.store, &mut engine.clients, turn)
        },
    },
    // Compaction.
    Task {
        has_work: |_| true,
        turns: Turns::None,
        step: Engine::compact,
    },
];

/// The place in [`TASKS`] of the gate's task, whose budget [`Engine::durable`] shares.
pub(super) const GATE: usize = 0;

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
