// SPDX-License-Identifier: Apache-2.0
//! A hash of the durable state, to compare two states cheaply. The simulator calls it constantly, so data is hashed in place
//! rather than formatted where possible.

use std::fmt::{self, Write};
use std::hash::{Hash, Hasher};

use hind_model::message::{Body, Message};
use rustc_hash::FxHasher;

use super::State;
use crate::journal::record::RowKey;

/// A hasher that also accepts formatted text.
#[derive(Default)]
struct Digest(FxHasher);

impl Write for Digest {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.write(text.as_bytes());
        Ok(())
    }
}

impl Digest {
    fn add(&mut self, what: fmt::Arguments<'_>) {
        self.write_fmt(what).expect("hashing cannot fail");
    }

    fn message(&mut self, message: &Message) {
        // No `..`: a new field must be added to the hash.
        let Message {
            id,
            address,
            kind,
            durable,
            priority,
            timestamp,
            expiration,
            user_id,
            published,
            original,
            properties,
            body,
        } = message;
        let times = (timestamp, expiration);
        (id, address, *kind as u8, durable, priority, times, user_id).hash(&mut self.0);
        if published.is_some() {
            self.add(format_args!("{published:?}"));
        }
        if let Some(original) = original {
            original.hash(&mut self.0);
        }
        properties.encoded().hash(&mut self.0);
        match body {
            Body::Inline(bytes) => bytes.hash(&mut self.0),
            Body::Large(large) => large.hash(&mut self.0),
        }
    }
}

impl State {
    /// A hash that is equal for two states if their durable parts are equal, and otherwise only by collision.
    pub fn durable_digest(&self) -> u64 {
        let mut digest = Digest::default();
        for address in self.addresses.iter() {
            digest.add(format_args!("{:?}", address.record));
        }
        for queue in self.queues.iter().filter(|queue| queue.is_stored()) {
            digest.add(format_args!("{:?}", *queue.record()));
            let entries = queue.entries().map(|(_, entry)| entry);
            let logged = entries.filter(|it| it.paged.is_none() && queue.logs(&it.message));
            let mut all = Vec::from_iter(logged.map(|it| (&it.message, it.attempts, it.scheduled)));
            all.extend(
                self.arriving_on(queue)
                    .map(|it| (&it.message, 0, it.scheduled)),
            );
            all.sort_by_key(|(message, ..)| message.id);
            for (message, attempts, scheduled) in all {
                (message.id, attempts, scheduled).hash(&mut digest.0);
                digest.message(message);
            }
        }
        let lines = self.page_lines().into_iter();
        let lines = lines.chain(self.client_sessions.lines());
        let lines = lines.chain(self.histories.lines(&self.pages));
        for line in lines.chain(self.prepared.lines()) {
            line.hash(&mut digest.0);
        }
        digest.add(format_args!("{:?} {:?}", self.made, self.merged));
        let owners = self.owners.stored().filter(|it| self.has_owned(it.0));
        owners.for_each(|it| it.hash(&mut digest.0));
        for binding in self.remote_bindings.iter() {
            binding.hash(&mut digest.0);
        }
        // Below format level 5, the marks of a merge are only in memory.
        let entries = self.cluster_entries.iter();
        for entry in entries.filter(|it| !matches!(it.row.key(), RowKey::Merged(_))) {
            let (key, value) = entry.texts();
            (entry.id, key, entry.time, value).hash(&mut digest.0);
        }
        for message in self.retained.iter() {
            digest.add(format_args!("{message:?}"));
        }
        for (address, age, id) in self.duplicates.iter() {
            digest.add(format_args!("{address} {age} {id:?}"));
        }
        digest.0.finish()
    }

    /// The parts of [`State::durable_digest`] other than addresses, queues, pages, branches and duplicate ids, for a report.
    #[doc(hidden)]
    pub fn table_lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.client_sessions.lines());
        lines.push(format!("{:?} {:?}", self.made, self.merged));
        lines.extend(self.owners.stored().map(|it| format!("{it:?}")));
        lines.extend(self.remote_bindings.iter().map(|it| format!("{it:?}")));
        let entries = self.cluster_entries.iter();
        let stored = entries.filter(|it| !matches!(it.row.key(), RowKey::Merged(_)));
        lines.extend(stored.map(|it| format!("{it:?}")));
        lines.extend(self.retained.iter().map(|it| format!("{it:?}")));
        lines
    }
}
