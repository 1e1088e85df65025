// SPDX-License-Identifier: Apache-2.0
//! `<colocated>`: a primary that also hosts the backups of other nodes (manual, chapter High Availability, "Colocated").
//!
//! The file is read twice: with `<primary>` as its policy for the broker itself, and with `<backup>` for the backups that it hosts.

use std::time::Duration;

use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::ha::policy::{Arbiter, HaPolicy, ReplicationRole, SharedStoreRole};
use hind_model::settings::{ScaleDown, ScaleDownTrigger};
use hind_model::topology;

use crate::broker::connectors::Link;
use crate::broker::ha_policy;
use crate::broker::journal::Paths;
use crate::broker::paging::GlobalMaxSize;
use crate::error::{ConfigError, Findings, Level};
use crate::settings::Settings;
use crate::xml::Element;
use crate::xml::reader::Reader;

/// The most backups that one broker hosts, whatever `max-backups` says.
pub const BACKUPS_MAX: u16 = 32;

const PRIMARY: [&str; 2] = ["primary", "master"];
const BACKUP: [&str; 2] = ["backup", "slave"];

/// The settings of `<colocated>`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Colocated {
    /// This broker asks another one to host its backup.
    pub request_backup: bool,
    /// How often a failed request is repeated; `None`: without end.
    pub request_retries: Option<u32>,
    /// The time before each request.
    pub request_retry_interval: Duration,
    /// How many backups this broker hosts; at most [`BACKUPS_MAX`].
    pub max_backups: u16,
    port_offset: u32,
    /// The names of the connectors that keep their port.
    excludes: Vec<String>,
    /// The settings with `<backup>` as their policy.
    backup: Settings,
}

/// A broker's part in colocation.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) enum Colocation {
    #[default]
    None,
    Host(Box<Colocated>),
    /// The backup of the primary at this address.
    Hosted(String),
}

/// What distinguishes one hosted backup from the others.
#[derive(Clone, Debug)]
pub struct Placement {
    /// The backup's name.
    pub name: String,
    /// The address of its primary (`host:port`).
    pub primary: String,
    /// Its ports are the host's plus this many times `backup-port-offset`.
    pub slot: u16,
    /// Its data directories.
    pub paths: Paths,
}

impl Colocated {
    /// The policy of the hosted backups.
    #[must_use]
    pub fn backup_policy(&self) -> &HaPolicy {
        &self.backup.ha_policy
    }

    /// Whether a hosted backup hands its messages to another node instead of serving them.
    #[must_use]
    pub fn scales_down(&self) -> bool {
        let scale_down = self.backup.forwarding.scale_down.as_ref();
        scale_down.is_some_and(|it| it.trigger == ScaleDownTrigger::Activation)
    }
}

impl Settings {
    /// The settings of `<colocated>`, if that is this broker's policy. [`Settings::ha_policy`] is then its `<primary>`.
    #[doc(hidden)]
    #[must_use]
    pub fn colocated(&self) -> Option<&Colocated> {
        match &self.colocation {
            Colocation::Host(colocated) => Some(colocated),
            Colocation::None | Colocation::Hosted(_) => None,
        }
    }

    /// The address of the primary, if these are the settings of a hosted backup.
    #[doc(hidden)]
    #[must_use]
    pub fn hosted_for(&self) -> Option<&str> {
        match &self.colocation {
            Colocation::Hosted(primary) => Some(primary),
            Colocation::None | Colocation::Host(_) => None,
        }
    }

    /// The settings of a backup that this broker hosts, with this broker's reloaded addresses and permissions.
    ///
    /// # Errors
    /// This broker cannot host it; the text gives the reason.
    #[doc(hidden)]
    pub fn hosted_backup(&self, placement: Placement) -> Result<Self, String> {
        let (Some(colocated), Some(own)) = (self.colocated(), self.cluster.connection(None)) else {
            return Err("it has no <colocated> policy with a cluster connection".to_owned());
        };
        let mut backup = colocated.backup.reload(self, false).settings;
        backup.audit = self.audit;
        backup.limits.global_max_size = self.limits.global_max_size;
        backup.name = placement.name;
        backup.paths = placement.paths;
        backup.colocation = Colocation::Hosted(placement.primary);
        if colocated.scales_down() {
            backup.scale_down_to(&own.connector);
        } else {
            let offset = u64::from(colocated.port_offset) * u64::from(placement.slot);
            backup.offset_ports(offset, &colocated.excludes)?;
        }
        Ok(backup)
    }

