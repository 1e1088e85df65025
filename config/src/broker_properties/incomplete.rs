// SPDX-License-Identifier: Apache-2.0
//! Removes the bridges, grouping handlers and scale-down settings that properties leave incomplete or invalid. Artemis starts
//! without them, and so does Hind, with a warning.

use crate::error::{Findings, Position};
use crate::value::Kind;
use crate::vocabulary::{Place, Vocabulary};
use crate::xml::{Element, check};

const OPTIONAL: [&str; 3] = ["bridge", "grouping-handler", "scale-down"];

/// The elements that lead to one of [`OPTIONAL`].
const PARENTS: [&str; 8] = [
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
    element.children.retain_mut(|child| {
        let word = vocabulary.word(of, Place::Element, &child.name);
        let Some(Kind::Elements(inner)) = word.map(|word| &word.value.kind) else {
            return true;
        };
        if PARENTS.contains(&child.name.as_str()) {
            remove(child, inner, vocabulary, lines, findings);
        }
        if !OPTIONAL.contains(&child.name.as_str()) {
            return true;
        }
        let faults = check::faults(child, inner, vocabulary);
        let mut faults = faults.iter().filter(|it| lines.contains(&it.position));
        let consequence = format!("the <{}> is ignored", child.name);
        let fault = faults.next();
        fault
            .inspect(|it| findings.tolerate(it, &consequence))
            .is_none()
    });
}
