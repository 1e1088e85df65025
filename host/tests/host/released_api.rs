// SPDX-License-Identifier: Apache-2.0
//! Programs written for version 0.1.0 still compile and run.

#![allow(
    deprecated,
    unused_imports,
    reason = "the old paths are what is tested"
)]

use std::sync::Arc;
use std::time::Duration;

use hind_acceptors::assembly;
use hind_acceptors::broker::{Broker, Ending};
use hind_acceptors::cluster;
use hind_acceptors::dialer::Dialer;
use hind_acceptors::host::backlog::Backlog;
use hind_acceptors::host::chores::{Chore, Chores};
use hind_acceptors::host::clock::Clock;
use hind_acceptors::host::login::Authenticator;
use hind_acceptors::host::login_modules::Open;
use hind_acceptors::host::seats::Seats;
use hind_acceptors::host::turn::{Brain, DiskPort, Turn};
use hind_acceptors::options::{BrokerOptions, Input};
use hind_acceptors::peer::Peers;
use hind_config::Settings;
use hind_ha::effect::Effects;
use hind_model::time::{Instant, Now};
use hind_model::topology::{Member, Topology};
use tokio::io::AsyncReadExt;

use crate::embedding::{BROKER_XML, send_and_receive};

fn settings() -> Settings {
    let loaded = hind_config::load("broker.xml", &mut |_| Ok(BROKER_XML.to_owned()), &|_| None);
    loaded.expect("a valid configuration").settings
}

#[test]
fn a_broker_embedded_with_the_old_names_delivers_a_message() {
    let instance = tempfile::tempdir().expect("a directory");
    let settings = settings();
    let authenticator: Arc<dyn Authenticator> = Arc::new(Open);
    let mut options: BrokerOptions =
        assembly::options(&settings, instance.path(), authenticator).expect("valid options");
    options.signals = false;
    options.login.seats = Arc::new(Seats::default());
    let node: Box<dyn Brain> = assembly::node(&settings).expect("a node");

    let broker = Broker::start(options, node).expect("starts");
    let (_, address) = broker.addresses().pop().expect("an open acceptor");
    assert_eq!(send_and_receive(address, "tea").expect("delivers"), "tea");
    broker.stop();
    assert_eq!(broker.wait(), Ending::Stopped);
}

#[tokio::test]
async fn a_turn_built_with_the_old_constructor_reports_the_start_of_its_node() {
    let effects = Arc::new(Chores::default());
    let turn = Turn::new(
        assembly::node(&settings()).expect("a node"),
        Clock::start(),
        DiskPort::Volatile(parking_lot::Mutex::default()),
        Arc::clone(&effects),
        Arc::new(Backlog::new(u64::MAX)),
        Arc::new(Peers::default()),
    );
    turn.submit(Input::Start);
    effects.node_broke();
    assert!(matches!(
        effects.next().await,
        Chore::Notice(_) | Chore::Door(_)
    ));
}

/// A node that is active from its start, and does nothing else.
struct Active;

impl Brain for Active {
    fn handle(&mut self, _: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects) {
        if inputs.filter(|it| matches!(it, Input::Start)).count() > 0 {
            effects.topology = Some(Topology {
                node_id: "own".into(),
                event: 1,
                active: Some("own:1".into()),
                backup: None,
                is_here: true,
                members: Arc::default(),
            });
        }
    }

    fn deadline(&self, _: Now) -> Option<Instant> {
        None
    }

    fn backlog(&self) -> u64 {
        0
    }
}

