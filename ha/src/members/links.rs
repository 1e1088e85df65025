// SPDX-License-Identifier: Apache-2.0
//! The membership links of an active broker: which addresses are dialled, and when.
//!
//! A link is kept to every configured or discovered address and to the active broker of every member. On it this broker
//! announces itself and receives the topology. While a member's active broker cannot be reached its backup is dialled too,
//! because a backup that has taken over may know no address of this node.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::OrderedMap;
use hind_model::outgoing::{Dial, OutgoingId, Request, Task};
use hind_model::security::user::Credentials;
use hind_model::time::Instant;
use hind_model::topology::{Member, Topology};

use super::plan::Plan;
use crate::effect::{Effects, HostCommand};
use crate::event::ClusterEvent;
use crate::identity::NodeState;

/// The most addresses that links are kept to.
const LINKS_MAX: usize = 1_000;
/// The pause before an address is tried again that led to this node, or to a member that has another link.
const ALIAS_PAUSE: Duration = Duration::from_secs(600);
/// The pause before an address is tried again that led to a passive broker, and that no member announces.
const PASSIVE_PAUSE: Duration = Duration::from_secs(5);
/// An outage is logged when it has lasted this long, so that a failover or a restart causes no warning.
const OUTAGE_GRACE: Duration = Duration::from_secs(10);
/// The interval between two warnings about a member that stays unreachable.
const OUTAGE_REMINDER: Duration = Duration::from_secs(600);

/// The links of all cluster connections, by address.
///
/// *Invariants*: an address has at most one attempt at a time; there is no link while the broker is not active.
#[derive(Debug, Default)]
pub(super) struct Links {
    credentials: Credentials,
    plans: Vec<Plan>,
    links: OrderedMap<Arc<str>, Link>,
    /// Where another active broker is said to have this node's id. That may be outdated, so it is dialled until an attempt
    /// fails.
    suspect: Option<Arc<str>>,
    /// The number of the last attempt.
    attempts: u64,
    is_active: bool,
    /// Something has changed that [`Links::advance`] depends on.
    is_stale: bool,
    /// The earliest time at which a link is dialled.
    due: Option<Instant>,
}

#[derive(Debug)]
struct Link {
    /// An index of [`Links::plans`].
    plan: usize,
    state: State,
    /// The node that last answered at this address. Artemis does not name itself.
    node_id: Option<Arc<str>>,
    /// `None` until an attempt has ended, and while the link is open.
    outage: Option<Outage>,
    is_refusal_logged: bool,
}

/// What a link waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// The time of its next attempt.
    Pausing(Instant),
    /// The other broker to accept the login of the attempt with this number.
    Dialling(u64),
    /// The end of the attempt with this number.
    Open(u64),
}

#[derive(Debug)]
struct Outage {
    /// The attempts that have failed since an open link ended; `None`: the link has never been open.
    reconnects: Option<u32>,
    failures: u32,
    log_at: Option<Instant>,
}

/// The other end of a link.
#[derive(Clone, Debug)]
pub(super) struct Remote {
    pub address: Arc<str>,
    pub node_id: Option<Arc<str>>,
}

impl Remote {
    /// Whether this is the active broker of `member`.
    pub fn is(&self, member: &Member) -> bool {
        leads_to(&self.address, self.node_id.as_ref(), member)
    }
}

fn leads_to(address: &str, node_id: Option<&Arc<str>>, member: &Member) -> bool {
    match node_id {
        Some(node_id) => *node_id == member.node_id,
        None => member.active.as_deref() == Some(address),
    }
}

impl Link {
    fn attempt(&self) -> Option<u64> {
        match self.state {
            State::Pausing(_) => None,
            State::Dialling(number) | State::Open(number) => Some(number),
        }
    }

    fn is_open(&self) -> bool {
        matches!(self.state, State::Open(_))
    }

    /// Ends the current attempt. The host's report of its end is then ignored.
    fn hang_up(&mut self, again: Instant, effects: &mut Effects) {
        if let Some(number) = self.attempt() {
            let request = Request::HangUp(OutgoingId::Node(number));
            effects.doors.push(HostCommand::Outgoing(request));
        }
        self.state = State::Pausing(again);
    }
}

impl Links {
    pub fn new(credentials: Credentials, plans: Vec<Plan>) -> Self {
        Self {
            credentials,
            plans,
            ..Self::default()
        }
    }

    /// Whether the broker has a cluster connection.
    pub fn is_configured(&self) -> bool {
        !self.plans.is_empty()
    }

