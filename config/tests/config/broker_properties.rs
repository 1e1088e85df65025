// SPDX-License-Identifier: Apache-2.0
//! Broker properties over a broker.xml, among them all that Artemis 2.44 exported of a wide one (`exportConfigAsProperties`).

use std::collections::BTreeSet;

use hind_config::security::login_config::{ControlFlag, LoginConfig};
use hind_config::{BrokerProperties, ConfigError, Loaded, load_with};

const EXPORTED_XML: &str = include_str!("../data/exported/broker.xml");
const EXPORTED: &str = include_str!("../data/exported/broker.properties");

fn read(xml: &str, properties: &[BrokerProperties]) -> Result<Loaded, Vec<ConfigError>> {
    load_with(
        "broker.xml",
        properties,
        &mut |_| Ok(xml.to_owned()),
        &|name| (name == "PORT").then(|| "5000".to_owned()),
    )
}

/// `<core>` with `inside` in it, changed by `properties`.
fn changed(inside: &str, properties: &str) -> Result<Loaded, Vec<ConfigError>> {
    let xml =
        format!("<configuration><core xmlns=\"urn:activemq:core\">{inside}</core></configuration>");
    let properties = BrokerProperties::parse("broker.properties", properties).expect("properties");
    read(&xml, &[properties])
}

/// Names and values in force.
fn values(loaded: &Loaded) -> BTreeSet<(String, String)> {
    let all = loaded.settings.effective().iter();
    all.map(|it| (it.name.clone(), it.value.clone())).collect()
}

#[test]
fn what_artemis_exports_says_the_same_as_the_broker_xml_that_it_had() {
    let xml = read(EXPORTED_XML, &[]).expect("a configuration");
    let exported = changed("", EXPORTED);
    let exported = exported.unwrap_or_else(|errors| panic!("{errors:#?}"));
    let unknown: Vec<String> = exported
        .notes
        .iter()
        .map(ToString::to_string)
        .filter(|note| note.contains("unknown"))
        .collect();
    assert_eq!(unknown, Vec::<String>::new());
    let different: Vec<_> = values(&xml)
        .difference(&values(&exported))
        // Artemis does not export plugins.
        .filter(|(name, _)| !name.starts_with("broker-plugins"))
        .cloned()
        .collect();
    assert_eq!(different, []);
}

#[test]
fn what_hind_exports_says_the_same_as_its_broker_xml() {
    let created = [
        include_str!("../data/created/default.xml"),
        include_str!("../data/created/clustered.xml"),
        include_str!("../data/created/shared-store-backup.xml"),
    ];
    for xml in created.into_iter().chain([EXPORTED_XML]) {
        let text = hind_config::export("broker.xml", &[], &mut |_| Ok(xml.to_owned()), &|_| None);
        let text = text.expect("a configuration");
        let again = changed("", &text).unwrap_or_else(|errors| panic!("{errors:#?}\n{text}"));
        let notes = again.notes.iter().map(|note| &note.text);
        let rejected: Vec<_> = notes
            .filter(|it| BrokerProperties::is_rejection(it))
            .collect();
        assert!(rejected.is_empty(), "{rejected:#?}");
        let (before, after) = (values(&read(xml, &[]).expect("valid")), values(&again));
        // Address settings are shown as written, and the export has sizes in bytes.
        let in_bytes = |(name, value): (String, String)| {
            let mebibytes = value.trim_end_matches('b').strip_suffix('M');
            let bytes = mebibytes.and_then(|it| it.parse::<u64>().ok());
            let bytes = bytes.filter(|_| name.starts_with("address-settings"));
            (name, bytes.map_or(value, |it| (it << 20).to_string()))
        };
        let before: BTreeSet<_> = before.into_iter().map(in_bytes).collect();
        let different: Vec<_> = before.symmetric_difference(&after).collect();
        assert!(different.is_empty(), "{different:#?}");
    }
}

