// SPDX-License-Identifier: Apache-2.0
//! Locks that decide whether acceptors are open.

use std::time::Duration;

use hind_config::{ConfigError, Loaded, load};
use hind_model::ha::policy::LockService;

/// A broker.xml with this lock coordinator, and an acceptor that names `clients`.
fn read(lock: &str) -> Result<Loaded, Vec<ConfigError>> {
    let text = format!(
        "<configuration><core xmlns=\"urn:activemq:core\"><lock-coordinators>{lock}</lock-coordinators>\n\
         <acceptors><acceptor name=\"a\" lock-coordinator=\"clients\">tcp://localhost:1</acceptor></acceptors></core></configuration>"
    );
    load("broker.xml", &mut |_| Ok(text.clone()), &|_| None)
}

const FILES: &str =
    "<class-name>org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager</class-name>";
const FOLDER: &str = "<properties><property key=\"locks-folder\" value=\"/locks\"/></properties>";

#[test]
fn an_acceptor_has_its_lock() {
    let inside = format!("{FILES}<lock-id>id</lock-id><check-period>100</check-period>{FOLDER}");
    let lock = format!(
        "<lock-coordinator name=\"clients\" auto-start=\"false\">{inside}</lock-coordinator>"
    );
    let settings = read(&lock).expect("valid").settings;
    let lock = &settings.lock_coordinators[0];
    assert_eq!((&*lock.name, &*lock.lock_id), ("clients", "id"));
    assert_eq!(lock.check_period, Duration::from_millis(100));
    assert!(!lock.auto_start);
    let locks_folder = "/locks".to_owned();
    assert_eq!(lock.service, LockService::File { locks_folder });
    let named = settings.acceptors[0].lock_coordinator.as_ref();
    assert_eq!(named.map(|(name, _)| &**name), Some("clients"));
}

fn leased(id: &str, properties: &[(&str, &str)]) -> String {
    let property =
        |(key, value): &(&str, &str)| format!("<property key=\"{key}\" value=\"{value}\"/>");
    format!(
        "<lock-coordinator name=\"clients\"><class-name>org.apache.artemis.lock.kube.KubeLockManager</class-name>\
         <lock-id>{id}</lock-id><properties>{}</properties></lock-coordinator>",
        properties.iter().map(property).collect::<String>()
    )
}

#[test]
fn a_kubernetes_lease_has_the_properties_and_defaults_of_artemis() {
    let lease = |id, properties: &[_]| {
        let mut settings = read(&leased(id, properties)).expect("valid").settings;
        let LockService::Kubernetes(lease) = settings.lock_coordinators.remove(0).service else {
            panic!("not a Lease");
        };
        let names = [lease.hostname, lease.namespace, lease.name];
        (
            names.map(Option::unwrap_or_default),
            lease.timeout.as_secs(),
        )
    };
    let unset = ["", "", ""].map(String::from);
    assert_eq!(lease("id", &[("lease-timeout", "-1")]), (unset, 30));
    let all = [
        ("hostname", "h"),
        ("namespace", "n"),
        ("lease-name", "l"),
        ("lease-timeout", "5"),
    ];
    assert_eq!(
        lease("My_Lock", &all),
        (["h", "n", "l"].map(String::from), 5)
    );
}

#[test]
fn what_would_leave_an_acceptor_without_its_lock_is_an_error() {
    let one = |name: &str, id: &str| {
        format!(
            "<lock-coordinator name=\"{name}\">{FILES}<lock-id>{id}</lock-id>{FOLDER}</lock-coordinator>"
        )
    };
    for (lock, expected) in [
        (
            one("client", "id"),
            "no <lock-coordinator> has the name \"clients\"",
        ),
        (one("clients", "../id"), "\"../id\" is not a valid lock id"),
        (one("clients", "id").replace(FOLDER, ""), "locks-folder"),
        (leased("My_Lock", &[]), "\"My_Lock\" is not a valid lock id"),
        (
            leased("id", &[("namespace", "a/b")]),
            "\"a/b\" is not a valid value for namespace",
        ),
        (leased("id", &[("lease-ttl", "5")]), "unknown property"),
    ] {
        let errors = read(&lock).expect_err(expected);
        let said: Vec<_> = errors.iter().map(ToString::to_string).collect();
        assert!(
            said.iter().any(|it| it.contains(expected)),
            "{expected}: {said:?}"
        );
    }
}
