// SPDX-License-Identifier: Apache-2.0
//! Checks the links of every Markdown file, and that the manual's summary and index name all its pages.
//!
//! The manual is also read without the repository, as a book and in the packages, so its links stay inside `docs`.

use std::collections::BTreeSet;
use std::path::Path;

use crate::tree::File;

const MANUAL: &str = "docs/";
/// mdBook builds only the pages that this file names.
pub const SUMMARY: &str = "docs/SUMMARY.md";
pub const INDEX: &str = "docs/index.md";

/// Links to a file or heading that does not exist, and links that leave the manual.
pub fn broken(root: &Path, files: &[File]) -> Vec<String> {
    let mut findings = Vec::new();
    for document in files.iter().filter(|file| file.path.ends_with(".md")) {
        for (line, target) in local_links(&document.text) {
            if let Err(fault) = follow(root, files, &document.path, &target) {
                findings.push(format!("{}:{line}: {target} {fault}", document.path));
            }
        }
    }
    findings
}

/// The pages of the manual to which `list` has no link.
pub fn unlisted(files: &[File], list: &str) -> Vec<String> {
    let listed: BTreeSet<String> = local_links(crate::text_of(files, list))
        .iter()
        .filter_map(|(_, target)| resolve(list, split_anchor(target).0))
        .collect();
    files
        .iter()
        .map(|file| &file.path)
        .filter(|path| path.starts_with(MANUAL) && path.ends_with(".md"))
        .filter(|path| *path != SUMMARY && *path != list && !listed.contains(*path))
        .map(|path| format!("{list} lacks {path}"))
        .collect()
}

fn follow(root: &Path, files: &[File], from: &str, target: &str) -> Result<(), &'static str> {
    let (relative, anchor) = split_anchor(target);
    let path = resolve(from, relative).ok_or("leaves the repository")?;
    if from.starts_with(MANUAL) && !path.starts_with(MANUAL) {
        return Err("leaves the manual");
    }
    // `files` has neither folders nor images.
    let file = files.iter().find(|file| file.path == path);
    if file.is_none() && !root.join(&path).exists() {
        return Err("does not exist");
    }
    let has = |anchor| file.is_some_and(|file| anchors(&file.text).contains(anchor));
    if anchor.is_none_or(has) {
        Ok(())
    } else {
        Err("names no heading")
    }
}

fn split_anchor(target: &str) -> (&str, Option<&str>) {
    match target.split_once('#') {
        Some((path, anchor)) => (path, Some(anchor)),
        None => (target, None),
    }
}

/// The path from the root of what the file `from` calls `relative`, or `None` if that is outside the repository.
fn resolve(from: &str, relative: &str) -> Option<String> {
    if relative.is_empty() {
        return Some(from.to_owned());
    }
    if relative.starts_with('/') {
        return None;
    }
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

/// The lines outside fenced code blocks, with their numbers.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut fenced = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let fence = line.trim_start().starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    })
}

/// The line and target of each link, image and link definition that is not a URL.
fn local_links(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (number, line) in prose(text) {
        let outside_code: String = line.split('`').step_by(2).collect();
        let inline = outside_code.split("](").skip(1);
        let definition = outside_code
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']')?.1.strip_prefix(": "));
        let targets = inline
            .chain(definition)
            .filter_map(|rest| rest.split([')', ' ']).next())
            .filter(|target| !target.contains(':'));
        found.extend(targets.map(|target| (number, target.to_owned())));
    }
    found
}

/// The anchors that GitHub and mdBook give the headings. A repeated one ends in `-1`, `-2` and so on.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (_, line) in prose(text).filter(|(_, line)| line.starts_with('#')) {
        let Some(title) = line.trim_start_matches('#').strip_prefix(' ') else {
            continue;
        };
        let mut slug = title.trim().to_lowercase().replace(' ', "-");
        slug.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !found.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADINGS: &str =
        "# `data exp`\n## Hind's own\n## Limits\n## Limits\n```sh\n# comment\n```";

    fn findings(path: &str, text: &str) -> Vec<String> {
        let files = [File::new(path, text), File::new("docs/b/b.md", HEADINGS)];
        broken(&crate::tree::root(), &files)
    }

    #[test]
    fn links_to_files_folders_and_headings_pass() {
        let text = "# Top\n[a](#top) [`b`](docs/b/b.md#data-exp) [c](docs/b/b.md#hinds-own \"title\")\n\
                    [d](./docs/b/b.md#limits-1) [e](engine/) [f](https://example.org/absent)";
        assert_eq!(findings("README.md", text), [""; 0]);
    }

    #[test]
    fn a_missing_file_is_found_in_a_link_an_image_and_a_definition() {
        assert_eq!(
            findings("docs/a.md", "[a](b.md) ![b](b/b.png)\n[c]: b/c.md"),
            [
                "docs/a.md:1: b.md does not exist",
                "docs/a.md:1: b/b.png does not exist",
                "docs/a.md:2: b/c.md does not exist"
            ]
        );
    }

    #[test]
    fn a_missing_heading_is_found() {
        let text = "[a](#limits)\n[b](b/b.md#limits-2)\n[c](b/b.md#comment)";
        assert_eq!(
            findings("docs/a.md", text),
            [
                "docs/a.md:1: #limits names no heading",
                "docs/a.md:2: b/b.md#limits-2 names no heading",
                "docs/a.md:3: b/b.md#comment names no heading"
            ]
        );
    }

    #[test]
    fn a_link_out_of_the_manual_or_the_repository_is_found() {
        assert_eq!(
            findings("docs/a.md", "[a](../LICENSE) [b](../../LICENSE)"),
            [
                "docs/a.md:1: ../LICENSE leaves the manual",
                "docs/a.md:1: ../../LICENSE leaves the repository"
            ]
        );
    }

    #[test]
    fn code_holds_no_links() {
        let text = "`[a](absent)`\n```rust\nhandlers[0](absent)\n```\n[b](absent)";
        assert_eq!(
            findings("README.md", text),
            ["README.md:5: absent does not exist"]
        );
    }

    #[test]
    fn a_page_that_the_summary_lacks_is_found() {
        let files = [
            File::new(SUMMARY, "- [A](guides/a.md)"),
            File::new("docs/guides/a.md", ""),
            File::new("docs/guides/b.md", ""),
            File::new("README.md", ""),
        ];
        assert_eq!(
            unlisted(&files, SUMMARY),
            ["docs/SUMMARY.md lacks docs/guides/b.md"]
        );
    }
}
