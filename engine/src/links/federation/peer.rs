// SPDX-License-Identifier: Apache-2.0
//! The policies and links of one connection to another site.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::outgoing::Order;
use hind_model::site::{
    Direction, Link, LinkId, Policy, PolicyKind, Resource, Scope, SiteCommand, SiteOrder,
};
use hind_model::time::{Instant, Now};

use super::demand::{ConsumerDemand, Demand, Wanted};
use super::link::{LinkState, Next, Stage};
use super::statement::Statement;
use crate::clients::Clients;
use crate::clients::federated::Feed;
use crate::cluster::notification::Announcement;
use crate::notice::Notice;
use crate::notice::site::SiteEvent;
use crate::routing::Router;
use crate::store::Store;
use crate::store::facts::Subject;
use crate::turn::Turn;
use crate::work::BINDING;

/// The most links and policies of one connection, and the most resources that its other site may wait for.
const LINKS_MAX: usize = 10_000;

/// One connection to another site.
///
/// *Invariants*: the `demand` of a link is the number of its occurrences in `wanted_by`; `timers` has the `due` of each link.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(super) connection: ConnectionId,
    /// The other site's node id.
    pub node: Option<Arc<str>>,
    /// This broker has made the connection, so the policies are its own.
    pub is_dialled: bool,
    pub(super) policies: Vec<Arc<Policy>>,
    /// For each policy, the messages that the targets of its links have stored.
    pub(super) moved: Vec<u64>,
    pub(super) links: OrderedMap<LinkId, (Wanted, LinkState)>,
    ids: OrderedMap<Wanted, LinkId>,
    pub(super) wanted_by: OrderedMap<Subject, Vec<LinkId>>,
    timers: OrderedSet<(Instant, LinkId)>,
    /// What the other site has asked for in vain.
    missing: OrderedSet<Resource>,
    /// The last subject that the policies were applied to, while others are still to come.
    scanned: Option<Subject>,
    /// The same for the queues of other nodes.
    pub(super) scanned_remote: Option<QueueId>,
    pub(super) statement: Option<Statement>,
    count: u64,
    is_limit_logged: bool,
}

impl Peer {
    pub(super) fn new(connection: ConnectionId) -> Self {
        Self {
            connection,
            node: None,
            is_dialled: false,
            policies: Vec::new(),
            moved: Vec::new(),
            links: OrderedMap::new(),
            ids: OrderedMap::new(),
            wanted_by: OrderedMap::new(),
            timers: OrderedSet::new(),
            missing: OrderedSet::new(),
            scanned: None,
            scanned_remote: None,
            statement: None,
            count: 0,
            is_limit_logged: false,
        }
    }

    pub(super) fn adopt(&mut self, policy: Arc<Policy>) {
        self.policies.push(policy);
        self.moved.push(0);
        self.rescan();
    }

    /// Applies the policies to all addresses and queues again.
    pub(super) fn rescan(&mut self) {
        if !self.policies.is_empty() {
            self.scanned = Some(Subject::Address(AddressId(0)));
        }
    }

    pub(super) fn deadline(&self, now: Now) -> Option<Instant> {
        match self.scanned.or(self.scanned_remote.map(Subject::Queue)) {
            Some(_) => Some(now.monotonic),
            None => self.timers.first().map(|(at, _)| *at),
        }
    }

    pub(super) fn scan(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        while let Some(last) = self.scanned.filter(|_| !router.store.is_exhausted()) {
            self.scanned = last.next(router.store.state());
            if let Some(next) = self.scanned {
                self.review(router, next, turn);
            }
        }
        while let Some(last) = self.scanned_remote.filter(|_| !router.store.is_exhausted()) {
            self.scanned_remote = router.cluster.bindings.next_after(last).map(|it| it.id);
            if let Some(next) = self.scanned_remote {
                self.review(router, Subject::Queue(next), turn);
            }
        }
    }