    /// As in Artemis, such a backup has no acceptors and announces its host's address, so that clients fail over to the host. It
    /// stays out of the cluster, where two nodes would then have one address.
    fn scale_down_to(&mut self, host: &Connector) {
        self.acceptors.clear();
        self.lock_coordinators.clear();
        self.sites.connections.clear();
        self.sites.mqtt_bridges.clear();
        self.cluster.broadcast_groups.clear();
        for connection in &mut self.cluster.connections {
            connection.peers = Peers::NONE;
        }
        if let Some(scale_down) = &mut self.forwarding.scale_down
            && scale_down.peers == Peers::NONE
        {
            scale_down.peers = Peers::Static {
                connectors: vec![host.clone()],
                allow_direct_connections_only: false,
            };
        }
        // It can never serve clients, so it must not keep its primary waiting, nor leave the store to it.
        match &mut self.ha_policy {
            HaPolicy::Replication(pair) => {
                if let ReplicationRole::Backup(standby) = &mut pair.role {
                    standby.allow_failback = true;
                }
            }
            HaPolicy::SharedStore(store) => {
                store.failover_on_shutdown = true;
                if let SharedStoreRole::Backup(standby) = &mut store.role {
                    standby.allow_failback = true;
                }
            }
            HaPolicy::PrimaryOnly => {}
        }
    }

    /// Moves the acceptors, and the connectors by which this broker announces itself. The host becomes a static connector.
    fn offset_ports(&mut self, offset: u64, excludes: &[String]) -> Result<(), String> {
        let moved = |port: u16| {
            u16::try_from(u64::from(port) + offset)
                .map_err(|_| format!("port {port} plus the offset {offset} is above 65535"))
        };
        for acceptor in self.acceptors.iter_mut().filter(|it| it.port != 0) {
            acceptor.port = moved(acceptor.port)?;
        }
        let mut announced = Vec::new();
        for connection in &mut self.cluster.connections {
            if let Peers::Static { connectors, .. } = &mut connection.peers
                && !connectors.contains(&connection.connector)
            {
                connectors.push(connection.connector.clone());
            }
            announced.push(&mut connection.connector);
        }
        let groups = self.cluster.broadcast_groups.iter_mut();
        let broadcast = groups.flat_map(|group| &mut group.connectors);
        announced.extend(broadcast.filter(|it| !excludes.contains(&it.name)));
        for connector in announced {
            let before = topology::address(&connector.host, connector.port);
            connector.port = moved(connector.port)?;
            let link = self.connectors.iter().find(|it| it.address == before);
            let link = link.map(|link| Link {
                address: topology::address(&connector.host, connector.port),
                ..link.clone()
            });
            self.connectors.extend(link);
        }
        Ok(())
    }
}

/// Reads `core` with `read`, which knows no `<colocated>`.
pub(crate) fn read(
    core: &Element,
    findings: &mut Findings,
    mut read: impl FnMut(&Element, &mut Findings) -> Settings,
) -> Settings {
    let kind = core.child("ha-policy").and_then(|it| it.children.first());
    let role = kind.and_then(|it| it.children.first());
    let Some((kind, element)) = kind.zip(role.filter(|it| it.name == "colocated")) else {
        return read(core, findings);
    };
    let mut host = read(&with_role(core, element, PRIMARY, findings), findings);
    let backup_core = with_role(core, element, BACKUP, findings);
    let mut of_backup = Findings::default();
    let backup = read(&backup_core, &mut of_backup);
    add_new(findings, of_backup);
    // The host is the target of a scale-down, so it announces the group.
    host.forwarding.scale_down = backup.forwarding.scale_down.as_ref().map(|it| ScaleDown {
        trigger: ScaleDownTrigger::Never,
        group_name: it.group_name.clone(),
        peers: Peers::NONE,
    });
    let prefix = format!("ha-policy/{}/colocated/", kind.name);
    let mut reader = Reader::new(Some(element), prefix, findings);
    let excludes = element
        .all("excludes")
        .flat_map(|it| it.all("connector-ref"));
    let colocated = Colocated {
        request_backup: reader.bool("request-backup", false),
        request_retries: reader.limit("backup-request-retries", None),
        request_retry_interval: reader
            .millis("backup-request-retry-interval", Duration::from_secs(5)),
        max_backups: u16::try_from(reader.number("max-backups", 1_u32))
            .map_or(BACKUPS_MAX, |it| it.min(BACKUPS_MAX)),
        port_offset: reader.number("backup-port-offset", 100),
        excludes: excludes.map(|it| it.text.clone()).collect(),
        backup,
    };
    check(element, &host, &colocated, findings);
    // All brokers of the process share its memory.
    if let GlobalMaxSize::PercentOfMemory(percent) = &mut host.limits.global_max_size {
        let brokers = u8::try_from(colocated.max_backups + 1).unwrap_or(u8::MAX);
        *percent = (*percent / brokers).max(1);
    }
    host.colocation = Colocation::Host(Box::new(colocated));
    host
}

