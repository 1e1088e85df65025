// SPDX-License-Identifier: Apache-2.0
//! How a broker tells two other brokers with one node id apart: each states its [`Run`] on every link.
//!
//! The machine of a link passes the statement to the node, and lets the link do nothing until the node has admitted it.
//! `engine/src/journal/FORMAT.md`, "Runs", has the bytes.

use std::fmt;
use std::sync::Arc;

use crate::outgoing::Dial;

/// The key of a [`Run`] in Core metadata, in AMQP connection properties and in [`Dial::parameters`].
pub const KEY: &str = "hind-run";
/// Why a link ends whose other broker has refused this one.
pub const REFUSED: &str = "the other broker takes this one for a copy, because it is linked to another broker with this node id";
/// Why a link ends that this broker has refused or dropped.
pub const NOT_KEPT: &str = "this broker keeps its links to another broker with the same node id";

/// One run of an active broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Run {
    pub node_id: Arc<str>,
    /// Random at each start.
    pub number: u32,
    /// Identifies the data directory. A restore changes it, and a cloned disk keeps it.
    pub broker: u64,
    /// The brokers that have replicated with this one, at most [`Run::PARTNERS_MAX`].
    pub partners: Vec<u64>,
}

impl Run {
    pub const PARTNERS_MAX: usize = 4;
    const NODE_ID_BYTES_MAX: usize = 256;

    /// Whether the two are different brokers of one pair or set.
    pub fn is_partner_of(&self, other: &Self) -> bool {
        self.broker != other.broker
            && (self.partners.contains(&other.broker) || other.partners.contains(&self.broker))
    }

    /// Reads a statement. Later releases may append fields after a semicolon.
    pub fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(';').next()?.split(' ');
        let node_id = fields.next()?;
        let number = u32::from_str_radix(fields.next()?, 16).ok()?;
        let mut brokers = fields.map(|it| u64::from_str_radix(it, 16).ok());
        let broker = brokers.next()??;
        let partners = brokers.take(Self::PARTNERS_MAX).collect::<Option<_>>()?;
        (node_id.len() <= Self::NODE_ID_BYTES_MAX).then(|| Self {
            node_id: node_id.into(),
            number,
            broker,
            partners,
        })
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:x} {:x}", self.node_id, self.number, self.broker)?;
        self.partners.iter().try_for_each(|it| write!(f, " {it:x}"))
    }
}

/// What the machine of a link tells the node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RunReport {
    /// The other broker has stated its run, and has logged in as this user. `None`: as a member of the cluster, or this broker has
    /// made the link. The node answers with one of the orders other than [`RunOrder::Ask`].
    States(Run, Option<Arc<str>>),
    /// The other broker has answered a [`RunOrder::Ask`].
    Answers,
    /// The other broker has refused this one. The machine closes.
    Refused,
}

/// What the node tells the machine of a link.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RunOrder {
    /// The link may go on. This is the node's own run.
    Admit(Run),
    /// Tell the other broker that it is taken for a copy, and close.
    Refuse,
    /// Ask the other broker for a sign of life.
    Ask,
    /// Close.
    Drop,
}

impl Dial {
    /// Sets the run that the attempt states. It is a parameter, because the released type cannot gain a field.
    #[doc(hidden)]
    pub fn set_run(&mut self, run: Option<&Run>) {
        let others = self.parameters.iter().filter(|it| it.0 != KEY).cloned();
        let own = run.map(|it| (KEY.to_owned(), it.to_string()));
        self.parameters = others.chain(own).collect();
    }

    /// The statement of this broker's run.
    #[doc(hidden)]
    pub fn run(&self) -> Option<&str> {
        let found = self.parameters.iter().find(|it| it.0 == KEY);
        found.map(|it| &*it.1)
    }
}
