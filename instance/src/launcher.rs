// SPDX-License-Identifier: Apache-2.0
//! Reads an instance's `bin/artemis`, of Artemis or of Hind, for the settings in it. The script as a whole is never run.

use crate::failure::Failure;
use crate::profile;
use hind_config::properties_file::PropertiesFile;
use regex::Regex;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The first words of the commands in the launchers of Artemis 2.19 to 2.56 and of Hind. An assignment counts up to its `=`.
const STOCK_COMMANDS: &str = "if then else elif fi while done case esac cd echo exit mv [ ;; CYGWIN*) Darwin*) run *) \
    ARTEMIS_HOME= ARTEMIS_INSTANCE= ARTEMIS_INSTANCE_ETC= ARTEMIS_LOGGING_CONF= ARTEMIS_LOG_MANAGER= ARTEMIS_PROFILE= \
    CLASSPATH= HAWTIO_ROLE= HAWTIO_ROLES= JAVACMD= JAVA_HOME= LOG_MANAGER= OSTYPE= PRG= SHELL_HISTORY_ARG= WILDFLY_COMMON= \
    cygwin= darwin= dirname_prg= link= ls= progname= saveddir= hind= script= target=";

/// The system properties that Artemis's launchers define, and for which Hind needs no definition.
const STOCK_PROPERTIES: &str = "artemis.home artemis.instance artemis.instance.etc data.dir hawtio.role hawtio.roles \
    java.io.tmpdir java.library.path java.util.logging.manager logging.configuration";

/// Stock options that an operator may have given another value. Quotes are left out.
const STOCK_OPTIONS: [&str; 2] = [
    "-Djava.security.auth.login.config=$ARTEMIS_INSTANCE_ETC/login.config",
    "-Dartemis.default.sensitive.string.codec.key=$ARTEMIS_DEFAULT_SENSITIVE_STRING_CODEC_KEY",
];

/// Artemis 2.19's launcher passes it on even if the profile does not export it.
pub const CODEC_KEY: &str = "ARTEMIS_DEFAULT_SENSITIVE_STRING_CODEC_KEY";

/// The beginning of a command that reads a file, or that assigns or exports the captured variable.
const SETTING: &str =
    r"(?:^|[;&|)] *|then +|else +)(?:(?:\.|source) |export +([A-Za-z0-9_]+)|([A-Za-z0-9_]+)=)";

/// The settings of a launcher.
#[derive(Clone, Debug)]
pub struct Launcher {
    pub path: PathBuf,
    /// The interpreter and its options.
    pub shell: Vec<String>,
    /// The commands before the profile that set variables: `ARTEMIS_INSTANCE_ETC`, and those that an operator added.
    pub before: String,
    /// The same behind the profile.
    pub after: String,
    /// The `-D` words that an operator added to the JVM's command line, as they may stand between double quotes.
    pub properties: Vec<String>,
    /// The names of such words that cannot stand there.
    pub unread: Vec<String>,
    /// All other additions, by line number.
    pub edits: Vec<(u32, String)>,
    /// The commands for which it reads the broker's profile, and not `artemis-utility.profile`.
    pub broker_commands: Vec<String>,
    /// It passes [`CODEC_KEY`] on.
    pub passes_key: bool,
}

impl Launcher {
    /// A launcher without settings.
    pub fn stock(directory: &Path) -> Self {
        Self {
            path: directory.join("bin/artemis"),
            shell: vec!["/bin/sh".to_owned()],
            before: String::new(),
            after: String::new(),
            properties: Vec::new(),
            unread: Vec::new(),
            edits: Vec::new(),
            broker_commands: vec!["run".to_owned()],
            passes_key: false,
        }
    }

    /// That of the instance. One that is missing, or a link to a program, has no settings.
    pub fn of(directory: &Path) -> Result<Self, Failure> {
        let launcher = Self::stock(directory);
        let bytes = match profile::read(&launcher.path) {
            Ok(bytes) => bytes.unwrap_or_default(),
            Err(error) if error.kind() == ErrorKind::FileTooLarge => Vec::new(),
            Err(error) => return Err(Failure::io("read", &launcher.path, &error)),
        };
        Ok(launcher.with(&PropertiesFile::decode(&bytes)))
    }

    fn with(mut self, text: &str) -> Self {
        let interpreter = text.lines().next().and_then(|line| line.strip_prefix("#!"));
        if let Some(words) = interpreter.filter(|it| it.trim_end().ends_with("sh")) {
            self.shell = words.split_whitespace().map(str::to_owned).collect();
        }
        self.passes_key = text.contains(CODEC_KEY);
        let lines = (1..).zip(text.lines().map(str::trim));
        let lines: Vec<_> = lines.filter(|(_, line)| !line.starts_with('#')).collect();
        let mut is_in_exec = false;
        for &(number, line) in &lines {
            if let Some((commands, _)) = line.split_once(") ARTEMIS_PROFILE='artemis.profile'") {
                self.broker_commands = commands.split(" | ").map(str::to_owned).collect();
            } else if is_in_exec || line.starts_with("exec ") {
                is_in_exec = line.ends_with('\\');
                self.take_options(number, line);
            } else if !is_stock(line) && !line.contains("ARTEMIS_INSTANCE_ETC=") {
                self.edits.push((number, line.to_owned()));
            }
        }
        self.take_settings(lines.iter().map(|(_, line)| *line));
        self
    }

