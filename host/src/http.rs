// SPDX-License-Identifier: Apache-2.0
//! The web server of a process, which outlives the brokers that it serves.

use std::io;
use std::sync::Arc;

use hind_startup::options::WebControl;
use hind_web_server::ServerThread;

use crate::broker::BrokerHandle;

pub use hind_web_server::{Access, LoginRules, Names, SiteOptions, WebOptions};

/// A running web server. Dropping it stops it.
#[derive(Debug)]
pub struct WebServer(ServerThread);

impl WebServer {
    /// Starts the thread, which opens the bindings. A binding that fails is logged and tried again.
    ///
    /// # Errors
    /// The system refuses the thread.
    pub fn start(options: WebOptions) -> io::Result<Self> {
        ServerThread::start(options).map(Self)
    }

    /// Makes `broker` answer the management requests.
    ///
    /// The server's addresses are logged once the first broker has opened its acceptors: Testcontainers and others wait for
    /// those lines and then connect a client. A broker that `may_be_passive` is not waited for long.
    pub fn attach(&self, broker: &BrokerHandle, may_be_passive: bool) {
        let (turn, opened) = (Arc::clone(broker.turn()), broker.acceptors_opened());
        self.0
            .attach(turn, broker.monitor(), opened, may_be_passive);
    }

    /// Releases the broker, which has ended.
    pub fn detach(&self) {
        self.0.detach();
    }

    /// The handle for [`BrokerOptions::web_server`](crate::options::BrokerOptions::web_server).
    pub fn control(&self) -> Arc<dyn WebControl> {
        self.0.control()
    }
}
