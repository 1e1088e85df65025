// SPDX-License-Identifier: Apache-2.0
//! Seeded mutations of valid input, for the tests of the parsers.

/// `count` texts that differ from `original`, each with its seed.
pub(crate) fn mutants(original: &[u8], count: u64) -> impl Iterator<Item = (u64, Vec<u8>)> {
    let all = (1..=count).map(|seed| (seed, mutant(original, seed)));
    all.filter(move |(_, mutant)| mutant != original)
}

fn mutant(original: &[u8], seed: u64) -> Vec<u8> {
    const SYNTAX: &[u8] = b"{}[]\",:.-_=\\e09A \0\xff";
    let mut state = seed;
    let mut below = |limit: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % limit.max(1)
    };
    let mut bytes = original.to_vec();
    for _ in 0..=below(3) {
        let start = below(bytes.len());
        let end = bytes.len().min(start + 1 + below(8));
        match below(5) {
            0 => bytes[start..end]
                .iter_mut()
                .take(1)
                .for_each(|it| *it ^= 1 << below(8)),
            1 => bytes.insert(start, SYNTAX[below(SYNTAX.len())]),
            2 => drop(bytes.drain(start..end)),
            3 => drop(bytes.splice(start..start, bytes[start..end].repeat(1 + below(40)))),
            _ => bytes.truncate(end),
        }
    }
    bytes
}
