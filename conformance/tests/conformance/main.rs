// SPDX-License-Identifier: Apache-2.0
//! Tests of the whole broker and of its codecs against independent ones, in one binary.

mod amqp_codec;
mod crash;
mod forwarding;
mod golden;
mod simulation;
mod sites;
mod stomp;
mod stomp_frames;

/// Whether tests run all their seeds (`HIND_LONG_TESTS=1`). CI sets that for the tests whose names end in `_for_all_seeds`.
fn is_long() -> bool {
    std::env::var_os("HIND_LONG_TESTS").is_some()
}

/// How many seeds a test runs: `short`, or `long` if [`is_long`].
fn seed_count(short: u64, long: u64) -> u64 {
    if is_long() { long } else { short }
}
