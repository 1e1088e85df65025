// SPDX-License-Identifier: Apache-2.0
//! `run`, and the commands that speak to a running broker.

use crate::program::Place;
use crate::time_limit::TimeLimit;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, ChildStdout, Stdio};
use std::time::Duration;

/// A running broker; ended with the value.
pub struct Running {
    process: Child,
    _limit: TimeLimit,
    lines: BufReader<ChildStdout>,
    seen: Vec<String>,
    pub port: u16,
}

/// An instance with one acceptor, on a port that the system chooses.
pub fn place(flags: &[&str]) -> Place {
    let only = [
        "--no-amqp-acceptor",
        "--no-hornetq-acceptor",
        "--no-mqtt-acceptor",
        "--no-stomp-acceptor",
        "--no-web",
    ];
    let local = [
        "--host",
        "127.0.0.1",
        "--user",
        "admin",
        "--password",
        "secret",
    ];
    let place = Place::with_instance(&[only.as_slice(), &local, flags].concat());
    let broker = place
        .read("i/etc/broker.xml")
        .replace("127.0.0.1:61616", "127.0.0.1:0");
    place.write("i/etc/broker.xml", &broker);
    place
}

/// Files that change are looked at soon.
const REFRESHED: &str = "<configuration-file-refresh-period>50</configuration-file-refresh-period>";

/// Writes more into `<core>` of broker.xml; all that stands there now.
fn configure(place: &Place, elements: &str) -> String {
    const NEXT: &str = "<journal-min-files>";
    let written = place.read("i/etc/broker.xml");
    let written = written.replace(NEXT, &format!("{elements}{NEXT}"));
    place.write("i/etc/broker.xml", &written);
    written
}

impl Running {
    /// Starts the broker and returns at once. `port` stays 0.
    pub fn spawn(place: &Place, flags: &[&str]) -> Self {
        let mut command = place.command(&place.path("i/bin/artemis"), &[&["run"], flags].concat());
        let (mut process, _limit) = TimeLimit::spawn(command.stderr(Stdio::inherit()));
        let lines = BufReader::new(process.stdout.take().expect("piped"));
        Self {
            process,
            _limit,
            lines,
            seen: Vec::new(),
            port: 0,
        }
    }

    /// Starts the broker and waits until it serves.
    pub fn start(place: &Place, flags: &[&str]) -> Self {
        let mut running = Self::spawn(place, flags);
        let door = running.wait_for("AMQ221020: Started");
        let (_, port) = door.split_once("127.0.0.1:").expect("an address");
        let port: String = port.chars().take_while(char::is_ascii_digit).collect();
        running.port = port.parse().expect("a port");
        running.wait_for("AMQ221007: Server is now active");
        running
    }

    /// Ends it without a word: SIGKILL.
    pub fn kill(&mut self) {
        self.process.kill().expect("it runs");
        self.process.wait().expect("ended");
    }

    /// The most it has had resident, in KiB.
    pub fn resident_peak(&self) -> u64 {
        let status = format!("/proc/{}/status", self.process.id());
        let status = std::fs::read_to_string(status).expect("it runs");
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let peak = peak.and_then(|text| text.trim().strip_suffix(" kB"));
        peak.expect("a line about it")
            .trim()
            .parse()
            .expect("a number")
    }

    /// The first line with this text that has not been looked at.
    pub fn wait_for(&mut self, text: &str) -> String {
        loop {
            let mut line = String::new();
            let read = self.lines.read_line(&mut line).expect("a line");
            assert!(
                read > 0,
                "the broker ended without {text:?}: {:#?}",
                self.seen
            );
            self.seen.push(line.clone());
            if line.contains(text) {
                return line;
            }
        }
    }

    /// The first word of the answer to a STOMP login.
    pub fn login(&self, user: &str, password: &str) -> String {
        let mut socket = TcpStream::connect(("127.0.0.1", self.port)).expect("the door is open");
        socket
            .set_read_timeout(Some(Duration::from_secs(20)))
            .expect("a time-out");
        let frame =
            format!("CONNECT\naccept-version:1.2\nhost:x\nlogin:{user}\npasscode:{password}\n\n\0");
        socket.write_all(frame.as_bytes()).expect("sent");
        let mut answer = Vec::new();
        while answer.last() != Some(&b'\n') {
            let mut byte = [0];
            socket.read_exact(&mut byte).expect("an answer");
            answer.push(byte[0]);
        }
        String::from_utf8_lossy(&answer).trim().to_owned()
    }

