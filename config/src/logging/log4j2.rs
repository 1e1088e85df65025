// SPDX-License-Identifier: Apache-2.0
//! `log4j2.properties`: the levels of loggers and their appenders, as far as Hind supports them.

#[doc(hidden)]
pub mod date_format;
mod file_pattern;
#[doc(hidden)]
pub mod layout;
mod lookups;
mod rollover;

use crate::file_error::FileError;
use crate::nearest::nearest;
use crate::properties_file::{Entry, PropertiesFile};
use crate::security::login_grammar::hint;
pub use file_pattern::{FilePattern, Part, Unit};
use hind_model::settings::Audit;
use rollover::Unread;
pub use rollover::{Numbering, Rollover, Trigger};
use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

/// Log levels, quietest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Off,
    Fatal,
    Error,
    Warn,
    Info,
    Debug,
    Trace,
    All,
}

impl Level {
    const NAMES: [(&'static str, Self); 8] = [
        ("OFF", Self::Off),
        ("FATAL", Self::Fatal),
        ("ERROR", Self::Error),
        ("WARN", Self::Warn),
        ("INFO", Self::Info),
        ("DEBUG", Self::Debug),
        ("TRACE", Self::Trace),
        ("ALL", Self::All),
    ];
}

impl FromStr for Level {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::NAMES
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(text.trim()));
        found.map(|(_, level)| *level).ok_or_else(|| {
            let known = Self::NAMES.map(|(name, _)| name);
            let meant = nearest(text, known)
                .map(|word| format!("; did you mean {word}?"))
                .unwrap_or_default();
            format!(
                "'{text}' is not a log level: one of {} is expected{meant}",
                known.join(", ")
            )
        })
    }
}

/// A parsed `log4j2.properties`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogSettings {
    /// The logger whose name is empty.
    pub root: Logger,
    /// Ordered by name; the longest name that is a dotted prefix of a logger's own decides.
    pub loggers: Vec<Logger>,
    /// Appenders of known kinds, by the name that loggers refer to.
    pub appenders: Vec<Appender>,
    /// How often the file is looked at for changes; `None` is never.
    pub monitor_interval: Option<Duration>,
    /// Keys without effect here, for the log.
    pub notes: Vec<FileError>,
}

/// A logger's level and appenders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Logger {
    pub name: String,
    /// `None` takes the level of the next shorter name.
    pub level: Option<Level>,
    /// Names of appenders.
    pub appenders: Vec<String>,
    /// Whether its lines go to the appenders of shorter names too.
    pub additive: bool,
}

/// A destination of log lines, with its layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Appender {
    pub name: String,
    pub target: Target,
    /// Pattern layout, in Log4j's conversion words.
    pub pattern: String,
    /// How its file is archived; `None` for the console.
    pub rollover: Option<Rollover>,
}

/// The output of an [`Appender`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    Stdout,
    Stderr,
    File {
        path: String,
        /// `filePattern` as written; [`Appender::rollover`] has its meaning.
        rolled: Option<String>,
    },
}

/// The words that Log4j's keys begin with.
const TOP_LEVEL: [&str; 20] = [
    "advertiser",
    "appender",
    "appenders",
    "customLevel",
    "dest",
    "filter",
    "filters",
    "logger",
    "loggers",
    "monitorInterval",
    "name",
    "packages",
    "property",
    "rootLogger",
    "script",
    "scripts",
    "shutdownHook",
    "shutdownTimeout",
    "status",
    "verbose",
];

/// The layout of an appender that writes none, as Log4j's own.
const DEFAULT_PATTERN: &str = "%m%n";

/// In lower case.
const JSON_LAYOUTS: [&str; 5] = [
    "jsonlayout",
    "jsontemplatelayout",
    "ecslayout",
    "gelflayout",
    "logstashlayout",
];

