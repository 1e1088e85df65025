// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the node, in one binary.

#[path = "../harness/mod.rs"]
mod harness;
mod identity;
mod line;
mod pair;
mod scenarios;
mod transport;
