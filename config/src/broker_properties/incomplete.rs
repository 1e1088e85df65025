// SPDX-License-Identifier: Apache-2.0
//! Removes the bridges, diverts and other items that properties leave incomplete or invalid. Artemis starts without them, and so
//! does Hind, with a warning.

use crate::error::{Findings, Position};
use crate::value::Kind;
use crate::vocabulary::{Place, ROOT, Vocabulary};
use crate::xml::{Element, check};

const OPTIONAL: [&str; 3] = ["bridge", "grouping-handler", "scale-down"];

/// These are removed only if properties have made them. Messages would go elsewhere without one that broker.xml defines.
const OPTIONAL_IF_NEW: [&str; 2] = ["cluster-connection", "divert"];

/// The elements that lead to those.
const PARENTS: [&str; 10] = [
    "cluster-connections",
    "diverts",
    "bridges",
    "ha-policy",
    "primary-only",
    "live-only",
    "replication",
    "shared-store",
    "backup",
    "slave",
];

/// Looks below `element`, whose type is `of`. `lines` are the positions of all properties.
pub(super) fn remove(
    element: &mut Element,
    of: &str,
    vocabulary: &Vocabulary,
    lines: &[Position],
    findings: &mut Findings,
) {
    // A mistyped or guessed name is the usual reason for an incomplete item.
    let written = element
        .children
        .iter()
        .filter(|it| !lines.contains(&it.position));
    let written =
        Vec::from_iter(written.filter_map(|it| Some(it.attribute("name")?.value.clone())));
    element.children.retain_mut(|child| {
        let word = vocabulary.word(of, Place::Element, &child.name);
        let Some(Kind::Elements(inner)) = word.map(|word| &word.value.kind) else {
            return true;
        };
        if PARENTS.contains(&child.name.as_str()) {
            remove(child, inner, vocabulary, lines, findings);
        }
        let (name, is_new) = (child.name.as_str(), lines.contains(&child.position));
        if !(OPTIONAL.contains(&name) || is_new && OPTIONAL_IF_NEW.contains(&name)) {
            return true;
        }
        let faults = check::faults(child, inner, vocabulary);
        let mut faults = faults.iter().filter(|it| lines.contains(&it.position));
        let mut consequence = format!("the <{name}> is ignored");
        if is_new && of != ROOT && !written.is_empty() {
            consequence += &format!(
                ". To change one of broker.xml, use its name: {}",
                written.join(", ")
            );
        }
        let fault = faults.next();
        fault
            .inspect(|it| findings.tolerate(it, &consequence))
            .is_none()
    });
}
