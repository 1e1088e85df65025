// SPDX-License-Identifier: Apache-2.0
//! Clients that open connections, sessions or consumers, and never close them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hind_model::finding::Cause;

use super::census::Census;
use super::report::Report;
use super::wording::{counted, duration, excerpt};
use super::{EXAMINED_MAX, Scene, client_wording};
use crate::clients::session::Client;
use crate::incident::RECENT;
use crate::management::client_events::ClientFacts;

/// From this many forgotten connections of one user and host. No pool is that large.
const CONNECTIONS: usize = 200;
/// From this many sessions without a consumer, or consumers of one address without a selector, on one connection.
const PER_CONNECTION: usize = 1_000;
/// The most clients that are named for each kind of leak.
const NAMED_MAX: usize = 3;

/// The findings about single connections.
#[derive(Debug, Default)]
pub(super) struct Leaks(Report);

/// Whether a connection has no consumer, and has only sent heartbeats for minutes. For an MQTT device that is normal.
pub(super) fn is_forgotten(of: Scene<'_>, client: &Client) -> bool {
    let last = client
        .traffic
        .as_ref()
        .map(|it| it.last_command().max(client.since));
    client.consumers.is_empty()
        && client.client_session.is_none()
        && last.is_some_and(|it| of.wall.age_of(it) >= RECENT)
}

impl Leaks {
    /// Returns its units of work.
    pub fn examine(&mut self, of: Scene<'_>, client: &Client, facts: &ClientFacts) -> u64 {
        let unused = client.sessions.len().saturating_sub(client.consumers.len());
        if unused >= PER_CONNECTION {
            let what = format!("{} without a consumer", counted(unused, "session"));
            self.add(of, Cause::SessionLeak, facts, &what);
        }
        let Some(id) = facts
            .connection
            .filter(|_| client.consumers.len() >= PER_CONNECTION)
        else {
            return 0;
        };
        let mut by_address = BTreeMap::<_, usize>::new();
        for (consumer, queue) in client.consumers.iter().take(EXAMINED_MAX) {
            if let Some(queue) = of.store.queue(*queue).filter(|it| it.filter().is_none())
                && (queue.consumers().get(&(id, *consumer))).is_some_and(|it| it.selector.is_none())
            {
                *by_address.entry(queue.address_name()).or_default() += 1;
            }
        }
        let most = by_address.into_iter().max_by_key(|it| it.1);
        if let Some((address, count)) = most.filter(|it| it.1 >= PER_CONNECTION) {
            let what = format!("at least {count} consumers of {}", excerpt(address));
            self.add(of, Cause::ConsumerLeak, facts, &what);
        }
        client.consumers.len().min(EXAMINED_MAX) as u64
    }

    fn add(&mut self, of: Scene<'_>, cause: Cause, facts: &ClientFacts, what: &str) {
        let named = self.0.findings.iter().filter(|it| it.cause == cause);
        let Some(id) = facts.connection.filter(|_| named.count() < NAMED_MAX) else {
            return self.0.omit(cause);
        };
        let text = format!(
            "The {} has {what}. It probably opens one for each use, and never closes it.",
            client_wording::client(facts)
        );
        let remedy = format!(
            "Let the application close or reuse them. Until then, `{}` closes the connection, which also deletes its temporary queues.",
            of.shell.close(id)
        );
        self.0.add(cause, text, remedy);
    }
}

pub(super) fn check(of: Scene<'_>, census: &mut Census, report: &mut Report) {
    let found = std::mem::take(&mut census.leaks.0);
    report.findings.extend(found.findings);
    for (cause, count) in found.omitted_causes {
        *report.omitted_causes.entry(cause).or_default() += count;
    }
    report.omitted += found.omitted;
    let mut holders = Vec::from_iter(
        census
            .holdings
            .iter()
            .filter(|it| it.1.forgotten >= CONNECTIONS),
    );
    holders.sort_by_key(|it| Reverse(it.1.forgotten));
    for _ in NAMED_MAX..holders.len() {
        report.omit(Cause::ConnectionLeak);
    }
    for ((user, host, port), holding) in holders.into_iter().take(NAMED_MAX) {
        let text = format!(
            "{} at {host} has {} connections to port {port} that have no consumer, and have done nothing for {}. It probably \
             opens one for each use, and never closes it.",
            client_wording::holder(user.as_deref()),
            holding.forgotten,
            duration(RECENT)
        );
        let remedy = format!(
            "Let the application close its connections, or use a pool. Until then, `{}` closes all connections of that host, which \
             also deletes their temporary queues.",
            of.shell.manage(
                "broker",
                "closeConnectionsForAddress",
                &[host.to_string().into()]
            )
        );
        report.add(Cause::ConnectionLeak, text, remedy);
    }
    if census.is_full {
        report.notes.push("Too many users and hosts have several connections, so not all were examined for leaks.".to_owned());
    }
}
