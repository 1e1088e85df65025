// SPDX-License-Identifier: Apache-2.0
//! Evaluates a script that only assigns variables, as the profiles of `create` do. Such a script needs no shell, and is safe
//! to read as any user.
//!
//! This covers quotes, continued lines, `export`, `$NAME`, `${NAME}`, `${NAME:-word}`, and `if [ … ]` with `-z`, `-n`, `=` or
//! `!=`. Anything else is [`Stop::NeedsShell`], never a guess.

use std::collections::BTreeSet;

use super::Environment;

/// Longest value; a script that doubles a variable on every line must not exhaust the memory.
pub const VALUE_BYTES_MAX: usize = 1 << 20;

/// Commands that change no variable.
const WITHOUT_EFFECT: [&str; 5] = [":", "true", "echo", "ulimit", "umask"];

/// Variables that a shell sets by itself.
const OF_THE_SHELL: &str = "BASH BASHPID EUID HOSTNAME HOSTTYPE IFS LINENO MACHTYPE OPTIND OSTYPE PPID PWD RANDOM SECONDS UID";

/// Why a script has not been evaluated.
#[derive(Debug, PartialEq, Eq)]
pub enum Stop {
    NeedsShell,
    TooLarge,
}

/// The environment that `text` leaves for a program, if it starts with `environment` and its `$1` is `command`.
pub fn evaluate(text: &str, environment: &Environment, command: &str) -> Result<Environment, Stop> {
    let mut script = Plain {
        rest: text,
        command,
        exported: environment.keys().cloned().collect(),
        values: environment.clone(),
        conditions: Vec::new(),
    };
    while !script.rest.is_empty() {
        let words = script.words()?;
        script.perform(&words)?;
    }
    if !script.conditions.is_empty() {
        return Err(Stop::NeedsShell);
    }
    let mut values = script.values;
    values.retain(|name, _| script.exported.contains(name));
    Ok(values)
}

/// A word as it is written, and without its quotes and with its variables replaced.
struct Word<'a> {
    written: &'a str,
    value: String,
}

struct Plain<'a> {
    rest: &'a str,
    command: &'a str,
    values: Environment,
    exported: BTreeSet<String>,
    /// For each open `if`, whether its current branch is taken.
    conditions: Vec<bool>,
}

impl<'a> Plain<'a> {
    fn perform(&mut self, words: &[Word<'_>]) -> Result<(), Stop> {
        let written: Vec<&str> = words.iter().map(|word| word.written).collect();
        let is_taken = !self.conditions.contains(&false);
        match written[..] {
            [] => {}
            ["if", "[", .., "]"] if self.conditions.len() < 64 => {
                self.conditions.push(test(&words[2..words.len() - 1])?);
            }
            ["then", ..] if !self.conditions.is_empty() => self.perform_last(&words[1..])?,
            ["else", ..] => {
                *self.conditions.last_mut().ok_or(Stop::NeedsShell)? ^= true;
                self.perform_last(&words[1..])?;
            }
            ["fi"] => drop(self.conditions.pop().ok_or(Stop::NeedsShell)?),
            ["export", name] if !name.contains('=') => self.export(&[name], is_taken)?,
            ["export", _] => {
                let name = self.assign(&words[1], is_taken)?;
                self.export(&[name], is_taken)?;
            }
            ["export", _, ..] => self.export(&written[1..], is_taken)?,
            [command, ..] if WITHOUT_EFFECT.contains(&command) => {}
            [_] => drop(self.assign(&words[0], is_taken)?),
            _ => return Err(Stop::NeedsShell),
        }
        Ok(())
    }

    /// The command behind a `then` or `else`.
    fn perform_last(&mut self, words: &[Word<'_>]) -> Result<(), Stop> {
        match words.first().map(|word| word.written) {
            Some("then" | "else") => Err(Stop::NeedsShell),
            _ => self.perform(words),
        }
    }

    /// Returns the variable's name.
    fn assign<'w>(&mut self, word: &Word<'w>, is_taken: bool) -> Result<&'w str, Stop> {
        let (name, _) = word.written.split_once('=').ok_or(Stop::NeedsShell)?;
        check_name(name)?;
        if is_taken {
            let value = word.value[name.len() + 1..].to_owned();
            self.values.insert(name.to_owned(), value);
        }
        Ok(name)
    }

    fn export(&mut self, names: &[&str], is_taken: bool) -> Result<(), Stop> {
        for name in names {
            check_name(name)?;
            self.exported.extend(is_taken.then(|| (*name).to_owned()));
        }
        Ok(())
    }

