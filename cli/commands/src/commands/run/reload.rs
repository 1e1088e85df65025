// SPDX-License-Identifier: Apache-2.0
//! The files of an instance whose broker runs, read again when they change (manual, chapters Configuration Reload and Logging).

use super::drift::FileSurvey;
use super::log;
use crate::instance::Instance;
use hind_acceptors::acceptor::{binding, tls};
use hind_acceptors::auth::login_modules::Open;
use hind_acceptors::logging::catalogue::configuration::{
    INVALID_FILE, LOG_RELOAD_FAILED, RELOAD_FAILED, RESTART_NEEDED,
};
use hind_acceptors::logging::line::Line;
use hind_acceptors::options::{AcceptorOptions, News, Watch};
use hind_acceptors::startup::assembly;
use hind_config::broker::acceptors::Acceptor;
use hind_config::broker::connection_routers::ConnectionRouter;
use hind_config::{EMPTY_PASSWORD, Loaded, Settings};
use hind_instance::broker_properties;
use hind_instance::configuration::{self, Files, Remark};
use hind_model::json::Json;
use hind_model::security::rates::RateSettings;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The settings and acceptors currently in force.
#[derive(Debug)]
pub struct LiveConfiguration {
    settings: Mutex<Settings>,
    acceptors: Mutex<Vec<AcceptorOptions>>,
}

impl LiveConfiguration {
    pub fn new(settings: Settings, acceptors: Vec<AcceptorOptions>) -> Self {
        Self {
            settings: Mutex::new(settings),
            acceptors: Mutex::new(acceptors),
        }
    }

    pub fn settings(&self) -> Settings {
        locked(&self.settings).clone()
    }

    pub fn connection_routers(&self) -> Vec<ConnectionRouter> {
        locked(&self.settings).connection_routers.clone()
    }

    pub fn rate_limits(&self) -> RateSettings {
        locked(&self.settings).rates.clone()
    }

    pub fn is_login_throttle_strict(&self) -> bool {
        locked(&self.settings).is_login_throttle_strict
    }

    pub fn acceptors(&self) -> Vec<AcceptorOptions> {
        locked(&self.acceptors).clone()
    }
}

pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// broker.xml and what it includes.
#[derive(Debug)]
pub struct BrokerFiles {
    pub instance: Instance,
    pub broker_xml: PathBuf,
    pub files: Mutex<Files>,
    /// The checksums and errors of the broker properties among them.
    pub status: Mutex<Vec<(String, Json)>>,
    /// The variables that stood for a password and had no value at the start.
    pub empty_passwords: Vec<String>,
    pub survey: Arc<FileSurvey>,
    pub live: Arc<LiveConfiguration>,
    pub period: Duration,
}

impl Watch for BrokerFiles {
    fn period(&self) -> Duration {
        self.period
    }

    fn look(&self) -> Option<News> {
        let have_changed = locked(&self.files).have_changed();
        have_changed.then(|| self.reload().ok()).flatten()
    }
}

impl BrokerFiles {
    /// Reads the files again, and logs their warnings and errors.
    pub fn reload(&self) -> Result<News, Vec<Remark>> {
        let (mut files, mut notes) = (Files::default(), Vec::new());
        let loaded = configuration::broker_of(
            Some(&self.instance),
            &self.broker_xml,
            &mut files,
            &mut notes,
        );
        log_warnings(&notes);
        let news = loaded.as_ref().map_err(Clone::clone).and_then(|loaded| {
            self.check_passwords(&notes)
                .and_then(|()| self.take(loaded))
        });
        let errors = news.as_ref().err().map_or(&[][..], Vec::as_slice);
        self.survey
            .note_reload(&files, loaded.as_ref().ok(), errors, &self.live.settings());
        if news.is_err() {
            RELOAD_FAILED.log("Change detected in broker configuration file, but reload failed");
            log_errors(errors);
        }
        *locked(&self.status) = broker_properties::status(&files, &notes, errors);
        *locked(&self.files) = files;
        news
    }

    /// A running broker cannot be given a new variable, and an empty password would stop what works.
    fn check_passwords(&self, notes: &[Remark]) -> Result<(), Vec<Remark>> {
        let new = empty_passwords(notes).filter(|it| !self.empty_passwords.contains(&it.element));
        let errors = Vec::from_iter(new.map(|note| Remark {
            text: format!(
                "${{{}}} has no value, so the reload is refused; set the variable and restart the broker",
                note.element
            ),
            ..note.clone()
        }));
        errors.is_empty().then_some(()).ok_or(errors)
    }

