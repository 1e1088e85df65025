// SPDX-License-Identifier: Apache-2.0
//! Reads the `bin/artemis` that an upgrade replaces, for the settings in it. Nothing in it is executed.

use hind_instance::profile::assignments::{self, UNKNOWN};
use std::path::Path;

/// The first words of the commands in the launchers of Artemis 2.19 to 2.56 and of Hind. An assignment counts up to its `=`.
const STOCK_COMMANDS: &str = "if then else elif fi while done case esac cd echo exit mv [ ;; CYGWIN*) Darwin*) run *) \
    ARTEMIS_HOME= ARTEMIS_INSTANCE= ARTEMIS_INSTANCE_ETC= ARTEMIS_LOGGING_CONF= ARTEMIS_LOG_MANAGER= ARTEMIS_PROFILE= \
    CLASSPATH= HAWTIO_ROLE= HAWTIO_ROLES= JAVACMD= JAVA_HOME= LOG_MANAGER= OSTYPE= PRG= SHELL_HISTORY_ARG= WILDFLY_COMMON= \
    cygwin= darwin= dirname_prg= link= ls= progname= saveddir= hind=";

/// The system properties that Artemis's launchers define, and for which Hind needs no definition.
const STOCK_PROPERTIES: &str = "artemis.home artemis.instance artemis.instance.etc data.dir hawtio.role hawtio.roles \
    java.io.tmpdir java.library.path java.util.logging.manager logging.configuration";

/// Stock options that an operator may have given another value. Quotes are left out.
const STOCK_OPTIONS: [&str; 2] = [
    "-Djava.security.auth.login.config=$ARTEMIS_INSTANCE_ETC/login.config",
    "-Dartemis.default.sensitive.string.codec.key=$ARTEMIS_DEFAULT_SENSITIVE_STRING_CODEC_KEY",
];

/// The settings of a launcher.
#[derive(Debug, Default)]
pub struct OldLauncher {
    /// `ARTEMIS_INSTANCE_ETC`, if it can be told without a shell.
    pub etc: Option<String>,
    /// The `-D` words that an operator added to the JVM's command line, as they may stand between double quotes.
    pub properties: Vec<String>,
    /// Other additions, by line number.
    pub edits: Vec<(u32, String)>,
}

impl OldLauncher {
    /// `own` is a launcher of Hind, whose lines are no edits.
    pub fn read(text: &str, own: &str, directory: &Path) -> Self {
        let mut launcher = Self::default();
        let mut is_in_exec = false;
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if line.starts_with('#') {
                continue;
            }
            if line.contains("ARTEMIS_INSTANCE_ETC=") {
                launcher.etc = etc(line, directory);
            } else if is_in_exec || line.starts_with("exec ") {
                is_in_exec = line.ends_with('\\');
                launcher.take_options(number, line);
            } else if !is_stock(line) && !own.lines().any(|own| own.trim() == line) {
                launcher.edits.push((number, line.to_owned()));
            }
        }
        launcher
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
                self.edits.push((number, line.to_owned()));
            }
        }
    }
}

fn etc(line: &str, directory: &Path) -> Option<String> {
    let environment = |name: &str| match name {
        "ARTEMIS_INSTANCE" => Some(directory.to_string_lossy().into_owned()),
        _ => std::env::var(name).ok(),
    };
    let assigned = assignments::read(line, &environment);
    let etc = assigned.get("ARTEMIS_INSTANCE_ETC");
    etc.filter(|etc| !etc.is_empty() && !etc.contains(UNKNOWN))
        .map(str::to_owned)
}

fn is_stock(line: &str) -> bool {
    let word = line.split_whitespace().next().unwrap_or("if");
    let word = word.find('=').map_or(word, |at| &word[..=at]);
    STOCK_COMMANDS.split(' ').any(|stock| stock == word)
        || line == "export OSTYPE"
        || line.starts_with(". \"$ARTEMIS_INSTANCE_ETC/")
}
