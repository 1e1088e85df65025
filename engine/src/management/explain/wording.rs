// SPDX-License-Identifier: Apache-2.0
//! The commands that findings recommend, and the numbers and names in their texts.

use std::fmt::Write as _;
use std::time::Duration;

use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::text::shortened;
use hind_model::time::format_uptime;

/// The most characters of a selector or another text of a client that a finding repeats.
const EXCERPT_MAX: usize = 200;

/// Writes commands for the broker at this address; with `None`, for the one that the operator has asked.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shell<'a>(pub Option<&'a str>);

impl Shell<'_> {
    fn url(self) -> String {
        let option = |it| format!(" --url {}", quoted(&format!("tcp://{it}")));
        self.0.map_or_else(String::new, option)
    }

    pub fn command(self, command: &str) -> String {
        format!("hind {command}{}", self.url())
    }

    /// `hind COMMAND --name NAME`.
    pub fn named(self, command: &str, name: &str) -> String {
        let separator = if name.starts_with('-') { '=' } else { ' ' };
        format!(
            "hind {command}{} --name{separator}{}",
            self.url(),
            quoted(name)
        )
    }

    /// `hind COMMAND NAME`.
    pub fn about(self, command: &str, name: &str) -> String {
        let end_of_options = if name.starts_with('-') { "-- " } else { "" };
        format!(
            "hind {command}{} {end_of_options}{}",
            self.url(),
            quoted(name)
        )
    }

    pub fn why(self, queue: &str) -> String {
        self.about("why", queue)
    }

    pub fn route(self, address: &str) -> String {
        self.about("route", address)
    }

    /// The command that calls a management operation.
    pub fn manage(self, resource: &str, operation: &str, parameters: &[Json]) -> String {
        let command = format!("{} {operation}", self.about("manage", resource));
        match parameters {
            [] => command,
            _ => format!(
                "{command} {}",
                quoted(&Json::List(parameters.to_vec()).to_string())
            ),
        }
    }

    /// The command that sets one option of a queue.
    pub fn update(self, queue: &str, option: &str, value: Json) -> String {
        let change = Json::object([("name", queue.into()), (option, value)]);
        self.manage("broker", "updateQueue", &[change.to_string().into()])
    }

    /// The command that closes a connection, which returns its messages to their queues.
    pub fn close(self, client: ConnectionId) -> String {
        self.manage(
            "broker",
            "closeConnectionWithID",
            &[client.to_string().into()],
        )
    }
}

/// A text as one word of a shell. Clients choose names, and operators paste the commands.
pub(super) fn quoted(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_.:/@".contains(it);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    if !word.contains(is_invisible) {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    // A quote is escaped as a byte too, so that a shell without `$'…'` still reads one word.
    let mut escaped = String::from("$'");
    for character in word.chars() {
        if is_invisible(character) || matches!(character, '\'' | '\\') {
            for byte in character.encode_utf8(&mut [0; 4]).bytes() {
                write!(escaped, "\\{byte:03o}").expect("a string takes everything");
            }
        } else {
            escaped.push(character);
        }
    }
    escaped + "'"
}

/// The characters that a terminal would not show as they are.
fn is_invisible(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// The start of a long text.
pub(in crate::management) fn excerpt(text: &str) -> String {
    shortened(text, EXCERPT_MAX).into_owned()
}

/// "1 message", "2 messages".
pub(in crate::management) fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    match count.try_into().unwrap_or(u64::MAX) {
        1 => format!("1 {noun}"),
        count => format!("{count} {noun}s"),
    }
}

/// A number of milliseconds, rounded up to seconds or down to minutes.
pub(super) fn duration(millis: u64) -> String {
    match millis {
        ..60_000 => counted(millis.div_ceil(1_000), "second"),
        _ => format_uptime(Duration::from_millis(millis)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_one_word_of_a_shell_and_runs_nothing() {
        for (name, word) in [
            ("orders.eu-1", "orders.eu-1"),
            ("", "''"),
            ("a b; $(id) `id` #", "'a b; $(id) `id` #'"),
            ("it's", r"'it'\''s'"),
            ("a\n'\\\u{1b}7é", r"$'a\012\047\134\0337é'"),
        ] {
            assert_eq!(quoted(name), word);
        }
        assert_eq!(
            Shell(None).named("queue resume", "--x"),
            "hind queue resume --name=--x"
        );
        assert_eq!(
            Shell(Some("[::1]:1")).why("-x"),
            "hind why --url 'tcp://[::1]:1' -- -x"
        );
    }
}
