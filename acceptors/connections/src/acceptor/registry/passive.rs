// SPDX-License-Identifier: Apache-2.0
//! Which acceptors of a passive broker listen.
//!
//! An acceptor stays closed if it has `whilePassive=closed`, if its address has once been unavailable, or if the active broker
//! has this broker's address. In the last two cases the active broker needs the port, also after it has restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use hind_logging::line::Line;

use super::Acceptors;
use crate::acceptor::Acceptor;
use crate::acceptor::options::{AcceptorOptions, WhilePassive};

/// Where the active broker of the pair is.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ActiveAt {
    /// It is this broker.
    Here,
    /// It is another broker that has the address of this one.
    OwnAddress,
    /// It has another address.
    OtherAddress,
    /// None is known.
    Unknown,
}

/// What decides whether an acceptor listens while the broker serves no clients.
#[derive(Debug, Default)]
pub(super) struct Passive {
    /// The node has asked that closed acceptors listen, or has become active.
    listens: bool,
    /// The last active broker that was known had this broker's address.
    shares_address: bool,
    /// The acceptors have been adjusted at least once.
    has_adjusted: bool,
    /// The names of the acceptors that could not be bound.
    unavailable: BTreeSet<String>,
    /// By acceptor, the lines that announce it. Those of a closed acceptor are logged only when it takes clients.
    unlogged: BTreeMap<String, Vec<Line>>,
}

impl Passive {
    /// Whether this acceptor listens only on the node's request.
    pub fn closes(&self, acceptor: &AcceptorOptions) -> bool {
        match acceptor.while_passive() {
            WhilePassive::Closed => true,
            WhilePassive::Redirect => {
                self.shares_address || self.unavailable.contains(&acceptor.name)
            }
            WhilePassive::Required => false,
        }
    }

    /// All acceptors are open to clients. Returns the lines that have been held back.
    pub fn end(&mut self) -> impl Iterator<Item = Line> + use<> {
        self.listens = true;
        std::mem::take(&mut self.unlogged).into_values().flatten()
    }
}

impl Acceptors {
    /// Opens the acceptors for a passive broker. [`Acceptors::adjust`] then binds those that listen.
    #[doc(hidden)]
    pub fn stand_by(&mut self) {
        self.begin();
    }

    /// Sets whether the acceptors that are closed on a passive broker listen nevertheless, from the next
    /// [`Acceptors::adjust`] on.
    #[doc(hidden)]
    pub fn listen(&mut self, listens: bool) {
        self.passive.listens = listens;
    }

    /// Binds the acceptors that are to listen, as far as their addresses are available, and closes the sockets of the others.
    /// Established connections continue. Returns the lines to log.
    ///
    /// # Errors
    /// The line to log if an acceptor that is [required](WhilePassive::Required) cannot be bound.
    #[doc(hidden)]
    pub async fn adjust(&mut self, active: ActiveAt) -> Result<Vec<Line>, Line> {
        match active {
            ActiveAt::OwnAddress => self.passive.shares_address = true,
            ActiveAt::OtherAddress => self.passive.shares_address = false,
            ActiveAt::Here | ActiveAt::Unknown => {}
        }
        if !self.is_open {
            return Ok(Vec::new());
        }
        let listens = self.passive.listens && active != ActiveAt::OwnAddress;
        let is_first = !std::mem::replace(&mut self.passive.has_adjusted, true);
        let mut changes = Changes::default();
        for acceptor in self.all.clone() {
            let name = &acceptor.options.name;
            let is_wanted = listens || !self.passive.closes(&acceptor.options);
            match (is_wanted, self.listens(name)) {
                (true, false) if !acceptor.stopped.load(Ordering::Relaxed) => {
                    self.bind_if_available(&acceptor, &mut changes)?;
                }
                // A8: the node may have become active since it asked for closed ports.
                (false, true) if active != ActiveAt::Here => {
                    self.close_listeners(name).await;
                    self.passive.unlogged.remove(name);
                    acceptor.context.peers.redial();
                    changes.closed.push(name.clone());
                }
                // The replica can reach the active broker before it has tried to bind.
                (false, false)
                    if is_first && acceptor.options.while_passive() == WhilePassive::Redirect =>
                {
                    let text = format!("{name} (the active broker has the same address)");
                    changes.unavailable.push(text);
                }
                _ => {}
            }
        }
        Ok(changes.lines(active))
    }

    fn bind_if_available(
        &mut self,
        acceptor: &Arc<Acceptor>,
        changes: &mut Changes,
    ) -> Result<(), Line> {
        let (options, mut lines) = (&acceptor.options, Vec::new());
        match acceptor.bind(&mut lines) {
            Ok(bound) => {
                if bound.is_empty() {
                    // It has a `closed_reason`, which the activation logs.
                } else if self.passive.closes(options) {
                    self.passive.unlogged.insert(options.name.clone(), lines);
                    changes.opened.push(options.name.clone());
                } else {
                    changes.started.extend(lines);
                }
                self.accept(acceptor, bound);
            }
            Err(failure) if options.while_passive() == WhilePassive::Required => {
                return Err(failure.line(options));
            }
            Err(failure) => {
                if self.passive.unavailable.insert(options.name.clone()) {
                    let (name, port) = (&options.name, options.port);
                    let text = format!("{name} at {}:{port} ({})", failure.host, failure.error);
                    changes.unavailable.push(text);
                }
            }
        }
        Ok(())
    }
}

/// What one adjustment has done.
#[derive(Default)]
struct Changes {
    /// The lines of the acceptors that listen for good.
    started: Vec<Line>,
    opened: Vec<String>,
    closed: Vec<String>,
    unavailable: Vec<String>,
}

impl Changes {
    fn lines(self, active: ActiveAt) -> Vec<Line> {
        let mut lines = self.started;
        let mut log = |acceptors: &[String], before: &str, after: &str| {
            if !acceptors.is_empty() {
                let text = format!("{before} {}{after}", acceptors.join(", "));
                lines.push(Line::server_info(text));
            }
        };
        let waits = match active {
            ActiveAt::Here => ". The broker is active, and retries for a few seconds.",
            _ => ". The broker waits, and binds them when it becomes active.",
        };
        log(&self.unavailable, "Cannot bind the acceptors", waits);
        if active != ActiveAt::Here {
            let why = ": no other broker is known to stay active. They serve no clients yet.";
            log(&self.opened, "Opened the acceptors", why);
        }
        let why = match active {
            ActiveAt::OwnAddress => ": the active broker has the same address.",
            _ => ": another broker is active.",
        };
        log(&self.closed, "Closed the acceptors", why);
        lines
    }
}
