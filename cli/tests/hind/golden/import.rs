// SPDX-License-Identifier: Apache-2.0
//! What `run` does around the import of a recorded Artemis directory: kills, refusals, pairs and shared stores.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use super::stomp::Stomp;
use super::{ACTIVE, IN_SYNC, expectations, files_named, golden, instance, list, read, text};
use crate::ports::free_ports;
use crate::program::Place;
use crate::run::Running;

const IMPORTING: &str = "HIND4301";
const IMPORTED: &str = "HIND4304";
const AWAITING_PEER: &str = "HIND4308";
const LEFT_ASIDE: &str = "HIND4309";
const MARKER: &str = "i/data/journal/hind-import.state";
const LOCK: &str = "i/data/journal/server.lock";

fn recorded() -> PathBuf {
    golden().join("artemis/2.44.0")
}

fn single() -> Place {
    instance(&recorded(), "", 0)
}

/// Checks that each queue has the messages that the expectations consume, and those that they leave.
fn assert_serves_everything(port: u16) {
    let expectations = expectations(&golden().join("artemis/2.44.0.json"));
    let mut stomp = Stomp::connect(port);
    let mut checked = 0;
    for steps in list(&expectations["steps"]).windows(2) {
        let request = &steps[1]["manage"];
        if steps[0].get("core").is_some() && request[1] == "getMessageCount" {
            let left = steps[1]["expect"].as_u64().expect("a count");
            let found = stomp.manage(text(&request[0]), text(&request[1]), &request[2]);
            let consumed = list(&steps[0]["expect"]).len() as u64;
            assert_eq!(found, consumed + left, "{request}");
            checked += 1;
        }
    }
    assert!(checked > 20, "{checked}");
}

fn data_files(place: &Place, parts: &[&str]) -> Vec<(PathBuf, Vec<u8>)> {
    let is_wanted = |name: &str| parts.iter().any(|part| name.contains(part));
    files_named(&place.path("i/data"), &is_wanted)
}

fn pages_and_bodies(place: &Place) -> Vec<(PathBuf, Vec<u8>)> {
    let is_wanted = |name: &str| name.ends_with(".hpg") || name.ends_with(".hlm");
    files_named(&place.path("i/data"), &is_wanted)
}

/// The files in the data directory that are not Hind's, with their content.
fn of_artemis(place: &Place) -> Vec<(PathBuf, Vec<u8>)> {
    let parts = ["activemq-", ".page", ".msg", "address.txt", "server.lock"];
    data_files(place, &parts)
}

fn paths(place: &Place, part: &str) -> Vec<PathBuf> {
    let named = data_files(place, &[part]).into_iter();
    named
        .map(|(path, _)| place.path("i/data").join(path))
        .collect()
}

fn remove(place: &Place, parts: &[&str]) {
    for path in parts.iter().flat_map(|part| paths(place, part)) {
        fs::remove_file(path).expect("deleted");
    }
}

fn configure(place: &Place, old: &str, new: &str) {
    let xml = place.read("i/etc/broker.xml");
    assert!(xml.contains(old), "{old}");
    place.write("i/etc/broker.xml", &xml.replace(old, new));
}

fn assert_refused(place: &Place, reason: &str) {
    let done = place.artemis(&["run"]);
    assert!(done.status == 1 && done.err.contains(reason), "{done:?}");
}

/// A primary and a backup with their ports, both on the recorded data. The primary does not take over from the backup.
fn pair() -> [(Place, u16); 2] {
    let ports: [u16; 2] = free_ports();
    let roles = [
        "<primary/>",
        "<backup><allow-failback>false</allow-failback></backup>",
    ];
    [0, 1].map(|side| {
        let xml = read(&golden().join("pair.xml")).replace("<@ROLE@/>", roles[side]);
        let xml = xml.replace("@PEER_PORT@", &ports[1 - side].to_string());
        (instance(&recorded(), &xml, ports[side]), ports[side])
    })
}

