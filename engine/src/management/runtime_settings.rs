// SPDX-License-Identifier: Apache-2.0
//! Stores and removes the settings, connectors and bridges that operators create at run time.

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SettingId};
use hind_model::json::Json;

use super::broker::values_of;
use super::drift::{BRIDGE, CONNECTOR, element_of, summary};
use crate::additions::Additions;
use crate::audit_log::caller_of;
use crate::journal::Level;
use crate::journal::record::{
    ClusterEntry, Record, Row, RowKey, SettingKind, SettingRecord, Table,
};
use crate::notice::configuration::ConfigurationEvent;
use crate::routing::Router;
use crate::routing::deploy::Deployment;
use crate::store::Store;
use crate::turn::Turn;

/// Identifies a setting that was made at run time.
#[derive(Clone, Copy, Debug)]
pub(super) struct SettingKey<'a> {
    pub kind: SettingKind,
    pub name: &'a str,
}

/// The maximum number of run-time settings, connectors and bridges: each change of a setting copies all settings.
const SETTINGS_MAX: usize = 10_000;

/// Stores a setting, replacing one of the same kind and name. The caller has validated its text.
///
/// # Errors
/// There are [`SETTINGS_MAX`] settings already.
pub(super) fn store_setting(
    router: &mut Router<'_>,
    deployment: &mut Deployment,
    from: ConnectionId,
    setting: SettingKey<'_>,
    text: String,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    store_with_additions(
        router,
        deployment,
        from,
        setting,
        text,
        Additions::default(),
        turn,
    )
}

/// [`store_setting`] with the address settings that Artemis lacks. They are records of their own, so that an older release never
/// meets address settings that it cannot parse.
///
/// # Errors
/// Also if there are any and the store must stay readable for an older release.
pub(super) fn store_with_additions(
    router: &mut Router<'_>,
    deployment: &mut Deployment,
    from: ConnectionId,
    setting: SettingKey<'_>,
    text: String,
    mut additions: Additions,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let preserves_count = additions.preserves_count.take();
    if preserves_count.is_some() && !turn.storage.allows(Level::FIFTH) {
        return Err(Refusal::LimitReached(
            "format level: storing preserveDeliveryCountOnRedistribution needs a backup of this release that is in sync; set it in broker.xml instead",
        ));
    }
    let has_additions = additions != Additions::default();
    if has_additions && !turn.storage.allows(Level::THIRD) {
        return Err(Refusal::LimitReached(
            "format level: storing stamps or history settings needs a backup of this release that is in sync; set them in broker.xml instead",
        ));
    }
    let known = router
        .store
        .state()
        .made()
        .named(setting.kind, setting.name)
        .map(|record| record.id);
    let record = SettingRecord {
        id: known.map_or_else(|| new_id(router.store, turn), Ok)?,
        kind: setting.kind,
        name: setting.name.into(),
        text: text.into(),
    };
    let mut unit = vec![Record::Setting(record)];
    unit.extend(match has_additions {
        true => {
            let row = Row::Stamps {
                pattern: setting.name.into(),
                additions,
            };
            Some(router.store.row_record(row, 0, turn))
        }
        false => row_removal(router.store, setting, RowKey::Stamps),
    });
    unit.extend(match preserves_count {
        Some(is_on) => {
            let pattern = setting.name.into();
            let row = Row::PreservedCount { pattern, is_on };
            Some(router.store.row_record(row, 0, turn))
        }
        None => row_removal(router.store, setting, RowKey::PreservedCount),
    });
    write_setting(router, from, setting, &unit, turn);
    apply_setting_change(router, deployment, from, setting.kind, turn);
    Ok(())
}

/// Removes a setting. Returns whether it existed.
pub(super) fn remove_setting(
    router: &mut Router<'_>,
    deployment: &mut Deployment,
    from: ConnectionId,
    setting: SettingKey<'_>,
    turn: &mut Turn<'_>,
) -> bool {
    let Some(record) = router
        .store
        .state()
        .made()
        .named(setting.kind, setting.name)
    else {
        return false;
    };
    let mut unit = vec![Record::SettingRemoved(record.id)];
    unit.extend(row_removal(router.store, setting, RowKey::Stamps));
    unit.extend(row_removal(router.store, setting, RowKey::PreservedCount));
    write_setting(router, from, setting, &unit, turn);
    apply_setting_change(router, deployment, from, setting.kind, turn);
    true
}

