// SPDX-License-Identifier: Apache-2.0
//! The fields of [`Message::Files`](super::Message::Files) and [`Message::Members`](super::Message::Members).

use bytes::BytesMut;
use hind_engine::journal::layout::{Reader, Sink};
use hind_engine::management::drift::{FileError, SharedFiles};
use hind_model::topology::Member;

use crate::identity::list;

/// Both lists at their limit stay below this, even with the lengths of the shortest texts.
const BYTES_MAX: usize = 16 * SharedFiles::BYTES_MAX;

pub(super) fn encode(files: &SharedFiles, out: &mut BytesMut) {
    out.count(files.errors.len());
    for error in &files.errors {
        out.text(&error.position);
        out.text(&error.text);
    }
    for values in [&files.settings, &files.users] {
        out.u8(u8::from(values.is_some()));
        if let Some(values) = values {
            out.count(values.len());
            for (name, value) in values {
                out.text(name);
                out.text(value);
            }
        }
    }
}

pub(super) fn decode(from: &mut Reader<'_>) -> Option<SharedFiles> {
    if from.0.len() > BYTES_MAX {
        return None;
    }
    let errors = pairs(from)?
        .into_iter()
        .map(|(position, text)| FileError { position, text });
    let mut files = SharedFiles {
        errors: errors.collect(),
        ..SharedFiles::default()
    };
    for values in [&mut files.settings, &mut files.users] {
        if from.bits(1)? == 1 {
            *values = Some(pairs(from)?.into_iter().collect());
        }
    }
    Some(files)
}

fn pairs(from: &mut Reader<'_>) -> Option<Vec<(String, String)>> {
    list(from, 8, |from| {
        Some((from.text()?.to_owned(), from.text()?.to_owned()))
    })
}

/// Each member is three texts: its node id, and the addresses of its active broker and its backup, which may be empty.
pub(super) fn encode_members(members: &[Member], out: &mut BytesMut) {
    out.count(members.len());
    for member in members {
        out.text(&member.node_id);
        out.text(member.active.as_deref().unwrap_or_default());
        out.text(member.backup.as_deref().unwrap_or_default());
    }
}

pub(super) fn decode_members(from: &mut Reader<'_>) -> Option<Vec<Member>> {
    list(from, 12, |from| {
        Some(Member {
            node_id: from.shared_text()?,
            active: Some(from.shared_text()?).filter(|it| !it.is_empty()),
            backup: Some(from.shared_text()?).filter(|it| !it.is_empty()),
            ..Member::default()
        })
    })
}
