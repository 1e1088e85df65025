// SPDX-License-Identifier: Apache-2.0
//! The size of a type: the lines of its `impl` blocks, in however many files they are.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::layers::{absolute, module_of};
use crate::source::{Source, identifier};
use crate::tree::{File, live_sources};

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
        for (path, lines) in impl_blocks(source) {
            let name = path.rsplit("::").next().unwrap_or_default();
            let module = match definitions.get(&(*package, name.to_owned())) {
                Some(modules) if modules.len() > 1 => defining_module(modules, file, source, &path),
                _ => &[],
            };
            let key = [&[*package], module, &[name]].concat().join("::");
            *sizes.entry(key).or_default() += lines;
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

/// Each `impl` block outside test code: the path of its type, and the lines between its braces.
fn impl_blocks(source: &Source) -> Vec<(String, usize)> {
    let block = |at: usize| {
        // Anywhere else, `impl Trait` is the type of an argument or a result.
        let before = source.code[..at].trim_end().chars().next_back();
        if !matches!(before, None | Some('{' | '}' | ';' | ']')) || source.in_test(at) {
            return None;
        }
        let body = source.body(at)?;
        let path = implemented(&source.code[at + "impl".len()..body.start])?;
        let line_breaks = source.code[body].matches('\n').count();
        Some((path, line_breaks.saturating_sub(1)))
    };
    source.words("impl").filter_map(block).collect()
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
