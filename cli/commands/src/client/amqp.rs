// SPDX-License-Identifier: Apache-2.0
//! A blocking AMQP 1.0 client around fe2o3-amqp, with the conventions of Qpid JMS, which Artemis's commands use.
//!
//! One thread of a [`Connection`] does all I/O and the heartbeats. A lost connection is not opened again.

mod message;
mod receiver;
mod sasl;
mod sender;

use super::connection::{REDIRECTS_MAX, dial, tls_client, try_in_turn};
use super::url::Endpoint;
use super::wire::check_revocation;
use super::{BrokerUrl, Destination, Error, Ids, Login};
use fe2o3_amqp::connection::{ConnectionHandle, OpenError};
use fe2o3_amqp::session::SessionHandle;
use fe2o3_amqp::transaction::{OwnedTransaction, TransactionDischarge};
use fe2o3_amqp::types::definitions;
use fe2o3_amqp::types::primitives::{Symbol, Value};
use hind_core::codec::packet::connection::code;
use std::fmt::{Debug, Display};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::TlsConnector;

pub use message::{OutgoingMessage, Received};
pub use receiver::Receiver;
pub use sender::Sender;

/// Runs the library's futures for a thread of a command.
#[derive(Debug, Clone)]
struct Caller {
    runtime: Arc<Runtime>,
    call_timeout: Duration,
}

impl Caller {
    /// Waits for the broker's answer, at most for the URL's `callTimeout`.
    fn call<T, E: Display>(&self, request: impl Future<Output = Result<T, E>>) -> Result<T, Error> {
        let answer = self.within(Some(self.call_timeout), request)?;
        answer.ok_or(Error::TimedOut(self.call_timeout))
    }

    /// `None`: the time has passed.
    fn within<T, E: Display>(
        &self,
        time: Option<Duration>,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<Option<T>, Error> {
        let limited = async { tokio::time::timeout(time.unwrap_or(Duration::MAX), request).await };
        let outcome = self.runtime.block_on(limited).ok().transpose();
        outcome.map_err(|error| refused(code::GENERIC_EXCEPTION, error.to_string()))
    }
}

fn refused(code: i32, message: String) -> Error {
    Error::Refused { code, message }
}

/// The broker's words, or else its error condition.
fn reason(error: &definitions::Error) -> String {
    let condition = || format!("{:?}", error.condition);
    error.description.clone().unwrap_or_else(condition)
}

/// An open connection.
#[derive(Debug)]
pub struct Connection {
    handle: ConnectionHandle<()>,
    caller: Caller,
}

/// A session for one link.
#[derive(Debug)]
pub struct Session {
    handle: SessionHandle<()>,
    /// The transaction in progress, from its first message on.
    transaction: Option<OwnedTransaction>,
    is_transacted: bool,
    caller: Caller,
}

trait Stream: AsyncRead + AsyncWrite + Debug + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Debug + Send + Unpin> Stream for T {}

/// What every attempt to connect needs.
struct Dialer<'a> {
    url: &'a BrokerUrl,
    sasl: sasl::Plain,
    container: String,
    caller: Caller,
}

impl Connection {
    /// Tries the URL's endpoints in turn, and follows the redirect of a passive broker.
    ///
    /// # Errors
    /// No endpoint is reachable, or the broker refuses the connection.
    pub fn open(url: &BrokerUrl, login: &Login, client_id: Option<&str>) -> Result<Self, Error> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build();
        let runtime =
            runtime.map_err(|error| Error::Lost(format!("Cannot start a thread: {error}")))?;
        let password = login.password.clone().or_else(|| url.password.clone());
        let sasl = match (login.user.clone().or_else(|| url.user.clone()), password) {
            (None, None) => None,
            // A token needs no user name.
            (user, password) => Some((user.unwrap_or_default(), password.unwrap_or_default())),
        };
        let dialer = Dialer {
            url,
            sasl,
            container: client_id.map_or_else(|| format!("ID:{}", Ids::new().next()), str::to_owned),
            caller: Caller {
                runtime: Arc::new(runtime),
                call_timeout: url.call_timeout,
            },
        };
        try_in_turn(url, &url.endpoints, url.initial_attempts, |place| {
            dialer.follow(place)
        })
    }

    /// Begins a session for each of `count` threads.
    ///
    /// # Errors
    /// The broker refuses, or the connection is lost.
    pub fn sessions(&mut self, count: usize, is_transacted: bool) -> Result<Vec<Session>, Error> {
        let begin = |_| {
            Ok(Session {
                handle: self
                    .caller
                    .call(fe2o3_amqp::Session::begin(&mut self.handle))?,
                transaction: None,
                is_transacted,
                caller: self.caller.clone(),
            })
        };
        (0..count).map(begin).collect()
    }

    /// Returns when the broker has handled everything that was sent.
    ///
    /// # Errors
    /// The connection is lost.
    pub fn close(mut self) -> Result<(), Error> {
        self.caller.call(self.handle.close())
    }
}

