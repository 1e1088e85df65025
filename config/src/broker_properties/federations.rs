// SPDX-License-Identifier: Apache-2.0
//! `federationConfigurations.*`: where its properties have another structure than `<federations>`.

use crate::xml::Element;

use super::place::{Places, PropertyError, Setting};

/// The property for `downstream-authorization`. It is not below `federationConfigurations`.
pub(super) const AUTHORIZATION: &str = "federationDownstreamAuthorization";
/// The property that lists the `<policy>` children.
pub(super) const REFERENCES: &str = "policyRefs";

/// Whether an element of this type has `<policy>` children.
pub(super) fn has_references(of: &str) -> bool {
    matches!(of, "upstreamType" | "downstreamType" | "policySetType")
}

/// Applies the property `name` of an element of type `of`. `None` if that is not one of these.
pub(super) fn put(
    places: &Places<'_>,
    element: &mut Element,
    of: &str,
    name: &str,
    setting: Setting<'_>,
) -> Option<Result<(), PropertyError>> {
    if of == crate::vocabulary::ROOT && name == AUTHORIZATION {
        return Some(places.follow(element, of, "federations/downstream-authorization", setting));
    }
    (has_references(of) && name == REFERENCES).then(|| {
        setting.end()?;
        element.children.retain(|child| child.name != "policy");
        for name in setting.list().filter(|_| !setting.removes) {
            let policy = element.add("policy", setting.position);
            policy.set_attribute("ref", name, setting.position);
        }
        Ok(())
    })
}

/// The object, with its dot, that holds the child or attribute `word` of the type `of` in Artemis; or nothing.
pub(super) fn holder(of: &str, word: &str) -> &'static str {
    match (of, word) {
        (_, "name" | "upstream-connector-ref") => "",
        ("upstreamType" | "downstreamType", _) => "connectionConfiguration.",
        ("federationType", "user" | "password") => "credentials.",
        ("federationTransformerType", _) => "transformerConfiguration.",
        _ => "",
    }
}
