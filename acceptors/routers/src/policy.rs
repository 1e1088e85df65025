// SPDX-License-Identifier: Apache-2.0
//! The policies, which transform a key or select one of the ready targets.

use std::borrow::Cow;

use hind_config::broker::connection_routers::Policy;

use crate::key::NULL;

/// A ready target, as a policy sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate<'a> {
    pub node_id: &'a str,
    pub connections: u64,
}

/// Artemis's hash: 32-bit FNV-1a over UTF-16 code units, as a signed number.
fn hash(text: &str) -> i32 {
    let step = |hash: u32, unit: u16| (hash ^ u32::from(unit)).wrapping_mul(0x0100_0193);
    text.encode_utf16().fold(0x811c_9dc5, step).cast_signed()
}

/// The key that the local target filter, the cache and [`select`] get.
pub(crate) fn transform(policy: Option<Policy>, key: &str) -> Cow<'_, str> {
    match policy {
        Some(Policy::ConsistentHashModulo(Some(modulo))) if key != NULL => {
            let positive = (hash(key) & i32::MAX).cast_unsigned();
            (positive % modulo).to_string().into()
        }
        _ => key.into(),
    }
}

/// The index of the target for a key. `position` is the state of round robin.
pub(crate) fn select(
    policy: Policy,
    key: &str,
    targets: &[Candidate<'_>],
    position: &mut usize,
) -> Option<usize> {
    let all = 0..targets.len();
    let mut next_of = |count: usize| {
        let next = position.checked_rem(count)?;
        *position = next + 1;
        Some(next)
    };
    match policy {
        Policy::FirstElement => all.min(),
        Policy::RoundRobin => next_of(targets.len()),
        Policy::LeastConnections(threshold) => {
            let load = |at: &usize| {
                Some(targets[*at].connections)
                    .filter(|it| *it >= threshold)
                    .unwrap_or(0)
            };
            let least = all.clone().map(|at| load(&at)).min()?;
            let tied = Vec::from_iter(all.filter(|at| load(at) == least));
            next_of(tied.len()).map(|at| tied[at])
        }
        Policy::ConsistentHash => {
            let wanted = hash(key);
            // The node id breaks a tie, so that the order of a pool does not matter.
            let ring = all.map(|at| (hash(targets[at].node_id), targets[at].node_id, at));
            let below = ring.clone().filter(|(hash, ..)| *hash <= wanted).max();
            below.or_else(|| ring.min()).map(|(.., at)| at)
        }
        Policy::ConsistentHashModulo(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    fn selections(policy: Policy, key: &str, targets: &[(&str, u64)]) -> [Option<usize>; 4] {
        let candidates = targets.iter().map(|&(node_id, connections)| Candidate {
            node_id,
            connections,
        });
        let (candidates, mut position) = (Vec::from_iter(candidates), 0);
        std::array::from_fn(|_| select(policy, key, &candidates, &mut position))
    }

    #[test]
    fn the_hash_has_the_published_values_of_fnv_1a() {
        let hashes = ["", "a", "foobar"].map(|it| hash(it).cast_unsigned());
        assert_eq!(hashes, [0x811c_9dc5, 0xe40c_292c, 0xbf9c_f968]);
    }

    #[test]
    fn modulo_clears_the_sign_bit_and_leaves_null() {
        let policy = Some(Policy::ConsistentHashModulo(NonZeroU32::new(1000)));
        assert_eq!(transform(policy, "a"), (0x640c_292c % 1000).to_string());
        assert_eq!(transform(policy, NULL), NULL);
    }

    #[test]
    fn consistent_hash_takes_the_next_node_below_the_key_or_else_the_lowest() {
        // As signed numbers, the hashes rise from "" over "foobar" and "a" to "b".
        let nodes = [("a", 0), ("foobar", 0)];
        for (key, target) in [("", 1), ("foobar", 1), ("a", 0), ("b", 0)] {
            let selected = selections(Policy::ConsistentHash, key, &nodes);
            assert_eq!(selected, [Some(target); 4], "{key}");
        }
    }

    #[test]
    fn round_robin_also_breaks_the_ties_of_least_connections() {
        let nodes = [("a", 7), ("b", 2), ("c", 4)];
        for (policy, expected) in [
            (Policy::FirstElement, [0, 0, 0, 0]),
            (Policy::RoundRobin, [0, 1, 2, 0]),
            (Policy::LeastConnections(0), [1, 1, 1, 1]),
            (Policy::LeastConnections(4), [1, 1, 1, 1]),
            (Policy::LeastConnections(5), [1, 2, 1, 2]),
        ] {
            assert_eq!(
                selections(policy, "", &nodes),
                expected.map(Some),
                "{policy:?}"
            );
            assert_eq!(selections(policy, "", &[]), [None; 4]);
        }
    }
}
