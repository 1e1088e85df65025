// SPDX-License-Identifier: Apache-2.0
//! The thread that starts a broker, starts it again when it asks for that, and publishes its state.
//!
//! The broker's runtime is created and dropped here, because Tokio allows neither inside another runtime.

use std::net::SocketAddr;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::thread;

use hind_acceptors::broker::{Broker, Ending};
use hind_acceptors::colocation::Colocation;
use hind_acceptors::startup::assembly;
use hind_acceptors::supervisor::network::wait_for_network_unless;
use hind_instance::configuration::Remark;
use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;

use crate::{Config, Error};

#[derive(Debug)]
pub(crate) enum State {
    /// The first start has not opened the data directories yet.
    Starting,
    /// The broker takes no clients: it recovers, restarts, or waits for the network, its peer or a lock.
    Closed,
    Listening(Vec<(String, SocketAddr)>),
    /// The ports are closed and the data directories unlocked.
    Ended(Result<(), Error>),
}

#[derive(Debug)]
pub(crate) struct Runner {
    pub state: Mutex<State>,
    pub changed: Condvar,
    stop: watch::Sender<bool>,
}

impl Runner {
    pub fn spawn(config: Config) -> Result<Arc<Self>, Error> {
        let runner = Arc::new(Self {
            state: Mutex::new(State::Starting),
            changed: Condvar::new(),
            stop: watch::Sender::new(false),
        });
        let own = Arc::clone(&runner);
        let thread = thread::Builder::new().name("hind-runner".to_owned());
        let spawned = thread.spawn(move || {
            let result = panic::catch_unwind(AssertUnwindSafe(|| own.run(&config)));
            let panicked = |_| Err(Error::failed("The broker has panicked; see standard error"));
            own.publish(State::Ended(result.unwrap_or_else(panicked)));
        });
        spawned.map_err(|error| Error::failed(format!("Cannot start a thread: {error}")))?;
        Ok(runner)
    }

    pub fn request_stop(&self) {
        self.stop.send_replace(true);
    }

    async fn until_stop(&self) {
        // The sender lives as long as `self`.
        let _ = self.stop.subscribe().wait_for(|stop| *stop).await;
    }

    fn publish(&self, state: State) {
        *self.state.lock() = state;
        self.changed.notify_all();
    }

    fn run(&self, config: &Config) -> Result<(), Error> {
        config.notes.iter().for_each(Remark::log);
        let settings = config.settings.clone();
        let colocation = Colocation::start(Arc::new(move || settings.clone()), &config.options);
        let mut cut_off = false;
        while !*self.stop.borrow() && self.wait_for_network(config, cut_off)? {
            let node = assembly::node(&config.settings).map_err(|error| {
                Error::failed(format!("Cannot get random bytes for ids: {error}"))
            })?;
            let broker =
                Broker::start_with(config.options.clone(), node, Some(&config.settings))
                    .map_err(|error| Error::failed(format!("Cannot start the broker: {error}")))?;
            colocation.iter().for_each(|it| it.attach(&broker));
            let (ending, cause) = broker.serve_until(self.until_stop(), |open| {
                self.publish(match open {
                    [] => State::Closed,
                    _ => State::Listening(open.to_vec()),
                });
            });
            match ending {
                Ending::Again => cut_off = false,
                Ending::CutOff => cut_off = true,
                Ending::Stopped => break,
                Ending::Failed | Ending::Killed => {
                    let cause = cause.as_deref().unwrap_or("see its log for the cause");
                    return Err(Error::failed(format!("The broker has failed: {cause}")));
                }
            }
        }
        Ok(())
    }

    /// Returns `false` if the broker is asked to stop first.
    fn wait_for_network(&self, config: &Config, cut_off: bool) -> Result<bool, Error> {
        if config.options.network_check.is_some() {
            self.publish(State::Closed);
        }
        wait_for_network_unless(&config.options, cut_off, self.until_stop())
            .map_err(|error| Error::failed(format!("Cannot start the network check: {error}")))
    }
}
