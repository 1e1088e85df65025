// SPDX-License-Identifier: Apache-2.0
//! Checks that state is a fold over records: replaying the journal gives the live state, and applying a record twice
//! changes nothing.

use hind_engine::engine::Engine;
use hind_engine::journal::request::{Completion, Request};
use hind_engine::journal::{Replay, Storage};
use hind_engine::state::State;
use hind_ha::{ClusteredSettings, Node};
use hind_model::settings::Clustered;

use super::Violation;
use crate::simulator::disk::Disk;

/// Checks that nothing waits at the gate once everything appended is stored.
///
/// # Errors
/// Something waits for what has already happened.
///
/// # Panics
/// If an invariant of the engine's own ledgers does not hold.
pub fn nothing_waits(node: &Node) -> Result<(), Violation> {
    let broken = |what| Err(Violation::new("bounded_memory", what));
    node.engine().state().check();
    if node.activation().serves() {
        node.engine().check_dispatch();
    }
    let waiting = node.engine().gate().waiting();
    if waiting > 0 {
        return broken(format!("{waiting} things wait at an open gate"));
    }
    if node.storage().backlog() > 0 {
        return broken(format!(
            "{} bytes count as not stored",
            node.storage().backlog()
        ));
    }
    Ok(())
}

/// Compares the live state with a replay of the journal that applies each record once or twice.
/// `has_only_durable_ids`: no message that is not durable has had a duplicate id, which would be only in memory.
///
/// # Errors
/// The two states differ.
pub fn live_is_log(
    live: &Node,
    disk: &mut Disk,
    settings: &ClusteredSettings,
    has_only_durable_ids: bool,
) -> Result<(), Violation> {
    let live = live.engine().state();
    let digest = live.durable_digest();
    // Only one of the two per call, because reading the journal is most of the work.
    let times = 1 + u32::from(!digest.is_multiple_of(2));
    let folded = fold(disk, times, settings)?;
    let folded = folded.state();
    let with_ids = has_only_durable_ids || live.duplicates.iter().eq(folded.duplicates.iter());
    // The journal stops counting deliveries at `max-redelivery-records`.
    let most = settings.engine.max_redelivery_records.unwrap_or(u32::MAX);
    let mut entries = live.queues.iter().flat_map(|it| it.entries());
    let all = |state| [lines(state, with_ids, most), state.table_lines()].concat();
    let differs = match with_ids {
        true if folded.durable_digest() == digest => false,
        true => !entries.any(|(_, it)| it.attempts > most) || all(live) != all(folded),
        false => lines(live, false, most) != lines(folded, false, most),
    };
    if differs {
        let difference = difference(&all(live), &all(folded));
        let what = format!("with every record applied {times}×, {difference}");
        return Err(Violation::new("fold", what));
    }
    Ok(())
}

/// Describes the first difference between two states.
fn difference(live: &[String], folded: &[String]) -> String {
    let only = |these: &[String], those: &[String]| {
        these.iter().find(|line| !those.contains(line)).cloned()
    };
    let (live, folded) = (only(live, folded), only(folded, live));
    format!("live has {live:?}, the log has {folded:?}")
}

/// The durable state, one item per line.
fn lines(state: &State, with_ids: bool, attempts_max: u32) -> Vec<String> {
    let mut lines: Vec<String> = state
        .addresses
        .iter()
        .map(|address| format!("{:?}", address.record))
        .collect();
    for queue in state.queues.iter().filter(|queue| queue.durable) {
        lines.push(format!("{:?}", queue.record));
        let name = &queue.record.name;
        for (id, entry) in queue.sorted() {
            if entry.paged.is_none() && queue.logs(&entry.message) {
                let (attempts, scheduled) = (entry.attempts.min(attempts_max), entry.scheduled);
                lines.push(format!(
                    "{name} {id} attempts {attempts} scheduled {scheduled}"
                ));
            }
        }
    }
    lines.extend(state.page_lines());
    lines.extend(state.histories.lines(&state.pages));
    lines.extend(state.prepared.lines());
    for (address, age, id) in state.duplicates.iter().filter(|_| with_ids) {
        lines.push(format!("{address} {age} {id:?}"));
    }
    lines
}

/// Replays the journal on this disk, applying each record `times` times in a row.
fn fold(disk: &mut Disk, times: u32, settings: &ClusteredSettings) -> Result<Engine, Violation> {
    let (base, cluster) = (settings.engine.clone(), settings.cluster.clone());
    let mut engine = Engine::clustered(Clustered { base, cluster }, 0);
    let identity = disk.node_state();
    let mut replay = Replay::new(disk.files().map(|(segment, _)| segment).collect())
        .with_epochs(identity.iter().flat_map(|it| it.epochs()));
    while let Some(segment) = replay.next_segment() {
        for completion in disk.serve(Request::ReadSegment(segment)) {
            let Completion::Segment(segment, content) = completion else {
                continue;
            };
            let read = replay.segment(segment, content, &mut |live, _, record| {
                (0..times).for_each(|_| engine.replay(&record, live));
            });
            read.map_err(|damage| Violation::new("fold", damage.to_string()))?;
        }
    }
    let mut storage = Storage::new(settings.journal.clone());
    let finished = replay.finish(&mut storage);
    finished.map_err(|damage| Violation::new("fold", damage.to_string()))?;
    engine.replayed(storage.live());
    Ok(engine)
}
