// SPDX-License-Identifier: Apache-2.0
//! `<xi:include>` of local files, resolved as Artemis's XML parser resolves it (XInclude 1.0).

use roxmltree::Node;

use super::{Element, Scan, Tree, XML};
use crate::error::{ConfigError, Level, Position};
use crate::nearest::nearest;
use crate::percent;
use crate::xml::check::shown;

pub(super) const XINCLUDE: &str = "http://www.w3.org/2001/XInclude";

const DEPTH_MAX: usize = 16;
const INCLUDES_MAX: usize = 10_000;
const INCLUDED_BYTES_MAX: usize = 64 << 20;

const ATTRIBUTES: [&str; 6] = [
    "href",
    "parse",
    "xpointer",
    "encoding",
    "accept",
    "accept-language",
];

/// Schemes that Artemis would fetch. A fallback must not silently stand in for their content.
const FETCHED: [&str; 5] = ["file", "ftp", "http", "https", "jar"];

/// Why an include has added nothing.
enum Failure {
    /// The resource is not there: the fallback applies [XInclude 4.4].
    Missing(String),
    Fatal(ConfigError),
}

/// What the includes of one configuration have used of their limits.
#[derive(Default)]
pub(super) struct Budget {
    includes: usize,
    bytes: usize,
}

impl Tree<'_, '_> {
    /// Appends to `parent` what an element of the XInclude namespace stands for.
    pub(super) fn include(
        &mut self,
        scan: &Scan<'_>,
        node: Node<'_, '_>,
        parent: &mut Element,
        nesting: usize,
    ) {
        let position = scan.at(node.range().start);
        let fallback = match fallback(node, &position) {
            Ok(fallback) => fallback,
            Err(error) => return self.findings.error(error),
        };
        self.note_unknown_attributes(node, &position);
        match (self.resource(node, &position, parent, nesting), fallback) {
            (Ok(()), _) => {}
            (Err(Failure::Fatal(error)), _) => self.findings.error(error),
            (Err(Failure::Missing(problem)), None) => {
                let error = ConfigError::new(&position, "include", problem);
                self.findings.error(error);
            }
            (Err(Failure::Missing(problem)), Some(fallback)) => {
                let text = format!("{problem}; the <xi:fallback> applies");
                self.findings.note(Level::Info, &position, "include", text);
                for child in fallback.children() {
                    self.node(scan, child, parent, nesting + 1);
                }
            }
        }
    }

    fn note_unknown_attributes(&mut self, node: Node<'_, '_>, position: &Position) {
        for attribute in node.attributes() {
            let name = attribute.name();
            if attribute.namespace().is_none() && !ATTRIBUTES.contains(&name) {
                let problem = format!("unknown attribute {name} of <xi:include>");
                let near = nearest(name, ATTRIBUTES).map(str::to_owned);
                let fault = ConfigError::new(position, name, problem).nearest(near);
                self.findings.tolerate(&fault, "it is ignored");
            }
        }
    }

    fn resource(
        &mut self,
        node: Node<'_, '_>,
        position: &Position,
        parent: &mut Element,
        nesting: usize,
    ) -> Result<(), Failure> {
        let Some(href) = node.attribute("href").filter(|href| !href.is_empty()) else {
            return Err(fatal(position, "<xi:include> has no href", "href=\"FILE\""));
        };
        let parse = node.attribute("parse").unwrap_or("xml");
        if !["xml", "text"].contains(&parse) {
            let problem = format!(
                "{} is not a valid value for parse of <xi:include>",
                shown(parse)
            );
            return Err(fatal(position, &problem, "xml or text"));
        }
        let href = self.replaced("", href, position).trim().to_owned();
        let bases = node
            .ancestors()
            .filter_map(|it| it.attribute((XML, "base")));
        let href = bases.fold(href, |href, base| beside(base, &href));
        let (file, text) = self.find(&local_path(&href, position)?, position)?;
        if parse == "text" {
            self.push_text(&text, position.clone(), parent);
            return Ok(());
        }
        let is_open = |open: &String| normalized(open) == normalized(&file);
        if self.open.len() >= DEPTH_MAX || self.open.iter().any(is_open) {
            let problem = format!("{file} includes itself, or the includes are nested too deeply");
            return Err(Failure::Fatal(ConfigError::new(
                position, "include", problem,
            )));
        }
        let pointer = node.attribute("xpointer");
        if self.document(&file, &text, pointer, parent, nesting + 1) {
            return Ok(());
        }
        Err(Failure::Missing(format!(
            "xpointer {} selects nothing in {file}; only the form element(/1/2) is supported, as in Artemis",
            shown(pointer.unwrap_or_default())
        )))
    }

