// SPDX-License-Identifier: Apache-2.0
//! The tasks of a pool: they find its brokers, check each over a connection of its own, and tell the router.

use std::future::pending;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use bytes::BytesMut;
use hind_config::broker::connection_routers::{Members, Policy, Pool};
use hind_connections::connection::SharedContext;
use hind_connections::connector::cluster_login::Dialled;
use hind_connections::outgoing::searches::{self, Addresses};
use hind_connections::socket::Socket;
use hind_core::outgoing::readiness::{ProbeOptions, ReadinessProbe, TIMEOUT};
use hind_ha::members::Search;
use hind_logging::catalogue::connection_routers::TARGET_NOT_READY;
use hind_logging::line::Line;
use hind_model::ha::connector::Connector;
use hind_model::management::{Answer, Caller, Query, Resource};
use hind_model::protocol::Outbound;
use hind_model::security::user::Identity;
use hind_model::topology;
use hind_model::uuid::Uuid;
use hind_system::entropy;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, sleep_until, timeout};

use crate::router::ConnectionRouterState;

/// Artemis's checks use the default, whatever this broker's own management address is.
const MANAGEMENT_ADDRESS: &str = "activemq.management";

/// What the tasks of one pool share.
#[derive(Debug)]
pub(crate) struct PoolMonitor {
    pub name: Arc<str>,
    pub pool: Pool,
    pub policy: Option<Policy>,
    pub router: Arc<Mutex<ConnectionRouterState>>,
    pub context: Arc<SharedContext>,
}

impl PoolMonitor {
    /// Never ends. Dropping it ends the checks.
    pub async fn run(self: Arc<Self>) {
        let (addresses, found) = watch::channel(Vec::new());
        tokio::join!(
            self.find(addresses),
            self.check_all(found),
            self.count_local_connections()
        );
    }

    fn counts_connections(&self) -> bool {
        matches!(self.policy, Some(Policy::LeastConnections(_)))
    }

    async fn find(&self, addresses: Addresses) {
        let search = match &self.pool.members {
            Members::Static(_) => return pending().await,
            Members::Cluster => return self.follow_cluster(addresses).await,
            Members::Discovered(group) => Search::Udp(group.clone()),
            Members::Resolved(group) => Search::Dns {
                group: group.clone(),
                finds_peer: false,
            },
        };
        searches::follow(search, &self.context, addresses).await;
    }

    async fn follow_cluster(&self, addresses: Addresses) {
        let mut changes = self.context.turn.watch_topology();
        loop {
            let topology = changes.borrow_and_update().clone();
            let members = topology.iter().flat_map(|it| it.members.iter());
            addresses.send_replace(members.filter_map(|it| it.active.clone()).collect());
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    fn connectors(&self, found: &[Arc<str>]) -> Vec<Connector> {
        if let Members::Static(connectors) = &self.pool.members {
            return connectors.clone();
        }
        let connector = |address: &Arc<str>| {
            let (host, port) = topology::host_and_port(address)?;
            let mut configured = self.pool.connectors.iter();
            let configured = configured.find(|it| it.host == host && it.port == port);
            Some(configured.cloned().unwrap_or_else(|| Connector {
                name: address.to_string(),
                host: host.to_owned(),
                port,
                parameters: self.pool.parameters.clone(),
            }))
        };
        found.iter().filter_map(connector).collect()
    }

    /// Keeps one task for each broker.
    async fn check_all(self: &Arc<Self>, mut found: watch::Receiver<Vec<Arc<str>>>) {
        // Dropping a sender ends its task.
        let mut running: Vec<(Connector, oneshot::Sender<()>)> = Vec::new();
        loop {
            let connectors = self.connectors(&found.borrow_and_update());
            running.retain(|(it, _)| connectors.contains(it));
            self.router.lock().set_members(&connectors);
            for connector in connectors {
                if running.iter().all(|(it, _)| *it != connector) {
                    let (end, ended) = oneshot::channel();
                    tokio::spawn(Arc::clone(self).check(connector.clone(), ended));
                    running.push((connector, end));
                }
            }
            if found.changed().await.is_err() {
                return;
            }
        }
    }

    /// Checks one broker until `ended` completes, and connects again one period after each failure.
    async fn check(self: Arc<Self>, connector: Connector, mut ended: oneshot::Receiver<()>) {
        let mut check = Check {
            monitor: &self,
            address: topology::address(&connector.host, connector.port),
            connector,
            logged: None,
            session: None,
        };
        tokio::select! {
            biased;
            _ = &mut ended => {}
            () = check.repeat() => {}
        }
        check.close().await;
    }

    async fn count_local_connections(&self) {
        while self.counts_connections() {
            let caller = Caller {
                identity: Identity::default(),
                remote: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
                needs_permission: false,
            };
            let query = Query::Read(Resource::broker(), ["ConnectionCount".to_owned()].into());
            if let Ok(Answer::Rows { rows, .. }) = self.context.turn.query(caller, query).await
                && let Some(count) = rows.first().and_then(|row| row.values.first()?.as_number())
            {
                self.router.lock().local_connections = count.unsigned_abs();
            }
            sleep(self.pool.check_period).await;
        }
    }
}

/// The periodic check of one broker.
struct Check<'a> {
    monitor: &'a PoolMonitor,
    connector: Connector,
    address: String,
    /// The state that was logged last: ready, or why not.
    logged: Option<Result<(), String>>,
    session: Option<(Socket, ReadinessProbe)>,
}

impl Check<'_> {
    async fn repeat(&mut self) {
        loop {
            let Err(reason) = self.connect_and_probe().await;
            self.monitor.router.lock().checked(&self.connector, None);
            self.log(Err(reason));
            self.close().await;
            sleep(self.monitor.pool.check_period).await;
        }
    }