#[test]
fn an_export_has_artemis_names_and_no_password() {
    let xml = EXPORTED_XML.replace("backlog=7", "keyStorePassword=hidden");
    let text = hind_config::export("broker.xml", &[], &mut |_| Ok(xml.clone()), &|_| None);
    let text = text.expect("a configuration");
    for line in [
        "clusterPassword=**redacted**",
        "acceptorConfigurations.stomp.params.keyStorePassword=**redacted**",
        "acceptorConfigurations.stomp.params.port=64613",
        "HAPolicyConfiguration=REPLICATION_PRIMARY_QUORUM_VOTING",
        "securityRoles.#.guest.send=true",
        "addressSettings.#.addressFullMessagePolicy=BLOCK",
        "clusterConfigurations.cc.staticConnectors=other",
        "IDCacheSize=3000",
        "messageCounterSamplePeriod=10000",
    ] {
        assert!(text.lines().any(|it| it == line), "{line} in\n{text}");
    }
}

#[test]
fn the_properties_of_built_in_plugins_become_options_and_a_misspelt_one_is_noted() {
    let init = "brokerPlugins.\"org.apache.activemq.artemis.core.server.plugin.impl.LoggingActiveMQServerPlugin.class\".init";
    let loaded = changed(
        "",
        &format!("{init}=LOG_SESSION_EVENTS=True,LOG_SENDING_EVENTS=no,LOG_CONSUMER_EVENT=true"),
    );
    let loaded = loaded.expect("a configuration");
    let plugins = loaded.settings.node().engine.management.plugins();
    assert_eq!(
        plugins,
        [hind_model::settings::PluginOption::LogSessions]
            .into_iter()
            .collect()
    );
    let is_noted =
        |note: &hind_config::Note| note.text.ends_with("did you mean LOG_CONSUMER_EVENTS?");
    assert!(loaded.notes.iter().any(is_noted), "{:?}", loaded.notes);
}

#[test]
fn checksums_are_the_adler_32_of_keys_and_values() {
    let checksum = |file, text| {
        BrokerProperties::parse(file, text)
            .expect("valid")
            .checksum()
    };
    let expected = BrokerProperties::file_checksum(b"name=zb.c=2");
    assert_eq!(expected, 0x188a_03bb);
    assert_eq!(
        checksum("a.properties", "# x\nname = y\nb.c:2\nname=z\n"),
        expected
    );
    assert_eq!(checksum("a.json", r#"{"name":"z","b":{"c":2}}"#), expected);
}

#[test]
fn a_queue_may_say_itself_on_which_address_it_is() {
    let ordered = "queueConfigurations.q.address=a\n\
         queueConfigurations.q.routingType=ANYCAST\n\
         queueConfigurations.q.maxConsumers=5";
    let lines: Vec<_> = ordered.lines().rev().collect();
    let nested = "addressConfigurations.a.queueConfigs.q.routingType=ANYCAST\n\
         addressConfigurations.a.queueConfigs.q.maxConsumers=5";
    let expected = changed("", nested).expect("a configuration");
    for properties in [ordered, &lines.join("\n")] {
        let loaded = changed("", properties).expect("a configuration");
        assert_eq!(values(&loaded), values(&expected), "{properties}");
        assert!(loaded.notes.is_empty(), "{:?}", loaded.notes);
    }
}

/// What is in force under `name`, in the order of the file.
fn in_force<'a>(loaded: &'a Loaded, name: &str) -> Vec<&'a str> {
    let all = loaded.settings.effective().iter();
    let named = all.filter(|it| it.name == name);
    named.map(|it| it.value.as_str()).collect()
}

fn errors(inside: &str, properties: &str) -> Vec<String> {
    let errors = changed(inside, properties).expect_err("an error");
    errors.iter().map(ToString::to_string).collect()
}

const ACCEPTOR: &str = "<acceptors><acceptor name=\"a\">tcp://0.0.0.0:1?protocols=STOMP;backlog=2</acceptor>\
    <acceptor name=\"b\">tcp://0.0.0.0:3</acceptor></acceptors>";

