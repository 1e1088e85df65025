// SPDX-License-Identifier: Apache-2.0
//! `check config`: everything that is wrong, in all of an instance's files, with its place.

use crate::program::Place;
use crate::run::{self, Running};

#[test]
fn a_fresh_instance_is_valid_and_its_values_have_origins() {
    let place = Place::with_instance(&[]);
    let done = place.hind(&["check", "config", "i", "--print-effective"]);
    assert_eq!((done.status, done.err.as_str()), (0, ""), "{done:?}");
    assert!(done.out.ends_with("i: valid\n"), "{}", done.out);
    let file_size = done
        .out
        .lines()
        .find(|line| line.starts_with("journal-file-size = "))
        .expect("effective");
    assert!(file_size.contains("broker.xml:"), "{file_size}");
    assert!(
        done.out.lines().any(|line| line.ends_with("(default)")),
        "{}",
        done.out
    );
    let done = place.artemis(&["check", "config", "--json"]);
    assert!(
        done.status == 0 && done.out.starts_with("{\"valid\":true,\"errors\":[],"),
        "{done:?}"
    );
}

#[test]
fn the_memory_that_messages_may_take_is_shown_as_a_number_with_its_origin() {
    let place = Place::with_instance(&[]);
    let shown = |name: &str| {
        let done = place.hind(&["check", "config", "i", "--print-effective"]);
        let lines = done.out.lines().map(str::to_owned);
        let mut shown = lines.filter(|line| line.starts_with(name));
        shown.next().expect("a value in force")
    };
    let computed = shown("global-max-size (computed) = ");
    let (number, origin) = computed
        .trim_start_matches("global-max-size (computed) = ")
        .split_once("  (")
        .expect("a value and its origin");
    assert!(
        number.parse::<u64>().is_ok_and(|bytes| bytes > 0),
        "{computed}"
    );
    assert!(origin.starts_with("50% of "), "{computed}");
    let broker = place.read("i/etc/broker.xml");
    let written = "<global-max-size>123M</global-max-size>\n      <disk-scan-period>";
    place.write(
        "i/etc/broker.xml",
        &broker.replace("<disk-scan-period>", written),
    );
    let written = shown("global-max-size = ");
    assert!(
        written.contains("= 128974848  (") && written.contains("broker.xml:"),
        "{written}"
    );
}

#[test]
fn all_errors_of_all_files_are_reported_with_their_lines() {
    let place = Place::with_instance(&[]);
    let broker = place
        .read("i/etc/broker.xml")
        .replace("journal-pool-files", "journal-pol-files")
        .replace(">90<", ">nine<");
    let line = |text: &str, part: &str| {
        text.lines()
            .position(|line| line.contains(part))
            .expect(part)
            + 1
    };
    let (pool, usage) = (
        line(&broker, "<journal-pol-files>"),
        line(&broker, ">nine<"),
    );
    place.write("i/etc/broker.xml", &broker);
    let login = place
        .read("i/etc/login.config")
        .replace("PropertiesLoginModule", "InVMLoginModule");
    place.write("i/etc/login.config", &login);
    let log = place
        .read("i/etc/log4j2.properties")
        .replace("monitorInterval = 5", "monitorInterval = often");
    place.write("i/etc/log4j2.properties", &log);
    let done = place.hind(&["check", "config", "i"]);
    assert_eq!(done.status, 1);
    let expected = [
        format!("broker.xml:{pool}:"),
        "<journal-pool-files>?".to_owned(),
        format!("broker.xml:{usage}:"),
        format!("login.config:{}:", line(&login, "InVMLoginModule")),
        "is not supported yet; refusing to start because logins would not be checked as written"
            .to_owned(),
        format!("log4j2.properties:{}:", line(&log, "= often")),
        "i: 4 errors".to_owned(),
    ];
    for text in expected {
        assert!(done.err.contains(&text), "no {text:?} in {}", done.err);
    }
    let done = place.hind(&["check", "config", "i", "--json"]);
    assert_eq!((done.status, done.err.as_str()), (1, ""));
    assert!(
        done.out
            .starts_with("{\"valid\":false,\"errors\":[{\"file\":"),
        "{}",
        done.out
    );
    assert!(
        done.out.contains(&format!("\"line\":{pool},")),
        "{}",
        done.out
    );
}