/// `core` with the role of one of these names in the place of `colocated`. A missing role has its defaults.
fn with_role(
    core: &Element,
    colocated: &Element,
    names: [&str; 2],
    findings: &mut Findings,
) -> Element {
    let mut roles = colocated.clone();
    roles.children.retain(|it| names.contains(&&*it.name));
    let role = ha_policy::choice(&roles, findings).cloned();
    let namespace = colocated.namespace.as_deref();
    let role = role.unwrap_or_else(|| Element::new(names[0], namespace, &colocated.position));
    let mut core = core.clone();
    let policy = core.children.iter_mut().find(|it| it.name == "ha-policy");
    let policy = policy.expect("`colocated` was found in it");
    policy.children[0].children[0] = role;
    core
}

/// Adds what the second reading has found beyond the first.
fn add_new(findings: &mut Findings, second: Findings) {
    for error in second.errors {
        let is_known = |it: &ConfigError| it.problem == error.problem;
        if !findings.errors.iter().any(is_known) {
            findings.error(error);
        }
    }
    for note in second.notes {
        if findings.notes.iter().all(|it| it.text != note.text) {
            findings.notes.push(note);
        }
    }
    let effective = second.effective.into_iter();
    for value in effective.filter(|it| it.name.starts_with("ha-policy/")) {
        if !findings.effective.contains(&value) {
            findings.effective.push(value);
        }
    }
}

fn check(element: &Element, host: &Settings, colocated: &Colocated, findings: &mut Findings) {
    let mut warn = |text: String| findings.note(Level::Warn, &element.position, "colocated", text);
    let connection = host.cluster.connection(None);
    // With replication, either lack is an error already.
    if matches!(host.ha_policy, HaPolicy::SharedStore(_))
        && (connection.is_none() || host.cluster.user.is_none())
    {
        warn(
            "this broker neither gets nor hosts a backup: <colocated> needs a <cluster-connection>, and a <cluster-user> \
             and <cluster-password> of your own"
                .to_owned(),
        );
    }
    let own = connection.map(|it| &it.connector.name);
    if let Some(own) = own.filter(|it| colocated.excludes.contains(it) && !colocated.scales_down())
    {
        warn(format!(
            "<excludes> names {own}, the connector of the cluster connection; a hosted backup needs an address of its own, \
             so the port is offset all the same"
        ));
    }
    if let (HaPolicy::Replication(primary), HaPolicy::Replication(backup)) =
        (&host.ha_policy, colocated.backup_policy())
    {
        let has_lock = |arbiter: &Arbiter| matches!(arbiter, Arbiter::Lock(_));
        let isolation = |arbiter: &Arbiter| match arbiter {
            Arbiter::Members(vote) => Some(vote.isolation_policy),
            Arbiter::Witnesses(_) | Arbiter::Lock(_) => None,
        };
        let (primary, backup) = (&primary.arbiter, &backup.arbiter);
        if isolation(primary) != isolation(backup)
            || (has_lock(primary) || has_lock(backup)) && primary != backup
        {
            let problem = "<primary> and <backup> of <colocated> differ in <manager>, <witness> or <isolation-policy>, so \
                a hosted backup could not pair with its primary";
            let error = ConfigError::new(&element.position, "colocated", problem);
            findings.error(error.expected("the same in both"));
        }
    }
}

#[cfg(test)]
mod tests;