    /// It holds no lock of [`LiveConfiguration`] while it reads files. Only calls of the same queue change that.
    fn take(&self, loaded: &Loaded) -> Result<News, Vec<Remark>> {
        let settings = self.live.settings();
        let reload = settings.reload(&loaded.settings, assembly::is_alone(&settings));
        let gone = missing(&settings.acceptors, &reload.settings.acceptors);
        let new = missing(&reload.settings.acceptors, &settings.acceptors);
        let come = self.new_acceptors(&new, &reload.settings)?;
        if !reload.waiting.is_empty() {
            let text = format!(
                "{}: changes to {} cannot be reloaded and take effect only after a restart",
                self.broker_xml.display(),
                reload.waiting.join(", ")
            );
            RESTART_NEEDED.log(text);
        }
        let mut acceptors = self.live.acceptors();
        acceptors.retain(|acceptor| !gone.contains(&acceptor.name));
        // The files of keys may have changed with those of the broker.
        let keys = acceptors
            .iter()
            .filter_map(|it| Some((it, it.tls.as_ref()?)));
        keys.for_each(|(acceptor, keys)| tls::refresh_in_time(&acceptor.name, keys));
        // The supervisor, which binds them, would wait instead.
        come.iter().for_each(binding::await_lookups);
        acceptors.extend(come.iter().cloned());
        let input = assembly::configuration_input(&reload.settings);
        *locked(&self.live.settings) = reload.settings;
        *locked(&self.live.acceptors) = acceptors;
        Ok(News { input, gone, come })
    }

    /// The acceptors of these names, which are not there yet, or not as they are written now.
    fn new_acceptors(
        &self,
        names: &[String],
        settings: &Settings,
    ) -> Result<Vec<AcceptorOptions>, Vec<Remark>> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let folder = self.broker_xml.parent().unwrap_or(Path::new("."));
        let instance = &self.instance.directory;
        let options = assembly::secured(settings, instance, Arc::new(Open), folder)
            .map_err(|errors| errors.iter().map(Remark::of_parameter).collect::<Vec<_>>())?;
        let mut acceptors = options.acceptors;
        acceptors.retain(|acceptor| names.contains(&acceptor.name));
        if settings.security.enabled {
            acceptors
                .iter_mut()
                .for_each(|acceptor| self.share_authenticators(acceptor));
        }
        Ok(acceptors)
    }

    /// Gives a new acceptor the authenticators that other acceptors use for the same security domains.
    fn share_authenticators(&self, acceptor: &mut AcceptorOptions) {
        let mut known = self.live.acceptors();
        let mut unread = None;
        for domain in acceptor.domains() {
            let mut known = known.iter_mut().flat_map(AcceptorOptions::domains);
            match known.find(|it| it.name == domain.name) {
                Some(known) => domain.desk.clone_from(&known.desk),
                None => unread = Some(domain.name.clone()),
            }
        }
        if let Some(name) = unread {
            acceptor.closed_reason = Some(format!(
                "its security domain {name} is not loaded; restart the broker to load it"
            ));
        }
    }
}

/// The warnings about variables without a value that stand for a password.
pub fn empty_passwords(notes: &[Remark]) -> impl Iterator<Item = &Remark> {
    notes.iter().filter(|it| it.text.ends_with(EMPTY_PASSWORD))
}

/// The names of those that do not stand among the others as they are written.
fn missing(these: &[Acceptor], others: &[Acceptor]) -> Vec<String> {
    let is_missing = |it: &&Acceptor| !others.iter().any(|other| other.is_alike(it));
    let missing = these.iter().filter(is_missing);
    missing.map(|it| it.name.clone()).collect()
}

/// Watches log4j2.properties.
#[derive(Debug)]
pub struct LogFiles {
    pub instance: Instance,
    pub json: bool,
    pub survey: Arc<FileSurvey>,
    pub files: Mutex<Files>,
    pub live: Arc<LiveConfiguration>,
    pub period: Duration,
}

impl Watch for LogFiles {
    fn period(&self) -> Duration {
        self.period
    }

    fn look(&self) -> Option<News> {
        let mut notes = Vec::new();
        let settings = read_if_changed(&self.files, |files| {
            configuration::log_settings(&self.instance, files, &mut notes)
        })?;
        log_warnings(&notes);
        let settings = match settings {
            Ok(settings) => settings,
            Err(problems) => {
                log_errors(&problems);
                self.survey.note_log_errors(&problems);
                return None;
            }
        };
        if let Err(failure) = log::change(&self.instance, &settings, self.json) {
            let path = self.instance.etc.join("log4j2.properties");
            self.survey
                .note_log_errors(&[Remark::about(&path, &failure.to_string())]);
            LOG_RELOAD_FAILED.log(failure);
            return None;
        }
        self.survey.note_log_errors(&[]);
        Line::server_info("log4j2.properties has changed and was reloaded".to_owned()).log();
        let audit = settings.audit();
        let mut live = locked(&self.live.settings);
        let is_other = live.audit != audit;
        live.audit = audit;
        is_other.then(|| assembly::configuration_input(&live).into())
    }
}

/// Reads files again if one of them has changed.
fn read_if_changed<T>(files: &Mutex<Files>, read: impl FnOnce(&mut Files) -> T) -> Option<T> {
    let mut files = locked(files);
    files.have_changed().then(|| {
        let mut anew = Files::default();
        let found = read(&mut anew);
        *files = anew;
        found
    })
}

fn log_warnings(notes: &[Remark]) {
    let warnings = notes.iter().filter(|note| note.is_warning());
    warnings.for_each(Remark::log);
}

fn log_errors(problems: &[Remark]) {
    for problem in problems {
        INVALID_FILE.log(problem);
    }
}
