// SPDX-License-Identifier: Apache-2.0
//! The log: lines on stdout and in rolling files, in log4j's patterns or as JSON.
//!
//! Each destination has a thread of its own. One that blocks holds up neither the code that logs nor the other destinations.

mod archives;
#[doc(hidden)]
pub mod console;
pub mod pattern;
#[doc(hidden)]
pub mod recent;
mod rolling_file;
mod schedule;
mod sink;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Write as _};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use console::Stream;
use hind_config::logging::log4j2::Rollover;
use jiff::Zoned;
use parking_lot::Mutex;
use pattern::{LogEvent, Pattern};
use rolling_file::RollingFile;
use sink::{BLOCKED_AFTER, Sink};
#[doc(hidden)]
pub use sink::{flush, spawn_writer};
use tracing::field::{Field, Visit};
pub use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Registry;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::reload::{self, Handle};

use super::line::{Line, Logger, id_of};

/// How long a broker or a process that ends waits for its last lines.
#[doc(hidden)]
pub const EXIT_WAIT: Duration = BLOCKED_AFTER;

/// The configuration of the log: levels, appenders and the routes between them.
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// Levels by logger name; a name also stands for all names that continue it after a dot.
    pub levels: Vec<(String, LevelFilter)>,
    /// The level of all other loggers.
    pub root: LevelFilter,
    /// The destinations that routes refer to.
    pub appenders: Vec<Appender>,
    /// The appenders of each logger.
    pub routes: Vec<Route>,
    /// JSON instead of the appenders' patterns.
    pub json: bool,
    /// How files are archived, by the appender's index. Any other file is archived daily as `<file>.<date>`.
    pub rollovers: BTreeMap<usize, Rollover>,
}

/// A destination of log lines, with its layout.
#[derive(Clone, Debug)]
pub struct Appender {
    /// A file, archived as [`LogOptions::rollovers`] says; `None` for stdout.
    pub file: Option<PathBuf>,
    /// The layout of its lines; see [`Pattern`].
    pub pattern: String,
}

/// The appenders of a logger.
#[derive(Clone, Debug)]
pub struct Route {
    /// The name of the logger, as in [`LogOptions::levels`]; empty for the root logger.
    pub logger: String,
    /// Indexes into [`LogOptions::appenders`].
    pub appenders: Vec<usize>,
    /// Its lines also go to the appenders of its parent loggers.
    pub additive: bool,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            levels: Vec::new(),
            root: LevelFilter::INFO,
            appenders: vec![Appender {
                file: None,
                pattern: Pattern::DEFAULT.to_owned(),
            }],
            routes: vec![Route {
                logger: String::new(),
                appenders: vec![0],
                additive: false,
            }],
            json: false,
            rollovers: BTreeMap::new(),
        }
    }
}

/// The handle through which [`change`] reconfigures the log of this process.
static INSTALLED: OnceLock<Handle<Log, Registry>> = OnceLock::new();

/// Installs the log for the whole process. The first one installed stays. A file whose opening blocks counts as opened.
///
/// # Errors
/// A file cannot be opened, or a log is installed already.
pub fn install(options: LogOptions) -> io::Result<()> {
    let (log, handle) = reload::Layer::new(Log::open(options, None)?);
    let subscriber = tracing_subscriber::registry().with(log);
    tracing::subscriber::set_global_default(subscriber).map_err(io::Error::other)?;
    // Only the first call gets past `set_global_default`, so the cell is empty.
    let _ = INSTALLED.set(handle);
    Ok(())
}

/// Reconfigures the installed log.
///
/// # Errors
/// A file cannot be opened, or no log is installed; then nothing changes.
pub fn change(options: LogOptions) -> io::Result<()> {
    let installed = INSTALLED.get();
    let installed = installed.ok_or_else(|| io::Error::other("no log is installed"))?;
    let sinks = installed.with_current(Log::file_sinks);
    let log = Log::open(options, Some(sinks.map_err(io::Error::other)?))?;
    installed.reload(log).map_err(io::Error::other)
}

/// The sinks of log files, by path.
type FileSinks = BTreeMap<PathBuf, Arc<Sink>>;

fn start_file(path: &Path, rollover: Rollover, at_startup: bool) -> io::Result<Arc<Sink>> {
    let (name, path) = (path.display().to_string(), path.to_owned());
    let open = move || {
        let file = RollingFile::open(&path, rollover.clone(), at_startup)?;
        Ok(Box::new(file) as _)
    };
    Sink::start(name, open, Line::log).map(Arc::new)
}

/// The layer that writes lines.
struct Log {
    options: LogOptions,
    patterns: Vec<Pattern>,
    /// One for each appender. Appenders with the same destination share theirs.
    sinks: Vec<Arc<Sink>>,
    of_libraries: Mutex<Recent>,
}

/// The lines that libraries logged in the last minute. Some libraries log every failed retry, so repeats are suppressed.
#[derive(Debug, Default)]
struct Recent(VecDeque<(Instant, String)>);