    /// Keeps each top-level command that sets a variable, unless it also starts the program.
    fn take_settings<'a>(&mut self, lines: impl Iterator<Item = &'a str>) {
        let setting = Regex::new(SETTING).expect("the pattern is valid");
        let sets = |line: &str| {
            setting.captures_iter(line).any(|found| {
                let name = found.get(1).or(found.get(2)).map(|name| name.as_str());
                name.is_none_or(|it| it == "ARTEMIS_INSTANCE_ETC" || !is_stock(&format!("{it}=")))
            })
        };
        let (mut command, mut depth, mut is_behind) = (String::new(), 0, false);
        for line in lines {
            command = command + line + "\n";
            depth += nesting(line);
            if depth > 0 || line.ends_with('\\') {
                continue;
            }
            let starts_program = command.contains("exec ") || command.contains("\"$@\"");
            if command.lines().any(reads_profile) {
                is_behind = true;
            } else if command.lines().any(sets) && !starts_program {
                match is_behind {
                    true => self.after += &command,
                    false => self.before += &command,
                }
            }
            (command, depth) = (String::new(), 0);
        }
    }

    fn take_options(&mut self, number: u32, line: &str) {
        for word in line.split_whitespace() {
            let plain = word.replace('"', "");
            if plain.starts_with("-javaagent:") {
                self.edits.push((number, word.to_owned()));
            }
            let Some(property) = plain.strip_prefix("-D") else {
                continue;
            };
            let name = property.split('=').next().unwrap_or_default();
            let is_stock = STOCK_PROPERTIES.split(' ').any(|stock| stock == name);
            if is_stock || STOCK_OPTIONS.contains(&plain.as_str()) {
                continue;
            }
            // A value with spaces or further quoting would change its meaning in a list of words.
            let is_whole = word.matches('"').count() % 2 == 0;
            if is_whole && !plain.contains(['\'', '\\', '`', '(']) {
                self.properties.push(plain);
            } else {
                self.unread.push(name.to_owned());
                self.edits.push((number, line.to_owned()));
            }
        }
    }
}

fn is_stock(line: &str) -> bool {
    let word = line.split_whitespace().next().unwrap_or("if");
    let word = word.find('=').map_or(word, |at| &word[..=at]);
    STOCK_COMMANDS.split(' ').any(|stock| stock == word)
        || line == "export OSTYPE"
        || reads_profile(line)
}

fn reads_profile(line: &str) -> bool {
    (line.starts_with(". ") || line.starts_with("source "))
        && (line.contains("/artemis.profile") || line.contains("ARTEMIS_PROFILE"))
}

/// The compound commands that a line opens, less those that it closes.
fn nesting(line: &str) -> i32 {
    let change = |command: &str| match command.split_whitespace().next() {
        Some("if" | "case" | "for" | "while" | "until") => 1,
        Some("fi" | "esac" | "done" | "}") => -1,
        _ => i32::from(command.contains("() {")),
    };
    line.split(';').map(change).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_commands_that_set_variables_are_kept() {
        let text = r#"#!/usr/bin/env bash
if [ -z "$ARTEMIS_INSTANCE" ] ; then
  PRG="$0"
fi
ARTEMIS_INSTANCE_ETC='/e'
if [ -f /site ]; then
  . /site
fi
[ "$(id -u)" != 0 ] || HOME=/h exec setpriv "$0" "$@"
. "$ARTEMIS_INSTANCE_ETC/${ARTEMIS_PROFILE}"
case "`uname`" in
  CYGWIN*) cygwin=true
    export OSTYPE
    ;;
esac
[ -f x ] && export A=1
mv $ARTEMIS_OOME_DUMP $ARTEMIS_OOME_DUMP.bkp
exec "$JAVACMD" -Da="$A" -Db="c d" \
    -Ddata.dir="$ARTEMIS_DATA_DIR" "$@"
"#;
        let launcher = Launcher::stock(Path::new("/i")).with(text);
        assert_eq!(launcher.shell, ["/usr/bin/env", "bash"]);
        assert_eq!(
            launcher.before,
            "ARTEMIS_INSTANCE_ETC='/e'\nif [ -f /site ]; then\n. /site\nfi\n"
        );
        assert_eq!(launcher.after, "[ -f x ] && export A=1\n");
        assert_eq!(launcher.properties, ["-Da=$A"]);
        assert_eq!(launcher.unread, ["b"]);
    }
}
