// SPDX-License-Identifier: Apache-2.0
//! Stores and removes the settings that operators create at run time.

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SettingId};

use crate::routing::Router;
use crate::storage::record::{Record, SettingKind, SettingRecord};
use crate::turn::Turn;

/// The maximum number of run-time settings: each change copies all of them.
const SETTINGS_MAX: usize = 10_000;

/// Stores a setting, replacing one of the same kind and name. The caller has validated its text.
///
/// # Errors
/// There are [`SETTINGS_MAX`] settings already.
pub(super) fn store_setting(
    router: &mut Router,
    from: ConnectionId,
    (kind, name): (SettingKind, &str),
    text: String,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let existing = &router.cx.state.made;
    let known = existing.named(kind, name).map(|record| record.id);
    if known.is_none() && existing.0.len() >= SETTINGS_MAX {
        return Err(Refusal::LimitReached("settings created through management"));
    }
    let record = SettingRecord {
        id: known.unwrap_or_else(|| SettingId(router.cx.new_id(turn))),
        kind,
        name: name.into(),
        text: text.into(),
    };
    let unit = [Record::Setting(record)];
    router.cx.commit(Some(from), &unit, true, turn);
    apply_setting_change(router, from, kind, turn);
    Ok(())
}

/// Removes a setting. Returns whether it existed.
pub(super) fn remove_setting(
    router: &mut Router,
    from: ConnectionId,
    (kind, name): (SettingKind, &str),
    turn: &mut Turn<'_>,
) -> bool {
    let Some(record) = router.cx.state.made.named(kind, name) else {
        return false;
    };
    let unit = [Record::SettingRemoved(record.id)];
    router.cx.commit(Some(from), &unit, true, turn);
    apply_setting_change(router, from, kind, turn);
    true
}

/// Makes a changed setting take effect.
fn apply_setting_change(
    router: &mut Router,
    from: ConnectionId,
    kind: SettingKind,
    turn: &mut Turn<'_>,
) {
    router.cx.settings = router.cx.state.settings();
    match kind {
        SettingKind::Address => router.apply_to_addresses(Some(from), turn),
        SettingKind::Security => router.cx.forget_grants(),
        SettingKind::Divert => {}
    }
}
