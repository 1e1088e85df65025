// SPDX-License-Identifier: Apache-2.0
//! One HTTP/1.1 connection: its handshake, its requests and its end.

use std::convert::Infallible;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use hind_config::security::bootstrap::web::App;
use hind_connections::login::LoginChecker;
use hind_connections::socket::{self, Socket};
use hind_logging::catalogue::{self, web};
use hind_logging::quota::Quota;
use hind_web::Request;
use hind_web::host::Arrival;
use hind_web::site::Site;
use http::HeaderValue;
use http::header::CONNECTION;
use http_body_util::{Either, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::download::Downloaded;
use super::head;
use super::logins::Client;
use super::progress::{Connections, Observed, Phase, Progress};
use super::request_log::RequestLogger;
use super::streamed::Streamed;
use super::throttle::Throttle;
use super::{body, compression};

const TOO_SLOW: &[u8] =
    b"HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
const TOO_MANY: &[u8] = b"HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\nretry-after: 1\r\ncontent-length: 0\r\n\r\n";
/// How long input is discarded after the last response. Closing with unread input would reset the connection, and the client
/// would lose the response.
const LINGER: Duration = Duration::from_secs(1);
const HANDSHAKE_LINES_PER_MINUTE: u32 = 5;

type ResponseBody = Either<Full<Bytes>, Either<Streamed, Downloaded>>;

/// What all bindings share.
pub(super) struct Shared {
    pub site: Site,
    pub logins: Arc<LoginChecker>,
    pub throttle: Arc<Throttle>,
    pub connections: Arc<Connections>,
    pub body_budget: Semaphore,
    pub header_bytes_max: usize,
    pub request_log: Option<RequestLogger>,
    pub quota: Quota,
}

/// What the connections of one binding share.
pub(super) struct Endpoint {
    pub shared: Arc<Shared>,
    pub apps: Vec<App>,
    pub tls: Option<Arc<hind_tls::Server>>,
    pub closed: CancellationToken,
}

struct Connection {
    endpoint: Arc<Endpoint>,
    client: Client,
    progress: Arc<Progress>,
}

/// Starts the task of an accepted connection, or refuses it.
pub(super) fn admit(socket: TcpStream, remote: SocketAddr, endpoint: &Arc<Endpoint>) {
    let shared = &endpoint.shared;
    let admitted = shared.connections.admit(|| {
        if shared.quota.admits("", "connections", 1).is_some() {
            web::CONNECTION_LIMIT.log(format!(
                "The web server's connection limit was reached by a client at {remote}. Idle connections are closed to \
                 make room; look for a client that leaks them."
            ));
        }
    });
    match admitted {
        Some(progress) => drop(tokio::spawn(serve(
            socket,
            remote,
            Arc::clone(endpoint),
            progress,
        ))),
        // Written past the runtime, which does not know yet that the socket is writable.
        None if endpoint.tls.is_none() => drop(socket2::SockRef::from(&socket).send(TOO_MANY)),
        None => {}
    }
}

async fn serve(
    socket: TcpStream,
    remote: SocketAddr,
    endpoint: Arc<Endpoint>,
    progress: Arc<Progress>,
) {
    // Only a socket that is closed already refuses the option.
    let _ = socket.set_nodelay(true);
    let socket = tokio::select! {
        socket = handshake(socket, remote, &endpoint) => socket,
        _ = progress.expired() => None,
    };
    let Some(socket) = socket else { return };
    let logins = Arc::clone(&endpoint.shared.logins);
    let certificate = socket
        .certificate()
        .filter(|_| logins.reads_certificates())
        .map(Arc::new);
    let client = Client {
        logins,
        throttle: Arc::clone(&endpoint.shared.throttle),
        remote,
        certificate,
    };
    let connection = Arc::new(Connection {
        endpoint,
        client,
        progress,
    });
    connection.exchange(socket).await;
}

async fn handshake(socket: TcpStream, remote: SocketAddr, endpoint: &Endpoint) -> Option<Socket> {
    let Some(tls) = &endpoint.tls else {
        return Some(Socket::Plain(socket));
    };
    let why = match socket::tls::accept(tls, socket, remote).await {
        Ok(socket) => return Some(socket),
        Err(why) => why?,
    };
    endpoint
        .shared
        .quota
        .admits("", "tls", HANDSHAKE_LINES_PER_MINUTE)?;
    catalogue::security::CLIENT_HANDSHAKE_FAILED.log(format!(
        "SSL handshake failed for client from {remote} at the web server: {why}."
    ));
    None
}

impl Connection {
    /// Serves requests until the client leaves, is too slow, or the binding closes.
    async fn exchange(self: &Arc<Self>, socket: Socket) {
        let service = service_fn(|request| Box::pin(Arc::clone(self).respond(request)));
        let progress = Arc::clone(&self.progress);
        let mut http = http1::Builder::new()
            .header_read_timeout(None)
            .max_header_size(head::limit(self.endpoint.shared.header_bytes_max))
            // A change is completed even if its client has stopped sending.
            .half_close(true)
            .serve_connection(TokioIo::new(Observed { socket, progress }), service);
        let mut is_closing = false;
        let last_words = loop {
            tokio::select! {
                // hyper has answered a malformed request itself.
                _ = poll_fn(|cx| http.poll_without_shutdown(cx)) => break &[][..],
                phase = self.progress.expired() => match phase {
                    Phase::Head | Phase::Body => break TOO_SLOW,
                    Phase::Idle | Phase::Response => return,
                },
                () = self.endpoint.closed.cancelled(), if !is_closing => {
                    is_closing = true;
                    std::pin::Pin::new(&mut http).graceful_shutdown();
                }
            }
        };
        let mut socket = http.into_parts().io.into_inner().socket;
        let closing = timeout(LINGER, async {
            socket.write_all(last_words).await?;
            socket.shutdown().await?;
            copy(&mut socket, &mut sink()).await
        });
        // A displaced connection tries once and does not linger. The client may be gone in any case.
        tokio::select! {
            biased;
            _ = closing => {}
            () = self.progress.displaced() => {}
        }
    }

    async fn respond(
        self: Arc<Self>,
        request: http::Request<Incoming>,
    ) -> Result<http::Response<ResponseBody>, Infallible> {
        let shared = &self.endpoint.shared;
        let (head, incoming) = request.into_parts();
        let mut request = Request::from_parts(head, Bytes::new());
        self.progress.enter(Phase::Body);
        let body = match head::fits(&request, shared.header_bytes_max) {
            true => body::read(incoming, &shared.body_budget).await,
            false => Err(http::StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE),
        };
        self.progress.enter(Phase::Response);
        let mut response = match body {
            Ok((body, _share)) => {
                *request.body_mut() = body;
                shared.site.handle(&request, &self.arrival()).await
            }
            Err(status) => {
                let mut response = body::refusal(status);
                response
                    .headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
                response
            }
        };
        shared.site.add_headers(&mut response);
        let streamed = Streamed::take(&request, &mut response).map(Either::Left);
        let streamed = streamed.or_else(|| Downloaded::take(&mut response).map(Either::Right));
        compression::compress(&request, &mut response).await;
        if let Some(log) = &shared.request_log {
            log.record(self.client.remote.ip(), &request, &response);
        }
        self.progress.enter(Phase::Idle);
        Ok(response.map(|whole| streamed.map_or(Either::Left(Full::new(whole)), Either::Right)))
    }

    fn arrival(&self) -> Arrival<'_> {
        Arrival {
            host: &self.client,
            apps: &self.endpoint.apps,
            remote: self.client.remote,
            is_tls: self.endpoint.tls.is_some(),
            has_certificate: self.client.certificate.is_some(),
            now: Instant::now(),
        }
    }
}
