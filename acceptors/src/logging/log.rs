// SPDX-License-Identifier: Apache-2.0
//! The log: lines on stdout and in rolling files, in log4j's patterns or as JSON.

mod archives;
pub mod pattern;
mod rolling_file;
mod schedule;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Write as _};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use hind_config::logging::log4j2::Rollover;
use jiff::Zoned;
use parking_lot::Mutex;
use pattern::{LogEvent, Pattern};
use rolling_file::RollingFile;
use tracing::field::{Field, Visit};
pub use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Registry;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::reload::{self, Handle};

/// What is logged, and where to.
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// Levels by logger name; a name also stands for all names that continue it after a dot.
    pub levels: Vec<(String, LevelFilter)>,
    /// The level of all other loggers.
    pub root: LevelFilter,
    /// Where lines may go.
    pub appenders: Vec<Appender>,
    /// Which loggers write where.
    pub routes: Vec<Route>,
    /// JSON instead of the appenders' patterns.
    pub json: bool,
    /// How files are archived, by the appender's place. Any other file is archived daily as `<file>.<date>`.
    pub rollovers: BTreeMap<usize, Rollover>,
}

/// A place for lines.
#[derive(Clone, Debug)]
pub struct Appender {
    /// A file, archived as [`LogOptions::rollovers`] says; `None` for stdout.
    pub file: Option<PathBuf>,
    /// How its lines look.
    pub pattern: String,
}

/// The appenders of a logger.
#[derive(Clone, Debug)]
pub struct Route {
    /// Its name, as in the levels; empty for all.
    pub logger: String,
    /// By their places among the options.
    pub appenders: Vec<usize>,
    /// Its lines also go where those of shorter names go.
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

/// The logger of warnings about the log itself.
const SERVER: &str = "org.apache.activemq.artemis.core.server";

/// The log of this process, to be given other options.
static INSTALLED: OnceLock<Handle<Log, Registry>> = OnceLock::new();

/// Installs the log for the whole process. The first one installed stays.
///
/// # Errors
/// A file cannot be opened, or a log is installed already.
pub fn install(options: LogOptions) -> io::Result<()> {
    let (log, handle) = reload::Layer::new(Log::open(options, true)?);
    let subscriber = tracing_subscriber::registry().with(log);
    tracing::subscriber::set_global_default(subscriber).map_err(io::Error::other)?;
    // Only one gets so far.
    let _ = INSTALLED.set(handle);
    Ok(())
}

/// Has the installed log go on with these options.
///
/// # Errors
/// A file cannot be opened, or no log is installed; then nothing changes.
pub fn change(options: LogOptions) -> io::Result<()> {
    let installed = INSTALLED.get();
    let installed = installed.ok_or_else(|| io::Error::other("no log is installed"))?;
    installed
        .reload(Log::open(options, false)?)
        .map_err(io::Error::other)
}

/// Where lines go.
trait Output: Send {
    /// Writes one line that was logged at `now`.
    fn line(&mut self, now: &Zoned, line: &str) -> io::Result<()>;

    /// A failure of this output that has not been logged yet.
    fn take_problem(&mut self) -> Option<String> {
        None
    }
}

impl Output for io::Stdout {
    fn line(&mut self, _now: &Zoned, line: &str) -> io::Result<()> {
        self.write_all(line.as_bytes())?;
        self.flush()
    }
}

/// The layer that writes lines.
struct Log {
    options: LogOptions,
    patterns: Vec<Pattern>,
    /// One for each appender.
    outputs: Mutex<Vec<Box<dyn Output>>>,
    of_libraries: Mutex<Recent>,
}

/// What libraries have said in the last minute. Some of them try again and again, and say every time why that was in vain.
#[derive(Debug, Default)]
struct Recent(VecDeque<(Instant, String)>);

impl Recent {
    const MINUTE: Duration = Duration::from_secs(60);
    const MOST: usize = 32;

    /// Whether it has not been said; from now on it has.
    fn is_news(&mut self, now: Instant, text: &str) -> bool {
        let is_old = |(at, _): &(Instant, String)| now.duration_since(*at) >= Self::MINUTE;
        while self.0.front().is_some_and(is_old) || self.0.len() >= Self::MOST {
            self.0.pop_front();
        }
        let is_news = self.0.iter().all(|(_, said)| said != text);
        if is_news {
            self.0.push_back((now, text.to_owned()));
        }
        is_news
    }
}

impl Log {
    fn open(options: LogOptions, at_startup: bool) -> io::Result<Self> {
        let mut outputs: Vec<Box<dyn Output>> = Vec::new();
        for (place, appender) in options.appenders.iter().enumerate() {
            outputs.push(match &appender.file {
                Some(file) => {
                    let rollover = options.rollovers.get(&place).cloned();
                    let rollover =
                        rollover.unwrap_or_else(|| Rollover::daily(&file.to_string_lossy()));
                    Box::new(RollingFile::open(file, rollover, at_startup)?)
                }
                None => Box::new(io::stdout()),
            });
        }
        Ok(Self::new(options, outputs))
    }

    fn new(mut options: LogOptions, outputs: Vec<Box<dyn Output>>) -> Self {
        // The most specific name first.
        let by_length = |name: &String| std::cmp::Reverse(name.len());
        options.levels.sort_by_key(|(name, _)| by_length(name));
        options.routes.sort_by_key(|route| by_length(&route.logger));
        let patterns = options.appenders.iter();
        Self {
            patterns: patterns.map(|it| Pattern::read(&it.pattern)).collect(),
            outputs: Mutex::new(outputs),
            of_libraries: Mutex::default(),
            options,
        }
    }

