// SPDX-License-Identifier: Apache-2.0
//! The resources that this process uses, for the metrics.

use std::fs;
use std::sync::LazyLock;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use hind_model::measurement::Process;
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

/// When the first broker of the process started. A broker that restarts as a replica is a new one.
static STARTED: LazyLock<(Instant, SystemTime)> =
    LazyLock::new(|| (Instant::now(), SystemTime::now()));

/// The time since the first call of this function.
pub fn uptime() -> Duration {
    STARTED.0.elapsed()
}

/// Reads the figures; those from `/proc` are missing on other systems than Linux.
pub fn measure() -> Process {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let started = STARTED.1.duration_since(SystemTime::UNIX_EPOCH);
    let processors = thread::available_parallelism().ok();
    Process {
        started: started.unwrap_or_default(),
        cpu: Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default(),
        processors: processors.map(|count| count.get() as u64),
        resident_bytes: field(&status, "VmRSS:").map(|kib| kib * 1024),
        virtual_bytes: field(&status, "VmSize:").map(|kib| kib * 1024),
        threads: field(&status, "Threads:"),
        descriptors: descriptors(),
        descriptors_max: getrlimit(Resource::Nofile).current,
    }
}

fn field(status: &str, name: &str) -> Option<u64> {
    let value = status.lines().find_map(|line| line.strip_prefix(name))?;
    value.split_whitespace().next()?.parse().ok()
}

/// Since Linux 6.2 the directory's size is the count, which saves listing an entry for each connection.
fn descriptors() -> Option<u64> {
    const DIRECTORY: &str = "/proc/self/fd";
    match fs::metadata(DIRECTORY).ok()?.len() {
        0 => Some(fs::read_dir(DIRECTORY).ok()?.count() as u64),
        count => Some(count),
    }
}