#[test]
fn a_property_rules_over_the_broker_xml_and_a_later_one_over_it() {
    let loaded = changed(
        &format!("<name>x</name><journal-min-files>2</journal-min-files>{ACCEPTOR}"),
        "name=y\nname=z\nacceptorConfigurations.a.params.port=${PORT}\n\
         acceptorConfigurations.a.params.backlog=9\nacceptorConfigurations.a.params.protocols=-\nacceptorConfigurations.b=-\n\
         acceptorConfigurations.c.factoryClassName=org.apache.activemq.artemis.core.remoting.impl.netty.NettyAcceptorFactory\n\
         acceptorConfigurations.c.params.port=4\nacceptorConfigurations.c.extraParams.anycastPrefix=q.",
    );
    let settings = loaded.expect("a configuration").settings;
    assert_eq!(settings.name, "z");
    assert_eq!(settings.journal.min_files, 2);
    let doors: Vec<_> = settings.acceptors.iter().collect();
    let shown = |index: usize| {
        let door = doors[index];
        (door.name.as_str(), door.hosts[0].as_str(), door.port)
    };
    assert_eq!(doors.len(), 2);
    assert_eq!(
        (shown(0), doors[0].backlog),
        (("a", "0.0.0.0", 5000), Some(9))
    );
    assert_eq!(doors[0].protocols.len(), 6);
    assert_eq!(shown(1), ("c", "localhost", 4));
    assert_eq!(doors[1].anycast_prefixes, ["q."]);
}

#[test]
fn a_queue_gets_its_routing_type_in_any_order_of_properties() {
    let loaded = changed(
        "",
        "addressConfigurations.\"a.b\".queueConfigs.q.durable=false\n\
         addressConfigurations.\"a.b\".queueConfigs.q.filterString=x = 1\n\
         addressConfigurations.\"a.b\".queueConfigs.q.routingType=ANYCAST\n\
         addressConfigurations.\"a.b\".queueConfigs.q.maxConsumers=5\n\
         addressConfigurations.c.routingTypes=ANYCAST,MULTICAST\n\
         addressConfigurations.c.queueConfigs.d.address=c",
    );
    let loaded = loaded.expect("a configuration");
    assert_eq!(in_force(&loaded, "addresses[a.b]"), ["ANYCAST"]);
    assert_eq!(
        in_force(&loaded, "addresses[a.b]/ANYCAST[q]/durable"),
        ["false"]
    );
    assert_eq!(
        in_force(&loaded, "addresses[a.b]/ANYCAST[q]/max-consumers"),
        ["5"]
    );
    assert_eq!(in_force(&loaded, "addresses[c]"), ["ANYCAST", "MULTICAST"]);
    let queues: Vec<_> = loaded
        .settings
        .addresses
        .iter()
        .map(|it| it.queues.len())
        .collect();
    assert_eq!(queues, [1, 1]);
}

#[test]
fn a_permission_is_given_to_a_role_and_taken_from_it() {
    let xml = "<security-settings><security-setting match=\"#\"><permission type=\"send\" roles=\"a, b\"/>\
        <permission type=\"browse\" roles=\"a\"/></security-setting></security-settings>";
    let loaded = changed(
        xml,
        "securityRoles.#.a.send=false\nsecurityRoles.#.c.send=true\nsecurityRoles.#.a.browse=false\n\
         securityRoles.\"events\\:\\:sub.1\".c.consume=true",
    );
    let loaded = loaded.expect("a configuration");
    assert_eq!(in_force(&loaded, "security-settings[#]/send"), ["b,c"]);
    assert_eq!(
        in_force(&loaded, "security-settings[#]/browse"),
        Vec::<&str>::new()
    );
    assert_eq!(
        in_force(&loaded, "security-settings[events::sub.1]/consume"),
        ["c"]
    );
}