    /// Makes the links of one address or queue those that the policies want now.
    pub(super) fn review(
        &mut self,
        router: &mut Router<'_>,
        subject: Subject,
        turn: &mut Turn<'_>,
    ) {
        self.announce(router.store, router.clients, subject, turn);
        self.note_namesakes(router, subject);
        let (mut wanted, mut examined) = (Vec::new(), 1);
        for index in 0..self.policies.len() {
            examined += self.demand(router, index).collect(subject, &mut wanted);
        }
        let remote = match subject {
            Subject::Queue(id) => router.cluster.bindings.get(id).map(|it| &it.announced),
            Subject::Address(_) => None,
        };
        let (store, clients) = (&mut *router.store, &mut *router.clients);
        store.spend(examined as u64);
        let wanted = OrderedSet::from_iter(wanted);
        let now = turn.now.monotonic;
        let mut ids = Vec::new();
        for wanted in wanted.iter() {
            ids.extend(self.link_for(store, clients, wanted, remote, turn));
        }
        if let Subject::Queue(queue) = subject {
            self.note_subscription(store, clients, queue, remote, &ids);
        }
        for id in &ids {
            self.change(store, clients, *id, |it| it.demanded(now), turn);
        }
        let before = match ids.is_empty() {
            true => self.wanted_by.remove(&subject),
            false => self.wanted_by.insert(subject, ids),
        };
        for id in before.into_iter().flatten() {
            let stays = (self.links.get(&id)).is_some_and(|(_, it)| may_idle(store, &it.link));
            self.change(store, clients, id, |it| it.released(stays, now), turn);
        }
        for id in self.superseded(&wanted) {
            self.change(store, clients, id, LinkState::close, turn);
        }
    }

    /// The idle links of a queue that wants links with other selectors or priorities now. One of them may be the exclusive consumer at
    /// the other site, and would keep all messages from the wanted ones.
    fn superseded(&self, wanted: &OrderedSet<Wanted>) -> Vec<LinkId> {
        let of_queue = wanted
            .iter()
            .filter(|it| self.policies[it.policy].scope == Scope::Queue);
        let lowest = OrderedSet::from_iter(of_queue.map(|it| Wanted {
            selector: Arc::default(),
            priority: None,
            ..it.clone()
        }));
        let siblings = lowest.iter().flat_map(|first| {
            let following = self.ids.range(first.clone()..);
            following.take_while(|(it, _)| it.policy == first.policy && it.local == first.local)
        });
        let is_idle = |id: &LinkId| {
            self.links
                .get(id)
                .is_some_and(|it| it.1.stage == Stage::Idle)
        };
        siblings.map(|(_, id)| *id).filter(is_idle).collect()
    }

