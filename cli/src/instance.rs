// SPDX-License-Identifier: Apache-2.0
//! The instance that a command works on, and the files that only the program writes.

pub(crate) mod default_instance;
pub(crate) mod launcher;

pub(crate) use hind_instance::instance::{Instance, from_environment, installation_directory};

use crate::failure::Failure;
use clap::Args;
use std::path::PathBuf;

/// The option that selects an instance.
#[derive(Debug, Args)]
pub struct InstanceArgument {
    /// The instance's directory. Default: the one whose bin/artemis was started (ARTEMIS_INSTANCE).
    #[arg(long, value_name = "directory")]
    instance: Option<PathBuf>,
}

impl InstanceArgument {
    pub fn find(&self) -> Result<Instance, Failure> {
        let named = self.instance.clone().or_else(from_environment);
        let directory = named.ok_or_else(|| {
            Failure::new(
                "This command needs an instance: start it as DIRECTORY/bin/artemis, or give --instance DIRECTORY",
            )
        })?;
        Instance::at(&directory)
    }
}
