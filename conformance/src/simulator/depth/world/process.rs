// SPDX-License-Identifier: Apache-2.0
//! Hosts the broker's process: starts and crashes it, delivers its inputs and executes its actions.

use hind_engine::notice::Notice;
use hind_engine::storage::request::{Completion, PageCompletion};
use hind_ha::input::DiskUsage;
use hind_ha::pair::Role;
use hind_ha::policy::IsolationPolicy;

use super::machine::Machine;
use super::{World, WorldEvent, clocks, connection_id, protocol_of};
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::depth::limits::Limits;
use crate::simulator::depth::model::ConnectionNumber;
use crate::simulator::disk::bulk::Name;
use crate::simulator::disk::fault::Fault;
use crate::simulator::disk::{Crash, Disk, journal};
use crate::simulator::network::{Direction, LinkId};
use crate::simulator::node::{HostAction, Process, Protocol};
use crate::simulator::planted::Planted;
use crate::simulator::settings;

/// A disk usage within the broker's limit.
pub(super) const DISK_FREE: DiskUsage = DiskUsage {
    total: 1_000_000,
    free: 600_000,
};
/// A disk usage above the broker's limit.
pub(super) const DISK_NEARLY_FULL: DiskUsage = DiskUsage {
    total: 1_000_000,
    free: 10_000,
};

impl World {
    /// The operator starts the broker, after turning back a bit that kept it from starting.
    pub(super) fn start(&mut self) -> Result<(), Violation> {
        if self.machine.process.is_some() {
            return Ok(());
        }
        self.incarnations += 1;
        let incarnation = self.incarnations;
        self.machine.incarnation = incarnation;
        self.trace.line(
            self.now,
            format_args!("node"),
            format_args!("starts as {incarnation}"),
        );
        let seed = u128::from(self.random.number()) << 64 | u128::from(self.random.number());
        let pair = self.layout.settings(self.machine.number);
        let events_first = self.random.chance(50);
        let mut settings = settings::node(self.known_limits().as_ref());
        let suspends =
            self.machine.disk.planted == Some(Planted::SuspendsHistory) && incarnation == 3;
        if let Some(histories) = self.histories.as_ref().filter(|_| !suspends) {
            let is_planted = self.machine.disk.planted == Some(Planted::KeepsHistoryTooLong);
            histories
                .settings
                .times(1 + u64::from(is_planted))
                .apply(&mut settings);
        }
        let mut process = Process::with_settings(seed, events_first, settings, pair);
        process.planted = self.machine.disk.planted;
        process.start(clocks(self));
        self.machine.process = Some(process);
        self.machine.ending = false;
        self.machine.hands_over = false;
        self.execute_actions()
    }

    /// The limits in the broker's settings, which a planted bug may raise.
    fn known_limits(&self) -> Option<Limits> {
        let mut limits = self.limits.clone();
        if self.machine.disk.planted == Some(Planted::CountsLittle)
            && let Some(global) = limits
                .as_mut()
                .and_then(|limits| limits.global_bytes.as_mut())
        {
            *global *= 5;
        }
        limits
    }

