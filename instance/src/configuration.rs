// SPDX-License-Identifier: Apache-2.0
//! Loads all configuration files of an instance, or reports all their errors.

use crate::broker_properties;
use crate::instance::Instance;
use crate::jvm_options;
use crate::realms::{self, Realms};
use crate::variables;
use crate::web::WebConfiguration;
use hind_acceptors::auth::login_modules::Open;
use hind_acceptors::disk::trial_marker::{self, TrialMarker};
use hind_acceptors::logging::catalogue;
use hind_acceptors::logging::line::Line;
use hind_acceptors::startup::assembly::{self, BadParameter};
use hind_config::encoding::decode_xml;
use hind_config::file_error::FileError;
use hind_config::logging::log4j2::LogSettings;
use hind_config::properties_file::PropertiesFile;
use hind_config::security::bootstrap::web::Web;
use hind_config::security::bootstrap::{Bootstrap, BootstrapUsers, Security};
use hind_config::{BrokerProperties, ConfigError, Level, Loaded, Note, Origin, Position, Settings};
use hind_tls::FileStamp;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The valid configuration of an instance.
#[derive(Debug)]
pub struct Configuration {
    pub broker_xml: PathBuf,
    pub loaded: Loaded,
    /// The security domains; `None` if security is disabled.
    pub realms: Option<Realms>,
    /// Users that the basic security manager is to know.
    pub bootstrap_users: Option<BootstrapUsers>,
    /// `None` if bootstrap.xml has no usable `<web>`.
    pub web: Option<WebConfiguration>,
    pub log: LogSettings,
    /// broker.xml, what it includes, and broker properties.
    pub broker_files: Files,
    /// The stamp of log4j2.properties.
    pub log_files: Files,
}

/// Files that have been read, and what shows that they have changed since.
#[derive(Debug, Default)]
pub struct Files {
    stamps: Vec<(PathBuf, Option<FileStamp>)>,
    /// The sources of broker properties among them.
    pub properties: Vec<broker_properties::Source>,
}

impl Files {
    pub fn read(&mut self, path: &Path) -> io::Result<Vec<u8>> {
        // Before it is read: what is written meanwhile is a change.
        self.stamps.push((path.to_path_buf(), FileStamp::of(path)));
        fs::read(path)
    }

    /// The names in a folder, in order; another one among them is a change, too.
    pub fn names(&mut self, folder: &Path) -> io::Result<Vec<String>> {
        self.stamps
            .push((folder.to_path_buf(), FileStamp::of(folder)));
        let mut names = Vec::new();
        for entry in fs::read_dir(folder)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    /// A copy that only tells whether the files have changed.
    #[doc(hidden)]
    #[must_use]
    pub fn stamps(&self) -> Self {
        Self {
            stamps: self.stamps.clone(),
            properties: Vec::new(),
        }
    }

    /// One of them may say something else now. One that is gone is about to be replaced.
    pub fn have_changed(&self) -> bool {
        let differs = |(path, stamp): &(PathBuf, Option<FileStamp>)| {
            let now = FileStamp::of(path);
            now.is_some() && now != *stamp
        };
        self.stamps.iter().any(differs)
    }
}

/// An error or a note about a configuration file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remark {
    pub file: String,
    /// From 1; 0 for a file that cannot be read.
    pub line: u32,
    pub column: u32,
    pub element: String,
    pub text: String,
    pub level: Level,
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}: {}", self.file, self.text),
            line => write!(f, "{}:{line}:{}: {}", self.file, self.column, self.text),
        }
    }
}

/// What the command line puts in the place of an instance's own files.
#[derive(Debug, Default, Clone, Copy)]
pub struct Overrides<'a> {
    pub bootstrap: Option<&'a Path>,
    pub broker_xml: Option<&'a Path>,
}

impl Configuration {
    /// Reads `bootstrap.xml` and all that it leads to.
    pub fn load(instance: &Instance, overrides: Overrides<'_>) -> Result<Self, Vec<Remark>> {
        Self::examine(instance, overrides, &mut Vec::new())
    }

