// SPDX-License-Identifier: Apache-2.0
//! A log file that is archived by time or size, and reopened when another program moves it away.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};

use hind_config::logging::log4j2::{Rollover, Trigger};
use jiff::{SignedDuration, Timestamp, Zoned};

use super::archives::{self, Archives};
use super::schedule::next_rollover;
use super::sink::Output;
use crate::catalogue::log_files;
use crate::line::Line;

/// The pause after a failed rollover or reopening.
const RETRY_AFTER: SignedDuration = SignedDuration::from_mins(1);

/// The lines of several threads arrive slightly out of order. One that is earlier by more than this shows a step of the clock.
const REORDERED_MAX: SignedDuration = SignedDuration::from_mins(1);

/// A file appender.
///
/// *Invariants*: a failed rollover loses no line, because the open file stays in use; an empty file is never archived; at
/// most one archive is being compressed.
pub(super) struct RollingFile {
    path: PathBuf,
    rollover: Rollover,
    file: File,
    /// Device and inode of `file`.
    identity: (u64, u64),
    /// The time of the first line, which dates the archive. For a file of an earlier run, the time of its last line.
    began: Zoned,
    due: Option<Timestamp>,
    retry_at: Option<Timestamp>,
    compression: Option<JoinHandle<Result<(), Line>>>,
    problem: Option<Line>,
}

impl RollingFile {
    /// `at_startup`: the process has just started, as opposed to a reload of the configuration.
    pub fn open(path: &Path, rollover: Rollover, at_startup: bool) -> io::Result<Self> {
        let (file, metadata) = append_to(path)?;
        let began = Zoned::try_from(metadata.modified()?).map_err(io::Error::other)?;
        let is_reached =
            |it: &Trigger| matches!(it, Trigger::Startup(size) if metadata.len() >= *size);
        let due = match at_startup && rollover.triggers.iter().any(is_reached) {
            true => Some(Timestamp::MIN),
            false => next_rollover(&rollover.triggers, &began),
        };
        Ok(Self {
            path: path.to_owned(),
            rollover,
            file,
            identity: identity(&metadata),
            began,
            due,
            retry_at: None,
            compression: None,
            problem: None,
        })
    }

    /// Reopens or archives the file if the next line calls for it.
    fn prepare(&mut self, now: &Zoned) -> io::Result<()> {
        let mut metadata = match fs::metadata(&self.path) {
            Ok(metadata) if identity(&metadata) == self.identity => metadata,
            _ => self.reopen(now)?,
        };
        let is_exceeded =
            |it: &Trigger| matches!(it, Trigger::Size(size) if metadata.len() > *size);
        let is_due = self.due.is_some_and(|due| due <= now.timestamp());
        if metadata.len() > 0 && (is_due || self.rollover.triggers.iter().any(is_exceeded)) {
            self.archive()?;
            metadata = self.reopen(now)?;
        }
        // A device such as /dev/stdout has no length, and so is never archived.
        if metadata.len() == 0 {
            self.begin(now);
        }
        Ok(())
    }

    fn reopen(&mut self, now: &Zoned) -> io::Result<Metadata> {
        let (file, metadata) = append_to(&self.path)?;
        (self.file, self.identity) = (file, identity(&metadata));
        self.begin(now);
        Ok(metadata)
    }

    fn begin(&mut self, now: &Zoned) {
        self.began = now.clone();
        self.due = next_rollover(&self.rollover.triggers, now);
    }

    fn archive(&mut self) -> io::Result<()> {
        // Renumbering must not move the archive that is being compressed.
        self.finish_compression();
        let archives = Archives {
            rollover: &self.rollover,
            date: &self.began,
        };
        let mut archive = archives.make_room()?;
        if archive == self.path {
            // The pattern `artemis.log.gz`: compression would remove the new file.
            archive.as_mut_os_string().push(".1");
        }
        archives::move_file(&self.path, &archive).map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", archive.display()))
        })?;
        if self.rollover.pattern.gzip {
            let compress = move || {
                archives::compress(&archive).map_err(|error| {
                    log_files::COMPRESSION_FAILED.line(format!(
                        "Cannot compress the log archive {}: {error}. It stays uncompressed.",
                        archive.display()
                    ))
                })
            };
            let thread = thread::Builder::new().name("log-compression".to_owned());
            self.compression = Some(thread.spawn(compress)?);
        }
        Ok(())
    }

    fn finish_compression(&mut self) {
        if let Some(Ok(Err(problem))) = self.compression.take().map(JoinHandle::join) {
            self.problem = Some(problem);
        }
    }
}