/// Writes the records that store or remove a setting, and logs what they change.
fn write_setting(
    router: &mut Router<'_>,
    from: ConnectionId,
    setting: SettingKey<'_>,
    unit: &[Record],
    turn: &mut Turn<'_>,
) {
    let values = |store: &Store| match setting.kind {
        SettingKind::Divert => Json::Null,
        kind => values_of(store.settings(), kind, setting.name),
    };
    let before = values(router.store);
    router.store.write(Some(from), unit, true, turn);
    let event = ConfigurationEvent::Saved {
        caller: caller_of(router.clients, from),
        kind: element_of(setting.kind),
        name: setting.name.into(),
        is_dropped: matches!(unit, [Record::SettingRemoved(_), ..]),
        details: summary(&before, &values(router.store)),
    };
    turn.notices.push(event.into());
}

fn log_row(
    router: &Router<'_>,
    from: ConnectionId,
    key: RowKey<'_>,
    is_dropped: bool,
    turn: &mut Turn<'_>,
) {
    let (kind, name) = match key {
        RowKey::Bridge(name) => (BRIDGE, name),
        RowKey::Connector(name) => (CONNECTOR, name),
        _ => unreachable!("management stores no other rows by themselves"),
    };
    let event = ConfigurationEvent::Saved {
        caller: caller_of(router.clients, from),
        kind,
        name: name.into(),
        is_dropped,
        details: String::new(),
    };
    turn.notices.push(event.into());
}

/// The record that removes one row of a setting's additions, if it has that.
fn row_removal<'a>(
    store: &Store,
    setting: SettingKey<'a>,
    key: fn(&'a str) -> RowKey<'a>,
) -> Option<Record> {
    let removal = store.cluster_entries().removal(key(setting.name));
    removal.filter(|_| setting.kind == SettingKind::Address)
}

/// Stores a connector or a bridge, replacing one of the same name.
///
/// # Errors
/// As for [`store_setting`].
pub(super) fn store_row(
    router: &mut Router<'_>,
    from: ConnectionId,
    row: Row,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let store = &mut *router.store;
    let known = store.cluster_entries().entry(row.key()).map(|it| it.id);
    let entry = ClusterEntry::new(known.map_or_else(|| new_id(store, turn), Ok)?, 0, row);
    log_row(router, from, entry.row.key(), false, turn);
    router
        .store
        .write(Some(from), &[Record::ClusterEntry(entry)], true, turn);
    Ok(())
}

/// Removes a connector or a bridge. Returns whether it existed.
pub(super) fn remove_row(
    router: &mut Router<'_>,
    from: ConnectionId,
    key: RowKey<'_>,
    turn: &mut Turn<'_>,
) -> bool {
    let removal = router.store.cluster_entries().removal(key);
    if removal.is_some() {
        log_row(router, from, key, true, turn);
    }
    router
        .store
        .write(Some(from), removal.as_slice(), true, turn);
    removal.is_some()
}

/// The id of a new setting, connector or bridge, unless there are [`SETTINGS_MAX`] already.
fn new_id(store: &mut Store, turn: &mut Turn<'_>) -> Result<SettingId, Refusal> {
    let entries = |table| store.cluster_entries().of(table).len();
    if store.state().made().0.len() + entries(Table::Connectors) + entries(Table::Bridges)
        >= SETTINGS_MAX
    {
        return Err(Refusal::LimitReached("settings created through management"));
    }
    Ok(SettingId(store.new_id(turn)))
}

/// Makes a changed setting take effect.
fn apply_setting_change(
    router: &mut Router<'_>,
    deployment: &mut Deployment,
    from: ConnectionId,
    kind: SettingKind,
    turn: &mut Turn<'_>,
) {
    match kind {
        SettingKind::Address => deployment.apply_to_addresses(router, Some(from), turn),
        SettingKind::Security => router.clients.review_permissions(router.store),
        SettingKind::Divert => {}
    }
}
