// SPDX-License-Identifier: Apache-2.0
//! Ends a program that runs for too long, so that a test which waits for its output or its end fails instead of hanging.

use std::process::{Child, Command};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

const LIMIT: Duration = Duration::from_secs(180);

/// Kills a process at its time limit, unless this value has been dropped.
pub struct TimeLimit {
    _cancel: Sender<()>,
}

impl TimeLimit {
    /// Starts the command. Drop the limit as soon as the process has been waited for.
    pub fn spawn(command: &mut Command) -> (Child, Self) {
        Self::spawn_within(command, LIMIT)
    }

    fn spawn_within(command: &mut Command, limit: Duration) -> (Child, Self) {
        let child = command.spawn().expect("the program starts");
        let (pid, command) = (Pid::from_child(&child), format!("{command:?}"));
        let (_cancel, cancelled) = mpsc::channel();
        thread::spawn(move || {
            if cancelled.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
                eprintln!("killed after {limit:?}: {command}");
                // It may have ended a moment ago.
                let _ = kill_process(pid, Signal::KILL);
            }
        });
        (child, Self { _cancel })
    }
}

#[test]
fn a_program_that_does_not_end_is_killed_at_its_limit() {
    use std::os::unix::process::ExitStatusExt;

    let mut command = Command::new("sleep");
    let (mut child, _limit) = TimeLimit::spawn_within(command.arg("100"), Duration::ZERO);
    assert_eq!(child.wait().expect("ended").signal(), Some(9));
}
