// SPDX-License-Identifier: Apache-2.0
//! Finds the wildcard patterns that may match a name without examining the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use smallvec::{SmallVec, smallvec};

use super::{Specificity, any_words_at};
use crate::address::name::WildcardSyntax;

/// A tree of the patterns' words up to their any-words wildcard. A word with a single-word wildcard is entered under the
/// characters before it.
#[derive(Debug, Clone)]
pub(super) struct Index {
    /// The root comes first.
    nodes: Vec<Node>,
}

#[derive(Debug, Clone, Default)]
struct Node {
    by_word: BTreeMap<Box<str>, usize>,
    by_prefix: BTreeMap<Box<str>, usize>,
    /// The length of the longest prefix, in bytes.
    prefix_max: usize,
    /// The patterns whose words end here.
    patterns: Vec<Arc<Specificity>>,
}

impl Default for Index {
    fn default() -> Self {
        let nodes = vec![Node::default()];
        Self { nodes }
    }
}

/// An index is derived from the patterns, so it never makes two sets of them differ.
impl PartialEq for Index {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Index {
    /// Adds a pattern that is not in the index.
    pub fn insert(&mut self, pattern: Arc<Specificity>, syntax: &WildcardSyntax) {
        let text = &*pattern.pattern;
        let words = match any_words_at(text, syntax).map(|at| &text[..at]) {
            None => Some(text),
            Some("") => None,
            Some(parent) => Some(parent.strip_suffix(syntax.delimiter).unwrap_or(parent)),
        };
        let mut at = 0;
        for word in words.iter().flat_map(|words| words.split(syntax.delimiter)) {
            let unused = self.nodes.len();
            let node = &mut self.nodes[at];
            let child = match word.split_once(syntax.single_word) {
                None => node.by_word.entry(word.into()),
                Some((prefix, _)) => {
                    node.prefix_max = node.prefix_max.max(prefix.len());
                    node.by_prefix.entry(prefix.into())
                }
            };
            at = *child.or_insert(unused);
            if at == unused {
                self.nodes.push(Node::default());
            }
        }
        self.nodes[at].patterns.push(pattern);
    }

    /// The patterns that match a name, most specific first.
    pub fn matching(&self, name: &str, syntax: &WildcardSyntax) -> SmallVec<[&Specificity; 4]> {
        let mut found: SmallVec<[&Specificity; 4]> = SmallVec::new();
        let mut reached: SmallVec<[usize; 8]> = smallvec![0];
        let mut words = name.split(syntax.delimiter);
        while !reached.is_empty() {
            let word = words.next();
            for at in std::mem::take(&mut reached) {
                let node = &self.nodes[at];
                let patterns = node.patterns.iter().map(|pattern| &**pattern);
                found.extend(patterns.filter(|pattern| pattern.matches(name, syntax)));
                let Some(word) = word else { continue };
                reached.extend(node.by_word.get(word).copied());
                let prefixes = (0..=node.prefix_max.min(word.len())).filter_map(|n| word.get(..n));
                reached.extend(prefixes.filter_map(|it| node.by_prefix.get(it).copied()));
            }
        }
        found.sort_unstable();
        found
    }
}
