// SPDX-License-Identifier: Apache-2.0
//! Decides which files an upgrade writes. The profile is only appended to, so that all its settings keep their effect.

use super::changes::Change;
use super::{Arguments, logging, outages};
use crate::failure::Failure;
use crate::instance::{Instance, launcher};
use crate::template::shell;
use hind_config::properties_file::PropertiesFile;
use hind_instance::configuration::Remark;
use hind_instance::definitions::Definitions;
use hind_instance::launch::{Launch, Start, is_same_file, properties_line};
use hind_instance::launcher::{CODEC_KEY, Launcher};
use hind_instance::profile::Environment;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The CRC-32 of `bin/artemis-service` as it is written by Artemis from 2.19 and from 2.50, by Hind up to 0.4.0, and by Hind 0.5.0.
const STOCK_SERVICES: [u32; 4] = [0xaaa5_2771, 0x5c55_fd45, 0x0278_b51c, 0x7ee2_704d];

const UTILITY_PROFILE: &str = "# Written by `upgrade`: the other commands use the broker's profile, as they did before.\n\
    . \"$ARTEMIS_INSTANCE_ETC/artemis.profile\"\n";

/// An upgrade that has not been carried out.
#[derive(Debug)]
pub struct Plan {
    /// The instance with the definitions of [`Self::profile`].
    pub instance: Instance,
    /// The text of `artemis.profile` after the upgrade.
    pub profile: String,
    /// In the order of writing. The launcher is last: until then the instance runs Artemis.
    pub changes: Vec<Change>,
    /// What cannot be carried over.
    pub notes: Vec<Remark>,
    /// What prevents the upgrade.
    pub errors: Vec<Remark>,
    /// Whether the profile could be evaluated. If not, the instance has no definitions.
    pub is_evaluated: bool,
    /// Whether that took a shell.
    pub has_commands: bool,
}

impl Plan {
    /// `directory` is canonical.
    pub fn new(arguments: &Arguments, directory: &Path) -> Result<Self, Failure> {
        if !directory.join("bin/artemis").exists() {
            return Err(Failure::new(format!(
                "{} is not a broker instance: it has no bin/artemis",
                directory.display()
            )));
        }
        let launch = Launch::of_process();
        let (old, caller) = (Launcher::of(directory)?, launch.caller()?);
        let start = Start {
            launcher: &old,
            directory,
            is_trusted: launch.etc_of(directory).is_some(),
        };
        let mut plan = Self {
            instance: Instance {
                directory: directory.to_owned(),
                etc: etc_folder(arguments, start, &caller)?,
                definitions: Definitions::default(),
                notes: Vec::new(),
            },
            profile: String::new(),
            changes: Vec::new(),
            notes: Vec::new(),
            errors: Vec::new(),
            is_evaluated: true,
            has_commands: false,
        };
        plan.profiles(arguments, start, &caller)?;
        plan.logging()?;
        plan.service()?;
        plan.launcher(&old)?;
        Ok(plan)
    }

    fn profiles(
        &mut self,
        arguments: &Arguments,
        start: Start<'_>,
        caller: &Environment,
    ) -> Result<(), Failure> {
        let (path, old) = (self.instance.profile(), start.launcher);
        let profile = fs::read(&path).map_err(|error| Failure::io("read", &path, &error))?;
        self.define(start, caller);
        let mut lines = Vec::new();
        if let Some(given) = arguments
            .installation
            .clone()
            .or_else(|| self.replacing_installation())
        {
            let path =
                std::path::absolute(&given).map_err(|it| Failure::io("find", &given, &it))?;
            lines.push(format!("ARTEMIS_HOME={}", shell(&path.to_string_lossy())));
        }
        if !old.properties.is_empty() {
            lines.push(properties_line(old));
        }
        if old.passes_key && self.instance.definitions.variable(CODEC_KEY).is_some() {
            lines.push(format!("export {CODEC_KEY}"));
        }
        let length = profile.len();
        let added = |profile: &[u8]| String::from_utf8_lossy(&profile[length..]).into_owned();
        let mut profile = appended(profile, &lines, &arguments.java_options);
        self.define_upgraded(start, caller, added(&profile));
        let words = outages::definitions(&self.instance, &old.path, &mut self.notes);
        if self.errors.is_empty() && !words.is_empty() {
            profile = appended(profile, &[], &words);
            self.define_upgraded(start, caller, added(&profile));
        }
        self.profile = PropertiesFile::decode(&profile);
        self.write(path, "etc", profile)?;

        let path = self.instance.etc.join("artemis-utility.profile");
        let mut utility = read(&path)?.unwrap_or_else(|| UTILITY_PROFILE.into());
        if utility.starts_with(UTILITY_PROFILE.as_bytes()) {
            lines.clear();
        }
        utility = appended(utility, &lines, &arguments.java_utility_options);
        self.write(path, "etc", utility)
    }

    /// This program's home, if the profile names that of another Hind, which the launcher would go on running.
    fn replacing_installation(&self) -> Option<PathBuf> {
        let program = |home: &Path| fs::canonicalize(home.join("bin/hind")).ok();
        let old = program(Path::new(
            self.instance.definitions.variable("ARTEMIS_HOME")?,
        ))?;
        let home = crate::instance::installation_directory();
        (program(&home) != Some(old)).then_some(home)
    }

