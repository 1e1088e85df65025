// SPDX-License-Identifier: Apache-2.0
//! `version`: what runs, where it is installed, which instance it serves.

use crate::failure::Outcome;
use crate::instance;
use crate::print_line;
use hind_acceptors::startup::assembly::COMPATIBLE_WITH;
use hind_engine::journal::Level;
use std::sync::OnceLock;

/// The commit of the sources, which the program passes in. It is empty if the build did not find one.
pub static COMMIT: OnceLock<&str> = OnceLock::new();

pub fn version() -> Outcome {
    let instance = instance::from_environment();
    let instance = instance.map_or("null".to_owned(), |path| path.display().to_string());
    print_line!("{}", name());
    print_line!(
        "ActiveMQ Artemis home: {}",
        instance::installation_directory().display()
    );
    print_line!("ActiveMQ Artemis instance: {instance}");
    Ok(())
}

/// The line of `--version`. Scripts cut words out of it, so it stays one line and grows only at its end.
pub fn build() -> String {
    let line = format!("{} format level {}", name(), Level::HIGHEST);
    match COMMIT.get().copied().unwrap_or_default() {
        "" => line,
        commit => format!("{line} commit {commit:.12}"),
    }
}

/// Names Hind's version and that of Artemis.
fn name() -> String {
    format!(
        "Hind {} (compatible with Apache ActiveMQ Artemis {COMPATIBLE_WITH})",
        env!("CARGO_PKG_VERSION")
    )
}
