// SPDX-License-Identifier: Apache-2.0
//! Compares the files of a running broker with the settings that it has loaded. The report contains no secrets.

use super::reload::locked;
use crate::instance::Instance;
use hind_acceptors::options::{News, Watch};
use hind_acceptors::startup::assembly;
use hind_config::security::login_chain::Chain;
use hind_config::security::users::UserTable;
use hind_config::{Loaded, Settings};
use hind_engine::management::drift::{
    FileError, FileReport, HIDDEN, SharedFiles, Values, differing, is_secret,
};
use hind_instance::configuration::{self, Configuration, Files, Remark};
use hind_instance::user_files::UserFilesOnDisk;
use hind_model::text::shortened;
use hind_tls::FileStamp;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(5);
/// The most errors that are reported for a reload, and the characters of each.
const ERRORS_MAX: usize = 20;
const ERROR_LENGTH_MAX: usize = 1_000;

/// The elements of `<core>` that describe a broker's role, address or disk, and so differ in a pair.
const OWN_ELEMENTS: [&str; 11] = [
    "broadcast-groups",
    "connectors",
    "discovery-groups",
    "ha-policy",
    "journal-buffer-size",
    "journal-buffer-timeout",
    "journal-max-io",
    "journal-type",
    "name",
    "network-check-NIC",
    "page-sync-timeout",
];

/// Keeps the [`FileReport`] up to date.
#[derive(Debug)]
pub struct FileSurvey {
    instance: Instance,
    broker_xml: PathBuf,
    is_paired: bool,
    /// The default realm of a broker in a pair.
    realm: Option<Chain>,
    /// Held while files are read.
    state: Mutex<State>,
    report: Mutex<Arc<FileReport>>,
}

#[derive(Debug, Default)]
struct State {
    /// The files as they were last read, by a reload or for the report.
    files: Files,
    /// Their values, if they are valid and were read since the start.
    written: Option<Values>,
    awaits_reload: bool,
    in_force: Values,
    errors: Vec<FileError>,
    log_errors: Vec<FileError>,
    user_stamps: [Option<FileStamp>; 2],
    users: Option<Values>,
}

impl FileSurvey {
    pub fn new(instance: &Instance, configuration: &Configuration) -> Self {
        let is_paired = !assembly::is_alone(&configuration.loaded.settings);
        let survey = Self {
            instance: instance.clone(),
            broker_xml: configuration.broker_xml.clone(),
            is_paired,
            realm: configuration
                .realms
                .as_ref()
                .filter(|_| is_paired)
                .map(|it| it.first.clone()),
            state: Mutex::new(State {
                files: configuration.broker_files.stamps(),
                in_force: values(&configuration.loaded.settings),
                users: Some(Values::new()),
                ..State::default()
            }),
            report: Mutex::default(),
        };
        survey.read_users(&mut locked(&survey.state));
        survey.publish(&locked(&survey.state));
        survey
    }

    pub fn report(&self) -> Arc<FileReport> {
        Arc::clone(&locked(&self.report))
    }

    /// Takes the outcome of a reload of broker.xml.
    pub fn note_reload(
        &self,
        files: &Files,
        loaded: Option<&Loaded>,
        errors: &[Remark],
        in_force: &Settings,
    ) {
        let mut state = locked(&self.state);
        state.files = files.stamps();
        state.written = loaded
            .filter(|_| errors.is_empty())
            .map(|it| values(&it.settings));
        state.awaits_reload = false;
        state.in_force = values(in_force);
        state.errors = reported(errors);
        self.publish(&state);
    }

    /// Takes the outcome of a reload of log4j2.properties.
    pub fn note_log_errors(&self, errors: &[Remark]) {
        let mut state = locked(&self.state);
        state.log_errors = reported(errors);
        self.publish(&state);
    }

    /// Reads the files that have changed, and applies nothing.
    pub fn examine(&self) {
        let mut state = locked(&self.state);
        let have_changed = state.files.have_changed();
        if have_changed {
            state.files = Files::default();
            let loaded = configuration::broker_of(
                Some(&self.instance),
                &self.broker_xml,
                &mut state.files,
                &mut Vec::new(),
            );
            state.written = loaded.as_ref().ok().map(|it| values(&it.settings));
            state.errors = reported(&loaded.err().unwrap_or_default());
            state.awaits_reload = true;
        }
        if self.read_users(&mut state) || have_changed {
            self.publish(&state);
        }
    }

