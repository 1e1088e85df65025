// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the node, in one binary.

mod identity;
mod pair;
mod scenarios;
