// SPDX-License-Identifier: Apache-2.0
//! What the engine knows of a client: its sessions, and where its consumers and transactions are.

pub(crate) mod blocks;
pub(crate) mod facts;
pub(crate) mod metadata;
pub(crate) mod transaction;
pub(crate) mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::{
    AddressId, ClientSessionId, ConsumerId, DownloadId, QueueId, SessionId, TransactionId, UploadId,
};
use hind_model::security::permissions::Permission;
use hind_model::security::user::Identity;

use crate::settings::Settings;
use crate::storage::Position;
use facts::ConnectionFacts;
use transaction::{AtWork, Transaction};
use transfer::{Download, Upload};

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