    /// The exit status, after everything that was printed.
    fn end(mut self) -> (Option<i32>, String) {
        let mut rest = String::new();
        self.lines.read_to_string(&mut rest).expect("the rest");
        (self.process.wait().expect("ended").code(), rest)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It may have ended already, as it should.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn a_broker_starts_checks_logins_and_stops_when_asked() {
    let place = place(&["--require-login"]);
    let mut broker = Running::start(&place, &[]);
    assert_eq!(broker.login("admin", "secret"), "CONNECTED");
    assert_eq!(broker.login("admin", "wrong"), "ERROR");
    assert_eq!(place.artemis(&["stop"]).status, 0);
    broker.wait_for("AMQ221002: ");
    let (status, rest) = broker.end();
    assert_eq!((status, rest.as_str()), (Some(0), "Server stopped!\n"));
    assert!(!place.path("i/etc/STOP_ME").exists());
    let log = place.read("i/log/artemis.log");
    assert!(log.contains("AMQ221007"));
    // The log gives the memory limit for messages, and its source.
    let size = log
        .lines()
        .find_map(|line| line.split_once("AMQ221057: Global Max Size is being defined as "));
    let (_, size) = size.expect("said at start");
    assert!(size.contains(" bytes (50% of "), "{size}");
}

#[test]
fn users_changed_while_the_broker_runs_count_at_the_next_login() {
    let place = place(&["--require-login"]);
    let broker = Running::start(&place, &[]);
    assert_eq!(broker.login("bob", "b"), "ERROR");
    let add = [
        "user",
        "add",
        "--user-command-user",
        "bob",
        "--user-command-password",
        "b",
        "--role",
        "amq",
    ];
    assert_eq!(place.artemis(&add).status, 0);
    assert_eq!(broker.login("bob", "b"), "CONNECTED");
    let reset = [
        "user",
        "reset",
        "--user-command-user",
        "bob",
        "--user-command-password",
        "c",
    ];
    assert_eq!(place.artemis(&reset).status, 0);
    assert_eq!(
        (broker.login("bob", "b"), broker.login("bob", "c")),
        ("ERROR".into(), "CONNECTED".into())
    );
    assert_eq!(
        place
            .artemis(&["user", "rm", "--user-command-user", "bob"])
            .status,
        0
    );
    assert_eq!(broker.login("bob", "c"), "ERROR");
}

#[test]
fn a_second_broker_on_the_same_data_does_not_start() {
    let place = place(&[]);
    let _broker = Running::start(&place, &[]);
    let done = place.artemis(&["run"]);
    assert_eq!(done.status, 1);
    assert!(done.err.contains("lock"), "{}", done.err);
}

#[test]
fn a_start_without_the_earlier_data_warns_or_is_refused() {
    let place = place(&[]);
    let warns = |flags: &[&str]| {
        let mut broker = Running::start(&place, flags);
        assert_eq!(place.artemis(&["stop"]).status, 0);
        broker.wait_for("Server stopped!");
        broker.seen.iter().any(|it| it.contains("HIND4217"))
    };
    let remove = |name| std::fs::remove_dir_all(place.path(name)).expect("it exists");
    assert!(!warns(&["--require-data"]) && !warns(&["--require-data"]));
    remove("i/data");
    let refused = place.artemis(&["run", "--require-data"]);
    assert!(
        refused.status == 1 && refused.err.contains("has no journal"),
        "{}",
        refused.err
    );
    assert!(warns(&[]));
    remove("i/data");
    remove("i/lock");
    assert!(!warns(&["--require-data"]));
}

#[test]
fn kill_ends_a_broker_that_allows_it() {
    let place = place(&[]);
    let broker = Running::start(&place, &["--allow-kill"]);
    assert_eq!(place.artemis(&["kill"]).status, 0);
    let (status, _) = broker.end();
    assert_ne!(status, Some(0));
}

#[test]
fn the_log_speaks_json_when_asked() {
    let place = place(&[]);
    let broker = Running::start(&place, &["--log-format", "json"]);
    for line in &broker.seen {
        assert!(line.starts_with('{') && line.ends_with("}\n"), "{line}");
    }
}

#[test]
fn a_broken_configuration_does_not_start_and_names_its_lines() {
    let place = place(&[]);
    let broken = "<page-max-concurrent-io>many</page-max-concurrent-io>";
    let text = place.read("i/etc/broker.xml");
    let text = text.replace("</core>", &format!("{broken}</core>"));
    place.write("i/etc/broker.xml", &text);
    let line = text
        .lines()
        .position(|line| line.contains(broken))
        .expect("a line")
        + 1;
    let done = place.artemis(&["run"]);
    assert_eq!((done.status, done.out.as_str()), (1, ""));
    assert!(
        done.err.contains(&format!("broker.xml:{line}:")) && !done.err.contains("panicked"),
        "{}",
        done.err
    );
}

#[test]
fn run_check_does_not_run() {
    let place = place(&[]);
    let done = place.artemis(&["run", "--check"]);
    assert!(
        done.status == 0 && done.out.ends_with("broker.xml: valid\n"),
        "{done:?}"
    );
}

#[test]
fn folders_of_the_command_line_win() {
    let place = place(&[]);
    let elsewhere = place.path("elsewhere");
    let broker = Running::start(&place, &["--journal", &elsewhere.to_string_lossy()]);
    assert!(elsewhere.join("node.state").exists());
    assert!(!place.path("i/data/journal").exists());
    drop(broker);
}

#[test]
fn the_service_script_starts_and_stops_in_the_background() {
    let place = place(&[]);
    let service =
        |word| crate::program::run(place.command(&place.path("i/bin/artemis-service"), &[word]));
    let done = service("start");
    assert_eq!(done.status, 0, "{done:?}");
    assert!(
        done.out
            .starts_with("Starting artemis-service\nartemis-service is now running ("),
        "{done:?}"
    );
    let pid = place.read("i/data/artemis.pid");
    assert_eq!(
        service("status").out,
        format!("artemis-service is running ({})\n", pid.trim())
    );
    assert_eq!(
        service("start").out,
        "Starting artemis-service\nAlready running.\n"
    );
    let done = service("stop");
    assert_eq!(
        (done.status, done.out.as_str()),
        (0, "Gracefully Stopping artemis-service\n"),
        "{done:?}"
    );
    assert_eq!(service("status").status, 3);
    assert!(
        place.read("i/log/artemis.log").contains("AMQ221002"),
        "it stopped in order"
    );
}

#[test]
fn only_a_copy_of_the_service_script_outside_of_an_instance_follows_the_environment() {
    let place = place(&[]);
    std::fs::create_dir_all(place.path("other/data")).expect("a folder");
    std::fs::create_dir_all(place.path("etc/init.d")).expect("a folder");
    place.write("other/data/artemis.pid", &std::process::id().to_string());
    place.write("etc/init.d/artemis", &place.read("i/bin/artemis-service"));
    let status = |script| {
        let mut command = place.command("sh".as_ref(), &[script, "status"]);
        command.env("ARTEMIS_INSTANCE", place.path("other"));
        crate::program::run(command).status
    };
    assert_eq!(status("i/bin/artemis-service"), 3);
    assert_eq!(status("etc/init.d/artemis"), 0);
}

#[test]
fn files_that_change_while_the_broker_runs_count_at_once() {
    let place = place(&[]);
    let written = configure(&place, REFRESHED)
        .replace(
            "</acceptors>",
            "<acceptor name=\"tls\">tcp://127.0.0.1:0?sslEnabled=true;keyStorePath=keys.p12;keyStorePassword=store-secret\
             </acceptor></acceptors>",
        );
    place.write("i/etc/broker.xml", &written);
    let log = place.read("i/etc/log4j2.properties");
    let log = log.replace("monitorInterval = 5", "monitorInterval = 1");
    place.write("i/etc/log4j2.properties", &log);
    let keys = || {
        let sample = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../tls/src/store/samples/server.p12"
        );
        std::fs::copy(sample, place.path("i/etc/keys.p12")).expect("a key store");
    };
    keys();
    let mut broker = Running::start(&place, &[]);

    keys();
    let queue =
        "<addresses><address name=\"new\"><anycast><queue name=\"new\"/></anycast></address>";
    let changed = written.replace("<addresses>", queue);
    place.write("i/etc/broker.xml", &changed);
    broker.wait_for("Reloaded the key store and trust store of acceptor tls");
    broker.wait_for("AMQ221056: Reloading configuration: addresses");
    broker.wait_for("AMQ221003: Deploying ANYCAST queue new on address new");
    broker.wait_for("AMQ221087: Configuration reload completed");

    place.write("i/etc/broker.xml", &changed.replace("</addresses>", ""));
    broker.wait_for("AMQ224069: Change detected in broker configuration file, but reload failed");
    broker.wait_for("broker.xml:");

    let files = changed.replace("min-files>2<", "min-files>3<");
    place.write("i/etc/broker.xml", &files);
    broker.wait_for(
        "changes to journal-min-files cannot be reloaded and take effect only after a restart",
    );

    let log = log.replace("%d %-5level [%logger] %msg%n", "changed: %msg%n");
    place.write("i/etc/log4j2.properties", &log);
    broker.wait_for("changed: log4j2.properties has changed");
}

#[test]
fn acceptors_open_and_close_as_broker_xml_changes() {
    let place = place(&[]);
    let written = configure(&place, REFRESHED);
    let mut broker = Running::start(&place, &[]);
    assert_eq!(broker.login("admin", "secret"), "CONNECTED");

    let with = |options: &str| {
        let other =
            format!("<acceptor name=\"other\">tcp://127.0.0.1:0{options}</acceptor></acceptors>");
        place.write("i/etc/broker.xml", &written.replace("</acceptors>", &other));
    };
    let opened = |broker: &mut Running, protocols: &str| {
        let line = broker.wait_for("AMQ221020: ");
        assert!(line.contains(&format!("protocols [{protocols}]")), "{line}");
        let port = line.split("127.0.0.1:").nth(1).expect("where it listens");
        let port = port.split(' ').next().expect("a port");
        TcpStream::connect(format!("127.0.0.1:{port}")).expect("the door is open")
    };
    with("?protocols=STOMP");
    let mut client = opened(&mut broker, "STOMP");
    client
        .write_all(b"CONNECT\naccept-version:1.2\nhost:x\nlogin:admin\npasscode:secret\n\n\0")
        .expect("sent");
    let mut answer = [0; 9];
    client.read_exact(&mut answer).expect("an answer");
    assert_eq!(&answer, b"CONNECTED");

    with("?protocols=MQTT");
    broker.wait_for("Closed acceptor other: it was changed in broker.xml or removed from it");
    let mut rest = Vec::new();
    // Whether in order or not, it ends.
    let _ = client.read_to_end(&mut rest);
    let door = opened(&mut broker, "MQTT").peer_addr().expect("connected");

    place.write("i/etc/broker.xml", &written);
    broker.wait_for("Closed acceptor other: it was changed in broker.xml or removed from it");
    assert!(TcpStream::connect(door).is_err(), "nobody else is let in");
    assert_eq!(broker.login("admin", "secret"), "CONNECTED");
}

#[test]
fn a_graceful_shutdown_waits_for_clients_to_leave() {
    let place = place(&[]);
    configure(
        &place,
        "<graceful-shutdown-enabled>true</graceful-shutdown-enabled>",
    );
    let mut broker = Running::start(&place, &[]);
    let client = TcpStream::connect(("127.0.0.1", broker.port)).expect("the door is open");
    let mut stomp = client.try_clone().expect("the same socket");
    stomp
        .write_all(b"CONNECT\naccept-version:1.2\nhost:x\n\n\0")
        .expect("sent");
    let mut answer = [0; 9];
    stomp.read_exact(&mut answer).expect("an answer");
    assert_eq!(&answer, b"CONNECTED");
    std::thread::scope(|scope| {
        let stop = scope.spawn(|| place.artemis(&["stop"]).status);
        broker.wait_for("Graceful shutdown: waiting for 1 connections to close");
        assert!(
            TcpStream::connect(("127.0.0.1", broker.port)).is_err(),
            "nobody else is let in"
        );
        stomp
            .write_all(b"SEND\ndestination:q\nreceipt:r\n\nx\0")
            .expect("sent");
        let mut said = String::new();
        while !said.contains("receipt-id:r") {
            let mut some = [0; 256];
            let length = stomp.read(&mut some).expect("served on");
            assert!(length > 0, "cut off: {said}");
            said.push_str(&String::from_utf8_lossy(&some[..length]));
        }
        client.shutdown(std::net::Shutdown::Both).expect("open");
        broker.wait_for("AMQ221002: ");
        assert_eq!(stop.join().expect("does not panic"), 0);
    });
}

#[test]
fn the_lock_of_a_shared_store_may_be_elsewhere() {
    let place = place(&[
        "--shared-store",
        "--cluster-user",
        "u",
        "--cluster-password",
        "p",
    ]);
    let elsewhere = "<node-manager-lock-directory>locks</node-manager-lock-directory>";
    let written = configure(&place, elsewhere)
        // The connector, by which others would find it.
        .replacen("127.0.0.1:0", "127.0.0.1:61616", 1);
    place.write("i/etc/broker.xml", &written);
    let _broker = Running::start(&place, &[]);
    assert!(place.path("i/locks/server.lock").exists());
    assert!(!place.path("i/data/journal/server.lock").exists());
}

#[test]
fn worker_threads_sets_the_number_of_workers_within_its_range() {
    let place = place(&[]);
    let written = configure(&place, "<worker-threads>19</worker-threads>");
    let broker = Running::start(&place, &[]);
    let threads = format!("/proc/{}/task", broker.process.id());
    let is_worker = |it: &std::fs::DirEntry| {
        std::fs::read_to_string(it.path().join("comm")).is_ok_and(|name| name == "hind-worker\n")
    };
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(60);
    // Threads name themselves when they start, and those for blocking calls have the same name until they end.
    while std::fs::read_dir(&threads)
        .expect("it runs")
        .flatten()
        .filter(is_worker)
        .count()
        != 19
    {
        assert!(std::time::Instant::now() < deadline, "not 19 workers");
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    for wrong in [">0<", ">1025<"] {
        place.write("i/etc/broker.xml", &written.replace(">19<", wrong));
        let done = place.artemis(&["run", "--check"]);
        assert!(
            done.status == 1 && done.err.contains("worker-threads"),
            "{done:?}"
        );
    }
}
