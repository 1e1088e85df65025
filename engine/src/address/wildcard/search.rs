// SPDX-License-Identifier: Apache-2.0
//! Resumable search of the address tree, for patterns that may match all of it.

use hind_model::address::name::Word;

use super::{AddressTree, NodeId, Positions, ROOT, after_word, with_skipped_any};

/// The position of a search: it resumes after the node with these words.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cursor(pub(crate) Vec<Box<str>>);

/// A node on the current path, and the last of its children that was examined.
struct PathNode<'t> {
    at: NodeId,
    /// Which words of the pattern may come next.
    positions: Positions,
    after: Option<&'t str>,
}

impl<T> AddressTree<T> {
    /// Calls `visit` for the concrete addresses after `after` that `pattern` matches, in the order of their words.
    /// Examines at most `looks` nodes, and returns the cursor to resume from unless the search is complete. Addresses
    /// added or removed between calls may be missed; all others are visited once.
    pub fn search<'t>(
        &'t self,
        pattern: &str,
        after: Option<&'t Cursor>,
        looks: usize,
        mut visit: impl FnMut(&'t str, &'t T),
    ) -> Option<Cursor> {
        let words: Vec<Word<'_>> = self.words(pattern).collect();
        let (mut path, mut steps) = self.resume(&words, after);
        let mut looks = looks;
        if after.is_none() {
            self.visit_node(ROOT, &steps[0].positions, &words, &mut visit);
        }
        while let Some(visited) = steps.last_mut() {
            if looks == 0 {
                return Some(Cursor(path.iter().map(|word| Box::from(*word)).collect()));
            }
            let Some((word, child)) = self.next_child(visited, &words) else {
                steps.pop();
                if steps.len() < path.len() + 1 {
                    path.truncate(steps.len().saturating_sub(1));
                }
                continue;
            };
            visited.after = Some(word);
            looks -= 1;
            let positions = after_word(&words, &visited.positions, word);
            if positions.is_empty() {
                continue;
            }
            self.visit_node(child, &positions, &words, &mut visit);
            path.truncate(steps.len() - 1);
            path.push(word);
            steps.push(PathNode {
                at: child,
                positions,
                after: None,
            });
        }
        None
    }

    /// The path to the cursor, as far as its nodes still exist.
    fn resume<'t>(
        &'t self,
        words: &[Word<'_>],
        after: Option<&'t Cursor>,
    ) -> (Vec<&'t str>, Vec<PathNode<'t>>) {
        let mut path: Vec<&str> = Vec::new();
        let mut steps = vec![PathNode {
            at: ROOT,
            positions: with_skipped_any(words, [0]),
            after: None,
        }];
        for word in after.iter().flat_map(|cursor| &cursor.0) {
            let last = steps.last_mut().expect("begins with the root");
            last.after = Some(word);
            let Some((_, child)) = self.node(last.at).literal.get(word) else {
                break;
            };
            let positions = after_word(words, &last.positions, word);
            path.push(word);
            steps.push(PathNode {
                at: child,
                positions,
                after: None,
            });
        }
        (path, steps)
    }

    fn visit_node<'t>(
        &'t self,
        at: NodeId,
        positions: &Positions,
        words: &[Word<'_>],
        visit: &mut impl FnMut(&'t str, &'t T),
    ) {
        let is_end = positions.last() == Some(&u32::try_from(words.len()).unwrap_or(u32::MAX));
        if let Some((address, value)) = self.node(at).entry.as_ref().filter(|_| is_end) {
            visit(address, value);
        }
    }

    /// The next child that may be on the way to a match.
    fn next_child<'t>(
        &'t self,
        visited: &PathNode<'t>,
        words: &[Word<'_>],
    ) -> Option<(&'t str, NodeId)> {
        let node = self.node(visited.at);
        let expected = visited.positions.iter();
        let expected = expected.filter_map(|position| words.get(*position as usize));
        let mut named: Option<&str> = None;
        for word in expected {
            let Word::Literal(word) = word else {
                return node.literal.next(visited.after);
            };
            let is_behind = visited.after.is_none_or(|after| *word > after);
            let is_first = named.is_none_or(|first| *word < first);
            if is_behind && is_first && node.literal.get(word).is_some() {
                named = Some(word);
            }
        }
        node.literal.get(named?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hind_model::address::name::WildcardSyntax;

    fn tree(addresses: &[&str]) -> AddressTree<()> {
        let mut tree = AddressTree::new(WildcardSyntax::default());
        for address in addresses {
            tree.insert(address, ());
        }
        tree
    }

    /// The result of a search that examines `looks` nodes per call.
    fn found(tree: &AddressTree<()>, pattern: &str, looks: usize) -> Vec<String> {
        let mut found = Vec::new();
        let mut cursor = None;
        loop {
            let next = tree.search(pattern, cursor.as_ref(), looks, |address, ()| {
                found.push(address.to_owned());
            });
            match next {
                Some(next) => cursor = Some(next),
                None => return found,
            }
        }
    }

    #[test]
    fn a_search_in_steps_of_any_size_finds_all_matches() {
        let addresses = [
            "a", "a.b", "a.b.c", "a.c", "b.c", "a..c", "", ".", "b.b.b.b", "a.b.b", "z",
        ];
        let tree = tree(&addresses);
        for pattern in [
            "#", "a.#", "*.c", "#.c", "a.#.c", "a.b", "*.*", "x.#", "", "#.b.#",
        ] {
            let mut expected = Vec::new();
            tree.matched_by(pattern, |address, ()| expected.push(address.to_owned()));
            for looks in [1, 2, 3, 100] {
                let mut found = found(&tree, pattern, looks);
                found.sort_unstable();
                assert_eq!(found, expected, "{pattern} in portions of {looks}");
            }
        }
    }

    #[test]
    fn a_search_resumes_after_the_node_of_its_cursor_is_removed() {
        let mut tree = tree(&["a.x", "b.x", "b.y", "c.x"]);
        let mut first = Vec::new();
        let cursor = tree.search("#", None, 4, |address, ()| first.push(address.to_owned()));
        assert_eq!(first, ["a.x", "b.x"]);
        tree.remove("b.x");
        tree.remove("b.y");
        let mut rest = Vec::new();
        let end = tree.search("#", cursor.as_ref(), 9, |address, ()| rest.push(address));
        assert_eq!((rest, end), (vec!["c.x"], None));
    }
}
