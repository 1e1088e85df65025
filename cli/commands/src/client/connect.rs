// SPDX-License-Identifier: Apache-2.0
//! The connection options of client commands: broker URL and credentials.

use crate::client::{BrokerUrl, Error, Login, Mode, Session, amqp, without_passwords};
use crate::failure::Failure;
use crate::instance;
use crate::{print_line, terminal};
use hind_config::broker::acceptors;
use hind_instance::configuration;
use hind_model::topology;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::io::IsTerminal;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

const DEFAULT_PORT: u16 = 61616;
const DEFAULT_URL: &str = "tcp://localhost:61616";
/// The acceptor that leads to an instance's own broker.
const DEFAULT_ACCEPTOR: &str = "artemis";

/// The values of `--protocol`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Protocol {
    #[value(name = "CORE")]
    Core,
    #[value(name = "AMQP")]
    Amqp,
    #[value(name = "OPENWIRE", hide = true)]
    Openwire,
}

/// The options of every command that connects.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    /// The broker's URL: tcp://HOST:PORT?OPTIONS, or (tcp://A:PORT,tcp://B:PORT)?ha=true&OPTIONS. Default: the
    /// instance's acceptor 'artemis', else tcp://localhost:61616.
    #[arg(long)]
    url: Option<String>,
    /// The acceptor in the instance's broker.xml from which the default URL is built. Default: artemis.
    #[arg(long)]
    acceptor: Option<String>,
    /// The user to connect as.
    #[arg(long, allow_hyphen_values = true)]
    user: Option<String>,
    /// The user's password. If the broker requires one and none is given, a terminal prompts for it.
    #[arg(long, allow_hyphen_values = true)]
    password: Option<String>,
    /// The client ID of the connection.
    #[arg(long = "clientID", allow_hyphen_values = true)]
    client_id: Option<String>,
    /// The protocol to use. Only `producer` and `consumer` support AMQP.
    #[arg(long, ignore_case = true, default_value = "CORE")]
    pub protocol: Protocol,
    /// Never prompt: use defaults for missing values, or fail.
    #[arg(long)]
    pub silent: bool,
    /// Print additional information.
    #[arg(long)]
    pub verbose: bool,
}

/// The broker that a shell is connected to: the default for its commands.
#[derive(Debug, Clone)]
pub struct Remembered {
    pub url: String,
    pub login: Login,
}

static REMEMBERED: Mutex<Option<Remembered>> = Mutex::new(None);
static IN_SHELL: AtomicBool = AtomicBool::new(false);

/// The first broker that a command connects to from now on is remembered.
pub fn enter_shell() {
    IN_SHELL.store(true, Ordering::Relaxed);
}

/// From now on commands without `--url`, `--user` and `--password` use these; `None`: they no longer do.
pub fn remember(remembered: Option<Remembered>) {
    *REMEMBERED.lock().unwrap_or_else(PoisonError::into_inner) = remembered;
}

/// The value last passed to [`remember`].
pub fn remembered() -> Option<Remembered> {
    REMEMBERED
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .clone()
}

/// A broker's URL with credentials, from which a command opens its connections.
#[derive(Debug, Clone)]
pub struct Broker {
    /// As it was written.
    pub text: String,
    pub url: BrokerUrl,
    pub login: Login,
    pub client_id: Option<String>,
    /// Whether the user may be asked.
    interactive: bool,
}

impl Arguments {
    /// The value of `--user`, if it comes without `--password`.
    pub(crate) fn bare_user(&self) -> Option<&str> {
        self.user.as_deref().filter(|_| self.password.is_none())
    }

    /// Replaces `--url`.
    pub(crate) fn set_host(&mut self, host: &str, port: u16) {
        let address = topology::address(host.trim_matches(['[', ']']), port);
        self.url = Some(format!("tcp://{address}"));
    }

    /// The broker that the options name. Prints its URL as the `artemis` command does, unless `quiet`.
    ///
    /// # Errors
    /// The URL is invalid, or the protocol is not supported.
    pub fn broker(&self, quiet: bool) -> Result<Broker, Failure> {
        self.broker_for(&[Protocol::Core], quiet)
    }

    /// As [`Arguments::broker`], for a command that supports these protocols.
    pub fn broker_for(&self, supported: &[Protocol], quiet: bool) -> Result<Broker, Failure> {
        if !supported.contains(&self.protocol) {
            return Err(Failure::new(format!(
                "--protocol {:?} is not supported by this command yet; omit the option to use CORE",
                self.protocol
            )));
        }
        let remembered = remembered().filter(|_| self.url.is_none());
        let text = match (&self.url, &remembered) {
            (Some(url), _) => url.clone(),
            (None, Some(remembered)) => remembered.url.clone(),
            (None, None) => default_url(self.acceptor.as_deref())?,
        };
        let known = remembered
            .map(|remembered| remembered.login)
            .unwrap_or_default();
        let broker = Broker {
            url: BrokerUrl::parse(&text)?,
            login: Login {
                user: self.user.clone().or(known.user),
                password: self.password.clone().or(known.password),
            },
            client_id: self.client_id.clone(),
            interactive: !self.silent && terminal::may_prompt() && std::io::stdin().is_terminal(),
            text,
        };
        if !quiet {
            print_line!("Connection brokerURL = {}", without_passwords(&broker.text));
            if let Some(client_id) = &broker.client_id {
                print_line!("Consumer:: clientID = {client_id}");
            }
        }
        Ok(broker)
    }
}

impl Broker {
    /// A broker that options other than [`Arguments`] describe.
    ///
    /// # Errors
    /// The URL is invalid.
    pub fn new(text: &str, login: Login, silent: bool) -> Result<Self, Failure> {
        Ok(Self {
            text: text.to_owned(),
            url: BrokerUrl::parse(text)?,
            login,
            client_id: None,
            interactive: !silent && std::io::stdin().is_terminal(),
        })
    }

