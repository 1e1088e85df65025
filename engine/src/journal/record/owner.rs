// SPDX-License-Identifier: Apache-2.0
//! The record of an owner. FORMAT.md, "Owners".

use std::sync::Arc;

use crate::journal::layout::{Reader, Sink};

/// The user to whom a persistent MQTT session or a prepared XA branch belongs. The record ends with that.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnerRecord {
    /// The id of the session or the branch. Both are from one sequence.
    pub of: u64,
    pub user: Arc<str>,
}

impl OwnerRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.of);
        out.text(&self.user);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let (of, user) = (from.u64()?, from.shared_text()?);
        from.end().map(|()| Self { of, user })
    }
}
