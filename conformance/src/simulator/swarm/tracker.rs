// SPDX-License-Identifier: Apache-2.0
//! Follows the messages from queue to queue, and tells the oracle where each has been.

use std::collections::{BTreeMap, BTreeSet};

use hind_engine::queue::Counters;
use hind_model::id::{MessageId, QueueId};

use super::Hosts;
use super::inspection::uid_of_message;
use super::oracle::{Location, Place, Removal, Whereabouts};
use crate::simulator::hosts::QueueView;

/// The queues of the active brokers, by machine and id.
#[derive(Debug, Default)]
pub struct Tracker(BTreeMap<(usize, QueueId), Tracked>);

#[derive(Debug)]
struct Tracked {
    location: Location,
    counters: Counters,
    count: u64,
    /// The number of each message's stay.
    stays: BTreeMap<Listed, usize>,
}

/// The uid and the id of a message. A store-and-forward queue can get one uid for several queues, at different times. `None` stands
/// for the messages that cannot be listed.
type Listed = Option<(usize, MessageId)>;

fn uid(listed: Listed) -> Option<usize> {
    listed.map(|it| it.0)
}

impl Tracker {
    pub fn update(
        &mut self,
        machine: usize,
        view: &QueueView,
        hosts: &mut Hosts,
        all: &mut Whereabouts,
    ) {
        let queue = self.0.entry((machine, view.id)).or_insert_with(|| Tracked {
            location: locate(hosts, machine, &view.name),
            counters: Counters::default(),
            count: 0,
            stays: BTreeMap::new(),
        });
        let (now, location) = (hosts.now, queue.location);
        let present = listed(view);
        let added = view.counters.added.saturating_sub(queue.counters.added);
        let new = Vec::from_iter(present.iter().filter(|it| !queue.stays.contains_key(it)));
        // A message can come and leave within one call.
        let has_passed =
            location.place.is_some() && added > new.iter().copied().flatten().count() as u64;
        let is_exact = !has_passed && !present.contains(&None) && !queue.stays.contains_key(&None);
        for &it in &new {
            queue.stays.insert(*it, all.begin(uid(*it), location, now));
        }
        let new = Vec::from_iter(new.into_iter().copied().map(uid));
        let mut left = Vec::new();
        for (it, stay) in queue.stays.extract_if(.., |it, _| !present.contains(it)) {
            all.end(uid(it), stay, now, false);
            left.extend(uid(it));
        }
        if !(new.is_empty() && left.is_empty() && location.place.is_none()) {
            let (name, counters) = (&view.name, view.counters);
            hosts.note(
                machine,
                format_args!("{name} gains {new:?}, loses {left:?}: {counters:?}"),
            );
        }
        let removal = Removal {
            at: now,
            location,
            killed: view.counters.killed.saturating_sub(queue.counters.killed),
            replaced: view
                .counters
                .replaced
                .saturating_sub(queue.counters.replaced),
            length: queue.count + added,
            uids: is_exact.then_some(left),
        };
        if removal.killed + removal.replaced > 0 {
            all.removals.push(removal);
        }
        (queue.counters, queue.count) = (view.counters, view.count);
    }

    /// Ends the stays on a deleted queue or, without one, on all queues of a broker that is no longer active.
    pub fn close(
        &mut self,
        machine: usize,
        deleted: Option<QueueId>,
        now: u64,
        all: &mut Whereabouts,
    ) {
        let is_closed = |key: &(usize, QueueId), _: &mut Tracked| {
            key.0 == machine && deleted.is_none_or(|it| it == key.1)
        };
        for (it, stay) in self.0.extract_if(.., is_closed).flat_map(|it| it.1.stays) {
            all.end(uid(it), stay, now, deleted.is_none());
        }
    }
}

/// The messages on a queue, with `None` if it has messages in pages or large ones without a uid.
fn listed(view: &QueueView) -> BTreeSet<Listed> {
    let listed = view
        .messages
        .iter()
        .filter_map(|it| match uid_of_message(it) {
            None if it.body.large().is_none() => None,
            uid => Some(uid.map(|uid| (uid, it.id))),
        });
    let paged = (view.count > view.messages.len() as u64).then_some(None);
    listed.chain(paged).collect()
}

fn locate(hosts: &Hosts, machine: usize, queue: &str) -> Location {
    let (scenario, node) = (&hosts.layout.scenario, hosts.machines[machine].broker.node);
    let mut places = scenario
        .addresses
        .iter()
        .flat_map(|it| Place::all_of(it, scenario));
    let place = places.find(|it| it.any_queue(node, scenario).is_some_and(|it| it == queue));
    Location { node, place }
}
