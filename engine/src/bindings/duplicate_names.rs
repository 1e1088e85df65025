// SPDX-License-Identifier: Apache-2.0
//! Repairs stored queues that share a name, which versions up to 0.4.0 could create.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;

use crate::journal::record::{QueueRecord, Record};
use crate::notice::Notice;
use crate::store::Store;
use crate::turn::Turn;

/// Leaves each shared name to its oldest queue, and renames the others to `NAME.duplicate-ID`. The new names are journalled, so a
/// backup has them too.
pub(crate) fn rename_duplicates(store: &mut Store, turn: &mut Turn<'_>) {
    for id in store.queues().duplicates() {
        let Some(queue) = store.queue(id) else {
            continue;
        };
        let mut name = Arc::clone(queue.name());
        while store.queues().named(&name).is_some() {
            name = format!("{name}.duplicate-{id}").into();
        }
        turn.notices.push(Notice::DuplicateQueueRenamed {
            queue: Arc::clone(queue.name()),
            address: Arc::clone(queue.address_name()),
            renamed: Arc::clone(&name),
            messages: store.message_count(id),
        });
        // The configuration does not have the new name, so `config-delete-queues` would delete the queue.
        let options = QueueOptions {
            configuration_managed: false,
            ..queue.options().clone()
        };
        let record = QueueRecord {
            name,
            options: options.to_record(),
            ..queue.record().clone()
        };
        store.write(None, &[Record::Queue(record)], true, turn);
    }
}