    /// Returns why the broker is not ready, or no longer.
    async fn connect_and_probe(&mut self) -> Result<std::convert::Infallible, String> {
        let PoolMonitor {
            pool,
            context,
            router,
            ..
        } = self.monitor;
        let (dialled, clock) = (self.connect().await?, context.clock);
        let options = ProbeOptions {
            credentials: dialled.credentials(pool.credentials.clone()),
            management_address: MANAGEMENT_ADDRESS.into(),
            period: pool.check_period,
            counts_connections: self.monitor.counts_connections(),
        };
        let unique = Uuid(entropy::bytes().map_err(|it| it.to_string())?).to_string();
        let (mut input, mut out) = (BytesMut::new(), Outbound::default());
        let probe = ReadinessProbe::new(options, unique, clock.now(), &mut out);
        self.session = Some((dialled.socket, probe));
        loop {
            let (socket, probe) = self.session.as_mut().expect("it has just been set");
            write(socket, &mut out).await?;
            input.reserve(4096);
            let readiness = tokio::select! {
                // After a stall of this broker, a reply that has arrived counts.
                biased;
                read = socket.read_buf(&mut input) => match read.map_err(|it| it.to_string())? {
                    0 => return Err("it has closed the connection".to_owned()),
                    _ => probe.receive(clock.now(), &mut input, &mut out)?,
                },
                () = sleep_until(clock.at(probe.deadline())) => None,
            };
            probe.expire(clock.now(), &mut out)?;
            if readiness.is_some() {
                router.lock().checked(&self.connector, readiness);
                self.log(Ok(()));
            }
        }
    }

    async fn connect(&self) -> Result<Dialled, String> {
        let dialer = self.monitor.context.peers.dialer();
        let (address, parameters) = (&self.address, &self.connector.parameters);
        let connect = move || async move {
            match self.monitor.pool.members {
                Members::Static(_) => dialer.connect_with(address, parameters).await,
                _ => dialer.connect_member(address, parameters).await,
            }
        };
        let connecting = dialer.connect_core(address, &self.monitor.pool.credentials, connect);
        match timeout(TIMEOUT, connecting).await {
            Ok(connected) => connected.map_err(|error| error.to_string()),
            Err(_) => Err(format!("no connection within {TIMEOUT:?}")),
        }
    }

    async fn close(&mut self) {
        if let Some((mut socket, probe)) = self.session.take() {
            let mut out = Outbound::default();
            probe.close(&mut out);
            // The connection ends whether or not the broker has taken these bytes.
            let _ = write(&mut socket, &mut out).await;
        }
    }

    fn log(&mut self, state: Result<(), String>) {
        if self.logged.as_ref() == Some(&state) {
            return;
        }
        let (name, address) = (&self.monitor.name, &self.address);
        match &state {
            Ok(()) => {
                let subject = format!("Target {address} of connection router {name} is");
                TARGET_NOT_READY.end_for(&subject);
                Line::server_info(format!("{subject} ready")).log();
            }
            // Some reasons name the reply queue, which is new each time.
            Err(reason) => {
                let is_first = !matches!(self.logged, Some(Err(_)));
                if is_first
                    || self
                        .monitor
                        .context
                        .quota
                        .admits(name, "target", 1)
                        .is_some()
                {
                    TARGET_NOT_READY.log(format!(
                        "Target {address} of connection router {name} is not ready: {reason}. It gets no clients until it \
                         passes a check; check that broker, and the pool's username and password."
                    ));
                }
            }
        }
        self.logged = Some(state);
    }
}

async fn write(socket: &mut Socket, out: &mut Outbound) -> Result<(), String> {
    let writing = async {
        while let Some(bytes) = out.bytes.pop() {
            socket.write_all(&bytes).await?;
        }
        socket.flush().await
    };
    match timeout(TIMEOUT, writing).await {
        Ok(written) => written.map_err(|error| error.to_string()),
        Err(_) => Err(format!("it has not read for {TIMEOUT:?}")),
    }
}
