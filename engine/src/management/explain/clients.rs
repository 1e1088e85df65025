// SPDX-License-Identifier: Apache-2.0
//! `explainClient`: why a client cannot connect, or why it was dropped. The survey and a queue without consumers ask the same record.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::finding::Cause;

use super::census::{Census, Holder, Holding};
use super::client_wording::{self, Listed, WHY_LOGINS_END, Wording, sentence};
use super::report::Report;
use super::wording::{counted, excerpt};
use super::{Scene, Subject, listeners, permissions, throttling};
use crate::management::client_events::{ClientEvent, ClientFacts, Reason};

/// The most events in the result of `explainClient`.
pub(super) const EVENTS_MAX: usize = 100;
/// The most clients that are named for one reason, or as the holders at a limit.
const NAMED_MAX: usize = 3;
/// The most events of one reason that are compared with the open connections.
const COMPARED_MAX: usize = 8;
/// From this number on, events count as [repeated](Listed::Repeated).
const REPEATED: u64 = 3;

/// The clients in question. Without either name, all.
#[derive(Debug)]
pub(super) struct Wanted {
    pub client_id: Option<Arc<str>>,
    pub user: Option<Arc<str>>,
}

impl Wanted {
    pub fn is(&self, client: &ClientFacts) -> bool {
        (self.client_id.is_none() || self.client_id == client.client_id)
            && (self.user.is_none() || self.user == client.user)
    }

    /// Whether it was refused before it gave the names that would tell.
    fn may_be(&self, event: &ClientEvent) -> bool {
        let fits = |wanted: &Option<Arc<str>>, given: &Option<Arc<str>>| {
            wanted.is_none() || given.is_none() || wanted == given
        };
        let client = &event.client;
        (client.user.is_none() || is_at_login(event.reason))
            && !matches!(event.reason, Reason::Left | Reason::Lost)
            && fits(&self.client_id, &client.client_id)
            && fits(&self.user, &client.user)
            && !self.is(client)
    }
}

const fn is_at_login(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::LoginRefused | Reason::LoginUnavailable | Reason::SessionLimit
    )
}

/// The record beside the open connections.
struct Evidence<'a> {
    of: Scene<'a>,
    census: &'a Census,
}

pub(super) fn explain(of: Scene<'_>, wanted: &Wanted, census: &Census) -> Report {
    let (evidence, mut report) = (Evidence { of, census }, Report::default());
    let record = &of.management.client_events;
    let mut own = Vec::from_iter(record.iter().filter(|it| wanted.is(&it.client)));
    let mut shown =
        Vec::from_iter(by_reason(&own).flat_map(|it| it.iter().copied().take(NAMED_MAX)));
    shown.sort_by_key(|it| Reverse(it.at.monotonic));
    for event in shown {
        let is_over = match event.reason {
            Reason::Left => true,
            Reason::Denied if permissions::check_denied(of, event, &mut report) => continue,
            // A client that was dropped has usually reconnected by the time that an operator asks why.
            _ if event.is_recent(of.now) => evidence.is_mended(event),
            _ => evidence.has_returned(event),
        };
        evidence.add(event, !is_over, "", &mut report);
    }
    let state = if let Some((count, last)) = &census.wanted {
        let (count, last) = (counted(*count, "connection"), client_wording::client(last));
        format!("Connected now: {count}. The latest is the {last}.")
    } else {
        evidence.check_unnamed(wanted, &own, &mut report);
        listeners::check(of, &mut report);
        match own.is_empty() && report.findings.is_empty() {
            true => "No such client is connected or in the record. Check the name, and the client's host, port and network.",
            false => "No such client is logged in now.",
        }.to_owned()
    };
    report.notes.insert(0, state);
    if let Some(user) = wanted
        .user
        .as_ref()
        .or_else(|| census.wanted.as_ref()?.1.user.as_ref())
    {
        throttling::check_user(of, user, &mut report);
    }
    // Clients that come and go must not displace the refusals.
    own.sort_by_key(|it| (it.reason == Reason::Left, Reverse(it.at.monotonic)));
    report.events = Some(Vec::from_iter(
        own.into_iter()
            .take(EVENTS_MAX)
            .map(client_wording::to_json),
    ));
    report
}

