// SPDX-License-Identifier: Apache-2.0
//! The size of a type: the lines of its `impl` blocks, in however many files they are, and of the free functions that
//! take it as `&mut`. Such a function can change the type as a method can.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::layers::{absolute, module_of};
use crate::source::{Source, identifier, is_name};
use crate::tree::{File, live_sources};

/// Buffers that every handler appends its output to. They have no invariant, so only their methods count.
const OUTPUTS: &[&str] = &["engine::Turn", "config::Findings"];

/// The lines of each type outside test code.
///
/// The key is `PACKAGE::Type`, or `PACKAGE::module::Type` if the package defines several types of that name.
pub fn measure(files: &[File]) -> BTreeMap<String, usize> {
    let sources: Vec<(&str, &File, Source)> = live_sources(files)
        .into_iter()
        .filter_map(|file| {
            let (package, _) = file.path.split_once("/src/")?;
            Some((package, file, Source::new(&file.text)))
        })
        .collect();

    let mut definitions: BTreeMap<(&str, String), Vec<Vec<&str>>> = BTreeMap::new();
    for (package, file, source) in &sources {
        for keyword in ["struct", "enum"] {
            for (_, name) in source.items(keyword).filter(|(at, _)| !source.in_test(*at)) {
                let modules = definitions.entry((package, name)).or_default();
                modules.push(module_of(&file.path));
            }
        }
    }

    let mut sizes = BTreeMap::new();
    for (package, file, source) in &sources {
        let key_of = |path: &str| {
            let name = path.rsplit("::").next().unwrap_or_default();
            let modules = definitions.get(&(*package, name.to_owned()));
            let module = match modules {
                Some(modules) if modules.len() > 1 => defining_module(modules, file, source, path),
                _ => &[],
            };
            let key = [&[*package], module, &[name]].concat().join("::");
            (key, modules.is_some())
        };
        let blocks = impl_blocks(source);
        for (path, body) in &blocks {
            let line_breaks = source.code[body.clone()].matches('\n').count();
            *sizes.entry(key_of(path).0).or_default() += line_breaks.saturating_sub(1);
        }
        for (path, lines) in free_functions(source, blocks.into_iter().map(|(_, body)| body)) {
            let (key, is_own) = key_of(&path);
            if is_own && !OUTPUTS.contains(&key.as_str()) {
                *sizes.entry(key).or_default() += lines;
            }
        }
    }
    sizes
}

/// The `count` largest types, one to a line.
pub fn largest(sizes: &BTreeMap<String, usize>, count: usize) -> String {
    let mut sizes: Vec<(&String, &usize)> = sizes.iter().collect();
    sizes.sort_by_key(|(_, lines)| Reverse(**lines));
    let rows = sizes.iter().take(count);
    let rows: Vec<String> = rows
        .map(|(name, lines)| format!("{lines:>6}  {name}"))
        .collect();
    rows.join("\n")
}

/// Of the `modules` that define a type of one name, the one that `path` refers to in `file`.
///
/// The path may lead to a re-export, so this takes the definition that is closest to it.
fn defining_module<'a>(
    modules: &'a [Vec<&'a str>],
    file: &File,
    source: &Source,
    path: &str,
) -> &'a [&'a str] {
    let suffix = format!("::{path}");
    let mut imports = source.imports().into_iter();
    let import = imports.find(|(at, import)| import.ends_with(&suffix) && !source.in_test(*at));
    let path = import.map_or_else(|| path.to_owned(), |(_, import)| import);
    let path = match path.split("::").next() {
        Some("crate" | "self" | "super") => absolute(&file.path, &path),
        _ => absolute(&file.path, &format!("self::{path}")),
    };
    let closest = modules.iter().max_by_key(|module| {
        let pairs = module.iter().zip(path.split("::").skip(1));
        let shared = pairs.take_while(|(a, b)| *a == b).count();
        (shared, Reverse(module.len()))
    });
    closest.map_or(&[], Vec::as_slice)
}

/// Each `impl` block outside test code: the path of its type, and its body.
fn impl_blocks(source: &Source) -> Vec<(String, Range<usize>)> {
    let block = |at: usize| {
        // Anywhere else, `impl Trait` is the type of an argument or a result.
        let before = source.code[..at].trim_end().chars().next_back();
        if !matches!(before, None | Some('{' | '}' | ';' | ']')) || source.in_test(at) {
            return None;
        }
        let body = source.body(at)?;
        let path = implemented(&source.code[at + "impl".len()..body.start])?;
        Some((path, body))
    };
    source.words("impl").filter_map(block).collect()
}

/// For each function outside test code and `impls`: the path of each type that it takes as `&mut`, and its lines.
fn free_functions(
    source: &Source,
    impls: impl Iterator<Item = Range<usize>>,
) -> Vec<(String, usize)> {
    let mut counted = Vec::from_iter(impls);
    let mut found = Vec::new();
    for (at, _) in source.items("fn") {
        let is_counted = counted.iter().any(|body| body.contains(&at));
        let Some(body) = source
            .body(at)
            .filter(|_| !is_counted && !source.in_test(at))
        else {
            continue;
        };
        let lines = source.code[at..body.end].lines().count();
        let types = mutably_borrowed(&source.code[at..body.start]);
        found.extend(types.into_iter().map(|path| (path.to_owned(), lines)));
        counted.push(body);
    }
    found
}