    /// Returns whether their files have changed. Passwords are left out: equal ones have different hashes.
    fn read_users(&self, state: &mut State) -> bool {
        let Some(Ok(files)) = self
            .realm
            .as_ref()
            .map(|it| UserFilesOnDisk::of_realm(&self.instance, it))
        else {
            return false;
        };
        let stamps = files.stamps();
        if std::mem::replace(&mut state.user_stamps, stamps) == stamps {
            return false;
        }
        state.users = files.read().ok().map(|files| {
            let table = UserTable::new(&files);
            let with_roles = |name: &str| {
                let mut roles = table.roles_of(name).to_vec();
                roles.sort();
                (name.to_owned(), roles.join(", "))
            };
            table.names().map(with_roles).collect()
        });
        true
    }

    fn publish(&self, state: &State) {
        let fits = |all: &Values| {
            all.iter()
                .map(|(name, value)| name.len() + value.len())
                .sum::<usize>()
                <= SharedFiles::BYTES_MAX
        };
        let pending = state
            .written
            .iter()
            .flat_map(|it| differing(it, &state.in_force));
        let pending = pending.map(|(name, file, value)| {
            (
                name.to_owned(),
                file.map(|it| shown(name, it)),
                value.map(|it| shown(name, it)),
            )
        });
        let common = state
            .in_force
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), common_value(name, value)?)));
        let report = FileReport {
            is_paired: self.is_paired,
            pending: pending.collect(),
            awaits_reload: state.awaits_reload,
            shared: Arc::new(SharedFiles {
                errors: state
                    .errors
                    .iter()
                    .chain(&state.log_errors)
                    .cloned()
                    .collect(),
                settings: self
                    .is_paired
                    .then(|| common.collect::<Values>())
                    .filter(fits),
                users: state.users.clone().filter(fits),
            }),
        };
        *locked(&self.report) = Arc::new(report);
    }
}

impl Watch for FileSurvey {
    fn period(&self) -> Duration {
        PERIOD
    }

    fn look(&self) -> Option<News> {
        self.examine();
        None
    }
}

/// The effective values. Those of a repeated element are joined.
fn values(settings: &Settings) -> Values {
    let mut all = Values::new();
    for it in settings.effective() {
        all.entry(it.name.clone())
            .and_modify(|known| known.extend([", ", &it.value]))
            .or_insert_with(|| it.value.clone());
    }
    all
}

fn shown(name: &str, value: &str) -> String {
    if is_secret(name, value) {
        HIDDEN
    } else {
        value
    }
    .to_owned()
}

/// What the other broker of a pair should have too. `None` for a setting that differs by design.
fn common_value(name: &str, value: &str) -> Option<String> {
    match name.split(['[', '/']).next()? {
        element if OWN_ELEMENTS.contains(&element) || element.ends_with("-directory") => None,
        "cluster-connections" if name.ends_with("connector-ref") => None,
        // An acceptor's address and key files are its host's.
        "acceptors" if name.ends_with(']') || name.ends_with("Path") => Some("set".to_owned()),
        _ => Some(shown(name, value)),
    }
}

fn reported(errors: &[Remark]) -> Vec<FileError> {
    let error = |it: &Remark| FileError {
        position: match it.line {
            0 => it.file.clone(),
            line => format!("{}:{line}:{}", it.file, it.column),
        },
        text: match is_secret(&it.element, &it.text) || it.text.to_lowercase().contains("password")
        {
            true => "the error may quote a secret; `hind check config` in the instance prints it"
                .to_owned(),
            false => shortened(&it.text, ERROR_LENGTH_MAX).into_owned(),
        },
    };
    let mut shown = Vec::from_iter(errors.iter().take(ERRORS_MAX).map(error));
    if let Some(last) = shown.last_mut().filter(|_| errors.len() > ERRORS_MAX) {
        last.text += &format!(" (and {} further errors)", errors.len() - ERRORS_MAX);
    }
    shown
}
