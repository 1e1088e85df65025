// SPDX-License-Identifier: Apache-2.0
//! Builds the broker's options and its node from the settings: acceptors and their protocols, directories, journal.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hind_arbiters::ArbiterOptions;
use hind_config::broker::acceptors::{Acceptor, Protocol as Word};
use hind_config::{Position, Settings};
use hind_connections::login::{Authenticator, LoginChecker};
use hind_connections::runtime::turn::NodeInterface;
use hind_connections::session_permits::SessionPermits;
use hind_core::BeforeLogin;
use hind_disk::usage::{FreeSpaceLimit, Fullest};
use hind_ha::pair::PairOptions;
use hind_ha::policy::Arbiter;
use hind_ha::{Node, Seed};
use hind_logging::catalogue::security;
use hind_logins::login_modules;
use hind_model::topology;
use hind_system::entropy;

use crate::global_max_size::GlobalMaxSize;
use crate::options::{
    AcceptorOptions, BrokerOptions, Directories, Domain, Input, JournalOptions, LoginOptions,
    Machine, Opening, Protocol, Served,
};
use crate::{pairing, passive_ports, withdrawals};

#[doc(hidden)]
pub use crate::compat::assembly::*;

/// The version of Artemis that Hind replaces, reported wherever the broker names its own version.
pub const COMPATIBLE_WITH: &str = "2.44.0";

/// The version that the log and AMQP peers are given.
pub(crate) fn version() -> String {
    let own = env!("CARGO_PKG_VERSION");
    format!("{own} (compatible with Apache ActiveMQ Artemis {COMPATIBLE_WITH})")
}

/// An acceptor parameter whose value its protocol does not understand.
#[derive(Debug)]
pub struct BadParameter {
    /// The position of the acceptor or connector in the configuration.
    pub position: Position,
    /// The parameter and the expected value.
    pub what: String,
}

impl fmt::Display for BadParameter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.position, self.what)
    }
}

impl std::error::Error for BadParameter {}

/// The broker's options for these settings. Relative directories are resolved against `instance`.
///
/// # Errors
/// Every parameter that a protocol does not understand.
pub fn options(
    settings: &Settings,
    instance: &Path,
    authenticator: Arc<dyn Authenticator>,
) -> Result<BrokerOptions, Vec<BadParameter>> {
    // Without security every client is accepted, so the cluster user's password is not checked either.
    let member = settings.cluster.user.as_ref();
    let member = member.filter(|_| settings.security.enabled);
    let authenticator = login_modules::with_cluster_user(member, authenticator);
    let mut options = BrokerOptions::new(&settings.name, authenticator);
    let mut errors = Vec::new();
    for acceptor in settings
        .acceptors
        .iter()
        .filter(|acceptor| acceptor.auto_start)
    {
        match acceptor_options(settings, acceptor) {
            Ok(acceptor) => options.acceptors.push(acceptor),
            Err(error) => errors.push(error),
        }
    }
    if !errors.is_empty() {
        return Err(errors);
    }
    options.version = version();
    options.modules = [
        ("hind-amqp", "AMQP"),
        ("hind-core", "CORE"),
        ("hind-mqtt", "MQTT"),
        ("hind-openwire", "OPENWIRE"),
        ("hind-stomp", "STOMP"),
    ]
    .map(|(module, key)| (module.to_owned(), key.to_owned()))
    .to_vec();
    options.directories = directories(settings, instance);
    options.journal = settings.persistence_enabled.then(|| journal(settings));
    let memory = GlobalMaxSize::of(settings);
    options.start_lines = memory.lines();
    options
        .start_lines
        .extend(passive_ports::warnings(settings));
    options.backlog_limit = memory.backlog_limit();
    options.frugal = memory.is_low();
    if let Some(journal) = &mut options.journal {
        journal.read_ahead = !options.frugal;
    }
    options.refresh_period = settings.periods.configuration_file_refresh;
    options.disk_scan_period = settings.limits.disk_scan_period;
    options.free_space_limit = settings.limits.max_disk_usage.map(FreeSpaceLimit::MaxUsage);
    if let Some(bytes) = settings.limits.min_disk_free {
        options.free_space_limit = Some(FreeSpaceLimit::MinFree(bytes));
        options.fullest_disk = Fullest::LeastFree;
    }
    let graceful = &settings.graceful_shutdown;
    options.patience = graceful.enabled.then_some(graceful.timeout);
    options.signals = true;
    options.workers = settings.worker_threads.unwrap_or(options.workers);
    options.peers = pairing::peers(settings);
    options.cluster = pairing::cluster(settings);
    options.arbiter = pairing::arbiter(settings, instance);
    options.voted_for = pairing::voted_for(settings);
    options.coordinators = pairing::coordinators(settings, instance);
    options.store = pairing::store(settings);
    options.backup = settings.ha_policy.is_backup();
    options.network_check.clone_from(&settings.network_check);
    let analyzer = &settings.critical_analyzer;
    let is_enabled = analyzer.enabled && !analyzer.timeout.is_zero();
    options.critical_analyzer = is_enabled.then(|| analyzer.clone());
    options.lock_patience = Duration::from_secs(10);
    options.login.cache_size =
        usize::try_from(settings.security.authentication_cache_size).unwrap_or(usize::MAX);
    options.login.cache_for = settings.security.invalidation_interval;
    let limits = settings.security.limits.iter();
    let limits = limits.filter_map(|(user, of)| Some((user.as_str().into(), of.max_sessions?)));
    options.login.seats = Arc::new(SessionPermits::new(limits));
    Ok(options)
}

