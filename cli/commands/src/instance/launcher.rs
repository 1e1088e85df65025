// SPDX-License-Identifier: Apache-2.0
//! The texts of an instance's `bin/artemis` and `bin/artemis-service`.

use crate::failure::Failure;
use crate::template::{fill, shell};
use std::path::PathBuf;

/// `bin/artemis-service`.
pub const SERVICE: &str = include_str!("../templates/artemis-service.sh");

/// The file in an instance that [`SERVICE`] creates before a start. The script waits until the broker has deleted it.
pub const START_MARKER: &str = "data/artemis.starting";

/// `bin/artemis` for this program. A relative `etc` folder is relative to the instance.
pub fn text(etc: &str) -> Result<String, Failure> {
    let within = |instance: &str| match etc.starts_with('/') {
        true => shell(etc),
        false => format!("\"{instance}\"/{}", shell(etc)),
    };
    let (etc, own_etc) = (
        within("$ARTEMIS_INSTANCE"),
        within("$(dirname \"$script\")/.."),
    );
    let values = [
        ("etc", etc.as_str()),
        ("own_etc", &own_etc),
        ("program", &shell(&program()?.to_string_lossy())),
    ];
    Ok(fill(include_str!("../templates/artemis.sh"), &values))
}

/// The program that the launcher starts.
pub fn program() -> Result<PathBuf, Failure> {
    std::env::current_exe()
        .map_err(|error| Failure::new(format!("cannot find this program's own path: {error}")))
}
