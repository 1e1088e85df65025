// SPDX-License-Identifier: Apache-2.0
//! Evaluates jolokia-access.xml. The refusals have Jolokia's texts.

use std::net::IpAddr;

use hind_config::access::{Command, MBeanRule, Restrictions};
use hind_model::management::Fault;
use hind_model::management::reading::Verdict;

use super::{Member, denied};
use crate::mbean::object_name::{ObjectName, glob};

/// The restrictions, with their ObjectNames parsed.
#[derive(Debug)]
pub(crate) struct Policy {
    restrictions: Restrictions,
    allow: Vec<(ObjectName, MBeanRule)>,
    deny: Vec<(ObjectName, MBeanRule)>,
    hidden: Vec<ObjectName>,
}

impl Policy {
    pub(super) fn new(restrictions: Restrictions) -> Result<Self, String> {
        let name = |text: &String| {
            ObjectName::parse(text).map_err(|why| format!("invalid MBean name {text}: {why}"))
        };
        let rules = |rules: &[MBeanRule]| -> Result<Vec<_>, String> {
            rules
                .iter()
                .map(|it| Ok((name(&it.name)?, it.clone())))
                .collect()
        };
        Ok(Self {
            allow: rules(&restrictions.allow)?,
            deny: rules(&restrictions.deny)?,
            hidden: restrictions
                .hidden
                .iter()
                .map(name)
                .collect::<Result<_, _>>()?,
            restrictions,
        })
    }

    pub(super) fn has_mbean_rules(&self) -> bool {
        !self.allow.is_empty() || !self.deny.is_empty()
    }

    pub(super) fn check_host(&self, address: IpAddr) -> Result<(), Fault> {
        match &self.restrictions.hosts {
            Some(hosts) if !hosts.iter().any(|host| host.contains(address)) => {
                Err(denied(format!("No access from client {address} allowed")))
            }
            _ => Ok(()),
        }
    }

    /// Whether an `<allow-origin>` matches the origin; `None` if there is none, which allows every origin.
    pub fn lists_origin(&self, origin: &str) -> Option<bool> {
        let patterns = &self.restrictions.cors.origins;
        (!patterns.is_empty()).then(|| patterns.iter().any(|it| glob(it, origin)))
    }

    /// Checks the `Origin` or `Referer` of a request.
    pub fn check_origin(&self, origin: Option<&str>, is_secure: bool) -> Result<(), Fault> {
        let cors = &self.restrictions.cors;
        let is_allowed = origin.is_some_and(|it| self.lists_origin(it) != Some(false));
        let origin = origin.unwrap_or("null");
        if cors.strict_checking && !is_allowed {
            return Err(denied(format!(
                "Origin {origin} is not allowed to call this agent"
            )));
        }
        if !is_secure && !cors.ignore_scheme && origin.starts_with("https:") {
            return Err(denied(format!(
                "Secure origin {origin} should not be processed over HTTP"
            )));
        }
        Ok(())
    }

    /// Checks the HTTP method of a request.
    pub fn check_method(&self, method: &str) -> Result<(), Fault> {
        match &self.restrictions.methods {
            Some(methods) if !methods.iter().any(|it| it == method) => Err(denied(format!(
                "HTTP method {} is not allowed according to the installed security policy",
                method.to_ascii_lowercase()
            ))),
            _ => Ok(()),
        }
    }

    /// Whether `<commands>` permits a command.
    pub fn allows(&self, command: Command) -> bool {
        let commands = self.restrictions.commands.as_ref();
        commands.is_none_or(|commands| commands.contains(&command))
    }

    /// Whether `list` and `search` leave an MBean out.
    pub fn hides(&self, name: &ObjectName) -> bool {
        self.hidden.iter().any(|pattern| pattern.matches(name))
    }

    /// A member is granted by name if an `<allow>` has exactly its name. It is denied by name if a `<deny>` begins with its name.
    pub(super) fn verdict(&self, name: &ObjectName, member: &Member) -> Verdict {
        let is_granted = self.check_member(name, member).is_ok();
        let rules = if is_granted { &self.allow } else { &self.deny };
        let rules = rules.iter().filter(|(it, _)| it.matches(name));
        let mut entries = rules.flat_map(|(_, rule)| patterns(rule, member.command));
        let is_by_name = entries.any(|it| match is_granted {
            true => *it == member.name,
            false => it.starts_with(&member.name),
        });
        Verdict {
            is_granted,
            is_by_name,
        }
    }

    /// `<deny>` counts if the command is allowed, and `<allow>` if it is not.
    pub(super) fn check_member(&self, name: &ObjectName, member: &Member) -> Result<(), Fault> {
        let is_allowed = if self.allows(member.command) {
            !self
                .deny
                .iter()
                .any(|(it, rule)| it.matches(name) && lists(rule, member))
        } else {
            // An entry for exactly this name replaces those with a pattern.
            let matching = || self.allow.iter().filter(|(it, _)| it.matches(name));
            let has_exact = matching().any(|(it, _)| !it.is_pattern());
            matching().any(|(it, rule)| it.is_pattern() != has_exact && lists(rule, member))
        };
        if is_allowed {
            return Ok(());
        }
        let (own, name) = (&member.name, name.canonical());
        Err(denied(match member.command {
            Command::Read => format!("Reading attribute {own} is forbidden for MBean {name}"),
            Command::Write => format!("Writing attribute {own} forbidden for MBean {name}"),
            _ => format!("Operation {own} forbidden for MBean {name}"),
        }))
    }
}

fn patterns(rule: &MBeanRule, command: Command) -> &[String] {
    match command {
        Command::Read => &rule.read,
        Command::Write => &rule.write,
        _ => &rule.exec,
    }
}

/// An operation's name stands for all its signatures. Jolokia compares the text of the request instead, so that adding a
/// signature gets past a `<deny>`.
fn lists(rule: &MBeanRule, member: &Member) -> bool {
    let patterns = patterns(rule, member.command);
    let counterpart = (member.command == Command::Exec).then(|| member.counterpart());
    let names = member.signatures.iter().chain([&member.name]);
    let mut names = names.map(String::as_str).chain(counterpart);
    names.any(|name| patterns.iter().any(|pattern| glob(pattern, name)))
}
