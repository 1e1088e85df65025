// SPDX-License-Identifier: Apache-2.0
//! The order of modules inside a crate: the `order` rows of `layers.txt`.
//!
//! A row lists the modules of a folder from top to bottom. Outside test code, a module may name only modules that come
//! later in the row, so the folder has no import cycle.

use std::collections::{BTreeMap, BTreeSet};

use crate::layers::{Rule, absolute, module_of, rules};
use crate::source::Source;
use crate::tree::{File, live_sources};

/// Entries of a folder that have no rank: its root module, the deprecated paths and separate programs.
const UNRANKED: &[&str] = &["lib", "main", "mod", "compat", "bin"];

/// Violations of every `order` row.
pub fn findings(files: &[File]) -> Vec<String> {
    let rows = rules("order");
    rows.iter().flat_map(|row| check(files, row)).collect()
}

fn check(files: &[File], row: &Rule) -> Vec<String> {
    let place = &row.place;
    let rank = |module: &str| row.words.iter().position(|word| word == module);
    let root = format!("{place}/mod.rs");
    let prefix: Vec<&str> = ["crate"].into_iter().chain(module_of(&root)).collect();
    let prefix = prefix.join("::") + "::";
    let re_exports = re_exports(files, place, &prefix);

    let mut findings = BTreeSet::new();
    let mut present = BTreeSet::new();
    for file in live_sources(files) {
        let Some(module) = top_module(&file.path, place) else {
            continue;
        };
        present.insert(module);
        let Some(own_rank) = rank(module) else {
            findings.insert(format!("{place}: {module} is missing from the order row"));
            continue;
        };
        let source = Source::new(&file.text);
        for (at, path) in source.paths() {
            if source.in_test(at) {
                continue;
            }
            let path = resolve(&file.path, source.inline_depth(at), &path);
            let Some(name) = path.strip_prefix(&prefix).map(first_part) else {
                continue;
            };
            let target = match re_exports.get(name) {
                Some(origin) if rank(name).is_none() => origin,
                _ => name,
            };
            if rank(target).is_some_and(|target_rank| target_rank < own_rank) {
                findings.insert(format!(
                    "{}:{}: {module} may not use {target}, which is above it",
                    file.path,
                    source.line(at)
                ));
            }
        }
    }
    for (index, word) in row.words.iter().enumerate() {
        if !present.contains(word.as_str()) {
            findings.insert(format!("{place}: {word} of the order row does not exist"));
        } else if rank(word) != Some(index) {
            findings.insert(format!("{place}: {word} is in the order row twice"));
        }
    }
    findings.into_iter().collect()
}

/// The ranked module of `place` that the file belongs to.
fn top_module<'a>(path: &'a str, place: &str) -> Option<&'a str> {
    let inside = path.strip_prefix(place)?.strip_prefix('/')?;
    let module = inside.split('/').next()?.trim_end_matches(".rs");
    (!UNRANKED.contains(&module)).then_some(module)
}

fn first_part(path: &str) -> &str {
    path.split_once("::").map_or(path, |(first, _)| first)
}

/// Like [`absolute`], for a path inside `inline_depth` nested `mod name { … }` blocks.
fn resolve(file: &str, inline_depth: usize, path: &str) -> String {
    let inline = "/inline".repeat(inline_depth);
    let (package, _) = file.split_once("/src/").unwrap_or_default();
    let module: String = module_of(file)
        .iter()
        .flat_map(|part| ["/", part])
        .collect();
    absolute(&format!("{package}/src{module}{inline}/mod.rs"), path)
}

