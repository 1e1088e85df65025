// SPDX-License-Identifier: Apache-2.0
//! The output of `upgrade`, as text and as JSON.

use super::plan::Plan;
use crate::failure::{Failure, Outcome};
use crate::print_line;
use crate::table::Table;
use hind_acceptors::import::{self, Summary, Survey};
use hind_instance::configuration::Remark;
use indicatif::HumanBytes;
use serde_json::{Map, Value, json};
use std::path::PathBuf;

/// What an upgrade has found and done.
pub struct Report {
    pub plan: Plan,
    pub is_dry_run: bool,
    /// What will differ.
    pub notes: Vec<Remark>,
    /// What prevents the upgrade.
    pub errors: Vec<Remark>,
    /// The evidence that a broker runs.
    pub running: Option<String>,
    /// `None` if the configuration has errors.
    pub survey: Option<Survey>,
    /// The folder with the replaced files.
    pub backup: Option<PathBuf>,
}

impl Report {
    pub fn print_findings(&self) {
        print_line!("Instance {}", self.plan.instance.directory.display());
        print_line!("\nWhat will differ:");
        let (warnings, others): (Vec<_>, Vec<_>) =
            self.notes.iter().partition(|note| note.is_warning());
        for note in warnings.iter().chain(&others) {
            print_line!("  {}: {note}", note.level_name());
        }
        if self.notes.is_empty() {
            print_line!("  Nothing was found.");
        }
        print_line!("\nData:");
        match (&self.running, &self.survey) {
            (Some(evidence), _) => {
                print_line!("  The figures are unavailable while a broker is running ({evidence}).")
            }
            (None, Some(survey)) => print_survey(survey),
            (None, None) => print_line!("  Not read, because of the errors below."),
        }
        print_line!("");
    }

    /// Prints the changes, or returns the errors.
    pub fn print_result(&self) -> Outcome {
        if !self.errors.is_empty() {
            let errors = self.errors.iter().map(|error| format!("error: {error}\n"));
            let errors: String = errors.collect();
            return Err(Failure::new(errors + "Nothing was changed."));
        }
        for change in &self.plan.changes {
            let verb = match (self.is_dry_run, change.replaces) {
                (true, true) => "Would replace",
                (true, false) => "Would create",
                (false, true) => "Replaced",
                (false, false) => "Created",
            };
            print_line!("{verb} {}", change.path.display());
        }
        if let Some(backup) = &self.backup {
            print_line!("The replaced files are in {}", backup.display());
        }
        let launcher = self.plan.instance.directory.join("bin/artemis");
        if self.plan.changes.is_empty() {
            print_line!("The instance runs Hind already; nothing was changed.");
        } else if self.is_dry_run {
            print_line!("This was a dry run; nothing was changed.");
        } else {
            print_line!(
                "The instance now runs Hind. Start it with \"{}\" run",
                launcher.display()
            );
        }
        Ok(())
    }

    pub fn json(&self) -> Value {
        let changes = self.plan.changes.iter().map(|change| {
            let action = if change.replaces { "replace" } else { "create" };
            json!({"file": change.path.to_string_lossy(), "action": action})
        });
        let survey = self.survey.as_ref().filter(|_| self.running.is_none());
        json!({
            "instance": self.plan.instance.directory.to_string_lossy(),
            "valid": self.errors.is_empty(),
            "upgraded": self.errors.is_empty() && !self.is_dry_run,
            "errors": self.errors.iter().map(Remark::json).collect::<Value>(),
            "notes": self.notes.iter().map(Remark::note_json).collect::<Value>(),
            "running": self.running,
            "data": survey.map(survey_json),
            "changes": changes.collect::<Value>(),
            "backup": self.backup.as_ref().map(|it| it.to_string_lossy()),
        })
    }
}

fn print_survey(survey: &Survey) {
    if survey.plan != import::Plan::Refuse {
        print_line!("  {}", survey.reason);
    }
    if let Some(id) = &survey.node_id {
        print_line!("  Node id: {id}");
    }
    for space in &survey.space {
        print_line!(
            "  Space in {}: {} needed, {} free",
            space.directory.display(),
            HumanBytes(space.needed),
            HumanBytes(space.free)
        );
        if space.blocks_producers {
            print_line!(
                "  warn: after the import, max-disk-usage or min-disk-free blocks producers until you free space there"
            );
        }
    }
    match &survey.summary {
        Some(Ok(summary)) => print_summary(summary),
        Some(Err(reason)) if super::refusal(survey).is_none() => print_line!("  warn: {reason}"),
        _ => {}
    }
    if super::refusal(survey).is_some() {
        print_line!("  The broker would not start on it; see below.");
    }
}

fn print_summary(summary: &Summary) {
    const TITLES: [&str; 6] = [
        "QUEUE",
        "ADDRESS",
        "MESSAGES",
        "PAGED",
        "LARGE",
        "SCHEDULED",
    ];
    let rows = summary.queues.iter().map(|it| {
        let [messages, paged, large, scheduled] =
            [it.messages, it.paged, it.large, it.scheduled].map(|count| count.to_string());
        let (name, address) = (it.name.to_string(), it.address.to_string());
        [name, address, messages, paged, large, scheduled]
    });
    let rows: Vec<_> = [TITLES.map(str::to_owned)]
        .into_iter()
        .chain(rows)
        .collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let table = Table {
        widths: (0..TITLES.len()).filter_map(width).collect(),
        centred: vec![false; TITLES.len()],
    };
    for row in &rows {
        for line in table.row(&row.each_ref().map(String::as_str)) {
            print_line!("  {line}");
        }
    }
    for (noun, count) in &summary.counts {
        print_line!("  {noun}: {count}");
    }
    if !summary.users.is_empty() {
        print_line!("  users: {}", summary.users.len());
    }
    for warning in &summary.warnings {
        print_line!("  warn: {warning}");
    }
    for record in &summary.skipped {
        print_line!("  warn: would skip {record}");
    }
    if summary.skipped_count > 0 {
        print_line!("  unreadable records: {}", summary.skipped_count);
    }
}

fn survey_json(survey: &Survey) -> Value {
    let plan = match survey.plan {
        import::Plan::Nothing => "nothing",
        import::Plan::Import => "import",
        import::Plan::AskPeer => "ask-peer",
        import::Plan::Replicate => "replicate",
        import::Plan::Refuse => "refuse",
    };
    let space = survey.space.iter().map(|it| {
        json!({
            "directory": it.directory.to_string_lossy(),
            "needed": it.needed,
            "free": it.free,
            "blocksProducers": it.blocks_producers,
        })
    });
    let summary = survey.summary.as_ref().and_then(|it| it.as_ref().ok());
    json!({
        "plan": plan,
        "reason": survey.reason,
        "nodeId": survey.node_id,
        "space": space.collect::<Value>(),
        "summary": summary.map(summary_json),
    })
}

fn summary_json(summary: &Summary) -> Value {
    let queues = summary.queues.iter().map(|it| {
        json!({
            "name": &*it.name,
            "address": &*it.address,
            "messages": it.messages,
            "paged": it.paged,
            "large": it.large,
            "scheduled": it.scheduled,
        })
    });
    let counts = summary.counts.iter();
    let counts = counts.map(|(noun, count)| ((*noun).to_owned(), json!(count)));
    json!({
        "queues": queues.collect::<Value>(),
        "counts": counts.collect::<Map<_, _>>(),
        "users": summary.users.len(),
        "warnings": summary.warnings,
        "skipped": summary.skipped.iter().map(ToString::to_string).collect::<Value>(),
        "skippedCount": summary.skipped_count,
    })
}
