// SPDX-License-Identifier: Apache-2.0
//! [`Settings`], and the order in which the sections of broker.xml are read.

use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::address::stamps::Stamps;
use hind_model::security::rates::RateSettings;
use hind_model::security::rights::AccessRules;
use hind_model::settings::departure::DeparturePolicy;
use hind_model::settings::{Audit, ClusterSettings, DivertDeployment, Matches, MessageRbac};

use hind_model::ha::cluster::Cluster;
use hind_model::ha::policy::HaPolicy;
use hind_model::site::SiteSettings;

use crate::broker::acceptors::{self, Acceptor};
use crate::broker::addresses::{self, Address};
use crate::broker::bridges::BridgeContext;
use crate::broker::broker_connections::{self, SiteContext, mqtt_bridges};
use crate::broker::colocated::Colocation;
use crate::broker::connection_routers::{self, ConnectionRouter, ConnectionRouterContext};
use crate::broker::connectors::{Connectors, Link};
use crate::broker::core::{self, CriticalAnalyzer, GracefulShutdown, ManagementAddresses, Periods};

use crate::broker::discovery_groups::{self, DiscoveryGroups};
use crate::broker::history::Histories;
use crate::broker::jmx::Jmx;
use crate::broker::journal::{self, JournalSettings, Paths, RememberedIds};
use crate::broker::listings::Listings;
use crate::broker::lock_coordinators::{self, LockCoordinator};
use crate::broker::lock_service::LockContext;
use crate::broker::management::Reported;
use crate::broker::network_check::NetworkCheck;
use crate::broker::paging::{self, Limits};
use crate::broker::plugins::BrokerPlugins;
use crate::broker::safeguards::{self, PasswordRecipients};
use crate::broker::security_settings::{self, SecuritySettings};
use crate::broker::{
    address_settings, cluster_connections, departures, diverts, forwarding, ha_policy, lone_pair,
    metrics, network_check, passive_ports, plugins, rate_limits,
};
use crate::error::{ConfigError, Effective, Findings, Level, Position};
use crate::security::secrets::Codec;
use crate::traces::TraceExport;
use crate::vocabulary::Vocabulary;
use crate::xml::reader::Reader;
use crate::xml::{Element, Source};

