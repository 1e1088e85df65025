// SPDX-License-Identifier: Apache-2.0
//! Runs a script in a real shell, within limits of time and size, and reads the environment that it leaves.

use rustix::process::{Pid, Signal, kill_process_group};
use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use super::account::Account;
use super::{Environment, plain, text_of};

pub const TIME_MAX: Duration = Duration::from_secs(30);

/// Of the environment, and of the error output.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;
/// The characters at the end of the error output that a message repeats.
const SHOWN_MAX: usize = 500;

/// Holds the script, which a command line would show to every user. It also marks the programs that a profile starts.
const SCRIPT: &str = "HIND_PROFILE_SCRIPT";

/// Uses only built-in commands, because the script may change `PATH`. Each output ends with an empty record, since a process
/// that the script leaves in the background keeps the pipes open.
const PROGRAM: &str = r#"{ eval "$HIND_PROFILE_SCRIPT"; } >/dev/null
set +eux
unset HIND_PROFILE_SCRIPT IFS
export -p | while read -r hind_name; do
    hind_name=${hind_name%%=*}
    hind_name=${hind_name##* }
    case $hind_name in '' | [0-9]* | *[!A-Za-z0-9_]*) continue ;; esac
    eval "[ -z \"\${$hind_name+x}\" ] || printf '%s=%s\\0' $hind_name \"\$$hind_name\""
done
printf '\0'
printf '\0\0' >&2"#;

/// One run of a script.
#[derive(Debug)]
pub struct Shell<'a> {
    /// The interpreter and its options.
    pub words: &'a [String],
    /// `$0`.
    pub name: &'a Path,
    /// `$1`.
    pub command: &'a str,
    /// `None` for the current user.
    pub account: Option<&'a Account>,
    pub time_max: Duration,
}

impl Shell<'_> {
    /// The environment after `script`, and the end of its error output. Processes that the script has started are killed.
    ///
    /// # Errors
    /// The reason, as a clause.
    pub fn run(&self, script: &str, before: &Environment) -> Result<(Environment, String), String> {
        if before.contains_key(SCRIPT) {
            return Err(
                "a profile has started this command, which would repeat without end".into(),
            );
        }
        let mut child = self.spawn(script, before)?;
        let deadline = Instant::now() + self.time_max;
        let wait = |records: Receiver<Records>| {
            records.recv_timeout(deadline.saturating_duration_since(Instant::now()))
        };
        let (output, errors) = (read(child.stdout.take()), read(child.stderr.take()));
        let (output, errors) = (wait(output), wait(errors));
        // Before the wait, while no other process can have the group's id. The group may be empty already.
        let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
        let _ = child.kill();
        let status = child.wait().map_err(|error| error.to_string())?;
        let printed = errors.map(|it| last_lines(&it.records)).unwrap_or_default();
        let output = output.map_err(|_| format!("it has not ended after {:?}", self.time_max))?;
        if output.is_too_large {
            return Err(format!("its variables exceed {OUTPUT_BYTES_MAX} bytes"));
        }
        if !output.is_complete {
            let colon = if printed.is_empty() { "" } else { ": " };
            return Err(format!("the shell ended early ({status}){colon}{printed}"));
        }
        // A shell need not pass on variables whose names it cannot express.
        let mut after = before.clone();
        after.retain(|name, _| !plain::is_name(name));
        let pairs = output.records.iter().filter_map(|it| it.split_once('='));
        after.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        Ok((after, printed))
    }

    fn spawn(&self, script: &str, environment: &Environment) -> Result<Child, String> {
        let mut command = match self.account {
            Some(account) => account.command(self.words),
            None => {
                let mut command = Command::new(&self.words[0]);
                command.args(&self.words[1..]).process_group(0);
                command
            }
        };
        command
            .args(["-c", PROGRAM])
            .arg(self.name)
            .arg(self.command);
        command.env_clear().envs(environment).env(SCRIPT, script);
        command.envs(self.account.into_iter().flat_map(Account::environment));
        command.stdin(Stdio::null());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().map_err(|error| {
            let user = self.account.map(|it| format!(" as uid {}", it.uid));
            let (shell, user) = (self.words.join(" "), user.unwrap_or_default());
            format!("it needs a shell, and {shell} cannot be started{user}: {error}")
        })
    }
}

