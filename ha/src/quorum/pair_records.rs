// SPDX-License-Identifier: Apache-2.0
//! The requests to a voter about the [record of a pair](crate::arbiter::identity), and its file of such records. Level 6.
//!
//! ```text
//! question   "HINDPAIR", pair key, u8: 0 read; 1 store, node id
//! answer     u8: 0 no record; 1 the record, node id; 2 not stored
//! file       "HINDPAIR", u32 version, u32 checksum of the rest, list of pair keys and node ids
//! ```
//! Questions and answers are frames of the [vote protocol](super::codec). An earlier voter closes the connection at such a question.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use hind_engine::journal::layout::{Reader, Sink};

use super::codec::{VoteFileError, frame, open_file, seal_file};
use crate::arbiter::identity::{Identity, IdentityQuestion, PairKey};
use crate::identity::{NodeId, list};

const MAGIC: &[u8; 8] = b"HINDPAIR";
const VERSION: u32 = 1;

/// The node id of each pair.
pub type Records = BTreeMap<PairKey, NodeId>;

pub fn encode_question(question: IdentityQuestion) -> Bytes {
    frame(|out| {
        out.put(MAGIC);
        out.put(&question.key.0);
        out.u8(u8::from(question.store.is_some()));
        question.store.inspect(|node| out.put(&node.0));
    })
}

/// Decodes the fields of a frame; `None` if they are no such question.
pub fn decode_question(fields: &[u8]) -> Option<IdentityQuestion> {
    let mut from = Reader(fields.strip_prefix(MAGIC)?);
    let key = PairKey(from.id()?);
    let store = match from.bits(1)? {
        0 => None,
        _ => Some(NodeId(from.id()?)),
    };
    from.end()?;
    Some(IdentityQuestion { key, store })
}

pub fn encode_answer(answer: Identity) -> Bytes {
    frame(|out| match answer {
        Identity::New => out.u8(0),
        Identity::Node(node) => {
            out.u8(1);
            out.put(&node.0);
        }
        Identity::Unknown | Identity::Unsupported => out.u8(2),
    })
}

/// Decodes the fields of a frame. Malformed ones are no answer.
pub fn decode_answer(fields: &[u8]) -> Identity {
    match fields {
        [0] => Identity::New,
        [1, node @ ..] => {
            (node.try_into()).map_or(Identity::Unknown, |it| Identity::Node(NodeId(it)))
        }
        _ => Identity::Unknown,
    }
}

pub fn encode_file(records: &Records) -> Bytes {
    let mut fields = BytesMut::new();
    fields.count(records.len());
    for (key, node) in records {
        fields.put(&key.0);
        fields.put(&node.0);
    }
    seal_file(MAGIC, VERSION, &fields)
}

/// # Errors
/// The file is damaged, or was written by another program or version.
pub fn decode_file(bytes: &[u8]) -> Result<Records, VoteFileError> {
    let mut from = open_file(MAGIC, VERSION, bytes)?;
    let records = list(&mut from, 32, |from| {
        Some((PairKey(from.id()?), NodeId(from.id()?)))
    });
    let records = records.filter(|_| from.end().is_some());
    records
        .map(Records::from_iter)
        .ok_or(VoteFileError::Malformed)
}

impl Identity {
    /// The answer of a set of voters. One record is enough to make a broker wait, but only a majority proves that there is none.
    pub fn of_voters(question: IdentityQuestion, answers: &[Self]) -> Self {
        let majority = super::majority(answers.len());
        let count = |answer| answers.iter().filter(|it| **it == answer).count();
        let known = match question.store {
            Some(node) => Some(Self::Node(node)).filter(|it| count(*it) >= majority),
            None => (answers.iter().copied()).find(|it| matches!(it, Self::Node(_))),
        };
        match known {
            Some(known) => known,
            None if count(Self::New) >= majority => Self::New,
            None if answers.len() - count(Self::Unknown) >= majority => Self::Unsupported,
            None => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Identity::{New, Node, Unknown, Unsupported};
    use super::*;

    #[test]
    fn one_voter_can_show_a_record_but_only_a_majority_can_store_one_or_show_that_there_is_none() {
        let (key, node) = (PairKey([1; 16]), NodeId([2; 16]));
        let combine =
            |store, answers| Identity::of_voters(IdentityQuestion { key, store }, answers);
        let known = Node(node);
        let (one, two) = ([New, New, known], [known, Unknown, known]);
        assert_eq!(combine(None, &one), known);
        assert_eq!(combine(None, &[New, Unknown, New]), New);
        assert_eq!(combine(None, &[New, Unknown, Unknown]), Unknown);
        assert_eq!(combine(None, &[New, Unknown, Unsupported]), Unsupported);
        assert_eq!(combine(Some(node), &two), known);
        let one = [known, Unknown, Unknown];
        assert_eq!(combine(Some(node), &one), Unknown);
    }
}
