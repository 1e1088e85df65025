// SPDX-License-Identifier: Apache-2.0
//! The host's part of `hind backup`. It reads on a thread of its own, so that no write or depage waits behind it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hind_data::archive::Source;
use hind_ha::input::Input;
use hind_ha::snapshot::{ArchiveCommand, ArchivePart};
use hind_logging::catalogue::disks;
use hind_logging::line::Line;
use hind_system::blocking::CallQueue;
use parking_lot::Mutex;

use super::Supervisor;

/// How long the read of one part may take. The snapshot keeps the journal from being compacted meanwhile.
const READ_MAX: Duration = Duration::from_secs(60);

/// An archive in progress.
#[derive(Debug)]
pub(super) struct Running {
    source: Mutex<Source>,
    /// That of its snapshot.
    number: u64,
    /// The subject of its log lines.
    title: String,
    began: Instant,
    calls: CallQueue,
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
                let number = snapshot.number;
                let source = Mutex::new(Source::new(snapshot, &self.options));
                self.archive = Some(Arc::new(Running {
                    source,
                    number,
                    title,
                    began: Instant::now(),
                    calls: CallQueue::shared(
                        format!(
                            "the files that `hind backup` reads beside {}",
                            self.options.directories.journal.display()
                        ),
                        "A backup fails if that lasts for a minute.",
                    ),
                }));
            }
            (ArchiveCommand::Read, Some(running)) => {
                self.archive = Some(Arc::clone(&running));
                let (turn, calls) = (Arc::downgrade(&self.context.turn), running.calls.clone());
                let number = running.number;
                let read = move || running.source.lock().next_part();
                tokio::spawn(async move {
                    let part = calls.call(READ_MAX, read).await;
                    let part = part.unwrap_or_else(|error| ArchivePart {
                        number,
                        bytes: Err(error.to_string()),
                        done: 0,
                    });
                    if let Some(turn) = turn.upgrade() {
                        turn.submit(Input::ArchivePart(Box::new(part)));
                    }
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
