// SPDX-License-Identifier: Apache-2.0
//! `${…}` in the values of `log4j2.properties`.

use crate::properties_file::{Entry, PropertiesFile};

/// Lookups in one value, nested ones included. It ends a property that refers to itself.
const LOOKUPS_MAX: u32 = 64;

/// The value of `entry` with its lookups replaced, and the names of those that are undefined and stay as written.
pub(super) fn expand(
    entry: Entry<'_>,
    file: &PropertiesFile,
    variable: &dyn Fn(&str) -> Option<String>,
) -> (String, Vec<String>) {
    let mut lookups = Lookups {
        file,
        variable,
        is_file_pattern: entry.key.ends_with(".filePattern"),
        left: LOOKUPS_MAX,
        undefined: Vec::new(),
    };
    let value = lookups.expand(entry.value);
    // A property is reported where it is used: its meaning may depend on that place.
    if entry.key.starts_with("property.") {
        lookups.undefined.clear();
    }
    (value, lookups.undefined)
}

struct Lookups<'a> {
    file: &'a PropertiesFile,
    variable: &'a dyn Fn(&str) -> Option<String>,
    is_file_pattern: bool,
    left: u32,
    undefined: Vec<String>,
}

impl Lookups<'_> {
    fn expand(&mut self, text: &str) -> String {
        let mut out = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("${")
            && let Some(end) = closing_brace(after)
        {
            // Log4j leaves `$${…}` to the moment of logging, which makes no difference here.
            out.push_str(before.strip_suffix('$').unwrap_or(before));
            let inside = &after[..end];
            out += &self.value(inside).unwrap_or_else(|| {
                self.undefined.push(inside.to_owned());
                format!("${{{inside}}}")
            });
            rest = &after[end + 1..];
        }
        out + rest
    }

    fn value(&mut self, inside: &str) -> Option<String> {
        self.left = self.left.checked_sub(1)?;
        if let Some(format) = inside
            .strip_prefix("date:")
            .filter(|_| self.is_file_pattern)
        {
            return Some(format!("%d{{{format}}}"));
        }
        let split = inside.split_once(":-");
        let (name, default) = split.map_or((inside, None), |(name, default)| (name, Some(default)));
        let property = |name: &str| self.file.get(&format!("property.{name}"));
        if let Some(own) = property(name) {
            return Some(self.expand(own));
        }
        // For `sys:name` and `env:name`, the file's own property is the default.
        let fallback = name.split_once(':').and_then(|(_, bare)| property(bare));
        (self.variable)(name).or_else(|| Some(self.expand(fallback.or(default)?)))
    }
}

/// The offset of the `}` that closes a brace before `text`.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 1_usize;
    text.find(|c| {
        depth = depth + usize::from(c == '{') - usize::from(c == '}');
        depth == 0
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_and_defaults_may_hold_lookups_themselves() {
        let properties =
            "property.dir = ${sys:base}/log\nproperty.level = WARN\nproperty.loop = ${loop}\n";
        let rows = [
            ("${dir}/a.log", "/i/log/a.log", 0),
            ("${env:DIR:-${dir}}", "/i/log", 0),
            ("${sys:level}", "WARN", 0),
            ("a${none}b${", "a${none}b${", 1),
            ("${loop}", "${loop}", 1),
        ];
        for (written, expected, undefined) in rows {
            let file =
                PropertiesFile::parse(&format!("{properties}key = {written}")).expect("valid");
            let base = |name: &str| (name == "sys:base").then(|| "/i".to_owned());
            let found = expand(file.entry("key").expect("the key"), &file, &base);
            assert_eq!((found.0.as_str(), found.1.len()), (expected, undefined));
        }
    }
}
