// SPDX-License-Identifier: Apache-2.0
//! A broker instance: its directory and the locations of its files.

mod access;
pub(crate) mod broker_properties;
pub(crate) mod configuration;
pub(crate) mod default_instance;
pub(crate) mod directory_tls;
pub(crate) mod java_properties;
pub(crate) mod launcher;
pub(crate) mod profile;
pub(crate) mod realms;
pub(crate) mod variables;
pub(crate) mod web;

use crate::failure::Failure;
use crate::instance::profile::Definitions;
use clap::Args;
use hind_config::security::bootstrap::Bootstrap;
use std::path::{Path, PathBuf};

/// The option that selects an instance.
#[derive(Debug, Args)]
pub struct InstanceArgument {
    /// The instance's directory. Default: the one whose bin/artemis was started (ARTEMIS_INSTANCE).
    #[arg(long, value_name = "directory")]
    instance: Option<PathBuf>,
}

/// An instance's folders, absolute.
#[derive(Clone, Debug)]
pub struct Instance {
    pub directory: PathBuf,
    pub etc: PathBuf,
    /// What the instance's profile defines for its configuration files.
    pub definitions: Definitions,
}

/// The instance that the launcher or the operator named in the environment.
pub fn from_environment() -> Option<PathBuf> {
    std::env::var_os("ARTEMIS_INSTANCE")
        .filter(|text| !text.is_empty())
        .map(PathBuf::from)
}

impl Instance {
    pub fn find(argument: &InstanceArgument) -> Result<Self, Failure> {
        let named = argument.instance.clone().or_else(from_environment);
        let directory = named.ok_or_else(|| {
            Failure::new(
                "This command needs an instance: start it as DIRECTORY/bin/artemis, or give --instance DIRECTORY",
            )
        })?;
        Self::at(&directory)
    }

    pub fn at(directory: &Path) -> Result<Self, Failure> {
        let directory = std::path::absolute(directory)
            .map_err(|error| Failure::io("find", directory, &error))?;
        if !directory.is_dir() {
            return Err(Failure::new(format!(
                "There is no instance at {}",
                directory.display()
            )));
        }
        // Only the launcher of this very instance knows about an etc folder elsewhere.
        let launched = from_environment().is_some_and(|launched| launched == directory);
        let etc = std::env::var_os("ARTEMIS_INSTANCE_ETC").filter(|_| launched);
        let etc = etc.map_or_else(|| directory.join("etc"), PathBuf::from);
        let definitions = if launched && std::env::var_os("ARTEMIS_INSTANCE_ETC").is_some() {
            Definitions::from_environment()
        } else {
            Definitions::from_profile(&etc)
        };
        Ok(Self {
            directory,
            etc,
            definitions,
        })
    }

    /// `bootstrap.xml`, or the file that the command line names instead.
    pub fn bootstrap_path(&self, configuration: Option<&Path>) -> PathBuf {
        match configuration {
            // Artemis writes the scheme in its own default, `xml:…/etc/bootstrap.xml`.
            Some(path) => {
                let text = path.to_string_lossy();
                PathBuf::from(text.strip_prefix("xml:").unwrap_or(&text))
            }
            None => self.etc.join("bootstrap.xml"),
        }
    }

    pub fn bootstrap(&self, configuration: Option<&Path>) -> Result<Bootstrap, Failure> {
        let path = self.bootstrap_path(configuration);
        let bytes = std::fs::read(&path).map_err(|error| Failure::io("read", &path, &error))?;
        let text = hind_config::encoding::decode_xml(&bytes).text;
        Bootstrap::parse(&text, &|name| variables::variable(self, name))
            .map_err(|errors| Failure::file(&path, &errors))
    }

    /// A path of a configuration file: relative ones are relative to the instance.
    pub fn resolve(&self, path: &str) -> PathBuf {
        // Normalizes `etc//broker.xml`, which Artemis's `create` writes.
        self.directory.join(path).components().collect()
    }
}

/// Where the program is installed.
pub fn installation_directory() -> PathBuf {
    if let Some(home) = std::env::var_os("ARTEMIS_HOME").filter(|text| !text.is_empty()) {
        return PathBuf::from(home);
    }
    let program = std::env::current_exe().unwrap_or_default();
    let folder = program.parent().unwrap_or(Path::new("/"));
    let home = if folder.ends_with("bin") {
        folder.parent().unwrap_or(folder)
    } else {
        folder
    };
    home.to_path_buf()
}