    /// The process ends as if killed; with the machine's power, or alone.
    pub(super) fn crash(&mut self, crash: Crash) {
        self.trace.line(
            self.now,
            format_args!("node"),
            format_args!("ends: {crash:?}"),
        );
        self.counters.hit(match crash {
            Crash::Kill => "crash.kill",
            Crash::PowerLoss => "crash.power_loss",
        });
        self.count_records();
        self.machine.process = None;
        self.machine.open = false;
        self.machine.wake = None;
        self.machine.actions_left = None;
        self.machine.crash_while_writing = false;
        self.machine.disk.crash(crash);
        if self.plan.loses_files()
            && self.machine.old_copy.is_none()
            && self.machine.flipped.is_none()
        {
            self.machine.old_copy = Some(self.machine.disk.clone());
        }
        let number = self.machine.number;
        let links = self.links.iter();
        let links = links.filter(|(_, link)| link.machine == number);
        let links: Vec<(LinkId, ConnectionNumber)> =
            links.map(|(id, link)| (*id, link.connection)).collect();
        if let Some(other) = self
            .others
            .iter()
            .find(|other| other.open && self.model.forked)
        {
            self.serving = Some(other.number);
            let connections = links.iter().map(|(_, connection)| *connection);
            self.model.one_crashed(connections);
        } else if !self.layout.is_replicated() || self.serving == Some(number) {
            self.serving = None;
            self.has_served(number);
        } else if self.machine.is_overtaken {
            let connections = links.iter().map(|(_, connection)| *connection);
            self.model.one_crashed(connections);
        }
        self.machine.is_overtaken = false;
        for (id, _) in links {
            self.cut(id);
            let after = self.random.between(10_000, 2_000_000);
            self.later(after, WorldEvent::Closed(id, Direction::Down));
        }
        if let Some(waiting) = self.machine.suspended.take() {
            drop(waiting);
        }
        if self.machine.flip_next && self.machine.flipped.is_none() {
            self.machine.flip_next = !self.flip();
        }
        let mut after = self.random.between(500_000, 4_000_000);
        if self.layout.is_replicated() {
            after *= self.random.pick(&[1, 50, 1_000]);
        }
        self.leave_peers(crash, after);
        self.later(after, WorldEvent::Restart(number));
    }

    /// Flips a bit whose damage recovery must detect. Returns whether the journal has one.
    fn flip(&mut self) -> bool {
        let bit = journal::sensitive_bit(&self.machine.disk, &mut self.random);
        if let Some((segment, byte, bit)) = bit {
            self.trace.line(
                self.now,
                format_args!("disk"),
                format_args!("flips bit {bit} of byte {byte} in {segment:?}"),
            );
            self.toggle_bit((segment, byte, bit));
            self.machine.flipped = Some((segment, byte, bit));
            self.machine.disk.armed.hit(Fault::BitFlip);
        }
        bit.is_some()
    }

    fn toggle_bit(
        &mut self,
        (segment, byte, bit): (hind_engine::storage::request::Segment, usize, u8),
    ) {
        if let Some(file) = self.machine.disk.file_mut(segment) {
            file.flip(byte, bit);
        }
    }

    pub(super) fn accept(&mut self, id: LinkId) -> Result<(), Violation> {
        if self.links.get(&id).is_none_or(|link| link.is_cut()) {
            return Ok(());
        }
        let now = clocks(self);
        let client = self.links.get(&id).map_or(0, |link| link.client);
        let (protocol, _) = protocol_of(client);
        match &mut self.machine.process {
            Some(process)
                if process.is_listening()
                    && (self.machine.open || process.redirects && protocol == Protocol::Amqp) =>
            {
                process.accept(now, connection_id(id), id, protocol);
                self.execute_actions()
            }
            _ => {
                self.cut(id);
                self.later(10_000, WorldEvent::Closed(id, Direction::Down));
                Ok(())
            }
        }
    }