/// Makes the copy that of a broker from before the last activation.
fn make_stale(place: &Place) {
    for path in paths(place, ".bindings") {
        let header = fs::read(&path).expect("a file")[..16].to_vec();
        fs::write(path, header).expect("written");
    }
    let mut lock = fs::read(place.path(LOCK)).expect("a file");
    lock[0] = b'0';
    fs::write(place.path(LOCK), lock).expect("written");
}

#[test]
fn a_kill_at_any_point_of_the_import_is_followed_by_a_clean_attempt() {
    let place = single();
    let before = of_artemis(&place);
    let is_imported =
        || fs::read_to_string(place.path(MARKER)).is_ok_and(|it| it.contains("\nimported\n"));
    let mut delay = Duration::from_micros(500);
    while !is_imported() {
        let mut broker = Running::spawn(&place, &[]);
        broker.wait_for(IMPORTING);
        // Selects the point of the kill.
        thread::sleep(delay);
        broker.kill();
        delay = delay.mul_f64(1.6);
    }
    let broker = Running::start(&place, &[]);
    assert_serves_everything(broker.port);
    assert!(of_artemis(&place) == before);
    let marker = read(&golden().join("level-2/hind-import.state"));
    assert_eq!(place.read(MARKER), marker);
    let undisturbed = single();
    let _other = Running::start(&undisturbed, &[]);
    let expected = pages_and_bodies(&undisturbed);
    assert!(!expected.is_empty() && pages_and_bodies(&place) == expected);
}

#[test]
fn a_copy_without_artemis_files_serves_the_imported_data_under_artemis_node_id() {
    let place = single();
    let id = fs::read(place.path(LOCK)).expect("a file")[3..].try_into();
    let id = hind_model::uuid::Uuid(id.expect("16 bytes")).to_string();
    Running::start(&place, &[]).kill();
    let copy = instance(&place.path("i/data"), "", 0);
    // An import would fail now.
    remove(&copy, &[".msg", ".page"]);
    let mut broker = Running::spawn(&copy, &[]);
    assert!(broker.wait_for("AMQ221001").contains(&id));
    broker.kill();
    remove(&copy, &["activemq-", "address.txt", "server.lock"]);
    let broker = Running::start(&copy, &[]);
    assert_serves_everything(broker.port);
}

#[test]
fn artemis_files_that_do_not_match_the_journal_are_refused_until_the_operator_chooses() {
    let place = single();
    Running::start(&place, &[]).kill();
    let marker = place.read(MARKER);
    fs::remove_file(place.path(MARKER)).expect("deleted");
    assert_refused(&place, "from which it was not imported");
    place.write(MARKER, &marker);

    let bindings = paths(&place, ".bindings").remove(0);
    let mut content = fs::read(&bindings).expect("a file");
    *content.last_mut().expect("a byte") ^= 1;
    fs::write(bindings, content).expect("written");
    assert_refused(&place, "Artemis has run on the data");

    remove(
        &place,
        &[
            "hind-data-",
            "node.state",
            "journal.manifest",
            "hind-import",
        ],
    );
    let broker = Running::start(&place, &[]);
    assert_serves_everything(broker.port);
}

#[test]
fn an_unfinished_import_is_not_served_when_artemis_files_are_gone() {
    let place = single();
    Running::start(&place, &[]).kill();
    place.write(
        MARKER,
        &place.read(MARKER).replace("\nimported\n", "\nimporting\n"),
    );
    remove(&place, &["activemq-"]);
    assert_refused(&place, "is unfinished");
}

#[test]
fn a_missing_body_stops_the_import_unless_the_operator_skips_it() {
    let place = single();
    remove(&place, &[".msg"]);
    assert_refused(&place, "--import-skip-unreadable");
    assert!(paths(&place, "hind-data-").is_empty());
    let mut broker = Running::spawn(&place, &["--import-skip-unreadable"]);
    assert!(broker.wait_for("HIND4306").contains(".msg"));
    broker.wait_for(ACTIVE);
}

