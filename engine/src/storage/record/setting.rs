// SPDX-License-Identifier: Apache-2.0
//! Settings that operators make while the broker runs, beside those of its configuration.

use std::sync::Arc;

use hind_model::id::SettingId;

use super::super::layout::{Reader, Sink};

/// What a setting is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SettingKind {
    /// The settings of the addresses that a pattern matches.
    Address,
    /// Who may do what on the addresses that a pattern matches.
    Security,
    /// A divert.
    Divert,
}

impl SettingKind {
    const ALL: [Self; 3] = [Self::Address, Self::Security, Self::Divert];
}

/// One setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SettingRecord {
    /// Its number.
    pub id: SettingId,
    /// What it is about.
    pub kind: SettingKind,
    /// Which of those: the pattern, or the name of the divert. There is one of a kind and name.
    pub name: Arc<str>,
    /// What is set, as JSON in the words of Artemis's management.
    pub text: Arc<str>,
}

impl SettingRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.id.0);
        out.u8(self.kind as u8);
        out.text(&self.name);
        out.text(&self.text);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let id = SettingId(from.u64()?);
        let kind = usize::from(from.bits(u8::MAX)?);
        let kind = *SettingKind::ALL.get(kind)?;
        let (name, text) = (from.shared_text()?, from.shared_text()?);
        from.end()?;
        Some(Self {
            id,
            kind,
            name,
            text,
        })
    }
}