impl Output for RollingFile {
    fn line(&mut self, now: &Zoned, line: &str) -> io::Result<()> {
        if self
            .compression
            .as_ref()
            .is_some_and(JoinHandle::is_finished)
        {
            self.finish_compression();
        }
        // After the clock was set back, the times that it has given lie too far ahead.
        let lead = |at: Timestamp| at.duration_since(now.timestamp());
        if lead(self.began.timestamp()) > REORDERED_MAX && self.due != Some(Timestamp::MIN) {
            self.begin(now);
        }
        self.retry_at
            .take_if(|at| lead(*at) > RETRY_AFTER + REORDERED_MAX);
        if self.retry_at.is_none_or(|at| at <= now.timestamp())
            && let Err(error) = self.prepare(now)
        {
            self.retry_at = now.timestamp().checked_add(RETRY_AFTER).ok();
            self.problem = Some(log_files::ROLLOVER_FAILED.line(format!(
                "Cannot archive or reopen the log file {}: {error}. Logging continues in the open file, and the next \
                 attempt is in a minute; check the directory and filePattern.",
                self.path.display()
            )));
        }
        self.file.write_all(line.as_bytes())
    }

    fn take_problem(&mut self) -> Option<Line> {
        self.problem.take()
    }

    fn set_rollover(&mut self, rollover: Rollover) {
        self.due = next_rollover(&rollover.triggers, &self.began);
        self.rollover = rollover;
    }
}

impl Drop for RollingFile {
    fn drop(&mut self) {
        self.finish_compression();
    }
}

fn append_to(path: &Path) -> io::Result<(File, Metadata)> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    let file = OpenOptions::new().create(true).append(true).open(path)?;
    let metadata = file.metadata()?;
    Ok((file, metadata))
}

