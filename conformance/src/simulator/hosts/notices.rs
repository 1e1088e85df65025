// SPDX-License-Identifier: Apache-2.0
//! Traces and counts what brokers log.

use hind_engine::notice::Notice;
use hind_engine::notice::scale_down::ScaleDownEvent;
use hind_engine::notice::site::{MirrorNotice, SiteEvent};
use hind_ha::members::ClusterEvent;
use hind_ha::pair::{HaEvent, StallEvent};

use super::{Deployment, Hosts, Observed, is_forwarding};

impl<D: Deployment> Hosts<D> {
    pub(super) fn notice(&mut self, at: usize, notice: &Notice) {
        self.note(at, format_args!("{notice:?}"));
        self.counters.hit(counter(notice));
        self.check_notice(at, notice);
        if let Notice::PagingStarted { address, .. } | Notice::AddressBlocked { address, .. } =
            notice
        {
            self.filled.insert(address.clone());
        }
        match notice {
            Notice::PagingStarted { address, .. } if is_forwarding(address) => {
                self.counters.hit("cluster.forwarding_queue_paged");
            }
            // The host closes the acceptors.
            Notice::ScaleDown(ScaleDownEvent::Began) => self.stop_serving(at),
            Notice::ScaleDown(ScaleDownEvent::Done { moved, .. }) => {
                self.counters.add("cluster.moved_by_scale_down", *moved);
            }
            Notice::ScaleDown(ScaleDownEvent::Failed { .. }) => {
                self.counters.hit("cluster.scale_down_failed");
            }
            Notice::ScaleDown(ScaleDownEvent::Redirected { moved, .. }) => {
                self.counters
                    .add("cluster.redirected_after_scale_down", *moved);
            }
            Notice::ScaleDown(ScaleDownEvent::Forgotten { moved, .. }) => {
                self.counters
                    .add("cluster.rerouted_after_forgetting", *moved);
            }
            Notice::Site(event) => match &**event {
                SiteEvent::Mirror(_, MirrorNotice::Repaired { sent, removed }) => {
                    self.counters.add("mirror.sent_by_repair", *sent);
                    self.counters.add("mirror.removed_by_repair", *removed);
                }
                SiteEvent::Mirror(_, MirrorNotice::Differs { .. }) => {
                    self.counters.hit("mirror.differs")
                }
                _ => {}
            },

            _ => {}
        }
    }

    pub(super) fn ha_event(&mut self, at: usize, event: HaEvent) {
        self.note(at, format_args!("{event:?}"));
        self.counters.hit(match event {
            HaEvent::InSync => "pair.in_sync",
            HaEvent::ReplicaLost { .. } => "pair.replica_lost",
            HaEvent::ServesAlone { .. } => "pair.serves_alone",
            HaEvent::TakesOver => "cluster.failover",
            HaEvent::MayNotTakeOver => "pair.may_not_take_over",
            HaEvent::HandsOver => "cluster.hand_over",
            HaEvent::GivesWay { .. } => "pair.gives_way",
            HaEvent::SetAside { .. } => "pair.set_aside",
            HaEvent::WaitsForPeer { .. } => "pair.waits",
            HaEvent::TookOver(_) => "cluster.merged",
            HaEvent::Votes { .. } => "pair.votes",
            HaEvent::WaitsAsSpare => "set.waits_as_spare",
            HaEvent::SpareJoins(_) => "set.spare_joins",
            HaEvent::ReplicaStepsOut => "set.replica_steps_out",
            HaEvent::Stall(StallEvent::Withdraws {
                was_active: true, ..
            }) => "pair.active_withdraws",
            HaEvent::Stall(StallEvent::Withdraws { .. }) => "pair.backup_withdraws",
            HaEvent::Cluster(ClusterEvent::CopyRefused { .. }) => "cluster.copy_refused",
            _ => "pair.other",
        });
        match &event {
            HaEvent::GivesWay { .. }
            | HaEvent::MayNotServe
            | HaEvent::Stall(StallEvent::Withdraws { .. }) => self.ending(at),
            HaEvent::Integrity(event) => self.check_integrity(at, event),
            _ => self.observe(at, Observed::HaEvent(event)),
        }
    }
}

fn counter(notice: &Notice) -> &'static str {
    match notice {
        Notice::DeadLettered { .. } => "notice.dead_lettered",
        Notice::DiskFull(_) => "notice.disk_full",
        Notice::Recovered { torn: 1.., .. } => "notice.recovered_torn",
        Notice::Recovered { .. } => "notice.recovered",
        Notice::Damaged(_) => "notice.damaged",
        Notice::LateTail { .. } => "notice.late_tail",
        Notice::StorageFailed(_) => "notice.storage_failed",
        Notice::PagingStarted { .. } => "notice.paging_started",
        Notice::PagingStopped { .. } => "notice.paging_stopped",
        Notice::AddressBlocked { .. } => "notice.address_blocked",
        Notice::AddressUnblocked { .. } => "notice.address_unblocked",
        Notice::AddressDropping { .. } => "notice.address_dropping",
        Notice::PageDamaged { .. } => "notice.page_damaged",
        Notice::PageSetAside { .. } => "notice.page_set_aside",
        Notice::BodyLost { .. } => "notice.body_lost",
        Notice::BodySetAside { .. } => "notice.body_set_aside",
        _ => "notice.other",
    }
}