/// An instance whose broker.xml has `elements` at the start of `<core>`.
fn instance_with(elements: &str) -> Place {
    let place = Place::with_instance(&[]);
    let broker = place.read("i/etc/broker.xml");
    let name = "<name>0.0.0.0</name>";
    let changed = broker.replace(name, &format!("{name}{elements}"));
    place.write("i/etc/broker.xml", &changed);
    place
}

const WARNED: &str = "<log-journal-write-rate>true</log-journal-write-rate>";

#[test]
fn an_error_does_not_hide_the_warnings() {
    let place = instance_with(&format!("{WARNED}<id-cache-size>many</id-cache-size>"));
    let done = place.hind(&["check", "config", "i"]);
    assert!(done.err.ends_with("i: 1 error\n"), "{done:?}");
    assert!(done.out.contains("<log-journal-write-rate>"), "{done:?}");
    let done = place.hind(&["check", "config", "i/etc/broker.xml", "--json"]);
    assert!(done.out.contains("\"level\":\"warn\""), "{done:?}");
    let done = place.artemis(&["run"]);
    let lines: Vec<&str> = done.err.lines().collect();
    assert!(
        matches!(lines[..], [error, warning] if error.contains("<id-cache-size>") && warning.starts_with("warn: ")),
        "{done:?}"
    );
}

#[test]
fn strict_fails_on_warnings_and_passes_a_fresh_instance() {
    let done = instance_with("").hind(&["check", "config", "i", "--strict"]);
    assert_eq!(done.status, 0, "{done:?}");
    let place = instance_with(WARNED);
    assert_eq!(place.hind(&["check", "config", "i"]).status, 0);
    let done = place.hind(&["check", "config", "i", "--strict"]);
    assert_eq!((done.status, done.err.as_str()), (1, "i: 1 warning\n"));
    let done = place.hind(&["check", "config", "i", "--strict", "--json"]);
    assert!(
        done.status == 1 && done.out.starts_with("{\"valid\":false,\"errors\":[],"),
        "{done:?}"
    );
}

#[test]
fn a_single_file_can_be_checked() {
    let place = Place::with_instance(&[]);
    assert_eq!(
        place.hind(&["check", "config", "i/etc/broker.xml"]).status,
        0
    );
    place.write("bad.xml", "<configuration xmlns=\"urn:activemq\">\n<core xmlns=\"urn:activemq:core\">\n<nmae>x</nmae>\n</core></configuration>");
    let done = place.hind(&["check", "config", "bad.xml"]);
    assert_eq!(done.status, 1);
    assert!(
        done.err.starts_with("error: bad.xml:3:1:") && done.err.contains("<name>?"),
        "{}",
        done.err
    );
    let done = place.hind(&["check", "config", "missing.xml"]);
    assert!(
        done.status == 1 && done.err.contains("missing.xml"),
        "{done:?}"
    );
}

#[test]
fn a_missing_roles_file_is_a_warning_and_users_are_still_reloaded() {
    let place = run::place(&["--require-login"]);
    std::fs::remove_file(place.path("i/etc/artemis-roles.properties")).expect("removed");
    let done = place.hind(&["check", "config", "i", "--strict"]);
    assert!(
        done.status == 1
            && done
                .out
                .contains("artemis-roles.properties: the file is missing"),
        "{done:?}"
    );
    let broker = Running::start(&place, &[]);
    assert_eq!(broker.login("bob", "builder"), "ERROR");
    place.write("i/etc/artemis-users.properties", "bob = builder\n");
    assert_eq!(broker.login("bob", "builder"), "CONNECTED");
}

