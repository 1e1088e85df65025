// SPDX-License-Identifier: Apache-2.0
//! The users that the host slows, and the logins and connections that it throttles.

use hind_model::finding::Cause;
use hind_model::security::rates::{SlowedUser, Throttled};

use super::Scene;
use super::report::Report;
use super::wording::{counted, duration, excerpt};
use crate::incident::RECENT;

/// A user counts as slowed for this many ms after its last message has waited. Then that is only a note.
const SLOWED_FOR: u64 = 10_000;

/// The users whose messages for this address have waited, and as notes the clients that may have failed to connect.
pub(super) fn check_address(of: Scene<'_>, address: &str, report: &mut Report) {
    let users = of.management.throttling.users.iter();
    for user in users.filter(|it| it.addresses.iter().any(|to| **to == *address)) {
        slowed(of, user, report);
    }
    check_clients(of, false, report);
}

pub(super) fn check_broker(of: Scene<'_>, report: &mut Report) {
    for user in &of.management.throttling.users {
        slowed(of, user, report);
    }
    check_clients(of, true, report);
}

pub(super) fn check_user(of: Scene<'_>, name: &str, report: &mut Report) {
    if let Some(user) = of
        .management
        .throttling
        .users
        .iter()
        .find(|it| *it.user == *name)
    {
        slowed(of, user, report);
    }
}

fn slowed(of: Scene<'_>, user: &SlowedUser, report: &mut Report) {
    let age = of.wall.age_of(user.until);
    if age >= RECENT {
        return;
    }
    let is_slowed = age < SLOWED_FOR;
    let state = match is_slowed {
        true => "are slowed".to_owned(),
        false => format!("were slowed {} ago", duration(age)),
    };
    let text = format!(
        "The producers of the user {} {state} by {}. So far it has delayed {}, lately for {}.",
        excerpt(&user.user),
        user.rate,
        counted(user.delayed_messages, "message"),
        excerpt(&user.addresses.join(", "))
    );
    let remedy = "Send less, or raise the limit in the resource-limit-setting of the user or the role-limit-setting of its role.";
    report.add_if(is_slowed, Cause::RateLimited, text, remedy);
}

fn check_clients(of: Scene<'_>, is_fault: bool, report: &mut Report) {
    let throttling = &of.management.throttling;
    let last = |it: &Throttled| {
        let age = Some(of.wall.age_of(it.at)).filter(|age| it.count > 0 && *age < RECENT)?;
        Some(format!(
            "the last {} ago from {}",
            duration(age),
            excerpt(&it.client)
        ))
    };
    if let Some(last) = last(&throttling.logins) {
        let count = counted(throttling.logins.count, "login");
        let text = format!("After wrong passwords, the broker has throttled {count}, {last}.");
        let remedy = "Correct the password of that client, or block its address if it is guessing.";
        report.add_if(is_fault, Cause::LoginsThrottled, text, remedy);
    }
    if let Some(last) = last(&throttling.connections) {
        let count = counted(throttling.connections.count, "connection");
        let text = format!("connectionAttemptsPerMinute has refused {count}, {last}.");
        let remedy = "Let that client keep its connection or retry less often, or raise the acceptor's limit.";
        report.add_if(is_fault, Cause::ConnectionsRefused, text, remedy);
    }
}
