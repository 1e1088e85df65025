// SPDX-License-Identifier: Apache-2.0
//! Finds a running Artemis that holds no lock on its data: one that is starting, passive or without persistence.

use hind_instance::launch::is_same_file;
use std::fs;
use std::path::Path;

/// Names the process on this host that runs the instance in a JVM. `directory` is canonical.
pub fn artemis(directory: &Path) -> Option<String> {
    fs::read_dir("/proc").ok()?.flatten().find_map(|entry| {
        let pid: u32 = entry.file_name().to_str()?.parse().ok()?;
        let line = fs::read(entry.path().join("cmdline")).ok()?;
        let line = String::from_utf8_lossy(&line);
        let (options, _) = line.split_once("\0org.apache.activemq.artemis.boot.Artemis\0run\0")?;
        let mut words = options.rsplit('\0');
        let instance = words.find_map(|word| word.strip_prefix("-Dartemis.instance="))?;
        // In a container the same path may be another directory.
        let root = entry.path().join("root");
        let seen = root.join(instance.trim_start_matches('/'));
        let seen = if root.exists() {
            &seen
        } else {
            Path::new(instance)
        };
        is_same_file(seen, directory).then(|| format!("Artemis is process {pid}"))
    })
}