#[test]
fn a_pair_is_made_by_properties_alone() {
    let loaded = changed(
        "",
        "connectorConfigurations.me.params.port=1\nconnectorConfigurations.other.params.port=2\n\
         clusterUser=u\nclusterPassword=p\n\
         clusterConfigurations.c.connectorName=me\nclusterConfigurations.c.staticConnectors=other\n\
         HAPolicyConfiguration=REPLICATION_BACKUP_QUORUM_VOTING\n\
         HAPolicyConfiguration.allowFailBack=true\nHAPolicyConfiguration.groupName=g",
    );
    let loaded = loaded.expect("a configuration");
    let name = "ha-policy/replication/backup/group-name";
    assert_eq!(in_force(&loaded, name), ["g"]);
}

#[test]
fn unknown_and_unsupported_properties_are_noted_and_ignored() {
    let loaded = changed(
        "",
        "securityEnabld=false\naddressSettings.#.maxSizeByte=1\nconnectorServiceConfigurations.m.name=m",
    );
    let loaded = loaded.expect("a configuration");
    let notes: Vec<String> = loaded.notes.iter().map(ToString::to_string).collect();
    assert_eq!(
        notes,
        [
            "broker.properties:1: unknown property securityEnabld in securityEnabld has no effect: \
             did you mean securityEnabled?",
            "broker.properties:2: unknown property maxSizeByte in addressSettings.#.maxSizeByte has no effect: \
             did you mean maxSizeBytes?",
            "broker.properties:3: <connector-services> is not supported yet and has no effect: Hind cannot load Java classes \
             (manual: Replacing plugins, guides/plugins.md)"
        ]
    );
}

#[test]
fn an_invalid_value_is_an_error_where_security_or_storage_depends_on_it() {
    let table = [
        (
            "\nsecurityEnabled=ture",
            "broker.properties:2:1: \"ture\" is not a valid value for <security-enabled>; expected true or false: did you mean true?",
        ),
        (
            "acceptorConfigurations.a.factoryClassName=invm.InVMAcceptorFactory",
            "broker.properties:1:1: acceptorConfigurations.a.factoryClassName: \"invm.InVMAcceptorFactory\" is a Java class, which Hind cannot load \
             (manual: Replacing plugins, guides/plugins.md); \
             expected org.apache.activemq.artemis.core.remoting.impl.netty.NettyAcceptorFactory or \
             org.apache.activemq.artemis.core.remoting.impl.netty.NettyConnectorFactory",
        ),
        (
            "HAPolicyConfiguration.groupName=g",
            "broker.properties:1:1: HAPolicyConfiguration.groupName: no HA policy is set; expected a line that sets HAPolicyConfiguration before this one",
        ),
        (
            "securityRoles.#.a.send=si",
            "broker.properties:1:1: securityRoles.#.a.send: \"si\" is not a valid value; expected true or false",
        ),
    ];
    for (properties, expected) in table {
        assert_eq!(errors("", properties), [expected]);
    }
}

#[test]
fn any_other_property_that_cannot_be_applied_is_skipped_with_a_warning() {
    let lines = [
        "name=-",
        "idCacheSize=many",
        "journalDatasync=ture",
        "addressSettings.\"a.b=1",
        "addressSettings.#.addressFullMessagePolicy=SPILL",
        "acceptorConfigurations.a.params.backlog=x",
        "acceptorConfigurations.a.params.wireFormat.tight=true",
    ];
    for line in lines {
        let loaded = changed("<name>n</name><id-cache-size>7</id-cache-size>", line).expect(line);
        let notes: Vec<String> = loaded.notes.iter().map(ToString::to_string).collect();
        assert!(
            matches!(&notes[..], [note] if note.starts_with("broker.properties:1: ") && note.contains("it is ignored")),
            "{line}: {notes:?}"
        );
        assert_eq!(in_force(&loaded, "id-cache-size"), ["7"]);
        assert!(loaded.settings.name == "n" && loaded.settings.journal.datasync);
    }
}

