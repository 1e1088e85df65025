// SPDX-License-Identifier: Apache-2.0
//! Options of an acceptor, and the factories of its protocol machines.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hind_model::id::ConnectionId;
use hind_model::protocol;
use hind_model::security::exchange::Method;
use hind_model::time::Now;

use crate::connection::Protocol;
use crate::login::LoginChecker;

/// One acceptor of the configuration.
#[derive(Clone, Debug)]
pub struct AcceptorOptions {
    /// Its name.
    pub name: String,
    /// Hosts to listen on, as written (`0.0.0.0`, `::`, `localhost` …); at least one.
    pub hosts: Vec<String>,
    /// The port; 0 for any free one.
    pub port: u16,
    /// The enabled protocols, in the order of the configuration.
    pub protocols: Vec<Served>,
    /// `handshake-timeout`: how long a client may take to open a session; `None` for no limit.
    pub handshake_timeout: Option<Duration>,
    /// `connectionsAllowed`; `None` for any number.
    pub connections_allowed: Option<usize>,
    /// `tcpNoDelay`.
    pub tcp_no_delay: bool,
    /// `tcpSendBufferSize` in bytes; `None` leaves it to the system.
    pub send_buffer: Option<usize>,
    /// `tcpReceiveBufferSize` in bytes; `None` leaves it to the system.
    pub receive_buffer: Option<usize>,
    /// `backlog`: the length of the kernel's queue of connections that are not yet accepted.
    pub backlog: u32,
    /// It is open while this lock coordinator holds its lock; `None`: always.
    pub lock: Option<Arc<str>>,
    /// `proxyProtocolEnabled`: every connection begins with a PROXY header.
    pub proxy_protocol: bool,
    /// The TLS configuration. With one, the acceptor takes no plaintext connections.
    pub tls: Option<Arc<hind_tls::Server>>,
    /// `securityDomain`: the realm that checks logins here; `None` for the broker's realm.
    pub login: Option<Domain>,
    /// `saslLoginConfigScope`: the realm for SCRAM logins of AMQP clients; `None` for the realm of other logins.
    pub scram: Option<Domain>,
    /// Why the acceptor stays closed; `None` opens it.
    pub closed_reason: Option<String>,
    /// `webSocketMaxFramePayloadLength`, in bytes.
    pub web_socket_frame_max: usize,
    /// `webSocketEncoderType=text`: frames go out as text where they are UTF-8.
    pub web_socket_text: bool,
    /// `webSocketCompressionSupported`: messages are compressed for clients that ask for it.
    pub web_socket_compression: bool,
    /// The parameters as written. Those that have no field are read from here.
    pub params: BTreeMap<String, String>,
}

impl AcceptorOptions {
    /// An acceptor with Artemis's defaults.
    pub fn new(name: &str, host: &str, port: u16, protocols: Vec<Served>) -> Self {
        Self {
            name: name.to_owned(),
            hosts: vec![host.to_owned()],
            port,
            protocols,
            handshake_timeout: Some(Duration::from_secs(10)),
            connections_allowed: None,
            tcp_no_delay: true,
            send_buffer: None,
            receive_buffer: None,
            backlog: 1024,
            lock: None,
            proxy_protocol: false,
            tls: None,
            login: None,
            scram: None,
            closed_reason: None,
            web_socket_frame_max: 65536,
            web_socket_text: false,
            web_socket_compression: false,
            params: BTreeMap::new(),
        }
    }

    /// The realms that it names.
    pub fn domains(&mut self) -> impl Iterator<Item = &mut Domain> {
        self.login.iter_mut().chain(&mut self.scram)
    }

    /// The entry of login.config with the acceptor's Kerberos service; `None` without GSSAPI.
    pub(super) fn kerberos_scope(&self) -> Option<&str> {
        let value = |name| self.params.get(name).map(String::as_str);
        let has_amqp = self
            .protocols
            .iter()
            .any(|it| it.protocol == Protocol::Amqp);
        let mechanisms = value("saslMechanisms").filter(|_| has_amqp);
        hind_config::security::kerberos::scope(mechanisms, value("saslLoginConfigScope"))
    }

    /// The name of its connection router.
    #[doc(hidden)]
    pub fn router(&self) -> Option<&str> {
        let name = self.params.get("router");
        name.map(String::as_str).filter(|name| !name.is_empty())
    }

    /// What the acceptor does while its broker is passive.
    #[doc(hidden)]
    pub fn while_passive(&self) -> WhilePassive {
        let written = self.params.get(WhilePassive::PARAMETER);
        let mut others = [WhilePassive::Closed, WhilePassive::Required].into_iter();
        let found = others.find(|it| written.is_some_and(|word| word == it.word()));
        found.unwrap_or(WhilePassive::Redirect)
    }

    /// Sets what the acceptor does while its broker is passive.
    #[doc(hidden)]
    pub fn set_while_passive(&mut self, value: WhilePassive) {
        let name = WhilePassive::PARAMETER.to_owned();
        self.params.insert(name, value.word().to_owned());
    }
}

/// What an acceptor does while its broker is passive.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WhilePassive {
    /// It refuses connections, unless the node asks it to listen for other brokers. It relays no client.
    Closed,
    /// It listens, and redirects or relays clients. If its address is not available, it behaves as [`Closed`](Self::Closed).
    Redirect,
    /// As [`Redirect`](Self::Redirect), but the broker cannot run without it: the active broker takes a refused connection
    /// for this broker's death. No value of the configuration.
    Required,
}

impl WhilePassive {
    const PARAMETER: &str = "whilePassive";

    fn word(self) -> &'static str {
        match self {
            Self::Closed => "closed",
            Self::Redirect => "redirect",
            Self::Required => "required",
        }
    }
}

/// A realm of login.config that an acceptor names.
#[derive(Clone, Debug)]
pub struct Domain {
    /// Its name.
    pub name: String,
    /// The checker that runs its login modules; `None` if login.config is not used.
    pub desk: Option<Arc<LoginChecker>>,
}

impl Domain {
    /// A realm without a checker yet.
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            desk: None,
        }
    }
}

/// A protocol that is enabled on an acceptor.
#[derive(Clone)]
pub struct Served {
    /// The protocol.
    pub protocol: Protocol,
    /// The factory of its state machines; with `None`, its clients are disconnected.
    pub machine: Option<Machine>,
}

impl fmt::Debug for Served {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Served")
            .field("protocol", &self.protocol)
            .field("built", &self.machine.is_some())
            .finish()
    }
}

/// Creates the protocol state machine of one connection.
pub type Machine = Arc<dyn Fn(&Opening) -> Box<dyn protocol::Connection> + Send + Sync>;

/// The facts about a new connection that its state machine is created with.
#[derive(Clone, Debug)]
pub struct Opening {
    /// The connection's id.
    pub id: ConnectionId,
    /// The client's address.
    pub peer: SocketAddr,
    /// Unpredictable, for session ids.
    pub seed: u64,
    /// The current time.
    pub now: Now,
    /// The broker's node id.
    pub node_id: Arc<str>,
    /// The challenge-response mechanisms, such as SCRAM. They are the same for all connections of an acceptor. A login ends
    /// with its password or ticket only if its machine uses those of its own opening.
    pub methods: Arc<[Arc<dyn Method>]>,
}
