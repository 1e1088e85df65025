// SPDX-License-Identifier: Apache-2.0
//! Changes to the tree of broker.xml, each with the place of the property that makes it.

use crate::error::Position;
use crate::xml::{Attribute, Element};

impl Element {
    /// A further child.
    pub(super) fn add(&mut self, name: &str, position: &Position) -> &mut Self {
        let child = Self::new(name, self.namespace.as_deref(), position);
        self.children.push(child);
        self.children.last_mut().expect("just pushed")
    }

    /// The first child of that name, which is made if there is none.
    pub(super) fn make(&mut self, name: &str, position: &Position) -> &mut Self {
        match self.children.iter().position(|child| child.name == name) {
            Some(index) => &mut self.children[index],
            None => self.add(name, position),
        }
    }

    /// The child of that name whose attribute `key` has this value, which is made if there is none.
    pub(super) fn make_item(
        &mut self,
        name: &str,
        key: &str,
        value: &str,
        position: &Position,
    ) -> &mut Self {
        let is_it = |child: &Self| child.name == name && child.is_called(key, value);
        match self.children.iter().position(is_it) {
            Some(index) => &mut self.children[index],
            None => {
                let child = self.add(name, position);
                child.set_attribute(key, value, position);
                child
            }
        }
    }

    /// Whether its attribute `key` has this value.
    pub(super) fn is_called(&self, key: &str, value: &str) -> bool {
        self.attribute(key)
            .is_some_and(|attribute| attribute.value == value)
    }

    pub(super) fn set_text(&mut self, text: &str, position: &Position) {
        text.clone_into(&mut self.text);
        self.text_position = position.clone();
    }

    pub(super) fn set_attribute(&mut self, name: &str, value: &str, position: &Position) {
        self.attributes.retain(|attribute| attribute.name != name);
        self.attributes.push(attribute(name, value, position));
    }

    /// A parameter of its URI, which rules over those that stand there; an empty one takes them away.
    pub(super) fn set_parameter(&mut self, name: &str, value: &str, position: &Position) {
        self.parameters.retain(|parameter| parameter.name != name);
        self.parameters.push(attribute(name, value, position));
    }
}

fn attribute(name: &str, value: &str, position: &Position) -> Attribute {
    Attribute {
        name: name.to_owned(),
        value: value.to_owned(),
        position: position.clone(),
    }
}