impl LogSettings {
    /// The effective level of a logger.
    pub fn level_of(&self, logger: &str) -> Level {
        let is_prefix = |name: &str| {
            logger
                .strip_prefix(name)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        self.loggers
            .iter()
            .filter(|known| known.level.is_some() && is_prefix(&known.name))
            .max_by_key(|known| known.name.len())
            .and_then(|known| known.level)
            .or(self.root.level)
            .unwrap_or(Level::Error)
    }

    /// The enabled audit loggers. They log at INFO.
    pub fn audit(&self) -> Audit {
        let is_enabled = |logger| {
            let name = format!("org.apache.activemq.audit.{logger}");
            self.level_of(&name) >= Level::Info
        };
        Audit {
            base: is_enabled("base"),
            resource: is_enabled("resource"),
            message: is_enabled("message"),
        }
    }

    /// Reads the text. `${sys:name}`, `${env:name}` and `${name}` are looked up by `variable`, which is given the text
    /// between the braces, after the file's own `property.name` keys; `:-` introduces a default.
    ///
    /// # Errors
    /// What Log4j does not start on either: a logger without a name, an invalid `monitorInterval`.
    pub fn parse(
        text: &str,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, Vec<FileError>> {
        let mut warnings = Vec::new();
        let mut settings = Self::examine(text, variable, &mut warnings)?;
        settings.notes.append(&mut warnings);
        settings.notes.sort_by_key(|note| note.line);
        Ok(settings)
    }

    /// Like [`Self::parse`], but appends the mistakes that Log4j tolerates to `warnings` instead of [`Self::notes`].
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn examine(
        text: &str,
        variable: &dyn Fn(&str) -> Option<String>,
        warnings: &mut Vec<FileError>,
    ) -> Result<Self, Vec<FileError>> {
        let file = PropertiesFile::parse(text)?;
        let mut reader = Reader {
            file: &file,
            variable,
            errors: Vec::new(),
            warnings,
            notes: Vec::new(),
        };
        let mut groups = Groups::default();
        let mut monitor_interval = None;
        for entry in file.entries() {
            let value = reader.expand(entry);
            match entry.key.split_once('.').unwrap_or((entry.key, "")) {
                ("rootLogger", rest) => groups.root.push(Setting {
                    path: rest,
                    value,
                    line: entry.line,
                }),
                ("logger", rest) => push(&mut groups.loggers, rest, value, entry.line),
                ("appender", rest) => push(&mut groups.appenders, rest, value, entry.line),
                ("property", _) | ("status" | "name", "") => {}
                ("monitorInterval", "") => match value.trim().parse::<u64>() {
                    Ok(seconds) => {
                        monitor_interval = (seconds > 0).then(|| Duration::from_secs(seconds))
                    }
                    Err(_) => reader.fault(
                        entry.line,
                        format!("monitorInterval: '{value}' is not a number of seconds"),
                    ),
                },
                (word, _) if !TOP_LEVEL.contains(&word) => {
                    let meant = hint(word, TOP_LEVEL);
                    reader.warn(
                        entry.line,
                        format!("unknown key {} is ignored{meant}", entry.key),
                    );
                }
                _ => reader.no_effect(entry.key, entry.line),
            }
        }
        let mut root = reader
            .logger("rootLogger", &groups.root)
            .unwrap_or_else(|| reader.no_logger());
        let loggers = groups
            .loggers
            .iter()
            .filter_map(|(id, group)| reader.logger(&format!("logger.{id}"), group));
        let mut loggers: Vec<Logger> = loggers.collect();
        loggers.sort_by(|a, b| a.name.cmp(&b.name));
        let appenders: Vec<Appender> = groups
            .appenders
            .iter()
            .filter_map(|(id, group)| reader.appender(id, group))
            .collect();
        for logger in loggers.iter_mut().chain([&mut root]) {
            reader.drop_undefined_appenders(&groups, logger);
        }
        reader.warnings.sort_by_key(|warning| warning.line);
        reader.notes.sort_by_key(|note| note.line);
        if reader.errors.is_empty() {
            Ok(Self {
                root,
                loggers,
                appenders,
                monitor_interval,
                notes: reader.notes,
            })
        } else {
            reader.errors.sort_by_key(|error| error.line);
            Err(reader.errors)
        }
    }
}

/// The keys of a file by what they configure.
#[derive(Default)]
struct Groups<'a> {
    root: Vec<Setting<'a>>,
    loggers: BTreeMap<&'a str, Vec<Setting<'a>>>,
    appenders: BTreeMap<&'a str, Vec<Setting<'a>>>,
}

/// `logger.ID.path = value`
struct Setting<'a> {
    path: &'a str,
    value: String,
    line: u32,
}

fn push<'a>(
    groups: &mut BTreeMap<&'a str, Vec<Setting<'a>>>,
    rest: &'a str,
    value: String,
    line: u32,
) {
    let (id, path) = rest.split_once('.').unwrap_or((rest, ""));
    groups
        .entry(id)
        .or_default()
        .push(Setting { path, value, line });
}

