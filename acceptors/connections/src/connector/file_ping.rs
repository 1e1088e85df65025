// SPDX-License-Identifier: Apache-2.0
//! The shared folder of JGroups's FILE_PING.
//!
//! Each Hind broker keeps an empty file `HOST_PORT.hind` there. JGroups reads only its own files, `*.list`, so it never takes
//! a Hind broker for a member. Hind reads both kinds.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry, File};
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use hind_logging::quota::warn_of_cut;
use hind_model::topology;

/// How often a broker renews its file.
pub(super) const RENEWAL: Duration = Duration::from_secs(10);
/// A file that is not renewed for so long is deleted. NFS may show a time that is a minute old.
const EXPIRY: Duration = Duration::from_secs(120);
const FILES_MAX: usize = 10_000;
/// How much of a file of JGroups is read.
const LIST_BYTES_MAX: u64 = 128 << 10;

/// Renews this broker's file, and deletes the expired files of other Hind brokers.
pub(super) fn announce(folder: &Path, host: &str, port: u16) -> io::Result<()> {
    // SMB allows no colon in a name.
    let name = format!(
        "{}_{port}.hind",
        host.trim_matches(['[', ']']).replace(':', "+")
    );
    let new = folder.join(format!("{name}.new"));
    fs::create_dir_all(folder)?;
    // An existing file may belong to another user, or be a link. If it stays, the creation fails.
    let _ = fs::remove_file(&new);
    // The file server's time, so that the brokers' clocks need not agree.
    let now = File::create_new(&new)?.metadata()?.modified()?;
    fs::rename(&new, folder.join(name))?;
    for (name, entry) in files(folder)? {
        if announced(&name).is_some()
            && let Ok(renewed) = entry.metadata().and_then(|it| it.modified())
            && now.duration_since(renewed).is_ok_and(|age| age > EXPIRY)
        {
            // Another broker may have been faster.
            let _ = fs::remove_file(entry.path());
        }
    }
    Ok(())
}

/// The addresses in the folder: at most `max`, and those of Hind brokers first. Members of JGroups get `port`.
pub(super) fn read(folder: &Path, port: u16, max: usize) -> io::Result<BTreeSet<String>> {
    let files = match files(folder) {
        // No broker has announced itself yet.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        files => files?,
    };
    let paths = files.iter().map(|(_, entry)| entry.path());
    let lists = paths.filter(|path| path.extension().is_some_and(|it| it == "list"));
    let members = lists.flat_map(|path| {
        let mut bytes = Vec::new();
        // JGroups may be replacing the file, and the next round reads it again.
        let _ = File::open(path).and_then(|it| it.take(LIST_BYTES_MAX).read_to_end(&mut bytes));
        Vec::from_iter(String::from_utf8_lossy(&bytes).lines().filter_map(member))
    });
    let members = members.map(|host| SocketAddr::new(host, port).to_string());
    let brokers = files.iter().filter_map(|(name, _)| announced(name));
    Ok(brokers.chain(members).take(max).collect())
}

/// The regular files, with their names.
fn files(folder: &Path) -> io::Result<Vec<(String, DirEntry)>> {
    let mut all = fs::read_dir(folder)?;
    let entries = all.by_ref().take(FILES_MAX).flatten();
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_file()));
    let named = files.filter_map(|it| Some((it.file_name().into_string().ok()?, it)));
    let named = named.collect();
    if all.next().is_some() {
        warn_of_cut("files in the folder of FILE_PING", FILES_MAX);
    }
    Ok(named)
}

/// The address in the name of a Hind broker's file.
fn announced(name: &str) -> Option<String> {
    let (host, port) = name.strip_suffix(".hind")?.rsplit_once('_')?;
    let port = port.parse().ok().filter(|it| *it != 0)?;
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._+%".contains(it);
    let is_host = !host.is_empty() && host.chars().all(is_allowed);
    is_host.then(|| topology::address(&host.replace('+', ":"), port))
}

/// The host in a line `NAME UUID HOST:PORT T|F`. JGroups writes an IPv6 address without brackets.
fn member(line: &str) -> Option<IpAddr> {
    let (host, _) = line.split_whitespace().nth_back(1)?.rsplit_once(':')?;
    host.split('%').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_jgroups_gives_its_host_and_no_part_of_it_gives_another() {
        for (written, host) in [("10.0.0.12", "10.0.0.12"), ("0:0:0:0:0:0:1:2%0", "::1:2")] {
            let line = format!("mq-1 \t5f0c \t{written}:7800 \tT");
            assert_eq!(member(&line), host.parse().ok());
            assert!((0..line.len()).all(|end| member(&line[..end]).is_none()));
        }
    }

    #[test]
    fn a_file_name_gives_a_printable_address_or_none() {
        assert_eq!(announced("mq_1_5445.hind").as_deref(), Some("mq_1:5445"));
        assert_eq!(announced("++1_1.hind").as_deref(), Some("[::1]:1"));
        for name in ["_1.hind", "a_0.hind", "a_65536.hind", "a_1.hind.new"] {
            assert_eq!(announced(name), None, "{name}");
        }
        let name = "mq-0.mq_61616.hind";
        for (at, byte) in (0..name.len()).flat_map(|at| (0..=u8::MAX).map(move |it| (at, it))) {
            let changed = format!("{}{}{}", &name[..at], char::from(byte), &name[at + 1..]);
            let address = announced(&changed).unwrap_or_default();
            assert!(address.bytes().all(|it| it.is_ascii_graphic()), "{address}");
        }
    }
}
