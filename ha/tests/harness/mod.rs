// SPDX-License-Identifier: Apache-2.0
//! A node driven by hand, and the verbs that the scenarios of both `engine` and `ha` use.
//!
//! Both test binaries include this module. It is no crate, because scenarios add their own methods to [`broker::Broker`].

#![allow(dead_code, reason = "each test binary uses only a part")]

pub(crate) mod broker;
pub(crate) mod client;
mod disk_faults;
pub(crate) mod history;
pub(crate) mod large_files;
pub(crate) mod large_messages;
pub(crate) mod levels;
pub(crate) mod management;
pub(crate) mod merge;
pub(crate) mod min_in_sync;
mod page_files;
pub(crate) mod paging;
pub(crate) mod pairs;
pub(crate) mod resources;
pub(crate) mod scale_down;
pub(crate) mod xa;

/// How many seeds a test runs: `short`, or `long` with `HIND_LONG_TESTS=1`. Its name must end in `_for_all_seeds`.
pub(crate) fn seed_count(short: u64, long: u64) -> u64 {
    match std::env::var_os("HIND_LONG_TESTS") {
        Some(_) => long,
        None => short,
    }
}
