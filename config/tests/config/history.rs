// SPDX-License-Identifier: Apache-2.0
//! `<journal-retention-directory>` and the `history-*` address settings.

use std::time::Duration;

use hind_model::history::settings::{HistorySettings, JournalRetention};

use crate::plugins::read;

fn retention(xml: &str, properties: &str) -> Option<(Option<u64>, Option<u64>)> {
    let loaded = read(xml, properties).expect("it loads");
    let JournalRetention {
        period,
        storage_limit,
    } = loaded.settings.node().engine.address_settings.retention()?;
    Some((period.map(|it| it.as_secs()), storage_limit))
}

#[test]
fn retention_comes_from_the_element_or_from_properties() {
    let element = |attributes| {
        format!("<journal-retention-directory {attributes}>r</journal-retention-directory>")
    };
    let both = element("period='2' unit='HOURS' storage-limit='1K'");
    let in_properties =
        "journalRetentionPeriod=1500\njournalRetentionMaxBytes=2K\njournalRetentionDirectory=r";
    let without_persistence = format!("<persistence-enabled>false</persistence-enabled>{both}");
    for (xml, properties, expected) in [
        (&element(""), "", Some((None, None))),
        (&element("period='1'"), "", Some((Some(86_400), None))),
        (&both, "", Some((Some(7_200), Some(1_024)))),
        (
            &both,
            "journalRetentionPeriod=-1",
            Some((None, Some(1_024))),
        ),
        (&String::new(), in_properties, Some((Some(2), Some(2_048)))),
        (&String::new(), "journalRetentionPeriod=1500", None),
        (&String::new(), "journalRetentionMaxBytes=0", None),
        (&without_persistence, "", None),
    ] {
        assert_eq!(retention(xml, properties), expected, "{xml} {properties}");
    }
    for wrong in ["period='0'", "storage-limit='much'", "unit='WEEKS'"] {
        assert!(read(&element(wrong), "").is_err(), "{wrong}");
    }
}

#[test]
fn address_settings_turn_a_history_on_and_limit_it() {
    let setting = |inside| {
        format!(
            "<address-settings><address-setting match='a.#'>{inside}</address-setting></address-settings>"
        )
    };
    let xml =
        setting("<history-enabled>true</history-enabled><history-max-bytes>1M</history-max-bytes>");
    let properties = "addressSettings.\"a.b\".historyMaxAge=5000\naddressSettings.\"a.b\".historyMaxBytes=-1\n\
        addressSettings.\"a.b\".historyKeepUnread=true\naddressSettings.\"a.b\".historyOffsetMaxIdle=5000";
    let node = read(&xml, properties).expect("it loads").settings.node();
    let on = |max_age, max_bytes| HistorySettings {
        enabled: true,
        max_age,
        max_bytes,
        keeps_unread: max_age.is_some(),
        offset_max_idle: max_age,
    };
    assert_eq!(
        ["a.b", "a.c", "b"].map(|it| node.engine.address_settings.history_for(it)),
        [
            on(Some(Duration::from_secs(5)), None),
            on(None, Some(1 << 20)),
            HistorySettings::default()
        ]
    );
    assert!(read(&setting("<history-max-age>0</history-max-age>"), "").is_err());
}

#[test]
fn a_stream_in_a_cluster_without_a_router_is_warned_of() {
    let stream = "<address-settings><address-setting match='a'><history-enabled>true</history-enabled></address-setting></address-settings>";
    let cluster = "<connectors><connector name='n'>tcp://n:1</connector></connectors><cluster-connections><cluster-connection name='c'>\
        <connector-ref>n</connector-ref></cluster-connection></cluster-connections>";
    let pair = "<cluster-user>u</cluster-user><cluster-password>secret</cluster-password>\
        <ha-policy><replication><primary/></replication></ha-policy>";
    for (parts, expected) in [
        ([stream, cluster, ""], true),
        ([stream, "", ""], false),
        ([stream, cluster, pair], false),
    ] {
        let findings = format!("{:?}", read(&parts.concat(), "").expect("it loads").notes);
        assert_eq!(findings.contains("its own history"), expected, "{findings}");
    }
}