    fn demand<'a>(&'a self, router: &'a Router<'_>, index: usize) -> Demand<'a> {
        Demand {
            store: router.store,
            clients: router.clients,
            diverts: &router.own.diverts,
            cluster: self.statement.is_some().then_some(&*router.cluster),
            connection: self.connection,
            node: self.node.as_deref(),
            index,
            policy: &self.policies[index],
        }
    }

    /// Tells routing which of these links brings the messages of a subscription's address. A Core federation needs no such care:
    /// each of its links feeds all subscriptions.
    fn note_subscription(
        &self,
        store: &Store,
        clients: &mut Clients,
        queue: QueueId,
        remote: Option<&Announcement>,
        ids: &[LinkId],
    ) {
        let address = store
            .queue(queue)
            .map(|it| it.address_name())
            .or(remote.map(|it| &it.address));
        let mut links = ids
            .iter()
            .filter_map(|id| Some(&self.links.get(id)?.1.link));
        let link = links.find(|it| {
            let policy = &it.policy;
            (policy.direction, policy.scope) == (Direction::From, Scope::Address)
                && Some(&it.local.address) == address
                && policy.kind == PolicyKind::Federation
        });
        if let Some(node) = &self.node {
            clients.federated.set_link(
                self.connection,
                node,
                queue,
                link.map(|it| Feed {
                    link: it.id,
                    is_own: it.local.queue.is_some(),
                    is_lasting: self.is_dialled
                        && it.policy.auto_delete.is_none()
                        && store.queue(queue).is_some_and(|it| it.is_durable()),
                }),
            );
        }
    }

    /// Finds the link, or begins to attach it. `None`: the connection has too many.
    fn link_for(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        wanted: &Wanted,
        remote: Option<&Announcement>,
        turn: &mut Turn<'_>,
    ) -> Option<LinkId> {
        if let Some(id) = self.ids.get(wanted) {
            return Some(*id);
        }
        let policy = Arc::clone(&self.policies[wanted.policy]);
        if self.links.len() >= LINKS_MAX {
            if !std::mem::replace(&mut self.is_limit_logged, true) {
                let event = SiteEvent::TooManyLinks(policy, LINKS_MAX);
                turn.notices.push(Notice::Site(Box::new(event)));
            }
            return None;
        }
        store.spend(BINDING);
        self.count += 1;
        let id = LinkId(self.count);
        let link = Link {
            id,
            grouping: policy
                .grouping(&store.settings().wildcard, &wanted.local.address)
                .map(Arc::from),
            policy,
            local: wanted.local.clone(),
            wildcard: Some(store.settings().wildcard)
                .filter(|it| it.is_wildcard(&wanted.local.address)),
            routing: wanted.routing,
            selector: Arc::clone(&wanted.selector),
            priority: wanted.priority,
            is_transient: wanted.local.queue.as_ref().is_some_and(|name| {
                match store.queues().named(name) {
                    Some(queue) => !queue.is_durable(),
                    None => remote.is_some_and(Announcement::is_volatile),
                }
            }),
        };
        clients.federated.note_link(self.connection, &link, true);
        self.ids.insert(wanted.clone(), id);
        self.links
            .insert(id, (wanted.clone(), LinkState::new(link)));
        self.change(store, clients, id, LinkState::attach, turn);
        Some(id)
    }

    /// Tells the other site of a resource that it has missed.
    fn announce(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        subject: Subject,
        turn: &mut Turn<'_>,
    ) {
        if self.missing.is_empty() {
            return;
        }
        let resource = match subject {
            Subject::Address(id) => store.address(id).map(|it| Resource {
                address: Arc::clone(&it.record.name),
                queue: None,
            }),
            Subject::Queue(id) => store.queue(id).map(|it| Resource {
                address: Arc::clone(it.address_name()),
                queue: Some(Arc::clone(it.name())),
            }),
        };
        if let Some(resource) = resource.filter(|it| self.missing.remove(it)) {
            self.order(store, clients, SiteOrder::Added(resource), turn);
        }
    }

    pub(super) fn expire(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        while let Some(&(at, id)) = self.timers.first()
            && at <= now
            && !router.store.is_exhausted()
        {
            let demand =
                |(link, _): &(Wanted, _)| self.demand(router, link.policy).consumer_demand(link);
            let (demand, examined) = self
                .links
                .get(&id)
                .map_or((ConsumerDemand::Empty, 0), demand);
            router.store.spend(BINDING + examined as u64);
            self.change(
                router.store,
                router.clients,
                id,
                |it| it.expire(demand, now),
                turn,
            );
        }
    }

    pub(super) fn command(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        command: SiteCommand,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now.monotonic;
        match command {
            SiteCommand::MaySend(..)
            | SiteCommand::NamesTransfers(_)
            | SiteCommand::Receipts(_) => {}
            SiteCommand::Attached(id) => self.change(store, clients, id, LinkState::attached, turn),
            SiteCommand::Failed(id, reason) => {
                self.log(id, &reason, SiteEvent::LinkFailed, turn);
                self.change(store, clients, id, |it| it.failed(reason, now), turn);
            }
            SiteCommand::Closed(id) => self.change(store, clients, id, LinkState::closed, turn),
            SiteCommand::Moved(id) => {
                if let Some((wanted, _)) = self.links.get(&id) {
                    self.moved[wanted.policy] += 1;
                }
                self.change(store, clients, id, |it| it.moved(now), turn);
            }
            SiteCommand::Refused(id, reason) => {
                self.log(id, &reason, SiteEvent::MessageRefused, turn);
                if let Some((_, state)) = self.links.get_mut(&id) {
                    state.error = Some(reason);
                }
            }
            SiteCommand::Starved(id) => self.change(store, clients, id, |it| it.starved(now), turn),
            SiteCommand::Adopt(..) if self.policies.len() >= LINKS_MAX => {}
            SiteCommand::Adopt(policy, node) => {
                self.node = Some(node);
                self.adopt(policy);
            }
            // The engine takes it for its mirrors.
            SiteCommand::MirrorTarget(..)
            | SiteCommand::MirrorReply(_)
            | SiteCommand::MirrorStatus(..) => {}
            SiteCommand::Missing(resource) if exists(store, &resource) => {
                self.order(store, clients, SiteOrder::Added(*resource), turn);
            }
            SiteCommand::Missing(resource) => {
                if self.missing.len() < LINKS_MAX {
                    self.missing.insert(*resource);
                }
            }
            SiteCommand::Added(resource) => self.retry(store, clients, &resource, turn),
            // The engine passes them to the bridges and to routing.
            SiteCommand::Downstream(_) | SiteCommand::TakesReach | SiteCommand::Reach(_) => {}
        }
    }

    fn retry(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        added: &Resource,
        turn: &mut Turn<'_>,
    ) {
        store.spend(self.links.len() as u64 / 16);
        let is_meant = |local: &Resource| {
            local.address == added.address && (added.queue.is_none() || local.queue == added.queue)
        };
        let links = self.links.iter().filter(|(_, (it, _))| is_meant(&it.local));
        for id in Vec::from_iter(links.map(|(id, _)| *id)) {
            self.change(store, clients, id, LinkState::retry, turn);
        }
    }

    /// Logs the first failure of a link that is wanted, and no other until it has recovered.
    fn log(
        &self,
        id: LinkId,
        reason: &str,
        event: fn(Arc<Link>, String) -> SiteEvent,
        turn: &mut Turn<'_>,
    ) {
        if let Some((_, state)) = self.links.get(&id)
            && state.demand > 0
            && state.error.is_none()
        {
            let event = event(Arc::clone(&state.link), reason.to_owned());
            turn.notices.push(Notice::Site(Box::new(event)));
        }
    }

    /// The only way in which a link's stage and deadline change.
    fn change(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        id: LinkId,
        change: impl FnOnce(&mut LinkState) -> Next,
        turn: &mut Turn<'_>,
    ) {
        let Some((wanted, state)) = self.links.get_mut(&id) else {
            return;
        };
        if let Some(at) = state.due {
            self.timers.remove(&(at, id));
        }
        let next = change(state);
        clients.federated.set_attached(
            self.connection,
            id,
            matches!(state.stage, Stage::Attached | Stage::Idle) && !matches!(next, Next::Forget),
            turn.wall(),
        );
        if let Next::Forget = next {
            clients
                .federated
                .note_link(self.connection, &state.link, false);
            self.ids.remove(wanted);
            self.links.remove(&id);
            return;
        }
        if let Some(at) = state.due {
            self.timers.insert((at, id));
        }
        if let Next::Order(order) = next {
            self.order(store, clients, order, turn);
        }
    }

    pub(super) fn order(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        order: SiteOrder,
        turn: &mut Turn<'_>,
    ) {
        let event = Event::Outgoing(Box::new(Order::Site(order)));
        clients.send_event(store, self.connection, event, turn);
    }
}

/// Whether a link may stay attached without demand. The link of a queue that is exclusive or has groups may own messages at the other
/// site, which no other consumer gets until it closes.
fn may_idle(store: &Store, link: &Link) -> bool {
    let name = link
        .local
        .queue
        .as_ref()
        .filter(|_| link.policy.scope == Scope::Queue);
    let queue = name.and_then(|it| store.queues().named(it));
    exists(store, &link.local)
        && queue.is_none_or(|it| !it.options().exclusive && it.groups().is_none())
}

fn exists(store: &Store, resource: &Resource) -> bool {
    match &resource.queue {
        Some(name) => {
            (store.queues().named(name)).is_some_and(|it| *it.address_name() == resource.address)
        }
        None => store.addresses().named(&resource.address).is_some(),
    }
}