#[test]
fn companions_in_utf16_or_latin1_and_with_any_line_end_are_read() {
    let place = run::place(&["--require-login"]);
    let write = |name: &str, bytes: &[u8]| std::fs::write(place.path(name), bytes).expect(name);
    for name in [
        "i/etc/login.config",
        "i/etc/log4j2.properties",
        "i/etc/artemis-roles.properties",
    ] {
        let text = format!("\u{feff}{}", place.read(name).replace('\n', "\r"));
        write(
            name,
            &text
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect::<Vec<u8>>(),
        );
    }
    let properties = b"\xef\xbb\xbf# Saved on Windows\r\nname=marked\r\n";
    write("i/etc/broker.properties", properties);
    let users = "i/etc/artemis-users.properties";
    write(users, b"# caf\xe9\r\nbob = b\xe4r\r\n");
    let done = place.hind(&["check", "config", "i", "--strict", "--print-effective"]);
    assert!(
        done.status == 0 && done.out.contains("name = marked"),
        "{done:?}"
    );
    let add = [
        "user",
        "add",
        "--user-command-user",
        "ann",
        "--user-command-password",
        "x",
        "--role",
        "amq",
    ];
    assert_eq!(place.artemis(&add).status, 0);
    let edited = std::fs::read(place.path(users)).expect(users);
    assert!(edited.starts_with(b"# caf\xe9\r\nbob = b\xe4r\r\nann"));
    assert_eq!(Running::start(&place, &[]).login("bob", "bär"), "CONNECTED");
}

#[test]
fn variables_come_from_the_profile_and_the_environment() {
    let place = Place::with_instance(&[]);
    let broker = place
        .read("i/etc/broker.xml")
        .replace("<name>0.0.0.0</name>", "<name>${my.name}-${MY_NAME}</name>");
    place.write("i/etc/broker.xml", &broker);
    let mut command = place.command(
        &place.path("i/bin/artemis"),
        &["check", "config", "--print-effective"],
    );
    command
        .env("ARTEMIS_CLUSTER_PROPS", "-Dother=1 -Dmy.name=one")
        .env("MY_NAME", "two");
    let done = crate::program::run(command);
    assert_eq!(done.status, 0, "{done:?}");
    assert!(done.out.contains("name = one-two"), "{}", done.out);
}

#[test]
fn the_profile_counts_with_the_launcher_and_without() {
    let place = Place::with_instance(&["--java-options=-Dmy.name=one"]);
    let broker = place.read("i/etc/broker.xml");
    place.write(
        "i/etc/broker.xml",
        &broker.replace("<name>0.0.0.0</name>", "<name>${my.name}</name>"),
    );
    for done in [
        place.hind(&["check", "config", "i", "--print-effective"]),
        place.artemis(&["check", "config", "--print-effective"]),
    ] {
        assert_eq!(done.status, 0, "{done:?}");
        assert!(done.out.contains("name = one  ("), "{}", done.out);
    }
}

#[test]
fn an_instance_in_legacy_encodings_with_java_properties_and_a_relative_include_is_read() {
    let place = Place::with_instance(&[]);
    let write =
        |name: &str, bytes: Vec<u8>| std::fs::write(place.path(name), bytes).expect("written");
    let bootstrap = format!("\u{feff}{}", place.read("i/etc/bootstrap.xml"));
    write(
        "i/etc/bootstrap.xml",
        bootstrap
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect(),
    );
    place.write(
        "i/etc/part.xml",
        "<journal-directory xmlns='urn:activemq:core'>a${file.separator}b</journal-directory>",
    );
    let broker = b"<configuration xmlns:xi='http://www.w3.org/2001/XInclude'>\r<core xmlns='urn:activemq:core'>\r\
        <name>gr\xfcn</name><xi:include href='i/etc/part.xml'/></core></configuration>";
    write("i/etc/broker.xml", broker.to_vec());
    let done = place.hind(&["check", "config", "i", "--print-effective"]);
    assert_eq!(done.status, 0, "{done:?}");
    let output = done.out + &done.err;
    for expected in [
        "name = grün ",
        "journal-directory = a/b ",
        "broker.xml:3:9: bytes that are not valid UTF-8",
    ] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
}
