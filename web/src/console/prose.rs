// SPDX-License-Identifier: Apache-2.0
//! The broker's sentences, whose commands are in backticks for a terminal and appear as code on a page.

use askama::Template;

use super::widget::Html;

/// How a command begins.
const COMMAND: &str = "hind ";

/// Pieces of text, each with whether it is code.
#[derive(Template, PartialEq, Eq, Debug)]
#[template(path = "prose.html")]
struct Prose<'a> {
    pieces: Vec<(&'a str, bool)>,
}

/// A statement. It may quote a name that has backticks of its own, so only commands become code.
pub fn statement(text: &str) -> Html {
    Html::of(&Prose::split(text, COMMAND))
}

/// A remedy: one whole command, or a sentence in which everything in backticks is code.
pub fn remedy(text: &str) -> Html {
    Html::of(&match text.starts_with(COMMAND) {
        true => Prose {
            pieces: vec![(text, true)],
        },
        false => Prose::split(text, ""),
    })
}

impl<'a> Prose<'a> {
    /// Takes as code what is in backticks and begins with `prefix`.
    fn split(mut rest: &'a str, prefix: &str) -> Self {
        let mut pieces = Vec::new();
        while let Some(start) = rest.find(&format!("`{prefix}"))
            && let Some(length) = code_length(&rest[start + 1..])
        {
            let end = start + 1 + length;
            pieces.extend([(&rest[..start], false), (&rest[start + 1..end], true)]);
            rest = &rest[end + 1..];
        }
        pieces.push((rest, false));
        Self { pieces }
    }
}

/// The place of the closing backtick. One inside the shell's single quotes belongs to a name.
fn code_length(code: &str) -> Option<usize> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    for (place, character) in code.char_indices() {
        match character {
            '`' if !is_quoted => return Some(place),
            '\'' if !is_escaped => is_quoted = !is_quoted,
            _ => {}
        }
        is_escaped = character == '\\' && !is_quoted;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_become_code_and_the_backticks_of_a_name_stay() {
        for (html, expected) in [
            (
                remedy("Run `hind why` or `<b>`."),
                "Run <code>hind why</code> or <code>&#60;b&#62;</code>.",
            ),
            (remedy("hind why `a`"), "<code>hind why `a`</code>"),
            (remedy("One ` alone"), "One ` alone"),
            (
                statement("`a` is gone; see `hind why`"),
                "`a` is gone; see <code>hind why</code>",
            ),
        ] {
            assert_eq!(html.into_string(), expected);
        }
        let quoted = Prose::split(r"Run `hind why 'a'\''`b'`.", "");
        assert_eq!(quoted.pieces[1], (r"hind why 'a'\''`b'", true));
    }
}
