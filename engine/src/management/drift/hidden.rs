// SPDX-License-Identifier: Apache-2.0
//! Finds the values of the files that a saved match keeps from taking effect.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::security::permissions::Permission;

use super::Drift;
use super::change::element_of;
use super::values::{differences, shortened, summary};
use crate::additions::Additions;
use crate::journal::record::{SettingKind, SettingRecord};
use crate::management::broker::values_of;
use crate::notice::configuration::ConfigurationEvent;
use crate::settings::ClusteredSettings;
use crate::settings::security_json::ORDER;
use crate::store::state::State;
use crate::turn::Turn;

/// The most matches that one reload or start names, and the most that are remembered.
const NAMED_MAX: usize = 100;

/// An edit that a reload could not apply.
#[derive(Debug)]
pub(super) struct HiddenEdit {
    saved: SettingRecord,
    /// What the edit has taken away in a wider match. Empty if it concerns the saved match itself.
    revoked: Vec<(Permission, String)>,
}

impl HiddenEdit {
    fn find(before: &ClusteredSettings, state: &State, saved: &SettingRecord) -> Option<Self> {
        let (kind, name, files) = (saved.kind, &*saved.name, state.configured());
        let mut edit = Self {
            saved: saved.clone(),
            revoked: Vec::new(),
        };
        if differ(before, files, saved) {
            let [old, new, in_force] =
                [before, files, &**state.settings()].map(|it| values_of(it, kind, name));
            let is_hidden =
                differences(&old, &new).any(|(name, ..)| new.get(name) != in_force.get(name));
            let is_new = old == Json::Null;
            return (is_hidden || is_new && new != in_force).then_some(edit);
        }
        // Permissions do not merge, so a saved match usually begins as a copy of a wider one.
        let wider = before
            .security
            .most_specific(name)
            .filter(|_| kind == SettingKind::Security)?;
        for permission in ORDER {
            let kept = wider
                .roles(permission)
                .iter()
                .filter(|role| is_kept(state, name, permission, role));
            edit.revoked
                .extend(kept.map(|role| (permission, role.clone())));
        }
        (!edit.revoked.is_empty()).then_some(edit)
    }

    /// It ends when the match is dropped or saved again, or the files agree with it.
    fn lasts(&self, state: &State) -> bool {
        let saved = &self.saved;
        let is_unchanged = state
            .made()
            .0
            .get(&saved.id)
            .is_some_and(|it| Arc::ptr_eq(&it.text, &saved.text));
        is_unchanged
            && match &self.revoked[..] {
                [] => differ(state.configured(), state.settings(), saved),
                revoked => revoked
                    .iter()
                    .any(|(permission, role)| is_kept(state, &saved.name, *permission, role)),
            }
    }

    fn event(&self, state: &State) -> ConfigurationEvent {
        let (kind, name) = (self.saved.kind, Arc::clone(&self.saved.name));
        let details = if self.revoked.is_empty() {
            summary(
                &values_of(state.configured(), kind, &name),
                &values_of(state.settings(), kind, &name),
            )
        } else {
            let kept = self
                .revoked
                .iter()
                .map(|(permission, role)| format!("{role} keeps {}", permission.xml()));
            shortened(Vec::from_iter(kept).join("; "))
        };
        ConfigurationEvent::Hidden {
            kind: element_of(kind),
            name,
            details,
        }
    }
}

/// Whether the saved match grants what the files do not.
fn is_kept(state: &State, pattern: &str, permission: Permission, role: &str) -> bool {
    let grants = |settings: &ClusteredSettings| {
        let rule = settings
            .security
            .get(pattern)
            .or_else(|| settings.security.most_specific(pattern));
        rule.is_some_and(|it| it.roles(permission).contains(role))
    };
    grants(state.settings()) && !grants(state.configured())
}

/// Whether two configurations have different values in the very match that is saved.
fn differ(one: &ClusteredSettings, other: &ClusteredSettings, saved: &SettingRecord) -> bool {
    let name = &*saved.name;
    match saved.kind {
        SettingKind::Security => one.security.get(name) != other.security.get(name),
        SettingKind::Address => {
            let [one, other] = [&one.address_settings, &other.address_settings]
                .map(|it| (it.get(name), Additions::of_match(it, name)));
            one != other
        }
        SettingKind::Divert => false,
    }
}

/// Logs the first edits and the number of the others, and returns the first.
fn warn(
    mut edits: impl Iterator<Item = HiddenEdit>,
    state: &State,
    turn: &mut Turn<'_>,
) -> Vec<HiddenEdit> {
    let named = Vec::from_iter(edits.by_ref().take(NAMED_MAX));
    turn.notices
        .extend(named.iter().map(|it| it.event(state).into()));
    if let more @ 1.. = edits.count() {
        turn.notices
            .push(ConfigurationEvent::MoreHidden(more).into());
    }
    named
}

impl Drift {
    /// Warns of each saved match that overrides one of the files. They may have been edited while the broker did not serve.
    pub(crate) fn warn_of_overrides(state: &State, turn: &mut Turn<'_>) {
        let files = state.configured();
        let is_in_files = |it: &SettingRecord| match it.kind {
            SettingKind::Security => files.security.get(&it.name).is_some(),
            _ => files.address_settings.get(&it.name).is_some(),
        };
        let overriding = state
            .made()
            .0
            .values()
            .filter(|it| is_in_files(it) && differ(files, state.settings(), it));
        warn(
            overriding.map(|it| HiddenEdit {
                saved: it.clone(),
                revoked: Vec::new(),
            }),
            state,
            turn,
        );
    }

    /// Warns of the edits that a reload could not apply, and remembers them. `before` is what the files had.
    pub(crate) fn note_reload(
        &mut self,
        before: &ClusteredSettings,
        state: &State,
        turn: &mut Turn<'_>,
    ) {
        let found = state
            .made()
            .0
            .values()
            .filter_map(|it| HiddenEdit::find(before, state, it));
        let new = warn(found, state, turn);
        self.hidden
            .retain(|old| old.lasts(state) && new.iter().all(|it| it.saved.id != old.saved.id));
        self.hidden.extend(new);
        self.hidden.truncate(NAMED_MAX);
    }

    /// The element and the match of each saved setting that still hides an edit.
    pub(in crate::management) fn hiding_matches<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = (&'static str, &'a str)> {
        let lasting = self.hidden.iter().filter(|it| it.lasts(state));
        lasting.map(|it| (element_of(it.saved.kind), &*it.saved.name))
    }
}
