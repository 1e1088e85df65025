// SPDX-License-Identifier: Apache-2.0
//! The bindings journal: addresses, queues, their paused state and the id counter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use hind_engine::journal::record::{AddressRecord, QueueRecord};
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};

use crate::Error;
use crate::context::{Context, ID_END};
use crate::fields::Fields;
use crate::journal::{Item, Journal, kind};
use crate::settings::{Settings, is_setting};

const MULTICAST: u8 = 0;
const ANYCAST: u8 = 1;
const PAUSED: u16 = 0;

/// *Invariants*: each queue's address exists; no two queues have the same name.
#[derive(Debug, Default)]
pub(crate) struct Bindings {
    pub addresses: BTreeMap<Arc<str>, AddressRecord>,
    /// Each with the name of its address.
    pub queues: BTreeMap<QueueId, (QueueRecord, Arc<str>)>,
    /// The ids of the paused addresses and queues.
    paused: BTreeSet<u64>,
}

impl Bindings {
    /// Also raises the next id above Artemis's counter, and passes the stored settings on.
    pub fn read(
        cx: &mut Context<'_>,
        journal: &Journal,
        settings: &mut Settings,
    ) -> Result<Self, Error> {
        let mut bindings = Self::default();
        for item in &journal.items {
            let read = match item.kind {
                _ if item.id >= ID_END => None,
                kind::ADDRESS => bindings.read_address(item),
                kind::QUEUE => read_queue(item).map(|it| drop(bindings.queues.insert(it.0.id, it))),
                kind::ADDRESS_STATUS | kind::QUEUE_STATUS => bindings.read_status(item),
                kind::ID_COUNTER => {
                    let counter = item.fields().u64().filter(|it| *it < ID_END);
                    counter.map(|counter| cx.next_id = cx.next_id.max(counter + 1))
                }
                kind if is_setting(kind) => {
                    if let Err(what) = settings.read(kind, item.fields().0) {
                        cx.skip(journal.unreadable(item.place, what))?;
                    }
                    continue;
                }
                _ => {
                    cx.skip_unknown(journal.unknown(item))?;
                    continue;
                }
            };
            if read.is_none() {
                cx.skip(journal.malformed(item))?;
            }
        }
        bindings.bind(cx);
        bindings.rename_duplicates(cx);
        Ok(bindings)
    }

    fn read_address(&mut self, item: &Item) -> Option<()> {
        let mut from = item.fields();
        let (name, routing) = (from.text()?, from.block()?);
        let record = AddressRecord {
            id: AddressId(item.id),
            name: name.clone(),
            anycast: routing.contains(&ANYCAST),
            multicast: routing.contains(&MULTICAST),
            auto_created: from.appended(false, Fields::bool)?,
            paused: false,
            temporary: false,
        };
        self.addresses.entry(name).or_insert(record);
        Some(())
    }

    fn read_status(&mut self, item: &Item) -> Option<()> {
        let mut from = item.fields();
        let (id, status) = (from.u64()?, from.u16()?);
        self.paused.extend((status == PAUSED).then_some(id));
        Some(())
    }

    /// Links each queue to its address, which Artemis 1 did not store.
    fn bind(&mut self, cx: &mut Context<'_>) {
        // Hind's ids are unique and begin at 1.
        let mut used = BTreeSet::from([AddressId(0)]);
        for address in self.addresses.values_mut() {
            address.paused = self.paused.contains(&address.id.0);
            if !used.insert(address.id) {
                address.id = AddressId(cx.new_id());
            }
        }
        for (queue, name) in self.queues.values_mut() {
            let address = self.addresses.entry(name.clone());
            let address = address.or_insert_with(|| AddressRecord {
                id: AddressId(cx.new_id()),
                name: name.clone(),
                anycast: false,
                multicast: false,
                auto_created: queue.auto_created,
                paused: false,
                temporary: false,
            });
            address.anycast |= queue.routing == RoutingType::Anycast;
            address.multicast |= queue.routing == RoutingType::Multicast;
            queue.address = address.id;
            queue.paused = self.paused.contains(&queue.id.0);
        }
    }

