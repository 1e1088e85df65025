// SPDX-License-Identifier: Apache-2.0
//! A broker instance: its directory and the locations of its files.

use crate::configuration::Remark;
use crate::definitions::Definitions;
use crate::failure::Failure;
use crate::launch::{Launch, Start, is_same_file};
use crate::launcher::Launcher;
use crate::profile::{self, Evaluated};
use crate::variables;
use hind_config::security::bootstrap::Bootstrap;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The system property that names the file of the login modules.
const LOGIN_CONFIG: &str = "java.security.auth.login.config";

/// An instance as `bin/artemis run` presents it to the broker. Its folders are absolute.
#[derive(Clone, Debug)]
pub struct Instance {
    pub directory: PathBuf,
    pub etc: PathBuf,
    /// What the instance's profile defines for its configuration files.
    pub definitions: Definitions,
    /// Warnings about the launcher and the profile.
    pub notes: Vec<Remark>,
}

/// The instance that the launcher or the operator named in the environment.
pub fn from_environment() -> Option<PathBuf> {
    std::env::var_os("ARTEMIS_INSTANCE")
        .filter(|text| !text.is_empty())
        .map(PathBuf::from)
}

impl Instance {
    /// Evaluates the launcher's settings and the broker's profile, unless the launcher has done so for `run`.
    ///
    /// # Errors
    /// There is no such folder, or its scripts cannot be evaluated.
    pub fn at(directory: &Path) -> Result<Self, Failure> {
        let directory = std::path::absolute(directory)
            .map_err(|error| Failure::io("find", directory, &error))?;
        if !directory.is_dir() {
            return Err(Failure::new(format!(
                "There is no instance at {}",
                directory.display()
            )));
        }
        let launch = Launch::of_process();
        let launched = launch.etc_of(&directory);
        if let Some(etc) = launched.filter(|_| launch.is_broker_of(&directory)) {
            return Ok(Self::launched(&directory, etc, &launch));
        }
        let caller = launch.caller()?;
        let start = Start {
            launcher: &Launcher::of(&directory)?,
            directory: &directory,
            is_trusted: launched.is_some(),
        };
        let etc = match launched {
            Some(etc) => etc.to_owned(),
            None => own_etc(&directory, start.etc(&caller)?),
        };
        let mut evaluated = start.broker(&etc, &caller)?;
        let (directory, etc, copy) = folders(&directory, etc, &mut evaluated);
        let mut instance = Self::new(directory, etc, evaluated);
        instance.notes.extend(copy);
        instance.check_launcher(start.launcher)?;
        instance.warn_of_lost(&Definitions::of(launch.environment));
        Ok(instance)
    }

    /// An instance whose broker gets this environment.
    pub fn new(directory: PathBuf, etc: PathBuf, evaluated: Evaluated) -> Self {
        let mut instance = Self {
            directory,
            etc,
            definitions: Definitions::of(evaluated.environment),
            notes: Vec::new(),
        };
        if let Some(printed) = evaluated.printed.filter(|it| !it.is_empty()) {
            instance.warn(&format!(
                "printed an error, so a value may be missing: {printed}"
            ));
        }
        let (named, used) = (
            instance.definitions.get(LOGIN_CONFIG),
            instance.login_config(),
        );
        if named.is_some_and(|it| !is_same_file(&instance.login_config_at(it), &used)) {
            instance.warn(&format!(
                "-D{LOGIN_CONFIG} has no effect in JAVA_ARGS, as in Artemis, so {} applies; move it to JAVA_ARGS_APPEND",
                used.display()
            ));
        }
        instance
    }

    /// The instance whose launcher has put the profile's outcome in the environment.
    fn launched(directory: &Path, etc: &Path, launch: &Launch) -> Self {
        const ROLE: &str = "HAWTIO_ROLE";
        let mut environment = launch.environment.clone();
        // The launchers of Hind before 0.3.0 do not export the variable of Artemis's older profiles.
        let profile = profile::read(&etc.join("artemis.profile")).ok().flatten();
        let is_older =
            String::from_utf8_lossy(&profile.unwrap_or_default()).contains("HAWTIO_ROLE=");
        if is_older && !environment.keys().any(|name| name.starts_with(ROLE)) {
            let start = Start {
                launcher: &Launcher::stock(directory),
                directory,
                is_trusted: true,
            };
            // Without a role, the web server warns.
            let again = start.broker(etc, &environment).ok();
            environment.extend(again.and_then(|mut it| it.environment.remove_entry(ROLE)));
        }
        let printed = None;
        Self::new(
            directory.into(),
            etc.into(),
            Evaluated {
                environment,
                printed,
            },
        )
    }

    fn check_launcher(&self, launcher: &Launcher) -> Result<(), Failure> {
        match self
            .used(launcher.unread.iter().map(String::as_str))
            .first()
        {
            Some(name) => Err(Failure::new(format!(
                "{}: the value of -D{name} cannot be evaluated, and the configuration uses it. Move it to JAVA_ARGS in {}",
                launcher.path.display(),
                self.profile().display()
            ))),
            None => Ok(()),
        }
    }