/// The typed configuration of a broker.
///
/// *Invariants*: every value is in its range; no number is held as text; `None` is a real value (no limit, never) and
/// does not mean "not written"; names of acceptors and queues are unique.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The position of `<core>`.
    pub position: Position,
    /// The broker's name.
    pub name: String,
    /// False: nothing is written to disk.
    pub persistence_enabled: bool,
    /// Queues of AMQP subscriptions are named as those of Core clients.
    pub core_subscription_names: bool,
    /// The acceptors, in the order of the file.
    pub acceptors: Vec<Acceptor>,
    /// The export of traces; `None` if it is off.
    #[doc(hidden)]
    pub trace_export: Option<TraceExport>,
    /// The connection routers that acceptors can name.
    #[doc(hidden)]
    pub connection_routers: Vec<ConnectionRouter>,
    /// The locks that decide whether some of them are open.
    pub lock_coordinators: Vec<LockCoordinator>,
    /// The cluster connections, credentials and broadcast groups.
    pub cluster: Cluster,
    /// What KUBE_PING and FILE_PING add to the discovery groups.
    #[doc(hidden)]
    pub listings: Listings,
    /// The transport settings of all connectors.
    pub connectors: Vec<Link>,
    /// The HA policy; always a supported one.
    pub ha_policy: HaPolicy,
    /// `replacement-delay`: how long a replicated broker keeps the place of a lost replica for it.
    #[doc(hidden)]
    pub replacement_delay: Duration,
    /// Addresses and queues to deploy at start.
    pub addresses: Vec<Address>,
    /// The diverts.
    pub diverts: Vec<DivertDeployment>,
    /// What is written for each match, in the order of the file.
    pub address_settings: Vec<(String, AddressSettingsOverrides)>,
    /// Permissions and other security settings.
    pub security: SecuritySettings,
    /// How fast users may send, and whether wrong passwords are throttled.
    #[doc(hidden)]
    pub rates: RateSettings,
    /// `login-throttling-strict`: a login beyond a limit is refused, even with the right password.
    #[doc(hidden)]
    pub is_login_throttle_strict: bool,
    /// The switches of Hind's own permission checks.
    #[doc(hidden)]
    pub access: AccessRules,
    /// Which brokers may get the cluster password itself.
    #[doc(hidden)]
    pub password_recipients: PasswordRecipients,
    /// The wildcard syntax of addresses.
    pub wildcards: WildcardSyntax,
    /// Settings and permissions of addresses whose name is a UUID are looked up under this prefix.
    pub uuid_namespace: Option<String>,
    /// A match of settings between these two characters is taken letter by letter.
    pub literal_match_markers: Option<(char, char)>,
    /// The data directories.
    pub paths: Paths,
    /// The journal's settings.
    pub journal: JournalSettings,
    /// The settings for duplicate ids and delivery counts.
    pub ids: RememberedIds,
    /// How the lock of a shared store is checked.
    #[doc(hidden)]
    pub lock_monitor: journal::LockMonitor,
    /// `worker-threads`; `None`: by the number of processors.
    #[doc(hidden)]
    pub worker_threads: Option<usize>,
    /// Limits of memory and disk.
    pub limits: Limits,
    /// Periods and time-outs.
    pub periods: Periods,
    /// `hind.outageErrors`: every acceptor reports a stop or a passive broker to STOMP and MQTT clients by an error.
    #[doc(hidden)]
    pub has_outage_errors: bool,
    /// How the broker stops.
    pub graceful_shutdown: GracefulShutdown,
    /// The critical analyzer's settings.
    pub critical_analyzer: CriticalAnalyzer,
    /// `disk-stall-timeout`: how long a disk operation may take before the disk counts as stalled; `None` for no limit.
    #[doc(hidden)]
    pub disk_stall_timeout: Option<Duration>,
    /// The network check; `None`: none is configured.
    pub network_check: Option<NetworkCheck>,
    /// Addresses of management.
    pub management: ManagementAddresses,
    /// The enabled audit loggers, from `log4j2.properties` and not from `broker.xml`.
    pub audit: Audit,
    /// Per-method authorization for management, if enabled.
    pub message_rbac: Option<MessageRbac>,
    /// How the broker's MBeans are named.
    pub jmx: Jmx,
    /// The engine's cluster settings, without the part that `cluster` holds.
    pub(crate) forwarding: ClusterSettings,
    /// The connections to other sites.
    #[doc(hidden)]
    pub sites: SiteSettings,
    pub(crate) colocation: Colocation,
    pub(crate) plugins: BrokerPlugins,
    /// The part of `address_settings` that Artemis does not have.
    pub(crate) stamps: Vec<(String, Stamps)>,
    pub(crate) histories: Histories,
    pub(crate) preserved_counts: Vec<(String, Option<bool>)>,
    /// `acknowledgement-timeout` by match.
    pub(crate) acknowledgement_timeouts: Vec<(String, Option<Option<std::time::Duration>>)>,
    pub(crate) departures: Vec<(String, DeparturePolicy)>,
    pub(crate) reported: Reported,
    pub(crate) rbac: MessageRbac,
    pub(crate) trial_of: Option<String>,
    effective: Vec<Effective>,
}

impl Settings {
    /// Every value in force with its origin: what is written in the order of the file's concepts, and the defaults
    /// that rule where nothing is written.
    #[must_use]
    pub fn effective(&self) -> &[Effective] {
        &self.effective
    }

    pub(crate) fn with_effective(mut self, effective: Vec<Effective>) -> Self {
        self.effective = effective;
        self
    }
}

