// SPDX-License-Identifier: Apache-2.0
//! The one decision who may read the bodies and properties of a queue or a history.
//!
//! Only [`Clients::may_read`] makes a [`BodyAccess`], and the code that opens a consumer, shows a message or begins an archive
//! takes one. So a new way to messages does not compile without this check.

mod denied_queues;
mod management_rules;

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::QueueId;
use hind_model::management::reading::{Queues, Reading};
use hind_model::security::permissions::Permission;

use super::Clients;
use crate::keys::SessionKey;
use crate::store::Store;

pub(crate) use denied_queues::DeniedQueues;
pub(crate) use management_rules::{CHECK, Rules, permission_for};

/// The proof that [`Clients::may_read`] has allowed a [`Request`].
#[derive(Clone, Debug)]
pub(crate) struct BodyAccess {
    denied: DeniedQueues,
}

impl BodyAccess {
    /// The queues whose messages a reader of a history must not get.
    pub fn denied(&self) -> DeniedQueues {
        self.denied.clone()
    }
}

/// What a caller wants to read, and by which way.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    /// A queue, by a consumer or a browser.
    Queue {
        id: QueueId,
        /// The name that the client has given.
        asked: &'a Arc<str>,
        /// `consume` or `browse`.
        permission: Permission,
        /// The queue is a subscription of the caller's MQTT session. It stays with the session when that changes its owner.
        is_of_session: bool,
    },
    /// The history of an address.
    History(&'a Arc<str>, HistoryUse),
    /// What a method of management shows. `resource` is a part of the permission's address, such as `queue.orders`.
    Management {
        resource: &'a str,
        method: &'a str,
        reading: Reading<'a>,
    },
    /// All messages, as an archive.
    Archive,
}

/// Where the messages of a history go.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HistoryUse {
    /// To the caller, without those of the queues that it may not browse.
    Reading,
    /// To their own address, where a message that was sent to one queue goes only there.
    Replay,
    /// To another address.
    Copy,
}

impl Clients {
    /// Decides whether the caller may read messages. A refusal of management's rules is not yet reported as a denial.
    pub(crate) fn may_read(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        request: Request<'_>,
    ) -> Result<BodyAccess, Refusal> {
        let mut denied = DeniedQueues::default();
        match request {
            Request::Queue {
                id,
                asked,
                permission,
                is_of_session,
            } => {
                let queue = store.queue(id);
                let queue = queue.ok_or_else(|| Refusal::QueueMissing(Arc::clone(asked)))?;
                let name = Arc::clone(queue.name());
                if store.settings().security_enabled {
                    let fqqn = match split_fqqn(asked) {
                        (address, Some(_)) if !address.is_empty() => Arc::clone(asked),
                        _ => queue.fqqn().into(),
                    };
                    self.authorize_again(store, caller, permission, &fqqn)?;
                }
                check_not_archive(store, caller, &name)?;
                self.check_not_private(store, caller, permission, &name)?;
                if !is_of_session {
                    self.check_subscriber(store, caller, id)?;
                }
            }
            Request::History(address, of) => {
                let (from, session) = (caller.connection, caller.session);
                self.authorize(store, from, session, Permission::Browse, address)?;
                let found = self.session_mut(from, session);
                let found = found.ok_or(Refusal::Unknown("session"))?;
                denied = DeniedQueues::of(store, address, &found.identity);
                let obstacle = match of {
                    HistoryUse::Reading => denied.anycast(store),
                    HistoryUse::Replay => None,
                    HistoryUse::Copy => denied.first(),
                };
                if let Some(queue) = obstacle {
                    self.authorize(store, from, session, Permission::Browse, queue)?;
                }
            }
            Request::Management {
                resource,
                method,
                reading,
            } => {
                if let (Queues::Own, Some(queue)) =
                    (reading.queues, resource.strip_prefix("queue."))
                {
                    check_not_archive(store, caller, queue)?;
                }
                let check = |rules: &Rules<'_>| rules.check_reading(resource, method, reading);
                Rules::apply(store, self, caller, check).unwrap_or(Ok(()))?;
            }
            Request::Archive => {
                let check = |rules: &Rules<'_>| rules.check_browsing_all();
                Rules::apply(store, self, caller, check).unwrap_or(Ok(()))?;
            }
        }
        Ok(BodyAccess { denied })
    }

    /// Checks a permission that may have been checked and counted already, before the queue was created.
    fn authorize_again(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        let session = self.session_mut(caller.connection, caller.session);
        match session.is_some_and(|it| it.authorize(store.settings(), permission, name).is_ok()) {
            true => Ok(()),
            false => self.authorize(store, caller.connection, caller.session, permission, name),
        }
    }
}

/// Checks that the queue of this name is not the reply queue of another connection's backup. No permission overrides that.
pub(crate) fn check_not_archive(
    store: &Store,
    caller: SessionKey,
    queue: &str,
) -> Result<(), Refusal> {
    match store.queues().named(queue) {
        Some(it) if it.carries_archive() && it.owner() != Some(caller.connection) => {
            Err(Refusal::NotOwner(format!(
                "The queue {queue} carries a backup. Only the connection that began the backup may use it"
            )))
        }
        _ => Ok(()),
    }
}
