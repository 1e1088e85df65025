// SPDX-License-Identifier: Apache-2.0
//! The data directories in `conformance/golden`, written by earlier builds, open with this one and hold what was sent.

mod amqp;
mod artemis;
mod data_tools;
mod history;
mod import;
mod mqtt;
mod pattern;
mod release;
mod stomp;

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::ports::free_ports;
use crate::program::Place;
use crate::run::Running;
use stomp::Stomp;

const ACTIVE: &str = "AMQ221007";
const PASSIVE: &str = "AMQ221109";
const IN_SYNC: &str = "AMQ221024";

fn golden() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../conformance/golden")
}

/// The folder of every level and release that has a single broker and a pair. The package `hind-conformance` tests that no level is missing.
fn levels() -> Vec<PathBuf> {
    let folders = (1..).map(|level| golden().join(format!("level-{level}")));
    let mut folders: Vec<_> = folders
        .take_while(|folder| folder.join("single").is_dir())
        .collect();
    assert!(!folders.is_empty(), "no golden data");
    folders.push(golden().join("release-0.5.0"));
    folders
}

/// The folders with the brokers of level 4: from its first builds, and from the release.
fn level_4() -> [PathBuf; 2] {
    ["level-4", "release-0.4.0"].map(|name| golden().join(name))
}

/// The folders with the brokers of level 5: from its first builds, and from the release.
fn level_5() -> [PathBuf; 2] {
    ["level-5", "release-0.5.0"].map(|name| golden().join(name))
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

fn expectations(file: &Path) -> Value {
    serde_json::from_str(&read(file)).expect("JSON")
}

/// Every file below `folder`, by its relative path, with its content.
fn files(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    files_named(folder, &|_| true)
}

/// The same for some files. The others are not opened, so a running broker may rename them meanwhile.
fn files_named(folder: &Path, is_wanted: &dyn Fn(&str) -> bool) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let entry = entry.expect("an entry");
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            let inside = files_named(&entry.path(), is_wanted).into_iter();
            found.extend(inside.map(|(path, content)| (name.join(path), content)));
        } else if is_wanted(&name.to_string_lossy()) {
            found.push((name, fs::read(entry.path()).expect("a file")));
        }
    }
    found.sort();
    found
}

/// An instance with the golden configuration and a copy of `data`.
fn instance(data: &Path, pair: &str, port: u16) -> Place {
    let place = Place::with_instance(&["--allow-anonymous", "--user", "a", "--password", "a"]);
    let xml = read(&golden().join("broker.xml")).replace("@PAIR@", pair);
    let xml = xml.replace("@PORT@", &port.to_string());
    place.write("i/etc/broker.xml", &xml);
    for (path, content) in files(data) {
        let copy = place.path("i/data").join(path);
        fs::create_dir_all(copy.parent().expect("a folder")).expect("created");
        fs::write(copy, content).expect("copied");
    }
    place
}

/// The primary's and the backup's instance, each with its port.
fn pair(level: &Path) -> [(Place, u16); 2] {
    let ports: [u16; 2] = free_ports();
    [("primary", 0), ("backup", 1)].map(|(role, side)| {
        let xml = read(&golden().join("pair.xml")).replace("@ROLE@", role);
        let xml = xml.replace("@PEER_PORT@", &ports[1 - side].to_string());
        (instance(&level.join(role), &xml, ports[side]), ports[side])
    })
}

