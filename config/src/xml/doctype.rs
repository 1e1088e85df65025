// SPDX-License-Identifier: Apache-2.0
//! Parsing with a `<!DOCTYPE>`: internal entities are expanded within a limit, and nothing external is read.

use std::sync::Arc;

use roxmltree::{Document, Error, ParsingOptions};

use crate::error::{ConfigError, Position};
use crate::xml::syntax;

const NODES_MAX: u32 = 1 << 20;
const ENTITIES_MAX: usize = 1000;
const EXPANSION_BYTES_MAX: usize = 64 << 20;

/// How many entities roxmltree expands for one reference in the document, nested ones included.
const EXPANSIONS_PER_REFERENCE: usize = 256;

const DECLARATION: &str = "<!ENTITY";

/// Parses one file.
pub(crate) fn parse<'t>(file: &Arc<str>, text: &'t str) -> Result<Document<'t>, ConfigError> {
    if let Some(first) = text.find(DECLARATION).filter(|_| may_expand_too_far(text)) {
        let (line, column) = syntax::line_and_column(text, first);
        let file = Arc::clone(file);
        let problem = format!(
            "the DOCTYPE declares more than {ENTITIES_MAX} entities, or they could expand to more than {} MiB",
            EXPANSION_BYTES_MAX >> 20
        );
        let error = ConfigError::new(&Position { file, line, column }, "", problem);
        return Err(error.expected("variables or <xi:include> instead"));
    }
    let options = ParsingOptions {
        allow_dtd: true,
        nodes_limit: NODES_MAX,
        ..ParsingOptions::default()
    };
    Document::parse_with_options(text, options).map_err(|reason| {
        let mut error = syntax::error(file, text, &reason);
        if let Error::UnknownEntityReference(name, _) = &reason
            && declarations(text).any(|(declared, _)| declared == name)
        {
            error.problem = format!("&{name}; is an external entity, which Hind does not read");
            return error.expected("<xi:include href=\"FILE\"/>");
        }
        error
    })
}

/// Whether an upper bound of the expansion exceeds the limit. The library limits only the nesting of entities, not how
/// often a long one is used.
fn may_expand_too_far(text: &str) -> bool {
    if text.matches(DECLARATION).count() > ENTITIES_MAX {
        return true;
    }
    let values = || declarations(text).map(|(_, value)| value);
    let longest = values().map(str::len).max().unwrap_or(0);
    let is_nested = values().any(|value| references(value) > 0);
    let expansions = if is_nested {
        EXPANSIONS_PER_REFERENCE
    } else {
        1
    };
    longest
        .saturating_mul(expansions)
        .saturating_mul(references(text))
        > EXPANSION_BYTES_MAX
}

/// The name of each entity and the first quoted text that follows it.
fn declarations(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices(DECLARATION).filter_map(|(at, _)| {
        let rest = &text[at + DECLARATION.len()..];
        let (head, quoted) = rest.split_at(rest.find(['"', '\''])?);
        let (value, _) = quoted[1..].split_once(&quoted[..1])?;
        Some((head.split_whitespace().next()?, value))
    })
}

/// The references to declared entities.
fn references(text: &str) -> usize {
    const BUILT_IN: [&str; 6] = ["#", "amp;", "lt;", "gt;", "quot;", "apos;"];
    let is_declared = |rest: &&str| !BUILT_IN.iter().any(|name| rest.starts_with(name));
    text.split('&').skip(1).filter(is_declared).count()
}
