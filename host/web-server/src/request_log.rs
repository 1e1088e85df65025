// SPDX-License-Identifier: Apache-2.0
//! `<request-log>`: one line in the NCSA format for each request, written by a thread of its own.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use hind_config::security::bootstrap::web::RequestLog;
use hind_logging::catalogue::{log_files, web};
use hind_logging::log;
use hind_logging::quota::Quota;
use hind_web::{Request, Response};
use http::header::{REFERER, USER_AGENT};
use jiff::civil::Date;
use jiff::tz::Offset;
use jiff::{Timestamp, ToSpan};

/// Lines beyond these are dropped while the disk is slow.
const QUEUED_LINES_MAX: usize = 1024;
/// Stands for the day in the file's name.
const DAY: &str = "yyyy_mm_dd";
const DAY_FORMAT: &str = "%Y_%m_%d";

pub(super) struct RequestLogger {
    settings: RequestLog,
    lines: SyncSender<(Date, String)>,
    /// The lines that were dropped since the last warning about that.
    dropped: Arc<AtomicU64>,
}

impl RequestLogger {
    /// `None`, with a warning, if the system refuses the thread.
    pub fn start(settings: RequestLog) -> Option<Self> {
        let (lines, queued) = sync_channel(QUEUED_LINES_MAX);
        let dropped = Arc::<AtomicU64>::default();
        let (copy, count) = (settings.clone(), Arc::clone(&dropped));
        let started = log::spawn_writer("hind-web-log", move || write_all(&copy, &queued, &count));
        started
            .map_err(|error| log_failure(&settings, &error))
            .ok()?;
        Some(Self {
            settings,
            lines,
            dropped,
        })
    }

    pub fn record(&self, remote: IpAddr, request: &Request, response: &Response) {
        let path = request.uri().path();
        if self
            .settings
            .ignored_paths
            .iter()
            .any(|it| covers(it, path))
        {
            return;
        }
        let now = Offset::UTC.to_datetime(Timestamp::now());
        let quoted = |bytes: &[u8]| format!("\"{}\"", bytes.escape_ascii());
        let target = format!(
            "{} {} {:?}",
            request.method(),
            request.uri(),
            request.version()
        );
        let (time, target) = (
            now.strftime("%d/%b/%Y:%H:%M:%S +0000"),
            quoted(target.as_bytes()),
        );
        // A download states its length, and has no body yet.
        let stated = response.headers().get(http::header::CONTENT_LENGTH);
        let stated = stated.and_then(|it| it.to_str().ok()?.parse().ok());
        let (status, length) = (
            response.status().as_u16(),
            stated.unwrap_or(response.body().len()),
        );
        let mut line = format!("{remote} - - [{time}] {target} {status} {length}");
        for name in [REFERER, USER_AGENT]
            .iter()
            .filter(|_| self.settings.extended)
        {
            line.push(' ');
            line.push_str(&quoted(
                request.headers().get(name).map_or(b"-", |it| it.as_bytes()),
            ));
        }
        line.push('\n');
        // A request never waits for the log.
        if self.lines.try_send((now.date(), line)).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Whether a servlet pattern (`/a`, `/a/*`, `*.css`) covers the path.
fn covers(pattern: &str, path: &str) -> bool {
    match (pattern.strip_suffix('*'), pattern.strip_prefix('*')) {
        (Some(start), _) => path.starts_with(start) || start.strip_suffix('/') == Some(path),
        (_, Some(end)) => path.ends_with(end),
        _ => pattern == path,
    }
}

fn write_all(settings: &RequestLog, lines: &Receiver<(Date, String)>, dropped: &AtomicU64) {
    let quota = Quota::default();
    let mut current: Option<(Date, File)> = None;
    let mut truncates = !settings.append;
    for (day, line) in lines {
        let known = current.take().filter(|(known, _)| *known == day);
        let file = known.map_or_else(|| open(settings, day, truncates), |(_, file)| Ok(file));
        match file.and_then(|mut file| file.write_all(line.as_bytes()).map(|()| file)) {
            Ok(file) => (current, truncates) = (Some((day, file)), false),
            Err(error) => {
                dropped.fetch_add(1, Ordering::Relaxed);
                if quota.admits("", "failed", 1).is_some() {
                    log_failure(settings, &error);
                }
                continue;
            }
        }
        if dropped.load(Ordering::Relaxed) > 0 && quota.admits("", "dropped", 1).is_some() {
            log_files::LINES_DROPPED.log(format!(
                "Dropped {} log lines: {} was blocked, too slow or not writable. No message is affected.",
                dropped.swap(0, Ordering::Relaxed),
                settings.filename
            ));
        }
    }
}

fn open(settings: &RequestLog, day: Date, truncates: bool) -> io::Result<File> {
    delete_old_files(settings, day);
    let name = settings
        .filename
        .replace(DAY, &day.strftime(DAY_FORMAT).to_string());
    let file = File::options().create(true).append(true).open(name)?;
    if truncates {
        file.set_len(0)?;
    }
    Ok(file)
}

/// A file that cannot be deleted is tried again the next day.
fn delete_old_files(settings: &RequestLog, today: Date) -> Option<()> {
    let days = Some(i32::from(settings.retain_days)).filter(|days| *days > 0)?;
    let oldest = today.checked_sub(days.days()).ok()?;
    let path = Path::new(".").join(&settings.filename);
    let (start, end) = path.file_name()?.to_str()?.split_once(DAY)?;
    for entry in fs::read_dir(path.parent()?).ok()?.flatten() {
        let name = entry.file_name();
        let day = name
            .to_str()
            .and_then(|name| name.strip_prefix(start)?.strip_suffix(end));
        if day
            .and_then(|day| Date::strptime(DAY_FORMAT, day).ok())
            .is_some_and(|day| day < oldest)
        {
            let _ = fs::remove_file(entry.path());
        }
    }
    Some(())
}

fn log_failure(settings: &RequestLog, error: &io::Error) {
    web::REQUEST_LOG_FAILED.log(format!(
        "Cannot write the request log {}: {error}. Requests are not logged; check its directory.",
        settings.filename
    ));
}

#[cfg(test)]
mod tests {
    use hind_config::security::bootstrap::web::Web;

    use super::*;

    #[test]
    fn each_day_has_its_file_and_only_expired_ones_are_deleted() {
        let folder = tempfile::tempdir().expect("a folder");
        let xml = format!(
            "<broker><web bind='http://h:1'><request-log filename='{}/a-yyyy_mm_dd.log' retainDays='2'/></web></broker>",
            folder.path().display()
        );
        let web = Web::examine(&xml, &|_| None, &mut Vec::new());
        let settings = web.and_then(|web| web.request_log).expect("a request log");
        fs::write(folder.path().join("a-other.log"), "").expect("written");
        let (lines, queued) = sync_channel(4);
        for day in [1, 2, 4] {
            lines
                .send((Date::constant(2026, 3, day), "x".to_owned()))
                .expect("room");
        }
        drop(lines);
        write_all(&settings, &queued, &AtomicU64::new(0));
        let entries = fs::read_dir(folder.path()).expect("listed").flatten();
        let mut names: Vec<_> = entries.map(|it| it.file_name()).collect();
        names.sort();
        assert_eq!(
            names,
            ["a-2026_03_02.log", "a-2026_03_04.log", "a-other.log"]
        );
    }
}
