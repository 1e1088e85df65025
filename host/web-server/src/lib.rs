// SPDX-License-Identifier: Apache-2.0
//! The web server: the sockets, TLS and limits around [`hind_web::site::Site`].
//!
//! It has one thread and a runtime of its own, so HTTP never takes time from the workers, and it keeps answering while the
//! broker recovers, is passive or starts again.
#![forbid(unsafe_code)]

mod attached;
mod body;
mod compression;
mod connection;
mod control;
mod download;
mod head;
mod listener;
mod logins;
mod progress;
mod request_log;
mod server;
mod streamed;
mod throttle;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hind_config::security::bootstrap::web::Web;
use tokio::runtime;
use tokio::sync::mpsc;

pub use hind_web::access::Access;
pub use hind_web::login::LoginRules;
pub use hind_web::mbean::Names;
pub use hind_web::site::SiteOptions;

use hind_connections::login::{LoginChecker, LoginOptions};
use hind_connections::runtime::turn::Turn;
use hind_startup::options::WebControl;
use hind_web::status::Monitor;

use attached::Attached;
use control::{Command, Control};
use server::Server;

/// How long a broker of a pair may take to open its acceptors before the web server is announced anyway.
const PASSIVE_AFTER: Duration = Duration::from_secs(1);

/// The options of a web server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WebOptions {
    /// `<web>` of bootstrap.xml.
    pub web: Web,
    /// The settings of what is served.
    pub site: SiteOptions,
    /// The login modules of the console's realm. They must not admit guests.
    pub login: LoginOptions,
    /// Where key stores with relative names are looked up.
    pub folder: PathBuf,
    /// The broker belongs to a pair, whose other broker may have the same web addresses.
    #[doc(hidden)]
    pub may_be_passive: bool,
}

impl WebOptions {
    /// Options from their parts.
    pub fn new(web: Web, site: SiteOptions, login: LoginOptions, folder: PathBuf) -> Self {
        Self {
            web,
            site,
            login,
            folder,
            may_be_passive: false,
        }
    }
}

/// The thread of a running web server. Dropping it stops the server.
#[doc(hidden)]
#[derive(Debug)]
pub struct ServerThread {
    control: Arc<Control>,
    attached: Arc<Attached>,
    thread: Option<JoinHandle<()>>,
}

impl ServerThread {
    /// Starts the thread, which opens the bindings. A binding that fails is logged and tried again.
    ///
    /// # Errors
    /// The system refuses the thread.
    pub fn start(options: WebOptions) -> io::Result<Self> {
        let runtime = runtime::Builder::new_current_thread()
            .max_blocking_threads(options.login.concurrency + 4)
            .thread_keep_alive(Duration::from_secs(2))
            .thread_name("hind-web-task")
            .enable_all()
            .build()?;
        let attached = Arc::new(Attached::default());
        let (commands, received) = mpsc::unbounded_channel();
        let control = Arc::new(Control {
            commands,
            logins: Arc::new(LoginChecker::new(options.login.clone())),
            throttle: Arc::default(),
            // The broker may read this before the thread has opened the bindings.
            is_started: true.into(),
            keys: parking_lot::Mutex::default(),
        });
        let (broker, shared) = (Arc::clone(&attached), Arc::clone(&control));
        let thread = thread::Builder::new()
            .name("hind-web".to_owned())
            .spawn(move || {
                runtime.block_on(Server::new(options, broker, shared).run(received));
                runtime.shutdown_background();
            })?;
        let thread = Some(thread);
        Ok(Self {
            control,
            attached,
            thread,
        })
    }

    /// Makes a broker answer the management requests. The server logs its addresses when `opened` completes with `true`, or
    /// soon anyway if the broker `may_be_passive`.
    pub fn attach(
        &self,
        turn: Arc<Turn>,
        monitor: Arc<dyn Monitor>,
        opened: impl Future<Output = bool> + Send + 'static,
        may_be_passive: bool,
    ) {
        self.attached.set(turn, monitor);
        let limit = if may_be_passive {
            PASSIVE_AFTER
        } else {
            Duration::MAX
        };
        let due = async move { tokio::time::timeout(limit, opened).await.unwrap_or(true) };
        self.control.send(Command::Announce(Box::pin(due)));
    }

    /// Releases the broker, which has ended.
    pub fn detach(&self) {
        self.attached.release();
    }

    /// The handle for [`BrokerOptions::web_server`](hind_startup::options::BrokerOptions::web_server).
    pub fn control(&self) -> Arc<dyn WebControl> {
        self.control.clone()
    }
}

impl Drop for ServerThread {
    fn drop(&mut self) {
        self.control.send(Command::End);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