    /// Like [`Self::load`]; appends the notes of all files to `notes`, whether or not there are errors.
    pub fn examine(
        instance: &Instance,
        overrides: Overrides<'_>,
        notes: &mut Vec<Remark>,
    ) -> Result<Self, Vec<Remark>> {
        notes.extend(instance.notes.iter().cloned());
        notes.extend(jvm_options::lost(instance));
        let bootstrap_path = instance.bootstrap_path(overrides.bootstrap);
        let (bootstrap, web) = bootstrap(instance, &bootstrap_path, notes)?;
        notes.extend(Remark::of_file_all(&bootstrap_path, &bootstrap.notes));
        let broker_xml = match overrides.broker_xml {
            Some(path) => path.to_path_buf(),
            None => instance.resolve(&bootstrap.configuration),
        };
        let (mut broker_files, mut log_files) = (Files::default(), Files::default());
        let properties = broker_properties::read(instance, &mut broker_files)?;
        let loaded = broker_with(
            &properties,
            Some(instance),
            &broker_xml,
            &mut broker_files,
            notes,
        );
        // Without security, login.config is not read.
        let open = loaded
            .as_ref()
            .is_ok_and(|loaded| !loaded.settings.security.enabled);
        let login = if open {
            Ok(None)
        } else {
            let acceptors = loaded.iter().flat_map(security_domains);
            realms::load(instance, &properties, &bootstrap.security, acceptors, notes).map(Some)
        };
        let log = log_settings(instance, &mut log_files, notes);
        let (mut loaded, mut realms, log) = match (loaded, login, log) {
            (Ok(loaded), Ok(login), Ok(log)) => (loaded, login, log),
            (loaded, login, log) => {
                let problems = [loaded.err(), login.err(), log.err()];
                return Err(problems.into_iter().flatten().flatten().collect());
            }
        };
        loaded.settings.audit = log.audit();
        isolate_trial(instance, &mut loaded.settings)?;
        if let (Some(realms), Security::Domains { .. }) = (&mut realms, &bootstrap.security) {
            realms.kerberos =
                crate::kerberos::load(instance, &properties, &loaded.settings, notes)?;
        }
        let web = web.map(|web| {
            WebConfiguration::load(
                instance,
                &properties,
                &bootstrap.security,
                &loaded.settings,
                web,
                notes,
            )
        });
        notes.extend(jvm_options::unused(instance));
        Ok(Self {
            web,
            broker_xml,
            loaded,
            realms,
            bootstrap_users: bootstrap.security.users(),
            log,
            broker_files,
            log_files,
        })
    }

    /// Like [`Self::examine`], and [opens the other files](Self::try_files).
    pub fn check(instance: &Instance, notes: &mut Vec<Remark>) -> Result<Self, Vec<Remark>> {
        let configuration = Self::examine(instance, Overrides::default(), notes)?;
        configuration
            .try_files(instance, notes)
            .map(|()| configuration)
    }

    /// The folder of broker.xml.
    pub(crate) fn folder(&self) -> &Path {
        self.broker_xml.parent().unwrap_or(Path::new("."))
    }

    /// Opens the files that the broker would open at its start or later. One that the broker starts without gives a warning.
    pub fn try_files(
        &self,
        instance: &Instance,
        notes: &mut Vec<Remark>,
    ) -> Result<(), Vec<Remark>> {
        notes.extend(crate::late_files::faults(instance, self));
        let (settings, folder) = (&self.loaded.settings, self.folder());
        crate::dead_lines::refuse_at_first_start(instance, settings, notes)?;
        assembly::secured(settings, Path::new(""), Arc::new(Open), folder)
            .map(drop)
            .map_err(|errors| errors.iter().map(Remark::of_parameter).collect())
    }
}

/// Isolates the settings if the instance has the data of `hind restore --trial`.
fn isolate_trial(instance: &Instance, settings: &mut Settings) -> Result<(), Vec<Remark>> {
    let journal = instance.directory.join(Settings::TRIAL_JOURNAL);
    let marker = TrialMarker::read(&journal).map_err(|error| {
        vec![Remark::unreadable(
            &journal.join(trial_marker::NAME),
            &error,
        )]
    })?;
    if let Some(marker) = marker {
        settings.isolate(&marker.original);
    }
    Ok(())
}

/// One broker.xml, alone or as an instance's.
pub fn broker(instance: Option<&Instance>, path: &Path) -> Result<Loaded, Vec<Remark>> {
    broker_of(instance, path, &mut Files::default(), &mut Vec::new())
}

/// The same; records the files that were read, and appends the notes whether or not there are errors.
pub fn broker_of(
    instance: Option<&Instance>,
    path: &Path,
    files: &mut Files,
    notes: &mut Vec<Remark>,
) -> Result<Loaded, Vec<Remark>> {
    let properties = match instance {
        Some(instance) => broker_properties::read(instance, files)?,
        None => Vec::new(),
    };
    broker_with(&properties, instance, path, files, notes)
}

