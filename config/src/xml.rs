// SPDX-License-Identifier: Apache-2.0
//! Parses XML into a tree with positions, with `${…}` replaced and local XIncludes resolved.
//!
//! roxmltree parses the syntax. It reads no external entities, so a configuration can make the broker read only what an
//! `xi:include` names, and only through the caller's `read`.

pub(crate) mod check;
pub(crate) mod doctype;
pub mod encoding;
mod include;
pub(crate) mod normalize;
pub(crate) mod reader;
pub(crate) mod sections;
pub(crate) mod syntax;
pub(crate) mod utf_8_reader;
mod variables;

use std::cell::Cell;
use std::sync::Arc;

use roxmltree::{Document, Node};

use crate::error::{ConfigError, Findings, Level, Position};
use crate::xml::check::shown;
use crate::xml::encoding::with_line_feeds;
use include::{Budget, XINCLUDE};
pub use variables::EMPTY_PASSWORD;
use variables::Expanded;
pub(crate) use variables::replaced;

const XML: &str = "http://www.w3.org/XML/1998/namespace";
const SCHEMA_INSTANCE: &str = "http://www.w3.org/2001/XMLSchema-instance";

/// How deep elements may stand in each other, includes counted; the vocabulary needs ten.
const NESTING_MAX: usize = 64;

/// One element. Text and attribute values are trimmed and have their variables replaced.
#[derive(Clone, Debug)]
pub(crate) struct Element {
    pub name: String,
    pub namespace: Option<String>,
    pub position: Position,
    pub attributes: Vec<Attribute>,
    pub children: Vec<Element>,
    /// All the text directly inside, comments and elements cut out.
    pub text: String,
    /// Where the text starts; the element's own position when there is none.
    pub text_position: Position,
    /// What broker properties put in the place of the parameters of the URI that the text is; nothing for none.
    pub parameters: Vec<Attribute>,
}

/// One attribute; those of `xml:` and `xsi:` are left out.
#[derive(Clone, Debug)]
pub(crate) struct Attribute {
    pub name: String,
    pub value: String,
    pub position: Position,
}

impl Element {
    /// An element with nothing in it.
    pub fn new(name: &str, namespace: Option<&str>, position: &Position) -> Self {
        Self {
            name: name.to_owned(),
            namespace: namespace.map(str::to_owned),
            position: position.clone(),
            attributes: Vec::new(),
            children: Vec::new(),
            text: String::new(),
            text_position: position.clone(),
            parameters: Vec::new(),
        }
    }

    pub fn child(&self, name: &str) -> Option<&Self> {
        self.children.iter().find(|child| child.name == name)
    }

    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes
            .iter()
            .find(|attribute| attribute.name == name)
    }
}

/// How files are read and variables looked up: by the caller, this crate does neither.
pub(crate) struct Source<'a> {
    pub read: &'a mut dyn FnMut(&str) -> Result<String, String>,
    pub variables: &'a dyn Fn(&str) -> Option<String>,
}

/// The root element of `file`, includes and all. `None` when the file cannot be read or is not XML; the error has
/// then been reported. An include that fails is reported and left out.
pub(crate) fn read(
    file: &str,
    source: &mut Source<'_>,
    findings: &mut Findings,
) -> Option<Element> {
    let start = Position {
        file: file.into(),
        line: 1,
        column: 1,
    };
    let text = (source.read)(file).map_err(|reason| {
        let problem = format!("cannot read {file}: {reason}");
        findings.error(ConfigError::new(&start, "", problem));
    });
    let mut tree = Tree {
        source,
        findings,
        open: Vec::new(),
        budget: Budget::default(),
    };
    let mut document = Element::new("", None, &start);
    tree.document(file, &text.ok()?, None, &mut document, 0);
    if document.children.is_empty() && findings.errors.is_empty() {
        findings.error(ConfigError::new(&start, "", "the file has no root element"));
    }
    document.children.into_iter().next()
}

struct Tree<'a, 's> {
    source: &'a mut Source<'s>,
    findings: &'a mut Findings,
    /// The files that are being read, outermost first.
    open: Vec<String>,
    budget: Budget,
}

impl Tree<'_, '_> {
    /// Appends to `parent` the root element of a file, or the one that `pointer` selects. False if it selects none.
    fn document(
        &mut self,
        name: &str,
        text: &str,
        pointer: Option<&str>,
        parent: &mut Element,
        nesting: usize,
    ) -> bool {
        let file: Arc<str> = name.into();
        let text = with_line_feeds(text.strip_prefix('\u{feff}').unwrap_or(text));
        let is_main = self.open.is_empty() && text.contains("${");
        let expanded = is_main.then(|| Expanded::new(&text, self.source.variables));
        let expanded = expanded.flatten();
        let (document, unset) = match parse(&file, &text, expanded.as_ref()) {
            Ok(parsed) => parsed,
            Err(error) => {
                self.findings.error(error);
                return true;
            }
        };
        let scan = Scan::new(&document, file);
        for (offset, name) in unset {
            variables::warn_unset(
                name,
                scan.text.get(..*offset).unwrap_or_default(),
                &scan.at(*offset),
                self.findings,
            );
        }
        let prolog = scan.text.get(..document.root_element().range().start);
        if let Some(offset) = prolog.and_then(|prolog| prolog.find("<!ATTLIST")) {
            let text = "<!ATTLIST> has no effect; write default values in the elements".to_owned();
            self.findings.note(Level::Warn, &scan.at(offset), "", text);
        }
        let selected = match pointer {
            Some(pointer) => include::select(document.root(), pointer),
            None => Some(document.root_element()),
        };
        if let Some(node) = selected {
            self.open.push(name.to_owned());
            self.node(&scan, node, parent, nesting);
            self.open.pop();
        }
        selected.is_some()
    }

