// SPDX-License-Identifier: Apache-2.0
//! HTML for the operations that return it. Unlike Artemis, they escape what users have written.

use std::fmt::{self, Display, Write};

/// `text` with the characters that HTML interprets replaced.
pub(super) fn escaped(text: &str) -> impl Display {
    fmt::from_fn(move |f| {
        text.chars().try_for_each(|letter| match letter {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            letter => f.write_char(letter),
        })
    })
}

/// Each of `texts` escaped, in an element `tag` of its own.
pub(super) fn cells(tag: &str, texts: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let cells = texts.into_iter();
    let cells = cells.map(|text| format!("<{tag}>{}</{tag}>", escaped(text.as_ref())));
    cells.collect::<Vec<_>>().concat()
}
