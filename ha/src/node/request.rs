// SPDX-License-Identifier: Apache-2.0
//! Carries out the management requests that concern the node or the host, and not the engine.

use hind_engine::management::facts::NodeRequest;
use hind_model::outgoing::Request;
use hind_model::time::Now;

use super::Node;
use crate::activation::scale_down;
use crate::activation::stage::Stage;
use crate::archive::Serving;
use crate::effect::{Effects, HostCommand};
use crate::identity::IDENTIFIED;
use crate::members::Own;
use crate::pair::Pair;

impl Node {
    /// Continues `hind backup`. It follows [`Node::finish`], when the journal and the state name the same files.
    pub(super) fn advance_archive(&mut self, now: Now, effects: &mut Effects) {
        if !self.activation.serves() {
            return self.archiver.abandon(effects);
        }
        if !self.is_running_jobs() {
            return;
        }
        let has_acted = self.archiver.advance(&mut Serving {
            now,
            identity: self.identity.as_ref().expect(IDENTIFIED),
            engine: &mut self.engine,
            storage: &mut self.storage,
            effects,
        });
        if has_acted {
            self.finish(now, effects);
        }
    }

    pub(super) fn run_request(&mut self, request: NodeRequest, now: Now, effects: &mut Effects) {
        let commands = &mut effects.doors;
        let own = Own::new(self.identity.as_ref(), &self.engine);
        match request {
            NodeRequest::StartAcceptor(name) => commands.push(HostCommand::Start(name)),
            NodeRequest::StopAcceptor(name) => commands.push(HostCommand::Stop(name)),
            NodeRequest::StartLock(name) => commands.push(HostCommand::Lock(name, true)),
            NodeRequest::StopLock(name) => commands.push(HostCommand::Lock(name, false)),
            NodeRequest::Host(ticket, request) => {
                commands.push(HostCommand::Manage(ticket, request))
            }
            NodeRequest::Outgoing(mut request) => {
                if let (Request::Dial(dial), Some(identity)) = (&mut request, &self.identity) {
                    dial.set_run(Some(&identity.stated_run()));
                }
                commands.push(HostCommand::Outgoing(request));
            }
            NodeRequest::Archive(request) => {
                self.archiver.request(request);
                self.advance_archive(now, effects);
            }
            NodeRequest::Discover => self.update_searches(effects),
            NodeRequest::ScaleDown(first) => self.scale_down(first.as_deref(), now, effects),
            NodeRequest::ScaledDown(_) if !matches!(self.activation, Stage::Serving) => {}
            NodeRequest::ScaledDown(end) if end.stops => self.stop(now, effects),
            NodeRequest::ScaledDown(end) => {
                let (storage, engine) = (&mut self.storage, &mut self.engine);
                scale_down::reopen_if_due(&end, &self.settings, now, storage, engine, effects);
            }
            NodeRequest::FailOver => {
                if let Some(store) = &mut self.store {
                    store.enable_failover_on_shutdown();
                }
                self.stop(now, effects);
            }
            NodeRequest::FailOverOnShutdown(fails_over) => {
                if let Some(store) = &mut self.store {
                    store.set_failover_on_shutdown(fails_over);
                }
            }
            NodeRequest::MeetInGroup(member, group) => {
                self.membership
                    .in_group(member, group, |membership, member| {
                        membership.on_announcement(own, member, now.monotonic, effects)
                    });
            }
            NodeRequest::Forget(node) => self.membership.forget(own, &node, effects),
            NodeRequest::ForgetAbsentBrokers => {
                self.decide(now, effects, Pair::forget_absent_brokers)
            }
            NodeRequest::Meet(member) => {
                self.membership
                    .on_announcement(own, member, now.monotonic, effects)
            }
        }
    }
}
