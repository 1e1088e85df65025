// SPDX-License-Identifier: Apache-2.0
//! The settings that management has stored in real brokers.

use bytes::BytesMut;
use hind_engine::journal::record::{Record, SettingKind, Table};
use hind_migration::Options;
use hind_migration::settings::Settings;
use hind_model::address::settings::{AddressSettingsOverrides, DeletionPolicy};
use hind_model::settings::{DivertDeployment, DivertRouting};
use hind_model::value::core::{put_java, put_simple};

use crate::recorded_state::{Imported, Recording, VERSIONS};

impl Imported {
    fn setting(&self, kind: SettingKind, name: &str) -> Option<&str> {
        self.records.iter().find_map(|it| match it {
            Record::Setting(it) if it.kind == kind && *it.name == *name => Some(&*it.text),
            _ => None,
        })
    }

    fn entry(&self, table: Table, key: &str) -> (u64, String) {
        let found = self.records.iter().find_map(|it| match it {
            Record::ClusterEntry(it) if it.table() == table && it.texts().0 == key => Some(it),
            _ => None,
        });
        found
            .map(|it| (it.time, it.texts().1.into()))
            .expect("an entry")
    }

    #[track_caller]
    fn assert_setting_has(&self, kind: SettingKind, name: &str, members: &[&str]) {
        let text = self.setting(kind, name).expect("a setting");
        for member in members {
            assert!(text.contains(member), "{member} is not in {text}");
        }
    }
}

#[test]
fn binary_and_json_address_settings_keep_their_values() {
    let members = [
        r#""addressFullMessagePolicy":"BLOCK""#,
        r#""maxSizeBytes":1048576"#,
        r#""pageSizeBytes":65536"#,
        r#""maxDeliveryAttempts":7"#,
        r#""redeliveryMultiplier":1.5"#,
        r#""deadLetterAddress":"DLQ""#,
        r#""slowConsumerCheckPeriod":5"#,
    ];
    for version in VERSIONS {
        let imported = Recording::of(version).import();
        imported.assert_setting_has(SettingKind::Address, "set.#", &members);
        assert_eq!(imported.warnings("settings"), [""; 0], "{version}");
        let counts = &imported.summary.counts;
        assert!(counts.contains(&("address settings", 1)), "{counts:?}");
    }
}

#[test]
fn an_invalid_address_setting_is_named_and_the_others_of_its_match_are_kept() {
    let imported = Recording::of("2.44.0").replace("BLOCK", "BLICK").import();
    assert_eq!(
        imported
            .warnings(r#"without "addressFullMessagePolicy""#)
            .len(),
        1
    );
    imported.assert_setting_has(SettingKind::Address, "set.#", &["maxDeliveryAttempts"]);
}

#[test]
fn security_settings_diverts_and_users_are_imported() {
    let roles = [
        r#""send":["amq","writers"]"#,
        r#""consume":["amq","readers"]"#,
    ];
    let divert = [
        r#""address":"d.in","forwarding-address":"out","exclusive":true"#,
        r#""filter-string":"color = 'red'","routing-type":"ANYCAST","routing-name":"route""#,
        r#""properties":{"via":"#,
    ];
    for version in VERSIONS {
        let imported = Recording::of(version).import();
        imported.assert_setting_has(SettingKind::Security, "sec.#", &roles);
        if version < "2.36" {
            // These versions cannot load the record of a divert with a transformer.
            assert_eq!(imported.setting(SettingKind::Divert, "made"), None);
            assert_eq!(imported.warnings(r#"divert "made""#).len(), 1, "{version}");
        } else {
            imported.assert_setting_has(SettingKind::Divert, "made", &divert);
        }
        imported.assert_setting_has(SettingKind::Divert, "file", &["f.in"]);
        let [admin, ann, bob] = &imported.summary.users[..] else {
            panic!("{version}: {:?}", imported.summary.users);
        };
        assert_eq!((&*admin.name, &*bob.password), ("admin", "plain"));
        assert_eq!(ann.roles, ["writers", "readers"]);
        assert!(ann.password.starts_with("ENC("), "{version}");
    }
}

#[test]
fn a_bridge_is_imported_with_the_connector_that_it_names() {
    for version in &VERSIONS[1..] {
        let imported = Recording::of(version).import();
        let (_, url) = imported.entry(Table::Connectors, "far");
        assert!(url.contains("tcp://127.0.0.1:"), "{url}");
        let (_, json) = imported.entry(Table::Bridges, "span");
        for member in [r#"retry-interval":1234"#, r#"user":"bob"#, r#"["far"]"#] {
            assert!(json.contains(member), "{member} in {json}");
        }
    }
}

#[test]
fn what_hind_cannot_deploy_is_left_out_and_named() {
    let recording = Recording::of("2.44.0").replace("AddHeaders", "OwnHeaders");
    let imported = recording.replace("tcp://", "udp://").import();
    for name in [
        "OwnHeadersTransformer",
        r#"connector "far""#,
        r#"bridge "span""#,
    ] {
        assert_eq!(imported.warnings(name).len(), 1, "{name}");
    }
    assert_eq!(imported.setting(SettingKind::Divert, "made"), None);
}

#[test]
fn a_divert_that_is_still_in_broker_xml_is_left_to_the_file() {
    let mut options = Options::default();
    options.settings.base.diverts = vec![DivertDeployment {
        name: "file".into(),
        address: "f.in".into(),
        forwarding: vec!["elsewhere".into()],
        filter: String::new(),
        exclusive: false,
        routing: DivertRouting::Strip,
        headers: Vec::new(),
        routing_name: None,
    }];
    let imported = Recording::of("2.44.0").import_with(&options);
    assert_eq!(imported.setting(SettingKind::Divert, "file"), None);
    assert!(imported.warnings(r#"divert "file""#).is_empty());
    assert!(imported.setting(SettingKind::Divert, "made").is_some());
}

#[test]
fn config_delete_diverts_keeps_a_stored_divert_out() {
    let mut options = Options::default();
    let force = AddressSettingsOverrides {
        config_delete_diverts: Some(DeletionPolicy::Force),
        ..AddressSettingsOverrides::default()
    };
    options
        .settings
        .base
        .address_settings
        .put("f.#", Some(force));
    let imported = Recording::of("2.44.0").import_with(&options);
    assert_eq!(imported.setting(SettingKind::Divert, "file"), None);
    assert_eq!(imported.warnings(r#"divert "file""#).len(), 1);
    assert!(imported.setting(SettingKind::Divert, "made").is_some());
}

#[test]
fn a_grouping_decision_is_imported_and_a_routers_cache_is_named() {
    let (mut group, mut pair) = (BytesMut::new(), BytesMut::new());
    for text in ["g.orders", "orders1234"] {
        put_simple(text, &mut group);
    }
    for text in ["$.BC.router", "key", "node"] {
        put_java(text, &mut pair);
    }
    let mut settings = Settings::default();
    assert_eq!(
        (settings.read(20, &group), settings.read(50, &pair)),
        (Ok(()), Ok(()))
    );
    let (mut imported, mut summary) = (Imported::default(), Default::default());
    let result = settings.finish(&Options::default(), &mut 9, &mut imported, &mut summary);
    result.expect("a sink in memory");
    imported.summary = summary;
    assert_eq!(
        imported.entry(Table::Groups, "g.orders"),
        (0, "orders1234".into())
    );
    assert_eq!(imported.warnings("$.BC.router").len(), 1);
}
