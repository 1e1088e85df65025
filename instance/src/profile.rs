// SPDX-License-Identifier: Apache-2.0
//! Evaluates a profile as a launcher does, for the environment that the launcher gives to the program.

mod account;
mod plain;
mod shell;

use crate::failure::Failure;
use account::Account;
use hind_config::properties_file::PropertiesFile;
use plain::Stop;
use shell::Shell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// The variables of a process.
pub type Environment = BTreeMap<String, String>;

/// The largest profile or launcher.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The variables of this process.
pub fn process_environment() -> Environment {
    let all = std::env::vars_os();
    all.map(|(name, value)| (text_of(name.as_bytes()), text_of(value.as_bytes())))
        .collect()
}

/// UTF-8, or else ISO-8859-1.
fn text_of(bytes: &[u8]) -> String {
    let latin = |_| bytes.iter().copied().map(char::from).collect();
    str::from_utf8(bytes).map_or_else(latin, str::to_owned)
}

/// `text` as one word of a script.
pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// A profile, and the lines of the launcher around it.
#[derive(Clone, Copy, Debug)]
pub struct Script<'a> {
    pub launcher: &'a Path,
    /// The launcher's interpreter and its options.
    pub shell: &'a [String],
    pub before: &'a str,
    /// A missing file counts as empty.
    pub profile: Option<&'a Path>,
    pub after: &'a str,
    /// The launcher's first argument.
    pub command: &'a str,
    /// The current user has started this launcher, and thereby agreed to run the instance's scripts.
    pub is_trusted: bool,
}

/// The outcome of a [`Script`].
#[derive(Debug)]
pub struct Evaluated {
    pub environment: Environment,
    /// The end of its error output; `None` if no shell has run it.
    pub printed: Option<String>,
}

impl Script<'_> {
    /// Starts a shell only if the script does more than assign variables.
    ///
    /// # Errors
    /// A file cannot be read, no shell may or can run the script, or the script fails or exceeds a limit.
    pub fn evaluate(&self, environment: &Environment) -> Result<Evaluated, Failure> {
        let path = self.profile.unwrap_or(self.launcher);
        self.try_evaluate(environment).map_err(|reason| {
            Failure::new(format!(
                "{}: cannot be evaluated, so the broker's configuration and data folders are unknown: {reason}",
                path.display()
            ))
        })
    }

    fn try_evaluate(&self, environment: &Environment) -> Result<Evaluated, String> {
        let bytes = self.profile.map(read).transpose();
        let bytes = bytes.map_err(|error| error.to_string())?.flatten();
        let bytes = bytes.unwrap_or_default();
        let text = PropertiesFile::decode(&bytes);
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let around = |profile: &str| format!("{}\n{profile}\n\n{}", self.before, self.after);
        match plain::evaluate(&around(&text), environment, self.command) {
            Ok(environment) => Ok(Evaluated {
                environment,
                printed: None,
            }),
            Err(Stop::TooLarge) => Err(format!("a value exceeds {} bytes", plain::VALUE_BYTES_MAX)),
            // The shell names the file and line of an error, but cannot read other encodings or line ends.
            Err(Stop::NeedsShell) => match self.profile {
                Some(path) if !text.is_empty() && text == text_of(&bytes) => {
                    let source = format!(". {}", quoted(&path.to_string_lossy()));
                    self.run(&around(&source), environment)
                }
                _ => self.run(&around(&text), environment),
            },
        }
    }

    fn run(&self, script: &str, environment: &Environment) -> Result<Evaluated, String> {
        let current = nix::unistd::geteuid().as_raw();
        let files: Vec<&Path> = self.profile.into_iter().chain([self.launcher]).collect();
        let account = Account::other_than(current, &files);
        if let Some(owner) = account
            .as_ref()
            .filter(|_| current != 0 && !self.is_trusted)
        {
            return Err(format!(
                "it runs commands, and {} belongs to uid {}. Repeat the command as that user, or through {}",
                owner.path.display(),
                owner.uid,
                self.launcher.display()
            ));
        }
        if let Some(link) = files
            .iter()
            .find(|it| account.is_some() && account::leads_to_secret(it))
        {
            return Err(format!(
                "{} is a link to a file that the link's owner may not read",
                link.display()
            ));
        }
        let shell = Shell {
            words: self.shell,
            // In the launcher's folder, but no program: a profile that starts `$0` again must not start a broker.
            name: &self.launcher.with_extension("profile"),
            command: self.command,
            account: account.as_ref().filter(|_| current == 0),
            time_max: shell::TIME_MAX,
        };
        match (shell.run(script, environment)?, shell.account) {
            // A launcher that root starts would get another value.
            ((_, printed), Some(owner)) if printed.contains("Permission denied") => Err(format!(
                "root runs it as uid {}, who can change {}, and that user lacks a permission: {printed}",
                owner.uid,
                owner.path.display()
            )),
            ((environment, printed), _) => Ok(Evaluated {
                environment,
                printed: Some(printed),
            }),
        }
    }
}

/// The content of a script; `None` if it does not exist.
///
/// # Errors
/// It is unreadable, too large or no regular file.
pub fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match path.metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Ok(metadata) if !metadata.is_file() => {
            return Err(io::Error::other("it is no regular file"));
        }
        _ => {}
    }
    let mut bytes = Vec::new();
    File::open(path)?
        .take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        let text = format!("it is larger than {FILE_BYTES_MAX} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
    }
    Ok(Some(bytes))
}
