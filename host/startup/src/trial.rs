// SPDX-License-Identifier: Apache-2.0
//! The start of a broker on the data of `hind restore --trial`.

use std::io;

use hind_config::Settings;
use hind_disk::trial_marker;
use hind_logging::catalogue::disks;

use crate::disks::{StartError, failing};
use crate::options::BrokerOptions;

/// Logs that the broker is a trial, if it is.
///
/// # Errors
/// The data is a trial's, and the settings are not isolated.
pub fn check(options: &BrokerOptions, settings: Option<&Settings>) -> Result<(), StartError> {
    let journal = &options.directories.journal;
    match settings.and_then(Settings::trial_of) {
        Some(original) => disks::TRIAL.log(format!(
            "This broker is a TRIAL restore of the broker '{}', with its journal in {}. It connects to no other broker, and \
             ignores its HA policy, discovery, locks and configured data directories. For real use, restore the archive into \
             another instance without --trial.",
            original.escape_debug(),
            journal.display()
        )),
        None if options.journal.is_some() && trial_marker::is_in(journal) => {
            let error = io::Error::other(format!(
                "{} holds the data of `restore --trial`, which runs only as {} of an instance. For real use, restore the \
                 archive without --trial",
                journal.display(),
                Settings::TRIAL_JOURNAL
            ));
            return Err(failing("the journal cannot be opened")(error));
        }
        None => {}
    }
    Ok(())
}
