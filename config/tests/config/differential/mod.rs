// SPDX-License-Identifier: Apache-2.0
//! Edits of valid files get the verdict and the values that Artemis 2.44 gave them, or the difference is a listed one.
//!
//! `conformance/interop/differential/config/record.py` generates the edits and records Artemis's answers.

mod listed;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use hind_config::encoding::decode_xml;
use hind_config::{ConfigError, Level, Loaded, load};
use serde_json::Value;
use sha2::{Digest, Sha256};

use listed::LISTED;
use values::Values;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/differential");

/// An edit on which the two brokers disagree.
#[derive(Debug)]
struct Difference {
    /// The name of the edited file, without `.xml`.
    file: String,
    kind: String,
    /// The parent and the name of the edited element or attribute, or the label of a listed edit.
    subject: String,
    /// The texts that the edit inserted.
    inserted: String,
    /// Whether the edit changed the `<jms>` section.
    is_in_jms: bool,
    outcome: Outcome,
}

#[derive(Debug)]
enum Outcome {
    /// With the id of Artemis's message.
    ArtemisRefuses(String),
    /// With Hind's errors.
    HindRefuses(String),
    /// One value, and Hind's warnings.
    Value {
        group: String,
        name: String,
        artemis: Option<String>,
        hind: Option<String>,
        warnings: String,
    },
}

fn read(text: &str, variables: &Value) -> Result<Loaded, Vec<ConfigError>> {
    let mut read = |name: &str| match name {
        "/elsewhere/broker.xml" => Ok(text.to_owned()),
        _ => fs::read(name)
            .map(|bytes| decode_xml(&bytes).text)
            .map_err(|error| error.to_string()),
    };
    load("/elsewhere/broker.xml", &mut read, &|name| match name {
        "user.dir" => Some(DATA.to_owned()),
        _ => variables[name].as_str().map(str::to_owned),
    })
}

/// The edited text, and what was inserted.
fn spliced(base: &str, splices: &Value) -> (String, String) {
    let range = |pair: &Value| {
        let offset =
            |at: usize| usize::try_from(pair[at].as_u64().expect("an offset")).expect("small");
        (offset(0), offset(1))
    };
    let mut splices: Vec<&Value> = splices.as_array().expect("splices").iter().collect();
    splices.sort_by_key(|splice| range(splice));
    let (mut text, mut inserted) = (base.to_owned(), String::new());
    for splice in splices.into_iter().rev() {
        let new = splice[2].as_str().unwrap_or_else(|| {
            let (start, end) = range(&splice[2]);
            &base[start..end]
        });
        let (start, end) = range(splice);
        text.replace_range(start..end, new);
        inserted.insert_str(0, new);
    }
    (text, inserted)
}

fn jms(text: &str) -> Option<&str> {
    text.get(text.find("<jms")?..text.find("</jms>")?)
}

/// `values` with recorded changes applied; null removes a group or a value.
fn changed(mut values: Values, changes: &Value) -> Values {
    for (group, settings) in changes.as_object().expect("groups") {
        let Some(settings) = settings.as_object() else {
            values.remove(group);
            continue;
        };
        let group = values.entry(group.clone()).or_default();
        for (name, value) in settings {
            match value.as_str() {
                Some(value) => group.insert(name.clone(), value.to_owned()),
                None => group.remove(name),
            };
        }
    }
    values
}

