// SPDX-License-Identifier: Apache-2.0
//! The marker files by which scripts ask a broker for something: Artemis's `STOP_ME` and `KILL_ME` in the instance's
//! `etc`, `ACTIVATE_ME` and `GIVE_UP_FILES`.

use std::fs;
use std::path::Path;
use std::time::Duration;

#[doc(hidden)]
pub use crate::compat::markers::*;

/// The interval at which the directory is polled.
pub const PERIOD: Duration = Duration::from_millis(500);

/// What a marker asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Marker {
    /// Stop in order.
    Stop,
    /// Exit at once.
    Kill,
    /// Force activation, although the peer may hold newer messages.
    Activate,
    /// Give up the messages of the files that are unavailable.
    #[doc(hidden)]
    GiveUpFiles,
}

/// Removes one marker file and returns its request. One call before the start discards a marker of the previous run. `KILL_ME`
/// is left in place unless `kill_allowed`.
pub fn take(directory: &Path, kill_allowed: bool) -> Option<Marker> {
    let found = |name| fs::remove_file(directory.join(name)).is_ok();
    if kill_allowed && found("KILL_ME") {
        Some(Marker::Kill)
    } else if found("STOP_ME") {
        Some(Marker::Stop)
    } else if found("ACTIVATE_ME") {
        Some(Marker::Activate)
    } else if found("GIVE_UP_FILES") {
        Some(Marker::GiveUpFiles)
    } else {
        None
    }
}
