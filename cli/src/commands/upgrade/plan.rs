// SPDX-License-Identifier: Apache-2.0
//! Decides which files an upgrade writes. The profile is only appended to, so that all its settings keep their effect.

use super::changes::Change;
use super::old_launcher::OldLauncher;
use super::running::is_same_file;
use super::{Arguments, logging};
use crate::failure::Failure;
use crate::instance::{Instance, launcher};
use crate::template::shell;
use hind_config::properties_file::PropertiesFile;
use hind_instance::configuration::Remark;
use hind_instance::profile::Definitions;
use hind_instance::profile::assignments::{self, UNKNOWN};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The CRC-32 of `bin/artemis-service` as Artemis writes it: from 2.19, and from 2.50.
const STOCK_SERVICES: [u32; 2] = [0xaaa5_2771, 0x5c55_fd45];

/// Artemis 2.19's launcher passes it on even if the profile does not export it.
const CODEC_KEY: &str = "ARTEMIS_DEFAULT_SENSITIVE_STRING_CODEC_KEY";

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
}

impl Plan {
    /// `directory` is canonical.
    pub fn new(arguments: &Arguments, directory: PathBuf) -> Result<Self, Failure> {
        let path = directory.join("bin/artemis");
        let text = read(&path)?.ok_or_else(|| {
            Failure::new(format!(
                "{} is not a broker instance: it has no bin/artemis",
                directory.display()
            ))
        })?;
        let text = PropertiesFile::decode(&text);
        let old = OldLauncher::read(&text, &launcher::text("etc")?, &directory);
        let etc = etc_folder(arguments, &old, &directory)?;
        let mut plan = Self {
            instance: Instance {
                directory,
                etc,
                definitions: Definitions::default(),
            },
            profile: String::new(),
            changes: Vec::new(),
            notes: Vec::new(),
        };
        plan.profiles(arguments, &old, text.contains(CODEC_KEY))?;
        plan.logging()?;
        plan.service()?;
        plan.launcher(&old)?;
        Ok(plan)
    }

    /// A variable's value after the profile has run, with [`UNKNOWN`] for what only a shell can compute.
    pub fn variable(&self, name: &str) -> Option<String> {
        let environment = |name: &str| match name {
            "ARTEMIS_INSTANCE" => Some(self.instance.directory.to_string_lossy().into_owned()),
            "ARTEMIS_INSTANCE_ETC" => Some(self.instance.etc.to_string_lossy().into_owned()),
            _ => std::env::var(name).ok(),
        };
        let profile = assignments::read(&self.profile, &environment);
        profile.get(name).map(str::to_owned)
    }

    /// As [`Self::variable`]; `None` if only a shell can compute it.
    pub fn known_variable(&self, name: &str) -> Option<String> {
        self.variable(name).filter(|it| !it.contains(UNKNOWN))
    }

    pub fn profile_path(&self) -> PathBuf {
        self.instance.etc.join("artemis.profile")
    }

    fn profiles(
        &mut self,
        arguments: &Arguments,
        old: &OldLauncher,
        passes_key: bool,
    ) -> Result<(), Failure> {
        let path = self.profile_path();
        let profile = fs::read(&path).map_err(|error| Failure::io("read", &path, &error))?;
        self.profile = PropertiesFile::decode(&profile);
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
            let words = old.properties.join(" ");
            lines.push(format!("JAVA_ARGS_APPEND=\"{words} $JAVA_ARGS_APPEND\""));
        }
        if passes_key && self.variable(CODEC_KEY).is_some() {
            lines.push(format!("export {CODEC_KEY}"));
        }
        let profile = appended(profile, &lines, &arguments.java_options);
        self.profile = PropertiesFile::decode(&profile);
        self.define();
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
        let old = program(Path::new(&self.known_variable("ARTEMIS_HOME")?))?;
        let home = crate::instance::installation_directory();
        (program(&home) != Some(old)).then_some(home)
    }

    /// Gives the instance the definitions that the new launcher will give it.
    fn define(&mut self) {
        let mut definitions = Definitions::from_text(&self.instance.etc, &self.profile);
        for (name, variable) in [
            ("data.dir", "ARTEMIS_DATA_DIR"),
            ("artemis.home", "ARTEMIS_HOME"),
        ] {
            if let Some(value) = self.known_variable(variable) {
                definitions.define_if_absent(name, &value);
            }
        }
        self.instance.definitions = definitions;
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

    fn launcher(&mut self, old: &OldLauncher) -> Result<(), Failure> {
        let Instance { directory, etc, .. } = &self.instance;
        let path = directory.join("bin/artemis");
        self.notes.extend(old.edits.iter().map(|(line, edit)| {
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
            (None, _) => self.profile_path(),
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
    old: &OldLauncher,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let named = arguments.etc.as_deref();
    let named = named.or(old.etc.as_deref().map(Path::new));
    let etc = directory.join(named.unwrap_or(Path::new("etc")));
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
