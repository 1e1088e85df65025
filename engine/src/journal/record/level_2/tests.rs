// SPDX-License-Identifier: Apache-2.0
//! The forms of level 2 have the bytes that release 0.2.0 writes, and no record of a client or an operator is taken for one.

use hind_model::id::{PreparedId, SettingId};

use super::*;
use crate::journal::record::tests::of_level_3;
use crate::journal::record::{Heuristic, PartKind};
use crate::journal::{Level, record::kind};

#[test]
fn every_form_is_of_an_older_kind_and_reads_back_as_its_record() {
    for record in of_level_3() {
        let form = form_of(&record).expect("level 2 stores it");
        assert_eq!(kind::level(form.kind()), Level::FIRST);
        assert_eq!(read(form), Some(record));
    }
}

#[test]
fn entries_are_security_settings_that_grant_nothing() {
    use Table::*;
    for (table, value, name, text) in [
        (Groups, "q node", "\0group\0k", "@17 q node"),
        (Deletions, "", "\0deleted\0k", "@17 "),
        (ScaleDowns, "h:1 t", "\0scale-down\0k", "@17 h:1 t"),
        (Connectors, "tcp://h", "\0connector\0k", r#""tcp://h""#),
        (Bridges, r#"{"a":1}"#, "\0bridge\0k", r#""{\"a\":1}""#),
    ] {
        let row = Row::parse(table, "k", value).expect(value);
        let stored = setting_of(&ClusterEntry::new(SettingId(5), 17, row));
        assert_eq!(
            (stored.kind, &*stored.name, &*stored.text),
            (SettingKind::Security, name, text)
        );
        assert!(crate::settings::security_json::parse(text).is_err());
    }
}

#[test]
fn a_security_setting_with_a_reserved_name_stays_a_setting() {
    for table in Table::OF_LEVEL_2 {
        let setting = Record::Setting(SettingRecord {
            id: SettingId(5),
            kind: SettingKind::Security,
            name: [prefix(table), "k"].concat().into(),
            text: r#"{"send":"admin"}"#.into(),
        });
        assert_eq!(read(setting.clone()), Some(setting));
    }
}

#[test]
fn a_malformed_entry_is_refused() {
    let setting = Record::Setting(SettingRecord {
        id: SettingId(5),
        kind: SettingKind::Security,
        name: [prefix(Table::ScaleDowns), "k"].concat().into(),
        text: "@17 target".into(),
    });
    assert_eq!(read(setting), None);
}

fn last_part() -> PreparedRecord {
    let (commit, index, kind) = (0x0102, 3, PartKind::Last);
    branch_of(&CommitPartRecord {
        id: PreparedId(7),
        part: CommitPart {
            commit,
            index,
            kind,
        },
        at: 17,
        acknowledged: Vec::new(),
    })
}

#[test]
fn the_xid_of_a_part_has_the_documented_bytes_and_is_invalid_for_clients() {
    let xid = last_part().xid;
    let global = format!("0201{}", "00".repeat(63));
    assert_eq!(xid.to_string(), format!("1212763716:{global}:0300000001"));
    assert!(!xid.is_valid());
}

#[test]
fn a_clients_branch_with_the_format_of_a_part_stays_a_branch() {
    let mut branch = last_part();
    branch.xid.global.truncate(Xid::PART_MAX);
    let branch = Record::Prepared(branch);
    assert_eq!(read(branch.clone()), Some(branch));
}

#[test]
fn a_part_that_an_operator_has_ended_at_level_1_is_over() {
    let ended = PreparedRecord {
        heuristic: Some(Heuristic::Committed),
        ..last_part()
    };
    let over = Record::PreparedEnded(PreparedId(7));
    assert_eq!(read(Record::Prepared(ended)), Some(over));
}
