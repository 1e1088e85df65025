// SPDX-License-Identifier: Apache-2.0
//! The engine's state of a connection: its sessions, consumers, transactions and transfers.

pub(crate) mod blocks;
pub(crate) mod connection_names;
pub(crate) mod facts;
pub(crate) mod metadata;
pub(crate) mod reserved;
pub(crate) mod reviews;
pub(crate) mod role;
pub(crate) mod traffic;
pub(crate) mod transaction;
pub(crate) mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::command::Producer;
use hind_model::event::Refusal;
use hind_model::id::{
    AddressId, ClientSessionId, ConsumerId, DownloadId, QueueId, SessionId, TransactionId, UploadId,
};
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::rights::{PeerRole, Rights, Roles};
use hind_model::security::user::Identity;
use hind_model::settings::matches::Principal;
use hind_model::time::Instant;

use crate::journal::Position;
use crate::queue::scoped_name;
use crate::settings::{ClusteredSettings, Settings};
use crate::state::bridge_id_cache::Stream;
use crate::store::receipts::Caches;
use facts::ConnectionFacts;
use reserved::is_reserved;
use transaction::{Association, Transaction};
use transfer::{Download, Upload};

/// The engine's state of one connection.
#[derive(Debug, Default)]
pub struct Client {
    /// The sessions. Boxed, because most clients have one and a node of the map has space for eleven.
    pub sessions: BTreeMap<SessionId, Box<Session>>,
    /// Which queue each of its consumers is on.
    pub consumers: BTreeMap<ConsumerId, QueueId>,
    /// The temporary queues that are deleted with the connection.
    pub temporary: BTreeSet<QueueId>,
    /// The large bodies being uploaded.
    pub uploads: BTreeMap<UploadId, Upload>,
    /// The large bodies being downloaded.
    pub downloads: BTreeMap<DownloadId, Download>,
    /// How many downloads are running; the others wait.
    pub(crate) downloading: usize,
    /// The MQTT session that it is attached to.
    pub client_session: Option<ClientSessionId>,
    /// Whether its subscriptions need the permission to create durable queues, even for non-durable ones.
    pub durable_leave: bool,
    /// Its open transactions.
    pub transactions: BTreeMap<TransactionId, Transaction>,
    /// The XA branches that its sessions are associated with.
    pub(crate) associations: BTreeMap<TransactionId, Association>,
    /// Whether it has ever worked on an XA branch.
    pub(crate) has_branches: bool,
    /// Whether it has ended, and is being closed over several turns.
    pub(crate) is_closing: bool,
    /// When it got its MQTT session, ms since 1970; later than all connections that other nodes had reported by then.
    pub(crate) attached_at: u64,
    /// Until when its next send may wait for the grouping handler.
    pub(crate) group_deadline: Option<Instant>,
    /// Whether it has ever had a no-local consumer.
    pub no_local: bool,
    /// Always 0.
    #[deprecated(note = "the engine keeps the position of a connection with its journal")]
    pub last: Position,
    /// Its protocol and socket addresses.
    pub facts: Arc<ConnectionFacts>,
    pub(crate) traffic: Option<Arc<traffic::Traffic>>,
    /// When it connected, ms since 1970.
    pub since: u64,
    /// The address it last sent to, so that the next send need not look it up.
    pub last_address: Option<(Arc<str>, AddressId)>,
    /// The last address for which the loss of its forwarded messages was logged.
    pub(crate) last_dropped: Option<Arc<str>>,
    pub(crate) role: role::Role,
    /// The node at its other end, if that takes named transfers.
    pub(crate) naming_peer: Option<Arc<str>>,
    /// The host's verdicts on the logins whose rights have changed, for the sessions that are opened later.
    pub(crate) rights: Vec<Rights>,
    /// The name that it gave in its latest login, if that is not its user's.
    pub(crate) given_name: Option<Arc<str>>,
    /// For the audit log: its identity when it last closed a session.
    pub(crate) last_caller: Option<Box<str>>,
    /// The common name in its certificate.
    pub(crate) common_name: Option<Arc<str>>,
    /// Its first refusal. The later messages of a Hind bridge get it too, so that none overtakes the refused one.
    pub(crate) first_refusal: Option<Box<hind_model::event::Refusal>>,
}

