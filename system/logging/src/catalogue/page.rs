// SPDX-License-Identifier: Apache-2.0
//! Generates `docs/reference/log-messages.md` from the catalogue, and tests that the committed page is current.

use expect_test::expect_file;

use super::{End, Entry, SUBJECTS, Subject};

const REGENERATE: &str = "UPDATE_EXPECT=1 cargo test -p hind-logging catalogue";

const INTRODUCTION: &str = "\
Every WARN and ERROR line of the broker starts with an id:

```
2026-11-22 03:04:05,006 WARN  [org.apache.activemq.artemis.core.server] HIND5001: Not activating, waiting for the other broker of this pair …
```

An event that Artemis also logs has Artemis's `AMQ` id and key words. The others have a `HIND` id. An id keeps its meaning in later
releases, while the text after it may change, so match alerts on the id. With `--log-format json` it is also the field `id`.

The tables include the INFO lines that have an id. Lines of libraries, such as the ZooKeeper client, have none, and the
[audit log](../guides/security.md#audit-log) has its own. [Configuration](configuration.md#logging) covers levels and files.

[`hind why`](../guides/why.md#warnings-in-the-log) shows a warning or error until its condition ends, as the last column says:

| Ends | What `hind why` shows |
|---|---|
| Event | A note, for 5 minutes |
| With a cause | A note, while there is a finding of that cause, and for at most 5 minutes |
| At an id | A finding, until that id is logged, or the warning has not been repeated for 5 minutes |
| By silence | A finding, until the warning has not been repeated for 5 minutes, or the broker sees that its subject works again |
| At recovery | A finding, until the broker sees that its subject works again |
| At a restart | A finding, until the process ends |
";

fn page() -> String {
    let sections: String = SUBJECTS.iter().map(section).collect();
    format!(
        "# Log messages\n\n<!-- Generated from system/logging/src/catalogue by: {REGENERATE} -->\n\n{INTRODUCTION}{sections}"
    )
}

fn section(subject: &Subject) -> String {
    let mut entries = subject.entries.to_vec();
    entries.sort_by_key(Entry::id);
    let rows: String = entries.iter().map(row).collect();
    format!(
        "\n## {}\n\n| Id | Level | Meaning | What to do | Ends |\n|---|---|---|---|---|\n{rows}",
        subject.title
    )
}

fn row(entry: &Entry) -> String {
    let level = format!("{:?}", entry.level).to_uppercase();
    let [meaning, action] = [entry.meaning, entry.action].map(|cell| cell.replace('|', "\\|"));
    let any = |names: &mut dyn Iterator<Item = &str>| {
        Vec::from_iter(names.map(|it| format!("`{it}`"))).join(" or ")
    };
    let end = match entry.end {
        None => String::new(),
        Some(End::Event) => "Event".to_owned(),
        Some(End::With(causes)) => format!("With {}", any(&mut causes.iter().map(|it| it.name()))),
        Some(End::Line(ids)) => format!("At {}", any(&mut ids.iter().copied())),
        Some(End::Silence) => "By silence".to_owned(),
        Some(End::Recovery) => "At recovery".to_owned(),
        Some(End::Restart) => "At a restart".to_owned(),
    };
    format!(
        "| `{}` | {level} | {meaning} | {action} | {end} |\n",
        entry.id
    )
}

#[test]
fn the_reference_page_matches_the_catalogue() {
    expect_file!["../../../../docs/reference/log-messages.md"].assert_eq(&page());
}