#[test]
fn booleans_and_longs_are_converted_as_in_artemis() {
    for (word, value) in [
        ("False", false),
        ("TRUE", true),
        ("no", false),
        ("On", true),
        ("0", false),
    ] {
        let loaded = changed("", &format!("persistenceEnabled={word}")).expect(word);
        assert_eq!(
            (loaded.settings.persistence_enabled, loaded.notes.len()),
            (value, 0),
            "{word}"
        );
    }
    let loaded = changed("", "globalMaxMessages=2K").expect("a unit");
    assert_eq!(in_force(&loaded, "global-max-messages"), ["2048"]);
}

#[test]
fn an_in_vm_acceptor_of_properties_opens_no_port() {
    let class = "org.apache.activemq.artemis.core.remoting.impl.invm.InVMAcceptorFactory";
    let lines = format!(
        "acceptorConfigurations.a.factoryClassName={class}\nacceptorConfigurations.a.params.serverId=0"
    );
    assert_eq!(changed("", &lines).expect("valid").settings.acceptors, []);
}

#[test]
fn json_and_system_properties_say_the_same() {
    let json = r#"{"name": "j", "globalMaxMessages": 7, "addressSettings": {"a.b": {"expiryAddress": "e"}}}"#;
    let json = BrokerProperties::parse("a.json", json).expect("JSON");
    let pairs = [("brokerconfig.name", "s"), ("name", "t")];
    let system = BrokerProperties::system("JAVA_ARGS", pairs);
    let xml = "<configuration><core xmlns=\"urn:activemq:core\"/></configuration>";
    let loaded = read(xml, &[json, system]).expect("a configuration");
    assert_eq!(loaded.settings.name, "s");
    assert_eq!(in_force(&loaded, "global-max-messages"), ["7"]);
    assert_eq!(
        in_force(&loaded, "address-settings[a.b]/expiry-address"),
        ["e"]
    );
    let broken = BrokerProperties::parse("a.json", "{\n").expect_err("an error");
    assert_eq!(broken.len(), 1);
}

#[test]
fn security_domains_are_those_of_login_config() {
    let domains = |text: &str| {
        let properties = BrokerProperties::parse("a.properties", text).expect("properties");
        LoginConfig::of_properties(&[properties], &|_| None)
    };
    let class = "org.apache.activemq.artemis.spi.core.security.jaas.GuestLoginModule";
    let read = domains(&format!(
        "jaasConfigs.\"my.realm\".modules.g.loginModuleClass={class}\n\
         jaasConfigs.\"my.realm\".modules.g.controlFlag=sufficient\n\
         jaasConfigs.\"my.realm\".modules.g.params.\"org.apache.activemq.jaas.guest.user\"=bob\n"
    ));
    let (file, config) = &read.expect("a domain")[0];
    let realm = config.realm("my.realm").expect("understood");
    assert_eq!(
        (&**file, realm.entries[0].flag),
        ("a.properties", ControlFlag::Sufficient)
    );
    assert!(realm.admits_guests());

    let errors =
        domains("jaasConfigs.r.modules.g.flag=x\njaasConfigs.s.modules.g.controlFlag=must");
    let errors = errors.expect_err("what it demands would be lost");
    assert!(
        errors[0]
            .to_string()
            .starts_with("a.properties:1:1: jaasConfigs.r.modules.g.flag: unknown property")
    );
    assert!(
        errors[1]
            .to_string()
            .contains("'must' is not a control flag")
    );
}

#[test]
fn no_line_makes_the_reader_panic_however_it_is_damaged() {
    // The settings of addresses are exported twice.
    let lines = EXPORTED
        .lines()
        .filter(|line| !line.starts_with("addressSettings"));
    for line in lines {
        let (key, value) = line.split_once('=').expect("a property");
        let shorter = key.rsplit_once('.').map_or("", |(shorter, _)| shorter);
        let damaged = [
            format!("{shorter}={value}"),
            format!("{key}.more={value}"),
            format!("{key}=-"),
            format!("{key}="),
            format!("{key}=,=\u{fffd},"),
            format!("{key}\"={value}"),
        ];
        for line in damaged {
            // Valid or not, the line is reported.
            drop(changed(ACCEPTOR, &line));
        }
    }
}