/// The texts of an output, each of which ends with NUL.
#[derive(Default)]
struct Records {
    records: Vec<String>,
    /// The empty record has arrived.
    is_complete: bool,
    is_too_large: bool,
}

/// Reads `pipe` on a thread. If there is no thread, the receiver fails.
fn read(pipe: Option<impl Read + Send + 'static>) -> Receiver<Records> {
    let (sender, receiver) = mpsc::channel();
    let _ = thread::Builder::new().spawn(move || {
        let mut pipe = BufReader::new(pipe?).take(OUTPUT_BYTES_MAX);
        let mut all = Records::default();
        for record in pipe.by_ref().split(0).map_while(Result::ok) {
            all.is_complete = record.is_empty();
            if all.is_complete {
                break;
            }
            all.records.push(text_of(&record));
        }
        all.is_too_large = pipe.limit() == 0;
        sender.send(all).ok()
    });
    receiver
}

/// The end of an error output, as one line. The trace of `set -x` is left out, because it shows passwords.
fn last_lines(records: &[String]) -> String {
    let lines = records.iter().flat_map(|text| text.lines());
    let mut is_traced = false;
    let lines = lines.filter(|line| {
        is_traced |= line.starts_with('+');
        // A traced value may have several lines. An error names its program or file before a colon.
        let is_trace = line.starts_with('+') || (is_traced && !line.contains(": "));
        !is_trace && !line.trim().is_empty()
    });
    let text = lines.collect::<Vec<_>>().join("; ");
    let skipped = text.chars().count().saturating_sub(SHOWN_MAX);
    let shown = |c: char| if c.is_control() { ' ' } else { c };
    text.chars().skip(skipped).map(shown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(shell: &str, script: &str, time_max: Duration) -> Result<(Environment, String), String> {
        let before = [("PATH", "/usr/bin:/bin"), ("GONE", "1"), ("a.b", "c")];
        let shell = Shell {
            words: &[shell.to_owned()],
            name: Path::new("name"),
            command: "run",
            account: None,
            time_max,
        };
        shell.run(script, &before.map(|(a, b)| (a.into(), b.into())).into())
    }

    #[test]
    fn what_a_script_prints_reads_or_leaves_running_does_not_change_its_variables() {
        let script = "echo A=out; read x; sleep 600 & echo odd >&2; exec 3>&1 >/dev/null; unset GONE; export UNSET; LOCAL=1
            set -eux; IFS=x PATH=; export A=\"$1 'b'\nc=\\$d\" EMPTY=";
        let shells = ["/bin/sh", "/bin/bash"].into_iter();
        for shell in shells.filter(|it| Path::new(it).exists()) {
            let (after, printed) = run(shell, script, TIME_MAX).expect(shell);
            let value = |name| after.get(name).map(String::as_str);
            assert_eq!(value("A"), Some("run 'b'\nc=$d"));
            assert_eq!([value("EMPTY"), value("a.b")], [Some(""), Some("c")]);
            assert_eq!(["GONE", "UNSET", "LOCAL", SCRIPT].map(value), [None; 4]);
            assert!(
                printed.starts_with("odd") && !printed.contains("EMPTY"),
                "{printed}"
            );
        }
    }

    #[test]
    fn a_script_that_does_not_reach_its_end_is_an_error_with_the_reason() {
        let short = Duration::from_millis(50);
        for (shell, script, time_max, reason) in [
            ("/bin/sh", "sleep 600", short, "has not ended after 50ms"),
            (
                "/bin/sh",
                "printf 'a\\033b' >&2; exit 3",
                TIME_MAX,
                "3): a b",
            ),
            ("/bin/sh", "exit 0", TIME_MAX, "ended early"),
            ("/bin/sh", "if", TIME_MAX, "yntax error"),
            ("/no/sh", "", TIME_MAX, "/no/sh cannot be started"),
        ] {
            let error = run(shell, script, time_max).expect_err(script);
            assert!(error.contains(reason), "{error}");
        }
    }
}
