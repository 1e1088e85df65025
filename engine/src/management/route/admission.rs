// SPDX-License-Identifier: Apache-2.0
//! The steps that can refuse or discard a message before it is routed: permissions, its destination, duplicates and limits.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::address::settings::DiskFullPolicy;
use hind_model::security::permissions::Permission;

use super::probe::Probe;
use super::sketch::Target;
use super::{End, Trace};
use crate::address::full_policy::Admission;
use crate::management::explain::permissions::Asker;
use crate::management::explain::wording::excerpt;
use crate::routed::is_duplicate;
use crate::routing::bindings::check_new_binding;
use crate::routing::cluster::remote_address::remote_temporary;
use crate::routing::divert::routing_after;

impl<'a> Trace<'a> {
    /// The destination of a message that is accepted.
    pub(super) fn admit(&mut self, probe: &Probe) -> Result<Target<'a>, End> {
        let (cx, name) = (self.look.cx, &probe.message.address);
        if *name == cx.settings.management.address {
            return self.refuse(name, "This is the management address. It takes only management requests, and stores none.");
        }
        self.authorize(probe, Permission::Send, name)?;
        let target = self.find_or_create(probe)?;
        let settings = cx.settings_for(&target.address);
        let is_dead_lettered =
            settings.send_to_dla_on_no_route && settings.dead_letter_address.is_some();
        let would_lose = |trace: &Self| {
            !(is_dead_lettered && probe.routing.is_none())
                && trace.sketch.lacks_queue(&target, probe.routing)
        };
        let no_queue = "It has no anycast queue, and none is created (auto-create-queues). No divert takes the message.";
        if would_lose(self) && self.look.router.own.diverts.of(name).is_empty() {
            return self.refuse(name, no_queue);
        }
        self.admit_to_disk(&target.address)?;
        if is_duplicate(&cx.state, &probe.message) {
            self.step(
                "duplicate",
                &target.address,
                false,
                "The address has already seen this _AMQ_DUPL_ID.",
            );
            return Err(End::Dropped);
        }
        let is_diverted = self.admit_diverted(probe, &target)?;
        if !is_diverted && would_lose(self) {
            return self.refuse(name, no_queue);
        }
        if !self.sketch.overflows(&target, is_diverted) {
            self.admit_to_address(&target.address)?;
        }
        Ok(target)
    }

    fn refuse<T>(&mut self, address: &str, text: impl Into<String>) -> Result<T, End> {
        self.step("address", address, false, text);
        Err(End::Refused)
    }

    fn authorize(
        &mut self,
        probe: &Probe,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), End> {
        let (cx, verb) = (self.look.cx, permission.xml());
        if !cx.settings.security_enabled {
            return Ok(());
        }
        let user = probe.user.as_deref();
        let asker = Asker::named(cx, user);
        let roles = asker.roles_with(permission, name);
        // Without a user, a match with a placeholder may grant it.
        let is_certain = user.is_some() || !cx.settings.security.has_personal();
        let passes = asker
            .may(permission, name)
            .or((roles.is_empty() && is_certain).then_some(false));
        let who = match (user.map(excerpt), passes) {
            _ if !is_certain => {
                "The security settings depend on the user; name one with --for-user.".to_owned()
            }
            _ if roles.is_empty() => format!("No role has it on {name}."),
            (Some(user), Some(true)) => format!("The user {user} has it on {name}."),
            (Some(user), Some(false)) => {
                format!("The user {user} lacks it on {name}. These roles have it: {roles}.")
            }
            (Some(user), None) => format!(
                "The roles of {user} are unknown, because that user is not connected. These have it on {name}: {roles}."
            ),
            (None, _) => {
                format!("The producer needs it on {name}, by one of these roles: {roles}.")
            }
        };
        let rule = if is_certain {
            asker.rule(name)
        } else {
            String::new()
        };
        self.step("permission", verb, passes, who + &rule);
        if passes == Some(false) {
            Err(End::Refused)
        } else {
            Ok(())
        }
    }

    fn find_or_create(&mut self, probe: &Probe) -> Result<Target<'a>, End> {
        let (cx, cluster) = (self.look.cx, &*self.look.router.cluster);
        let (address, queue) = split_fqqn(&probe.message.address);
        let (address, creates) = (
            Arc::<str>::from(address),
            cx.settings_for(address).auto_create_queues,
        );
        if let Some(queue) = queue {
            if self.sketch.queue(queue).is_none() {
                if !creates {
                    return self.refuse(
                        &address,
                        format!("It has no queue {queue}, and auto-create-queues is off."),
                    );
                }
                let routing = self.address_for_use(probe, &address)?;
                self.create_queue(probe, &address, queue, routing)?;
            }
            let target = self.sketch.queue_target(&address, queue);
            return target.map_or_else(
                || {
                    self.refuse(
                        &address,
                        format!("The queue {queue} belongs to another address."),
                    )
                },
                Ok,
            );
        }
        for routing in cluster
            .remote_address(cx, &address)
            .into_iter()
            .flat_map(|it| it.routing)
        {
            self.sketch.add_address(&address, routing);
        }
        if self.address_for_use(probe, &address)? == Anycast
            && creates
            && !self
                .sketch
                .queues_on(&address)
                .any(|it| it.routing() == Anycast)
            && self.sketch.queue(&address).is_none()
            && remote_temporary(cluster, &address).is_none()
        {
            self.create_queue(probe, &address, &address, Anycast)?;
        }
        Ok(Target {
            address,
            queue: None,
        })
    }

    /// Returns the routing type that the send uses on the address.
    fn address_for_use(&mut self, probe: &Probe, name: &Arc<str>) -> Result<RoutingType, End> {
        let (settings, exists) = (self.look.cx.settings_for(name), self.sketch.exists(name));
        let own = match exists {
            true if self.sketch.has(name, Multicast) && !self.sketch.has(name, Anycast) => {
                Multicast
            }
            true => Anycast,
            false => settings.default_address_routing_type,
        };
        let wanted = probe.routing.unwrap_or(own);
        if self.sketch.has(name, wanted) {
            return Ok(wanted);
        }
        let (lack, change) = match exists {
            true => (
                format!("It is not {wanted}"),
                format!("It would also become {wanted}."),
            ),
            false => (
                "It does not exist".to_owned(),
                format!("It would be created, as {wanted}."),
            ),
        };
        if let (false, Err(refusal)) = (exists, check_new_binding(self.look.cx, name)) {
            return self.refuse(name, format!("It cannot be created: {refusal}."));
        }
        if !settings.auto_create_addresses {
            return self.refuse(name, format!("{lack}, and auto-create-addresses is off."));
        }
        self.authorize(probe, Permission::CreateAddress, name)?;
        self.step("address", name, true, change);
        self.sketch.add_address(name, wanted);
        Ok(wanted)
    }

    fn create_queue(
        &mut self,
        probe: &Probe,
        address: &str,
        name: &str,
        routing: RoutingType,
    ) -> Result<(), End> {
        if let Err(refusal) = check_new_binding(self.look.cx, name) {
            return self.refuse(address, format!("Its queue cannot be created: {refusal}."));
        }
        let fqqn = format!("{address}{QUALIFIER}{name}").into();
        self.authorize(probe, Permission::CreateDurableQueue, &fqqn)?;
        self.sketch.add_queue(address, name, routing, "");
        Ok(())
    }

    fn admit_to_disk(&mut self, address: &str) -> Result<(), End> {
        let (cx, flow) = (self.look.cx, self.look.flow);
        if !flow.is_disk_full() {
            return Ok(());
        }
        let policy = match cx.state.addresses.id(address) {
            Some(id) => flow.policy_for_send_in_flight(&cx.state, id),
            None => cx
                .settings_for(address)
                .disk_full_policy
                .unwrap_or(DiskFullPolicy::Block),
        };
        let admission = match policy {
            DiskFullPolicy::Block => Admission::Block,
            DiskFullPolicy::Drop => Admission::Drop,
            DiskFullPolicy::Fail => Admission::Refuse,
        };
        self.apply(address, "The disk is full", admission)
    }

    fn admit_to_address(&mut self, address: &str) -> Result<(), End> {
        let existing = self.look.cx.state.addresses.named(address);
        match existing.is_some_and(|it| it.shut) {
            true => self.apply(address, "An operator has blocked it", Admission::Block),
            false => self.apply(address, "It is full", self.sketch.admission(address)),
        }
    }

    fn apply(&mut self, address: &str, condition: &str, admission: Admission) -> Result<(), End> {
        let (passes, effect, result) = match admission {
            Admission::Accept => return Ok(()),
            Admission::Block => (None, "the producer would be blocked", Ok(())),
            Admission::Drop => (
                Some(false),
                "the message would be dropped",
                Err(End::Dropped),
            ),
            Admission::Refuse => (
                Some(false),
                "the message would be refused",
                Err(End::Refused),
            ),
        };
        self.step(
            "address",
            address,
            passes,
            format!("{condition}, so {effect}."),
        );
        result
    }

    /// Applies the policies of the addresses that the message is diverted to. Returns whether a divert accepts it.
    fn admit_diverted(&mut self, probe: &Probe, target: &Target<'a>) -> Result<bool, End> {
        let mut seen = vec![(target.address.clone(), probe.routing)];
        let (mut next, mut is_diverted) = (0, false);
        while let Some((address, routing)) = seen.get(next).cloned() {
            next += 1;
            let mut diverts = self.look.router.own.diverts.of(&address);
            diverts.retain(|it| self.may_examine() && it.accepts(&probe.message));
            let exclusive = diverts.iter().any(|it| it.deployment.exclusive);
            is_diverted |= !diverts.is_empty();
            for divert in diverts
                .iter()
                .filter(|it| it.deployment.exclusive == exclusive)
            {
                let routing = routing_after(divert, routing);
                for name in &divert.deployment.forwarding {
                    let to = self.forwarding_target(name, routing);
                    if routing.is_some()
                        && to
                            .as_ref()
                            .is_none_or(|it| self.sketch.lacks_queue(it, routing))
                        && !self.sketch.has_bindings(split_fqqn(name).0)
                    {
                        let divert = &divert.deployment.name;
                        return self.refuse(name, format!("The divert {divert} forwards to it, but it has no queue and none is created."));
                    }
                    let Some(to) = to.filter(|to| seen.iter().all(|it| it.0 != to.address)) else {
                        continue;
                    };
                    if self.sketch.admission(&to.address) != Admission::Drop {
                        self.admit_to_address(&to.address)?;
                    }
                    seen.push((to.address, routing));
                }
            }
        }
        Ok(is_diverted)
    }

    /// Where a divert sends, with what the settings would create for it.
    pub(super) fn forwarding_target(
        &mut self,
        forwarding: &str,
        routing: Option<RoutingType>,
    ) -> Option<Target<'a>> {
        let (address, queue) = split_fqqn(forwarding);
        let Some(queue) = queue else {
            let target = self.forwarding_address(address, routing)?;
            if self.sketch.queues_on(address).next().is_none() && routing != Some(Multicast) {
                self.create_forwarding_queue(address, address, Anycast);
            }
            return Some(target);
        };
        if let Some(routing) = routing.filter(|_| self.sketch.queue(queue).is_none()) {
            self.forwarding_address(address, Some(routing))?;
            self.create_forwarding_queue(address, queue, routing);
        }
        self.sketch.queue_target(address, queue)
    }

    fn forwarding_address(
        &mut self,
        name: &str,
        routing: Option<RoutingType>,
    ) -> Option<Target<'a>> {
        let (sketch, settings) = (&mut self.sketch, self.look.cx.settings_for(name));
        let serves = sketch.exists(name)
            && (sketch.queues_on(name).next().is_some()
                || routing.is_none_or(|it| sketch.has(name, it)));
        if !serves && settings.auto_create_addresses {
            sketch.add_address(
                name,
                routing.unwrap_or(settings.default_address_routing_type),
            );
        }
        sketch.bound_address(name)
    }

    fn create_forwarding_queue(&mut self, address: &str, name: &str, routing: RoutingType) {
        let creates = self.look.cx.settings_for(address).auto_create_queues;
        if creates && self.sketch.has(address, routing) && self.sketch.queue(name).is_none() {
            self.sketch.add_queue(address, name, routing, "");
        }
    }
}