#[tokio::test]
async fn the_cluster_connection_of_a_turn_without_a_broker_dials_its_members() {
    let member = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port");
    let turn = Arc::new(Turn::new(
        Box::new(Active),
        Clock::start(),
        DiskPort::Volatile(parking_lot::Mutex::default()),
        Arc::new(Chores::default()),
        Arc::new(Backlog::new(u64::MAX)),
        Arc::new(Peers::default()),
    ));
    let period = Duration::from_secs(30);
    let options = cluster::ClusterOptions {
        user: hind_ha::cluster::ClusterUser {
            name: "member".to_owned(),
            password: "secret".to_owned(),
        },
        dial: vec![member.local_addr().expect("bound").to_string()],
        reach: Vec::new(),
        direct_only: true,
        announce: Vec::new(),
        discover: None,
        check_period: period,
        connection_ttl: period,
        retry: (period, period),
    };
    cluster::start(&options, Dialer::default(), &turn);
    turn.submit(Input::Start);

    let dialled = tokio::time::timeout(period, member.accept()).await;
    let (mut link, _) = dialled.expect("in time").expect("a connection");
    let mut handshake = [0; 7];
    link.read_exact(&mut handshake).await.expect("a handshake");
    assert_eq!(&handshake, b"ARTEMIS");
}

/// A struct literal names all fields, and so does a pattern without `..`.
#[test]
fn the_settings_and_the_topology_have_the_fields_of_the_first_release() {
    let hind_engine::settings::Settings {
        addresses,
        diverts,
        address_settings,
        security_enabled: _,
        security,
        populate_validated_user: _,
        reject_empty_validated_user: _,
        max_queues: _,
        wildcard: _,
        uuid_namespace: _,
        id_cache_size: _,
        persist_id_cache: _,
        max_redelivery_records: _,
        expiry_scan_period: _,
        address_queue_scan_period: _,
        transaction_timeout: _,
        sync_transactional: _,
        sync_non_transactional: _,
        sync_large_messages: _,
        max_disk_usage: _,
        min_disk_free: _,
        global_max_bytes: _,
        global_max_messages: _,
        limits: _,
        audit,
        management,
    } = settings().node().engine;
    let reloadable = hind_engine::settings::reload::Reloadable {
        addresses,
        diverts,
        address_settings,
        security,
        audit,
        acceptors: management.acceptors,
    };
    assert_eq!(reloadable, settings().node().engine.into());

    let member = Member {
        node_id: "".into(),
        event: 0,
        active: None,
        backup: None,
        connector: None,
        is_reached: false,
    };
    assert_eq!(member, Member::default());

    let hind_core::Options {
        anycast_prefixes: _,
        multicast_prefixes: _,
        connection_ttl_override: _,
        transaction_timeout: _,
        cluster_user: _,
        reach: _,
        frame_bytes_max: _,
    } = hind_core::Options::default();
}

