// SPDX-License-Identifier: Apache-2.0
//! `properties`: the export of broker.xml, and loading it again.

use crate::program::Place;

#[test]
fn the_export_alone_configures_an_empty_broker_the_same_way() {
    let flags = "--queues orders --addresses news --name b1 --port-offset 7";
    let place = Place::with_instance(&flags.split(' ').collect::<Vec<_>>());
    let done = place.artemis(&["properties"]);
    assert_eq!((done.status, done.err.as_str()), (0, ""));
    assert!(
        done.out
            .starts_with("Exporting configuration as broker.properties\n")
    );
    let exported = place.read("broker.properties");
    for line in [
        "name=b1",
        // The only forms that Artemis reads.
        "journalFileSize=10485760",
        "journalBufferSize_NIO=501760",
        "JMXUseBrokerName=true",
        "#clusterPassword=**redacted**",
        "acceptorConfigurations.artemis.params.port=61623",
        "addressConfigurations.orders.queueConfigs.orders.routingType=ANYCAST",
    ] {
        assert!(exported.lines().any(|it| it == line), "{line}: {exported}");
    }

    let effective = || {
        let done = place.hind(&["check", "config", "i", "--strict", "--print-effective"]);
        assert_eq!(done.status, 0, "{done:?}");
        let values = done.out.lines().filter_map(|it| it.split_once("  ("));
        // Address settings are shown as written, and the export has sizes in bytes.
        let in_bytes = |it: &str| {
            it.replace("= 10M", "= 10485760")
                .replace("= 20M", "= 20971520")
        };
        let mut values: Vec<_> = values.map(|(value, _)| in_bytes(value)).collect();
        values.sort();
        values
    };
    let before = effective();
    place.write("i/etc/broker.properties", &exported);
    place.write(
        "i/etc/broker.xml",
        "<configuration xmlns='urn:activemq'><core xmlns='urn:activemq:core'/></configuration>",
    );
    assert_eq!(effective(), before);
}

#[test]
fn the_profile_applies_broker_properties_do_not_and_secrets_are_named() {
    let place = Place::with_instance(&["--java-options", "-Dwho=b2"]);
    place.write("i/etc/broker.properties", "name=other\n");
    place.write(
        "other.xml",
        "<configuration xmlns='urn:activemq'><core xmlns='urn:activemq:core'><name>${who}</name>\
         <cluster-password>secret</cluster-password></core></configuration>",
    );
    let done = place.artemis(&["properties", "--broker", "other.xml", "--output", "out"]);
    assert!(
        done.out.contains("as comments: clusterPassword"),
        "{done:?}"
    );
    let exported = place.read("out");
    assert!(exported.starts_with("name=b2\n") && !exported.contains("secret"));
}

#[test]
fn an_invalid_configuration_leaves_the_output_alone() {
    let place = Place::with_instance(&[]);
    place.write("i/etc/broker.xml", "<configuration");
    place.write("broker.properties", "kept");
    let done = place.artemis(&["properties"]);
    assert!(
        done.status == 1 && done.err.contains("broker.xml:1:"),
        "{done:?}"
    );
    assert_eq!(place.read("broker.properties"), "kept");
}