    /// The name and text of the first readable file that `path` may mean.
    fn find(&mut self, path: &str, position: &Position) -> Result<(String, String), Failure> {
        self.budget.includes += 1;
        if self.budget.includes > INCLUDES_MAX || self.budget.bytes > INCLUDED_BYTES_MAX {
            let expected = format!(
                "at most {INCLUDES_MAX} includes with {} MiB",
                INCLUDED_BYTES_MAX >> 20
            );
            return Err(fatal(position, "the includes exceed the limit", &expected));
        }
        let (mut found, mut reasons) = (Vec::new(), Vec::new());
        for file in self.candidates(path, position) {
            match (self.source.read)(&file) {
                Ok(text) => found.push((file, text)),
                Err(reason) => reasons.push(format!("{file}: {reason}")),
            }
        }
        let mut found = found.into_iter();
        let missing = || Failure::Missing(format!("cannot read {}", reasons.join(", nor ")));
        let (file, text) = found.next().ok_or_else(missing)?;
        if let Some((other, _)) = found.find(|(_, other)| *other != text) {
            let text = format!(
                "<xi:include> reads {file} and not {other}, which differs; write an absolute href to choose"
            );
            self.findings.note(Level::Warn, position, "include", text);
        }
        self.budget.bytes += text.len();
        Ok((file, text))
    }

    /// Artemis parses the main file without its location, so a relative path there starts at the working directory.
    /// The file's folder and the instance follow, so that the result does not depend on where a command is run.
    fn candidates(&self, path: &str, position: &Position) -> Vec<String> {
        let own = beside(&position.file, path);
        if self.open.len() > 1 || path.starts_with('/') {
            return vec![own];
        }
        let below = |name| {
            (self.source.variables)(name)
                .map(|folder| format!("{}/{path}", folder.trim_end_matches('/')))
        };
        let mut files: Vec<String> = Vec::new();
        for file in [below("user.dir"), Some(own), below("artemis.instance")]
            .into_iter()
            .flatten()
        {
            if !files.contains(&file) {
                files.push(file);
            }
        }
        files
    }
}

fn fatal(position: &Position, problem: &str, expected: &str) -> Failure {
    Failure::Fatal(ConfigError::new(position, "include", problem).expected(expected))
}

/// The `<xi:fallback>` of an `<xi:include>`; any other element of the namespace is an error [XInclude 3.1].
fn fallback<'a, 'input>(
    node: Node<'a, 'input>,
    position: &Position,
) -> Result<Option<Node<'a, 'input>>, ConfigError> {
    let name = node.tag_name().name();
    if name != "include" {
        let error = ConfigError::new(position, name, format!("<xi:{name}> is not allowed here"));
        return Err(error.expected("<xi:include>"));
    }
    let mut children = node
        .children()
        .filter(|it| it.tag_name().namespace() == Some(XINCLUDE));
    let first = children.next();
    let misplaced = first.filter(|it| it.tag_name().name() != "fallback");
    match misplaced.or_else(|| children.next()) {
        Some(other) => {
            let problem = format!("<xi:{}> inside <xi:include>", other.tag_name().name());
            Err(ConfigError::new(position, name, problem).expected("at most one <xi:fallback>"))
        }
        None => Ok(first),
    }
}

/// The element that a pointer such as `element(/1/2)` selects.
pub(super) fn select<'a, 'input>(
    root: Node<'a, 'input>,
    pointer: &str,
) -> Option<Node<'a, 'input>> {
    let steps = pointer
        .trim()
        .strip_prefix("element(/")?
        .strip_suffix(')')?;
    steps.split('/').try_fold(root, |node, step| {
        let index = step.parse::<usize>().ok()?.checked_sub(1)?;
        node.children().filter(Node::is_element).nth(index)
    })
}

/// The path of an `href`, with its percent escapes resolved.
fn local_path(href: &str, position: &Position) -> Result<String, Failure> {
    let path = href.strip_prefix("file:").unwrap_or(href);
    let absolute = ["//localhost", "//"]
        .into_iter()
        .find_map(|host| path.strip_prefix(host).filter(|path| path.starts_with('/')));
    let path = absolute.unwrap_or(path);
    let is_fetched = scheme(path).is_some_and(|it| FETCHED.contains(&&*it.to_ascii_lowercase()));
    if is_fetched || path.is_empty() || path.starts_with("//") {
        return Err(fatal(
            position,
            &format!("<xi:include> of {href}"),
            "a local file",
        ));
    }
    Ok(percent::decode(path).unwrap_or_else(|| path.to_owned()))
}

fn scheme(href: &str) -> Option<&str> {
    let (scheme, _) = href.split_once(':')?;
    scheme
        .chars()
        .all(|it| it.is_ascii_alphabetic())
        .then_some(scheme)
}

/// `href` relative to the folder of `file`.
fn beside(file: &str, href: &str) -> String {
    match file.rfind('/') {
        Some(end) if !href.starts_with('/') && scheme(href).is_none() => {
            format!("{}{href}", &file[..=end])
        }
        _ => href.to_owned(),
    }
}

/// The segments of a path without `.` and `..`, to recognise a cycle.
fn normalized(path: &str) -> Vec<&str> {
    let mut segments: Vec<&str> = Vec::new();
    for segment in path.split('/') {
        match segment {
            "." => {}
            ".." if segments.last().is_some_and(|last| *last != "..") => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    segments
}