fn compare(artemis: Result<Values, &str>, hind: Result<Loaded, Vec<ConfigError>>) -> Vec<Outcome> {
    let (artemis, loaded) = match (artemis, hind) {
        (Err(_), Err(_)) => return Vec::new(),
        (Err(reason), Ok(_)) => return vec![Outcome::ArtemisRefuses(reason.to_owned())],
        (Ok(_), Err(errors)) => {
            let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
            return vec![Outcome::HindRefuses(errors.join("\n"))];
        }
        (Ok(artemis), Ok(loaded)) => (artemis, loaded),
    };
    let hind = values::of(&loaded.settings, &artemis);
    let warnings = loaded.notes.iter().filter(|note| note.level == Level::Warn);
    let warnings: Vec<&str> = warnings.map(|note| note.text.as_str()).collect();
    let mut outcomes = Vec::new();
    for group in artemis.keys().chain(hind.keys()).collect::<BTreeSet<_>>() {
        let outcome = |name: &str, artemis, hind| Outcome::Value {
            group: group.clone(),
            name: name.to_owned(),
            artemis,
            hind,
            warnings: warnings.join("\n"),
        };
        match (artemis.get(group), hind.get(group)) {
            (Some(artemis), Some(hind)) => {
                let names: BTreeSet<_> = artemis.keys().chain(hind.keys()).collect();
                for name in names
                    .into_iter()
                    .filter(|name| !is_same(artemis.get(*name), hind.get(*name)))
                {
                    outcomes.push(outcome(
                        name,
                        artemis.get(name).cloned(),
                        hind.get(name).cloned(),
                    ));
                }
            }
            (artemis, hind) => {
                let present = |_| "present".to_owned();
                outcomes.push(outcome("", artemis.map(present), hind.map(present)));
            }
        }
    }
    outcomes
}

/// Java prints a large factor without its `.0`.
fn is_same(artemis: Option<&String>, hind: Option<&String>) -> bool {
    artemis == hind || artemis.is_some_and(|it| hind == Some(&format!("{it}.0")))
}

/// For each edit of one file, its differences.
fn replay(record: &Path) -> Vec<Vec<Difference>> {
    let base = fs::read_to_string(record.with_extension("xml")).expect("the edited file");
    let lines = fs::read_to_string(record).expect("a record");
    let mut lines = lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let head = lines.next().expect("a first line");
    let digest: String = Sha256::digest(&base)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    assert_eq!(
        head["sha256"],
        digest,
        "{} is out of date; record it again",
        record.display()
    );
    let values = changed(Values::new(), &head["values"]);
    let replay_edit = |edit: Value| {
        let (text, inserted) = spliced(&base, &edit[2]);
        let artemis = edit[3]
            .as_str()
            .map_or_else(|| Ok(changed(values.clone(), &edit[3])), Err);
        let difference = |outcome| Difference {
            file: record
                .file_stem()
                .expect("a name")
                .to_string_lossy()
                .into_owned(),
            is_in_jms: jms(&base) != jms(&text),
            kind: edit[0].as_str().expect("a kind").to_owned(),
            subject: edit[1].as_str().expect("a subject").to_owned(),
            inserted: inserted.clone(),
            outcome,
        };
        let outcomes = compare(artemis, read(&text, &head["variables"]));
        outcomes.into_iter().map(difference).collect()
    };
    lines.map(replay_edit).collect()
}

#[test]
fn every_edit_is_read_as_artemis_reads_it_or_differs_as_documented() {
    let files = fs::read_dir(DATA)
        .expect("the data")
        .map(|entry| entry.expect("a file").path());
    let records = files.filter(|path| path.extension().is_some_and(|it| it == "jsonl"));
    let edits: Vec<Vec<Difference>> = records.flat_map(|record| replay(&record)).collect();
    let (mut counts, mut unlisted) = (BTreeMap::<&str, usize>::new(), Vec::new());
    for difference in edits.iter().flatten() {
        match LISTED.iter().find(|(_, applies)| applies(difference)) {
            Some((row, _)) => *counts.entry(row).or_default() += 1,
            None => unlisted.push(format!("{difference:?}")),
        }
    }
    let equal = edits.iter().filter(|it| it.is_empty()).count();
    eprintln!(
        "{} edits, {equal} with the same result; differences: {counts:#?}",
        edits.len()
    );
    assert!(
        unlisted.is_empty(),
        "{} unlisted differences:\n{}",
        unlisted.len(),
        unlisted.join("\n")
    );
    assert!(edits.len() > 3000);
    let page = fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../docs/reference/differences.md"
    ))
    .expect("the page");
    for (row, _) in LISTED {
        assert!(
            counts.contains_key(row),
            "no edit differs by {row:?} any more"
        );
        assert!(
            page.contains(row) || listed::HARMLESS.contains(row),
            "docs/reference/differences.md lacks {row:?}"
        );
    }
}
