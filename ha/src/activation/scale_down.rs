// SPDX-License-Identifier: Apache-2.0
//! When a node scales down, and what it does afterwards. It keeps serving meanwhile; the engine turns its clients away.

use hind_engine::engine::Engine;
use hind_engine::journal::Storage;
use hind_engine::management::facts::ScaleDownEnd;
use hind_engine::notice::Notice;
use hind_model::ha::policy::{HaPolicy, ReplicationRole, SharedStoreRole};
use hind_model::settings::ScaleDownTrigger;
use hind_model::time::Now;

use crate::effect::{Effects, HostCommand};
use crate::settings::ClusteredSettings;

/// Whether a stop has to wait for a scale-down.
pub(crate) fn must_precede_stop(settings: &ClusteredSettings, engine: &Engine) -> bool {
    let is_due = scales_down_on(settings, ScaleDownTrigger::Stop) && !engine.has_scaled_down();
    is_due || engine.is_scaling_down()
}

/// Opens the acceptors of a node that has become active, unless it is a backup that scales down instead, or has a scale-down
/// to finish first.
pub(crate) fn begin_or_open(
    settings: &ClusteredSettings,
    now: Now,
    storage: &mut Storage,
    engine: &mut Engine,
    effects: &mut Effects,
) {
    let is_due = replaces_failover(settings);
    let turn = &mut effects.turn(now, storage);
    engine.restore_scale_downs(turn);
    if is_due {
        engine.scale_down(None, false, turn);
    } else if !engine.is_scaling_down() {
        effects.notices.push(Notice::Active);
        effects.doors.push(HostCommand::Open);
    }
}

/// Opens the acceptors after a scale-down that no stop follows.
///
/// A backup that has scaled down stays closed to clients until its primary takes over again. It cannot stop: a replicating
/// primary waits for the broker that was active last.
pub(crate) fn reopen_if_due(
    end: &ScaleDownEnd,
    settings: &ClusteredSettings,
    now: Now,
    storage: &mut Storage,
    engine: &mut Engine,
    effects: &mut Effects,
) {
    let awaits_primary = replaces_failover(settings) && allows_failback(settings);
    if !end.is_complete || !awaits_primary {
        let turn = &mut effects.turn(now, storage);
        engine.resume_after_scale_down(turn);
        effects.notices.push(Notice::Active);
        effects.doors.push(HostCommand::Open);
    }
}

/// Whether a backup scales down when it becomes active, and so takes no clients.
pub(crate) fn replaces_failover(settings: &ClusteredSettings) -> bool {
    scales_down_on(settings, ScaleDownTrigger::Activation)
}

fn scales_down_on(settings: &ClusteredSettings, trigger: ScaleDownTrigger) -> bool {
    let scale_down = settings.cluster.scale_down.as_ref();
    scale_down.is_some_and(|it| it.trigger == trigger)
}

fn allows_failback(settings: &ClusteredSettings) -> bool {
    match &settings.policy {
        HaPolicy::Replication(it) => {
            matches!(it.role, ReplicationRole::Backup(it) if it.allow_failback)
        }
        HaPolicy::SharedStore(it) => {
            matches!(it.role, SharedStoreRole::Backup(it) if it.allow_failback)
        }
        HaPolicy::PrimaryOnly => false,
    }
}
