// SPDX-License-Identifier: Apache-2.0
//! The cache of a router, which sends a key to the same node again.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_config::broker::connection_routers::Cache as Settings;
use hind_model::time::Instant;

/// The most entries. A further one replaces the one that has been unused for longest.
const ENTRIES_MAX: usize = 100_000;
/// A longer key is not cached, in bytes.
const KEY_MAX: usize = 512;
/// The most entries that one call of [`Cache::expire`] removes.
const EXPIRED_MAX: usize = 1_000;

/// A key and its new node id; `None` if its entry was removed.
pub(crate) type Change = (Arc<str>, Option<Arc<str>>);

/// The node id of each key.
///
/// *Invariant*: `by_use` has the key of each entry, and no other.
#[derive(Debug)]
pub(crate) struct Cache {
    settings: Settings,
    entries: BTreeMap<Arc<str>, Entry>,
    by_use: BTreeMap<Use, Arc<str>>,
    uses: u64,
    /// What a persisted cache has still to store.
    changes: Vec<Change>,
}

/// The time of a use, and its number.
type Use = (Instant, u64);

#[derive(Debug)]
struct Entry {
    node_id: Arc<str>,
    used: Use,
}

impl Cache {
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            entries: BTreeMap::new(),
            by_use: BTreeMap::new(),
            uses: 0,
            changes: Vec::new(),
        }
    }

    /// The node of a key. This counts as a use.
    pub fn get(&mut self, key: &str, now: Instant) -> Option<Arc<str>> {
        let (key, entry) = self.entries.get_key_value(key)?;
        if self.has_expired(entry.used, now) {
            return None;
        }
        let (key, node_id) = (Arc::clone(key), Arc::clone(&entry.node_id));
        self.restore(key, Arc::clone(&node_id), now);
        Some(node_id)
    }

    pub fn put(&mut self, key: &str, node_id: Arc<str>, now: Instant) {
        if key.len() <= KEY_MAX {
            let key = Arc::<str>::from(key);
            self.record((Arc::clone(&key), Some(Arc::clone(&node_id))));
            self.restore(key, node_id, now);
        }
    }

    /// Adds an entry that is stored already.
    pub fn restore(&mut self, key: Arc<str>, node_id: Arc<str>, now: Instant) {
        self.uses += 1;
        let used = (now, self.uses);
        self.by_use.insert(used, Arc::clone(&key));
        if let Some(replaced) = self.entries.insert(key, Entry { node_id, used }) {
            self.by_use.remove(&replaced.used);
        }
        if self.entries.len() > ENTRIES_MAX {
            self.remove_oldest();
        }
    }

    /// Removes some of the entries that have timed out.
    pub fn expire(&mut self, now: Instant) {
        let oldest = self.by_use.keys().take(EXPIRED_MAX);
        let count = oldest.take_while(|it| self.has_expired(**it, now)).count();
        (0..count).for_each(|_| self.remove_oldest());
    }

    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    fn has_expired(&self, (used, _): Use, now: Instant) -> bool {
        (self.settings.timeout).is_some_and(|timeout| now.since(used) >= timeout)
    }

    fn remove_oldest(&mut self) {
        if let Some((_, key)) = self.by_use.pop_first() {
            self.entries.remove(&key);
            self.record((key, None));
        }
    }

    fn record(&mut self, change: Change) {
        if self.settings.is_persisted {
            self.changes.push(change);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(0).after(Duration::from_secs(seconds))
    }

    fn persisted(timeout: Option<Duration>) -> Cache {
        Cache::new(Settings {
            is_persisted: true,
            timeout,
        })
    }

    #[test]
    fn an_entry_times_out_after_its_last_use_and_is_then_removed_from_the_store() {
        let mut cache = persisted(Some(Duration::from_secs(10)));
        cache.put("k", "n".into(), at(0));
        assert_eq!(cache.get("k", at(9)), Some("n".into()));
        cache.expire(at(18));
        assert_eq!(cache.take_changes(), [("k".into(), Some("n".into()))]);
        assert_eq!(cache.get("k", at(19)), None);
        cache.expire(at(19));
        assert_eq!(cache.take_changes(), [("k".into(), None)]);
    }

    #[test]
    fn a_full_cache_drops_its_least_recently_used_entry_and_none_takes_a_long_key() {
        let mut cache = persisted(None);
        for key in 0..ENTRIES_MAX {
            cache.restore(key.to_string().into(), "n".into(), at(0));
        }
        assert!(cache.get("0", at(1)).is_some());
        cache.put(&"k".repeat(KEY_MAX + 1), "n".into(), at(2));
        cache.put("new", "n".into(), at(2));
        let changes = [("new".into(), Some("n".into())), ("1".into(), None)];
        assert_eq!(cache.take_changes(), changes);
        assert_eq!(
            (cache.entries.len(), cache.by_use.len()),
            (ENTRIES_MAX, ENTRIES_MAX)
        );
    }
}