    /// Appends one node to `parent`.
    fn node(&mut self, scan: &Scan<'_>, node: Node<'_, '_>, parent: &mut Element, nesting: usize) {
        if node.is_text() {
            let raw = scan.text.get(node.range()).unwrap_or_default();
            let position = scan.at(node.range().end - raw.trim_start().len());
            self.push_text(node.text().unwrap_or_default(), position, parent);
        } else if node.is_element() && nesting > NESTING_MAX {
            let name = node.tag_name().name();
            let problem = format!("<{name}> is nested more than {NESTING_MAX} levels deep");
            let error = ConfigError::new(&scan.at(node.range().start), name, problem);
            self.findings.error(error);
        } else if node.tag_name().namespace() == Some(XINCLUDE) {
            self.include(scan, node, parent, nesting);
        } else if node.is_element() {
            parent.children.push(self.element(scan, node, nesting));
        }
    }

    fn element(&mut self, scan: &Scan<'_>, node: Node<'_, '_>, nesting: usize) -> Element {
        let (tag, position) = (node.tag_name(), scan.at(node.range().start));
        let mut element = Element::new(tag.name(), tag.namespace(), &position);
        for attribute in node.attributes() {
            if !matches!(attribute.namespace(), Some(XML | SCHEMA_INSTANCE)) {
                element.attributes.push(self.attribute(scan, &attribute));
            }
        }
        for child in node.children() {
            self.node(scan, child, &mut element, nesting + 1);
        }
        element.text.truncate(element.text.trim_end().len());
        element
    }

    fn attribute(
        &mut self,
        scan: &Scan<'_>,
        attribute: &roxmltree::Attribute<'_, '_>,
    ) -> Attribute {
        let (name, position) = (attribute.name(), scan.at(attribute.range().start));
        let value = self.replaced(name, attribute.value(), &position);
        if ["name", "match"].contains(&name) && value.trim() != value {
            let text = format!(
                "the spaces around {name} {} are ignored, while Artemis keeps them; remove them",
                shown(&value)
            );
            self.findings.note(Level::Warn, &position, name, text);
        }
        Attribute {
            name: name.to_owned(),
            value: value.trim().to_owned(),
            position,
        }
    }

    fn push_text(&mut self, text: &str, position: Position, element: &mut Element) {
        if !element.text.is_empty() {
            element
                .text
                .push_str(&self.replaced(&element.name, text, &position));
        } else if !text.trim().is_empty() {
            element
                .text
                .push_str(self.replaced(&element.name, text, &position).trim_start());
            element.text_position = position;
        }
    }

    fn replaced(&mut self, name: &str, text: &str, position: &Position) -> String {
        replaced(name, text, position, self.source.variables, self.findings)
    }
}

/// A parsed file, and the unset variables that were removed from it before.
type Parsed<'t> = (Document<'t>, &'t [(usize, String)]);

/// Parses the expanded text only where that makes a difference, because columns shift in it. If a value is not
/// well-formed there, such as a password with `&`, values count as plain text.
fn parse<'t>(
    file: &Arc<str>,
    text: &'t str,
    expanded: Option<&'t Expanded>,
) -> Result<Parsed<'t>, ConfigError> {
    let plain = doctype::parse(file, text).map(|document| (document, &[][..]));
    let Some(expanded) = expanded.filter(|it| it.has_markup || plain.is_err()) else {
        return plain;
    };
    match doctype::parse(file, &expanded.text) {
        Ok(document) => Ok((document, &expanded.unset)),
        Err(error) => plain.map_err(|_| error),
    }
}

struct Scan<'d> {
    text: &'d str,
    file: Arc<str>,
    /// Where lines start.
    starts: Vec<usize>,
    /// The last offset and its column, from 0. Counting continues there, or a file without line breaks would take
    /// quadratic time.
    last: Cell<(usize, usize)>,
}

impl<'d> Scan<'d> {
    fn new(document: &Document<'d>, file: Arc<str>) -> Self {
        let text = document.input_text();
        let breaks = text.match_indices('\n').map(|(at, _)| at + 1);
        Self {
            text,
            file,
            starts: std::iter::once(0).chain(breaks).collect(),
            last: Cell::default(),
        }
    }

    fn at(&self, offset: usize) -> Position {
        let line = self.starts.partition_point(|start| *start <= offset);
        let start = self.starts[line - 1];
        let last = Some(self.last.get()).filter(|(at, _)| (start..=offset).contains(at));
        let (from, counted) = last.unwrap_or((start, 0));
        let column = self
            .text
            .get(from..offset)
            .map(|rest| counted + rest.chars().count());
        self.last
            .set(column.map_or((start, 0), |column| (offset, column)));
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        Position {
            file: Arc::clone(&self.file),
            line: count(line),
            column: count(column.unwrap_or(0) + 1),
        }
    }
}

#[cfg(test)]
mod tests;