impl Recent {
    const MINUTE: Duration = Duration::from_secs(60);
    const LINES_MAX: usize = 32;

    /// Records `text`, and returns whether it was absent.
    fn is_new(&mut self, now: Instant, text: &str) -> bool {
        let is_old = |(at, _): &(Instant, String)| now.duration_since(*at) >= Self::MINUTE;
        while self.0.front().is_some_and(is_old) || self.0.len() >= Self::LINES_MAX {
            self.0.pop_front();
        }
        let is_new = self.0.iter().all(|(_, logged)| logged != text);
        if is_new {
            self.0.push_back((now, text.to_owned()));
        }
        is_new
    }
}

impl Log {
    /// `earlier`: at a reload, the sinks of the current log. A file keeps its sink, and so the order of its lines.
    fn open(options: LogOptions, earlier: Option<FileSinks>) -> io::Result<Self> {
        let (at_startup, mut files) = (earlier.is_none(), earlier.unwrap_or_default());
        let (mut sinks, mut rollovers) = (Vec::new(), Vec::new());
        for (index, appender) in options.appenders.iter().enumerate() {
            let Some(file) = &appender.file else {
                sinks.push(Stream::Out.sink()?);
                continue;
            };
            let rollover = options.rollovers.get(&index).cloned();
            let rollover = rollover.unwrap_or_else(|| Rollover::daily(&file.to_string_lossy()));
            if files.contains_key(file) {
                rollovers.push((index, rollover));
            } else {
                files.insert(file.clone(), start_file(file, rollover, at_startup)?);
            }
            sinks.push(Arc::clone(&files[file]));
        }
        let deadline = Instant::now() + BLOCKED_AFTER;
        sinks.iter().try_for_each(|it| it.await_open(deadline))?;
        for (index, rollover) in rollovers {
            sinks[index].set_rollover(rollover);
        }
        Ok(Self::new(options, sinks))
    }

    fn file_sinks(&self) -> FileSinks {
        let all = self.options.appenders.iter().zip(&self.sinks);
        all.filter_map(|(appender, sink)| Some((appender.file.clone()?, Arc::clone(sink))))
            .collect()
    }

    fn new(mut options: LogOptions, sinks: Vec<Arc<Sink>>) -> Self {
        // The most specific name first.
        let by_length = |name: &String| std::cmp::Reverse(name.len());
        options.levels.sort_by_key(|(name, _)| by_length(name));
        options.routes.sort_by_key(|route| by_length(&route.logger));
        let patterns = options.appenders.iter();
        Self {
            patterns: patterns.map(|it| Pattern::read(&it.pattern)).collect(),
            sinks,
            of_libraries: Mutex::default(),
            options,
        }
    }

    fn level_of(&self, logger: &str) -> LevelFilter {
        let levels = &self.options.levels;
        let matching = levels.iter().find(|(name, _)| is_within(logger, name));
        matching.map_or(self.options.root, |(_, level)| *level)
    }

    fn write(&self, log_event: &LogEvent<'_>) {
        recent::keep(log_event);
        let id = id_of(log_event.message).unwrap_or_default();
        for index in self.appenders_of(log_event.logger) {
            let line = match self.options.json {
                true => json_line(log_event),
                false => self.patterns[index].write(log_event),
            };
            // Not through `tracing`, which drops an event that is raised inside another.
            if let Some(warning) = self.sinks[index].push(log_event.now, id, line) {
                self.write(&LogEvent {
                    level: Level::WARN,
                    logger: Logger::SERVER,
                    message: &warning.text,
                    ..*log_event
                });
            }
        }
    }

    /// The indexes of a logger's appenders, without duplicates.
    fn appenders_of(&self, logger: &str) -> Vec<usize> {
        let mut all = Vec::new();
        let routes = self.options.routes.iter();
        for route in routes.filter(|route| is_within(logger, &route.logger)) {
            let new = route.appenders.iter().filter(|it| !all.contains(*it));
            let new: Vec<usize> = new.copied().collect();
            all.extend(new);
            if !route.additive {
                break;
            }
        }
        all
    }
}

/// Whether a logger has this name, or one that continues it after a dot.
fn is_within(logger: &str, name: &str) -> bool {
    let rest = logger.strip_prefix(name);
    name.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

impl<S: Subscriber> Layer<S> for Log {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        *metadata.level() <= self.level_of(metadata.target())
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let levels = self.options.levels.iter().map(|(_, level)| *level);
        levels.chain([self.options.root]).max()
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut message = Message(String::new());
        event.record(&mut message);
        let (now, meta) = (Zoned::now(), event.metadata());
        let is_own = meta.target().starts_with("org.apache.activemq");
        if !is_own && !self.of_libraries.lock().is_new(Instant::now(), &message.0) {
            return;
        }
        self.write(&LogEvent {
            now: &now,
            level: *meta.level(),
            logger: meta.target(),
            message: &message.0,
        });
    }
}

/// The text of an event; other fields follow it as `name=value`.
struct Message(String);

