// SPDX-License-Identifier: Apache-2.0
//! Loads a broker's configuration, and adapts it to a process that the broker does not own.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use hind_acceptors::auth::login_modules::Open;
use hind_acceptors::options::BrokerOptions;
use hind_acceptors::startup::assembly;
use hind_config::Settings;
use hind_config::broker::core::CriticalAnalyzerPolicy;
use hind_config::encoding::decode_xml;
use hind_instance::configuration::{Configuration, Overrides, Remark};
use hind_instance::definitions::Definitions;
use hind_instance::guests;
use hind_instance::instance::Instance;
use hind_instance::options::broker_options;
use hind_instance::profile::process_environment;
use hind_instance::variables::variable;

use crate::Error;

/// The name of the given text in errors.
const BROKER_XML: &str = "broker.xml";

/// A valid configuration, with its key stores and login modules opened. Pass it to [`Broker::start`](crate::Broker::start).
pub struct Config {
    pub(crate) settings: Settings,
    pub(crate) options: BrokerOptions,
    pub(crate) notes: Vec<Remark>,
}

impl Config {
    /// Loads an instance that `hind create` or `artemis create` has made, as `hind run` does: with its users, key stores,
    /// broker properties and the variables of its profile. A profile that does more than assign variables runs in a shell.
    ///
    /// ```no_run
    /// let broker = hind::Broker::start(hind::Config::from_instance("/var/lib/hind")?)?;
    /// for (acceptor, address) in broker.addresses()?.iter() {
    ///     println!("{acceptor} listens on {address}");
    /// }
    /// broker.wait()?;
    /// # Ok::<(), hind::Error>(())
    /// ```
    ///
    /// # Errors
    /// [`Config`](crate::ErrorKind::Config): a file is invalid or unreadable, the profile cannot be evaluated, or there is no acceptor.
    pub fn from_instance(folder: impl AsRef<Path>) -> Result<Self, Error> {
        let instance = Instance::at(folder.as_ref()).map_err(Error::config)?;
        let mut notes = Vec::new();
        let configuration = Configuration::examine(&instance, Overrides::default(), &mut notes)
            .map_err(|errors| invalid(&errors))?;
        let options = broker_options(&instance, &configuration).map_err(Error::config)?;
        Self::embedded(configuration.loaded.settings, options, notes)
    }

    /// Loads the text of a `broker.xml`.
    ///
    /// Relative paths are resolved against `folder`, so by default the journal is in `folder/data`. The start creates missing
    /// data directories. The text must disable security, because it cannot name users; for logins, use
    /// [`Config::from_instance`].
    ///
    /// # Errors
    /// [`Config`](crate::ErrorKind::Config): the text is invalid, enables security, or has no acceptor.
    ///
    /// ```
    /// let xml = r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
    ///     <journal-file-size>large</journal-file-size>
    /// </core></configuration>"#;
    /// let error = hind::Config::from_xml(xml, "unused").unwrap_err();
    /// assert_eq!(error.kind(), hind::ErrorKind::Config);
    /// assert!(error.to_string().starts_with("broker.xml:2:"));
    /// ```
    pub fn from_xml(xml: &str, folder: impl AsRef<Path>) -> Result<Self, Error> {
        let folder = folder.as_ref();
        let folder = std::path::absolute(folder)
            .map_err(|error| Error::config(format!("Cannot use the folder {folder:?}: {error}")))?;
        let instance = Instance {
            directory: folder.clone(),
            etc: folder.clone(),
            definitions: Definitions::of(process_environment()),
            notes: Vec::new(),
        };
        let mut read = |name: &str| match name {
            BROKER_XML => Ok(xml.to_owned()),
            _ => std::fs::read(folder.join(name))
                .map(|bytes| decode_xml(&bytes).text)
                .map_err(|error| error.to_string()),
        };
        // Includes are sought in `user.dir` first.
        let variable = |name: &str| match name {
            "user.dir" => variable(&instance, "artemis.instance"),
            _ => variable(&instance, name),
        };
        let loaded = hind_config::load(BROKER_XML, &mut read, &variable);
        let loaded = loaded.map_err(|errors| invalid(&errors))?;
        if loaded.settings.security.enabled {
            return Err(Error::config(format!(
                "{BROKER_XML}: security is enabled, but a text names no users. Add \
                 <security-enabled>false</security-enabled>, or load an instance with Config::from_instance."
            )));
        }
        let options = assembly::secured(&loaded.settings, &folder, Arc::new(Open), &folder);
        let mut options = options.map_err(|errors| invalid(&errors))?;
        options
            .start_lines
            .extend(guests::warning(&loaded.settings, None));
        let notes = loaded.notes.iter().map(Remark::of_note).collect();
        Self::embedded(loaded.settings, options, notes)
    }

    fn embedded(
        settings: Settings,
        mut options: BrokerOptions,
        notes: Vec<Remark>,
    ) -> Result<Self, Error> {
        if (options.acceptors.iter()).all(|it| it.closed_reason.is_some()) {
            return Err(Error::config(format!(
                "{}: no acceptor would open, and there is no in-process transport. Add one such as \
                 <acceptor name=\"all\">tcp://127.0.0.1:0</acceptor>.",
                settings.position
            )));
        }
        options.signals = false;
        options.marker_directory = None;
        // It changes the allocator of the whole process.
        options.frugal = false;
        // The other policies exit the process.
        if let Some(analyzer) = &mut options.critical_analyzer {
            analyzer.policy = CriticalAnalyzerPolicy::Log;
        }
        Ok(Self {
            settings,
            options,
            notes,
        })
    }
}

/// Leaves out the settings, which hold passwords.
impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Config");
        fields.field("name", &self.settings.name);
        fields.finish_non_exhaustive()
    }
}

fn invalid(errors: &[impl fmt::Display]) -> Error {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    Error::config(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_act_on_the_whole_process_are_switched_off() {
        let xml = r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
            <security-enabled>false</security-enabled>
            <global-max-size>1M</global-max-size>
            <critical-analyzer-policy>HALT</critical-analyzer-policy>
            <acceptors><acceptor name="all">tcp://127.0.0.1:0</acceptor></acceptors>
        </core></configuration>"#;
        let options = Config::from_xml(xml, "unused").expect("valid").options;
        let policy = options.critical_analyzer.map(|it| it.policy);
        assert_eq!(policy, Some(CriticalAnalyzerPolicy::Log));
        assert!(!options.signals && !options.frugal);
    }
}
