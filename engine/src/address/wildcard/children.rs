// SPDX-License-Identifier: Apache-2.0
//! The children of a node of the address tree, by their literal word.

use std::ops::Bound::{Excluded, Unbounded};

use hind_model::ordered::OrderedMap;

use super::NodeId;

/// Words and their nodes, in order. Most nodes have at most one child, and a map's first allocation has space for eleven.
#[derive(Debug, Clone, Default)]
pub(super) enum Children {
    #[default]
    None,
    One(Box<str>, NodeId),
    Many(OrderedMap<Box<str>, NodeId>),
}

impl Children {
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::None)
    }

    /// The child for a word, with the stored copy of the word.
    pub fn get(&self, word: &str) -> Option<(&str, NodeId)> {
        match self {
            Self::None => None,
            Self::One(only, child) => (**only == *word).then_some((only, *child)),
            Self::Many(all) => all.get_key_value(word).map(|(word, id)| (&**word, *id)),
        }
    }

    /// The first child, or the first one after a word.
    pub fn next(&self, after: Option<&str>) -> Option<(&str, NodeId)> {
        match self {
            Self::None => None,
            Self::One(only, child) => (after < Some(only)).then_some((only, *child)),
            Self::Many(all) => {
                let from = after.map_or(Unbounded, Excluded);
                let (word, child) = all.range::<str, _>((from, Unbounded)).next()?;
                Some((word, *child))
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, NodeId)> {
        std::iter::successors(self.next(None), |(word, _)| self.next(Some(word)))
    }

    /// Adds a child for a word that has none.
    pub fn insert(&mut self, word: &str, child: NodeId) {
        *self = match std::mem::take(self) {
            Self::None => Self::One(word.into(), child),
            Self::One(first, id) => {
                Self::Many(OrderedMap::from_iter([(first, id), (word.into(), child)]))
            }
            Self::Many(mut all) => {
                all.insert(word.into(), child);
                Self::Many(all)
            }
        };
    }

    /// Removes the child of a word that has one.
    pub fn remove(&mut self, word: &str) {
        match self {
            Self::Many(all) if all.len() > 1 => drop(all.remove(word)),
            _ => *self = Self::None,
        }
    }
}
