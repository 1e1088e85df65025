// SPDX-License-Identifier: Apache-2.0
//! Computes what `bin/artemis run` would pass to the broker, whichever command asks and however it was started.

use crate::failure::Failure;
use crate::launcher::{CODEC_KEY, Launcher};
use crate::profile::{self, Environment, Evaluated, Script, quoted};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const PROFILE: &str = "artemis.profile";

/// The variables of a profile that a launcher passes on, besides the instance's folders.
const PASSED: &str = "ARTEMIS_HOME ARTEMIS_DATA_DIR HAWTIO_ROLES HAWTIO_ROLE LOGGING_ARGS JAVA_ARGS ARTEMIS_CLUSTER_PROPS \
    DEBUG_ARGS JAVA_ARGS_APPEND";

/// The launcher that has started this process.
#[derive(Debug)]
struct Parent {
    directory: PathBuf,
    etc: PathBuf,
    /// Its first argument, which it has passed on.
    command: String,
}

/// How this process was started.
#[derive(Debug)]
pub struct Launch {
    /// The variables of this process.
    pub environment: Environment,
    parent: Option<Parent>,
}

impl Launch {
    pub fn of_process() -> Self {
        let folder = |name| std::env::var_os(name).filter(|it| !it.is_empty());
        let folders = folder("ARTEMIS_INSTANCE").zip(folder("ARTEMIS_INSTANCE_ETC"));
        let command = std::env::args_os().nth(1).unwrap_or_default();
        Self {
            environment: profile::process_environment(),
            parent: folders.map(|(directory, etc)| Parent {
                directory: directory.into(),
                etc: etc.into(),
                command: command.to_string_lossy().into_owned(),
            }),
        }
    }

    /// The `etc` folder, if the launcher of this very instance has started the process.
    pub fn etc_of(&self, directory: &Path) -> Option<&Path> {
        let parent = self.parent.as_ref()?;
        is_same_file(&parent.directory, directory).then_some(&parent.etc)
    }

    /// Whether that launcher has just run the broker's profile for `run`. An operator who names the two folders in the
    /// environment, without a launcher, sets no `ARTEMIS_DATA_DIR`.
    pub fn is_broker_of(&self, directory: &Path) -> bool {
        self.etc_of(directory).is_some()
            && self.parent.as_ref().is_some_and(|it| it.command == "run")
            && self.environment.contains_key("ARTEMIS_DATA_DIR")
    }

    /// The environment from which the launcher was started. The profile that it has run must be taken out again, because the
    /// broker's profile leaves a `JAVA_ARGS` that is set as it is.
    pub fn caller(&self) -> Result<Environment, Failure> {
        let mut caller = self.environment.clone();
        let Some(parent) = &self.parent else {
            return Ok(caller);
        };
        let mut clean = caller.clone();
        clean.retain(|name, _| !PASSED.split_whitespace().any(|passed| passed == name));
        let launcher = &Launcher::of(&parent.directory)?;
        let name = match launcher.broker_commands.contains(&parent.command) {
            true => PROFILE,
            false => "artemis-utility.profile",
        };
        let start = Start {
            launcher,
            directory: &parent.directory,
            is_trusted: true,
        };
        let own = start.evaluate(&parent.etc, name, &parent.command, &clean)?;
        for name in PASSED.split_whitespace() {
            if let (Some(own), Some(found)) = (own.environment.get(name), caller.get(name)) {
                match without(found, own).to_owned() {
                    rest if rest.is_empty() => caller.remove(name),
                    rest => caller.insert(name.to_owned(), rest),
                };
            }
        }
        Ok(caller)
    }
}

/// `found` without the words that a profile has put before or behind the caller's.
fn without<'a>(found: &'a str, own: &str) -> &'a str {
    let (found, own) = (found.trim(), own.trim());
    let before = found
        .strip_suffix(own)
        .filter(|it| it.is_empty() || it.ends_with(' '));
    let behind = found.strip_prefix(own).filter(|it| it.starts_with(' '));
    before.or(behind).unwrap_or(found).trim()
}

/// A start of an instance's launcher.
#[derive(Clone, Copy, Debug)]
pub struct Start<'a> {
    pub launcher: &'a Launcher,
    pub directory: &'a Path,
    /// See [`Script::is_trusted`].
    pub is_trusted: bool,
}

impl Start<'_> {
    /// The `etc` folder that the launcher names.
    pub fn etc(&self, caller: &Environment) -> Result<Option<PathBuf>, Failure> {
        let script = Script {
            launcher: &self.launcher.path,
            shell: &self.launcher.shell,
            before: &self.launcher.before,
            profile: None,
            after: "export ARTEMIS_INSTANCE_ETC",
            command: "run",
            is_trusted: self.is_trusted,
        };
        let mut after = script.evaluate(&self.environment(caller))?.environment;
        let etc = after.remove("ARTEMIS_INSTANCE_ETC");
        Ok(etc.filter(|it| !it.is_empty()).map(PathBuf::from))
    }

    /// The broker's environment.
    pub fn broker(&self, etc: &Path, caller: &Environment) -> Result<Evaluated, Failure> {
        self.evaluate(etc, PROFILE, "run", caller)
    }

    fn evaluate(
        &self,
        etc: &Path,
        profile: &str,
        command: &str,
        caller: &Environment,
    ) -> Result<Evaluated, Failure> {
        let launcher = self.launcher;
        let chosen = caller.get("ARTEMIS_PROFILE").filter(|it| !it.is_empty());
        let profile = etc.join(chosen.map_or(profile, String::as_str));
        if let (Some(_), Err(error)) = (chosen, profile.metadata()) {
            return Err(Failure::io("read ARTEMIS_PROFILE", &profile, &error));
        }
        let etc = quoted(&etc.to_string_lossy());
        let mut after = format!("{}\nexport ARTEMIS_INSTANCE_ETC {PASSED}\n", launcher.after);
        if !launcher.properties.is_empty() {
            after += &properties_line(launcher);
        }
        if launcher.passes_key {
            after += &format!("\nexport {CODEC_KEY}");
        }
        let script = Script {
            launcher: &launcher.path,
            shell: &launcher.shell,
            before: &format!("{}\nARTEMIS_INSTANCE_ETC={etc}", launcher.before),
            profile: Some(&profile),
            after: &after,
            command,
            is_trusted: self.is_trusted,
        };
        script.evaluate(&self.environment(caller))
    }

    fn environment(&self, caller: &Environment) -> Environment {
        let mut environment = caller.clone();
        let directory = self.directory.to_string_lossy().into_owned();
        environment.insert("ARTEMIS_INSTANCE".to_owned(), directory);
        environment.remove("ARTEMIS_INSTANCE_ETC");
        environment
    }
}

/// The line of a profile that has the effect of the `-D` words on the launcher's `java` command.
pub fn properties_line(launcher: &Launcher) -> String {
    let words = launcher.properties.join(" ");
    format!("JAVA_ARGS_APPEND=\"{words} $JAVA_ARGS_APPEND\"")
}

/// Whether both paths exist and lead to one file.
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_of_a_profile_are_taken_from_a_value() {
        for (found, own, caller) in [
            ("-Da=1", "-Da=1", ""),
            ("-Db=2 -Da=1", " -Da=1", "-Db=2"),
            ("-Da=1 -Db=2", "-Da=1 ", "-Db=2"),
            ("-Da=12", "-Da=1", "-Da=12"),
            ("-Db=2", "", "-Db=2"),
        ] {
            assert_eq!(without(found, own), caller);
        }
    }
}
