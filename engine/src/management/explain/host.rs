// SPDX-License-Identifier: Apache-2.0
//! Adds the host's findings: the faults of the health report, and the warnings in the log.

use hind_model::finding::{Cause, Standing, Warning};

use super::Scene;
use super::report::{Finding, Report};
use super::wording::duration;

/// It runs after the other checks, because they know more about a cause that both report.
pub(super) fn check(of: Scene<'_>, report: &mut Report) {
    let host = &of.management.host_findings;
    for fault in &host.faults {
        if !report.has(fault.cause) {
            report.add(fault.cause, &fault.text, &fault.remedy);
        }
    }
    let present = report.counts_by_cause();
    for warning in &host.warnings {
        let list = match warning.standing {
            Standing::Lasting => &mut report.findings,
            Standing::With(causes) if !causes.iter().any(|it| present.contains_key(it)) => continue,
            Standing::With(_) | Standing::Event => &mut report.warnings,
        };
        list.push(finding(of, warning));
    }
}

fn finding(of: Scene<'_>, warning: &Warning) -> Finding {
    let times = match warning.count {
        1 => String::new(),
        count => format!(" {count} times, last"),
    };
    let (id, ago) = (warning.id, duration(of.wall.age_of(warning.last).max(1)));
    Finding {
        cause: Cause::LogWarning,
        text: format!(
            "{id} was logged{times} {ago} ago. {}",
            without_links(warning.meaning)
        ),
        remedy: without_links(warning.action),
        log: Some((id.to_owned(), warning.lines.clone())),
        ..Finding::default()
    }
}

/// Markdown with each link replaced by its text.
fn without_links(mut markdown: &str) -> String {
    let mut text = String::new();
    while let Some((before, rest)) = markdown.split_once("](")
        && let Some(((plain, label), (_, after))) =
            before.rsplit_once('[').zip(rest.split_once(')'))
    {
        text.extend([plain, label]);
        markdown = after;
    }
    text + markdown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_becomes_its_text() {
        assert_eq!(
            without_links("See [a](x.md#y), `[b]` and [c d](z.md)."),
            "See a, `[b]` and c d."
        );
    }
}