/// As [`options`], and opens the key stores and trust stores of acceptors and connectors. Relative names are looked up in the
/// working directory, then in `folder`, which holds broker.xml.
///
/// # Errors
/// Every parameter that a protocol does not understand, or every file or parameter of TLS that cannot be used.
pub fn secured(
    settings: &Settings,
    instance: &Path,
    authenticator: Arc<dyn Authenticator>,
    folder: &Path,
) -> Result<BrokerOptions, Vec<BadParameter>> {
    let mut options = options(settings, instance, authenticator)?;
    secure(&mut options, settings, folder)?;
    Ok(options)
}

/// Whether the broker is not part of a pair. Only then may an acceptor close briefly: a peer takes a closed port for a dead
/// process.
pub fn is_alone(settings: &Settings) -> bool {
    pairing::peers(settings).is_none() && pairing::store(settings).is_none()
}

/// The node for these settings, not started.
///
/// # Errors
/// The system gives no randomness.
pub fn node(settings: &Settings) -> io::Result<Box<dyn NodeInterface>> {
    let seed = Seed(entropy::node_seed()?);
    let mut node = settings.node();
    node.pair = pairing::pair_settings(settings);
    node.store = pairing::store(settings);
    node.address = pairing::own_address(settings);
    node.engine.global_max_bytes = GlobalMaxSize::of(settings).bytes;
    node.engine.management.version = COMPATIBLE_WITH.into();
    crate::time_zone::of_machine().set_in(&mut node.engine.management);
    let node = hind_ha::ClusteredSettings {
        base: node,
        cluster: settings.cluster_settings(),
    };
    let options = pair_options(settings);
    let node = Node::clustered(node, seed).with_pair_options(options);
    Ok(Box::new(node.with_sites(settings.sites())))
}

/// The further settings of a replicated broker. They depend on whether its own address is available at this moment.
fn pair_options(settings: &Settings) -> PairOptions {
    let Some((replication, _)) = pairing::replicated(settings) else {
        return PairOptions::default();
    };
    PairOptions {
        closes_port: passive_ports::closes_own_port(settings),
        replacement_delay: settings.replacement_delay,
        min_in_sync: replication.min_in_sync,
        stall_timeout: settings.disk_stall_timeout,
        has_pair_record: !matches!(replication.arbiter, Arbiter::Members(_)),
        refuses_clones: true,
        awaits_own_lease: !matches!(replication.arbiter, Arbiter::Lock(_)),
        withdrawals: pairing::pair_settings(settings)
            .map_or(0, |it| withdrawals::count(&it.address)),
    }
}

/// The node's input for changed settings.
#[doc(hidden)]
pub fn configuration_input(settings: &Settings) -> Input {
    let anew = hind_model::settings::Clustered {
        base: settings.node().engine.into(),
        cluster: settings.cluster_settings(),
    };
    Input::SiteConfiguration(Box::new(anew), settings.sites())
}

/// The options of the protocol machines of outgoing connections.
#[doc(hidden)]
pub fn outgoing(options: &BrokerOptions) -> hind_core::outgoing::Options {
    let reach = options
        .cluster
        .as_ref()
        .map(|it| it.reach.as_slice().into());
    hind_core::outgoing::Options {
        reach: reach.unwrap_or_default(),
        embedding: Some(hind_amqp::embedding()),
        ..Default::default()
    }
}

