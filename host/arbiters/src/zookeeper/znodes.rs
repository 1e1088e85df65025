// SPDX-License-Identifier: Apache-2.0
//! The znodes of one lock, where Artemis's lock manager has its own.
//!
//! ```text
//! /<namespace>/<node id>/locks/leases/lease-0000000000   the broker that holds the lock; ephemeral
//! /<namespace>/<node id>/locks/leases/_c_…-lease-N       the same for an Artemis broker, written by Curator
//! /<namespace>/<node id>/activation-sequence             the epoch: eight bytes, big-endian, as Artemis writes it
//! /<namespace>/<node id>/register                        the epoch, the holder and the in-sync set
//! /<namespace>/hind-pairs/<pair key>                     the node id of a pair
//! ```
//! Every change is one transaction. Curator adds its child to `leases` and holds the lock only if it then finds no other; Hind
//! adds its child only to an empty `leases`. A Curator child beside Hind's is therefore a failed attempt.

use std::time::Duration;

use hind_ha::arbiter::codec::{register_from_bytes, register_to_bytes};
use hind_ha::arbiter::identity::IdentityQuestion;
use hind_ha::arbiter::{Answer, Question, Register};
use hind_ha::identity::{BrokerId, NodeId};
use hind_ha::policy::ZooKeeper;
use zookeeper_client::{Acls, Client, CreateMode, Error, MultiWriteError, Stat};

use crate::lock::node_id;

/// When to look again at a lock that another broker holds.
const AGAIN: Duration = Duration::from_millis(250);
/// How often a transaction is tried when the znodes change under it.
const ATTEMPTS: usize = 3;
const LEASE: &str = "lease-0000000000";
/// The parent of the records of pairs, in place of the name of a lock.
pub(super) const PAIRS: &str = "hind-pairs";

pub(super) enum Failure {
    /// The session is intact, but the request cannot succeed until an operator acts.
    Refused(String),
    Session(Error),
}

/// One request's view of a lock.
pub(super) struct Znodes<'a> {
    client: &'a Client,
    trusted: Duration,
    broker: BrokerId,
    base: String,
    register: String,
    sequence: String,
    leases: String,
    lease: String,
}

struct Snapshot {
    register: Option<Register>,
    register_version: Option<i32>,
    /// This broker's lease node, possibly of an earlier session.
    own_lease: Option<Stat>,
    is_taken: bool,
}

impl<'a> Znodes<'a> {
    pub fn new(client: &'a Client, options: &ZooKeeper, name: &str, broker: BrokerId) -> Self {
        let base = match options.namespace.as_deref() {
            Some(namespace) => format!("/{}/{name}", namespace.trim_matches('/')),
            None => format!("/{name}"),
        };
        Self {
            client,
            trusted: client.session_timeout() * options.session_percent / 100,
            broker,
            register: format!("{base}/register"),
            sequence: format!("{base}/activation-sequence"),
            leases: format!("{base}/locks/leases"),
            lease: format!("{base}/locks/leases/{LEASE}"),
            base,
        }
    }

    pub async fn answer(&self, question: &Question) -> Result<Answer, Failure> {
        let mut found = self.read().await?;
        let Question::Set { expected, value } = question else {
            return Ok(found.stands());
        };
        let allows = |found: &Snapshot| found.register == *expected && !found.is_taken;
        if !allows(&found) {
            found = self.read_latest().await?;
        }
        let mut attempts = 0;
        while allows(&found) {
            attempts += 1;
            match self.write(&found, value).await {
                Ok(()) => {
                    return Ok(Answer::Done {
                        trusted: self.trusted,
                    });
                }
                Err(error) if attempts == ATTEMPTS => return Err(self.failure(error)),
                // The lock is new, or ZooKeeper has deleted the empty container nodes that Curator made.
                Err(Error::NoNode) => self.create_parents().await.map_err(|it| self.failure(it))?,
                // Another client was faster, or an earlier request of this broker took effect late.
                Err(Error::BadVersion | Error::NodeExists | Error::NotEmpty) => {}
                Err(error) => return Err(self.failure(error)),
            }
            found = self.read_latest().await?;
        }
        Ok(found.stands())
    }

    /// Reads or stores the node id of a pair, if these are the znodes of [`PAIRS`].
    pub async fn identify(&self, question: IdentityQuestion) -> Result<Option<NodeId>, Failure> {
        let path = format!("{}/{}", self.base, question.key);
        self.require_chroot().await?;
        if let Some(node) = question.store {
            let stored = self.store(&path, &node.0).await;
            return stored.map(|()| Some(node)).map_err(|it| self.failure(it));
        }
        let synced = self.client.sync(&path).await;
        synced.map_err(|error| self.failure(error))?;
        let record = self.optional(self.client.get_data(&path).await)?;
        let node = record.map(|(it, _)| node_id(&it, format_args!("the znode {path}")));
        node.transpose().map_err(Failure::Refused)
    }

    async fn store(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        let persistent = CreateMode::Persistent.with_acls(Acls::anyone_all());
        self.client.mkdir(&self.base, &persistent).await?;
        match self.client.create(path, data, &persistent).await {
            Err(Error::NodeExists) => self.client.set_data(path, data, None).await.map(drop),
            created => created.map(drop),
        }
    }