    pub(super) fn arrive_up(&mut self, id: LinkId, bytes: &[u8]) -> Result<(), Violation> {
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) if self.links.get(&id).is_some_and(|link| !link.is_cut()) => {
                process.bytes(now, connection_id(id), bytes);
                self.execute_actions()
            }
            _ => Ok(()),
        }
    }

    /// The broker learns that a link has ended. Sessions of Core may wait for another one.
    pub(super) fn closed_up(&mut self, id: LinkId) -> Result<(), Violation> {
        let now = clocks(self);
        let process = self.machine.process.as_mut();
        let reattaches = process.and_then(|process| process.lost(now, connection_id(id)));
        if let Some(link) = self.links.get(&id)
            && !reattaches.unwrap_or_else(|| self.core.reattaches(link))
        {
            self.model.ended(link.connection, false);
            self.model.noticed(link.connection);
        }
        match self.machine.process {
            Some(_) => self.execute_actions(),
            None => Ok(()),
        }
    }

    /// Completes a journal or file operation; `finish` returns its completions.
    pub(super) fn disk_finished(
        &mut self,
        incarnation: u64,
        finish: fn(&mut Disk) -> Vec<Completion>,
    ) -> Result<(), Violation> {
        if incarnation != self.machine.incarnation || self.machine.process.is_none() {
            return Ok(());
        }
        let completions = finish(&mut self.machine.disk);
        self.account_for_damage();
        if let Some(breach) = self.machine.disk.breach.take() {
            return Err(Violation::new("disk", breach));
        }
        for mut completion in completions {
            if self.machine.disk.planted == Some(Planted::LedgerDrifts)
                && let Completion::Page(PageCompletion::Appended(_, bytes)) = &mut completion
            {
                *bytes -= 1;
            }
            let now = clocks(self);
            if let Completion::Failed(why) = &completion {
                self.trace
                    .line(self.now, format_args!("disk"), format_args!("{why}"));
                self.machine.ending = true;
            }
            if let Some(process) = &mut self.machine.process {
                process.disk(now, completion);
                self.execute_actions()?;
            }
        }
        self.fold_if_due()?;
        self.begin_disk();
        Ok(())
    }

    pub(super) fn woken(&mut self, incarnation: u64) -> Result<(), Violation> {
        let due = self.machine.wake.is_some_and(|at| at <= self.now);
        if incarnation != self.machine.incarnation || !due {
            return Ok(());
        }
        self.machine.wake = None;
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) => {
                process.expire(now);
                self.execute_actions()
            }
            None => Ok(()),
        }
    }

    /// Executes the actions of the process in order. It may be killed between any two.
    pub(super) fn execute_actions(&mut self) -> Result<(), Violation> {
        let may_fork = self.may_fork();
        self.hints.publish(&self.machine, may_fork, self.now)?;
        self.check_two_disks()?;
        self.observe_histories()?;
        while let Some(action) = self
            .machine
            .process
            .as_mut()
            .and_then(|process| process.actions.pop_front())
        {
            if let Some((left, crash)) = &mut self.machine.actions_left {
                if *left == 0 {
                    let crash = *crash;
                    self.crash(crash);
                    return Ok(());
                }
                *left -= 1;
            }
            self.action(action)?;
        }
        if self.machine.disk.planted == Some(Planted::DeletesPagesEarly) {
            self.delete_pages_early();
        }
        self.set_wake();
        self.begin_disk();
        self.check_memory()
    }

    /// With `min-in-sync` 2, checks what the current broker has acknowledged.
    fn check_two_disks(&mut self) -> Result<(), Violation> {
        let Some(process) = (self.machine.process.as_ref()).filter(|_| self.layout.min_in_sync > 1)
        else {
            return Ok(());
        };
        let copied = self.others.iter().map(|other| other.positions.copied);
        let elsewhere = copied.max().unwrap_or_default();
        if self.machine.positions.update(process.node(), elsewhere)? {
            self.counters.hit("check.two_disks");
        }
        Ok(())
    }

    /// Runs the memory check at every 16th call.
    fn check_memory(&mut self) -> Result<(), Violation> {
        const EVERY: u64 = 16;
        self.looks += 1;
        match &self.machine.process {
            Some(process) if self.machine.open && self.looks.is_multiple_of(EVERY) => {
                self.counters.hit("check.memory");
                check::bounded_memory::within_limits(process, &self.model)
            }
            _ => Ok(()),
        }
    }

    fn action(&mut self, action: HostAction) -> Result<(), Violation> {
        match action {
            HostAction::Disk(request) => {
                self.trace_page(&request);
                self.machine.disk.submit(request);
            }
            HostAction::Bytes(link, bytes) => {
                self.check_fencing(link, &bytes)?;
                self.carry(link, Direction::Down, bytes);
            }
            HostAction::Deliver => check::late_answers::on_delivery(self.is_late())?,
            HostAction::Breach(violation) => return Err(violation),
            HostAction::Close(link, orderly) => self.close(link, orderly),
            HostAction::Open => return self.opened(),
            HostAction::Exit(success) => self.exited(success),
            HostAction::Again => {
                self.machine.disk.finish_all();
                self.exited(true);
            }
            HostAction::Notice(notice) => return self.notice(&notice),
            HostAction::Peer(request) => self.ask_peer(request),
            HostAction::Arbiter(asked) => self.ask_arbiter(asked),
            HostAction::HaEvent(event) => return self.on_ha_event(&event),
        }
        Ok(())
    }

    /// The broker ends a link.
    fn close(&mut self, id: LinkId, orderly: bool) {
        let Some(link) = self.links.get_mut(&id) else {
            return;
        };
        if self.model.is_live(link.connection)
            && self.machine.open
            && !self.machine.may_disconnect_clients()
        {
            link.served();
        }
        // A client whose link is cut receives nothing.
        self.model.ended(link.connection, orderly && !link.is_cut());
        self.model.noticed(link.connection);
        let arrival = link.arrival(Direction::Down, self.now, &mut self.random);
        self.at(arrival, WorldEvent::Closed(id, Direction::Down));
    }

    /// The broker has become active. Schedules a comparison of its recovered state with the journal.
    fn opened(&mut self) -> Result<(), Violation> {
        if let Some(flipped) = self.machine.flipped {
            let what = format!("it started although {flipped:?} was flipped");
            return Err(Violation::new("damage", what));
        }
        self.machine.open = true;
        if !self.layout.is_replicated() {
            self.machine.intact = None;
        }
        self.take_over();
        self.mqtt.mqtt_model.serves(self.now);
        self.counters.hit("event.open");
        self.trace
            .line(self.now, format_args!("node"), format_args!("serves"));
        self.machine.fold_due = true;
        let now = clocks(self);
        if let Some(process) = &mut self.machine.process {
            process.usage(now, DISK_FREE);
        }
        Ok(())
    }

    /// Whether a broker may become active while another one serves.
    pub(super) fn may_fork(&self) -> bool {
        self.layout.isolation == Some(IsolationPolicy::Available) || self.peer_network.may_fork
    }

    /// Makes the current machine the serving one. The clients of a previous one have not noticed yet.
    fn take_over(&mut self) {
        let available = self.may_fork();
        self.machine.ending &= !available;
        // What the other one has accepted may be missing here until they meet.
        self.model.forked |= available && self.counters.get("event.open") > 0;
        if available && self.several_serve() {
            self.serving = Some(self.machine.number);
            return self.counters.hit("pair.fork");
        }
        if let Some(before) = self.serving.replace(self.machine.number) {
            let may_resume = |it: &&mut Box<Machine>| {
                it.number == before && matches!(it.role(), Some(Role::Frozen { .. }))
            };
            let frozen = self.others.iter_mut().find(may_resume);
            match frozen.filter(|_| available && self.layout.has_spares()) {
                Some(frozen) => frozen.is_overtaken = true,
                None => self.has_served(before),
            }
        }
        for other in &mut self.others {
            other.open = false;
            other.ending = true;
        }
    }

    /// A machine has stopped serving. Connections to other machines are not affected.
    fn has_served(&mut self, machine: usize) {
        let elsewhere = self.links.values().filter(|link| link.machine != machine);
        let elsewhere: Vec<_> = elsewhere.map(|link| link.connection).collect();
        self.model.crashed(&elsewhere);
    }

    /// Another broker serves.
    pub(super) fn is_late(&self) -> bool {
        !self.model.forked && self.serving.is_some_and(|it| it != self.machine.number)
    }

    /// Checks that a superseded broker sends its clients nothing but a disconnect.
    fn check_fencing(&self, id: LinkId, bytes: &[u8]) -> Result<(), Violation> {
        match self.links.get(&id) {
            Some(link) if self.is_late() => {
                let (protocol, _) = protocol_of(link.client);
                check::late_answers::on_bytes(protocol, bytes)
            }
            _ => Ok(()),
        }
    }

    pub(super) fn exited(&mut self, success: bool) {
        let reboot = !success && self.random.chance(50);
        self.crash(if reboot {
            Crash::PowerLoss
        } else {
            Crash::Kill
        });
        if let Some(flipped) = self.machine.flipped.take() {
            self.toggle_bit(flipped);
        }
    }

    fn notice(&mut self, notice: &Notice) -> Result<(), Violation> {
        let counter = match notice {
            Notice::DeadLettered { .. } => "notice.dead_lettered",
            Notice::DiskFull(_) => "notice.disk_full",
            Notice::Recovered { torn: 1.., .. } => "notice.recovered_torn",
            Notice::Recovered { .. } => "notice.recovered",
            Notice::Damaged(_) => "notice.damaged",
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
            Notice::History(event) => return self.history_event(event),
            _ => return Ok(()),
        };
        self.counters.hit(counter);
        self.trace.line(
            self.now,
            format_args!("node"),
            format_args!("says {notice:?}"),
        );
        if matches!(notice, Notice::Damaged(_))
            && self.machine.flipped.is_none()
            && !self.repair_disk()
        {
            return Err(Violation::new(
                "damage",
                format!("it refuses a sound disk: {notice:?}"),
            ));
        }
        let damaged = match notice {
            Notice::PageDamaged { page, .. } => Some(Name::Page(*page)),
            Notice::BodyLost { body, .. } => Some(Name::Body(*body)),
            _ => None,
        };
        if damaged.is_some_and(|name| !self.machine.disk.bulk.is_damaged(name)) {
            return Err(Violation::new(
                "damage",
                format!("it finds damage in a sound file: {notice:?}"),
            ));
        }
        Ok(())
    }

    fn set_wake(&mut self) {
        let deadline = self
            .machine
            .process
            .as_ref()
            .and_then(|process| process.deadline(clocks(self)));
        if let Some(at) = deadline
            && self.machine.wake.is_none_or(|wake| at < wake)
        {
            let at = at.max(self.now);
            self.machine.wake = Some(at);
            self.at(at, WorldEvent::Wake(self.machine.incarnation));
        }
    }

    fn begin_disk(&mut self) {
        if self.machine.process.is_none() {
            return;
        }
        if let Some(duration) = self.machine.disk.begin() {
            self.disk_begun(duration, WorldEvent::Disk);
        }
        if let Some(duration) = self.machine.disk.begin_bulk() {
            self.disk_begun(duration, WorldEvent::Bulk);
        }
    }

    fn disk_begun(&mut self, duration: u64, ends: fn(u64) -> WorldEvent) {
        self.later(duration, ends(self.machine.incarnation));
        if self.machine.crash_while_writing && self.machine.disk.is_writing() {
            self.machine.crash_while_writing = false;
            self.machine.disk.armed.hit(Fault::Torn);
            let after = self.random.below(duration);
            self.later(
                after,
                WorldEvent::Crash(self.machine.incarnation, Crash::PowerLoss),
            );
        }
    }

    /// Compares what is live with the log, when nothing is under way between them.
    fn fold_if_due(&mut self) -> Result<(), Violation> {
        let Some(process) = self
            .machine
            .process
            .as_ref()
            .filter(|_| self.machine.fold_due && self.machine.open)
        else {
            return Ok(());
        };
        let storage = process.node().storage();
        // What is stored here may have to wait for the disk of the other half.
        let waits = self.layout.is_replicated() && process.node().engine().gate().waiting() > 0;
        if !self.machine.disk.is_idle() || storage.stored() != storage.appended() || waits {
            return Ok(());
        }
        self.machine.fold_due = false;
        self.counters.hit("event.fold");
        check::bounded_memory::at_any_time(process)?;
        crate::simulator::check::fold::live_is_log(
            process.node(),
            &mut self.machine.disk,
            self.limits.as_ref(),
        )
    }

    /// Counts the kinds of records the log holds now.
    fn count_records(&mut self) {
        for (segment, file) in self.machine.disk.files() {
            for record in journal::records(segment, file.durable()) {
                if let Some(name) = journal::KINDS.get(usize::from(record.kind)) {
                    self.counters.hit(name);
                }
            }
        }
    }
}