/// Makes `authenticator` check the logins on all acceptors that name this security domain.
pub fn set_domain_authenticator(
    options: &mut BrokerOptions,
    settings: &Settings,
    domain: &str,
    authenticator: Arc<dyn Authenticator>,
) {
    let member = settings.cluster.user.as_ref();
    let checker = Arc::new(LoginChecker::new(LoginOptions {
        authenticator: login_modules::with_cluster_user(member, authenticator),
        ..options.login.clone()
    }));
    let named = options
        .acceptors
        .iter_mut()
        .flat_map(AcceptorOptions::domains);
    for named in named.filter(|it| it.name == domain) {
        named.desk = Some(Arc::clone(&checker));
    }
}

/// Adds a start-up warning for each acceptor that lists SCRAM but cannot offer it. Call it after the realms are set.
pub fn warn_of_scram(options: &mut BrokerOptions, settings: &Settings) {
    for acceptor in settings.acceptors.iter().filter(|it| it.offers_scram()) {
        let Some(target) = options.acceptors.iter().find(|it| it.name == acceptor.name) else {
            continue;
        };
        let mut domains = target.scram.iter().chain(&target.login);
        let is_known = match domains.find_map(|it| it.desk.as_ref()) {
            Some(checker) => !checker.methods().is_empty(),
            None => !options.login.authenticator.methods().is_empty(),
        };
        if !is_known {
            options.start_lines.push(security::SCRAM_UNAVAILABLE.line(format!(
                "{}: acceptor {} does not offer SCRAM: its realm has no SCRAMPropertiesLoginModule. Add one to \
                 login.config, or name another realm with saslLoginConfigScope.",
                acceptor.position, acceptor.name
            )));
        }
    }
}

fn secure(
    options: &mut BrokerOptions,
    settings: &Settings,
    folder: &Path,
) -> Result<(), Vec<BadParameter>> {
    let mut errors = Vec::new();
    for acceptor in &settings.acceptors {
        let mut targets = options.acceptors.iter_mut();
        let (Some(tls), Some(target)) = (
            acceptor.tls.clone(),
            targets.find(|target| target.name == acceptor.name),
        ) else {
            continue;
        };
        match hind_tls::Server::open(tls, folder) {
            Ok((tls, warnings)) => {
                target.tls = Some(Arc::new(tls));
                target.closed_reason = None;
                let warnings = warnings
                    .iter()
                    .map(|it| security::CERTIFICATE_NOT_VALID.line(it));
                options.start_lines.extend(warnings);
            }
            Err(error) => errors.push(bad_parameter(acceptor, &error)),
        }
    }
    let arbiter = options.arbiter.as_mut().and_then(ArbiterOptions::lock);
    let coordinators = options.coordinators.iter_mut().map(|it| &mut it.lock);
    for lock in coordinators.chain(arbiter) {
        if let Err(what) = lock.secure(folder) {
            let position = settings.position.clone();
            errors.push(BadParameter { position, what });
        }
    }
    match pairing::dialer(settings, folder) {
        Ok(dialer) => options.dialer = dialer,
        Err(error) => errors.push(error),
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(errors)
    }
}

#[doc(hidden)]
pub fn directories(settings: &Settings, instance: &Path) -> Directories {
    let folder = |path: &str| -> PathBuf { instance.join(path) };
    Directories {
        journal: folder(&settings.paths.journal),
        lock: settings.paths.lock.as_deref().map(folder),
        bindings: folder(&settings.paths.bindings),
        large_messages: folder(&settings.paths.large_messages),
        paging: folder(&settings.paths.paging),
        create_journal: settings.paths.create_journal,
        create_bindings: settings.paths.create_bindings,
    }
}

#[doc(hidden)]
pub fn journal(settings: &Settings) -> JournalOptions {
    JournalOptions {
        segment_size: settings.journal.file_size,
        pool_files: settings.journal.pool_files.map(|files| files as usize),
        min_files: settings.journal.min_files as usize,
        datasync: settings.journal.datasync,
        read_ahead: true,
        buffer_timeout: settings.journal.buffer_timeout,
    }
}

