// SPDX-License-Identifier: Apache-2.0
//! The `java.lang` MBeans that dashboards read, with the values of this process from `/proc`. A value that the system does
//! not give is -1, as in Java.

use std::ffi::OsString;
use std::fs;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Instant, SystemTime};

use hind_model::json::Json;

use crate::mbean::class::Class;
use crate::mbean::object_name::ObjectName;

const TYPES: [&str; 4] = ["Memory", "OperatingSystem", "Runtime", "Threading"];
/// `/proc` counts CPU time in hundredths of a second on every architecture.
const NANOS_PER_TICK: i64 = 10_000_000;

/// The names and classes of the process's MBeans.
pub(super) fn mbeans() -> impl Iterator<Item = (ObjectName, &'static Class)> {
    let name = |kind: &str| ObjectName::new("java.lang", [("type", kind.to_owned())]);
    TYPES
        .into_iter()
        .map(move |kind| (name(kind), Class::named(kind)))
}

/// Reads the attributes of the process.
#[derive(Debug)]
pub(super) struct Process {
    started: (Instant, SystemTime),
    /// The memory limit of the machine or control group in bytes.
    memory_max: Option<u64>,
    threads_peak: AtomicI64,
    /// The ids of the threads at the previous reading, and how many threads all readings have seen.
    threads_seen: Mutex<(Vec<OsString>, usize)>,
    process_load: Load,
    system_load: Load,
}

impl Process {
    pub fn new(memory_max: Option<u64>) -> Self {
        Self {
            started: (Instant::now(), SystemTime::now()),
            memory_max,
            threads_peak: AtomicI64::new(0),
            threads_seen: Mutex::default(),
            process_load: Load::default(),
            system_load: Load::default(),
        }
    }

    /// The value of an attribute of one of the [`mbeans`].
    pub fn read(&self, class: &Class, attribute: &str) -> Json {
        let own = |field: &str| kibibytes("/proc/self/status", field);
        let system = |field: &str| kibibytes("/proc/meminfo", field);
        let memory_max = || {
            self.memory_max
                .map_or_else(|| system("MemTotal:"), Json::from)
        };
        match attribute {
            "HeapMemoryUsage" => usage(own("RssAnon:"), memory_max()),
            "NonHeapMemoryUsage" => usage(own("RssFile:"), Json::Number(-1)),
            "ObjectPendingFinalizationCount" => 0.into(),
            "ThreadCount" => self.threads().into(),
            // No thread but the main one keeps the process alive.
            "DaemonThreadCount" => (self.threads() - 1).max(-1).into(),
            "PeakThreadCount" => self
                .threads()
                .max(self.threads_peak.load(Ordering::Relaxed))
                .into(),
            "TotalStartedThreadCount" => self.threads_started(),
            "Name" if class.kind == "Runtime" => {
                format!("{}@{}", std::process::id(), kernel("hostname")).into()
            }
            "VmName" => "Hind".into(),
            "VmVersion" => env!("CARGO_PKG_VERSION").into(),
            "Pid" => std::process::id().into(),
            "StartTime" => {
                let since = self.started.1.duration_since(SystemTime::UNIX_EPOCH);
                u64::try_from(since.unwrap_or_default().as_millis())
                    .ok()
                    .into()
            }
            "Uptime" => u64::try_from(self.started.0.elapsed().as_millis())
                .ok()
                .into(),
            "Name" => kernel("ostype").into(),
            "Version" => kernel("osrelease").into(),
            "Arch" => std::env::consts::ARCH.replace("x86_64", "amd64").into(),
            "AvailableProcessors" => processors().into(),
            "CommittedVirtualMemorySize" => own("VmSize:"),
            "TotalMemorySize" | "TotalPhysicalMemorySize" => memory_max(),
            "FreeMemorySize" | "FreePhysicalMemorySize" => system("MemFree:"),
            "TotalSwapSpaceSize" => system("SwapTotal:"),
            "FreeSwapSpaceSize" => system("SwapFree:"),
            "OpenFileDescriptorCount" => match fs::read_dir("/proc/self/fd") {
                Ok(descriptors) => descriptors.count().into(),
                Err(_) => Json::Number(-1),
            },
            "MaxFileDescriptorCount" => number("/proc/self/limits", "Max open files")
                .unwrap_or(-1)
                .into(),
            "SystemLoadAverage" => number("/proc/loadavg", "").unwrap_or(-1.0).into(),
            "ProcessCpuTime" => process_ticks().map_or(-1, |it| it * NANOS_PER_TICK).into(),
            "ProcessCpuLoad" => {
                let elapsed = self.started.0.elapsed().as_nanos() as i64 / NANOS_PER_TICK;
                let ticks = process_ticks().map(|busy| (busy, elapsed * processors()));
                self.process_load.update(ticks).into()
            }
            "CpuLoad" | "SystemCpuLoad" => self.system_load.update(system_ticks()).into(),
            _ => Json::Null,
        }
    }