/// The recent events that need attention, for the survey.
pub(super) fn check_broker(of: Scene<'_>, census: &Census, report: &mut Report) {
    let (evidence, recent) = (Evidence { of, census }, Vec::from_iter(listed(of)));
    for events in by_reason(&recent) {
        let mut events = events.to_vec();
        events.sort_by_key(|it| Reverse(it.count));
        let mut others = match events.len() {
            ..=NAMED_MAX => String::new(),
            all => format!(" At least {all} clients have lately had this."),
        };
        let mut named = Vec::new();
        for event in events.iter().take(COMPARED_MAX) {
            let id = event.client.client_id.as_ref();
            if named.len() == NAMED_MAX
                || id.is_some() && named.contains(&id)
                || evidence.is_mended(event)
            {
                continue;
            }
            named.push(id);
            // The devices that fight over a client id have an event each.
            let alike = events
                .iter()
                .filter(|it| it.client.client_id.as_ref() == id);
            // Commands and browsers try without a name before they ask for one.
            let is_anonymous = event.reason == Reason::LoginRefused && event.client.user.is_none();
            let is_fault = Wording::of(event.reason).listed == Listed::Always && !is_anonymous
                || alike.map(|it| it.count).sum::<u64>() >= REPEATED;
            evidence.add(event, is_fault, &std::mem::take(&mut others), report);
        }
    }
}

/// What has happened to the last consumer of a queue that has none.
pub(super) fn check_queue(of: Subject<'_>, report: &mut Report) {
    if !report.has(Cause::NoConsumer) {
        return;
    }
    let census = &Census::of_first(of.scene);
    let evidence = Evidence {
        of: of.scene,
        census,
    };
    if !census.is_complete && listed(of.scene).next().is_some() {
        let note = format!(
            "Only the first {} connections were compared with the failures of clients.",
            census.open.len()
        );
        report
            .notes
            .push(note + " `hind why --client` examines all.");
    }
    let last = of.management.client_events.last_consumer(of.queue.id());
    let subscriber = of.subscriber().map(|it| &*it.client_id);
    let mut others = 0;
    for events in by_reason(&Vec::from_iter(listed(of.scene))) {
        let own = events.iter().find(|it| {
            last.is_some_and(|last| {
                it.client.connection >= last.connection && is_same(&it.client, last)
            }) || subscriber.is_some() && it.client.client_id.as_deref() == subscriber
        });
        let event = own.unwrap_or(&events[0]);
        if report.has(Wording::of(event.reason).cause) || evidence.is_mended(event) {
            continue;
        }
        if own.is_some() {
            evidence.add(event, true, " It was this queue's consumer.", report);
        } else if others < NAMED_MAX {
            others += 1;
            evidence.add(event, false, " It may be this queue's consumer.", report);
        }
    }
}

/// Whether a consumer may be missing because it was refused or dropped.
pub(super) fn may_keep_consumer_away(of: Subject<'_>) -> bool {
    let mut events = of.management.client_events.iter();
    events.any(|it| it.is_recent(of.now) && !matches!(it.reason, Reason::Left | Reason::Lost))
}

fn listed(of: Scene<'_>) -> impl Iterator<Item = &ClientEvent> {
    let (events, now) = (of.look.management.client_events.iter(), of.now);
    events.filter(move |it| it.is_recent(now) && Wording::of(it.reason).listed != Listed::Never)
}

fn by_reason<'a, 'e>(events: &'a [&'e ClientEvent]) -> impl Iterator<Item = &'a [&'e ClientEvent]> {
    events.chunk_by(|a, b| a.reason == b.reason)
}

/// Whether `other` is the client of an event. A refused AMQP client has not sent its id yet.
fn is_same(client: &ClientFacts, other: &ClientFacts) -> bool {
    match &client.client_id {
        Some(_) => client.client_id == other.client_id,
        None => {
            client.protocol == other.protocol
                && client.has_host_of(other)
                && client.user == other.user
        }
    }
}

