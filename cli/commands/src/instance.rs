// SPDX-License-Identifier: Apache-2.0
//! The instance that a command works on, and the files that only the program writes.

pub(crate) mod default_instance;
pub(crate) mod launcher;

pub(crate) use hind_instance::instance::{Instance, from_environment, installation_directory};

use crate::failure::Failure;
use crate::terminal;
use clap::Args;
use std::path::{Path, PathBuf};

/// The option that selects an instance.
#[derive(Debug, Args)]
pub struct InstanceArgument {
    /// The instance's directory. Default: the one whose bin/artemis was started (ARTEMIS_INSTANCE).
    #[arg(long, value_name = "directory")]
    instance: Option<PathBuf>,
}

impl InstanceArgument {
    /// Also prints the instance's warnings.
    pub fn find(&self) -> Result<Instance, Failure> {
        at(&self.directory()?)
    }

    pub fn directory(&self) -> Result<PathBuf, Failure> {
        let named = self.instance.clone().or_else(from_environment);
        named.ok_or_else(|| {
            Failure::new(
                "This command needs an instance: start it as DIRECTORY/bin/artemis, or give --instance DIRECTORY",
            )
        })
    }
}

/// The instance for a command that does not report the notes of the configuration. Prints the warnings about its profile.
pub fn at(directory: &Path) -> Result<Instance, Failure> {
    let instance = Instance::at(directory)?;
    for note in &instance.notes {
        terminal::warn(format_args!("warn: {note}"));
    }
    Ok(instance)
}