    /// Connects. If the broker refuses the login, a terminal prompts for the missing credentials, which are kept.
    ///
    /// # Errors
    /// The broker is unreachable or refuses the connection.
    pub fn open(&mut self, mode: Mode) -> Result<Session, Failure> {
        let mut session = self.log_in(|it| it.open_session(mode))?;
        if let Some(client_id) = &self.client_id {
            session.retry(|session| session.identify(client_id, true))?;
        }
        Ok(session)
    }

    /// As [`Broker::open`], over AMQP.
    pub fn open_amqp(&mut self) -> Result<amqp::Connection, Failure> {
        self.log_in(|it| amqp::Connection::open(&it.url, &it.login, it.client_id.as_deref()))
    }

    fn open_session(&self, mode: Mode) -> Result<Session, Error> {
        let mut url = self.url.clone();
        url.client_id = self.client_id.clone().or(url.client_id);
        Session::open(&url, &self.login, mode)
    }

    fn log_in<T>(&mut self, open: impl Fn(&Self) -> Result<T, Error>) -> Result<T, Failure> {
        let opened = match open(self) {
            Err(error) if error.is_about_login() && self.may_ask() => {
                terminal::warn(format_args!("Connection failed::{error}"));
                self.ask()?;
                open(self)
            }
            opened => opened,
        }?;
        if IN_SHELL.load(Ordering::Relaxed) && remembered().is_none() {
            remember(Some(Remembered {
                url: self.text.clone(),
                login: self.login.clone(),
            }));
        }
        Ok(opened)
    }

    /// Another broker with the same credentials.
    ///
    /// # Errors
    /// The URL is invalid.
    pub fn at(&self, text: &str) -> Result<Self, Failure> {
        Ok(Self {
            text: text.to_owned(),
            url: BrokerUrl::parse(text)?,
            client_id: None,
            ..self.clone()
        })
    }

    /// Opens a further connection for a client that is already connected.
    ///
    /// # Errors
    /// As [`Broker::open`].
    pub fn open_another(&self, mode: Mode) -> Result<Session, Error> {
        let mut session = self.open_session(mode)?;
        if let Some(client_id) = &self.client_id {
            session.retry(|session| session.identify(client_id, false))?;
        }
        Ok(session)
    }

    /// Opens `count` connections for the same client.
    ///
    /// # Errors
    /// As [`Broker::open`].
    pub fn open_all(&mut self, mode: Mode, count: usize) -> Result<Vec<Session>, Failure> {
        let mut sessions = Vec::new();
        for number in 0..count {
            sessions.push(match number {
                0 => self.open(mode)?,
                _ => self.open_another(mode)?,
            });
        }
        Ok(sessions)
    }

    const fn may_ask(&self) -> bool {
        self.interactive && (self.login.user.is_none() || self.login.password.is_none())
    }

    fn ask(&mut self) -> Result<(), Failure> {
        if self.login.user.is_none() {
            let user = terminal::ask("--user", "Type the username for a retry")?;
            self.login.user = Some(user);
        }
        if self.login.password.is_none() {
            let password = terminal::ask_password("--password", "Type the password for a retry")?;
            self.login.password = Some(password);
        }
        Ok(())
    }
}

/// The instance's own broker, if there is an instance.
///
/// # Errors
/// Its configuration cannot be read, or has no such acceptor.
pub fn default_url(acceptor: Option<&str>) -> Result<String, Failure> {
    let Some(directory) = instance::from_environment() else {
        return Ok(DEFAULT_URL.to_owned());
    };
    let instance = instance::at(&directory)?;
    let broker_xml = instance.resolve(&instance.bootstrap(None)?.configuration);
    let loaded = configuration::broker(Some(&instance), &broker_xml)
        .map_err(|problems| Failure::remarks(&problems))?;
    let name = acceptor.unwrap_or(DEFAULT_ACCEPTOR);
    let all = &loaded.settings.acceptors;
    let found = all.iter().find(|known| known.name == name).or_else(|| {
        let core = all
            .iter()
            .filter(|it| acceptor.is_none() && it.protocols.contains(&acceptors::Protocol::Core));
        core.min_by_key(|it| (it.port != DEFAULT_PORT, it.tls.is_some()))
    });
    match found {
        Some(found) => url_of(found, &instance.etc),
        None if acceptor.is_some() => Err(Failure::new(format!(
            "There is no acceptor named {name} in {}",
            broker_xml.display()
        ))),
        None => Ok(DEFAULT_URL.to_owned()),
    }
}

/// The URL of an acceptor of this host, with what its TLS needs. `folder` has its key store.
fn url_of(acceptor: &acceptors::Acceptor, folder: &Path) -> Result<String, Failure> {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'/')
        .remove(b'.')
        .remove(b'-')
        .remove(b'_');
    let host = acceptor.hosts.first().map_or("localhost", String::as_str);
    let anywhere = matches!(host, "0.0.0.0" | "::" | "[::]" | "");
    let host = if anywhere { "localhost" } else { host };
    let url = format!("tcp://{host}:{}", acceptor.port);
    let Some(tls) = &acceptor.tls else {
        return Ok(url);
    };
    let parameters = hind_tls::Client::parameters_for(tls, folder).map_err(|error| {
        Failure::new(format!(
            "The acceptor {} uses TLS, and its key store cannot be read: {error}. Give --url '{url}?sslEnabled=true&trustStorePath=FILE'.",
            acceptor.name
        ))
    })?;
    let pairs = parameters
        .iter()
        .map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, ESCAPED)));
    Ok(format!("{url}?{}", Vec::from_iter(pairs).join("&")))
}
