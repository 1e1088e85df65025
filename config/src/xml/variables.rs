// SPDX-License-Identifier: Apache-2.0
//! `${name}` and `${name:default}`, in one value or in the text of a whole file.

use crate::error::{ConfigError, Findings, Level, Position};

/// How often a variable's value may name further variables.
const DEPTH_MAX: usize = 16;

/// How much longer a text may become.
const GROWTH_BYTES_MAX: usize = 16 << 20;

/// The end of the warning about a variable without a value that stands for a password.
pub const EMPTY_PASSWORD: &str = "an empty password";

type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// `text` with every variable replaced. A variable without value and default becomes nothing, as in Artemis, but with
/// a warning. `name` is that of the element, attribute or property.
pub(crate) fn replaced(
    name: &str,
    text: &str,
    position: &Position,
    variables: Variables<'_>,
    findings: &mut Findings,
) -> String {
    let mut unset = Vec::new();
    let replaced = substitute(text, variables, &mut unset);
    for variable in unset {
        let before = text
            .split_once(&format!("${{{variable}"))
            .map_or("", |it| it.0);
        warn_unset(&variable, &format!("{name}={before}"), position, findings);
    }
    replaced.unwrap_or_else(|| {
        let problem =
            "the variables in this text refer to each other in a cycle, or expand to more than 16 MiB";
        findings.error(ConfigError::new(position, "", problem));
        text.to_owned()
    })
}

/// `before` is the text before the variable.
pub(super) fn warn_unset(name: &str, before: &str, position: &Position, findings: &mut Findings) {
    let before = before
        .trim_end_matches("ENC(")
        .trim_end_matches(|it: char| it.is_whitespace() || "=>\"'".contains(it));
    let key = before
        .rsplit(|it: char| !it.is_alphanumeric())
        .next()
        .unwrap_or_default();
    let is_password =
        key.to_lowercase().ends_with("password") && !before.trim_end_matches(key).ends_with('/');
    let end = if is_password { EMPTY_PASSWORD } else { "empty" };
    let text = format!("${{{name}}} has neither a value nor a default and is taken as {end}");
    findings.note(Level::Warn, position, name, text);
}

/// A file with its variables replaced before it is parsed, as Artemis does for `broker.xml`. A variable can then stand
/// for elements, attributes or a tag's name. Lines keep their numbers.
#[derive(Default)]
pub(super) struct Expanded {
    pub text: String,
    /// Whether a value has characters that XML gives a meaning.
    pub has_markup: bool,
    /// The variables without value and default, and their offsets in [`Self::text`].
    pub unset: Vec<(usize, String)>,
}

impl Expanded {
    /// `None` if a limit is exceeded.
    pub fn new(text: &str, variables: Variables<'_>) -> Option<Self> {
        let mut expanded = Self::default();
        let mut rest = text;
        while let Some(start) = rest.find(['$', '<']) {
            expanded.text.push_str(&rest[..start]);
            rest = &rest[start..];
            let end = if rest.starts_with("${") {
                let Some(end) = variable_end(rest) else { break };
                expanded.push_variable(&rest[..end], variables)?;
                end
            } else {
                let comment = rest.strip_prefix("<!--").map(|_| rest.find("-->"));
                let end = comment.map_or(1, |end| end.unwrap_or(rest.len()));
                expanded.text.push_str(&rest[..end]);
                end
            };
            rest = &rest[end..];
            if expanded.text.len() > text.len() + GROWTH_BYTES_MAX {
                return None;
            }
        }
        expanded.text.push_str(rest);
        Some(expanded)
    }

    fn push_variable(&mut self, written: &str, variables: Variables<'_>) -> Option<()> {
        let mut unset = Vec::new();
        let value = substitute(written, variables, &mut unset)?;
        let offset = self.text.len();
        self.unset
            .extend(unset.into_iter().map(|name| (offset, name)));
        self.has_markup |= value.contains(['<', '&']);
        self.text.push_str(&value.replace(['\r', '\n'], " "));
        self.text.extend(written.matches('\n'));
        Some(())
    }
}

/// The length of the variable that `text` starts with, including variables in its default.
fn variable_end(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, brace) in text.match_indices(['{', '}']) {
        if brace == "{" {
            depth += usize::from(text[..at].ends_with('$'));
        } else if depth == 1 {
            return Some(at + 1);
        } else {
            depth -= 1;
        }
    }
    None
}

/// `None` if a limit is exceeded. Appends the names of variables without value and default to `unset`.
fn substitute(text: &str, variables: Variables<'_>, unset: &mut Vec<String>) -> Option<String> {
    let length_max = text.len() + GROWTH_BYTES_MAX;
    let mut text = text.to_owned();
    for _ in 0..DEPTH_MAX {
        let (mut rest, mut next) = (text.as_str(), String::new());
        while let Some((before, after)) = rest.split_once("${")
            && let Some((inside, after)) = after.split_once('}')
        {
            next.push_str(before);
            next.push_str(&value(inside, variables, unset));
            if next.len() > length_max {
                return None;
            }
            rest = after;
        }
        if rest.len() == text.len() {
            return Some(text);
        }
        next.push_str(rest);
        text = next;
    }
    None
}

/// The value of `name` or `name:default`.
fn value(inside: &str, variables: Variables<'_>, unset: &mut Vec<String>) -> String {
    let (name, default) = match inside.split_once(':') {
        Some((name, default)) => (name.trim(), Some(default.trim())),
        None => (inside.trim(), None),
    };
    let value = variables(name).or_else(|| default.map(str::to_owned));
    if value.is_none() {
        unset.push(name.to_owned());
    }
    value.unwrap_or_default()
}
