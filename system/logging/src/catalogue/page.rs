// SPDX-License-Identifier: Apache-2.0
//! Generates `docs/reference/log-messages.md` from the catalogue, and tests that the committed page is current.

use expect_test::expect_file;

use super::{Entry, SUBJECTS, Subject};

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
        "\n## {}\n\n| Id | Level | Meaning | What to do |\n|---|---|---|---|\n{rows}",
        subject.title
    )
}

fn row(entry: &Entry) -> String {
    let level = format!("{:?}", entry.level).to_uppercase();
    let [meaning, action] = [entry.meaning, entry.action].map(|cell| cell.replace('|', "\\|"));
    format!("| `{}` | {level} | {meaning} | {action} |\n", entry.id)
}

#[test]
fn the_reference_page_matches_the_catalogue() {
    expect_file!["../../../../docs/reference/log-messages.md"].assert_eq(&page());
}
