// SPDX-License-Identifier: Apache-2.0
//! The records of settings that operators create through management.

use std::sync::Arc;

use hind_model::id::SettingId;

use crate::journal::layout::{Reader, Sink};

/// The kind of a run-time setting.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SettingKind {
    /// Address settings for a match.
    Address,
    /// Security settings for a match.
    Security,
    /// A divert.
    Divert,
}

impl SettingKind {
    const ALL: [Self; 3] = [Self::Address, Self::Security, Self::Divert];
}

/// The journal record of a run-time setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SettingRecord {
    /// Its id.
    pub id: SettingId,
    /// Its kind.
    pub kind: SettingKind,
    /// The match, or the name of the divert. Kind and name identify a setting.
    pub name: Arc<str>,
    /// The value as JSON, with the member names of Artemis's management API.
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
