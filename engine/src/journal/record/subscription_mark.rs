// SPDX-License-Identifier: Apache-2.0
//! What a node stores about a subscription beside its queue. FORMAT.md, "Subscription marks".

use std::sync::Arc;

use hind_model::id::{QueueId, SettingId};

use super::{ClusterEntry, Row, RowKey};
use crate::journal::layout::{Reader, Sink};

/// A row of [`Table::SubscriptionMarks`](super::Table::SubscriptionMarks).
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum SubscriptionMark {
    /// A queue or remote binding ends with the last member of its shared subscription. `is_durable`: clients see it as durable.
    Shared { id: QueueId, is_durable: bool },
    /// A merge or a first list has brought the subscription of this name, which has yet to get the publications that it has missed.
    Merged(Arc<str>),
}

impl SubscriptionMark {
    pub(super) fn key(&self) -> RowKey<'_> {
        match self {
            Self::Shared { id, .. } => RowKey::Shared(*id),
            Self::Merged(name) => RowKey::Merged(name),
        }
    }

    pub(super) fn encode(&self, out: &mut impl Sink) {
        match self {
            Self::Shared { id, is_durable } => {
                out.u8(u8::from(*is_durable));
                out.u64(id.0);
            }
            Self::Merged(name) => {
                out.u8(2);
                out.text(name);
            }
        }
    }

    pub(super) fn decode_entry(mut from: Reader<'_>) -> Option<ClusterEntry> {
        let id = SettingId(from.u64()?);
        let mark = match from.u8()? {
            tag @ (0 | 1) => Self::Shared {
                id: QueueId(from.u64()?),
                is_durable: tag == 1,
            },
            2 => Self::Merged(from.shared_text()?),
            _ => return None,
        };
        from.end()?;
        Some(ClusterEntry::new(id, 0, Row::Subscription(mark)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mark_keeps_its_bytes() {
        let shared = |is_durable| SubscriptionMark::Shared {
            id: QueueId(9),
            is_durable,
        };
        for (mark, rest) in [
            (shared(false), &[0, 9, 0, 0, 0, 0, 0, 0, 0][..]),
            (shared(true), &[1, 9, 0, 0, 0, 0, 0, 0, 0]),
            (SubscriptionMark::Merged("q".into()), &[2, 1, 0, 0, 0, b'q']),
        ] {
            let (entry, mut bytes) = (
                ClusterEntry::new(SettingId(7), 0, Row::Subscription(mark)),
                Vec::new(),
            );
            entry.encode(&mut bytes);
            assert_eq!(bytes, [&[7, 0, 0, 0, 0, 0, 0, 0], rest].concat());
            assert_eq!(SubscriptionMark::decode_entry(Reader(&bytes)), Some(entry));
        }
    }
}
