// SPDX-License-Identifier: Apache-2.0
//! A parsed body in XPath's data model [XPath 1.0 §5], charging the budget for every access.
//!
//! Once the budget is exceeded, nodes have no children, attributes or text, so the evaluation ends quickly.

use std::borrow::Cow;
use std::cmp::Ordering;

use roxmltree::{Document, NodeType};
use xpath_eval::{ExpandedName, NodeKind};

use super::budget::Budget;

type XmlNode<'a> = roxmltree::Node<'a, 'a>;

/// A node of the document, or an attribute or namespace of one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node<'a> {
    node: XmlNode<'a>,
    part: Part,
    budget: &'a Budget<'a>,
}

/// What of an element is meant; the variants are in document order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Part {
    Itself,
    /// The binding of the prefix `xml`, which the parser does not list.
    XmlNamespace,
    Namespace(usize),
    Attribute(usize),
}

impl<'a> Node<'a> {
    pub fn root(document: &'a Document<'a>, budget: &'a Budget<'a>) -> Self {
        let (node, part) = (document.root(), Part::Itself);
        Self { node, part, budget }
    }

    fn is_element(self) -> bool {
        self.part == Part::Itself && self.node.is_element()
    }

    /// The namespace URI and the local name.
    fn name(self) -> Option<(Option<&'a str>, &'a str)> {
        let (uri, local) = match self.part {
            Part::Itself if self.node.is_element() => {
                let name = self.node.tag_name();
                (name.namespace(), name.name())
            }
            Part::Itself => (None, self.node.pi()?.target),
            Part::XmlNamespace => (None, "xml"),
            Part::Namespace(index) => (None, self.namespace(index)?.name().unwrap_or_default()),
            Part::Attribute(index) => {
                let attribute = self.node.attributes().nth(index)?;
                (attribute.namespace(), attribute.name())
            }
        };
        // `xmlns=""` means no namespace.
        Some((uri.filter(|uri| !uri.is_empty()), local))
    }

    fn namespace(self, index: usize) -> Option<&'a roxmltree::Namespace<'a>> {
        let is_affordable = self.budget.charge(index as u64 / 16);
        is_affordable.then(|| self.node.namespaces().nth(index))?
    }

    fn text(self) -> Cow<'a, str> {
        let own = match (self.part, self.node.node_type()) {
            (Part::Itself, NodeType::Root | NodeType::Element) => {
                return self.join(self.node.descendants());
            }
            (Part::Itself, NodeType::Text) => {
                let run = self
                    .node
                    .next_siblings()
                    .take_while(|it| it.is_text() || it.is_comment());
                return self.join(run);
            }
            (Part::Itself, _) => self.node.pi().and_then(|instruction| instruction.value),
            (Part::XmlNamespace, _) => Some(roxmltree::NS_XML_URI),
            (Part::Namespace(index), _) => self.namespace(index).map(roxmltree::Namespace::uri),
            (Part::Attribute(index), _) => self.node.attributes().nth(index).map(|it| it.value()),
        };
        own.filter(|text| self.budget.charge_string(text))
            .unwrap_or_default()
            .into()
    }

    /// The text among `nodes`, borrowed if there is only one piece.
    fn join(self, nodes: impl Iterator<Item = XmlNode<'a>>) -> Cow<'a, str> {
        let pieces = nodes.map(|node| {
            node.is_text()
                .then(|| node.text())
                .flatten()
                .unwrap_or_default()
        });
        let mut joined = Cow::Borrowed("");
        for piece in pieces.take_while(|piece| self.budget.charge_string(piece)) {
            if joined.is_empty() {
                joined = Cow::Borrowed(piece);
            } else if !piece.is_empty() {
                joined.to_mut().push_str(piece);
            }
        }
        joined
    }

    fn parts(self, parts: impl Iterator<Item = Part> + 'a) -> impl Iterator<Item = Self> + 'a {
        let parts = parts.take_while(move |_| self.is_element() && self.budget.charge(1));
        parts.map(move |part| Self { part, ..self })
    }
}

impl PartialEq for Node<'_> {
    fn eq(&self, other: &Self) -> bool {
        (self.node.id(), self.part) == (other.node.id(), other.part)
    }
}

impl Eq for Node<'_> {}

impl<'a> xpath_eval::Node<'a> for Node<'a> {
    fn kind(self) -> NodeKind {
        match (self.part, self.node.node_type()) {
            (Part::XmlNamespace | Part::Namespace(_), _) => NodeKind::Namespace,
            (Part::Attribute(_), _) => NodeKind::Attribute,
            (Part::Itself, NodeType::Root) => NodeKind::Root,
            (Part::Itself, NodeType::Element) => NodeKind::Element,
            (Part::Itself, NodeType::PI) => NodeKind::ProcessingInstruction,
            (Part::Itself, NodeType::Comment) => NodeKind::Comment,
            (Part::Itself, NodeType::Text) => NodeKind::Text,
        }
    }

    fn parent(self) -> Option<Self> {
        let is_affordable = self.budget.charge(1);
        let node = match self.part {
            Part::Itself => self.node.parent().filter(|_| is_affordable)?,
            // The evaluator relies on an attribute having its element.
            _ => self.node,
        };
        let part = Part::Itself;
        Some(Self { node, part, ..self })
    }

    /// Leaves comments out. Text on both sides of one is a single node, for which its first piece stands.
    fn children(self) -> impl Iterator<Item = Self> + 'a {
        let mut follows_text = false;
        let children = self.node.children();
        children
            .take_while(move |_| self.part == Part::Itself && self.budget.charge(1))
            .filter(|node| !node.is_comment())
            .filter(move |node| {
                !(std::mem::replace(&mut follows_text, node.is_text()) && node.is_text())
            })
            .map(move |node| Self { node, ..self })
    }

    fn attributes(self) -> impl Iterator<Item = Self> + 'a {
        self.parts((0..self.node.attributes().len()).map(Part::Attribute))
    }

    fn namespaces(self) -> impl Iterator<Item = Self> + 'a {
        let declared = self.node.namespaces().enumerate();
        let declared = declared.filter(|(_, it)| !it.uri().is_empty());
        self.parts(
            std::iter::once(Part::XmlNamespace)
                .chain(declared.map(|(index, _)| Part::Namespace(index))),
        )
    }

    fn expanded_name(self) -> Option<ExpandedName> {
        let (uri, local) = self.name()?;
        let is_affordable = self.budget.charge_string(local)
            && uri.is_none_or(|uri| self.budget.charge_string(uri));
        is_affordable.then(|| ExpandedName {
            namespace_uri: uri.map(str::to_owned),
            local_name: local.to_owned(),
        })
    }

    fn has_expanded_name(self, namespace_uri: Option<&str>, local_name: &str) -> bool {
        self.name() == Some((namespace_uri, local_name))
    }

    fn string_value(self) -> String {
        self.text().into_owned()
    }

    fn with_string_value<R>(self, read: impl FnOnce(&str) -> R) -> R {
        read(&self.text())
    }

    fn document_order(self, other: Self) -> Ordering {
        // Sorting needs a consistent order, so this answers even when the budget is exceeded.
        self.budget.charge(1);
        let key = |it: Self| (it.node.id().get(), it.part);
        key(self).cmp(&key(other))
    }
}
