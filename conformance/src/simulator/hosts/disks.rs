// SPDX-License-Identifier: Apache-2.0
//! Runs the disks of the machines, and lets the operator copy and replace them.

use hind_engine::journal::request::{
    Completion, LargeRequest, PageCompletion, PageRequest, Request,
};

use super::damage::Damage;
use super::{Call, Deployment, HostEvent, Hosts, Incarnation, Observed, planted};
use crate::simulator::counters::Counters;
use crate::simulator::disk::bulk::Name;
use crate::simulator::disk::fault::Fault;
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::settings::SEGMENT;

impl<D: Deployment> Hosts<D> {
    /// Fills a disk beyond its broker's usage limit, or frees it.
    pub fn set_disk_full(&mut self, at: usize, is_full: bool) {
        self.machines[at].is_disk_full = is_full;
        self.call(self.incarnation(at), Call::DiskFull(is_full));
    }

    /// A snapshot of the disks of a node.
    pub fn copy_disks(&self, node: usize) -> Vec<Disk> {
        let copy = |at: usize| {
            let machine = &self.machines[at];
            let repaired = machine
                .damage
                .intact
                .as_ref()
                .filter(|_| !self.is_replicated(at));
            let mut disk = repaired.unwrap_or(&machine.disk).clone();
            disk.crash(Crash::Kill);
            disk
        };
        self.machines_with_data(node)
            .into_iter()
            .map(copy)
            .collect()
    }

    /// The machines whose disks have the data of a node.
    pub fn machines_with_data(&self, node: usize) -> Vec<usize> {
        let shared = self.machine_with_store(node);
        shared.map_or_else(|| self.machines_of(node), |it| vec![it])
    }

    /// Kills the brokers of a node, and gives them these disks, or else empty ones.
    pub fn replace_disks(&mut self, node: usize, disks: Vec<Disk>) {
        self.kill_node(node);
        self.reset_store(node);
        self.forget_pair(node);
        let mut disks = disks.into_iter();
        for at in self.machines_with_data(node) {
            self.replace_disk(at, disks.next());
        }
    }

    /// Kills the passive brokers of a node, and gives them empty disks, unless another broker may need their files for a repair.
    pub fn wipe_passive(&mut self, node: usize) {
        for at in self.machines_of(node) {
            if !self.machines[at].serves() && !self.has_damaged_peer(at) {
                self.replace_disk(at, None);
            }
        }
    }

    fn replace_disk(&mut self, at: usize, disk: Option<Disk>) {
        self.crash(at, Crash::Kill);
        let machine = &mut self.machines[at];
        // A copy may have the damage that its original had.
        let has_lost_files = machine.damage.has_lost_files && disk.is_some();
        machine.damage = Damage {
            has_lost_files,
            is_overruled: true,
            ..Damage::default()
        };
        machine
            .disk
            .restore(&disk.unwrap_or_else(|| Disk::new(SEGMENT, self.random.fork())));
    }

    /// The disk faults that have occurred so far.
    pub fn disk_faults(&self) -> Counters {
        let mut hits = Counters::default();
        for machine in &self.machines {
            hits.merge(&machine.disk.armed.hits);
        }
        hits
    }

    pub(super) fn submit_to_disk(&mut self, at: usize, request: Request) {
        if self.is_fenced(at) {
            return planted::store_without_lock(self, at, &request);
        }
        match &request {
            Request::Page(
                PageRequest::Append { page, offset, .. } | PageRequest::Patch { page, offset, .. },
            ) => self.note(at, format_args!("writes page {page} at {offset}")),
            Request::Large(
                LargeRequest::Append { body, offset, .. }
                | LargeRequest::Patch { body, offset, .. },
            ) => self.note(at, format_args!("writes body {body} at {offset}")),
            Request::Page(_) | Request::Large(_) | Request::File(_) => {
                self.note(at, format_args!("{request:?}"))
            }
            _ => {}
        }
        if let Request::Page(request) = &request {
            self.counters.hit(match request {
                PageRequest::Append { .. } => "page.append",
                PageRequest::Seal(_) => "page.seal",
                PageRequest::Read { .. } => "page.read",
                PageRequest::Patch { .. } => "page.patch",
                PageRequest::Delete(_) => "page.delete",
                PageRequest::SetAside(_) => "page.set_aside",
                PageRequest::List => "page.list",
            });
        }
        self.machines[at].disk.submit(request);
    }

    /// Begins the operations that wait.
    pub(super) fn begin_disk(&mut self, of: Incarnation) {
        if let Some(duration) = self.machines[of.machine].disk.begin() {
            self.disk_begun(of, duration, HostEvent::Disk(of));
        }
        if let Some(duration) = self.machines[of.machine].disk.begin_bulk() {
            self.disk_begun(of, duration, HostEvent::Bulk(of));
        }
    }

    fn disk_begun(&mut self, of: Incarnation, duration: u64, end: HostEvent) {
        self.later(duration, end);
        let machine = &mut self.machines[of.machine];
        if machine.disk.is_writing() && std::mem::take(&mut machine.damage.tears_next) {
            machine.disk.armed.hit(Fault::Torn);
            let after = self.random.below(duration);
            self.crash_after(of.machine, Crash::PowerLoss, after);
        }
    }

    /// Completes a journal or file operation; `finish` returns its completions.
    pub(super) fn disk_finished(
        &mut self,
        of: Incarnation,
        finish: fn(&mut Disk) -> Vec<Completion>,
    ) {
        if self.process(of).is_none() || self.is_fenced(of.machine) {
            return;
        }
        let at = of.machine;
        let completions = finish(&mut self.machines[at].disk);
        for (name, content) in self.machines[at].disk.bulk.take_before_damage() {
            let address = self.process(of).and_then(|process| {
                let Name::Page(page) = name else { return None };
                let state = process.node().engine().state();
                let address = state.addresses.get(state.pages.get(page)?.address)?;
                Some(address.record.name.clone())
            });
            self.observe(at, Observed::Damaged(name, content.into(), address));
        }
        for completion in &completions {
            if let Completion::Page(PageCompletion::Sealed(page)) = completion {
                self.note_copied_damage(at, *page);
            }
            if let Completion::Failed(why) = completion {
                self.note(at, format_args!("{why}"));
                self.machines[at].damage.may_fail = true;
                self.ending(at);
            }
        }
        self.call(of, Call::Disk(completions));
        self.fold_if_due(at);
    }
}