/// The path after each `&mut` or `&'a mut` in a signature.
fn mutably_borrowed(signature: &str) -> BTreeSet<&str> {
    let references = signature.split('&').skip(1);
    let types = references.filter_map(|rest| match rest.starts_with('\'') {
        true => rest.split_once(' ')?.1.strip_prefix("mut "),
        false => rest.strip_prefix("mut "),
    });
    let paths = types.filter_map(|rest| rest.split(|c| !is_name(c) && c != ':').next());
    paths.collect()
}

/// The path of the type in an `impl` header such as `<T: Bound> Trait<T> for &'a path::Type<T> where …`.
fn implemented(header: &str) -> Option<String> {
    let mut depth = 0;
    let header = header.replace("->", "");
    let without_generics: String = header
        .chars()
        .filter(|c| {
            depth += i32::from(*c == '<') - i32::from(*c == '>');
            depth == 0 && !matches!(c, '>' | '&')
        })
        .collect();
    let words = without_generics.split_whitespace();
    let path = words.take_while(|word| *word != "where").last()?;
    identifier(path).map(|_| path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(files: &[(&str, &str)]) -> String {
        let files: Vec<File> = files
            .iter()
            .map(|(path, text)| File::new(path, text))
            .collect();
        let listed = largest(&measure(&files), usize::MAX);
        listed.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_blocks_of_a_type_are_added_up_over_files_and_traits() {
        let files = [
            (
                "engine/src/a.rs",
                "impl Queue {\n    fn a() {\n    }\n}\nimpl Eq for Queue {}\nfn b() {\n}\n",
            ),
            (
                "engine/src/b.rs",
                "impl<'a> Debug for super::Queue<'a> {\n    fn c() {}\n}\nimpl<T> Page<T> {\n\n}\n",
            ),
            ("engine/tests/c.rs", "impl Queue {\n    fn d() {}\n}\n"),
        ];
        assert_eq!(sizes(&files), "3 engine::Queue 1 engine::Page");
    }

    #[test]
    fn a_free_function_counts_towards_each_type_that_it_may_change() {
        let types = "struct Queue;\nstruct Gate;\nstruct Turn;\n";
        let cases = [
            ("fn a(queue: &mut Queue) {\n}", "2 engine::Queue"),
            (
                "fn a<'a>(_: &'a mut super::Queue<'a>) {}",
                "1 engine::Queue",
            ),
            (
                "fn a(_: Option<&mut Queue>, _: &mut Queue) {}",
                "1 engine::Queue",
            ),
            (
                "fn a(\n(_, _): (&mut Gate, &mut Queue)) {}",
                "2 engine::Gate 2 engine::Queue",
            ),
            (
                "fn a(_: &mut Queue) {\nfn b(_: &mut Queue) {}\n}",
                "3 engine::Queue",
            ),
            (
                "impl Gate {\nfn a(&mut self, _: &mut Queue) {}\n}",
                "1 engine::Gate",
            ),
            ("fn a(_: &Queue, _: Gate, _: &mut Vec<u8>) {}", ""),
            ("fn a(_: &mut Turn) {}", ""),
            ("#[cfg(test)]\nfn a(_: &mut Queue) {}", ""),
        ];
        for (text, expected) in cases {
            let files = [("engine/src/a.rs", types), ("engine/src/b.rs", text)];
            assert_eq!(sizes(&files), expected, "{text}");
        }
    }

    #[test]
    fn generics_and_lifetimes_do_not_hide_a_block() {
        let headers = [
            "impl Page<'_>",
            "impl<'a, T> Page<'a, T>",
            "impl<T: Into<u8> + Copy, F: Fn(T) -> T> Page<F>",
            "impl<F: for<'a> Fn(&'a u8)> Page<F>",
            "impl<T> Page<T>\nwhere\n    T: Copy,\n",
            "impl<'a> From<Vec<u8>>\n    for &'a mut Page<'a>",
        ];
        for header in headers {
            let text = format!("{header} {{\n    fn f(_: impl Copy) -> impl Copy {{}}\n}}\n");
            assert_eq!(sizes(&[("x/src/a.rs", &text)]), "1 x::Page", "{header}");
        }
    }

    #[test]
    fn types_that_share_a_name_are_counted_apart() {
        let files = [
            ("x/src/amqp/mod.rs", "struct Client;\nimpl Client {\n\n}"),
            ("x/src/amqp/a.rs", "use super::*;\nimpl Client {\n\n}"),
            ("x/src/amqp/b.rs", "impl super::Client {\n\n}"),
            ("x/src/mqtt/client.rs", "struct Client;"),
            (
                "x/src/amqp/c.rs",
                "use crate::mqtt::Client;\nimpl Client {\n\n}",
            ),
        ];
        assert_eq!(sizes(&files), "3 x::amqp::Client 1 x::mqtt::client::Client");
    }
}
