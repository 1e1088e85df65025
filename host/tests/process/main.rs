// SPDX-License-Identifier: Apache-2.0
//! Tests that change or measure the whole process: its limits, allocator, logger and resident memory.
//!
//! They start child processes, so they are not in `host/`: until its `exec` a child shares every open file, and with it
//! the locks that the tests there expect to be released.

mod descriptors;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod frugal;
mod lock;
mod log;
mod memory;
#[path = "../toy/mod.rs"]
mod toy;

use std::process::Command;

/// Set in a child process that runs one test.
const ISOLATED: &str = "HIND_TEST_ISOLATED";

/// A command that runs the calling test, and no other, in a child process.
fn this_test() -> Command {
    let thread = std::thread::current();
    let name = thread.name().expect("a test's thread has the test's name");
    let mut command = Command::new(std::env::current_exe().expect("this binary"));
    command.args(["--exact", name, "--nocapture"]);
    command
}

/// Runs `test` in a process of its own.
fn isolated(test: fn()) {
    if std::env::var_os(ISOLATED).is_some() {
        return test();
    }
    let output = this_test().env(ISOLATED, "1").output().expect("starts");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let passed = output.status.success() && stdout.contains(" 1 passed;");
    assert!(passed, "{stdout}{stderr}");
}