impl Client {
    /// The client id, if a session has set one.
    pub fn client_id(&self) -> Option<&str> {
        let mut sessions = self.sessions.values();
        let named = sessions.find_map(|session| session.client_id.as_deref());
        named.filter(|name| !name.is_empty())
    }
}

/// One session: an authenticated user and its options.
#[derive(Debug)]
pub struct Session {
    /// The authenticated user.
    pub identity: Identity,
    /// The client id, if there is one.
    pub client_id: Option<Arc<str>>,
    /// When it was opened, ms since 1970.
    pub since: u64,
    /// The timeout of the XA branches that it begins; `None`: the configured one.
    pub branch_timeout: Option<Duration>,
    /// The metadata that the client has set.
    pub metadata: BTreeMap<Arc<str>, Arc<str>>,
    /// Whether delivery to its consumers is stopped.
    pub stopped: bool,
    /// The producers that the client has declared, each with its creation time in ms since 1970.
    pub(crate) producers: BTreeMap<u64, (Producer, u64)>,
    /// The stream and the priority of the last message that it has sent as a bridge, with their caches.
    pub(crate) bridge_stream: Option<Box<((Stream, u8), Caches)>>,
    /// What it is for, if it is another broker's.
    pub(crate) role: Option<PeerRole>,
    /// The name that its client gave, if that is not its user's.
    pub(crate) given_name: Option<Arc<str>>,
    /// `allowed-client-ids` does not allow its client id, which therefore grants nothing.
    pub(crate) has_foreign_client_id: bool,
    /// The shared subscription that it has last asked for, which may have a [scoped name](scoped_name).
    pub(crate) joined: Option<QueueId>,
    /// The roles that its login gave. `identity` has the present ones.
    login_roles: Roles,
    /// Its login is no longer valid.
    pub(crate) is_withdrawn: bool,
    granted: Option<(Permission, Arc<str>)>,
    /// Whether it is exempt from permission checks.
    trusted: bool,
}

impl Session {
    /// A session of this user.
    pub fn new(identity: Identity, client_id: Option<Arc<str>>) -> Self {
        Self {
            trusted: identity.is_member,
            role: None,
            given_name: None,
            has_foreign_client_id: false,
            joined: None,
            login_roles: Arc::clone(&identity.roles),
            is_withdrawn: false,
            identity,
            client_id,
            since: 0,
            branch_timeout: None,
            metadata: BTreeMap::new(),
            stopped: false,
            producers: BTreeMap::new(),
            bridge_stream: None,
            granted: None,
        }
    }

    /// Exempts the session from permission checks.
    pub(crate) fn trust(&mut self) {
        self.trusted = true;
    }

    /// A trusted session, for work that the broker does on an already authorized request.
    pub(crate) fn internal() -> Self {
        Self {
            trusted: true,
            ..Self::new(Identity::default(), None)
        }
    }

    /// Whether no permission check applies to it.
    pub(crate) const fn is_trusted(&self) -> bool {
        self.trusted
    }

    /// Applies a verdict if it is about this session's login. Returns whether the session has lost a role.
    pub(crate) fn apply(&mut self, rights: &Rights) -> bool {
        let (user, login_roles) = &rights.login;
        if (user, login_roles) != (&self.identity.user, &self.login_roles) {
            return false;
        }
        let before = std::mem::replace(
            &mut self.identity.roles,
            rights.roles.clone().unwrap_or_default(),
        );
        (self.is_withdrawn, self.granted) = (rights.roles.is_none(), None);
        !self.identity.roles.is_superset(&before)
    }