/// The broker's configuration as the text of a file of broker properties.
pub fn export(instance: &Instance, path: &Path) -> Result<String, Vec<Remark>> {
    let properties = broker_properties::read(instance, &mut Files::default())?;
    export_with(&properties, instance, path)
}

/// As [`export`], with these broker properties instead of the instance's.
pub fn export_with(
    properties: &[BrokerProperties],
    instance: &Instance,
    path: &Path,
) -> Result<String, Vec<Remark>> {
    let mut read = |name: &str| {
        let bytes = fs::read(name).map_err(|error| error.to_string())?;
        Ok(decode_xml(&bytes).text)
    };
    let variable = |name: &str| variables::variable(instance, name);
    hind_config::export(&path.to_string_lossy(), properties, &mut read, &variable)
        .map_err(|errors| errors.iter().map(Remark::of_error).collect())
}

fn broker_with(
    properties: &[BrokerProperties],
    instance: Option<&Instance>,
    path: &Path,
    files: &mut Files,
    notes: &mut Vec<Remark>,
) -> Result<Loaded, Vec<Remark>> {
    let mut read = |name: &str| {
        let bytes = files
            .read(Path::new(name))
            .map_err(|error| error.to_string())?;
        Ok(xml_text(Path::new(name), &bytes, notes))
    };
    let variable = |name: &str| match instance {
        Some(instance) => variables::variable(instance, name),
        None => variables::without_instance(name),
    };
    let loaded = hind_config::examine(&path.to_string_lossy(), properties, &mut read, &variable)
        .map_err(|rejected| {
            notes.extend(rejected.notes.iter().map(Remark::of_note));
            rejected
                .errors
                .iter()
                .map(Remark::of_error)
                .collect::<Vec<_>>()
        })?;
    notes.extend(loaded.notes.iter().map(Remark::of_note));
    // Let the protocols validate their parameters; this needs no authenticator.
    assembly::options(&loaded.settings, Path::new(""), Arc::new(Open))
        .map_err(|errors| errors.iter().map(Remark::of_parameter).collect::<Vec<_>>())?;
    Ok(loaded)
}

/// Decodes an XML file, with a warning if its encoding had to be guessed.
pub(super) fn xml_text(path: &Path, bytes: &[u8], notes: &mut Vec<Remark>) -> String {
    let decoded = decode_xml(bytes);
    notes.extend(Remark::warnings(path, decoded.warning.as_slice()));
    decoded.text
}

fn bootstrap(
    instance: &Instance,
    path: &Path,
    notes: &mut Vec<Remark>,
) -> Result<(Bootstrap, Option<Web>), Vec<Remark>> {
    let bytes = fs::read(path).map_err(|error| vec![Remark::unreadable(path, &error)])?;
    let text = xml_text(path, &bytes, notes);
    let mut warnings = Vec::new();
    let variable = |name: &str| variables::variable(instance, name);
    let bootstrap = Bootstrap::examine(&text, &variable, &mut warnings);
    let web = Web::examine(&text, &variable, &mut warnings);
    notes.extend(Remark::warnings(path, &warnings));
    let bootstrap = bootstrap.map_err(|errors| Remark::of_file_all(path, &errors))?;
    Ok((bootstrap, web))
}

/// The domains that acceptors name for themselves, each once.
fn security_domains(loaded: &Loaded) -> impl Iterator<Item = &str> {
    let acceptors = loaded.settings.acceptors.iter();
    let named = acceptors.flat_map(|it| [it.security_domain(), it.scram_domain()]);
    let names: BTreeSet<&str> = named.flatten().collect();
    names.into_iter()
}

fn log_path(instance: &Instance) -> PathBuf {
    instance.etc.join("log4j2.properties")
}

/// Without the file everything from INFO up goes to standard output.
pub fn log_settings(
    instance: &Instance,
    files: &mut Files,
    notes: &mut Vec<Remark>,
) -> Result<LogSettings, Vec<Remark>> {
    const DEFAULT: &str = "rootLogger.level = INFO\nrootLogger.appenderRef.console.ref = console\n\
        appender.console.type = Console\nappender.console.layout.pattern = %d %-5level [%logger] %msg%n\n";
    let path = log_path(instance);
    let text = match files.read(&path) {
        Ok(bytes) => PropertiesFile::decode(&bytes),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => DEFAULT.to_owned(),
        Err(error) => return Err(vec![Remark::unreadable(&path, &error)]),
    };
    let mut warnings = Vec::new();
    let settings = LogSettings::examine(
        &text,
        &|name| variables::variable(instance, name),
        &mut warnings,
    );
    notes.extend(Remark::warnings(&path, &warnings));
    notes.extend(
        settings
            .iter()
            .flat_map(|it| Remark::of_file_all(&path, &it.notes)),
    );
    settings.map_err(|errors| Remark::of_file_all(&path, &errors))
}