impl Visit for Message {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let written = if field.name() == "message" {
            write!(self.0, "{value:?}")
        } else {
            write!(self.0, " {}={value:?}", field.name())
        };
        debug_assert!(written.is_ok(), "a String takes everything");
    }
}

fn json_line(log_event: &LogEvent<'_>) -> String {
    log_event.json() + "\n"
}

#[cfg(test)]
mod tests {
    use super::sink::Output;
    use super::*;

    #[derive(Clone, Default)]
    struct Captured(Arc<Mutex<Vec<String>>>);

    impl Captured {
        fn sink(&self) -> Arc<Sink> {
            let output = self.clone();
            let open = move || Ok(Box::new(output.clone()) as _);
            Arc::new(Sink::start(String::new(), open, Line::log).expect("a thread"))
        }

        /// The lines, once the sink is dropped and its thread has ended.
        fn lines(&self) -> Vec<String> {
            while Arc::strong_count(&self.0) > 1 {
                std::thread::yield_now();
            }
            self.0.lock().clone()
        }
    }

    impl Output for Captured {
        fn line(&mut self, _: &Zoned, line: &str) -> io::Result<()> {
            self.0.lock().push(line.to_owned());
            Ok(())
        }
    }

    #[test]
    fn json_lines_carry_the_id_apart() {
        let now = "2026-11-22T03:04:05.006+01:00[Europe/Vienna]";
        let log_event = LogEvent {
            now: &now.parse().expect("a moment"),
            level: Level::WARN,
            logger: "a.b",
            message: "AMQ222149: \"q\"\n",
        };
        assert_eq!(
            json_line(&log_event),
            "{\"timestamp\":\"2026-11-22T03:04:05.006+01:00\",\"level\":\"WARN\",\"logger\":\"a.b\",\
             \"id\":\"AMQ222149\",\"message\":\"AMQ222149: \\\"q\\\"\\u000a\"}\n"
        );
    }

    #[test]
    fn a_json_line_has_an_id_only_if_its_message_starts_with_one() {
        let now = "2026-11-22T03:04:05.006+01:00[Europe/Vienna]";
        let now = now.parse().expect("a moment");
        let json = |message| {
            json_line(&LogEvent {
                now: &now,
                level: Level::WARN,
                logger: "a.b",
                message,
            })
        };
        assert!(json("HIND5001: text").contains(",\"id\":\"HIND5001\","));
        assert!(!json("HINDRANCE: text").contains("\"id\""));
    }

    #[test]
    fn the_most_specific_logger_decides_what_is_logged() {
        let captured = Captured::default();
        let options = LogOptions {
            levels: vec![
                ("org.a".to_owned(), LevelFilter::WARN),
                ("org.a.core".to_owned(), LevelFilter::DEBUG),
                ("org.b".to_owned(), LevelFilter::OFF),
            ],
            ..LogOptions::default()
        };
        let log = Log::new(options, vec![captured.sink()]);
        let subscriber = tracing_subscriber::registry().with(log);
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!(target: "org.a", "too fine");
            tracing::warn!(target: "org.a", "one");
            tracing::debug!(target: "org.a.core.server", "two");
            tracing::info!(target: "org.a.corex", "another name");
            tracing::error!(target: "org.b.c", "off");
            tracing::info!(target: "elsewhere", "three");
        });
        let lines = captured.lines();
        let texts: Vec<_> = lines
            .iter()
            .map(|line| line.rsplit("] ").next().unwrap_or_default().trim_end())
            .collect();
        assert_eq!(texts, ["one", "two", "three"]);
    }

    #[test]
    fn a_logger_that_is_not_additive_writes_to_its_own_appenders_only() {
        let appender = || Appender {
            file: None,
            pattern: "%m".to_owned(),
        };
        let route = |logger: &str, appenders: &[usize], additive| Route {
            logger: logger.to_owned(),
            appenders: appenders.to_vec(),
            additive,
        };
        let all = [Captured::default(), Captured::default()];
        let options = LogOptions {
            appenders: vec![appender(), appender()],
            routes: vec![
                route("", &[0], true),
                route("audit", &[1], false),
                route("both", &[1], true),
            ],
            ..LogOptions::default()
        };
        let log = Log::new(options, all.iter().map(Captured::sink).collect());
        let subscriber = tracing_subscriber::registry().with(log);
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!(target: "audit.base", "a");
            tracing::info!(target: "both", "b");
            tracing::info!(target: "other", "o");
        });
        let [first, second] = all.map(|captured| captured.lines().join(" "));
        assert_eq!((first.as_str(), second.as_str()), ("b o", "a b"));
    }

    #[test]
    fn a_line_that_a_library_repeats_is_logged_once_a_minute() {
        let (mut recent, start) = (Recent::default(), Instant::now());
        let mut is_logged =
            |seconds, text| recent.is_new(start + Duration::from_secs(seconds), text);
        assert!(is_logged(0, "no host") && is_logged(1, "no route"));
        assert!(!is_logged(2, "no host") && !is_logged(59, "no host"));
        assert!(is_logged(60, "no host") && !is_logged(60, "no route"));
    }
}