impl Evidence<'_> {
    fn logged_in(&self) -> impl Iterator<Item = &ClientFacts> {
        self.census
            .open
            .iter()
            .filter(|it| it.1 > 0)
            .map(|it| &it.0)
    }

    /// The clients whose logins have succeeded: those that are connected, and those that have left.
    fn admitted(&self) -> impl Iterator<Item = &ClientFacts> {
        let record = &self.of.management.client_events;
        let gone = record.with(Reason::Left).chain(record.with(Reason::Lost));
        self.logged_in().chain(gone.map(|it| &it.client))
    }

    /// Whether the client has logged in since.
    fn has_returned(&self, event: &ClientEvent) -> bool {
        let client = &event.client;
        // At `max-sessions` a connection keeps the sessions that it has.
        let may_stay = event.reason != Reason::SessionLimit;
        self.admitted()
            .any(|it| it.connection > client.connection && is_same(client, it))
            || may_stay
                && self
                    .logged_in()
                    .any(|it| it.connection == client.connection)
    }

    /// Whether a later login shows that the fault is gone.
    fn is_mended(&self, event: &ClientEvent) -> bool {
        (is_at_login(event.reason) || event.reason == Reason::LoginEnded)
            && self.has_returned(event)
    }

    /// Clients that failed before they named themselves. One counts if it has the host of the client in question, or none is known.
    fn check_unnamed(&self, wanted: &Wanted, own: &[&ClientEvent], report: &mut Report) {
        let last = own.iter().max_by_key(|it| it.at.monotonic);
        let events = Vec::from_iter(self.of.management.client_events.iter().filter(|it| {
            it.is_recent(self.of.now)
                && wanted.may_be(it)
                && last.is_none_or(|last| {
                    last.at.monotonic < it.at.monotonic && last.client.has_host_of(&it.client)
                })
        }));
        let mut latest = Vec::from_iter(by_reason(&events).map(|it| it[0]));
        latest.sort_by_key(|it| Reverse(it.at.monotonic));
        let is_fault = report
            .findings
            .iter()
            .all(|it| it.cause == Wording::of(Reason::Lost).cause);
        for event in latest.into_iter().take(NAMED_MAX) {
            let more = " It had not given that name yet, so it may be another client.";
            self.add(event, is_fault, more, report);
        }
    }

    fn add(&self, event: &ClientEvent, is_fault: bool, more: &str, report: &mut Report) {
        let (client, wording) = (&event.client, Wording::of(event.reason));
        let context = match event.reason {
            _ if self.is_mended(event) => " It has logged in since.".to_owned(),
            Reason::AcceptorLimit => self.holders("connection", |holder, it| {
                (holder.2 == client.port).then_some(it.connections)
            }),
            Reason::ProcessLimit => self.holders("connection", |_, it| Some(it.connections)),
            Reason::SessionLimit => self.holders("session", |holder, it| {
                (holder.0 == client.user).then_some(it.sessions)
            }),
            Reason::ClientIdInUse | Reason::TakenOver => self.rival(client),
            Reason::LoginEnded => format!(" {WHY_LOGINS_END}"),
            Reason::LoginRefused if self.is_cluster_user(client) => {
                let text = sentence(self.of, event)
                    + " That is the cluster user, so another broker has a different cluster password."
                    + more;
                let remedy = "Give every broker of the cluster the same cluster-password, and restart those that you have changed.";
                return report.add_if(is_fault, Cause::ClusterPassword, text, remedy);
            }
            Reason::LoginRefused => self.credentials(client).to_owned(),
            _ => String::new(),
        };
        let text = sentence(self.of, event) + &context + more;
        report.add_if(is_fault, wording.cause, text, wording.remedy);
    }

    /// The users and hosts that hold the most of something.
    fn holders(&self, noun: &str, held: impl Fn(&Holder, &Holding) -> Option<usize>) -> String {
        let mut counts = BTreeMap::new();
        for (holder, holding) in &self.census.holdings {
            if let Some(count @ 1..) = held(holder, holding) {
                counts
                    .entry((&holder.0, holder.1))
                    .or_insert((0, &holding.client_id))
                    .0 += count;
            }
        }
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, (count, _))| Reverse(*count));
        let sentences = counts
            .into_iter()
            .take(NAMED_MAX)
            .map(|((user, host), (count, id))| {
                let who = client_wording::holder(user.as_deref());
                let id = id
                    .as_deref()
                    .map(|it| format!(", the oldest as client {}", excerpt(it)));
                format!(
                    " {who} at {host} holds {}{}.",
                    counted(count, noun),
                    id.unwrap_or_default()
                )
            });
        Vec::from_iter(sentences).concat()
    }

    /// Who else has, or lately had, a client's id.
    fn rival(&self, client: &ClientFacts) -> String {
        let former = self.of.management.client_events.with(Reason::TakenOver);
        let former = former
            .filter(|it| it.is_recent(self.of.now))
            .map(|it| &it.client);
        let rivals = self.logged_in().chain(former).filter(|it| {
            client.client_id.is_some()
                && it.client_id == client.client_id
                && it.connection != client.connection
        });
        let rival = rivals.min_by_key(|it| it.is_like(client));
        rival.map_or_else(String::new, |it| {
            format!(" The other is the {}.", client_wording::client(it))
        })
    }

    fn is_cluster_user(&self, client: &ClientFacts) -> bool {
        let cluster = &self.of.store.settings().cluster;
        let own = cluster
            .user
            .as_ref()
            .filter(|_| !cluster.connections.is_empty());
        own.is_some_and(|it| client.user.as_deref() == Some(&it.name))
    }

    /// What the other logins of its user tell about a refused client.
    fn credentials(&self, client: &ClientFacts) -> &'static str {
        let ended = self.of.management.client_events.with(Reason::LoginEnded);
        let mut known = self.admitted().chain(ended.map(|it| &it.client));
        if client.user.is_none() {
            " It sent no user name."
        } else if known.any(|it| it.user == client.user) {
            " Other logins of that user have succeeded, so the password was probably changed, or the user was removed."
        } else {
            " The password is wrong or was changed, or there is no such user."
        }
    }
}