    fn level_of(&self, logger: &str) -> LevelFilter {
        let levels = &self.options.levels;
        let matching = levels.iter().find(|(name, _)| continues(logger, name));
        matching.map_or(self.options.root, |(_, level)| *level)
    }

    fn write(&self, outputs: &mut [Box<dyn Output>], place: usize, said: &LogEvent<'_>) {
        let line = match self.options.json {
            true => json_line(said),
            false => self.patterns[place].write(said),
        };
        // A log that cannot be written must not stop the broker, and there is nowhere to say so.
        let _ = outputs[place].line(said.now, &line);
    }

    /// Where a logger's lines go, each place once.
    fn appenders_of(&self, logger: &str) -> Vec<usize> {
        let mut all = Vec::new();
        let routes = self.options.routes.iter();
        for route in routes.filter(|route| continues(logger, &route.logger)) {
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
fn continues(logger: &str, name: &str) -> bool {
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
        if !is_own && !self.of_libraries.lock().is_news(Instant::now(), &message.0) {
            return;
        }
        let said = LogEvent {
            now: &now,
            level: *meta.level(),
            logger: meta.target(),
            message: &message.0,
        };
        let mut outputs = self.outputs.lock();
        for place in self.appenders_of(meta.target()) {
            self.write(&mut outputs, place, &said);
            // Not through `tracing`, which drops an event that is raised inside another.
            if let Some(problem) = outputs[place].take_problem() {
                let warning = LogEvent {
                    level: Level::WARN,
                    logger: SERVER,
                    message: &problem,
                    ..said
                };
                for place in self.appenders_of(SERVER) {
                    self.write(&mut outputs, place, &warning);
                }
            }
        }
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

fn json_line(said: &LogEvent<'_>) -> String {
    let LogEvent {
        now,
        level,
        logger,
        message,
    } = said;
    let mut line = format!(
        "{{\"timestamp\":\"{}.{:03}{}\",\"level\":\"{level}\",\"logger\":\"{logger}\"",
        now.strftime("%Y-%m-%dT%H:%M:%S"),
        now.millisecond(),
        now.strftime("%:z")
    );
    let id = message.split_once(':').map(|(id, _)| id);
    if let Some(id) = id.filter(|id| id.len() == 9 && id.starts_with("AMQ")) {
        line.push_str(",\"id\":\"");
        line.push_str(id);
        line.push('"');
    }
    line.push_str(",\"message\":\"");
    for c in message.chars() {
        match c {
            '"' => line.push_str("\\\""),
            '\\' => line.push_str("\\\\"),
            c if c.is_control() => line.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => line.push(c),
        }
    }
    line.push_str("\"}\n");
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[derive(Clone, Default)]
    struct Kept(Arc<Mutex<Vec<String>>>);

    impl Output for Kept {
        fn line(&mut self, _: &Zoned, line: &str) -> io::Result<()> {
            self.0.lock().push(line.to_owned());
            Ok(())
        }
    }

    #[test]
    fn json_lines_carry_the_id_apart() {
        let now = "2026-11-22T03:04:05.006+01:00[Europe/Vienna]";
        let said = LogEvent {
            now: &now.parse().expect("a moment"),
            level: Level::WARN,
            logger: "a.b",
            message: "AMQ222149: \"q\"\n",
        };
        assert_eq!(
            json_line(&said),
            "{\"timestamp\":\"2026-11-22T03:04:05.006+01:00\",\"level\":\"WARN\",\"logger\":\"a.b\",\
             \"id\":\"AMQ222149\",\"message\":\"AMQ222149: \\\"q\\\"\\u000a\"}\n"
        );
    }

    #[test]
    fn the_most_specific_logger_decides_what_is_logged() {
        let kept = Kept::default();
        let options = LogOptions {
            levels: vec![
                ("org.a".to_owned(), LevelFilter::WARN),
                ("org.a.core".to_owned(), LevelFilter::DEBUG),
                ("org.b".to_owned(), LevelFilter::OFF),
            ],
            ..LogOptions::default()
        };
        let log = Log::new(options, vec![Box::new(kept.clone())]);
        let subscriber = tracing_subscriber::registry().with(log);
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!(target: "org.a", "too fine");
            tracing::warn!(target: "org.a", "one");
            tracing::debug!(target: "org.a.core.server", "two");
            tracing::info!(target: "org.a.corex", "another name");
            tracing::error!(target: "org.b.c", "off");
            tracing::info!(target: "elsewhere", "three");
        });
        let lines = kept.0.lock();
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
        let all = [Kept::default(), Kept::default()];
        let options = LogOptions {
            appenders: vec![appender(), appender()],
            routes: vec![
                route("", &[0], true),
                route("audit", &[1], false),
                route("both", &[1], true),
            ],
            ..LogOptions::default()
        };
        let outputs = all
            .iter()
            .map(|kept| Box::new(kept.clone()) as Box<dyn Output>);
        let log = Log::new(options, outputs.collect());
        let subscriber = tracing_subscriber::registry().with(log);
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!(target: "audit.base", "a");
            tracing::info!(target: "both", "b");
            tracing::info!(target: "other", "o");
        });
        let [first, second] = all.map(|kept| kept.0.lock().join(" "));
        assert_eq!((first.as_str(), second.as_str()), ("b o", "a b"));
    }

    #[test]
    fn a_library_says_the_same_once_a_minute() {
        let (mut recent, start) = (Recent::default(), Instant::now());
        let mut said = |seconds, text| recent.is_news(start + Duration::from_secs(seconds), text);
        assert!(said(0, "no host") && said(1, "no route"));
        assert!(!said(2, "no host") && !said(59, "no host"));
        assert!(said(60, "no host") && !said(60, "no route"));
    }
}
