// SPDX-License-Identifier: Apache-2.0
//! The top of broker.xml. Artemis reads the first `<core>` and the first `<jms>` at any depth, and ignores all else.

use crate::broker::jms;
use crate::error::{ConfigError, Findings};
use crate::nearest::nearest;
use crate::vocabulary::{Place, ROOT, Vocabulary};
use crate::xml::Element;
use crate::xml::check::shown;

const IGNORED: &str = "it is ignored";

/// `<core>`, with the destinations of `<jms>` among its addresses.
pub(crate) fn core(mut root: Element, findings: &mut Findings) -> Option<Element> {
    if root.name == "core" {
        return Some(root);
    }
    let Some(mut core) = take(&mut root, "core") else {
        findings.error(missing(&root));
        return None;
    };
    if let Some(section) = take(&mut root, "jms") {
        jms::add(&section, &mut core, findings);
    }
    note_ignored(&root, findings);
    Some(core)
}

/// Removes the first descendant of that name, and the ancestors that held nothing else.
fn take(parent: &mut Element, name: &str) -> Option<Element> {
    for index in 0..parent.children.len() {
        if parent.children[index].name == name {
            return Some(parent.children.remove(index));
        }
        if let Some(found) = take(&mut parent.children[index], name) {
            if parent.children[index].children.is_empty() {
                parent.children.remove(index);
            }
            return Some(found);
        }
    }
    None
}

fn missing(root: &Element) -> ConfigError {
    let mut children = root.children.iter();
    match children.find(|child| nearest(&child.name, ["core"]).is_some()) {
        Some(child) => unknown(child, root),
        None => {
            let problem = format!("<{}> has no <core>", root.name);
            ConfigError::new(&root.position, &root.name, problem).expected("<core>")
        }
    }
}

fn unknown(child: &Element, root: &Element) -> ConfigError {
    let near = nearest(&child.name, ["core", "jms"]).map(|name| format!("<{name}>"));
    let problem = format!("unknown element <{}> in <{}>", child.name, root.name);
    ConfigError::new(&child.position, &child.name, problem).nearest(near)
}

fn note_ignored(root: &Element, findings: &mut Findings) {
    if root.name != "configuration" {
        let problem = format!("the file starts with <{}>", root.name);
        let fault = ConfigError::new(&root.position, &root.name, problem);
        findings.tolerate(&fault.expected("<configuration>"), "its <core> applies");
    }
    for attribute in &root.attributes {
        let problem = format!("unknown attribute {} of <{}>", attribute.name, root.name);
        let fault = ConfigError::new(&attribute.position, &attribute.name, problem);
        findings.tolerate(&fault, IGNORED);
    }
    if !root.text.is_empty() {
        let problem = format!("text {} inside <{}>", shown(&root.text), root.name);
        findings.tolerate(
            &ConfigError::new(&root.text_position, &root.name, problem),
            IGNORED,
        );
    }
    let vocabulary = Vocabulary::shared();
    for child in &root.children {
        let (name, fault) = (child.name.as_str(), |problem| {
            ConfigError::new(&child.position, &child.name, problem)
        });
        if ["core", "jms"].contains(&name) {
            findings.tolerate(&fault(format!("a second <{name}>")), IGNORED);
        } else if vocabulary.word(ROOT, Place::Element, name).is_some() {
            let consequence = "it is ignored, as in Artemis; move it inside";
            findings.tolerate(&fault(format!("<{name}> is outside <core>")), consequence);
        } else {
            findings.tolerate(&unknown(child, root), IGNORED);
        }
    }
}