    /// Linux does not count them, so a thread that starts and ends between two readings is missed.
    fn threads_started(&self) -> Json {
        let Ok(tasks) = fs::read_dir("/proc/self/task") else {
            return Json::Number(-1);
        };
        let ids = Vec::from_iter(tasks.flatten().map(|task| task.file_name()));
        let mut seen = self
            .threads_seen
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let total = seen.1 + ids.iter().filter(|id| !seen.0.contains(id)).count();
        *seen = (ids, total);
        total.into()
    }

    fn threads(&self) -> i64 {
        let threads = number("/proc/self/status", "Threads:").unwrap_or(-1);
        self.threads_peak.fetch_max(threads, Ordering::Relaxed);
        threads
    }
}

/// The busy and total ticks at the previous reading, and its result.
#[derive(Debug, Default)]
struct Load(Mutex<(i64, i64, f64)>);

impl Load {
    /// An interval of fewer ticks gives too coarse a share.
    const TICKS_MIN: i64 = 20;

    /// The busy share of the time since the previous reading, from 0 to 1.
    fn update(&self, ticks: Option<(i64, i64)>) -> f64 {
        let Some((busy, total)) = ticks else {
            return -1.0;
        };
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if total - last.1 >= Self::TICKS_MIN {
            let share = (busy - last.0) as f64 / (total - last.1) as f64;
            *last = (busy, total, share.clamp(0.0, 1.0));
        }
        last.2
    }
}

fn usage(used: Json, max: Json) -> Json {
    Json::object([
        ("init", Json::Number(-1)),
        ("committed", used.clone()),
        ("max", max),
        ("used", used),
    ])
}

fn processors() -> i64 {
    std::thread::available_parallelism().map_or(1, |count| count.get() as i64)
}

fn kernel(name: &str) -> String {
    let text = fs::read_to_string(format!("/proc/sys/kernel/{name}"));
    text.unwrap_or_default().trim().to_owned()
}

/// The first number after `label`, on the line that starts with it.
fn number<T: std::str::FromStr>(file: &str, label: &str) -> Option<T> {
    let text = fs::read_to_string(file).ok()?;
    let rest = text.lines().find_map(|line| line.strip_prefix(label))?;
    rest.split_whitespace().next()?.parse().ok()
}

fn kibibytes(file: &str, label: &str) -> Json {
    number::<i64>(file, label).map_or(-1, |it| it * 1024).into()
}

fn process_ticks() -> Option<i64> {
    let text = fs::read_to_string("/proc/self/stat").ok()?;
    // The fields utime and stime. The command's name, in parentheses, may contain spaces.
    let fields = text.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    fields.map(|field| field.parse::<i64>().ok()).sum()
}

/// The busy and the total ticks of all processors.
fn system_ticks() -> Option<(i64, i64)> {
    let text = fs::read_to_string("/proc/stat").ok()?;
    let fields = text.split_whitespace().skip(1).take(8);
    let ticks: Vec<i64> = fields
        .map(|field| field.parse().ok())
        .collect::<Option<_>>()?;
    let (total, idle) = (ticks.iter().sum::<i64>(), ticks.get(3)? + ticks.get(4)?);
    Some((total - idle, total))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_attribute_has_a_value_of_its_type() {
        let process = Process::new(None);
        for (_, class) in mbeans() {
            for attribute in &class.attributes {
                let value = process.read(class, attribute.name);
                let is_usage = value.get("used").is_some();
                assert!(
                    value != Json::Null && (is_usage || attribute.of.fits(&value)),
                    "{attribute:?}"
                );
                assert!(
                    !cfg!(target_os = "linux") || value != Json::Number(-1),
                    "{attribute:?}"
                );
            }
        }
    }
}
