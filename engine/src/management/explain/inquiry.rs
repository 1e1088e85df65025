// SPDX-License-Identifier: Apache-2.0
//! Asks the other nodes of a cluster for their explanations, and merges them so that every node gives the same answer.
//!
//! Questions and answers are JSON in messages that bypass the store-and-forward queues, because those may be what is stuck.
//! A node of format level 2 ignores a question.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_model::finding::Cause;
use hind_model::json::Json;
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use hind_model::ordered::OrderedMap;
use hind_model::time::{Instant, Now};

use super::Scene;
use super::census::Census;
use super::clients::{self, EVENTS_MAX, Wanted};
use super::report::Report;
use super::survey::{LISTED_MAX, Survey};
use super::wording::{Shell, excerpt};
use crate::cluster::mqtt::ADDRESS;
use crate::management::access::conceal_findings;
use crate::management::operation::{Call, Look};
use crate::management::pending_reply::Content;
use crate::management::{Managed, Management};

/// Marks a question, and holds the id of the node that asks.
const QUESTION: &str = "_HIND_Explain";
/// Marks an answer, and holds the id of the node that gives it.
const ANSWER: &str = "_HIND_Explained";
/// How long the other nodes have to answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The longest name or user that other nodes are asked about, in bytes.
const NAME_MAX: usize = 1_024;
/// The longest answer, in bytes. It must not become a large message.
const ANSWER_MAX: usize = 64 << 10;
const WARNINGS_CUT: &str = "The log has further warnings; run the command there.";
/// The most questions of other nodes that wait. Further ones are not answered.
const QUESTIONS_MAX: usize = 64;

/// What is to be explained.
#[derive(Debug)]
pub(super) enum Question {
    /// A queue, and the user whose permissions are checked.
    Queue(Arc<str>, Option<Arc<str>>),
    Broker,
    /// How many findings about the broker each cause has. No other node is asked.
    Counts,
    Client(Wanted),
}

/// This node's work on a question.
#[derive(Debug)]
struct Task {
    /// Pairs an answer with its question.
    number: i64,
    question: Question,
    census: Census,
    survey: Survey,
}

/// The questions of other nodes, each with the id of its node.
#[derive(Debug, Default)]
pub(in crate::management) struct Questions(VecDeque<(Arc<str>, Task)>);

/// A client's question, and the answers so far.
#[derive(Debug)]
pub(in crate::management) struct Inquiry {
    task: Task,
    /// Of every node, including this one, by node id.
    answers: OrderedMap<Arc<str>, Answer>,
    own_id: Arc<str>,
    until: Instant,
}

#[derive(Debug)]
struct Answer {
    /// The node's address, or else its id.
    name: Arc<str>,
    /// The error is why the node was not asked; `None` while it is awaited.
    report: Result<Report, Option<&'static str>>,
}

impl Task {
    fn new(number: i64, question: Question) -> Self {
        Self {
            number,
            question,
            census: Census::default(),
            survey: Survey::new(),
        }
    }

    fn step<'a>(&'a mut self, of: Scene<'a>) -> (u64, Option<Report>) {
        let counted = match &self.question {
            Question::Queue(..) => 0,
            question => {
                let wanted = match question {
                    Question::Client(wanted) => Some(wanted),
                    _ => None,
                };
                let units = self.census.step(of, wanted, of.store.work().budget());
                if !self.census.is_complete {
                    return (units, None);
                }
                units
            }
        };
        let (units, mut report) = match &self.question {
            Question::Queue(name, user) => {
                let queues = of.store.queues();
                let last = name.rsplit("::").next().unwrap_or(name);
                let units = of.units(queues.named(name).or_else(|| queues.named(last)));
                (units, Some(of.explain(name, user.as_deref())))
            }
            Question::Client(wanted) => (
                of.units(None),
                Some(clients::explain(of, wanted, &self.census)),
            ),
            Question::Broker | Question::Counts => self.survey.step(of, &mut self.census),
        };
        report.iter_mut().for_each(Report::sort);
        (counted + units, report)
    }

    fn to_json(&self) -> Json {
        let number = ("number", self.number.into());
        let (queue, user) = match &self.question {
            Question::Queue(queue, user) => (Some(queue), user.as_ref()),
            Question::Broker | Question::Counts => (None, None),
            Question::Client(Wanted { client_id, user }) => {
                return Json::object([
                    number,
                    ("clientID", client_id.as_ref().into()),
                    ("user", user.as_ref().into()),
                ]);
            }
        };
        Json::object([number, ("queue", queue.into()), ("user", user.into())])
    }
}

