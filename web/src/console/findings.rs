// SPDX-License-Identifier: Apache-2.0
//! The answers of `hind why`: the findings about one queue, and the list of all that needs attention.

use std::collections::HashSet;

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Resource};

use super::context::Context;
use super::page::Page;
use super::record::Record;
use super::text;
use super::widget::{Html, Link, Notice};

/// The findings on the overview, which must leave room for the queues.
const EXCERPT: usize = 4;
/// The characters of a finding. Only one that quotes huge names has more.
const TEXT_MAX: usize = 8_000;

/// A list of findings.
#[derive(Template, Debug)]
#[template(path = "attention.html")]
struct Attention {
    /// The number of all findings.
    count: u64,
    findings: Vec<(Notice, Subject)>,
    /// The warnings in the log that are no findings.
    warnings: Vec<Notice>,
    /// The page of all findings, if this is an excerpt.
    all: Option<String>,
    notes: Vec<Html>,
}

/// What a finding is about.
#[derive(Debug)]
struct Subject {
    name: String,
    /// Its page, if it is on this node.
    url: Option<String>,
}

impl Subject {
    fn of(cx: &Context<'_>, finding: &Record) -> Self {
        let node = finding.text("node");
        let is_here = node.is_empty() || cx.visit.status.node_id.as_deref() == Some(&node);
        let names = [("/queue", "queue"), ("/address", "address")];
        let mut names = names
            .into_iter()
            .map(|(path, member)| (path, finding.text(member)));
        match names.find(|(_, name)| !name.is_empty()) {
            Some((path, name)) => Self {
                name: text::short_name(&name),
                url: is_here.then(|| cx.url_of(path, &name)),
            },
            None => Self {
                name: "the broker".to_owned(),
                url: None,
            },
        }
    }
}

/// The findings and notes about a queue.
pub async fn of_queue(cx: &Context<'_>, queue: &Resource) -> Vec<Notice> {
    let with = vec![Json::from(&queue.name), Json::Null];
    let (findings, notes) = match cx.ask("explainQueue", with).await {
        Ok(answer) => (answer.list("findings"), answer.words("notes")),
        Err(fault) if fault.cause == Cause::Denied => return Vec::new(),
        Err(fault) => return vec![Notice::failure(&fault.message)],
    };
    if findings.is_empty() && notes.is_empty() {
        let text = "Nothing holds up this queue's consumers or producers.";
        return vec![Notice::new("good", text)];
    }
    let notes = notes
        .iter()
        .map(|it| Notice::new("info", text::line(it, TEXT_MAX)));
    findings.iter().map(notice).chain(notes).collect()
}

/// The most severe findings about the broker, for the overview. `None` if the user may not ask.
pub async fn excerpt(cx: &Context<'_>) -> Option<Html> {
    match Attention::ask(cx).await {
        Ok(mut attention) => {
            // Each node of a cluster reports the same about a node that is gone, which would fill the excerpt.
            let mut seen = HashSet::new();
            let key = |(notice, subject): &(Notice, Subject)| {
                (notice.title.clone(), subject.name.clone())
            };
            attention.findings.retain(|it| seen.insert(key(it)));
            attention.findings.truncate(EXCERPT);
            attention.all = Some(cx.plain_url("/attention"));
            attention.notes.clear();
            attention.warnings.clear();
            Some(Html::of(&attention))
        }
        Err(fault) if fault.cause == Cause::Denied => None,
        Err(fault) => Some(Html::of(&Notice::failure(&fault.message))),
    }
}

/// All findings about the broker, with their remedies.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut page = Page::new("/", "Needs attention");
    page.parent = Some(Link::new("Overview", cx.plain_url("/")));
    page.is_live = true;
    page.add(&Attention::ask(cx).await?);
    Ok(page)
}

impl Attention {
    async fn ask(cx: &Context<'_>) -> Result<Self, Fault> {
        let answer = cx.ask("explainBroker", Vec::new()).await?;
        let findings = answer.list("findings");
        Ok(Self {
            count: answer.number("count"),
            findings: Vec::from_iter(findings.iter().map(|it| (notice(it), Subject::of(cx, it)))),
            warnings: answer.list("warnings").iter().map(notice).collect(),
            all: None,
            notes: answer.notes(),
        })
    }

    fn is_cut(&self) -> bool {
        self.count > self.findings.len() as u64
    }
}

/// A finding with its remedy.
pub fn notice(finding: &Record) -> Notice {
    Notice {
        remedy: text::line(&finding.text("remedy"), TEXT_MAX),
        logged: Vec::from_iter(
            finding
                .words("logged")
                .iter()
                .map(|it| text::line(it, TEXT_MAX)),
        ),
        ..Notice::new("warning", text::line(&finding.text("text"), TEXT_MAX))
            .titled(&finding.text("cause"))
    }
}
