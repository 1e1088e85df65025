// SPDX-License-Identifier: Apache-2.0
//! The files of the instance that management operations read and change.

use super::reload::{BrokerFiles, locked};
use crate::commands::user;
use crate::failure::Failure;
use hind_acceptors::options::{HostAnswer, InstanceFiles, News, UserRequest};
use hind_config::broker::connection_routers::ConnectionRouter;
use hind_config::security::login_chain::Chain;
use hind_engine::management::drift::FileReport;
use hind_instance::configuration::{self, Remark};
use hind_instance::user_files::UserFilesOnDisk;
use hind_instance::variables;
use hind_model::json::Json;
use hind_model::security::rates::RateSettings;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The name that Artemis gives an exported configuration.
const EXPORT: &str = "broker_config_as_properties.txt";

#[derive(Debug)]
pub struct ManagedFiles {
    pub broker: Arc<BrokerFiles>,
    /// The default realm; `None` if security is disabled.
    pub realm: Option<Chain>,
}

impl InstanceFiles for ManagedFiles {
    fn users(&self, request: UserRequest) -> HostAnswer {
        let instance = &self.broker.instance;
        let files = match &self.realm {
            Some(realm) => UserFilesOnDisk::of_realm(instance, realm),
            None => UserFilesOnDisk::find(instance),
        };
        let result = files.and_then(|files| user::manage(&files, request));
        self.examine();
        result.map_err(|failure| failure.to_string())
    }

    fn examine(&self) {
        self.broker.survey.examine();
    }

    fn report(&self) -> Option<Arc<FileReport>> {
        Some(self.broker.survey.report())
    }

    fn reload(&self) -> Result<News, String> {
        self.broker
            .reload()
            .map_err(|errors| invalid("reload", &errors))
    }

    fn export(&self) -> Result<(), String> {
        let instance = &self.broker.instance;
        let text = configuration::export(instance, &self.broker.broker_xml);
        let text = text.map_err(|errors| invalid("export", &errors))?;
        let folder = variables::variable(instance, "java.io.tmpdir");
        let folder = PathBuf::from(folder.unwrap_or_default());
        let path = folder.join(EXPORT);
        let written = fs::create_dir_all(&folder).and_then(|()| write_private(&path, &text));
        written.map_err(|error| Failure::io("write", &path, &error).to_string())
    }

    fn properties_status(&self) -> Vec<(String, Json)> {
        locked(&self.broker.status).clone()
    }

    fn connection_routers(&self) -> Option<Vec<ConnectionRouter>> {
        Some(self.broker.live.connection_routers())
    }

    fn rate_limits(&self) -> Option<RateSettings> {
        Some(self.broker.live.rate_limits())
    }

    fn is_login_throttle_strict(&self) -> Option<bool> {
        Some(self.broker.live.is_login_throttle_strict())
    }
}

fn invalid(action: &str, errors: &[Remark]) -> String {
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    format!("Cannot {action} the configuration: {}", errors.join("\n"))
}

/// Writes a new file for the owner alone. It follows no link, because the directory may be shared with other users.
fn write_private(path: &Path, text: &str) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(text.as_bytes())
}