impl Questions {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Call<'_, '_> {
    /// Begins to answer a question. If that takes more than this turn, the reply is deferred and the result is not used.
    pub(super) fn inquire(&mut self, question: Question) -> Json {
        let length = |it: &Option<Arc<str>>| it.as_ref().map_or(0, |it| it.len());
        let is_long = matches!(&question, Question::Queue(name, user) if name.len().max(length(user)) > NAME_MAX);
        let cluster = &mut *self.router.cluster;
        let task = Task::new(
            (self.router.store.random().number() >> 12).cast_signed(),
            question,
        );
        let asked = message(
            QUESTION,
            self.router.store.node_id(),
            task.to_json().to_string(),
        );
        let topology = &self.management.topology;
        let mut answers = OrderedMap::new();
        // With `max-hops` 0 the nodes are independent brokers that only vote for each other.
        let connections = &self.router.store.settings().cluster.connections;
        let members = cluster
            .members
            .values()
            .filter(|_| !matches!(task.question, Question::Counts));
        for member in members.filter(|it| {
            connections
                .get(it.connection)
                .is_some_and(|it| it.max_hops > 0)
        }) {
            let obstacle = match (member.is_connected, member.is_hind) {
                (false, _) => Some("was not asked, because its cluster bridge is not connected"),
                (true, false) => Some("was not asked, because it runs Artemis"),
                (true, true) => is_long.then_some("was not asked, because the name is too long"),
            };
            let known = topology
                .members
                .iter()
                .find(|it| it.node_id == member.node_id);
            let name = known
                .and_then(|it| it.active.as_ref())
                .unwrap_or(&member.node_id);
            let (name, report) = (name.clone(), Err(obstacle));
            let is_new = !answers.contains_key(&member.node_id);
            if is_new {
                answers.insert(member.node_id.clone(), Answer { name, report });
            }
            if is_new && obstacle.is_none() {
                cluster.outbox.push((member.node_id.clone(), asked.clone()));
            }
        }
        let own_id = self.router.store.node_id().clone();
        let (name, report) = (
            topology.active.as_ref().unwrap_or(&own_id).clone(),
            Err(None),
        );
        answers.insert(own_id.clone(), Answer { name, report });
        let mut inquiry = Inquiry {
            task,
            answers,
            own_id,
            until: self.turn.now.monotonic.after(TIMEOUT),
        };
        let (units, result) = inquiry.step(self.look(&()));
        self.router.store.spend(units);
        let Some(mut result) = result else {
            self.later = Some(Content::Inquiry(Box::new(inquiry)));
            return Json::Null;
        };
        conceal_findings(&mut self.router, self.from, self.session, &mut result);
        result
    }
}

impl Inquiry {
    /// The end of the wait for other nodes, if nothing else remains to be done.
    pub fn waits_until(&self) -> Option<Instant> {
        let is_awaited = |it: &Answer| matches!(it.report, Err(None));
        let has_own = !self.answers.get(&self.own_id).is_some_and(is_awaited);
        (has_own && self.answers.values().any(is_awaited)).then_some(self.until)
    }

    /// Does one turn's work. Returns its units and, at the end, the result.
    pub fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>) {
        let mut units = 0;
        if let Some(own) = self
            .answers
            .get_mut(&self.own_id)
            .filter(|it| it.report.is_err())
        {
            let (spent, Some(report)) = self.task.step(Scene::new(look)) else {
                return (look.store.work().budget(), None);
            };
            if matches!(self.task.question, Question::Counts) {
                let counts = report.counts_by_cause().into_iter();
                let counts =
                    Json::object(counts.map(|(cause, count)| (cause.name(), count.into())));
                return (spent, Some(counts.to_string().into()));
            }
            (units, own.report) = (spent, Ok(report));
        }
        if self.waits_until().is_some_and(|it| it > look.now.monotonic) {
            return (units, None);
        }
        (units, Some(self.merged().to_string().into()))
    }

    /// The findings of all nodes, in an order that does not depend on which was asked.
    fn merged(&mut self) -> Json {
        let (is_cluster, mut merged, mut nodes) =
            (self.answers.len() > 1, Report::default(), Vec::new());
        let mut reports = self
            .answers
            .values()
            .filter_map(|it| it.report.as_ref().ok());
        let is_known = reports.any(|it| !it.has(Cause::Missing));
        for (id, Answer { name, report }) in std::mem::take(&mut self.answers) {
            let mut report = match report {
                Ok(report) => report,
                Err(why) => {
                    let why =
                        why.unwrap_or("has not answered within 2 seconds; run the command there");
                    merged
                        .notes
                        .push(format!("The node {} {why}.", excerpt(&name)));
                    continue;
                }
            };
            if id == self.own_id {
                (merged.asked, merged.counts) = (report.asked.take(), report.counts);
            } else {
                report.findings.retain(|it| it.cause != Cause::Missing);
            }
            nodes.extend(report.counts.map(|(messages, consumers)| {
                let counts = [
                    ("messageCount", messages.into()),
                    ("consumerCount", consumers.into()),
                ];
                Json::object(
                    [("node", (&id).into()), ("address", (&name).into())]
                        .into_iter()
                        .chain(counts),
                )
            }));
            let placed = |text: &mut String| *text = format!("On {}: {text}", excerpt(&name));
            for finding in (report.findings.iter_mut().chain(&mut report.warnings))
                .filter(|it| is_cluster && it.cause != Cause::Missing)
            {
                placed(&mut finding.text);
                finding.node = Some(id.to_string());
            }
            report
                .notes
                .iter_mut()
                .filter(|_| is_cluster)
                .for_each(placed);
            merged.findings.append(&mut report.findings);
            merged.warnings.append(&mut report.warnings);
            merged.notes.append(&mut report.notes);
            if let Some(events) = report.events {
                merged.events.get_or_insert_default().extend(events);
            }
            merged.omitted = merged.omitted.saturating_add(report.omitted);
        }
        merged
            .findings
            .retain(|it| it.cause != Cause::Missing || !is_known);
        merged.sort();
        merged.merge_lost_nodes();
        if let Some(events) = &mut merged.events {
            events.sort_by_key(|it| std::cmp::Reverse(it.get("time").and_then(Json::as_number)));
            events.truncate(EVENTS_MAX);
        }
        merged.omitted += merged.findings.len().saturating_sub(LISTED_MAX) as u64;
        merged.findings.truncate(LISTED_MAX);
        let mut json = merged.to_json();
        if let (Json::Object(members), true) = (&mut json, is_cluster && merged.asked.is_some()) {
            members.push(("nodes".to_owned(), Json::List(nodes)));
        }
        json
    }
}

