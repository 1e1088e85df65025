// SPDX-License-Identifier: Apache-2.0
//! The handle of an embedded broker.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hind_acceptors::startup::assembly;

use crate::runner::{Runner, State};
use crate::{Addresses, Config, Error, ErrorKind};

/// A broker that runs on its own threads. Dropping it stops it.
///
/// It restarts by itself where `hind run` does: when it becomes the passive broker of its pair, and when its network check
/// passes again. An acceptor with port 0 then gets a new port. A process can run several brokers.
#[derive(Debug)]
#[must_use = "dropping a broker stops it"]
pub struct Broker {
    runner: Arc<Runner>,
}

impl Broker {
    /// Starts a broker, and returns when its acceptors are open.
    ///
    /// It returns earlier if the broker belongs to a pair, or has a network check or lock coordinators, since such a broker
    /// may wait indefinitely. [`Broker::addresses`] then waits, and reports a failure to start.
    ///
    /// # Errors
    /// [`ErrorKind::Failed`]: for example, a port is in use, or the data directory is damaged or stays locked for ten seconds.
    pub fn start(config: Config) -> Result<Self, Error> {
        let opens_at_once = assembly::is_alone(&config.settings)
            && config.options.network_check.is_none()
            && config.options.coordinators.is_empty();
        let runner = Runner::spawn(config)?;
        let broker = Self { runner };
        broker.until(None, |state| match state {
            State::Starting => None,
            State::Closed if opens_at_once => None,
            State::Closed | State::Listening(_) => Some(Ok(())),
            State::Ended(result) => Some(result.clone()),
        })?;
        Ok(broker)
    }

    /// Waits until the broker takes clients, and returns the addresses of its open acceptors.
    ///
    /// The passive broker of a pair takes none until it becomes active.
    ///
    /// # Errors
    /// [`ErrorKind::Failed`] or [`ErrorKind::Stopped`]: the broker has ended.
    pub fn addresses(&self) -> Result<Addresses, Error> {
        self.addresses_within(Duration::MAX)
    }

    /// Like [`Broker::addresses`], with a time limit.
    ///
    /// # Errors
    /// Also [`ErrorKind::TimedOut`]. The broker goes on running then.
    pub fn addresses_within(&self, timeout: Duration) -> Result<Addresses, Error> {
        self.until(Instant::now().checked_add(timeout), |state| match state {
            State::Starting | State::Closed => None,
            State::Listening(open) => Some(Ok(Addresses(open.clone()))),
            State::Ended(Err(error)) => Some(Err(error.clone())),
            State::Ended(Ok(())) => Some(Err(Error::new(
                ErrorKind::Stopped,
                "The broker has stopped",
            ))),
        })
    }

    /// Stops the broker in order, and waits until its ports are closed and its data directories are unlocked.
    ///
    /// The active broker of a pair hands over to its peer, as on SIGTERM. Further calls return the same result.
    ///
    /// # Errors
    /// [`ErrorKind::Failed`]: the broker had failed before, or could not stop in order.
    pub fn stop(&self) -> Result<(), Error> {
        self.runner.request_stop();
        self.wait()
    }

    /// Waits until the broker ends: by [`Broker::stop`] on another thread, by a management operation, or by a failure.
    ///
    /// ```
    /// # let xml = r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
    /// #     <security-enabled>false</security-enabled>
    /// #     <acceptors><acceptor name="all">tcp://127.0.0.1:0</acceptor></acceptors>
    /// # </core></configuration>"#;
    /// # let folder = tempfile::tempdir()?;
    /// let broker = hind::Broker::start(hind::Config::from_xml(xml, &folder)?)?;
    /// std::thread::scope(|scope| {
    ///     scope.spawn(|| broker.stop()); // For example, after your program has received SIGTERM.
    ///     broker.wait()
    /// })?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// [`ErrorKind::Failed`]: it ended by a failure.
    pub fn wait(&self) -> Result<(), Error> {
        self.until(None, |state| match state {
            State::Ended(result) => Some(result.clone()),
            _ => None,
        })
    }

    /// Waits until `outcome` has a result for the broker's state.
    fn until<T>(
        &self,
        deadline: Option<Instant>,
        outcome: impl Fn(&State) -> Option<Result<T, Error>>,
    ) -> Result<T, Error> {
        let mut state = self.runner.state.lock();
        loop {
            if let Some(result) = outcome(&state) {
                return result;
            }
            match deadline {
                None => self.runner.changed.wait(&mut state),
                Some(at) if self.runner.changed.wait_until(&mut state, at).timed_out() => {
                    let text = "The broker takes no clients yet; its log says what it waits for";
                    return Err(Error::new(ErrorKind::TimedOut, text));
                }
                Some(_) => {}
            }
        }
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        // A failure is in the log, and `stop` reports it to a caller who wants it.
        let _ = self.stop();
    }
}
