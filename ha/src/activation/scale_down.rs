// SPDX-License-Identifier: Apache-2.0
//! When a node scales down, and what it does afterwards. It keeps serving meanwhile; the engine turns its clients away.

use hind_engine::management::facts::ScaleDownEnd;
use hind_engine::notice::Notice;
use hind_model::ha::connector::Connector;
use hind_model::ha::policy::{HaPolicy, ReplicationRole, SharedStoreRole};
use hind_model::settings::ScaleDownTrigger;
use hind_model::time::Now;

use super::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::node::{Node, turn};

/// Whether a stop has to wait for a scale-down.
pub(crate) fn must_precede_stop(node: &Node) -> bool {
    let is_due = scales_down_on(node, ScaleDownTrigger::Stop) && !node.engine.has_scaled_down();
    is_due || node.engine.is_scaling_down()
}

/// Scales down, and then stops. `first` is tried before the configured targets.
pub(crate) fn begin(node: &mut Node, first: Option<&Connector>, now: Now, effects: &mut Effects) {
    if matches!(node.activation, Stage::Serving) {
        let turn = &mut turn(now, &mut node.storage, effects);
        node.engine.scale_down(first, true, turn);
    }
}

/// Opens the acceptors of a node that has become active, unless it is a backup that scales down instead, or has a scale-down
/// to finish first.
pub(crate) fn begin_or_open(node: &mut Node, now: Now, effects: &mut Effects) {
    let is_due = scales_down_on(node, ScaleDownTrigger::Activation);
    let turn = &mut turn(now, &mut node.storage, effects);
    node.engine.restore_scale_downs(turn);
    if is_due {
        node.engine.scale_down(None, false, turn);
    } else if !node.engine.is_scaling_down() {
        effects.notices.push(Notice::Active);
        effects.doors.push(HostCommand::Open);
    }
}

/// A backup that has scaled down stays closed to clients until its primary takes over again. It cannot stop: a replicating
/// primary waits for the broker that was active last.
pub(crate) fn ended(node: &mut Node, end: ScaleDownEnd, now: Now, effects: &mut Effects) {
    if !matches!(node.activation, Stage::Serving) {
        return;
    }
    let awaits_primary =
        scales_down_on(node, ScaleDownTrigger::Activation) && allows_failback(node);
    if end.stops {
        node.stop(now, effects);
    } else if !end.is_complete || !awaits_primary {
        let turn = &mut turn(now, &mut node.storage, effects);
        node.engine.resume_after_scale_down(turn);
        effects.notices.push(Notice::Active);
        effects.doors.push(HostCommand::Open);
    }
}

fn scales_down_on(node: &Node, trigger: ScaleDownTrigger) -> bool {
    let settings = node.settings.cluster.scale_down.as_ref();
    settings.is_some_and(|it| it.trigger == trigger)
}

fn allows_failback(node: &Node) -> bool {
    match &node.settings.policy {
        HaPolicy::Replication(it) => {
            matches!(it.role, ReplicationRole::Backup(it) if it.allow_failback)
        }
        HaPolicy::SharedStore(it) => {
            matches!(it.role, SharedStoreRole::Backup(it) if it.allow_failback)
        }
        HaPolicy::PrimaryOnly => false,
    }
}