    /// When [`Links::advance`] must be called at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        self.due
    }

    /// Whether a link to the member's active broker is open.
    pub fn reaches(&self, member: &Member) -> bool {
        let mut open = self.links.iter().filter(|(_, link)| link.is_open());
        open.any(|(address, link)| leads_to(address, link.node_id.as_ref(), member))
    }

    /// The other end of an attempt, once it has accepted the login.
    pub fn remote(&self, number: u64) -> Option<Remote> {
        let mut links = self.links.iter();
        let (address, link) = links.find(|(_, link)| link.state == State::Open(number))?;
        Some(Remote {
            address: Arc::clone(address),
            node_id: link.node_id.clone(),
        })
    }

    /// The topology has changed.
    pub fn reconsider(&mut self) {
        self.is_stale = true;
    }

    /// A broker has announced itself at this address, so the next attempt need not wait.
    pub fn hasten(&mut self, address: &str, now: Instant) {
        if let Some(link) = self.links.get_mut(address)
            && link.attempt().is_none()
        {
            link.state = State::Pausing(now);
            self.is_stale = true;
        }
    }

    /// Dials an address that an update names for this node's own id.
    pub fn verify(&mut self, address: &Arc<str>) {
        self.suspect = Some(Arc::clone(address));
        self.is_stale = true;
    }

    /// A discovery group has found or lost an address.
    pub fn discovered(&mut self, group: &str, address: &Arc<str>, is_there: bool) {
        let plans = self.plans.iter_mut();
        for plan in plans.filter(|plan| plan.group.as_deref() == Some(group)) {
            if !is_there {
                plan.discovered.remove(address);
            } else if plan.discovered.len() < LINKS_MAX {
                plan.discovered.insert(Arc::clone(address));
            }
            self.is_stale = true;
        }
    }

    /// The other broker has accepted the login of an attempt.
    pub fn established(&mut self, number: u64, node_id: Option<Arc<str>>) {
        if let Some((_, link)) = find(&mut self.links, number) {
            link.state = State::Open(number);
            link.node_id = node_id;
            link.outage = None;
            link.is_refusal_logged = false;
            self.is_stale = true;
        }
    }

    /// The other broker has refused the login of an attempt.
    pub fn refused(&mut self, number: u64, effects: &mut Effects) {
        if let Some((address, link)) = find(&mut self.links, number)
            && !std::mem::replace(&mut link.is_refusal_logged, true)
        {
            ClusterEvent::LoginRefused(Arc::clone(address)).log(effects);
        }
    }

    /// Makes a new connection in place of an attempt, on which this broker announces itself again.
    pub fn renew(&mut self, number: u64, now: Instant, effects: &mut Effects) {
        if let Some((_, link)) = find(&mut self.links, number) {
            link.hang_up(now.after(self.plans[link.plan].backoff.pause(0)), effects);
            self.is_stale = true;
        }
    }

    /// The other broker has sent an attempt away before the login, as a passive broker does. That is no outage: its node
    /// is reached at the addresses that it has named.
    pub fn redirected(
        &mut self,
        number: u64,
        members: &[Member],
        now: Instant,
        effects: &mut Effects,
    ) {
        if let Some((address, link)) = find(&mut self.links, number) {
            self.suspect.take_if(|it| it == address);
            let mut announced = members
                .iter()
                .flat_map(|it| it.active.iter().chain(&it.backup));
            if announced.all(|it| it != address) {
                link.hang_up(now.after(PASSIVE_PAUSE), effects);
                link.outage = None;
                self.is_stale = true;
            }
        }
    }

    /// An attempt has ended. Returns the other end if its `reconnect-attempts` are used up with this one.
    pub fn ended(
        &mut self,
        number: u64,
        reason: String,
        members: &[Member],
        now: Instant,
        effects: &mut Effects,
    ) -> Option<Remote> {
        let (address, link) = find(&mut self.links, number)?;
        self.is_stale = true;
        self.suspect.take_if(|it| it == address);
        let plan = &self.plans[link.plan];
        let was_open = link.is_open();
        let outage = link.outage.get_or_insert(Outage {
            reconnects: was_open.then_some(0),
            failures: 0,
            log_at: Some(now.after(OUTAGE_GRACE)),
        });
        if let Some(count) = outage.reconnects.as_mut().filter(|_| !was_open) {
            *count = count.saturating_add(1);
        }
        let pause = plan.backoff.fail(&mut outage.failures);
        link.state = State::Pausing(now.after(pause));
        if outage.log_at.is_some_and(|at| at <= now) && !link.is_refusal_logged {
            let member = members
                .iter()
                .find(|it| it.active.as_ref() == Some(address));
            outage.log_at = member.map(|_| now.after(OUTAGE_REMINDER));
            let event = ClusterEvent::Unreachable {
                address: Arc::clone(address),
                node_id: member.map(|it| Arc::clone(&it.node_id)),
                reason,
            };
            event.log(effects);
        }
        let is_exhausted =
            outage.reconnects.is_some() && outage.reconnects == plan.reconnect_attempts;
        is_exhausted.then(|| Remote {
            address: Arc::clone(address),
            node_id: link.node_id.clone(),
        })
    }

    /// Dials and hangs up as the topology requires. `active` is `None` while the broker is not active.
    pub fn advance(
        &mut self,
        active: Option<(&Topology, &NodeState)>,
        now: Instant,
        effects: &mut Effects,
    ) {
        let topology = active.map(|it| it.0);
        let is_due = self.due.is_some_and(|due| due <= now);
        if !self.is_stale && !is_due && self.is_active == topology.is_some() {
            return;
        }
        (self.is_stale, self.is_active) = (false, topology.is_some());
        let wanted = topology.map(|it| self.wanted(it)).unwrap_or_default();
        self.links.retain(|address, link| {
            let is_wanted = wanted.contains_key(address);
            if !is_wanted {
                link.hang_up(now, effects);
            }
            is_wanted
        });
        for (address, plan) in wanted {
            self.links.entry(address).or_insert(Link {
                plan,
                state: State::Pausing(now),
                node_id: None,
                outage: None,
                is_refusal_logged: false,
            });
        }
        self.due = None;
        if let Some((topology, identity)) = active {
            self.close_aliases(topology, now, effects);
            self.dial_due(identity, now, effects);
        }
    }

    /// The addresses to keep a link to, each with the first plan that names it.
    fn wanted(&self, topology: &Topology) -> OrderedMap<Arc<str>, usize> {
        let mut wanted = OrderedMap::new();
        for (index, plan) in self.plans.iter().enumerate() {
            let members = topology.members.iter();
            let members = members.filter(|it| !plan.is_direct_only || self.is_direct(plan, it));
            let learnt = members.flat_map(|member| {
                let backup = member.backup.iter().filter(|_| self.is_failing(member));
                member.active.iter().chain(backup)
            });
            for address in learnt.chain(plan.seeds()).chain(&self.suspect) {
                if wanted.len() < LINKS_MAX {
                    wanted.entry(Arc::clone(address)).or_insert(index);
                }
            }
        }
        let served = topology.members.iter().filter(|it| self.is_linked(it));
        let passive = served.filter_map(|it| it.backup.as_ref().filter(|_| it.backup != it.active));
        for address in passive.chain(&topology.active).chain(&topology.backup) {
            wanted.remove(address);
        }
        wanted
    }

    /// Whether a static connector leads to one of the member's brokers.
    fn is_direct(&self, plan: &Plan, member: &Member) -> bool {
        plan.seeds().any(|address| {
            let named = self.links.get(address).and_then(|it| it.node_id.as_ref());
            leads_to(address, named, member) || member.backup.as_ref() == Some(address)
        })
    }

    fn link_to_active(&self, member: &Member) -> Option<&Link> {
        self.links.get(member.active.as_ref()?)
    }

    /// Whether the link to the address that the member announces is open, and does not lead to another node.
    fn is_linked(&self, member: &Member) -> bool {
        let link = self.link_to_active(member).filter(|it| it.is_open());
        link.is_some_and(|link| link.node_id.as_ref().is_none_or(|it| *it == member.node_id))
    }

    /// Whether the member's backup may have taken over.
    fn is_failing(&self, member: &Member) -> bool {
        let is_elsewhere = |link: &Link| {
            link.node_id
                .as_ref()
                .is_some_and(|it| *it != member.node_id)
        };
        let link = self.link_to_active(member);
        member.active.is_none() || link.is_some_and(|it| it.outage.is_some() || is_elsewhere(it))
    }

    /// Whether a link leads to this node, or is a second one to a member.
    pub fn is_alias(&self, remote: &Remote, topology: &Topology) -> bool {
        let is_second = |member: &Member| {
            remote.is(member)
                && member.active.as_ref() != Some(&remote.address)
                && self.is_linked(member)
        };
        remote.node_id.as_ref() == Some(&topology.node_id) || topology.members.iter().any(is_second)
    }

    fn close_aliases(&mut self, topology: &Topology, now: Instant, effects: &mut Effects) {
        let open = self.links.iter().filter(|(_, link)| link.is_open());
        let remotes = open.map(|(address, link)| Remote {
            address: Arc::clone(address),
            node_id: link.node_id.clone(),
        });
        let aliases: Vec<_> = remotes.filter(|it| self.is_alias(it, topology)).collect();
        for alias in aliases {
            if let Some(link) = self.links.get_mut(&alias.address) {
                link.hang_up(now.after(ALIAS_PAUSE), effects);
            }
        }
    }

    fn dial_due(&mut self, identity: &NodeState, now: Instant, effects: &mut Effects) {
        for (address, link) in &mut self.links {
            let State::Pausing(until) = link.state else {
                continue;
            };
            if until > now {
                self.due = Some(self.due.map_or(until, |due| due.min(until)));
                continue;
            }
            self.attempts += 1;
            link.state = State::Dialling(self.attempts);
            let plan = &self.plans[link.plan];
            let mut dial = Dial {
                id: OutgoingId::Node(self.attempts),
                address: Arc::clone(address),
                parameters: plan.parameters_for(address),
                credentials: self.credentials.clone(),
                timeouts: plan.timeouts,
                task: Task::Membership,
            };
            dial.set_run(Some(&identity.stated_run()));
            let request = Request::Dial(Box::new(dial));
            effects.doors.push(HostCommand::Outgoing(request));
        }
    }
}

fn find(links: &mut OrderedMap<Arc<str>, Link>, number: u64) -> Option<(&Arc<str>, &mut Link)> {
    let mut links = links.iter_mut();
    links.find(|(_, link)| link.attempt() == Some(number))
}
