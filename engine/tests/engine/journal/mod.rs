// SPDX-License-Identifier: Apache-2.0
//! The journal on a disk that crashes, loses writes, tears them and corrupts data.
//!
//! `HIND_SEED=n cargo test -p hind-engine journal::` replays one seed of the random tests.

mod append;
mod compaction;
mod crash;
mod damage;
mod disk;
mod heuristic;
mod late_tail;
mod model;
mod mutation;
mod pair;
mod random;
mod replica;
mod session;