/// The items that the root module of `place` imports, each with the module it comes from.
///
/// With `pub use engine::Engine` in lib.rs, `crate::Engine` is a use of `engine`.
fn re_exports(files: &[File], place: &str, prefix: &str) -> BTreeMap<String, String> {
    let roots = ["/lib.rs", "/main.rs", "/mod.rs", ".rs"].map(|end| format!("{place}{end}"));
    let mut origins = BTreeMap::new();
    for file in files.iter().filter(|file| roots.contains(&file.path)) {
        let source = Source::new(&file.text);
        for (at, path) in source.imports() {
            let path = absolute(&file.path, &path);
            let path = path.strip_prefix(prefix).unwrap_or(&path);
            if let Some((_, item)) = path.rsplit_once("::")
                && !source.in_test(at)
            {
                origins.insert(item.to_owned(), first_part(path).to_owned());
            }
        }
    }
    origins
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(place: &str, modules: &str) -> Rule {
        Rule {
            kind: "order".to_owned(),
            place: place.to_owned(),
            words: modules.split(' ').map(str::to_owned).collect(),
        }
    }

    /// The findings for a crate ordered `top middle bottom` that has one more file.
    fn findings_with(path: &str, text: &str) -> Vec<String> {
        let files = [
            File::new("x/src/lib.rs", "pub use top::Top; pub use compat::Old;"),
            File::new("x/src/compat.rs", "pub use crate::top::Top as Old;"),
            File::new("x/src/top.rs", "use crate::{bottom, middle::Middle};"),
            File::new("x/src/middle/mod.rs", "#[cfg(test)]\npub mod fixture;"),
            File::new("x/src/bottom/leaf.rs", ""),
            File::new(path, text),
        ];
        check(&files, &row("x/src", "top middle bottom"))
    }

    #[test]
    fn an_upward_use_is_found_in_every_spelling() {
        let upward = [
            "use crate::top::Top;",
            "use crate::top as above;",
            "use crate::{bottom::Leaf, top::{self, Top}};",
            "use super::super::top::*;",
            "use crate::Top;",
            "fn f() { crate::top::g() }",
            "macro_rules! m { () => { $crate::top::g() } }",
            "mod inner { use super::super::super::top; }",
        ];
        for text in upward {
            assert_eq!(
                findings_with("x/src/middle/part.rs", text),
                ["x/src/middle/part.rs:1: middle may not use top, which is above it"],
                "{text}"
            );
        }
    }

    #[test]
    fn downward_uses_comments_tests_and_compat_pass() {
        let allowed = [
            ("middle/part.rs", "use crate::{bottom::Leaf, middle::Own};"),
            ("middle/part.rs", "use super::top::Own;"),
            ("middle/part.rs", "mod inner { use super::super::top; }"),
            ("middle/part.rs", "/// See [`crate::top`].\nfn f() {}"),
            ("middle/part.rs", "pub use crate::compat::top::*;"),
            ("middle/part.rs", "use crate::Old;"),
            ("middle/part.rs", "#[cfg(test)]\nuse crate::top;"),
            ("middle/part.rs", "#[cfg(test)]\nmod t { use crate::top; }"),
            ("middle/tests.rs", "use crate::top;"),
            ("middle/fixture.rs", "use crate::top;"),
            ("middle/fixture/part.rs", "use crate::top;"),
        ];
        for (path, text) in allowed {
            let findings = findings_with(&format!("x/src/{path}"), text);
            assert!(findings.is_empty(), "{path}: {text}: {findings:?}");
        }
    }

    #[test]
    fn a_row_lists_each_module_exactly_once() {
        let files = [File::new("x/src/a.rs", ""), File::new("x/src/b/c.rs", "")];
        assert_eq!(
            check(&files, &row("x/src", "a gone a")),
            [
                "x/src: a is in the order row twice",
                "x/src: b is missing from the order row",
                "x/src: gone of the order row does not exist",
            ]
        );
    }

    #[test]
    fn a_row_may_order_a_folder_below_the_crate_root() {
        let files = [
            File::new("x/src/store/mod.rs", "use self::journal::Journal;"),
            File::new("x/src/store/journal.rs", "use super::record;"),
            File::new("x/src/store/record.rs", "use super::Journal;"),
        ];
        assert_eq!(
            check(&files, &row("x/src/store", "journal record")),
            ["x/src/store/record.rs:1: record may not use journal, which is above it"]
        );
    }
}