/// Takes everything out of `<core>`, which has been checked. `source` reads the files beside broker.xml.
pub(crate) fn read(
    core: &Element,
    vocabulary: &Vocabulary,
    source: &mut Source<'_>,
    findings: &mut Findings,
) -> Settings {
    let variables = source.variables;
    let codec = Codec::read(core, variables, findings);
    let plugins = plugins_of(core, findings);
    let mut reader = Reader::new(Some(core), "", findings);
    let name = reader.text("name", "localhost");
    let persistence_enabled = reader.bool("persistence-enabled", true);
    let core_subscription_names = reader.bool("amqp-use-core-subscription-naming", false);
    let journal = journal::read(core, findings);
    let (wildcards, literal_match_markers) = match_syntax(core, findings);
    let connectors = Connectors::read(core, vocabulary, &codec, findings);
    let (cluster, forwarding, federations, listings) =
        cluster(core, &connectors, &codec, source, findings);
    let context = LockContext {
        codec: &codec,
        variables,
    };
    let ha_policy = ha_policy::read(core, &cluster, &connectors, context, findings);
    let network_check = check_pair(core, &ha_policy, &cluster, persistence_enabled, findings);
    let acceptors = acceptors_of(core, vocabulary, &codec, source, &ha_policy, findings);
    let routers = ConnectionRouterContext {
        connectors: &connectors,
        cluster: &cluster,
        groups: &forwarding.discovery_groups,
        codec: &codec,
    };
    let connection_routers = connection_routers::read(core, &acceptors, routers, findings);
    let mut addresses = addresses::read(core, findings);
    let (rbac, is_for_messages) = core::rbac(core, findings);
    let lock_coordinators = lock_coordinators::read(core, &acceptors, context, findings);
    let periods = core::periods(core, findings);
    let context = SiteContext {
        vocabulary,
        codec: &codec,
        locks: &lock_coordinators,
        connection_ttl: periods.connection_ttl_override,
    };
    let mut sites = sites(core, context, &cluster, findings);
    sites.mqtt_bridges = mqtt_bridges::read(core, context, wildcards, &mut addresses, findings);
    Settings {
        position: core.position.clone(),
        name,
        persistence_enabled,
        core_subscription_names,
        lock_coordinators,
        connection_routers,
        trace_export: TraceExport::read(&core.position, variables, findings),
        acceptors,
        cluster,
        listings,
        reported: Reported::read(core, &connectors, findings),
        connectors: connectors.into_links(),
        ha_policy,
        replacement_delay: ha_policy::replacement_delay(core, findings),
        diverts: diverts::read(core, &addresses, findings),
        addresses,
        address_settings: address_settings::read(core, findings),
        security: security_settings::read(core, findings),
        rates: rate_limits::read(core, findings),
        is_login_throttle_strict: rate_limits::is_throttle_strict(core, findings),
        access: safeguards::access_rules(core, findings),
        password_recipients: PasswordRecipients::read(core, findings),
        wildcards,
        literal_match_markers,
        uuid_namespace: uuid_namespace(core, findings),
        paths: journal::paths(core, findings),
        ids: journal::ids(core, findings),
        worker_threads: core::worker_threads(core, findings),
        lock_monitor: journal::lock_monitor(core, findings),
        limits: paging::read(core, journal.buffer_timeout, findings),
        journal,
        periods,
        has_outage_errors: passive_ports::has_outage_errors(variables, &core.position, findings),
        graceful_shutdown: core::graceful_shutdown(core, findings),
        critical_analyzer: core::critical_analyzer(core, findings),
        disk_stall_timeout: core::disk_stall_timeout(core, findings),
        network_check,
        management: core::management(core, findings),
        audit: Audit::default(),
        jmx: Jmx::read(core, findings),
        forwarding,
        sites: with_federations(sites, federations),
        colocation: Colocation::None,
        plugins,
        stamps: address_settings::stamps(core),
        preserved_counts: address_settings::preserved_counts(core),
        acknowledgement_timeouts: address_settings::acknowledgement_timeouts(core),
        departures: departures::read(core, findings),
        histories: Histories::read(core, findings),
        message_rbac: is_for_messages.then(|| rbac.clone()),
        rbac,
        trial_of: None,
        effective: Vec::new(),
    }
}

/// Notes what the HA policy lacks, and returns its network check.
fn check_pair(
    core: &Element,
    ha_policy: &HaPolicy,
    cluster: &Cluster,
    is_persistent: bool,
    findings: &mut Findings,
) -> Option<NetworkCheck> {
    ha_policy::check_persistence(core, ha_policy, is_persistent, findings);
    let network_check = network_check::read(core, ha_policy, findings);
    lone_pair::note(core, ha_policy, cluster, network_check.as_ref(), findings);
    network_check
}

/// The broker's plugins. That of the metrics is only checked.
fn plugins_of(core: &Element, findings: &mut Findings) -> BrokerPlugins {
    let plugins = plugins::read(core, findings);
    metrics::check(core, findings);
    plugins
}

fn sites(
    core: &Element,
    context: SiteContext<'_>,
    cluster: &Cluster,
    findings: &mut Findings,
) -> SiteSettings {
    let sites = broker_connections::read(core, context, findings);
    crate::broker::relayed_sync::note(core, cluster, &sites, findings);
    sites
}

