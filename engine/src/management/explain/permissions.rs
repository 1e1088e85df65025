// SPDX-License-Identifier: Apache-2.0
//! Users who may not send to a queue or consume from it.
//!
//! Only the host can look a user up, so the engine knows the roles of those who are connected or were lately denied.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::finding::Cause;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::user::Identity;
use hind_model::settings::matches::Principal;
use hind_model::time::Instant;

use super::client_wording::{RENEW_LOGIN, WHY_LOGINS_END};
use super::report::Report;
use super::wording::{duration, excerpt};
use super::{EXAMINED_MAX, Scene, Subject};
use crate::age::millis_between;
use crate::clients::Clients;
use crate::clients::denials::Denial;
use crate::clients::session::{Session, rule_on};
use crate::incident::RECENT;
use crate::management::client_events::ClientEvent;
use crate::settings::ClusteredSettings;
use crate::store::Store;

const CAUSE: Cause = Cause::PermissionDenied;
/// The most recent denials that are reported.
const SHOWN: usize = 3;

pub(super) fn check(of: Subject<'_>, user: Option<&str>, report: &mut Report) {
    let queue = of.queue;
    if !of.store.settings().security_enabled {
        return;
    }
    let concerns = |denial: &Denial| {
        let (address, part) = split_fqqn(&denial.name);
        *address == **queue.address_name() && part.is_none_or(|it| *it == **queue.name())
    };
    let denied = recent(
        of.store,
        of.clients,
        concerns,
        user,
        of.now.monotonic,
        report,
    );
    let fqqn = queue.fqqn().into();
    let asker = Asker::named(of.store, of.clients, user);
    for (permission, name, is_unused) in [
        (
            Permission::Send,
            queue.address_name(),
            queue.counters().added == 0,
        ),
        (Permission::Consume, &fqqn, queue.consumers().is_empty()),
    ] {
        let (verb, roles) = (permission.xml(), asker.roles_with(permission, name));
        match (user, asker.may(permission, name)) {
            _ if denied.contains(&permission) => {}
            (Some(user), Some(false)) => {
                let text = format!("The user {} lacks the permission {verb} on {name}.", excerpt(user));
                report.add(CAUSE, text + &asker.rule(name), Asker::advice(permission, name));
            }
            // Without a user, a match with a placeholder may grant it.
            (None, _) if of.store.settings().security.has_personal() => {}
            (_, None) if roles.is_empty() && (is_unused || user.is_some()) => {
                let text = format!("No role has the permission {verb} on {name}.");
                report.add(CAUSE, text + &asker.rule(name), Asker::advice(permission, name));
            }
            (Some(user), None) => report.notes.push(format!(
                "The roles of {} are unknown, because that user is not connected. The permission {verb} is granted to: {roles}.",
                excerpt(user)
            )),
            _ => {}
        }
    }
}

/// For a queue that does not exist: a client may have been denied its creation.
pub(super) fn check_missing(of: Scene<'_>, queue: &str, user: Option<&str>, report: &mut Report) {
    let concerns = |denial: &Denial| {
        let (address, part) = split_fqqn(&denial.name);
        part.unwrap_or(address) == queue
    };
    recent(
        of.store,
        of.clients,
        concerns,
        user,
        of.now.monotonic,
        report,
    );
}

/// The latest denials, on any address. The record of clients has the ended logins.
pub(super) fn check_recent(of: Scene<'_>, report: &mut Report) {
    recent(
        of.store,
        of.clients,
        |it| !it.has_login_ended,
        None,
        of.now.monotonic,
        report,
    );
}

/// Reports the denial behind a client's event if it would happen again. Returns whether that denial is still known.
pub(super) fn check_denied(of: Scene<'_>, event: &ClientEvent, report: &mut Report) -> bool {
    let user = event.client.user.as_deref().unwrap_or_default();
    let concerns =
        |it: &Denial| *it.identity.user == *user && event.detail.ends_with(split_fqqn(&it.name).0);
    let is_known = event.is_recent(of.now) && of.clients.denials().iter().any(concerns);
    if is_known && !report.has(CAUSE) {
        recent(
            of.store,
            of.clients,
            concerns,
            None,
            of.now.monotonic,
            report,
        );
    }
    is_known
}