#[test]
fn the_import_waits_while_a_process_writes_artemis_journal_and_warns_of_a_full_disk() {
    let place = single();
    configure(
        &place,
        "<max-disk-usage>-1</max-disk-usage>",
        "<min-disk-free>1000000G</min-disk-free>",
    );
    let journal = fs::OpenOptions::new()
        .write(true)
        .open(paths(&place, ".amq").remove(0));
    let mut broker = Running::spawn(&place, &[]);
    let process = format!("process {}", std::process::id());
    assert!(broker.wait_for("HIND4310").contains(&process));
    drop(journal.expect("opened"));
    broker.wait_for("HIND4307");
    broker.wait_for(IMPORTED);
}

#[test]
fn without_persistence_nothing_is_imported() {
    let place = single();
    configure(
        &place,
        "</name>",
        "</name><persistence-enabled>false</persistence-enabled>",
    );
    let before = of_artemis(&place);
    Running::start(&place, &[]).kill();
    assert!(!place.path(MARKER).exists() && of_artemis(&place) == before);
}

/// Starts the broker with the earlier copy first, which must neither import nor serve.
fn later_copy_is_imported(later: &(Place, u16), earlier: &Place) {
    let before = of_artemis(earlier);
    let mut waiting = Running::spawn(earlier, &[]);
    waiting.wait_for(AWAITING_PEER);
    let mut importing = Running::spawn(&later.0, &[]);
    importing.wait_for(IMPORTED);
    waiting.wait_for(LEFT_ASIDE);
    waiting.wait_for(IN_SYNC);
    importing.wait_for(ACTIVE);
    assert_serves_everything(later.1);
    let after = of_artemis(earlier);
    assert!(before.iter().all(|file| after.contains(file)));
}

#[test]
fn the_backup_imports_if_it_was_active_after_the_primary() {
    let [(primary, _), backup] = pair();
    make_stale(&primary);
    later_copy_is_imported(&backup, &primary);
}

#[test]
fn the_primary_imports_if_its_backup_was_killed_as_a_replica() {
    let [primary, (backup, _)] = pair();
    fs::remove_file(backup.path(LOCK)).expect("deleted");
    later_copy_is_imported(&primary, &backup);
}

#[test]
fn a_pair_that_cannot_choose_refuses_until_the_operator_names_one_broker() {
    let [(primary, _), (backup, _)] = pair();
    thread::scope(|threads| {
        for place in [&primary, &backup] {
            threads.spawn(move || assert_refused(place, "--import-on this"));
        }
    });
    let _backup = Running::start(&backup, &["--import-on", "this"]);
    let mut replica = Running::spawn(&primary, &[]);
    replica.wait_for(LEFT_ASIDE);
    replica.wait_for(IN_SYNC);
}

#[test]
fn a_shared_store_is_imported_once_and_keeps_artemis_lock_file_over_a_failover() {
    let ports: [u16; 2] = free_ports();
    let policy = |role| format!("<ha-policy><shared-store><{role}/></shared-store></ha-policy>");
    let primary = instance(&recorded(), &policy("primary"), ports[0]);
    let backup = instance(&recorded(), &policy("backup"), ports[1]);
    fs::remove_dir_all(backup.path("i/data")).expect("deleted");
    configure(
        &backup,
        ">data/",
        &format!(">{}/", primary.path("i/data").display()),
    );
    let before = of_artemis(&primary);
    let mut waiting = Running::spawn(&backup, &[]);
    // The backup serves until the primary starts.
    waiting.wait_for(ACTIVE);
    let marker = fs::metadata(primary.path(MARKER)).and_then(|it| it.modified());
    let mut active = Running::start(&primary, &[]);
    active.kill();
    waiting.wait_for(ACTIVE);
    assert_serves_everything(ports[1]);
    let now = fs::metadata(primary.path(MARKER)).and_then(|it| it.modified());
    assert_eq!(marker.expect("a time"), now.expect("a time"));
    assert!(of_artemis(&primary) == before);
}

#[test]
fn a_broker_that_waits_for_its_peer_can_be_stopped_and_has_written_nothing() {
    let [(primary, _), _] = pair();
    let mut waiting = Running::spawn(&primary, &[]);
    waiting.wait_for(AWAITING_PEER);
    primary.write("i/etc/STOP_ME", "");
    waiting.wait_for("Server stopped!");
    assert!(paths(&primary, "hind-").is_empty());
}