    fn warn_of_lost(&mut self, process: &Definitions) {
        for name in self.used(self.definitions.lacking(process)) {
            self.warn(&format!(
                "{name} is ignored: the utility profile or the environment defines it, but the broker's profile does not \
                 pass it on. If the broker needs it, define it here"
            ));
        }
    }

    fn warn(&mut self, text: &str) {
        self.notes.push(Remark::about(&self.profile(), text));
    }

    /// Those of `names` that select configuration, or that a file in `etc` has as a variable.
    pub fn used<'a>(&self, names: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
        let mut names = names.peekable();
        if names.peek().is_none() {
            return BTreeSet::new();
        }
        let files = self.etc.read_dir().into_iter().flatten().flatten();
        let is_read = |it: &PathBuf| {
            it.extension().is_some_and(|it| it == "xml") || it.ends_with("broker.properties")
        };
        let files = files.map(|it| it.path()).filter(is_read);
        let texts = files.filter_map(|path| profile::read(&path).ok()?);
        let text: String = texts
            .map(|it| hind_config::encoding::decode_xml(&it).text)
            .collect();
        let is_used = |name: &&str| {
            ["broker.properties", LOGIN_CONFIG].contains(name)
                || name.starts_with("brokerconfig.")
                || ['}', ':']
                    .iter()
                    .any(|end| text.contains(&format!("${{{name}{end}")))
        };
        names.filter(is_used).map(str::to_owned).collect()
    }

    pub fn profile(&self) -> PathBuf {
        self.etc.join("artemis.profile")
    }

    /// The file of the login modules. Their files of users and roles are relative to its folder.
    pub fn login_config(&self) -> PathBuf {
        match self.definitions.overriding(LOGIN_CONFIG) {
            Some(named) => self.login_config_at(named),
            None => self.etc.join("login.config"),
        }
    }

    /// The JVM also takes `==` and a `file:` URL.
    fn login_config_at(&self, named: &str) -> PathBuf {
        let named = named.trim_start_matches('=');
        match named.strip_prefix("file:") {
            Some(url) => {
                self.resolve(&percent_encoding::percent_decode_str(url).decode_utf8_lossy())
            }
            None => self.resolve(named),
        }
    }

    /// The folder of [`Self::login_config`].
    pub fn login_folder(&self) -> PathBuf {
        let mut folder = self.login_config();
        folder.pop();
        folder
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

/// The `etc` folder for the one that the launcher names. The launcher of a copied or moved instance still names the old one.
fn own_etc(directory: &Path, named: Option<PathBuf>) -> PathBuf {
    let usual = directory.join("etc");
    let Some(named) = named.map(|it| directory.join(it)) else {
        return usual;
    };
    let other = named.ancestors().find(|it| is_instance(it));
    let inside = other.and_then(|other| named.strip_prefix(other).ok());
    let copied = inside.map(|inside| directory.join(inside));
    match copied.filter(|it| it.is_dir()) {
        Some(copied) => copied,
        None if is_same_file(&named, &usual) || (!named.exists() && usual.exists()) => usual,
        None => named,
    }
}

/// The instance's directory and `etc` folder after the profile, which may name others. A copied or moved instance keeps its
/// own, so that no command changes the original; a copy gets a warning.
fn folders(
    directory: &Path,
    etc: PathBuf,
    evaluated: &mut Evaluated,
) -> (PathBuf, PathBuf, Option<Remark>) {
    let environment = &mut evaluated.environment;
    let folder = |name: &str| environment.get(name).map(|it| directory.join(it));
    let named = folder("ARTEMIS_INSTANCE").filter(|it| !is_same_file(it, directory));
    let Some(old) = named.clone().filter(|it| is_instance(it) || !it.exists()) else {
        let etc = folder("ARTEMIS_INSTANCE_ETC").unwrap_or(etc);
        return (named.unwrap_or_else(|| directory.to_owned()), etc, None);
    };
    for name in ["ARTEMIS_INSTANCE", "ARTEMIS_DATA_DIR"] {
        if let Some(value) = environment.get_mut(name)
            && let Ok(inside) = Path::new(value).strip_prefix(&old)
        {
            let own: PathBuf = directory.join(inside).components().collect();
            *value = own.to_string_lossy().into_owned();
        }
    }
    let text = format!(
        "ARTEMIS_INSTANCE is {}, so bin/artemis would run that instance, while this command uses {}. If this one is a \
         copy, correct the paths in bin/artemis, the profiles and bootstrap.xml",
        old.display(),
        directory.display()
    );
    let note = old
        .exists()
        .then(|| Remark::about(&etc.join("artemis.profile"), &text));
    (directory.to_owned(), etc, note)
}

fn is_instance(directory: &Path) -> bool {
    directory.join("bin/artemis").exists()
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
