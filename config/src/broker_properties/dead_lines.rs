// SPDX-License-Identifier: Apache-2.0
//! The properties that Hind applies and Artemis ignores. A file may have had such a line for years without an effect.

use crate::properties_file::bean_boolean;

/// What each note about such a line contains, and what one about a line that weakens security or durability contains.
const APPLIED: &str = "Hind applies it";
pub(super) const WEAKENS: &str = "Hind applies it, and that can weaken security or durability";

/// Switches that protect access or messages while they are on. All names here are in lower case and without hyphens.
const PROTECTIVE: [&str; 17] = [
    "securityenabled",
    "rejectemptyvalidateduser",
    "managementmessagerbac",
    "persistenceenabled",
    "persistidcache",
    "journaldatasync",
    "journalsynctransactional",
    "journalsyncnontransactional",
    "largemessagesync",
    "durable",
    "duplicatedetection",
    "useduplicatedetection",
    "sync",
    "enabled",
    "sendtodlaonnoroute",
    "autocreatedeadletterresources",
    "autocreateexpiryresources",
];

/// The ends of the names of settings that discard messages, unless they are off or negative.
const DISCARDING: [&str; 7] = [
    "purgeonnoconsumers",
    "lastvalue",
    "lastvaluequeue",
    "lastvaluekey",
    "ringsize",
    "expirydelay",
    "autodeletecreatedqueues",
];

/// The starts of the keys that grant access, or decide which broker has the messages.
const GUARDED: [&str; 6] = [
    "securityrole",
    "securitysetting",
    "acceptor",
    "hapolicy",
    "clusteruser",
    "clusterpassword",
];

/// The note about a line. `reason` completes "Artemis ignores this line, because".
pub(super) fn note(key: &str, parts: &[String], value: &str, reason: &str) -> String {
    let effect = if weakens(parts, value) {
        WEAKENS
    } else {
        APPLIED
    };
    format!(
        "{key}: Artemis ignores this line, because {reason}. {effect}. Correct the line if you mean it, or else remove it"
    )
}

fn weakens(parts: &[String], value: &str) -> bool {
    let letters = |part: Option<&String>| {
        part.map(|it| it.replace('-', "").to_ascii_lowercase())
            .unwrap_or_default()
    };
    let (first, last) = (letters(parts.first()), letters(parts.last()));
    let is_off = bean_boolean(value) == Some(false);
    PROTECTIVE.contains(&&*last) && is_off
        || DISCARDING.iter().any(|it| last.ends_with(it)) && !is_off && !value.starts_with('-')
        || last == "autodeletequeuesmessagecount" && value != "0"
        || ["DROP", "FORCE"]
            .iter()
            .any(|it| value.eq_ignore_ascii_case(it))
        || GUARDED.iter().any(|it| first.starts_with(it))
}
