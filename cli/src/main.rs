// SPDX-License-Identifier: Apache-2.0
//! The `hind` program. Its commands are a library, so that they have an optimisation level of their own, and a new commit
//! does not compile them again.
#![forbid(unsafe_code)]

use std::process::ExitCode;

fn main() -> ExitCode {
    hind_commands::main(env!("HIND_BUILT_FROM"))
}
