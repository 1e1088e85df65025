// SPDX-License-Identifier: Apache-2.0
//! What the engine knows of a client: its sessions, and where its consumers and transactions are.

pub(crate) mod blocks;
mod connection;
mod executor;
pub(crate) mod metadata;
pub(crate) mod producer_credit;
mod steer;
mod temporary;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::event::Refusal;
use hind_model::id::{
    AddressId, ClientSessionId, ConnectionId, ConsumerId, DownloadId, QueueId, SessionId,
    TransactionId, UploadId,
};
use hind_model::security::permissions::Permission;
use hind_model::security::user::Identity;

use crate::engine::{Engine, Turn};
use crate::large_message::{Download, Upload};
use crate::management::facts::ConnectionFacts;
use crate::queue::Queue;
use crate::queue::consumer::Consumer;
use crate::settings::Settings;
use crate::storage::Position;
use crate::transaction::{AtWork, Transaction};

/// One connection.
#[derive(Debug, Default)]
pub struct Client {
    /// Its sessions, each in memory of its own: most clients have one, and a node of the map has room for eleven.
    pub sessions: BTreeMap<SessionId, Box<Session>>,
    /// Which queue each of its consumers is on.
    pub consumers: BTreeMap<ConsumerId, QueueId>,
    /// Queues that go with it.
    pub temporary: BTreeSet<QueueId>,
    /// Bodies on their way in.
    pub uploads: BTreeMap<UploadId, Upload>,
    /// Bodies on their way out.
    pub downloads: BTreeMap<DownloadId, Download>,
    /// How many of them are read; the others wait.
    pub(crate) downloading: usize,
    /// The client session it has taken up.
    pub client_session: Option<ClientSessionId>,
    /// Its subscriptions need leave for durable queues, whatever theirs are.
    pub durable_leave: bool,
    /// Its open transactions.
    pub transactions: BTreeMap<TransactionId, Transaction>,
    /// The branches of distributed transactions that its sessions are at work on.
    pub(crate) at_work: BTreeMap<TransactionId, AtWork>,
    /// It has worked on a branch.
    pub(crate) has_branches: bool,
    /// It has had a consumer that does not want what its own connection sends.
    pub no_local: bool,
    /// The last position it caused: whatever it is told next waits for that.
    pub last: Position,
    /// What the host says of it.
    pub facts: Arc<ConnectionFacts>,
    /// When it has connected, ms since 1970.
    pub since: u64,
    /// The address it last sent to, so that the next send need not look it up.
    pub last_address: Option<(Arc<str>, AddressId)>,
}

impl Client {
    /// What it calls itself, if it does.
    pub fn client_id(&self) -> Option<&str> {
        let mut sessions = self.sessions.values();
        let named = sessions.find_map(|session| session.client_id.as_deref());
        named.filter(|name| !name.is_empty())
    }
}

/// One session: a user, and what has been granted to it.
#[derive(Debug)]
pub struct Session {
    /// Who it is.
    pub identity: Identity,
    /// The client id, if there is one.
    pub client_id: Option<Arc<str>>,
    /// When it was opened, ms since 1970.
    pub since: u64,
    /// How long branches of distributed transactions that it begins may stay open; `None`: as the settings say.
    pub branch_timeout: Option<Duration>,
    /// What the client has said of it.
    pub metadata: BTreeMap<Arc<str>, Arc<str>>,
    /// Its consumers are given nothing.
    pub stopped: bool,
    granted: Option<(Permission, Arc<str>)>,
    /// Acts for the broker, which may do everything.
    trusted: bool,
}

impl Session {
    /// A session of that user.
    pub fn new(identity: Identity, client_id: Option<Arc<str>>) -> Self {
        Self {
            trusted: identity.is_member,
            identity,
            client_id,
            since: 0,
            branch_timeout: None,
            metadata: BTreeMap::new(),
            stopped: false,
            granted: None,
        }
    }

    /// The broker does what it has promised to somebody who was allowed to ask for it.
    pub(crate) fn of_the_broker() -> Self {
        Self {
            trusted: true,
            ..Self::new(Identity::default(), None)
        }
    }

    /// What it was allowed is looked up again.
    pub(crate) fn forget_grant(&mut self) {
        self.granted = None;
    }

