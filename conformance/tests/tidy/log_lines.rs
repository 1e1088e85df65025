// SPDX-License-Identifier: Apache-2.0
//! The broker logs warnings and errors only through its catalogue, and every entry of the catalogue is in use.

use crate::source::Source;
use crate::tree::{File, live_sources};

const CATALOGUE: &str = "system/logging/src/catalogue/";

/// The code that defines lines and writes them out.
const EXEMPT: &[&str] = &[
    CATALOGUE,
    "system/logging/src/compat.rs",
    "system/logging/src/line.rs",
    "system/logging/src/log.rs",
    "system/logging/src/log/",
];

/// The places where live code could log at WARN or ERROR without an entry: by a constructor for embedding programs, by
/// `tracing` itself, or by choosing the level of a line.
pub fn uncatalogued(files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in live_sources(files) {
        if EXEMPT.iter().any(|place| file.path.starts_with(place)) {
            continue;
        }
        let source = Source::new(&file.text);
        let mut found = source.paths();
        found.retain(|(_, path)| path.contains("line::Level") || path.contains("lines::Level"));
        for word in ["server_warn", "server_error", "tracing"] {
            found.extend(source.words(word).map(|at| (at, word.to_owned())));
        }
        found.retain(|(at, _)| !source.in_test(*at));
        found.sort_by_key(|(at, _)| *at);
        found.dedup_by_key(|(at, _)| source.line(*at));
        for (at, name) in found {
            findings.push(format!("{}:{}: {name}", file.path, source.line(at)));
        }
    }
    findings
}

/// The entries that no live code names or imports as `subject::ENTRY`.
pub fn unused_entries(files: &[File]) -> Vec<String> {
    let (subjects, users): (Vec<&File>, Vec<&File>) = live_sources(files)
        .into_iter()
        .partition(|file| file.path.starts_with(CATALOGUE));
    let mut used = Vec::new();
    for file in users.iter().filter(|file| file.text.contains("catalogue")) {
        let source = Source::new(&file.text);
        let live = source
            .paths()
            .into_iter()
            .filter(|(at, _)| !source.in_test(*at));
        used.extend(live.map(|(_, path)| path));
    }
    let mut findings = Vec::new();
    for file in subjects {
        let subject = file.path[CATALOGUE.len()..].trim_end_matches(".rs");
        for line in Source::new(&file.text).code.lines() {
            let Some((name, id)) = line.trim().split_once(" = ") else {
                continue;
            };
            let path = format!("{subject}::{name}");
            let is_entry = id.starts_with("AMQ") || id.starts_with("HIND");
            if is_entry && !used.iter().any(|it| it.ends_with(&path)) {
                findings.push(format!("{}: {name} is never logged", file.path));
            }
        }
    }
    findings
}

/// The places where live code takes the first characters of a text, without saying that there are more.
pub fn silent_cuts(files: &[File]) -> Vec<String> {
    // The start of a node id, a log pattern's `length`, an excerpt that `text::line` marks, and the name of a download.
    const EXEMPT: &[&str] = &[
        "model/src/site/status.rs",
        "system/logging/src/log/pattern.rs",
        "web/src/console/body_search.rs",
        "web/src/console/download.rs",
    ];
    let mut findings = Vec::new();
    for file in live_sources(files)
        .into_iter()
        .filter(|it| !EXEMPT.contains(&it.path.as_str()))
    {
        let source = Source::new(&file.text);
        for at in source.words("chars").filter(|at| !source.in_test(*at)) {
            let rest = file.text[at..].strip_prefix("chars()").unwrap_or_default();
            if rest.trim_start().starts_with(".take(") {
                findings.push(format!("{}:{}", file.path, source.line(at)));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_way_around_the_catalogue_is_found() {
        for (text, count) in [
            ("fn f() { Line::server_warn(text).log(); }", 1),
            ("fn f() { texts.map(Line::server_error); }", 1),
            ("fn f() { tracing::warn!(\"text\"); }", 1),
            ("use crate::logging::line::{Level, Line};", 1),
            ("fn f() { Line::server_info(text).log(); }", 0),
            ("#[test]\nfn f() { Line::server_warn(text); }", 0),
        ] {
            let files = [File::new("cli/src/run.rs", text)];
            assert_eq!(uncatalogued(&files).len(), count, "{text}");
        }
    }

    #[test]
    fn an_entry_that_is_never_logged_is_found() {
        let files = [
            File::new(
                "system/logging/src/catalogue/pair.rs",
                "USED = HIND5001, Warn,\nUNUSED = AMQ222091, Warn,\n",
            ),
            File::new(
                "host/src/a.rs",
                "use catalogue::pair;\nfn f() { pair::USED.log(text); }",
            ),
        ];
        assert_eq!(
            unused_entries(&files),
            ["system/logging/src/catalogue/pair.rs: UNUSED is never logged"]
        );
    }
}