    /// Artemis, too, keeps both queues of a name that was stored twice.
    fn rename_duplicates(&mut self, cx: &mut Context<'_>) {
        let names = self.queues.values().map(|(queue, _)| queue.name.clone());
        let mut taken: BTreeSet<Arc<str>> = names.collect();
        let (mut seen, mut number) = (BTreeSet::new(), 0);
        for (queue, _) in self.queues.values_mut() {
            let name = queue.name.clone();
            if seen.insert(name.clone()) {
                continue;
            }
            while !taken.insert(queue.name.clone()) {
                queue.name = format!("{name}-{number}").into();
                number += 1;
            }
            let new = &queue.name;
            cx.warn(format!(
                "Two queues are named {name:?}; the newer one is imported as {new:?}."
            ));
        }
    }
}

/// A queue that is not yet linked to its address, and the name of that.
fn read_queue(item: &Item) -> Option<(QueueRecord, Arc<str>)> {
    let mut from = item.fields();
    let (name, address) = (from.text()?, from.text()?);
    let filter = from.nullable_text()?.filter(|it| !it.trim().is_empty());
    let metadata = from.nullable_text()?.unwrap_or_default();
    let user = metadata.split(';').find_map(|it| it.strip_prefix("user="));
    let auto_created = from.bool()?;
    let max_consumers = from.appended(-1, Fields::i32)?.try_into().ok();
    let purge_on_no_consumers = from.appended(false, Fields::bool)?;
    let routing = match from.appended(MULTICAST, Fields::u8)? {
        ANYCAST => RoutingType::Anycast,
        _ => RoutingType::Multicast,
    };
    let options = QueueOptions {
        max_consumers,
        purge_on_no_consumers,
        ..read_later_options(from)?
    };
    let record = QueueRecord {
        id: QueueId(item.id),
        name,
        address: AddressId(0),
        routing,
        filter: filter.unwrap_or_default(),
        user: user.unwrap_or_default().into(),
        options: options.to_record(),
        auto_created,
        paused: false,
    };
    Some((record, address))
}

/// The options behind the routing type, in their stored order. A negative number means that there is no limit.
fn read_later_options(mut from: Fields<'_>) -> Option<QueueOptions> {
    let millis = |it: i64| it.try_into().ok().map(Duration::from_millis);
    let number = |from: &mut Fields<'_>| from.appended(None, |it| it.i64().map(Some));
    let key = |from: &mut Fields<'_>| {
        let key = from.appended(None, Fields::nullable_text)?;
        Some(key.filter(|it| !it.is_empty()))
    };
    let mut options = QueueOptions {
        exclusive: from.appended(false, Fields::bool)?,
        last_value: from.appended(false, Fields::bool)?,
        configuration_managed: from.appended(false, Fields::bool)?,
        consumers_before_dispatch: from.appended(0, Fields::i32)?.try_into().unwrap_or(0),
        delay_before_dispatch: number(&mut from)?.and_then(millis),
        last_value_key: key(&mut from)?,
        non_destructive: from.appended(false, Fields::bool)?,
        group_rebalance: from.appended(false, Fields::bool)?,
        group_buckets: from.appended(-1, Fields::i32)?.try_into().ok(),
        auto_delete: from.appended(None, |it| it.bool().map(Some))?,
        auto_delete_delay: number(&mut from)?.map(|it| millis(it).unwrap_or_default()),
        auto_delete_message_count: number(&mut from)?.map(|it| it.try_into().unwrap_or(u64::MAX)),
        group_first_key: key(&mut from)?,
        ring_size: number(&mut from)?.and_then(|it| it.try_into().ok()),
        enabled: from.appended(true, Fields::bool)?,
        group_rebalance_pause_dispatch: from.appended(false, Fields::bool)?,
        ..QueueOptions::default()
    };
    options.last_value |= options.last_value_key.is_some();
    Some(options)
}