    /// Lets pass what the security settings grant (manual, chapter Authentication & Authorization): those written for
    /// this very FQQN, else the most specific match of the address, and nothing else.
    ///
    /// # Errors
    /// No role of the user has the permission there.
    pub fn check(
        &mut self,
        settings: &Settings,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        if !settings.security_enabled || self.trusted {
            return Ok(());
        }
        if self
            .granted
            .as_ref()
            .is_some_and(|(p, n)| *p == permission && n == name)
        {
            return Ok(());
        }
        let (address, queue) = split_fqqn(name);
        let of_queue = queue.and_then(|_| settings.security.exact(name));
        let permissions = of_queue.or_else(|| {
            settings
                .security
                .most_specific(&settings.lookup_name(address))
        });
        if permissions
            .is_some_and(|permissions| permissions.allows(permission, &self.identity.roles))
        {
            self.granted = Some((permission, name.clone()));
            return Ok(());
        }
        Err(Refusal::NotAuthorized {
            user: self.identity.user.clone(),
            permission,
            address: address.into(),
            queue: queue.map(Into::into),
        })
    }
}

impl Engine {
    /// Whether a user may do something, by the session's name.
    pub(crate) fn authorize(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        let session = self
            .clients
            .get_mut(from)
            .and_then(|client| client.sessions.get_mut(&session));
        let session = session.ok_or(Refusal::Unknown("session"))?;
        let end = session.check(&self.settings, permission, name);
        if end.is_err() {
            let user = session.identity.user.clone();
            self.note_denied(user, permission, name);
        }
        end
    }

    /// Whether a user may do something with a queue: what the security settings say of its FQQN, else of its address.
    pub(crate) fn authorize_queue(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        address: &str,
        queue: &str,
    ) -> Result<(), Refusal> {
        if !self.settings.security_enabled {
            return Ok(());
        }
        let name = format!("{address}{QUALIFIER}{queue}").into();
        self.authorize(from, session, permission, &name)
    }

    /// A client begins a session.
    pub(crate) fn open_session(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        mut session: Session,
        turn: &mut Turn<'_>,
    ) {
        session.since = turn.now.wall;
        if let Some(client) = self.clients.get_mut(from) {
            client.sessions.insert(id, Box::new(session));
            self.management.sessions += 1;
        }
        self.hold_on_full_disk(from, turn);
        self.notify_of_session(from, id, true, turn);
    }

    /// The consumers of a session, with their queues.
    pub(crate) fn consumers_of(
        &self,
        client: ConnectionId,
        session: SessionId,
    ) -> impl Iterator<Item = (ConsumerId, &Queue, &Consumer)> {
        let consumers = self.clients.get(client).map(|client| &client.consumers);
        let all = consumers
            .into_iter()
            .flatten()
            .filter_map(move |(id, queue)| {
                let queue = self.state.queues.get(*queue)?;
                Some((*id, queue, queue.consumers.get(&(client, *id))?))
            });
        all.filter(move |(_, _, consumer)| consumer.session == session)
    }

    /// A session ends: its open transactions are rolled back, its consumers close, its uploads are given up.
    pub(crate) fn close_session(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        lost: bool,
        turn: &mut Turn<'_>,
    ) {
        let Some(client) = self.clients.get(from) else {
            return;
        };
        let open = client
            .transactions
            .iter()
            .filter(|(_, transaction)| transaction.session == id);
        let transactions: Vec<_> = open.map(|(id, _)| *id).collect();
        let of_session = |consumer: &ConsumerId, queue: &QueueId| {
            let queue = self.state.queues.get(*queue);
            queue.and_then(|queue| queue.session_of((from, *consumer))) == Some(id)
        };
        let consumers: Vec<_> = client
            .consumers
            .iter()
            .filter(|(c, q)| of_session(c, q))
            .map(|(c, _)| *c)
            .collect();
        for transaction in transactions {
            self.rollback_transaction(from, transaction, None, turn);
        }
        if lost {
            self.lose_branches(from, Some(id), turn);
        }
        self.leave_termini(from, Some(id), lost, turn);
        for consumer in consumers {
            self.close_consumer((from, consumer), lost, turn);
        }
        self.abort_uploads(from, Some(id), turn);
        self.leave_branches(from, id);
        self.refuse_room(from, id, turn);
        self.notify_of_session(from, id, false, turn);
        let client = self.clients.get_mut(from);
        if let Some(session) = client.and_then(|client| client.sessions.remove(&id)) {
            self.said.forget(*session);
        }
    }
}
