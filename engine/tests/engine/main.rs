// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the engine, in one binary.

mod compat;
mod journal;