fn acceptor_options(
    settings: &Settings,
    acceptor: &Acceptor,
) -> Result<AcceptorOptions, BadParameter> {
    let protocols = acceptor
        .protocols
        .iter()
        .map(|word| served(settings, acceptor, *word));
    let protocols = protocols.collect::<Result<Vec<_>, _>>()?;
    let host = acceptor.hosts.first().map_or("localhost", String::as_str);
    let mut options = AcceptorOptions::new(&acceptor.name, host, acceptor.port, protocols);
    options.hosts.clone_from(&acceptor.hosts);
    options.handshake_timeout = acceptor.handshake_timeout;
    options.connections_allowed = acceptor
        .connections_allowed
        .map(|allowed| usize::try_from(allowed).unwrap_or(usize::MAX));
    options.login = acceptor.security_domain().map(Domain::named);
    options.scram = acceptor.scram_domain().map(Domain::named);
    options.proxy_protocol = acceptor.proxy_protocol;
    options.web_socket_compression = acceptor.web_socket_compression;
    options.tcp_no_delay = acceptor.tcp_no_delay;
    options.lock = acceptor
        .lock_coordinator
        .as_ref()
        .map(|(name, _)| name.as_str().into());
    options.send_buffer = acceptor.tcp_send_buffer_size.map(|bytes| bytes as usize);
    options.receive_buffer = acceptor.tcp_receive_buffer_size.map(|bytes| bytes as usize);
    options.backlog = acceptor.backlog.unwrap_or(options.backlog);
    if acceptor.tls.is_some() {
        // A caller that does not open the stores must not serve in plaintext.
        options.closed_reason = Some("its key stores have not been opened".to_owned());
    }
    for parameter in &acceptor.parameters {
        options
            .params
            .insert(parameter.name.clone(), parameter.value.clone());
        match parameter.name.as_str() {
            "webSocketMaxFramePayloadLength" | "stompMaxFramePayloadLength" => {
                options.web_socket_frame_max = parameter
                    .value
                    .parse()
                    .unwrap_or(options.web_socket_frame_max);
            }
            "webSocketEncoderType" => {
                options.web_socket_text = parameter.value.eq_ignore_ascii_case("text")
            }
            _ => {}
        }
    }
    options.set_while_passive(passive_ports::while_passive(settings, acceptor));
    if acceptor.protocols.contains(&Word::Amqp)
        && let Ok(amqp) = hind_amqp::Options::parse(parameters(acceptor))
    {
        // Clients put each AMQP frame into one WebSocket frame.
        let frame = amqp.frame_size_max as usize;
        options.web_socket_frame_max = options.web_socket_frame_max.max(frame);
    }
    Ok(options)
}

fn served(settings: &Settings, acceptor: &Acceptor, word: Word) -> Result<Served, BadParameter> {
    let (protocol, machine) = match word {
        Word::Stomp => (Protocol::Stomp, stomp(settings, acceptor)?),
        Word::Core => (Protocol::Core, core(settings, acceptor)?),
        Word::Amqp => (Protocol::Amqp, amqp(settings, acceptor)?),
        Word::Hornetq => (Protocol::HornetQ, core(settings, acceptor)?),
        Word::Mqtt => (Protocol::Mqtt, mqtt(settings, acceptor)?),
        Word::Openwire => (Protocol::OpenWire, openwire(settings, acceptor)?),
    };
    Ok(Served {
        protocol,
        machine: Some(machine),
    })
}

fn parameters(acceptor: &Acceptor) -> impl Iterator<Item = (&str, &str)> {
    let parameters = acceptor.parameters.iter();
    parameters.map(|parameter| (parameter.name.as_str(), parameter.value.as_str()))
}

fn bad_parameter(acceptor: &Acceptor, error: &dyn fmt::Display) -> BadParameter {
    BadParameter {
        position: acceptor.position.clone(),
        what: format!("acceptor {}: {error}", acceptor.name),
    }
}

fn core(settings: &Settings, acceptor: &Acceptor) -> Result<Machine, BadParameter> {
    let mut options = hind_core::Options::parse(parameters(acceptor))
        .map_err(|error| bad_parameter(acceptor, &error))?;
    options.cluster_user = settings
        .cluster
        .user
        .as_ref()
        .map(login_modules::cluster_credentials);
    options.reach = pairing::reach(settings).into();
    options.connection_ttl_override = settings.periods.connection_ttl_override;
    options.transaction_timeout = settings.periods.transaction_timeout;
    let before_login = match settings.security.enabled {
        true => BeforeLogin::secured(parameters(acceptor), &mut options.frame_bytes_max)
            .map_err(|error| bad_parameter(acceptor, &error))?,
        false => BeforeLogin::default(),
    };
    let (options, embedding) = (Arc::new(options), hind_amqp::embedding());
    Ok(Arc::new(move |opening: &Opening| {
        let node_id = Arc::clone(&opening.node_id);
        let connection = hind_core::Connection::new(Arc::clone(&options), node_id, opening.now);
        let connection = connection.with_before_login(before_login);
        Box::new(connection.with_embedding(Arc::clone(&embedding)))
    }))
}