    /// Gives the instance the definitions that this start gives it.
    fn define(&mut self, start: Start<'_>, caller: &Environment) {
        let etc = self.instance.etc.clone();
        match start.broker(&etc, caller) {
            Ok(evaluated) => {
                self.has_commands = evaluated.printed.is_some();
                self.instance = Instance::new(start.directory.into(), etc, evaluated);
            }
            Err(failure) => {
                self.is_evaluated = false;
                let text = failure.to_string();
                let path = self.instance.profile();
                let own = text.strip_prefix(&format!("{}: ", path.display()));
                self.errors.push(Remark::about(&path, own.unwrap_or(&text)));
            }
        }
    }

    /// Gives the instance the definitions of the new launcher, with the lines `added` to the profile. A definition that only
    /// the old launcher has could select other data.
    fn define_upgraded(&mut self, old: Start<'_>, caller: &Environment, added: String) {
        if !self.is_evaluated {
            return;
        }
        let before = self.instance.definitions.clone();
        let launcher = &Launcher {
            after: added,
            ..Launcher::stock(old.directory)
        };
        self.define(Start { launcher, ..old }, caller);
        let definitions = &self.instance.definitions;
        let unread = old.launcher.unread.iter().map(String::as_str);
        let unread = unread.filter(|name| definitions.get(name).is_none());
        for name in self
            .instance
            .used(definitions.lacking(&before).chain(unread))
        {
            let text = format!(
                "defines {name}, which the configuration uses and the new launcher would lack; define it in {}",
                self.instance.profile().display()
            );
            self.errors.push(Remark::about(&launcher.path, &text));
        }
    }

    /// Before 2.27 Artemis has `logging.properties`. That file stays, for the way back.
    fn logging(&mut self) -> Result<(), Failure> {
        let old = self.instance.etc.join("logging.properties");
        let new = self.instance.etc.join("log4j2.properties");
        match read(&old)? {
            Some(bytes) if !new.exists() => {
                let text = PropertiesFile::decode(&bytes);
                let text = logging::translate(&self.instance, &old, &text, &mut self.notes);
                self.write(new, "etc", text.into())
            }
            _ => Ok(()),
        }
    }

    /// An edited script stays: it may name the broker's user, and it starts the broker through `bin/artemis` anyway.
    fn service(&mut self) -> Result<(), Failure> {
        let path = self.instance.directory.join("bin/artemis-service");
        let is_edited = read(&path)?.is_some_and(|old| {
            let mut crc = flate2::Crc::new();
            crc.update(&old);
            !STOCK_SERVICES.contains(&crc.sum()) && old != launcher::SERVICE.as_bytes()
        });
        if is_edited {
            let text =
                "has been edited and stays as it is; it starts Hind if it calls `bin/artemis run`";
            self.notes.push(Remark::about(&path, text));
            return Ok(());
        }
        self.write(path, "bin", launcher::SERVICE.into())
    }

    fn launcher(&mut self, old: &Launcher) -> Result<(), Failure> {
        let Instance { directory, etc, .. } = &self.instance;
        let path = directory.join("bin/artemis");
        let own = launcher::text("etc")?;
        // An earlier version exports fewer variables.
        let is_own = |edit: &str| {
            own.lines().any(|own| {
                own.trim() == edit
                    || (edit.starts_with("export ARTEMIS_HOME ") && own.starts_with(edit))
            })
        };
        let edits = old.edits.iter().filter(|(_, edit)| !is_own(edit));
        self.notes.extend(edits.map(|(line, edit)| {
            let text = format!(
                "`{edit}` is not carried over; if Hind needs it, add it to {}",
                etc.join("artemis.profile").display()
            );
            Remark {
                line: *line,
                column: 1,
                ..Remark::about(&path, &text)
            }
        }));
        let etc = etc.strip_prefix(directory).unwrap_or(etc);
        let text = launcher::text(&etc.to_string_lossy())?;
        self.write(path, "bin", text.into())
    }

    /// Plans the file, unless it has this content already.
    fn write(
        &mut self,
        path: PathBuf,
        folder: &'static str,
        content: Vec<u8>,
    ) -> Result<(), Failure> {
        let old = read(&path)?;
        if old.as_ref() == Some(&content) {
            return Ok(());
        }
        let model = match (&old, folder) {
            (Some(_), _) => path.clone(),
            (None, "bin") => path.with_file_name("artemis"),
            (None, _) => self.instance.profile(),
        };
        self.changes.push(Change {
            path,
            content,
            replaces: old.is_some(),
            model,
            folder,
        });
        Ok(())
    }
}

fn etc_folder(
    arguments: &Arguments,
    start: Start<'_>,
    caller: &Environment,
) -> Result<PathBuf, Failure> {
    let directory = start.directory;
    let named = match &arguments.etc {
        Some(etc) => Some(etc.clone()),
        None => start.etc(caller)?,
    };
    let etc = directory.join(named.unwrap_or_else(|| "etc".into()));
    if !etc.is_dir() {
        return Err(Failure::new(format!(
            "The configuration folder {} does not exist; name the right one with --etc",
            etc.display()
        )));
    }
    let usual = directory.join("etc");
    Ok(if is_same_file(&etc, &usual) {
        usual
    } else {
        etc
    })
}

/// The profile with those of the lines that it lacks, and with a line that adds `words` to `JAVA_ARGS`.
fn appended(mut profile: Vec<u8>, lines: &[String], words: &[String]) -> Vec<u8> {
    let words = shell(&words.join(" "));
    let options = (words != "''").then(|| format!("JAVA_ARGS=\"$JAVA_ARGS \"{words}"));
    let text = PropertiesFile::decode(&profile);
    for line in lines.iter().chain(&options) {
        if !text.lines().any(|known| known == line) {
            profile.extend(format!("\n# Added by `upgrade`.\n{line}\n").bytes());
        }
    }
    profile
}

/// `None` if the file does not exist.
fn read(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::io("read", path, &error)),
    }
}
