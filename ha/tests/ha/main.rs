// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the node, in one binary.

mod identity;
mod pair;
mod scenarios;

/// How many seeds a test runs: `short`, or `long` with `HIND_LONG_TESTS=1`. Its name must end in `_for_all_seeds`.
fn seed_count(short: u64, long: u64) -> u64 {
    match std::env::var_os("HIND_LONG_TESTS") {
        Some(_) => long,
        None => short,
    }
}