    /// Takes the words of the next command.
    fn words(&mut self) -> Result<Vec<Word<'a>>, Stop> {
        let (mut words, mut bytes) = (Vec::new(), 0);
        loop {
            self.rest = self.rest.trim_start_matches([' ', '\t']);
            if self.rest.starts_with('#') {
                self.rest = self.rest.trim_start_matches(|c| c != '\n');
            }
            if self.rest.is_empty() || self.take("\n") || (!words.is_empty() && self.take(";")) {
                return Ok(words);
            }
            if !self.take("\\\n") {
                let word = self.word()?;
                bytes += word.value.len();
                if bytes > VALUE_BYTES_MAX {
                    return Err(Stop::TooLarge);
                }
                words.push(word);
            }
        }
    }

    fn word(&mut self) -> Result<Word<'a>, Stop> {
        let (start, mut value, mut quote) = (self.rest, String::new(), None);
        while let Some(c) = self.rest.chars().next() {
            let written = &start[..start.len() - self.rest.len()];
            if quote.is_none() && !written.is_empty() && " \t\n;".contains(c) {
                break;
            }
            self.rest = &self.rest[c.len_utf8()..];
            match (c, quote) {
                ('"' | '\'', None) => quote = Some(c),
                _ if quote == Some(c) => quote = None,
                (_, Some('\'')) => value.push(c),
                ('\\', _) if self.take("\n") => {}
                ('\\', _) if quote.is_none() || self.rest.starts_with(['"', '$', '`', '\\']) => {
                    let escaped = self.rest.chars().next().ok_or(Stop::NeedsShell)?;
                    self.rest = &self.rest[escaped.len_utf8()..];
                    value.push(escaped);
                }
                ('$', _) => value.push_str(self.expansion()?),
                ('~', None) if is_assigned(written) && self.rest.starts_with('/') => {
                    value.push_str(self.values.get("HOME").ok_or(Stop::NeedsShell)?);
                }
                ('`', _) | (';' | '&' | '|' | '<' | '>' | '(' | ')' | '{' | '~', None) => {
                    return Err(Stop::NeedsShell);
                }
                _ => value.push(c),
            }
            if value.len() > VALUE_BYTES_MAX {
                return Err(Stop::TooLarge);
            }
        }
        let written = &start[..start.len() - self.rest.len()];
        match quote {
            None => Ok(Word { written, value }),
            Some(_) => Err(Stop::NeedsShell),
        }
    }

    /// Takes what follows a `$`, and returns its value.
    fn expansion(&mut self) -> Result<&str, Stop> {
        if self.take("1") {
            return Ok(self.command);
        }
        let (name, default);
        if self.take("{") {
            let (inside, rest) = self.rest.split_once('}').ok_or(Stop::NeedsShell)?;
            (name, default) = inside.split_once(":-").unwrap_or((inside, ""));
            self.rest = rest;
        } else {
            let rest = self.rest.trim_start_matches(is_name_letter);
            (name, default) = (&self.rest[..self.rest.len() - rest.len()], "");
            self.rest = rest;
        }
        check_name(name)?;
        // The name may go on behind a continued line.
        if self.rest.starts_with("\\\n") || default.contains(['$', '`', '"', '\'', '\\', '~']) {
            return Err(Stop::NeedsShell);
        }
        let value = self.values.get(name).filter(|value| !value.is_empty());
        Ok(value.map_or(default, String::as_str))
    }

    fn take(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        rest.map(|rest| self.rest = rest).is_some()
    }
}

/// The words between `[` and `]`. An operand must stay one word, whatever its value is.
fn test(words: &[Word<'_>]) -> Result<bool, Stop> {
    let is_one = |word: &Word<'_>| {
        let inside = word
            .written
            .strip_prefix('"')
            .and_then(|it| it.strip_suffix('"'));
        inside.is_some_and(|it| !it.contains('"')) || !word.written.contains(['$', '*', '?', '['])
    };
    match words {
        _ if !words.iter().all(is_one) => Err(Stop::NeedsShell),
        [flag, word] if flag.written == "-z" => Ok(word.value.is_empty()),
        [flag, word] if flag.written == "-n" => Ok(!word.value.is_empty()),
        [one, sign, other] if sign.written == "=" => Ok(one.value == other.value),
        [one, sign, other] if sign.written == "!=" => Ok(one.value != other.value),
        _ => Err(Stop::NeedsShell),
    }
}

fn check_name(name: &str) -> Result<(), Stop> {
    match is_name(name) && !OF_THE_SHELL.split(' ').any(|own| own == name) {
        true => Ok(()),
        false => Err(Stop::NeedsShell),
    }
}

