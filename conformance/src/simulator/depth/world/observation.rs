// SPDX-License-Identifier: Apache-2.0
//! Tells the model and the clients what the hosts have observed, and checks it.

use hind_engine::notice::Notice;
use hind_ha::pair::{HaEvent, Role};

use super::view::View;
use super::{NODE, World, protocol_of};
use crate::simulator::clock;
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::disk::{Crash, journal};
use crate::simulator::hosts::acceptors::Protocol;
use crate::simulator::hosts::{Logged, Observed};
use crate::simulator::network::LinkId;

impl World {
    /// Handles all that has happened since the last call.
    pub(super) fn follow_hosts(&mut self) -> Result<(), Violation> {
        // These events are for protocol machines that have ended.
        self.hosts.inbox.clear();
        while let Some((machine, event)) = self.hosts.observed.pop_front() {
            self.current = machine;
            self.follow(event)?;
        }
        while let Some((machine, logged)) = self.hosts.log.pop_front() {
            if let Logged::Notice(Notice::History(event)) = logged {
                self.current = machine;
                self.history_event(&event)?;
            }
        }
        self.select_active_machine();
        Ok(())
    }

    fn follow(&mut self, event: Observed) -> Result<(), Violation> {
        let (at, is_late) = (self.current, self.is_late());
        match event {
            Observed::Started => {
                self.views[at] = View::default();
                self.hosts.machines[at].downtime = self.downtime();
            }
            Observed::Called => {
                self.observe_histories(None)?;
                self.check_memory()?;
            }
            Observed::Serves => self.opened(),
            Observed::Ending => self.views[at].ending = true,
            Observed::Ended(crash, process) => {
                self.observe_histories(Some(&process))?;
                self.ended(crash);
            }
            Observed::Published(topology) => {
                let (by, may_fork) = (self.machine().incarnation, self.hosts.may_fork(NODE));
                self.hints
                    .publish(by, &topology, may_fork, self.hosts.now)?;
            }
            Observed::HaEvent(HaEvent::HandsOver) => self.views[at].hands_over = true,
            Observed::HaEvent(HaEvent::ReplicaLost { .. } | HaEvent::ReplicaStepsOut) => {
                self.views[at].hands_over = false
            }
            Observed::Damaged(name, content, address) => {
                self.account_for_damage(name, &content, address.as_deref())
            }
            Observed::Delivers(protocol, expires) => {
                check::time::on_dispatch(protocol, expires, clock::at(self.hosts.now))?;
                // An AMQP message may wait for its session's window, so its bytes prove nothing.
                check::late_answers::on_delivery(is_late && protocol == Protocol::Amqp)?;
            }
            Observed::Sends(id, bytes) if is_late => {
                check::late_answers::on_bytes(protocol_of(self.links[&id].client).0, &bytes)?
            }
            Observed::Sends(..) | Observed::HaEvent(_) => {}
            Observed::Refused(id) => self.was_cut(id),
            Observed::Closes(id, is_orderly) => self.closes(id, is_orderly),
            Observed::Noticed(id, waits) => {
                let link = &self.links[&id];
                if !waits.unwrap_or_else(|| self.core.reattaches(link)) {
                    self.model.ended(link.connection, false);
                    self.model.noticed(link.connection);
                }
            }
            Observed::Arrived(id, bytes) => self.arrive_down(id, &bytes)?,
            Observed::Disconnected(id, is_cut) => self.closed_down(id, is_cut)?,
        }
        Ok(())
    }

    /// The current process has ended.
    fn ended(&mut self, crash: Crash) {
        self.hosts.counters.hit(match crash {
            Crash::Kill => "crash.kill",
            Crash::PowerLoss => "crash.power_loss",
        });
        self.count_records();
        let at = self.current;
        let links = self.links.iter().filter(|(_, link)| link.machine == at);
        let (links, connections): (Vec<_>, Vec<_>) =
            links.map(|(id, link)| (*id, link.connection)).unzip();
        if let Some(other) = self.other(|it| it.open && self.model.forked) {
            self.serving = Some(other);
            self.model.one_crashed(connections.into_iter());
        } else if !self.hosts.layout.is_replicated() || self.serving == Some(at) {
            self.serving = None;
            self.has_served(at);
        } else if self.view().is_overtaken {
            self.model.one_crashed(connections.into_iter());
        }
        self.views[at].open = false;
        links.into_iter().for_each(|id| self.was_cut(id));
    }

    /// Runs the memory check at every 16th call.
    fn check_memory(&mut self) -> Result<(), Violation> {
        const EVERY: u64 = 16;
        self.looks += 1;
        match &self.hosts.machines[self.current].process {
            Some(process) if self.view().open && self.looks.is_multiple_of(EVERY) => {
                self.hosts.counters.hit("check.memory");
                check::bounded_memory::within_limits(process, &self.model)
            }
            _ => Ok(()),
        }
    }

    /// The broker ends a link.
    fn closes(&mut self, id: LinkId, is_orderly: bool) {
        let link = self.links.get_mut(&id).expect("links stay");
        link.is_served |=
            self.model.is_live(link.connection) && self.views[self.current].keeps_clients();
        // A broker that ends has not confirmed the requests to close consumers, so their deliveries may count as failed.
        let is_orderly = is_orderly && !self.views[self.current].may_disconnect_clients();
        self.model.ended(link.connection, is_orderly);
        self.model.noticed(link.connection);
    }

    /// The current broker has become active.
    fn opened(&mut self) {
        self.take_over();
        self.mqtt.mqtt_model.serves(self.hosts.now);
        self.hosts.counters.hit("event.open");
    }

    /// Makes the current machine the serving one. The clients of a previous one have not noticed yet.
    fn take_over(&mut self) {
        let (at, may_fork) = (self.current, self.hosts.may_fork(NODE));
        self.views[at].open = true;
        // A broker can give way in the turn in which it becomes active.
        self.views[at].ending &= !may_fork || self.hosts.machines[at].is_ending;
        // What the other one has accepted may be missing here until they meet.
        self.model.forked |= may_fork && self.hosts.counters.get("event.open") > 0;
        let before = self.serving.replace(at);
        if may_fork && self.other(View::keeps_clients).is_some() {
            return self.hosts.counters.hit("pair.fork");
        }
        if let Some(before) = before {
            let is_frozen = matches!(
                self.hosts.machines[before].role(),
                Some(Role::Frozen { .. })
            );
            match is_frozen && may_fork && self.hosts.layout.has_spares() {
                true => self.views[before].is_overtaken = true,
                false => self.has_served(before),
            }
        }
        for (_, other) in self.views.iter_mut().enumerate().filter(|it| it.0 != at) {
            (other.open, other.ending) = (false, true);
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
        !self.model.forked && self.serving.is_some_and(|it| it != self.current)
    }

    /// Counts the kinds of records the log holds now.
    fn count_records(&mut self) {
        for (segment, file) in self.hosts.machines[self.current].disk.files() {
            for record in journal::records(segment, file.durable()) {
                if let Some(name) = journal::KINDS.get(usize::from(record.kind)) {
                    self.hosts.counters.hit(name);
                }
            }
        }
    }
}
