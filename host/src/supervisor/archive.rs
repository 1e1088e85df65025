// SPDX-License-Identifier: Apache-2.0
//! The host's part of `hind backup`. It reads on a thread of its own, so that no write or depage waits behind it.

use std::sync::Arc;
use std::time::Instant;

use hind_data::archive::Source;
use hind_ha::input::Input;
use hind_ha::snapshot::ArchiveCommand;
use hind_logging::catalogue::disks;
use hind_logging::line::Line;
use parking_lot::Mutex;

use super::Supervisor;

/// An archive in progress.
#[derive(Debug)]
pub(super) struct Running {
    source: Mutex<Source>,
    /// The subject of its log lines.
    title: String,
    began: Instant,
}

impl Supervisor {
    pub(super) fn archive(&mut self, command: ArchiveCommand) {
        match (command, self.archive.take()) {
            (ArchiveCommand::Begin(snapshot), _) => {
                let title = format!("The backup for the user '{}'", snapshot.user.escape_debug());
                Line::server_info(format!(
                    "{title} begins at journal record {}.",
                    snapshot.end.0
                ))
                .log();
                let source = Mutex::new(Source::new(snapshot, &self.options));
                self.archive = Some(Arc::new(Running {
                    source,
                    title,
                    began: Instant::now(),
                }));
            }
            (ArchiveCommand::Read, Some(running)) => {
                self.archive = Some(Arc::clone(&running));
                let context = Arc::clone(&self.context);
                tokio::task::spawn_blocking(move || {
                    let part = Box::new(running.source.lock().next_part());
                    context.turn.leave_to_worker([Input::ArchivePart(part)]);
                });
            }
            (ArchiveCommand::End(Ok(())), Some(it)) => {
                Line::server_info(format!(
                    "{} was read in {:.1?}.",
                    it.title,
                    it.began.elapsed()
                ))
                .log();
            }
            (ArchiveCommand::End(Err(why)), Some(it)) => {
                disks::BACKUP_FAILED.log(format!(
                    "{} has failed: {why}. Its archive is incomplete; run `hind backup` again.",
                    it.title
                ));
            }
            (_, None) => unreachable!("an archive begins before it is read or ended"),
        }
    }
}