/// The acceptors, with what they do while the broker is passive.
fn acceptors_of(
    core: &Element,
    vocabulary: &Vocabulary,
    codec: &Codec,
    source: &Source<'_>,
    ha_policy: &HaPolicy,
    findings: &mut Findings,
) -> Vec<Acceptor> {
    let mut acceptors = acceptors::read(core, vocabulary, codec, findings);
    passive_ports::apply_default(&mut acceptors, source.variables, &core.position, findings);
    passive_ports::note(ha_policy, &acceptors, findings);
    acceptors
}

fn with_federations(mut sites: SiteSettings, federations: SiteSettings) -> SiteSettings {
    sites.connections.extend(federations.connections);
    sites.downstream_roles = federations.downstream_roles;
    sites
}

fn uuid_namespace(core: &Element, findings: &mut Findings) -> Option<String> {
    let mut reader = Reader::new(Some(core), "", findings);
    let older = reader.optional_text("temporary-queue-namespace");
    reader.optional_text("uuid-namespace").or(older)
}

/// Artemis starts without a cluster connection or group that it cannot use. A replicated broker must not: it would serve
/// without its peer.
fn cluster(
    core: &Element,
    connectors: &Connectors,
    codec: &Codec,
    source: &mut Source<'_>,
    findings: &mut Findings,
) -> (Cluster, ClusterSettings, SiteSettings, Listings) {
    let earlier = findings.errors.len();
    let groups = DiscoveryGroups::read(core, connectors, source, findings);
    let cluster = cluster_connections::read(core, connectors, &groups, codec, findings);
    if core
        .all("ha-policy")
        .all(|it| it.child("replication").is_none())
    {
        for fault in findings.errors.split_off(earlier) {
            match fault.element.as_str() {
                // In broker.xml, Artemis's schema refuses it.
                "discovery-group-name" if findings.properties.contains(&fault.position) => {
                    findings.tolerate(&fault, "the cluster connection finds no members by it")
                }
                "connector-ref" => findings.tolerate(&fault, "the cluster is formed without it"),
                "group-address" | "group-port" | discovery_groups::ENABLED => {
                    findings.tolerate(&fault, "the group is not used")
                }
                _ => findings.error(fault),
            }
        }
    }
    let context = BridgeContext {
        connectors,
        groups: &groups,
        codec,
        cluster_user: cluster.user.as_ref(),
    };
    let forwarding = forwarding::read(core, context, findings);
    let federations = crate::broker::federations::read(core, context, findings);
    let listings = groups.listings(core, &cluster, connectors, source);
    (cluster, forwarding, federations, listings)
}

/// The wildcards and literal markers, against which the matches are checked.
fn match_syntax(core: &Element, findings: &mut Findings) -> (WildcardSyntax, Option<(char, char)>) {
    let wildcards = addresses::wildcards(core, findings);
    let markers = literal_match_markers(core, findings);
    patterns(core, wildcards, markers, findings);
    (wildcards, markers)
}

fn literal_match_markers(core: &Element, findings: &mut Findings) -> Option<(char, char)> {
    let parse = |text: &str| Some(text.chars().next().zip(text.chars().nth(1)));
    let show = |markers: &Option<(char, char)>| {
        markers.map_or(String::new(), |(open, close)| format!("{open}{close}"))
    };
    Reader::new(Some(core), "", findings).value("literal-match-markers", None, parse, show)
}

/// Reports the matches of address and security settings that the engine could not use.
fn patterns(
    core: &Element,
    wildcards: WildcardSyntax,
    markers: Option<(char, char)>,
    findings: &mut Findings,
) {
    for (all, one) in [
        ("address-settings", "address-setting"),
        ("security-settings", "security-setting"),
    ] {
        for setting in core.all(all).flat_map(|settings| settings.all(one)) {
            let Some(pattern) = setting.attribute("match") else {
                continue;
            };
            let mut matches = Matches::new(wildcards, markers);
            if let Err(reason) = matches.insert(&pattern.value, ()) {
                let error = ConfigError::new(&pattern.position, "match", reason.to_string());
                findings.error(error.expected(format!("nothing after {}", wildcards.any_words)));
            }
            if let Some(text) =
                matches.placeholder_warning(&pattern.value, one == "security-setting")
            {
                findings.note(Level::Warn, &pattern.position, "match", text);
            }
        }
    }
}
