// SPDX-License-Identifier: Apache-2.0
//! The use of an attribute or operation, under the names by which the rules select it.

use hind_config::access::Command;
use hind_model::json::Json;
use hind_model::management::declaration::{classes, counterpart};

use crate::mbean::class::{Class, Operation};

/// One use of an attribute or operation.
#[derive(Debug)]
pub(crate) struct Member {
    /// Read, write or exec.
    pub command: Command,
    /// The attribute or operation.
    pub name: String,
    /// The Java method: a getter, a setter or the operation.
    pub method: String,
    /// The operation with each signature that the arguments fit.
    pub signatures: Vec<String>,
}

impl Member {
    /// The method of Artemis whose rules apply to this one. Rules that were written for Artemis cannot name Hind's own
    /// operations, and must neither hide them from a reader nor let them get past a restriction.
    pub fn counterpart(&self) -> &str {
        counterpart(&self.method).unwrap_or(&self.method)
    }

    /// The reading of an attribute.
    pub fn read(class: &Class, attribute: &str) -> Self {
        // The engine also accepts a lower-case first letter, which must not get past a rule.
        let mut name = attribute.to_owned();
        if let Some(first) = name.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        if let Some(like) = attribute_counterpart(class, &name) {
            like.clone_into(&mut name);
        }
        let is_flag = class
            .attribute(&name)
            .is_some_and(|it| it.of.0 == "boolean");
        Self {
            command: Command::Read,
            method: format!("{}{name}", if is_flag { "is" } else { "get" }),
            name,
            signatures: Vec::new(),
        }
    }

    /// The call of a method, which may be the getter or setter of an attribute.
    pub fn call(class: &Class, method: &str, arguments: &[Json]) -> Self {
        let attribute = |prefix: &str| class.attribute(method.strip_prefix(prefix)?);
        let (command, name) = match (
            arguments,
            attribute("get").or(attribute("is")),
            attribute("set"),
        ) {
            ([], Some(attribute), _) => (Command::Read, attribute.name),
            ([_], _, Some(attribute)) => (Command::Write, attribute.name),
            _ => (Command::Exec, method),
        };
        let overloads = class.overloads(method);
        // An internal signature adds one parameter to a listed one, and must not get past the rules for that.
        let is_listed = overloads
            .iter()
            .any(|it| it.parameters.len() == arguments.len());
        let count = arguments.len().saturating_sub(usize::from(!is_listed));
        let fits = |it: &&Operation| {
            let mut pairs = it.parameters.iter().zip(arguments);
            it.parameters.len() == count && pairs.all(|((_, of), value)| of.fits(value))
        };
        let overloads = overloads.into_iter().filter(fits);
        Self {
            command,
            name: name.to_owned(),
            method: method.to_owned(),
            signatures: overloads
                .map(|it| format!("{method}{}", it.signature()))
                .collect(),
        }
    }
}

/// For an attribute that Artemis lacks: the one whose rules apply.
fn attribute_counterpart(class: &Class, name: &str) -> Option<&'static str> {
    let declared = &classes()
        .iter()
        .find(|it| it.kind == class.kind)?
        .attributes;
    let getter = declared
        .iter()
        .find(|it| it.name == name)?
        .notes
        .counterpart?;
    Some(declared.iter().find(|it| it.getter == getter)?.name)
}

#[cfg(test)]
mod tests {
    use hind_model::management::Kind;

    use super::*;

    #[test]
    fn the_totals_of_the_overview_fall_under_the_rules_for_the_total_message_count() {
        let member = Member::read(Class::of(Kind::Broker), "ClientTotals");
        assert_eq!(member.method, "getTotalMessageCount");
    }

    #[test]
    fn a_call_with_a_revision_has_the_signature_of_the_call_without() {
        let with = ["a.#".into(), "revision".into()];
        let member = Member::call(Class::of(Kind::Broker), "removeAddressSettings", &with);
        assert_eq!(
            member.signatures,
            ["removeAddressSettings(java.lang.String)"]
        );
    }
}
