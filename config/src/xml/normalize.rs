// SPDX-License-Identifier: Apache-2.0
//! Rewrites what Artemis starts on but the vocabulary rejects into what it means there, with a warning, before the
//! tree is checked.

use hind_model::settings::SEE_PLUGINS;

use crate::error::{ConfigError, Findings, Level, Position};
use crate::value::Kind;
use crate::vocabulary::{Place, ROOT, Vocabulary, Word};
use crate::xml::Element;
use crate::xml::check::shown;

/// Switches that protect access or data. A value that looks like "on" and that Artemis reads as "off" stays an error.
const PROTECTIVE: [&str; 10] = [
    "security-enabled",
    "reject-empty-validated-user",
    "management-message-rbac",
    "persistence-enabled",
    "persist-id-cache",
    "durable",
    "journal-datasync",
    "journal-sync-transactional",
    "journal-sync-non-transactional",
    "large-message-sync",
];

/// Numbers that Artemis validates by its schema and never reads, so that an empty element passes.
const UNREAD: [&str; 2] = ["failback-delay", "message-expiry-thread-priority"];

/// Features, each with its parent below `<core>` and the switch without which it does nothing.
const SWITCHED: [(Option<&str>, &str, &str); 3] = [
    (None, "journal-retention-directory", "persistence-enabled"),
    (Some("store"), "database-store", "persistence-enabled"),
    (
        Some("security-settings"),
        "security-setting-plugin",
        "security-enabled",
    ),
];

/// Applies the rules for booleans in XML; broker properties have their own. The schema admits `0`, `1` and, where it has
/// a default, an empty element, and Artemis then reads everything but `true` as false.
pub(crate) fn booleans(core: &mut Element, vocabulary: &Vocabulary, findings: &mut Findings) {
    visit(core, ROOT, vocabulary, &mut |word, text, position| {
        let is_admitted = match text.as_str() {
            "0" | "1" => true,
            "" => word.place == Place::Element && !word.default.is_empty(),
            _ => false,
        };
        let looks_on = text == "1" || (text.is_empty() && word.default == "true");
        if !matches!(word.value.kind, Kind::Bool { .. })
            || !is_admitted
            || (looks_on && PROTECTIVE.contains(&word.name))
        {
            return;
        }
        if text != "0" {
            findings.tolerate(
                &fault(word, text, position),
                "it is read as false, as in Artemis",
            );
        }
        "false".clone_into(text);
    });
    let is_off = |it: &Element| it.name == "wild-card-routing-enabled" && it.text == "false";
    if let Some(index) = core.children.iter().position(is_off) {
        let ignored = core.children.remove(index);
        let text = "<wild-card-routing-enabled> is ignored, as in Artemis; write <routing-enabled> in <wildcard-addresses>";
        findings.note(
            Level::Warn,
            &ignored.position,
            &ignored.name,
            text.to_owned(),
        );
    }
}

/// Replaces numbers that Artemis does not check, and removes unsupported features that are not in use.
pub(crate) fn values(core: &mut Element, vocabulary: &Vocabulary, findings: &mut Findings) {
    visit(core, ROOT, vocabulary, &mut |word, text, position| {
        if text.is_empty() && UNREAD.contains(&word.name) {
            word.default.clone_into(text);
        } else if let Some(substitute) = word.value.substitute(text) {
            findings.tolerate(
                &fault(word, text, position),
                &format!("it is read as {substitute}"),
            );
            *text = substitute;
        }
    });
    for (parent, name, switch) in SWITCHED {
        if core.child(switch).is_some_and(|it| it.text == "false") {
            let parent = match parent {
                Some(parent) => core.children.iter_mut().find(|it| it.name == parent),
                None => Some(&mut *core),
            };
            if let Some(parent) = parent {
                remove(parent, name, &format!("<{switch}> is false"), findings);
            }
        }
    }
    let is_custom =
        |it: &Element| !it.text.is_empty() && !it.text.contains("DefaultSensitiveStringCodec");
    if core.child("password-codec").is_some_and(is_custom) && !has_masked_value(core) {
        remove(
            core,
            "password-codec",
            &format!("no password in the file is masked {SEE_PLUGINS}"),
            findings,
        );
    }
}

fn fault(word: &Word, text: &str, position: &Position) -> ConfigError {
    let problem = format!("{} is not a valid value for {}", shown(text), word.name);
    ConfigError::new(position, word.name, problem).expected(word.value.expected())
}

fn remove(parent: &mut Element, name: &str, reason: &str, findings: &mut Findings) {
    for element in parent.children.extract_if(.., |it| it.name == name) {
        let text = format!("<{name}> is not supported, and is ignored because {reason}");
        findings.note(Level::Warn, &element.position, name, text);
    }
}

fn has_masked_value(element: &Element) -> bool {
    let values = element.attributes.iter().chain(&element.parameters);
    let mut texts = values.map(|it| &it.value).chain([&element.text]);
    (element.name == "mask-password" && element.text != "false")
        || texts.any(|text| {
            ["ENC(", "ENC%28", "usemaskedpassword"]
                .iter()
                .any(|mark| text.contains(mark))
        })
        || element.children.iter().any(has_masked_value)
}

/// Calls `change` with the value of every known attribute and simple element below `element`, whose type is `of`.
fn visit(
    element: &mut Element,
    of: &str,
    vocabulary: &Vocabulary,
    change: &mut dyn FnMut(&Word, &mut String, &Position),
) {
    for attribute in &mut element.attributes {
        if let Some(word) = vocabulary.word(of, Place::Attribute, &attribute.name) {
            change(word, &mut attribute.value, &attribute.position);
        }
    }
    for child in &mut element.children {
        let Some(word) = vocabulary.word(of, Place::Element, &child.name) else {
            continue;
        };
        match word.value.kind {
            Kind::Elements(inner) => visit(child, inner, vocabulary, change),
            _ => change(word, &mut child.text, &child.text_position),
        }
    }
}