    /// The names that `{user}` and `{clientId}` stand for.
    pub(crate) fn principal(&self) -> Principal<'_> {
        Principal {
            user: &self.identity.user,
            client_id: self
                .client_id
                .as_deref()
                .filter(|_| !self.has_foreign_client_id)
                .unwrap_or_default(),
        }
    }

    fn refusal(&self, permission: Permission, address: &str, queue: Option<&str>) -> Refusal {
        match self.is_withdrawn {
            true => Refusal::NotAuthenticated {
                user: Some(self.identity.user.to_string()),
                subject: None,
            },
            false => Refusal::NotAuthorized {
                user: self.identity.user.clone(),
                permission,
                address: address.into(),
                queue: queue.map(Into::into),
            },
        }
    }

    /// Whether a permission is cached.
    pub(crate) fn has_grant(&self) -> bool {
        self.granted.is_some()
    }

    /// Clears the cached permission.
    pub(crate) fn forget_grant(&mut self) {
        self.granted = None;
    }

    /// Checks a permission (manual, chapter Authentication & Authorization). Only one security setting applies: that of
    /// this exact FQQN, or else the most specific match of the address.
    ///
    /// # Errors
    /// No role of the user has the permission there.
    pub fn authorize(
        &mut self,
        settings: &ClusteredSettings,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        self.authorize_unless(settings, permission, name, || {
            is_reserved(settings, permission, name)
        })
    }

    /// Whether the session needs no permissions, or this is the last one that it was granted.
    #[inline]
    pub(crate) fn was_granted(
        &self,
        settings: &Settings,
        permission: Permission,
        name: &Arc<str>,
    ) -> bool {
        !settings.security_enabled
            || self.trusted
            || (self.granted.as_ref()).is_some_and(|(p, n)| *p == permission && n == name)
    }

    /// `is_reserved` tells whether only cluster members have the permission.
    pub(crate) fn authorize_unless(
        &mut self,
        settings: &Settings,
        permission: Permission,
        name: &Arc<str>,
        is_reserved: impl FnOnce() -> bool,
    ) -> Result<(), Refusal> {
        if self.was_granted(settings, permission, name) {
            return Ok(());
        }
        let (address, queue) = split_fqqn(name);
        if !is_reserved()
            && rule_on(settings, name, self.principal()).is_some_and(|(_, permissions)| {
                permissions.allows(permission, &self.identity.roles)
            })
        {
            self.granted = Some((permission, name.clone()));
            return Ok(());
        }
        Err(self.refusal(permission, address, queue))
    }

    /// Checks a permission on a name that is no FQQN, whatever it contains.
    pub(crate) fn check_address(
        &self,
        settings: &ClusteredSettings,
        permission: Permission,
        address: &str,
    ) -> Result<(), Refusal> {
        let is_granted = || {
            let rule = settings
                .security
                .rule_for(&settings.lookup_name(address), self.principal());
            rule.is_some_and(|(_, it)| it.allows(permission, &self.identity.roles))
                && !is_reserved(settings, permission, address)
        };
        if !settings.security_enabled || self.trusted || is_granted() {
            return Ok(());
        }
        Err(self.refusal(permission, address, None))
    }
}

/// The security setting of this exact FQQN, or else the most specific match of the address; with its match.
pub(crate) fn rule_on<'a>(
    settings: &'a Settings,
    name: &'a str,
    who: Principal<'_>,
) -> Option<(&'a str, &'a Permissions)> {
    let (address, queue) = split_fqqn(name);
    let of_queue = queue.and_then(|_| rule_of_queue(settings, name));
    of_queue.or_else(|| {
        settings
            .security
            .rule_for(&settings.lookup_name(address), who)
    })
}

/// The security setting of this exact FQQN, with its match. A queue with a scoped name also has that of its plain name.
pub(crate) fn rule_of_queue<'a>(
    settings: &'a Settings,
    fqqn: &'a str,
) -> Option<(&'a str, &'a Permissions)> {
    let exact = |name: &'a str| Some((name, settings.security.exact(name)?));
    exact(fqqn).or_else(|| exact(scoped_name::plain(fqqn, split_fqqn(fqqn).0)?))
}