fn is_assigned(written: &str) -> bool {
    written.strip_suffix('=').is_some_and(is_name)
}

/// Whether a shell can have a variable of this name.
pub fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_ascii_digit()) && text.chars().all(is_name_letter)
}

fn is_name_letter(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    fn value(text: &str) -> Result<String, Stop> {
        let environment = [("HOME".to_owned(), "/h".to_owned())].into();
        let values = evaluate(&format!("{text}\nexport A"), &environment, "run")?;
        Ok(values.get("A").cloned().unwrap_or_default())
    }

    /// `None` if the shell refuses the text.
    fn value_in_shell(text: &str) -> Option<String> {
        let script = format!("{{ :\n{text}\nexport A\n}} >&2\nprintf %s \"$A\"");
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &script, "sh", "run"]);
        let done = shell
            .env_clear()
            .env("HOME", "/h")
            .output()
            .expect("a shell");
        let value = String::from_utf8(done.stdout).expect("UTF-8");
        done.status.success().then_some(value)
    }

    #[test]
    fn an_assignment_has_the_value_that_a_shell_gives_it() {
        for (text, expected) in [
            ("#A=0\n  A=1 # note\nOTHER_A=2", "1"),
            ("A='$x; y'\"z\\\"\"\\ w", "$x; yz\" w"),
            ("export A=\"1 \\\n2\n3\"", "1 2\n3"),
            ("B=b; A=\"$B ${HOME}/c ${NONE:-d}$NONE\"", "b /h/c d"),
            (
                "A=1\nif [ -z \"$A\" ]; then\n A=2\nelse A=\"$A 3\"\nfi",
                "1 3",
            ),
            ("if [ \"$1\" = run ]; then :\n A=1; fi\necho A=2", "1"),
            ("if [ \"$1\" != \"run\" ]; then A=1; fi\nulimit -c 0", ""),
            ("A=~/x", "/h/x"),
        ] {
            assert_eq!(value(text).as_deref(), Ok(expected), "{text:?}");
            assert_eq!(value_in_shell(text).as_deref(), Some(expected));
        }
    }

    #[test]
    fn what_is_not_a_plain_assignment_is_left_to_the_shell() {
        for text in [
            "A=$(id)",
            "A=\"`id`\"",
            ". site.env",
            "unset A",
            "A=1 id",
            "A=1 B=$A",
            "A=${B%/*}",
            "A=$HOSTNAME",
            "A=$$",
            "A='open",
            "[ -f x ] && A=1",
            "if [ -f x ]; then A=1; fi",
            "if [ -n $B ]; then A=1; fi",
            "if [ -z \"$B\" ]; then A=1",
            "case $1 in run) A=1 ;; esac",
            "echo x >file",
        ] {
            assert_eq!(value(text), Err(Stop::NeedsShell), "{text:?}");
        }
    }

    #[test]
    fn a_random_script_that_the_shell_accepts_has_its_value_or_is_left_to_it() {
        const PIECES: &str = "\nA=|\nA=|\nA=$A|\nB=|\nexport A=|$B|${A}|${C:-d e}|\"|\"$B x\"|'|' y'|\\|\\\n|#|;| |é|~/|$1|*|=|\
            \nif [ -z \"$A\" ]; then A=1\nelse B=2\nfi\n|\nif [ \"$B\" != \"\" ]\nthen A=3; fi\n";
        let pieces: Vec<&str> = PIECES.split('|').collect();
        let (mut seed, mut compared) = (1_u64, 0);
        let mut piece = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            pieces[(seed >> 33) as usize % pieces.len()]
        };
        for _ in 0..2000 {
            let text = "A=".to_owned() + &(0..6).map(|_| piece()).collect::<String>();
            if let Ok(found) = value(&text) {
                assert_eq!(Some(found), value_in_shell(&text), "{text:?}");
                compared += 1;
            }
        }
        assert!(compared > 300, "{compared}");
    }

    #[test]
    fn only_exported_variables_reach_the_program() {
        let values = evaluate("A=1\nB=2\nexport B\nexport C=3", &Environment::new(), "");
        assert_eq!(
            Vec::from_iter(values.expect("plain").into_keys()),
            ["B", "C"]
        );
    }

    #[test]
    fn a_value_that_doubles_on_every_line_is_refused() {
        let doubling = "A=x\n".to_owned() + &"A=$A$A\n".repeat(64);
        assert_eq!(value(&doubling), Err(Stop::TooLarge));
    }
}