impl Remark {
    pub fn log(&self) {
        match self.level {
            Level::Info => Line::server_info(self.to_string()).log(),
            // It stays a warning for `check config`, because the broker starts.
            Level::Warn if self.text.starts_with("AMQ222007") => {
                catalogue::configuration::DEFAULT_CREDENTIALS.log(self)
            }
            Level::Warn => catalogue::configuration::CONFIGURATION_WARNING.log(self),
        }
    }

    pub fn is_warning(&self) -> bool {
        self.level == Level::Warn
    }

    pub fn level_name(&self) -> &'static str {
        match self.level {
            Level::Info => "info",
            Level::Warn => "warn",
        }
    }

    /// An error in the output of `--json`.
    pub fn json(&self) -> Value {
        json!({
            "file": self.file,
            "line": self.line,
            "column": self.column,
            "element": self.element,
            "message": self.text,
        })
    }

    /// A note in the output of `--json`.
    pub fn note_json(&self) -> Value {
        let mut object = self.json();
        object["level"] = json!(self.level_name());
        object
    }

    pub fn of_file(path: &Path, error: &FileError) -> Self {
        Self {
            file: path.display().to_string(),
            line: error.line,
            column: error.column,
            element: String::new(),
            text: error.message.clone(),
            level: Level::Info,
        }
    }

    pub fn of_file_all(path: &Path, errors: &[FileError]) -> Vec<Self> {
        let remarks = errors.iter().map(|error| Self::of_file(path, error));
        remarks.collect()
    }

    pub(crate) fn warnings(path: &Path, warnings: &[FileError]) -> Vec<Self> {
        let mut remarks = Self::of_file_all(path, warnings);
        remarks.iter_mut().for_each(|it| it.level = Level::Warn);
        remarks
    }

    pub fn of_error(error: &ConfigError) -> Self {
        let place = format!("{}: ", error.position);
        let text = error.to_string();
        Self {
            file: error.position.file.to_string(),
            line: error.position.line,
            column: error.position.column,
            element: error.element.clone(),
            text: text.strip_prefix(&place).unwrap_or(&text).to_owned(),
            level: Level::Warn,
        }
    }

    pub fn of_note(note: &Note) -> Self {
        let place = format!("{}:{}: ", note.position.file, note.position.line);
        let text = note.to_string();
        Self {
            file: note.position.file.to_string(),
            line: note.position.line,
            column: note.position.column,
            element: note.element.clone(),
            text: text.strip_prefix(&place).unwrap_or(&text).to_owned(),
            level: note.level,
        }
    }

    /// A warning at a position.
    pub(crate) fn at(position: &Position, text: String) -> Self {
        Self {
            file: position.file.to_string(),
            line: position.line,
            column: position.column,
            element: String::new(),
            text,
            level: Level::Warn,
        }
    }

    /// A warning at the first written value whose effective name begins with `prefix`, or else at `<core>`.
    pub(crate) fn on_setting(settings: &Settings, prefix: &str, text: String) -> Self {
        let written = settings.effective().iter().find_map(|it| match &it.origin {
            Origin::Written(position) if it.name.starts_with(prefix) => Some(position),
            _ => None,
        });
        Self::at(written.unwrap_or(&settings.position), text)
    }

    pub fn of_parameter(error: &BadParameter) -> Self {
        Self {
            file: error.position.file.to_string(),
            line: error.position.line,
            column: error.position.column,
            element: "acceptor".to_owned(),
            text: error.what.clone(),
            level: Level::Warn,
        }
    }

    pub fn unusable(path: &Path, user: &str) -> Self {
        Self {
            file: path.display().to_string(),
            line: 0,
            column: 0,
            element: user.to_owned(),
            text: format!(
                "the password of {user} is ENC(…) but not a one-way hash, so this user cannot log in; set it with \
                 `user reset`"
            ),
            level: Level::Warn,
        }
    }

    pub fn unreadable(path: &Path, error: &std::io::Error) -> Self {
        Self::about(path, &format!("cannot be read: {error}"))
    }

    /// A warning about a file as a whole.
    pub fn about(path: &Path, text: &str) -> Self {
        Self {
            file: path.display().to_string(),
            line: 0,
            column: 0,
            element: String::new(),
            text: text.to_owned(),
            level: Level::Warn,
        }
    }
}