fn identity(metadata: &Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use hind_config::logging::log4j2::LogSettings;
    use jiff::tz::TimeZone;
    use tempfile::TempDir;

    use super::*;

    const BY_SIZE: [&str; 2] = ["p.type = SizeBasedTriggeringPolicy", "p.size = 1"];

    /// An appender for `a.log` with this `filePattern` and these settings.
    fn open(directory: &TempDir, pattern: &str, settings: &[&str]) -> RollingFile {
        let path = directory.path().join("a.log");
        let name = format!("fileName = {}", path.display());
        let pattern = format!("filePattern = {}/{pattern}", directory.path().display());
        let all = [&["type = RollingFile", &name, &pattern], settings].concat();
        let text: String = all.iter().map(|it| format!("appender.f.{it}\n")).collect();
        let mut read = LogSettings::parse(&text, &|_| None).expect("valid");
        assert_eq!(read.notes, []);
        let rollover = read.appenders.remove(0).rollover.expect("a file");
        RollingFile::open(&path, rollover, true).expect("opens")
    }

    /// Writes each character of `lines` as a line, at noon of this day of January.
    fn write(file: &mut RollingFile, day: i8, lines: &str) {
        let now = jiff::civil::date(2020, 1, day).at(12, 0, 0, 0);
        let now = now.to_zoned(TimeZone::UTC).expect("a time");
        for line in lines.chars() {
            file.line(&now, &line.to_string()).expect("written");
        }
    }

    /// `name=content` of each file, in order.
    fn files(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).expect("a directory").flatten();
        let files = entries.filter(|entry| entry.path().is_file()).map(|entry| {
            let name = entry.file_name().to_string_lossy().into_owned();
            let (mut file, mut text) = (File::open(entry.path()).expect("opens"), String::new());
            let read = match name.ends_with(".gz") {
                true => flate2::read::GzDecoder::new(file).read_to_string(&mut text),
                false => file.read_to_string(&mut text),
            };
            read.expect("readable");
            format!("{name}={text}")
        });
        let mut files: Vec<_> = files.collect();
        files.sort();
        files
    }

    #[test]
    fn a_new_day_archives_the_file_under_the_pattern() {
        let directory = TempDir::new().expect("a directory");
        let mut file = open(
            &directory,
            "%d{yyyy}/a-%d{MM-dd}.log",
            &["p.type = CronTriggeringPolicy"],
        );
        write(&mut file, 1, "ab");
        write(&mut file, 3, "c");
        assert_eq!(files(&directory.path().join("2020")), ["a-01-01.log=ab"]);
        assert_eq!(files(directory.path()), ["a.log=c"]);
    }

    #[test]
    fn a_clock_that_was_ahead_stops_no_rollover_and_replaces_no_archive() {
        let directory = TempDir::new().expect("a directory");
        let mut file = open(&directory, "a.%d{dd}", &[]);
        for (day, line) in [(1, "a"), (30, "b"), (1, "c"), (2, "d"), (3, "e")] {
            write(&mut file, day, line);
        }
        let expected = ["a.01.1=bc", "a.01=a", "a.02=d", "a.log=e"];
        assert_eq!(files(directory.path()), expected);
    }

    #[test]
    fn a_file_that_was_moved_away_is_created_again_and_still_rolls() {
        let directory = TempDir::new().expect("a directory");
        let mut file = open(&directory, "a.log.%d", &[]);
        write(&mut file, 1, "a");
        fs::rename(&file.path, directory.path().join("moved")).expect("moved");
        write(&mut file, 2, "b");
        write(&mut file, 3, "c");
        assert_eq!(
            files(directory.path()),
            ["a.log.2020-01-02=b", "a.log=c", "moved=a"]
        );
    }

    #[test]
    fn archives_by_size_are_numbered_as_the_strategy_says() {
        let rows: [(&str, &str, &[&str]); 6] = [
            ("a.%i", "max", &["a.1=cd", "a.2=ef"]),
            ("a.%i", "min", &["a.1=ef", "a.2=cd"]),
            ("a.%02i", "nomax", &["a.01=ab", "a.02=cd", "a.03=ef"]),
            ("a.%i.gz", "max", &["a.1.gz=cd", "a.2.gz=ef"]),
            ("a.%d{yy}", "max", &["a.20.1=cd", "a.20.2=ef", "a.20=ab"]),
            ("a.bak", "max", &["a.bak=ef"]),
        ];
        for (pattern, numbering, archives) in rows {
            let directory = TempDir::new().expect("a directory");
            let index = format!("s.fileIndex = {numbering}");
            let strategy = ["s.type = DefaultRolloverStrategy", "s.max = 2", &index];
            let mut file = open(&directory, pattern, &[&BY_SIZE[..], &strategy].concat());
            write(&mut file, 1, "abcdefg");
            drop(file);
            assert_eq!(
                files(directory.path()),
                [archives, &["a.log=g"]].concat(),
                "{pattern}"
            );
        }
    }

    #[test]
    fn the_startup_policy_archives_the_file_of_the_last_run() {
        let directory = TempDir::new().expect("a directory");
        for lines in ["ab", "cd"] {
            let mut file = open(&directory, "a.%i", &["p.type = OnStartupTriggeringPolicy"]);
            write(&mut file, 1, lines);
        }
        assert_eq!(files(directory.path()), ["a.1=ab", "a.log=cd"]);
    }

    #[test]
    fn a_failed_rollover_is_reported_loses_no_line_and_is_repeated() {
        let directory = TempDir::new().expect("a directory");
        let obstacle = directory.path().join("old");
        fs::write(&obstacle, "").expect("written");
        let mut file = open(&directory, "old/a.%i", &BY_SIZE);
        write(&mut file, 1, "abc");
        assert!(
            file.take_problem()
                .is_some_and(|it| it.text.contains("old/a.1"))
        );
        write(&mut file, 1, "d");
        assert_eq!(file.take_problem(), None);
        fs::remove_file(&obstacle).expect("removed");
        write(&mut file, 2, "e");
        assert_eq!(files(&obstacle), ["a.1=abcd"]);
    }
}
