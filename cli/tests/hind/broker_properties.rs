// SPDX-License-Identifier: Apache-2.0
//! Broker properties of an instance: where they are read from, and that they are read again when they change.

use crate::run::{self, Running};

#[test]
fn broker_properties_of_the_instance_count_at_start_and_as_they_change() {
    let place = run::place(&[]);
    let written = "configurationFileRefreshPeriod=50\nname=of-properties\n";
    place.write("i/etc/broker.properties", written);
    let done = place.hind(&["check", "config", "i", "--print-effective"]);
    assert!(done.out.contains("name = of-properties"), "{done:?}");
    assert!(done.out.contains("broker.properties:2)"), "{done:?}");

    let mut broker = Running::start(&place, &[]);
    let queue = "addressConfigurations.orders.queueConfigs.new.routingType=ANYCAST\n";
    place.write("i/etc/broker.properties", &format!("{written}{queue}"));
    broker.wait_for("AMQ221003: Deploying ANYCAST queue new on address orders");

    place.write("i/etc/broker.properties", "securityEnabled=ture\n");
    broker.wait_for("AMQ224069: Change detected in broker configuration file, but reload failed");
    broker.wait_for("broker.properties:1");
}

#[test]
fn files_of_a_folder_count_in_their_order_and_new_ones_too() {
    let place = run::place(&[]);
    place.write("i/etc/broker.properties", "name=not-read\n");
    std::fs::create_dir(place.path("more")).expect("a folder");
    place.write(
        "more/a.properties",
        "name=first\nconfigurationFileRefreshPeriod=50\n",
    );
    place.write("more/b.json", "{\"name\": \"second\"}");
    place.write("more/c.txt", "name=third\n");
    let folder = format!("{}/", place.path("more").display());
    let mut broker = Running::start(&place, &["--properties", &folder]);
    broker.wait_for("[second, nodeID=");
    place.write(
        "more/d.properties",
        "addressConfigurations.late.routingTypes=ANYCAST\n",
    );
    broker.wait_for("AMQ221080: Deploying address late");
    let yaml = "addressConfigurations:\n  in.yaml:\n    routingTypes: [ANYCAST]\n";
    place.write("more/e.yaml", yaml);
    broker.wait_for("AMQ221080: Deploying address in.yaml");
}

#[test]
fn a_file_that_is_named_and_not_there_refuses_the_start() {
    let place = run::place(&[]);
    let done = place.artemis(&["run", "--properties", "/no/such.properties"]);
    assert_eq!(done.status, 1, "{done:?}");
    assert!(
        done.err.contains("/no/such.properties: cannot be read"),
        "{done:?}"
    );
}

#[test]
fn the_login_config_of_a_system_property_decides_who_may_log_in() {
    let place = run::place(&["--require-login"]);
    std::fs::create_dir(place.path("i/jaas")).expect("a folder");
    place.write("i/jaas/other.config", &place.read("i/etc/login.config"));
    place.write("i/jaas/artemis-users.properties", "bob = builder\n");
    let option = "DEBUG_ARGS=-Djava.security.auth.login.config=jaas/other.config\n";
    let profile = "i/etc/artemis.profile";
    place.write(profile, &(place.read(profile) + option));
    let broker = Running::start(&place, &[]);
    assert_eq!(broker.login("bob", "builder"), "CONNECTED");
    assert_eq!(broker.login("admin", "secret"), "ERROR");
}

#[test]
fn a_security_domain_of_properties_takes_the_place_of_that_in_login_config() {
    let place = run::place(&[]);
    place.write("i/etc/other-users.properties", "bob = builder\n");
    place.write("i/etc/other-roles.properties", "amq = bob\n");
    let module = "jaasConfigs.activemq.modules.other";
    let class = "org.apache.activemq.artemis.spi.core.security.jaas.PropertiesLoginModule";
    let files = "params.\"org.apache.activemq.jaas.properties";
    let domain = format!(
        "{module}.loginModuleClass={class}\n{module}.controlFlag=required\n\
         {module}.{files}.user\"=other-users.properties\n{module}.{files}.role\"=other-roles.properties\n"
    );
    place.write("i/etc/broker.properties", &domain);
    let broker = Running::start(&place, &[]);
    assert_eq!(broker.login("bob", "builder"), "CONNECTED");
    assert_eq!(broker.login("admin", "secret"), "ERROR");
}

#[test]
fn a_weakening_line_that_artemis_ignores_prevents_only_the_first_start() {
    for line in [
        "persistence-enabled=false\n",
        "\u{feff}journalDatasync=false\n",
    ] {
        let place = run::place(&[]);
        place.write("i/etc/broker.properties", line);
        for command in [
            &["check", "config", "i"][..],
            &["run", "--instance", "i"],
            &["upgrade", "i", "--dry-run"],
        ] {
            let done = place.hind(command);
            let text = format!("{}{}", done.out, done.err);
            assert!(
                done.status != 0 && text.contains("Artemis ignores this line"),
                "{done:?}"
            );
        }
        place.write("i/etc/broker.properties", "");
        Running::start(&place, &[]).kill();
        place.write("i/etc/broker.properties", line);
        let done = place.hind(&["check", "config", "i"]);
        assert!(
            done.status == 0 && done.out.contains("Artemis ignores this line"),
            "{done:?}"
        );
    }
}
