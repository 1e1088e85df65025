// SPDX-License-Identifier: Apache-2.0
//! Notices that an instance which has had data is about to start without any, as when its volume is not mounted.

use std::fs;
use std::path::{Path, PathBuf};

use hind_acceptors::logging::catalogue::integrity::DATA_MISSING;
use hind_acceptors::system::blocking::{CallQueue, DEADLINE};
use hind_config::Settings;
use hind_instance::variables;

use crate::failure::Failure;
use crate::instance::Instance;

/// An empty file outside the data directory, which shows that the instance has had data.
#[derive(Clone, Debug)]
pub(super) struct DataMarker {
    file: PathBuf,
    is_required: bool,
}

impl DataMarker {
    /// Warns if the data is missing. `None` for a trial, for a broker without a journal, and for a replicated one, which copies its peer.
    ///
    /// # Errors
    /// The data is missing and required.
    pub fn check(
        instance: &Instance,
        settings: &Settings,
        is_required: bool,
    ) -> Result<Option<Self>, Failure> {
        if !settings.persistence_enabled
            || settings.trial_of().is_some()
            || hind_acceptors::pairing::peers(settings).is_some()
        {
            return Ok(None);
        }
        let is_required = is_required
            || variables::variable(instance, "HIND_REQUIRE_DATA")
                .is_some_and(|it| !["", "0", "false", "no"].contains(&&*it.trim().to_lowercase()));
        let (file, journal) = (
            file(&instance.directory),
            instance.directory.join(&settings.paths.journal),
        );
        if file.exists() && lacks_journal(&journal) {
            let condition = format!(
                "This instance has had data, but {} has no journal",
                journal.display()
            );
            if is_required {
                return Err(Failure::new(format!(
                    "{condition}. The broker does not start. Mount its volume or restore a backup. To start empty, delete {}",
                    file.display()
                )));
            }
            DATA_MISSING.log(format_args!("{condition}. The broker starts WITHOUT ITS MESSAGES. If the volume is not mounted, stop the broker now and mount it. To refuse such a start, set HIND_REQUIRE_DATA=true"));
        }
        Ok(Some(Self { file, is_required }))
    }

    /// Call when the broker has started. A read-only instance does without the file, unless its data is required.
    pub fn set(&self) {
        let calls = CallQueue::shared(
            self.file.display().to_string(),
            "A later start may not notice missing data.",
        );
        let marker = self.clone();
        // The queue reports a file that hangs.
        let _ = calls.call_blocking(DEADLINE, move || marker.create());
    }

    fn create(&self) {
        let create = || {
            self.file.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::File::create(&self.file)
        };
        if !self.file.exists()
            && let Err(error) = create()
            && self.is_required
        {
            crate::terminal::warn(format!(
                "warn: Cannot create {}: {error}. A later start cannot notice missing data; make that directory writable",
                self.file.display()
            ));
        }
    }
}

/// Whether the broker of an instance has run on the data that these settings name.
pub(in crate::commands) fn has_had_data(instance: &Path, settings: &Settings) -> bool {
    let is_replicated = hind_acceptors::pairing::peers(settings).is_some();
    file(instance).exists()
        || is_replicated && !lacks_journal(&instance.join(&settings.paths.journal))
}

fn file(instance: &Path) -> PathBuf {
    instance.join("lock").join("has-data")
}

/// Whether a directory has no journal of Hind or Artemis. The start reports any other error itself.
fn lacks_journal(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(entries) => !entries.flatten().any(|it| {
            it.path()
                .extension()
                .is_some_and(|it| it == "hjn" || it == "amq" || it == "state")
        }),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}
