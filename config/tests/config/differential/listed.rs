// SPDX-License-Identifier: Apache-2.0
//! The intended differences, each with the words by which its row in docs/reference/differences.md begins,
//! unless it is [`HARMLESS`].

use super::Difference;
use super::Outcome::{ArtemisRefuses, HindRefuses, Value};

type Rule = (&'static str, fn(&Difference) -> bool);

pub const LISTED: &[Rule] = &[
    ("Spaces around a value are ignored", |it| {
        it.kind == "pad"
            && !matches!(it.outcome, HindRefuses(_))
            && (it.subject.contains('@') || artemis_refuses(it, "cvc-enumeration"))
    }),
    ("A number that makes no sense", is_substituted),
    ("`1` or an empty value is refused", |it| {
        ["1", ""].contains(&it.inserted.as_str()) && hind_refuses(it, "expected true or false")
    }),
    ("A `<replication>` without a role", |it| {
        let is_unknown_connector =
            hind_refuses(it, "names the unknown connector") && it.file == "pair";
        is_unknown_connector
            || hind_refuses(it, "<replication> does not name")
            || hind_refuses(it, "a replicated pair")
            || hind_refuses(it, "a replicated broker needs")
    }),
    (
        "Five settings are read as the manual describes",
        is_read_as_documented,
    ),
    ("External entities and DTDs are not read", |it| {
        hind_refuses(it, "is an external entity") || it.subject == "doctype with a missing file"
    }),
    ("A queue's invalid filter is an error", |it| {
        hind_refuses(it, "config-delete-queues could delete")
    }),
    (
        "An address with an empty name",
        |it| matches!(&it.outcome, Value { group, hind: None, warnings, .. } if group == "address " && warnings.contains("without a name")),
    ),
    (
        "An address without a routing type",
        |it| matches!(&it.outcome, ArtemisRefuses(reason) if reason.contains("AMQ229247")),
    ),
    ("Faults in `<jms>` are warnings", |it| {
        let is_jms = it.is_in_jms || it.subject.starts_with("jms with");
        is_jms
            && (artemis_refuses(it, "cvc-")
                || (it.subject == "queue/durable" && it.inserted == "1"))
    }),
    (
        "Some files that Artemis refuses are accepted",
        is_accepted_by_hind_only,
    ),
];

/// The differences that cannot break a migration, and so need no row.
pub const HARMLESS: &[&str] = &[
    // Hind does not deploy it. Artemis does, but no client can use it.
    "An address with an empty name",
    // Files for Artemis before 2.29 have such addresses.
    "An address without a routing type",
    // Hind 0.1.0 started on these files.
    "Faults in `<jms>` are warnings",
    // Their meaning is clear, and Hind 0.1.0 started on them.
    "Some files that Artemis refuses are accepted",
];

fn hind_refuses(difference: &Difference, text: &str) -> bool {
    matches!(&difference.outcome, HindRefuses(errors) if errors.lines().all(|error| error.contains(text)))
}

fn artemis_refuses(difference: &Difference, id: &str) -> bool {
    matches!(&difference.outcome, ArtemisRefuses(reason) if reason.starts_with(id))
}

fn is_substituted(difference: &Difference) -> bool {
    let Value {
        name,
        hind,
        warnings,
        ..
    } = &difference.outcome
    else {
        return false;
    };
    let read_as = match hind.as_deref() {
        // Artemis fails to deploy a queue with -2 group buckets.
        Some("" | "present") => "-1",
        other => other.unwrap_or_default().trim_end_matches(".0"),
    };
    let has_same_effect = name == "page-max-cache-size"
        || (name == "max-delivery-attempts" && difference.inserted == "0");
    let announced = format!("it is read as {read_as}");
    difference.kind == "value"
        && (has_same_effect || warnings.lines().any(|it| it.ends_with(&announced)))
}

fn is_read_as_documented(difference: &Difference) -> bool {
    let Value {
        group,
        name,
        artemis,
        ..
    } = &difference.outcome
    else {
        return false;
    };
    let is_reordered = ["swap", "move", "delete"].contains(&difference.kind.as_str());
    let is_id_cache =
        group == "core" && name == "id-cache-size" && difference.file == "queue-defaults";
    let is_own_connector = name == "connector-ref" && difference.file == "pair";
    let is_failback_default = name == "allow-failback" && artemis.as_deref() == Some("false");
    let is_emptied = ["empty", "blank"].contains(&difference.kind.as_str())
        && difference.subject == "replication/backup";
    (is_reordered && (is_id_cache || is_own_connector))
        || (is_failback_default && (is_reordered || is_emptied))
        || ["max-sessions", "mapped role after a space"].contains(&difference.subject.as_str())
}

fn is_accepted_by_hind_only(difference: &Difference) -> bool {
    let (subject, inserted) = (difference.subject.as_str(), difference.inserted.as_str());
    let is_one_of = |names: &[&str]| names.iter().any(|name| subject.ends_with(name));
    let is_empty = ["", " ", "${unset}"].contains(&inserted);
    let may_be_empty = [
        "system-property-prefix",
        "literal-match-markers",
        "/delimiter",
        "/any-words",
        "/single-word",
        "/cluster-connections",
        "/cluster-connection",
    ];
    let labels = [
        "byte order mark",
        "variable with an ampersand",
        "setting of a later version",
        "include of a single setting",
    ];
    let is_xml_id = subject.ends_with("@name")
        && (artemis_refuses(difference, "cvc-id") || artemis_refuses(difference, "cvc-datatype"));
    let is_reordered = ["swap", "move"].contains(&difference.kind.as_str())
        && is_one_of(&["/security-setting", "/role-mapping"]);
    artemis_refuses(difference, "")
        && (is_xml_id
            || is_reordered
            || labels.contains(&subject)
            || inserted == "2147483648"
            || (is_empty && is_one_of(&may_be_empty))
            || (subject.ends_with("reject-threshold") && inserted == "10 kb")
            || (subject.ends_with("retry-interval-multiplier") && inserted == "0"))
}
