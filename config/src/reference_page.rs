// SPDX-License-Identifier: Apache-2.0
//! Generates `docs/reference/settings.md` and `uri-parameters.md`, and tests that the committed pages are current.
//!
//! The names come from the vocabulary. The schema's defaults are not always those in force, so each element is also read with
//! nothing optional in it.

use std::collections::BTreeMap;

use expect_test::expect_file;
use hind_model::address::settings::AddressSettings;

use crate::broker::rate_limits;
use crate::broker::reload::RELOADABLE;
use crate::error::Origin;
use crate::value::Kind;
use crate::vocabulary::{self, ADDITIONS, PARAMETERS, Place, ROOT, Status, Vocabulary, Word, rows};

const GENERATED: &str = "<!-- Generated from config/vocabulary by: UPDATE_EXPECT=1 cargo test -p hind-config reference_page -->";

const SETTINGS: &str = "\
Every element and attribute (`@name`) below `<core>`.
[Artemis's configuration index](https://artemis.apache.org/components/artemis/documentation/latest/configuration-index.html)
gives their meaning; the guides explain those that only Hind has.
*Reload* says whether a change applies [without a restart](configuration.md#reload). A setting without a default is unset, or follows from
others: a queue takes its address's settings, for example. `hind check config --print-effective` shows the values of your instance.
";

const URIS: &str = "\
What may follow the `?` in the URI of an acceptor or a connector. A broker connection takes the parameters of a connector and those for AMQP.
A [reload](configuration.md#reload) applies the parameters of a broker connection, and those of an acceptor unless the broker is part of a
pair. A changed connector needs a restart.
";

/// The defaults that follow from other settings, or that the program does not list.
#[rustfmt::skip]
const DESCRIBED: [(&str, &str); 13] = [
    ("global-max-size", "half of the memory"),
    ("history-enabled", "whether there is a `journal-retention-directory`"),
    ("history-max-age", "the `period` of `journal-retention-directory`"),
    ("isolation-policy", "`safe`, unless a network check decides"),
    ("max-read-page-bytes", "twice `page-size-bytes`"),
    ("max-redelivery-delay", "ten times `redelivery-delay`"),
    ("prefetch-page-bytes", "`max-read-page-bytes`"),
    ("prefetch-page-messages", "`max-read-page-messages`"),
    ("redelivery-collision-avoidance-factor", "`0.0`"),
    ("redelivery-delay-multiplier", "`1.0`"),
    ("slow-consumer-check-period", "`5`"),
    ("system-property-prefix", "`brokerconfig.`"),
    ("unit", "`DAYS`"),
];

/// The sections of an element and of those in it. `shown` has the heading under which each type is listed.
fn sections(
    path: &[&'static Word],
    of: &'static str,
    shown: &mut BTreeMap<&str, String>,
) -> String {
    let (words, title) = (Vocabulary::shared().words(of), heading(path));
    shown.insert(of, title.clone());
    let (defaults, mut table, mut inner) = (defaults(path, of), String::new(), String::new());
    for word in words.iter().filter(|it| it.place != Place::Text) {
        let mut path = [path, &[word]].concat();
        let reload = reload(&path);
        let value = match word.value.kind {
            Kind::Elements(_) if !applies(word) => String::new(),
            Kind::Elements(mut of) => {
                // A list needs no section beside that of its items.
                while let [item] = Vocabulary::shared().words(of)
                    && let Kind::Elements(its) = item.value.kind
                    && applies(item)
                {
                    path.push(item);
                    of = its;
                }
                if !shown.contains_key(of) {
                    inner += &sections(&path, of, shown);
                }
                format!(
                    "[`<{}>`](#{})",
                    path[path.len() - 1].name,
                    shown[of].replace('/', "")
                )
            }
            _ => word.value.expected(),
        };
        let default = match DESCRIBED.iter().find(|it| it.0 == word.name) {
            Some((_, text)) => (*text).to_owned(),
            None => code(defaults.get(word.name).map_or(word.default, String::as_str)),
        };
        let own = rows(ADDITIONS)
            .any(|it| it[0] == of && it[2] == word.name)
            .then_some("Only in Hind.");
        let remarks = Vec::from_iter(
            [word.required.then_some("Required."), own]
                .into_iter()
                .flatten(),
        )
        .join(" ");
        let name = format!(
            "`{}{}`",
            if word.place == Place::Attribute {
                "@"
            } else {
                ""
            },
            word.name
        );
        table += &match applies(word) {
            true => row([&name, &value, &default, reload, &remarks]),
            false => row([&name, "", "", "", &status(word)]),
        };
    }
    format!(
        "\n## {title}\n\n| Setting | Value | Default | Reload | Remark |\n|---|---|---|---|---|\n{table}{inner}"
    )
}

fn heading(path: &[&Word]) -> String {
    match path {
        [] => "core".to_owned(),
        _ => Vec::from_iter(path.iter().map(|it| it.name)).join("/"),
    }
}

fn reload(path: &[&Word]) -> &'static str {
    match path[0].name {
        top if RELOADABLE.contains(&top) || rate_limits::includes(&heading(path)) => "yes",
        // The queues are read as addresses, and a role has only rates.
        "queues" | "role-limit-settings" => "yes",
        "acceptors" => "not in a pair",
        _ => "no",
    }
}

/// The defaults that the program applies in the element at `path`, by name.
fn defaults(path: &[&Word], of: &str) -> BTreeMap<String, String> {
    if of == "addressSettingType" {
        return address_defaults();
    }
    let inside = path
        .iter()
        .rev()
        .fold(String::new(), |inside, word| minimal(word, &inside));
    let referred = r#"<connectors><connector name="x">tcp://x:1</connector></connectors>"#;
    let xml = format!(
        r#"<configuration><core xmlns="urn:activemq:core">{referred}{inside}</core></configuration>"#
    );
    let (_, findings) =
        crate::settings_and_findings("broker.xml", &[], &mut |_| Ok(xml.clone()), &|_| None);
    let unwritten = findings
        .effective
        .into_iter()
        .filter(|it| it.origin == Origin::Default);
    let own = unwritten.filter_map(|it| match (path.first(), it.name.rsplit_once('/')) {
        (None, None) => Some((it.name, it.value)),
        (Some(top), Some((parent, name))) if parent.starts_with(top.name) => {
            Some((name.to_owned(), it.value))
        }
        _ => None,
    });
    // A hidden password, or a default that repeats a name of this document.
    own.filter(|(_, value)| value != "****" && value != "x")
        .collect()
}

/// An element with what it requires, and `inside`.
fn minimal(word: &Word, inside: &str) -> String {
    let name = word.name;
    let Kind::Elements(of) = word.value.kind else {
        return format!("<{name}>x</{name}>");
    };
    let (mut attributes, mut children) = (String::new(), inside.to_owned());
    for it in Vocabulary::shared()
        .words(of)
        .iter()
        .filter(|it| it.required || it.name == "name")
    {
        match it.place {
            Place::Attribute if it.name == "uri" => attributes += r#" uri="tcp://x:1""#,
            Place::Attribute => attributes += &format!(r#" {}="x""#, it.name),
            Place::Element if !inside.starts_with(&format!("<{}", it.name)) => {
                children += &minimal(it, "")
            }
            _ => {}
        }
    }
    // The policy of a Core federation is read only if a stream refers to it.
    if inside.starts_with("<queue-policy") || inside.starts_with("<address-policy") {
        children += r#"<upstream name="x"><static-connectors><connector-ref>x</connector-ref></static-connectors><policy ref="x"/></upstream>"#;
    }
    format!("<{name}{attributes}>{children}</{name}>")
}

/// These are resolved for each address, and so are not among the effective values. The fields have the names of the elements.
fn address_defaults() -> BTreeMap<String, String> {
    let text = format!("{:?}", AddressSettings::default());
    let fields = text
        .split([',', '{', '}'])
        .filter_map(|it| it.trim().split_once(": "));
    let written = fields.filter_map(|(field, value)| {
        let word = Vocabulary::shared().word(
            "addressSettingType",
            Place::Element,
            &field.replace('_', "-"),
        )?;
        let value = value
            .trim_start_matches("Some(")
            .trim_end_matches(')')
            .trim_matches('"');
        let named = word
            .value
            .words()
            .iter()
            .find(|it| it.replace('_', "").eq_ignore_ascii_case(value));
        let value = match (&word.value.kind, value) {
            (Kind::Number(..) | Kind::Bytes, "None") => "-1",
            (_, "None") => "",
            (_, "0ns") => "0",
            _ => named.copied().unwrap_or(value),
        };
        // Otherwise the schema's spelling is used.
        (value.is_empty() || word.value.refuse(value).is_none())
            .then(|| (word.name.to_owned(), value.to_owned()))
    });
    written.collect()
}

fn applies(word: &Word) -> bool {
    matches!(word.status, Status::Supported | Status::Inherited)
}

fn status(word: &Word) -> String {
    let effect = match word.status {
        Status::Supported | Status::Inherited => return String::new(),
        Status::Later => "Ignored with a warning",
        Status::Jvm => "No meaning without a JVM",
        Status::Without => "No effect",
        Status::Refused => "Prevents the start",
    };
    match word.reason {
        "-" => format!("{effect}."),
        reason => format!("{effect}: {}.", reason.replace('<', "&lt;")),
    }
}

fn code(value: &str) -> String {
    match value {
        "" | "-" => String::new(),
        _ => format!("`{value}`"),
    }
}

fn row(cells: [&str; 5]) -> String {
    format!(
        "| {} |\n",
        cells.map(|it| it.replace('|', "\\|")).join(" | ")
    )
}

#[test]
fn the_page_of_settings_is_current() {
    let sections = sections(&[], ROOT, &mut BTreeMap::new());
    expect_file!["../../docs/reference/settings.md"].assert_eq(&format!(
        "# Settings of broker.xml\n\n{GENERATED}\n\n{SETTINGS}{sections}"
    ));
}

#[test]
fn the_page_of_uri_parameters_is_current() {
    let mut all = Vec::from_iter(rows(PARAMETERS));
    all.sort_by_key(|it| it[1].to_lowercase());
    let table = String::from_iter(all.iter().map(|columns| {
        let (word, side, default) = (vocabulary::parameter(columns), columns[0], columns[3]);
        match applies(&word) {
            true => row([
                &code(word.name),
                side,
                &word.value.expected(),
                &code(default),
                if word.reason == "-" { "" } else { word.reason },
            ]),
            false => row([&code(word.name), side, "", "", &status(&word)]),
        }
    }));
    let header = "| Parameter | Of | Value | Default | Remark |\n|---|---|---|---|---|";
    expect_file!["../../docs/reference/uri-parameters.md"].assert_eq(&format!(
        "# URI parameters\n\n{GENERATED}\n\n{URIS}\n{header}\n{table}"
    ));
}