struct Reader<'a> {
    file: &'a PropertiesFile,
    variable: &'a dyn Fn(&str) -> Option<String>,
    errors: Vec<FileError>,
    warnings: &'a mut Vec<FileError>,
    notes: Vec<FileError>,
}

impl Reader<'_> {
    fn logger(&mut self, id: &str, group: &[Setting<'_>]) -> Option<Logger> {
        if group.is_empty() {
            return None;
        }
        let mut logger = self.no_logger();
        for Setting { path, value, line } in group {
            match *path {
                // `logger.ID = LEVEL, appender…`
                "" => {
                    let mut parts = value.split(',').map(str::trim);
                    let level = parts.next().unwrap_or_default();
                    if !level.is_empty() {
                        logger.level = self.level(id, level, *line);
                    }
                    logger.appenders.extend(parts.map(str::to_owned));
                }
                "name" => logger.name.clone_from(value),
                "level" => logger.level = self.level(&format!("{id}.level"), value, *line),
                "additivity" => logger.additive = !value.trim().eq_ignore_ascii_case("false"),
                "type" => {}
                path if path.starts_with("appenderRef.") && path.ends_with(".ref") => {
                    logger.appenders.push(value.trim().to_owned());
                }
                path => self.no_effect(&format!("{id}.{path}"), *line),
            }
        }
        if id != "rootLogger" && logger.name.is_empty() {
            self.fault(
                group[0].line,
                format!("{id} has no name: {id}.name is expected"),
            );
            return None;
        }
        Some(logger)
    }

    fn no_logger(&self) -> Logger {
        Logger {
            name: String::new(),
            level: None,
            appenders: Vec::new(),
            additive: true,
        }
    }

    fn level(&mut self, key: &str, value: &str, line: u32) -> Option<Level> {
        // Log4j takes ERROR for the root logger, which would hide this warning.
        let (default, consequence) = match key.starts_with("rootLogger") {
            true => (Some(Level::Info), "INFO applies"),
            false => (None, "the parent's level applies"),
        };
        let warn = |problem| {
            self.warn(
                line,
                format!("{key} is ignored and {consequence}: {problem}"),
            )
        };
        value.parse().map_err(warn).ok().or(default)
    }

    fn appender(&mut self, id: &str, group: &[Setting<'_>]) -> Option<Appender> {
        let get = |path: &str| {
            group
                .iter()
                .rfind(|setting| setting.path == path)
                .map(|setting| setting.value.trim())
        };
        let line = group.first().map_or(0, |setting| setting.line);
        let target = match get("type").map(str::to_lowercase).as_deref() {
            Some("console")
                if get("target")
                    .is_some_and(|target| target.eq_ignore_ascii_case("SYSTEM_ERR")) =>
            {
                Target::Stderr
            }
            Some("console") => Target::Stdout,
            Some(
                kind @ ("file" | "rollingfile" | "rollingrandomaccessfile" | "randomaccessfile"),
            ) => {
                let Some(path) = get("fileName").filter(|path| !path.is_empty()) else {
                    self.warn(
                        line,
                        format!("appender.{id} has no fileName; it is ignored"),
                    );
                    return None;
                };
                let rolled = get("filePattern")
                    .filter(|_| kind.starts_with("rolling"))
                    .map(str::to_owned);
                Target::File {
                    path: path.to_owned(),
                    rolled,
                }
            }
            kind => {
                let kind = kind.unwrap_or("missing").to_owned();
                self.notes.push(FileError::at(
                    line,
                    1,
                    format!("appender.{id} has no effect: its type ({kind}) is not supported; use Console, File or RollingFile"),
                ));
                return None;
            }
        };
        let pattern = self.pattern(id, get("layout.type"), get("layout.pattern"), line);
        let mut unread = Unread {
            id,
            settings: group.iter().filter(|it| !is_common(it)).collect(),
            notes: Vec::new(),
        };
        let is_rolling = get("type").is_some_and(|it| it.to_lowercase().starts_with("rolling"));
        let rollover = match &target {
            Target::File { path, .. } if is_rolling => Some(unread.rollover(path)),
            Target::File { path, .. } => Some(Rollover::daily(path)),
            Target::Stdout | Target::Stderr => None,
        };
        unread.finish(self);
        Some(Appender {
            name: get("name").unwrap_or(id).to_owned(),
            target,
            pattern,
            rollover,
        })
    }

    /// The pattern of an appender's layout.
    fn pattern(
        &mut self,
        id: &str,
        kind: Option<&str>,
        pattern: Option<&str>,
        line: u32,
    ) -> String {
        let (mut pattern, mut problems) = (pattern.unwrap_or(DEFAULT_PATTERN), Vec::new());
        match kind.map(|it| (it, it.to_ascii_lowercase())) {
            Some((kind, name)) if JSON_LAYOUTS.contains(&&*name) => {
                pattern = "%json%n";
                problems.push(format!(
                    "{kind} writes Hind's JSON format, whatever its options are"
                ));
            }
            Some((kind, name)) if name != "patternlayout" => {
                problems.push(format!(
                    "{kind} has no effect; use PatternLayout or a JSON layout"
                ));
            }
            _ => {}
        }
        layout::Layout::parse(pattern, &mut problems);
        let notes = problems
            .iter()
            .map(|it| FileError::at(line, 1, format!("appender.{id}.layout: {it}")));
        self.notes.extend(notes);
        pattern.to_owned()
    }

    fn drop_undefined_appenders(&mut self, groups: &Groups<'_>, logger: &mut Logger) {
        let named = |id: &str, group: &[Setting<'_>]| {
            group
                .iter()
                .rfind(|setting| setting.path == "name")
                .map_or(id.to_owned(), |setting| setting.value.trim().to_owned())
        };
        let defined: Vec<String> = groups
            .appenders
            .iter()
            .map(|(id, group)| named(id, group))
            .collect();
        let references = groups.root.iter().chain(groups.loggers.values().flatten());
        let line_of = |name: &str| {
            let found = references
                .clone()
                .find(|setting| setting.value.contains(name));
            found.map_or(1, |setting| setting.line)
        };
        for name in logger
            .appenders
            .extract_if(.., |name| !defined.contains(name))
        {
            let meant = hint(&name, defined.iter().map(String::as_str));
            self.warn(
                line_of(&name),
                format!("appender '{name}' is not defined and receives no lines{meant}"),
            );
        }
    }

    fn expand(&mut self, entry: Entry<'_>) -> String {
        let (value, undefined) = lookups::expand(entry, self.file, self.variable);
        for name in undefined {
            self.warn(
                entry.line,
                format!(
                    "{}: '${{{name}}}' is not defined and stays as written",
                    entry.key
                ),
            );
        }
        value
    }

    fn no_effect(&mut self, key: &str, line: u32) {
        self.notes.push(FileError::at(
            line,
            1,
            format!("{key} has no effect in Hind"),
        ));
    }

    fn warn(&mut self, line: u32, message: String) {
        self.warnings.push(FileError::at(line, 1, message));
    }

    fn fault(&mut self, line: u32, message: String) {
        self.errors.push(FileError::at(line, 1, message));
    }
}

/// Whether Hind follows the setting in every kind of appender.
fn is_common(setting: &Setting<'_>) -> bool {
    match setting.path {
        "type" | "name" | "target" | "fileName" | "layout.type" | "layout.pattern" => true,
        "append" => setting.value.trim().eq_ignore_ascii_case("true"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CREATED: &str = "monitorInterval = 5\n\
        rootLogger.level = INFO\n\
        rootLogger.appenderRef.console.ref = console\n\
        rootLogger.appenderRef.log_file.ref = log_file\n\
        logger.activemq.name=org.apache.activemq\n\
        logger.activemq.level=warn\n\
        logger.server.name=org.apache.activemq.artemis.core.server\n\
        logger.server.level=DEBUG\n\
        logger.audit_base.name = org.apache.activemq.audit.base\n\
        logger.audit_base.level = OFF\n\
        logger.audit_base.appenderRef.f.ref = log_file\n\
        logger.audit_base.additivity = false\n\
        appender.console.type=Console\n\
        appender.console.name=console\n\
        appender.console.layout.type=PatternLayout\n\
        appender.console.layout.pattern=%d %-5level [%logger] %msg%n\n\
        appender.log_file.type = RollingFile\n\
        appender.log_file.name = log_file\n\
        appender.log_file.fileName = ${sys:artemis.instance}/log/artemis.log\n\
        appender.log_file.filePattern = ${sys:artemis.instance}/log/artemis.log.%d{yyyy-MM-dd}\n\
        appender.log_file.policies.type = Policies\n";

    fn read(text: &str) -> Result<LogSettings, Vec<FileError>> {
        LogSettings::parse(text, &|name| {
            (name == "sys:artemis.instance").then(|| "/i".to_owned())
        })
    }

    #[test]
    fn the_file_that_create_writes_is_read_without_a_note() {
        let settings = read(CREATED).expect("valid");
        assert_eq!(settings.notes, []);
        assert_eq!(settings.monitor_interval, Some(Duration::from_secs(5)));
        assert_eq!(settings.root.appenders, ["console", "log_file"]);
        let audit = settings
            .loggers
            .iter()
            .find(|logger| logger.name.ends_with("audit.base"))
            .expect("audit");
        assert_eq!(
            (audit.additive, audit.appenders.as_slice()),
            (false, ["log_file".to_owned()].as_slice())
        );
        let file = settings
            .appenders
            .iter()
            .find(|appender| appender.name == "log_file")
            .expect("file");
        let rolled = Some("/i/log/artemis.log.%d{yyyy-MM-dd}".to_owned());
        assert_eq!(
            file.target,
            Target::File {
                path: "/i/log/artemis.log".into(),
                rolled
            }
        );
        assert_eq!(
            settings.appenders[0].pattern,
            "%d %-5level [%logger] %msg%n"
        );
    }

    #[test]
    fn the_longest_dotted_prefix_decides_the_level() {
        let settings = read(CREATED).expect("valid");
        let rows = [
            ("org.apache.activemq.artemis.core.server", Level::Debug),
            ("org.apache.activemq.artemis.core.server.impl", Level::Debug),
            ("org.apache.activemq.artemis.core.serverless", Level::Warn),
            ("org.apache.activemq.audit.base", Level::Off),
            ("org.example", Level::Info),
        ];
        for (logger, level) in rows {
            assert_eq!(settings.level_of(logger), level, "{logger}");
        }
    }

    #[test]
    fn short_forms_properties_and_defaults_are_read() {
        let text = "property.where = /var\nrootLogger = WARN, out\nlogger.a = TRACE\nlogger.a.name = x\n\
                    appender.out.type = File\nappender.out.fileName = ${where}/${env:NAME:-fallback}.log\n";
        let settings = read(text).expect("valid");
        assert_eq!(
            (settings.root.level, settings.level_of("x.y")),
            (Some(Level::Warn), Level::Trace)
        );
        assert_eq!(
            settings.appenders[0].target,
            Target::File {
                path: "/var/fallback.log".into(),
                rolled: None
            }
        );
        assert_eq!(settings.appenders[0].pattern, "%m%n");
    }

    #[test]
    fn what_has_no_effect_is_noted_with_its_line() {
        let text = "rootLogger.level = INFO\nfilter.x.type = Y\nrootLogger.includeLocation = true\n\
                    appender.jms.type = JMS\nappender.c.type = Console\nappender.c.filter.type = Z\n";
        let notes: Vec<(u32, String)> = read(text)
            .expect("valid")
            .notes
            .into_iter()
            .map(|note| (note.line, note.message))
            .collect();
        assert_eq!(
            notes.iter().map(|note| note.0).collect::<Vec<_>>(),
            [2, 3, 4, 6],
            "{notes:?}"
        );
    }

    #[test]
    fn only_what_log4j_refuses_is_an_error_and_other_mistakes_are_warnings() {
        let text = "rootLogger.level = INFOO\nmonitorInterval = often\nlogger.a.level = INFO\n\
                    rootLogger.appenderRef.x.ref = nowhere\nappender.f.type = File\nappender.g.fileName = ${sys:nope}\n\
                    loger.b.name = b\n";
        let mut warnings = Vec::new();
        let errors = LogSettings::examine(text, &|_| None, &mut warnings).expect_err("faults");
        let lines = |all: &[FileError]| all.iter().map(|it| it.line).collect::<Vec<_>>();
        assert_eq!(
            (lines(&errors), lines(&warnings)),
            (vec![2, 3], vec![1, 4, 5, 6, 7])
        );
        assert!(
            warnings[0].message.ends_with("did you mean INFO?"),
            "{}",
            warnings[0]
        );
        let root = read("rootLogger = LOUD, nowhere").expect("tolerated").root;
        assert_eq!((root.level, root.appenders.len()), (Some(Level::Info), 0));
    }
}