    /// Reads after the server has caught up with its leader.
    async fn read_latest(&self) -> Result<Snapshot, Failure> {
        let synced = self.client.sync(&self.register).await;
        synced.map_err(|error| self.failure(error))?;
        self.read().await
    }

    async fn read(&self) -> Result<Snapshot, Failure> {
        let stored = self.optional(self.client.get_data(&self.register).await)?;
        let register = match &stored {
            Some((bytes, _)) => Some(register_from_bytes(bytes).ok_or_else(|| {
                Failure::Refused(format!(
                    "the znode {} is damaged or was not written by Hind",
                    self.register
                ))
            })?),
            None => self.require_chroot().await.map(|()| None)?,
        };
        let (own_lease, is_taken) = match self.optional(self.client.get_data(&self.lease).await)? {
            Some((holder, stat)) if holder == self.broker.to_string().as_bytes() => {
                (Some(stat), false)
            }
            Some(_) => (None, true),
            None => {
                let children = self.optional(self.client.list_children(&self.leases).await)?;
                (None, children.is_some_and(|it| !it.is_empty()))
            }
        };
        Ok(Snapshot {
            register,
            register_version: stored.map(|(_, stat)| stat.version),
            own_lease,
            is_taken,
        })
    }

    async fn require_chroot(&self) -> Result<(), Failure> {
        let chroot = self.client.path();
        if chroot == "/"
            || self
                .optional(self.client.check_stat("/").await)?
                .flatten()
                .is_some()
        {
            return Ok(());
        }
        Err(Failure::Refused(format!(
            "the chroot {chroot} does not exist (create that znode, or correct connect-string)"
        )))
    }

    async fn create_parents(&self) -> Result<(), Error> {
        let persistent = CreateMode::Persistent.with_acls(Acls::anyone_all());
        self.client.mkdir(&self.leases, &persistent).await?;
        match self
            .client
            .create(&self.sequence, &[0; 8], &persistent)
            .await
        {
            Ok(_) | Err(Error::NodeExists) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Writes `value` and takes, keeps or frees the lock, if everything is still as `found`.
    async fn write(&self, found: &Snapshot, value: &Register) -> Result<(), Error> {
        let persistent = CreateMode::Persistent.with_acls(Acls::anyone_all());
        let ephemeral = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
        let me = self.broker.to_string();
        let keeps = value.holder == self.broker;
        let mut writer = self.client.new_multi_writer();
        match &found.own_lease {
            Some(stat) if keeps && stat.ephemeral_owner == self.client.session_id().0 => {
                writer.add_check_version(&self.lease, stat.version)?;
            }
            Some(stat) => {
                writer.add_delete(&self.lease, Some(stat.version))?;
                if keeps {
                    writer.add_create(&self.lease, me.as_bytes(), &ephemeral)?;
                }
            }
            None if keeps => {
                // A transaction has no test for "no children", but deleting the parent fails if there are any.
                let (acls, _) = self.client.get_acl(&self.leases).await?;
                let same_acls = CreateMode::Persistent.with_acls(Acls::new(&acls));
                writer.add_delete(&self.leases, None)?;
                writer.add_create(&self.leases, &[], &same_acls)?;
                writer.add_create(&self.lease, me.as_bytes(), &ephemeral)?;
            }
            None => {}
        }
        let bytes = register_to_bytes(value);
        match found.register_version {
            Some(version) => writer.add_set_data(&self.register, &bytes, Some(version))?,
            None => writer.add_create(&self.register, &bytes, &persistent)?,
        }
        let sequence = i64::try_from(value.epoch).unwrap_or(i64::MAX);
        writer.add_set_data(&self.sequence, &sequence.to_be_bytes(), None)?;
        match writer.commit().await {
            Ok(_) => Ok(()),
            Err(
                MultiWriteError::RequestFailed { source }
                | MultiWriteError::OperationFailed { source, .. },
            ) => Err(source),
        }
    }

    fn optional<T>(&self, read: Result<T, Error>) -> Result<Option<T>, Failure> {
        match read {
            Ok(found) => Ok(Some(found)),
            Err(Error::NoNode) => Ok(None),
            Err(error) => Err(self.failure(error)),
        }
    }

    fn failure(&self, error: Error) -> Failure {
        let path = format!("{}{}", self.client.path().trim_end_matches('/'), self.base);
        match error {
            Error::NoAuth => Failure::Refused(format!(
                "NoAuth for {path} (the ACLs there must let this broker read, write, create and delete; Hind does not log in by \
                 SASL or digest)"
            )),
            Error::NoNode
            | Error::NodeExists
            | Error::NotEmpty
            | Error::BadVersion
            | Error::BadArguments(_)
            | Error::InvalidAcl
            | Error::NoChildrenForEphemerals
            | Error::QuotaExceeded => Failure::Refused(format!("{path}: {error}")),
            error => Failure::Session(error),
        }
    }
}

impl Snapshot {
    fn stands(self) -> Answer {
        Answer::Stands {
            register: self.register,
            leased: self.is_taken.then_some(AGAIN),
        }
    }
}