const CLUSTERED: &str = r#"<cluster-password>x7-k</cluster-password>
    <connectors><connector name="me">tcp://a:1</connector></connectors>
    <cluster-connections><cluster-connection name="my-cluster"><connector-ref>me</connector-ref></cluster-connection></cluster-connections>"#;

/// Artemis 2.44 starts with each of these.
#[test]
fn a_property_that_artemis_only_warns_of_is_a_warning() {
    for (lines, expected) in [
        (
            "clusterConfigurations.shop.messageLoadBalancingType=OFF",
            "use its name: my-cluster",
        ),
        (
            "clusterConfigurations.my-cluster.maxHops=x",
            "it is ignored",
        ),
        (
            "clusterConfigurations.my-cluster.discoveryGroupName=none",
            "unknown discovery group",
        ),
        (
            "divertConfigurations.d.address=a",
            "the <divert> is ignored",
        ),
        (
            "divertConfigurations.d.forwardingAddress=a",
            "the <divert> is ignored",
        ),
        ("securityInvalidationInterval=x", "it is ignored"),
    ] {
        let Loaded { settings, notes } = changed(CLUSTERED, lines).expect(lines);
        assert!(
            notes.iter().any(|it| it.text.contains(expected)),
            "{lines}: {notes:?}"
        );
        let connections = settings.cluster.connections.iter();
        assert!(
            connections
                .map(|it| (&*it.name, it.max_hops))
                .eq([("my-cluster", 1)]),
            "{lines}"
        );
        assert!(settings.diverts.is_empty(), "{lines}");
    }
}

#[test]
fn a_replicated_broker_does_not_start_without_its_only_cluster_connection() {
    let lines = "clusterPassword=x7-k\nHAPolicyConfiguration=REPLICATION_PRIMARY_QUORUM_VOTING\nclusterConfigurations.c.maxHops=0";
    let errors = changed("", lines).expect_err("refused");
    assert!(
        errors[0].to_string().contains("cluster-connection"),
        "{errors:?}"
    );
}

#[test]
fn a_line_that_only_hind_applies_is_named_with_both_meanings() {
    let rows = [
        ("security-enabled=false", "only as securityEnabled", true),
        ("security-enabled=true", "only as securityEnabled", false),
        ("journalDataSync=no", "only as journalDatasync", true),
        ("idCacheSize=7", "only as IDCacheSize", false),
        (
            "journalBufferTimeout=1000",
            "journalBufferTimeout_AIO or",
            false,
        ),
        (
            "addressSettings.a.addressFullPolicy=DROP",
            "only as addressFullMessagePolicy",
            true,
        ),
        (
            "addressSettings.a.lastValueQueue=true",
            "no property lastValueQueue",
            true,
        ),
        (
            "securitySettings.a.guests.send=true",
            "only as securityRoles",
            true,
        ),
    ];
    for (line, reason, weakens) in rows {
        let notes = changed("", line).expect(line).notes;
        let note = notes.iter().find(|it| it.text.contains("Artemis ignores"));
        let text = &note.expect(line).text;
        assert!(
            text.contains(reason) && text.contains("Hind applies it"),
            "{text}"
        );
        assert_eq!(BrokerProperties::is_weakening(text), weakens, "{text}");
    }
}

#[test]
fn no_line_that_artemis_exports_and_no_setting_of_hind_alone_is_called_ignored() {
    for text in [EXPORTED, "login-throttling-enabled=false"] {
        let notes = changed("", text).expect("a configuration").notes;
        let dead = notes
            .iter()
            .filter(|it| it.text.contains("Artemis ignores"));
        assert_eq!(Vec::from_iter(dead.map(|it| &it.text)), [""; 0]);
    }
}
