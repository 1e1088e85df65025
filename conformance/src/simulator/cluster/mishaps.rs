// SPDX-License-Identifier: Apache-2.0
//! What operators do to mirrored sites, after which only a comparison makes them equal again.

use hind_model::management::{Kind, Resource};
use hind_model::site::mirror::queue_name;

use super::hosts::Hosts;
use super::layout::Layout;
use super::places::{AUTO, ORDERS, SHARED, SORTED};
use super::sites::Sites;
use crate::simulator::disk::Disk;
use crate::simulator::random::Random;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mishap {
    /// The source's events are purged.
    PurgeEvents,
    /// A queue of the target is purged, or deleted. A dual mirror would pass that on.
    Purge(&'static str),
    Delete(&'static str),
    /// The data of a site is copied.
    BackUp(usize),
    /// A site loses its data, and starts with its copy if it has one.
    Lose(usize),
    /// The source restarts with this `address-filter`.
    Filter(&'static str),
}

/// The mishaps that are still to come.
#[derive(Debug, Default)]
pub(super) struct Mishaps {
    /// Each with the number of messages after which it is due; the next one is last.
    planned: Vec<(usize, Mishap)>,
    /// The disks of each site.
    backups: [Vec<Disk>; 3],
}

impl Mishaps {
    /// Those of a run with this many messages. All are due before its last message.
    pub fn drawn(messages: usize, layout: &Layout, random: &mut Random) -> Self {
        let Some(Sites::Mirrored {
            is_dual,
            is_chained,
            has_mishaps: true,
            ..
        }) = layout.sites
        else {
            return Self::default();
        };
        let mut planned = Vec::new();
        for _ in 0..random.between(1, 3) {
            let first = random.index(messages * 8 / 10);
            let second = first + 1 + random.index(messages * 9 / 10 - first);
            let target = 1 + random.index(1 + usize::from(is_chained));
            let queue = random.pick(&[ORDERS, SORTED, AUTO, SHARED]);
            let (before, mishap) = match random.index(if is_dual { 4 } else { 6 }) {
                0 => (None, Mishap::PurgeEvents),
                1 => (None, Mishap::Lose(target)),
                2 => (Some(Mishap::BackUp(target)), Mishap::Lose(target)),
                3 => (
                    Some(Mishap::Filter(random.pick(&["!orders", "!prices", "auto"]))),
                    Mishap::Filter(""),
                ),
                4 => (None, Mishap::Purge(queue)),
                _ => (None, Mishap::Delete(queue)),
            };
            planned.extend(before.map(|it| (first, it)));
            planned.push((second, mishap));
        }
        if random.chance(60) {
            planned.push((random.index(messages * 9 / 10), Mishap::BackUp(0)));
        }
        planned.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        Self {
            planned,
            ..Self::default()
        }
    }

    /// Carries out those that are due after this many messages.
    pub fn inject(&mut self, sent: usize, hosts: &mut Hosts) {
        while let Some((_, mishap)) = self.planned.pop_if(|(at, _)| *at <= sent) {
            hosts
                .trace
                .line(hosts.now, format_args!("world"), format_args!("{mishap:?}"));
            let purge = |hosts: &mut Hosts, node, queue: &str| {
                hosts.invoke(
                    node,
                    Resource::new(Kind::Queue, queue),
                    "removeAllMessages",
                    Vec::new(),
                );
            };
            match mishap {
                Mishap::PurgeEvents => purge(hosts, 0, &queue_name("mirror1")),
                Mishap::Purge(queue) => purge(hosts, 1, queue),
                Mishap::Delete(queue) => hosts.invoke(
                    1,
                    Resource::broker(),
                    "destroyQueue",
                    vec![queue.into(), true.into()],
                ),
                Mishap::BackUp(node) => self.backups[node] = hosts.copy_disks(node),
                Mishap::Lose(node) => self.lose(node, hosts),
                Mishap::Filter(wanted) => {
                    if let Some(Sites::Mirrored { filter, .. }) = &mut hosts.layout.sites {
                        *filter = wanted;
                    }
                    hosts.counters.hit("mirror.filter_changed");
                    hosts.kill_node(0);
                }
            }
        }
    }

    /// Carries out [`Mishap::Lose`].
    pub fn lose(&mut self, node: usize, hosts: &mut Hosts) {
        let backup = std::mem::take(&mut self.backups[node]);
        hosts.counters.hit(match (node, backup.is_empty()) {
            (0, true) => "mirror.source_wiped",
            (0, false) => "mirror.source_restored",
            (_, true) => "mirror.target_wiped",
            (_, false) => "mirror.target_restored",
        });
        hosts.replace_disks(node, backup);
    }
}