impl Dialer<'_> {
    fn follow(&self, place: &Endpoint) -> Result<Connection, Error> {
        let mut place = place.clone();
        for _ in 0..=REDIRECTS_MAX {
            match self.at(&place)? {
                Ok(open) => return Ok(open),
                Err(closed) => place = redirect(&closed)?,
            }
        }
        Err(Error::Lost(
            "too many redirects between brokers; check their connectors".to_owned(),
        ))
    }

    fn stream(&self, place: &Endpoint) -> Result<Box<dyn Stream>, Error> {
        let tls = self.url.tls.as_ref().map(|it| tls_client(it, &place.host));
        let (tls, socket) = (tls.transpose()?, dial(place)?);
        let lost = |error: std::io::Error| Error::Lost(error.to_string());
        socket.set_nonblocking(true).map_err(lost)?;
        let socket = self.caller.call(async { TcpStream::from_std(socket) })?;
        let Some((client, name)) = tls else {
            return Ok(Box::new(socket));
        };
        let failed = |error: &dyn Display| Error::Lost(format!("TLS handshake failed: {error}"));
        let handshake = TlsConnector::from(client.config()).connect(name, socket);
        let stream = self
            .caller
            .call(handshake)
            .map_err(|error| failed(&error))?;
        check_revocation(&client, stream.get_ref().1).map_err(|error| failed(&error))?;
        Ok(Box::new(stream))
    }

    /// The inner error is that with which the broker closed the connection.
    fn at(&self, place: &Endpoint) -> Result<Result<Connection, definitions::Error>, Error> {
        let mut stream = self.stream(place)?;
        let opening = async {
            sasl::log_in(&mut *stream, &place.host, &self.sasl).await?;
            let idle = u32::try_from(self.url.connection_ttl.as_millis()).unwrap_or(0);
            let builder = fe2o3_amqp::Connection::builder()
                .container_id(&self.container)
                .hostname(place.host.as_str())
                .idle_time_out(idle)
                .add_desired_capabilities("sole-connection-for-container");
            let mut handle = builder.open_with_stream(stream).await?;
            // A broker refuses a connection by a close behind its open, so only a further request shows the outcome.
            match fe2o3_amqp::Session::begin(&mut handle).await {
                Ok(mut session) => drop(session.end().await),
                Err(error) => {
                    return Err(match handle.on_close().await {
                        Err(fe2o3_amqp::connection::Error::RemoteClosedWithError(why)) => {
                            OpenError::RemoteClosedWithError(why)
                        }
                        _ => std::io::Error::other(error).into(),
                    });
                }
            }
            Ok(handle)
        };
        match self.caller.call(async { Ok::<_, Error>(opening.await) })? {
            Ok(handle) => Ok(Ok(Connection {
                handle,
                caller: self.caller.clone(),
            })),
            Err(OpenError::RemoteClosedWithError(why)) => Ok(Err(why)),
            Err(OpenError::SaslError { .. } | OpenError::NotImplemented(_)) => Err(refused(
                code::SECURITY_EXCEPTION,
                "The broker refused the login; check --user and --password, and that its acceptor offers SASL PLAIN".to_owned(),
            )),
            Err(OpenError::Io(error)) => Err(Error::Lost(error.to_string())),
            Err(error) => Err(Error::Lost(format!("no AMQP connection: {error}"))),
        }
    }
}

/// Where a broker that has closed the connection sends its client [AMQP 2.8.16].
fn redirect(closed: &definitions::Error) -> Result<Endpoint, Error> {
    use definitions::{AmqpError, ConnectionError, ErrorCondition};
    let field = |name: &str| closed.info.as_ref()?.get(&Symbol::from(name));
    let port = match field("port") {
        Some(Value::Int(port)) => u16::try_from(*port).ok(),
        Some(Value::Ushort(port)) => Some(*port),
        _ => None,
    };
    match (&closed.condition, field("network-host"), port) {
        (
            ErrorCondition::ConnectionError(ConnectionError::Redirect),
            Some(Value::String(host)),
            Some(port),
        ) => Ok(Endpoint {
            host: host.clone(),
            port,
        }),
        (ErrorCondition::ConnectionError(_), ..) => Err(Error::Lost(
            hind_acceptors::logging::escape::line(&reason(closed)).to_string(),
        )),
        (ErrorCondition::AmqpError(AmqpError::UnauthorizedAccess), ..) => {
            Err(refused(code::SECURITY_EXCEPTION, reason(closed)))
        }
        _ => Err(refused(code::GENERIC_EXCEPTION, reason(closed))),
    }
}

impl Session {
    /// The transaction for the next message, if the session is transacted.
    fn transaction(&mut self) -> Result<Option<&OwnedTransaction>, Error> {
        if self.is_transacted && self.transaction.is_none() {
            let name = format!("coordinator:{}", Ids::new().next());
            let declaring = OwnedTransaction::declare(&mut self.handle, name, None);
            self.transaction = Some(self.caller.call(declaring)?);
        }
        Ok(self.transaction.as_ref())
    }

    fn commit(&mut self) -> Result<(), Error> {
        let transaction = self.transaction.take();
        transaction.map_or(Ok(()), |it| self.caller.call(it.commit()))
    }

    fn end(mut self) -> Result<(), Error> {
        self.caller.call(self.handle.end())
    }
}

/// The capability by which a link asks for a queue or a topic.
fn capabilities(destination: &Destination) -> Vec<Symbol> {
    vec![if destination.topic { "topic" } else { "queue" }.into()]
}