/// Every public item of version 0.1.0, at its path in that version.
mod paths {
    use hind_acceptors::acceptor::detect::{
        BYTES_MAX as _, Detected as _, detect as _, guess as _,
    };
    use hind_acceptors::acceptor::doors::Acceptors as _;
    use hind_acceptors::acceptor::tls::{refresh as _, watch as _};
    use hind_acceptors::acceptor::websocket::{WebSocket as _, accept as _};
    use hind_acceptors::arbiter::{
        Answer as _, ArbiterOptions as _, Asked as _, CoordinatorOptions as _, Coordinators as _,
        Desk as _, Electors as _, LockOptions as _, Question as _, Register as _, look as _,
    };
    use hind_acceptors::assembly::{
        BadParameter as _, COMPATIBLE_WITH as _, is_alone as _, judge as _, node as _,
        options as _, secured as _, warn_of_scram as _,
    };
    use hind_acceptors::broker::{Broker as _, BrokerHandle as _, Ending as _, StartError as _};
    use hind_acceptors::cluster::{ClusterOptions as _, start as _};
    use hind_acceptors::connection::outbox::Outbox as _;
    use hind_acceptors::connection::permits::{Permits as _, answers as _};
    use hind_acceptors::connection::succession::{Arrival as _, Heir as _, Names as _};
    use hind_acceptors::connection::wire::Wire as _;
    use hind_acceptors::connection::{Connection as _, End as _, Entrance as _, Handshake as _};
    use hind_acceptors::dialer::Dialer as _;
    use hind_acceptors::global_max_size::GlobalMaxSize as _;
    use hind_acceptors::host::House as _;
    use hind_acceptors::host::allocator::{LITTLE as _, be_frugal as _, give_back as _};
    use hind_acceptors::host::analyzer::{Ward as _, start as _};
    use hind_acceptors::host::backlog::Backlog as _;
    use hind_acceptors::host::chores::{Chore as _, Chores as _};
    use hind_acceptors::host::clock::Clock as _;
    use hind_acceptors::host::discovery::{announce as _, listen as _};
    use hind_acceptors::host::disk::Disk as _;
    use hind_acceptors::host::disk::bulk::{Bulk as _, BulkQueue as _, is_bulk as _, start as _};
    use hind_acceptors::host::disk::contract::{Case as _, Subject as _, violations as _};
    use hind_acceptors::host::disk::file_pool::FilePool as _;
    use hind_acceptors::host::disk::folder::Folder as _;
    use hind_acceptors::host::disk::group_commit::{
        DiskQueue as _, Executor as _, Left as _, start as _,
    };
    use hind_acceptors::host::disk::pace::Pace as _;
    use hind_acceptors::host::disk::read_ahead::{ReadAhead as _, read as _};
    use hind_acceptors::host::disk::volatile::VolatileDisk as _;
    use hind_acceptors::host::disk_fill::Fullest as _;
    use hind_acceptors::host::entropy::{node_seed as _, seed as _};
    use hind_acceptors::host::limit_lines::line as _;
    use hind_acceptors::host::lines::{
        Announcer as _, Level as _, Line as _, Logger as _, acceptor_removed as _,
        acceptor_started as _, acceptor_stopped as _, acceptor_waits as _, journal as _,
        listening as _, not_listening as _, protocol as _, starting as _, stopped as _,
    };
    use hind_acceptors::host::lock_file::LockFile as _;
    use hind_acceptors::host::log::pattern::{Pattern as _, Said as _};
    use hind_acceptors::host::log::{
        Appender as _, LevelFilter as _, LogOptions as _, Route as _, change as _, install as _,
    };
    use hind_acceptors::host::login::{
        Applicant as _, Authenticator as _, LoginDesk as _, Rejected as _,
    };
    use hind_acceptors::host::login_modules::{
        Open as _, RealmAuthenticator as _, dual as _, member as _, with_members as _,
    };
    use hind_acceptors::host::mailbox::Mailbox as _;
    use hind_acceptors::host::markers::{Marker as _, PERIOD as _, look as _};
    use hind_acceptors::host::memory::{Memory as _, MemorySource as _};
    use hind_acceptors::host::pair_lines::lines as _;
    use hind_acceptors::host::quota::Quota as _;
    use hind_acceptors::host::reserve::Reserve as _;
    use hind_acceptors::host::seats::Seats as _;
    use hind_acceptors::host::signals::Signals as _;
    use hind_acceptors::host::store_lock::StoreLock as _;
    use hind_acceptors::host::turn::{Brain as _, DiskPort as _, Turn as _};
    use hind_acceptors::host::watchdog::{PERIOD as _, Watchdog as _};
    use hind_acceptors::identity as _;
    use hind_acceptors::network_check::wait_for_network as _;
    use hind_acceptors::options::{
        AcceptorOptions as _, BrokerOptions as _, Dials as _, Directories as _, Domain as _,
        Input as _, JournalOptions as _, LoginOptions as _, Machine as _, News as _, Opening as _,
        PeerOptions as _, Protocol as _, Served as _, Watch as _,
    };
    use hind_acceptors::pairing::{
        arbiter as _, cluster as _, coordinators as _, dialer as _, half as _, has_tls as _,
        own_address as _, peers as _, reach as _, store as _, voted_for as _,
    };
    use hind_acceptors::peer::Peers as _;
    use hind_acceptors::socket::Socket as _;
    use hind_acceptors::witness::{Greeting as _, WitnessOptions as _, run as _};
}
