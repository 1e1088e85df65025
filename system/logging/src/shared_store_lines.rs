// SPDX-License-Identifier: Apache-2.0
//! The log lines about the further brokers and the lease of a shared store.

use hind_ha::shared_store::SharedStoreEvent;

use super::catalogue::{disks, pair};
use super::line::Line;

pub(crate) fn line(event: &SharedStoreEvent) -> Line {
    match event {
        SharedStoreEvent::AwaitsBackupLock => pair::AWAITING_BACKUP_LOCK.line(
            "Waiting to become backup node: another backup holds the backup lock. This server moves up when that one \
             stops or becomes active.",
        ),
        SharedStoreEvent::NotForced => pair::FORCE_IGNORED.line(
            "Ignored the request to force activation: another backup of this shared store holds the backup lock. Force \
             that one, or stop it first.",
        ),
        SharedStoreEvent::LeaseOver => disks::LOCK_UNCONFIRMED.line(
            "The file server has not confirmed the lock of the shared store, so another broker may take over. Client traffic \
             is suspended until it answers; check the file server and the mount.",
        ),
        SharedStoreEvent::TooOld { address, level } => pair::WAITING_BROKER_TOO_OLD.line(format!(
            "The broker at {} waits for the shared store, but does not support its format level {level}. It cannot take \
             over, and is not announced to clients. Upgrade it.",
            address.as_deref().unwrap_or("an unknown address")
        )),
    }
}