fn amqp(settings: &Settings, acceptor: &Acceptor) -> Result<Machine, BadParameter> {
    let mut options = hind_amqp::Options::parse(parameters(acceptor))
        .map_err(|error| bad_parameter(acceptor, &error))?;
    if parameters(acceptor).all(|(name, _)| name != "amqpIdleTimeout")
        && let Some(ttl) = settings.periods.connection_ttl_override
    {
        options.idle_time_out = Some(ttl);
    }
    options.peer_has_tls = pairing::has_tls(settings);
    options.core_subscription_names = settings.core_subscription_names;
    options.product = ("hind".to_owned(), version());
    let shared = Arc::new(options);
    Ok(Arc::new(move |opening: &Opening| {
        let mut options = Arc::clone(&shared);
        if !opening.methods.is_empty() {
            Arc::make_mut(&mut options).methods = opening.methods.to_vec();
        }
        let node_id = Arc::clone(&opening.node_id);
        let connection = hind_amqp::Connection::new(options, node_id, opening.seed);
        Box::new(connection.with_tunnelling(hind_core::tunnelling()))
    }))
}

fn mqtt(settings: &Settings, acceptor: &Acceptor) -> Result<Machine, BadParameter> {
    let mut options = hind_mqtt::Options::parse(parameters(acceptor))
        .map_err(|error| bad_parameter(acceptor, &error))?;
    options.addresses = settings.wildcards;
    let sends_hints = passive_ports::sends_hints(settings, acceptor);
    let shared = Arc::new(options);
    Ok(Arc::new(move |opening: &Opening| {
        let mut options = Arc::clone(&shared);
        if !opening.methods.is_empty() {
            Arc::make_mut(&mut options).methods = opening.methods.to_vec();
        }
        let connection = hind_mqtt::Connection::new(options, opening.id, opening.seed);
        Box::new(connection.with_hints(sends_hints))
    }))
}

fn openwire(settings: &Settings, acceptor: &Acceptor) -> Result<Machine, BadParameter> {
    let mut options = hind_openwire::Options::parse(parameters(acceptor))
        .map_err(|error| bad_parameter(acceptor, &error))?;
    let has_tls = acceptor.tls.is_some();
    let scheme = if has_tls { "ssl" } else { "tcp" };
    let host = acceptor.hosts.first().map_or("localhost", String::as_str);
    // The announced addresses are those of the connectors. They must not lead a TLS client to a port without TLS.
    options.peer_scheme = (pairing::has_tls(settings) == has_tls).then_some(scheme);
    options.broker_url = format!("{scheme}://{}", topology::address(host, acceptor.port)).into();
    options
        .broker_name
        .get_or_insert_with(|| settings.name.as_str().into());
    options.management_address = settings.management.requests.as_str().into();
    options.wildcards = settings.wildcards;
    let options = Arc::new(options);
    // Completed once the node id is known: a backup gets it from its peer.
    let complete = OnceLock::new();
    Ok(Arc::new(move |opening: &Opening| {
        let options = match opening.node_id.is_empty() {
            true => &options,
            false => complete.get_or_init(|| {
                Arc::new(hind_openwire::Options {
                    broker_id: Arc::clone(&opening.node_id),
                    ..(*options).clone()
                })
            }),
        };
        Box::new(hind_openwire::Connection::new(Arc::clone(options)))
    }))
}

fn stomp(settings: &Settings, acceptor: &Acceptor) -> Result<Machine, BadParameter> {
    let mut options = hind_stomp::Options::parse(parameters(acceptor))
        .map_err(|error| bad_parameter(acceptor, &error))?;
    if parameters(acceptor).all(|(name, _)| name != "connectionTtl")
        && let Some(ttl) = settings.periods.connection_ttl_override
    {
        options.connection_ttl = Some(ttl);
    }
    options.management_address = settings.management.requests.as_str().into();
    options.server = format!(
        "Hind/{} (ActiveMQ-Artemis/{COMPATIBLE_WITH} compatible)",
        env!("CARGO_PKG_VERSION")
    );
    let options = Arc::new(options);
    let sends_hints = passive_ports::sends_hints(settings, acceptor);
    let [initial, later] = ["stompInitialMaxFrameSize", "stompMaxFrameSize"].map(|key| {
        let given = parameters(acceptor).find(|(name, _)| *name == key);
        let size = given.and_then(|(_, value)| value.parse::<usize>().ok());
        size.filter(|it| *it > 0).unwrap_or(usize::MAX)
    });
    Ok(Arc::new(move |opening: &Opening| {
        let connection = hind_stomp::Connection::new(Arc::clone(&options), opening.id);
        Box::new(
            connection
                .with_hints(sends_hints)
                .with_frame_sizes(initial, later),
        )
    }))
}
