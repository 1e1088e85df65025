// SPDX-License-Identifier: Apache-2.0
//! Checks that an idle broker has a file for each large message on a queue or in a history, and no others except those set aside.

use std::collections::BTreeSet;

use hind_model::id::LargeId;

use super::Violation;
use crate::simulator::disk::Disk;
use crate::simulator::disk::bulk::Name;
use crate::simulator::hosts::Process;

/// Checks the files after every client has left and the disk is idle, and returns their number.
///
/// # Errors
/// A file is missing or left over, or the engine counts bodies that no message has.
pub fn at_rest(process: &Process, disk: &Disk) -> Result<u64, Violation> {
    let engine = process.node().engine();
    let on_queues = engine.state().queues.iter();
    let on_queues = on_queues.flat_map(|queue| queue.sorted());
    let in_histories = engine.state().pages.of_histories();
    let needed: BTreeSet<LargeId> = on_queues
        .filter_map(|(_, entry)| entry.message.body.large())
        .map(|body| body.id)
        .chain(in_histories.flat_map(|(_, page)| page.large()))
        .collect();
    let counted = engine.state().large_bodies();
    if !counted.is_superset(&needed) || (engine.state().pages.is_empty() && counted != needed) {
        return broken(format!(
            "messages need {needed:?}, the engine keeps {counted:?}"
        ));
    }
    let files: BTreeSet<LargeId> = disk
        .bulk
        .files()
        .filter_map(|(name, _)| match name {
            Name::Body(body) if !disk.bulk.is_aside(name) => Some(body),
            Name::Body(_) | Name::Page(_) => None,
        })
        .collect();
    // A paged message keeps its body until it is read, even if the file was lost meanwhile.
    let mut missing = counted.difference(&files);
    let lost = missing.all(|body| disk.bulk.is_damaged(Name::Body(*body)));
    let has_orphan = !files.is_subset(&counted) && !disk.bulk.has_listed_mount_point();
    if has_orphan || !lost {
        return broken(format!("there are {files:?}, messages need {counted:?}"));
    }
    if engine.large_backlog() > 0 {
        let backlog = engine.large_backlog();
        return broken(format!("{backlog} bytes of bodies count as not written"));
    }
    Ok(files.len() as u64)
}

fn broken(what: String) -> Result<u64, Violation> {
    Err(Violation::new("large_files", what))
}
