// SPDX-License-Identifier: Apache-2.0
//! Users who may not send to a queue or consume from it.
//!
//! Only the host can look a user up, so the engine knows the roles of those who are connected or were lately denied.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::security::permissions::Permission;
use hind_model::security::user::Identity;

use super::report::Report;
use super::wording::{duration, excerpt};
use super::{EXAMINED_MAX, Scene, Subject};
use crate::context::Context;
use crate::incident::RECENT;
use crate::session::{Session, permissions_on};
use crate::settings::ClusteredSettings;

const CAUSE: &str = "permission-denied";
/// The most recent denials that are reported.
const SHOWN: usize = 3;

pub(super) fn check(of: Subject<'_>, user: Option<&str>, report: &mut Report) {
    let (cx, queue) = (of.cx, of.queue);
    if !cx.settings.security_enabled {
        return;
    }
    let concerns = |name: &str| {
        let (address, part) = split_fqqn(name);
        *address == **queue.address_name() && part.is_none_or(|it| *it == **queue.name())
    };
    let denied = recent(cx, concerns, user, of.wall, report);
    let fqqn = format!("{}{QUALIFIER}{}", *queue.address_name(), queue.name()).into();
    let identity = user.and_then(|user| identity_of(cx, user));
    for (permission, name, is_unused) in [
        (
            Permission::Send,
            queue.address_name(),
            queue.counters().added == 0,
        ),
        (Permission::Consume, &fqqn, queue.consumers().is_empty()),
    ] {
        let (verb, roles) = (permission.xml(), roles(&cx.settings, permission, name));
        match (user, identity) {
            _ if denied.contains(&permission) => {}
            (Some(user), Some(identity)) if !allows(&cx.settings, identity, permission, name) => {
                let text = format!("The user {} lacks the permission {verb} on {name}.", excerpt(user));
                report.add(CAUSE, text, grant(&cx.settings, permission, name));
            }
            (_, None) if roles.is_empty() && (is_unused || user.is_some()) => {
                let text = format!("No role has the permission {verb} on {name}.");
                report.add(CAUSE, text, grant(&cx.settings, permission, name));
            }
            (Some(user), None) => report.notes.push(format!(
                "The roles of {} are unknown, because that user is not connected. To {verb}, one of these is needed: {roles}.",
                excerpt(user)
            )),
            _ => {}
        }
    }
}

/// For a queue that does not exist: a client may have been denied its creation.
pub(super) fn check_missing(of: Scene<'_>, queue: &str, user: Option<&str>, report: &mut Report) {
    let concerns = |name: &str| {
        let (address, part) = split_fqqn(name);
        part.unwrap_or(address) == queue
    };
    recent(of.cx, concerns, user, of.wall, report);
}

/// The latest denials, on any address.
pub(super) fn check_recent(of: Scene<'_>, report: &mut Report) {
    recent(of.cx, |_| true, None, of.wall, report);
}

/// Reports the recent denials that would happen again, and returns their permissions.
fn recent(
    cx: &Context,
    concerns: impl Fn(&str) -> bool,
    user: Option<&str>,
    wall: u64,
    report: &mut Report,
) -> Vec<Permission> {
    let age = |at: Option<u64>| wall.saturating_sub(at.unwrap_or(wall));
    let denials = cx.denials.iter().filter(|it| {
        age(it.at) < RECENT
            && concerns(&it.name)
            && user.is_none_or(|user| *user == *it.identity.user)
            && !allows(&cx.settings, &it.identity, it.permission, &it.name)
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
        let text = format!("{who} was denied the permission {verb} on {name} {ago} ago.");
        report.add(CAUSE, text, grant(&cx.settings, denial.permission, name));
        permissions.push(denial.permission);
    }
    permissions
}

pub(in crate::management) fn identity_of<'a>(cx: &'a Context, user: &str) -> Option<&'a Identity> {
    let sessions = cx
        .clients
        .values()
        .take(EXAMINED_MAX)
        .flat_map(|it| it.sessions.values());
    let connected = sessions.take(EXAMINED_MAX).map(|it| &it.identity);
    let mut known = connected.chain(cx.denials.iter().map(|it| &it.identity));
    known.find(|it| *it.user == *user)
}

pub(in crate::management) fn allows(
    settings: &ClusteredSettings,
    identity: &Identity,
    permission: Permission,
    name: &Arc<str>,
) -> bool {
    let mut session = Session::new(identity.clone(), None);
    session.authorize(settings, permission, name).is_ok()
}

/// The roles that have a permission, separated by commas.
pub(in crate::management) fn roles(
    settings: &ClusteredSettings,
    permission: Permission,
    name: &str,
) -> String {
    let roles = permissions_on(settings, name).map(|it| it.roles(permission));
    let roles = Vec::from_iter(roles.into_iter().flatten().map(String::as_str));
    excerpt(&roles.join(", "))
}

fn grant(settings: &ClusteredSettings, permission: Permission, name: &str) -> String {
    let setting = format!(
        "grant {} to a role of the user in the security-setting of broker.xml that matches {}",
        permission.xml(),
        split_fqqn(name).0
    );
    match roles(settings, permission, name).as_str() {
        "" => format!("To allow it, {setting}."),
        roles => {
            format!("Give the user one of the roles {roles} with `hind user reset`, or {setting}.")
        }
    }
}