/// Reports the recent denials that would happen again, and returns their permissions.
fn recent(
    store: &Store,
    clients: &Clients,
    concerns: impl Fn(&Denial) -> bool,
    user: Option<&str>,
    now: Instant,
    report: &mut Report,
) -> Vec<Permission> {
    let age = |at: Option<Instant>| millis_between(at.unwrap_or(now), now);
    let denials = clients.denials().iter().filter(|it| {
        age(it.at) < RECENT
            && concerns(it)
            && user.is_none_or(|user| *user == *it.identity.user)
            && Asker::of_denial(store, it).may(it.permission, &it.name) == Some(false)
    });
    let mut permissions = Vec::new();
    for denial in denials.take(SHOWN) {
        let who = match &*denial.identity.user {
            "" => "An anonymous client".to_owned(),
            user => format!("The user {}", excerpt(user)),
        };
        let (verb, name, ago) = (
            denial.permission.xml(),
            &denial.name,
            duration(age(denial.at)),
        );
        if denial.has_login_ended {
            let has_returned = Asker::named(store, clients, Some(&denial.identity.user))
                .identity
                .is_some();
            let text = format!(
                "{who} could not {verb} on {name} {ago} ago, because its login had ended. {WHY_LOGINS_END}"
            );
            report.add_if(!has_returned, Cause::LoginEnded, text, RENEW_LOGIN);
            continue;
        }
        let text = format!("{who} was denied the permission {verb} on {name} {ago} ago.");
        let asker = Asker::of_denial(store, denial);
        report.add(
            CAUSE,
            text + &asker.rule(name),
            Asker::advice(denial.permission, name),
        );
        permissions.push(denial.permission);
    }
    permissions
}

/// The client whose permissions are explained, as far as it is known.
pub(in crate::management) struct Asker<'a> {
    settings: &'a ClusteredSettings,
    user: &'a str,
    /// `None`: it is neither connected nor has it been denied anything lately.
    identity: Option<&'a Identity>,
    client_id: Option<&'a Arc<str>>,
}

impl<'a> Asker<'a> {
    pub fn named(store: &'a Store, clients: &'a Clients, user: Option<&'a str>) -> Self {
        let sessions = clients
            .iter()
            .take(EXAMINED_MAX)
            .flat_map(|(_, it)| it.sessions.values());
        let connected = sessions
            .take(EXAMINED_MAX)
            .filter(|it| !it.is_withdrawn)
            .map(|it| (&it.identity, &it.client_id));
        let mut known = connected.chain(
            clients
                .denials()
                .iter()
                // The roles from before the end of a login are outdated.
                .take_while(|it| !it.has_login_ended || user != Some(&*it.identity.user))
                .map(|it| (&it.identity, &it.client_id)),
        );
        let found = user.and_then(|user| known.find(|(it, _)| *it.user == *user));
        Self {
            settings: store.settings(),
            user: user.unwrap_or_default(),
            identity: found.map(|it| it.0),
            client_id: found.and_then(|it| it.1.as_ref()),
        }
    }

    fn of_denial(store: &'a Store, denial: &'a Denial) -> Self {
        Self {
            settings: store.settings(),
            user: &denial.identity.user,
            identity: Some(&denial.identity),
            client_id: denial.client_id.as_ref(),
        }
    }

    /// A session with its rights; `None` if its roles are unknown.
    pub fn session(&self) -> Option<Session> {
        Some(Session::new(
            self.identity?.clone(),
            self.client_id.cloned(),
        ))
    }

    /// Whether it has the permission; `None` if its roles are unknown.
    pub fn may(&self, permission: Permission, name: &Arc<str>) -> Option<bool> {
        let mut session = self.session()?;
        Some(session.authorize(self.settings, permission, name).is_ok())
    }

    fn setting<'n>(&'n self, name: &'n str) -> Option<(&'n str, &'n Permissions)> {
        let (user, client_id) = (self.user, self.client_id.map_or("", |it| it));
        rule_on(self.settings, name, Principal { user, client_id })
    }

    /// The roles that would give it a permission, separated by commas.
    pub fn roles_with(&self, permission: Permission, name: &str) -> String {
        let roles = self.setting(name).map(|(_, it)| it.roles(permission));
        let roles = Vec::from_iter(roles.into_iter().flatten().map(String::as_str));
        excerpt(&roles.join(", "))
    }

    /// A further sentence that names the security setting, where that depends on the client.
    pub fn rule(&self, name: &str) -> String {
        match self.setting(name) {
            _ if !self.settings.security.has_personal() => String::new(),
            Some((pattern, _)) => format!(
                " The security-setting with the match {} applies.",
                excerpt(pattern)
            ),
            None => " No security-setting matches for this client.".to_owned(),
        }
    }

    /// Never proposes an existing role: that brings all its other rights, which are often the administrator's.
    fn advice(permission: Permission, name: &str) -> String {
        let (verb, address) = (permission.xml(), split_fqqn(name).0);
        match permission {
            Permission::Manage | Permission::Edit => {
                "Management is for administrators. Let one make this call, or remove it from the client.".to_owned()
            }
            _ => format!(
                "Check the client's user and destination. If both are right, grant {verb} to the client's own role in a \
                 security-setting of broker.xml for {address}. A new match replaces wider ones, so repeat their permissions in it."
            ),
        }
    }
}
