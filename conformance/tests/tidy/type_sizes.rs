// SPDX-License-Identifier: Apache-2.0
//! The size of a type: the lines of its `impl` blocks, in however many files they are.

use std::collections::BTreeMap;

use crate::source::{Source, identifier};
use crate::tree::File;

/// Lines for each `PACKAGE::Type` outside tests. Types of one name in one package are added up.
pub fn measure(files: &[File]) -> BTreeMap<String, usize> {
    let mut sizes = BTreeMap::new();
    for file in files.iter().filter(|file| file.is_rust()) {
        let Some((package, _)) = file.path.split_once("/src/") else {
            continue;
        };
        let source = Source::new(&file.text);
        // The formatter puts the first and the last line of a top-level block at the margin.
        let mut lines = source.code.lines();
        while let Some(line) = lines.next() {
            if let Some(name) = implemented(line).filter(|_| !line.ends_with('}')) {
                let size = lines.by_ref().take_while(|line| *line != "}").count();
                *sizes.entry(format!("{package}::{name}")).or_default() += size;
            }
        }
    }
    sizes
}

/// The type of an `impl` block that starts in this line.
fn implemented(line: &str) -> Option<String> {
    let rest = line.strip_prefix("impl")?;
    let subject = match rest.split_once(" for ") {
        Some((_, subject)) => subject,
        None if rest.starts_with('<') => rest.split_once("> ")?.1,
        None => rest.strip_prefix(' ')?,
    };
    let path = subject.split(['<', ' ']).next()?;
    identifier(path.rsplit("::").next()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_blocks_of_a_type_are_added_up_over_files_and_traits() {
        let file = |path: &str, text: &str| File {
            path: path.to_owned(),
            text: text.to_owned(),
        };
        let files = [
            file(
                "engine/src/a.rs",
                "impl Queue {\n    fn a() {\n    }\n}\nimpl Eq for Queue {}\nfn b() {\n}\n",
            ),
            file(
                "engine/src/b.rs",
                "impl<'a> Debug for super::Queue<'a> {\n    fn c() {}\n}\nimpl<T> Page<T> {\n\n}\n",
            ),
            file("engine/tests/c.rs", "impl Queue {\n    fn d() {}\n}\n"),
        ];
        let expected = [
            ("engine::Page".to_owned(), 1),
            ("engine::Queue".to_owned(), 3),
        ];
        assert_eq!(measure(&files), BTreeMap::from(expected));
    }
}