fn connect(port: u16) -> TcpStream {
    let socket = TcpStream::connect(("127.0.0.1", port)).expect("the acceptor is open");
    let timeout = Some(Duration::from_secs(60));
    socket.set_read_timeout(timeout).expect("a timeout");
    socket
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn from_hex(digits: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal");
    (0..digits.len()).step_by(2).map(byte).collect()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("an array")
}

fn consume_by_core(place: &Place, port: u16, queue: &str, count: usize) -> Value {
    let line = format!(
        "consumer --url tcp://127.0.0.1:{port} --destination {queue} --message-count {count} --json"
    );
    let done = place.hind(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(done.status, 0, "{done:?}");
    let messages = done.out.lines().map(serde_json::from_str::<Value>);
    messages.map(|message| message.expect("JSON")).collect()
}

/// The result of a request. With `awaited`, the request is repeated until the result matches that pattern, for up to a minute.
fn manage(stomp: &mut Stomp, request: &Value, awaited: Option<&Value>) -> Value {
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let found = stomp.manage(text(&request[0]), text(&request[1]), &request[2]);
        if awaited.is_none_or(|it| pattern::matches(it, &found)) || Instant::now() > deadline {
            return found;
        }
        thread::sleep(Duration::from_millis(20));
    }
}

/// Carries out the steps of an expectations file against the broker on `port`.
fn check(file: &Path, place: &Place, port: u16) {
    let expectations = expectations(file);
    let steps = list(&expectations["steps"]);
    assert!(!steps.is_empty());
    let mut stomp = Stomp::connect(port);
    for (number, step) in steps.iter().enumerate() {
        // Shown if the test fails, also when it fails inside a client.
        eprintln!("{}: step {number}: {step}", file.display());
        let expected = &step["expect"];
        let count = || list(expected).len();
        let found = if let Some(request) = step.get("manage") {
            manage(&mut stomp, request, step.get("await").map(|_| expected))
        } else if let Some(headers) = step.get("send") {
            stomp.send(headers, text(&step["body"]));
            continue;
        } else if let Some(queue) = step.get("stomp") {
            Stomp::connect(port).consume(text(queue), count())
        } else if let Some(queue) = step.get("core") {
            consume_by_core(place, port, text(queue), count())
        } else if let Some(queue) = step.get("amqp") {
            amqp::consume(port, text(queue), count())
        } else {
            mqtt::exchange(port, list(&step["mqtt"]), count())
        };
        assert!(pattern::matches(expected, &found), "found {found}");
    }
}

#[test]
fn a_killed_broker_of_every_level_has_all_its_messages_and_state() {
    for level in levels().into_iter().chain([golden().join("release-0.4.0")]) {
        let place = instance(&level.join("single"), "", 0);
        let broker = Running::start(&place, &[]);
        check(&level.join("single.json"), &place, broker.port);
    }
}

#[test]
fn a_mirror_of_level_4_applies_the_events_that_were_waiting() {
    for level in level_4() {
        let [source_port, target_port] = free_ports();
        let target = instance(&level.join("standby"), "", target_port);
        let _target = Running::start(&target, &[]);
        check(&level.join("standby.json"), &target, target_port);
        let mirror =
            read(&golden().join("mirror.xml")).replace("@TARGET_PORT@", &target_port.to_string());
        let source = instance(&level.join("source"), &mirror, source_port);
        let _source = Running::start(&source, &[]);
        check(&level.join("source.json"), &source, source_port);
        check(&level.join("caught-up.json"), &target, target_port);
    }
}

#[test]
fn the_owner_of_a_session_of_level_5_is_known_and_reaches_a_mirror() {
    for level in level_5() {
        let [source_port, target_port] = free_ports();
        let target = instance(&golden().join("level-4/owner"), "", target_port);
        let _target = Running::start(&target, &[]);
        let mirror =
            read(&golden().join("mirror.xml")).replace("@TARGET_PORT@", &target_port.to_string());
        let source = instance(&level.join("owners"), &mirror, source_port);
        let _source = Running::start(&source, &[]);
        check(&level.join("owners.json"), &source, source_port);
        check(&level.join("caught-up.json"), &target, target_port);
    }
}

#[test]
fn the_sites_of_level_5_keep_their_term_and_exchange_the_events_that_were_waiting() {
    for level in level_5() {
        let [main_port, spare_port] = free_ports();
        let site = |name, port, other: u16| {
            let xml =
                read(&golden().join("mirror.xml")).replace("@TARGET_PORT@", &other.to_string());
            instance(&level.join(name), &xml, port)
        };
        let (main, spare) = (
            site("site-main", main_port, spare_port),
            site("site-spare", spare_port, main_port),
        );
        let _running = [Running::start(&spare, &[]), Running::start(&main, &[])];
        check(&level.join("site-main.json"), &main, main_port);
        check(&level.join("site-spare.json"), &spare, spare_port);
    }
}

#[test]
fn the_primary_of_every_level_stopped_last_and_serves_without_its_backup() {
    for level in levels() {
        let [(place, port), _] = pair(&level);
        let _primary = Running::start(&place, &[]);
        check(&level.join("pair.json"), &place, port);
    }
}

#[test]
fn the_backup_of_every_level_has_every_message_when_it_is_forced_to_serve() {
    for level in levels() {
        let [_, (place, port)] = pair(&level);
        let mut backup = Running::spawn(&place, &[]);
        backup.wait_for(PASSIVE);
        let expectations = expectations(&level.join("pair.json"));
        let node_id = text(&expectations["node_id"]);
        let done = place.artemis(&["activation", "force", "--node-id", node_id]);
        assert_eq!(done.status, 0, "{done:?}");
        backup.wait_for(ACTIVE);
        check(&level.join("pair.json"), &place, port);
    }
}

#[test]
fn the_pair_of_every_level_synchronizes_without_merging_again_and_keeps_its_set_aside_tail() {
    for level in levels() {
        let [(of_primary, primary_port), (of_backup, _)] = pair(&level);
        let _primary = Running::start(&of_primary, &[]);
        let mut backup = Running::spawn(&of_backup, &[]);
        backup.wait_for(IN_SYNC);
        check(&level.join("pair.json"), &of_primary, primary_port);
        let tail = files(&level.join("backup/oldreplica.1"));
        assert!(!tail.is_empty());
        assert!(tail == files(&of_backup.path("i/data/oldreplica.1")));
        assert!(!of_backup.path("i/data/journal/hind-aside").exists());
        let listed = of_backup.artemis(&["activation", "list", "--local"]);
        assert!(listed.out.contains("/data/oldreplica.1\n"), "{listed:?}");
    }
}