impl Management {
    /// Takes a member's question or answer. Any other message is ignored, and so is a malformed one.
    pub(crate) fn receive_inquiry(&mut self, message: &Message) {
        let (asker, answerer) = (
            message.properties.text(QUESTION),
            message.properties.text(ANSWER),
        );
        let body = asker.or(answerer).and(message.body.inline());
        let body = body.filter(|it| it.len() <= ANSWER_MAX);
        let Some(json) = body.and_then(|it| Json::parse(str::from_utf8(it).ok()?).ok()) else {
            return;
        };
        let Some(number) = json.get("number").and_then(Json::as_number) else {
            return;
        };
        if let Some(node) = asker.filter(|_| self.questions.0.len() < QUESTIONS_MAX) {
            let text = |name| json.get(name).and_then(Json::as_text).map(Arc::from);
            let question = match (text("queue"), text("user")) {
                (Some(queue), user) => Question::Queue(queue, user),
                (None, user) if json.get("clientID").is_some() => Question::Client(Wanted {
                    client_id: text("clientID"),
                    user,
                }),
                (None, _) => Question::Broker,
            };
            self.questions
                .0
                .push_back((node.into(), Task::new(number, question)));
        }
        let inquiry = self
            .pending_replies
            .iter_mut()
            .find_map(|it| match &mut it.content {
                Content::Inquiry(it) if it.task.number == number => Some(it),
                _ => None,
            });
        if let Some((node, inquiry)) = answerer
            .zip(inquiry)
            .filter(|(node, it)| **node != *it.own_id)
            && let Some(answer) = inquiry.answers.get_mut(node)
            && let Some(report) = json.get("report").and_then(Report::read)
        {
            // An earlier release takes a question about a client for one about the broker.
            answer.report = match (&inquiry.task.question, &report.events) {
                (Question::Client(_), None) => Err(Some(
                    "keeps no record of clients, because it runs an earlier release",
                )),
                _ => Ok(report),
            };
        }
    }

    /// Continues the oldest question of another node, and sends its answer when that is complete.
    pub(in crate::management) fn answer_question(&mut self, managed: &mut Managed<'_>, now: Now) {
        let Some((node, mut task)) = self.questions.0.pop_front() else {
            return;
        };
        // The operator is connected to another node, so the remedies must name this one.
        let shell = Shell(self.topology.active.as_deref());
        let (units, report) = task.step(Scene {
            shell,
            ..Scene::new(self.look(managed, now))
        });
        let router = &mut managed.router;
        router.store.spend(units);
        let Some(mut report) = report else {
            return self.questions.0.push_back((node, task));
        };
        loop {
            let members = [("number", task.number.into()), ("report", report.to_json())];
            let text = Json::object(members).to_string();
            if text.len() <= ANSWER_MAX {
                let answer = message(ANSWER, router.store.node_id(), text);
                return router.cluster.outbox.push((node, answer));
            }
            if !report.warnings.is_empty() {
                report.warnings.truncate(report.warnings.len() / 2);
                if report.notes.last().is_none_or(|it| it != WARNINGS_CUT) {
                    report.notes.push(WARNINGS_CUT.to_owned());
                }
                continue;
            }
            if let Some(events) = report.events.as_mut().filter(|it| !it.is_empty()) {
                events.truncate(events.len() / 2);
                continue;
            }
            if report.findings.is_empty() && std::mem::take(&mut report.notes).is_empty() {
                return;
            }
            let kept = report.findings.len() * 3 / 4;
            report.omitted += report.findings.drain(kept..).count() as u64;
        }
    }
}

fn message(kind: &str, node_id: &str, body: String) -> Arc<Message> {
    let mut properties = PropertiesBuilder::default();
    properties.push(kind, Value::Text(node_id));
    Arc::new(Message {
        durable: false,
        properties: properties.finish(),
        ..Message::new(ADDRESS.into(), Kind::Bytes, Bytes::from(body))
    })
}
