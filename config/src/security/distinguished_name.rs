// SPDX-License-Identifier: Apache-2.0
//! Matching of certificate subjects against the distinguished names in a users file.

use regex::Regex;

/// The same name without what means nothing: spaces around commas and equals signs, and the case of keywords.
fn plain(name: &str) -> String {
    let mut out = String::new();
    let (mut quoted, mut escaped, mut keyword) = (false, false, true);
    for c in name.chars() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => quoted = !quoted,
            ',' | '+' if !quoted => {
                out.truncate(out.trim_end().len());
                keyword = true;
            }
            '=' if !quoted && keyword => {
                out.truncate(out.trim_end().len());
                keyword = false;
            }
            ' ' if !quoted && out.ends_with([',', '+', '=']) => continue,
            _ => {}
        }
        match keyword {
            true => out.extend(c.to_uppercase()),
            false => out.push(c),
        }
    }
    out.truncate(out.trim_end().len());
    out
}

/// Whether a name is what is written: that name, or between slashes a regular expression that matches all of it.
pub(crate) fn matches(name: &str, written: &str) -> bool {
    let pattern = written
        .strip_prefix('/')
        .and_then(|it| it.strip_suffix('/'));
    match pattern {
        Some(pattern) => {
            Regex::new(&format!("^(?:{pattern})$")).is_ok_and(|pattern| pattern.is_match(name))
        }
        None => plain(name) == plain(written),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_compared_by_what_they_mean() {
        let name = "CN=ann, OU=\"sales, east\", O=Example";
        for written in [
            name,
            "cn=ann,ou=\"sales, east\",o=Example",
            "CN = ann , OU=\"sales, east\" ,O=Example ",
            "/CN=[a-z]+, .*/",
        ] {
            assert!(matches(name, written), "{written}");
        }
        for written in [
            "CN=Ann, OU=\"sales, east\", O=Example",
            "CN=ann, OU=\"sales,east\", O=Example",
            "CN=ann",
            "/CN=[a-z]+/",
            "/(/",
            "",
        ] {
            assert!(!matches(name, written), "{written}");
        }
    }
}
