// SPDX-License-Identifier: Apache-2.0
//! How other threads command the web server.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use hind_connections::login::LoginChecker;
use hind_connections::login_throttle::SharedThrottle;
use hind_model::security::certificate::ServerCertificate;
use hind_startup::options::{WebControl, WebRequest};
use hind_web::broker::Pending;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

/// A request to the web server's thread.
pub(super) enum Command {
    /// Logs the addresses when this has completed with `true`, unless they have been logged.
    Announce(Pending<'static, bool>),
    /// Carries out a management operation, and sends its result.
    Operate(WebRequest, oneshot::Sender<Result<(), String>>),
    /// Ends the thread.
    End,
}

/// The state that the web server's thread shares with others.
#[derive(Debug)]
pub(super) struct Control {
    pub commands: mpsc::UnboundedSender<Command>,
    pub logins: Arc<LoginChecker>,
    pub throttle: Arc<SharedThrottle>,
    pub is_started: AtomicBool,
    /// The URL and the keys of each binding that uses TLS.
    pub keys: Mutex<Vec<(String, Weak<hind_tls::Server>)>>,
}

impl Control {
    pub fn send(&self, command: Command) {
        // The send fails only if the thread has ended.
        let _ = self.commands.send(command);
    }
}

impl WebControl for Control {
    fn operate(&self, request: WebRequest) -> Result<(), String> {
        let (sender, result) = oneshot::channel();
        self.send(Command::Operate(request, sender));
        result
            .blocking_recv()
            .map_err(|_| "The web server's thread has ended")?
    }

    fn is_started(&self) -> bool {
        self.is_started.load(Ordering::Relaxed)
    }

    fn clear_login_cache(&self) {
        self.logins.clear_cache();
    }

    fn certificates(&self) -> Vec<ServerCertificate> {
        let keys = self.keys.lock();
        Vec::from_iter(
            keys.iter()
                .filter_map(|(url, it)| it.upgrade()?.certificate(url)),
        )
    }

    fn login_throttle(&self) -> Option<Arc<SharedThrottle>> {
        Some(Arc::clone(&self.throttle))
    }
}
