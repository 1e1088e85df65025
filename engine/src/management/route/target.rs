// SPDX-License-Identifier: Apache-2.0
//! The steps before a message is planned: the permissions, and finding or creating its destination.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::security::permissions::Permission;

use super::probe::Probe;
use super::{DryRun, End};
use crate::management::explain::permissions::Asker;
use crate::management::explain::wording::excerpt;
use crate::routing::Target;
use crate::routing::plan::view::{Creation, Creator, View};

impl DryRun<'_> {
    /// The destination of an authorised message.
    pub(super) fn locate(&mut self, view: &mut View<'_>, probe: &Probe) -> Result<Target, End> {
        let name = &probe.message.address;
        if *name == self.look.store.settings().management.address {
            return self.refuse(name, "This is the management address. It takes only management requests, and stores none.");
        }
        self.authorize(probe, Permission::Send, name)?;
        let (address, located) = (split_fqqn(name).0, view.locate(name, probe.routing, false));
        self.create(view, probe)?;
        located.or_else(|refusal| self.refuse(address, why_missing(view, probe, &refusal)))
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
        let verb = permission.xml();
        if !self.look.store.settings().security_enabled {
            return Ok(());
        }
        let user = probe.user.as_deref();
        let asker = Asker::named(self.look.store, self.look.clients, user);
        let roles = asker.roles_with(permission, name);
        // Without a user, a match with a placeholder may grant it.
        let is_certain = user.is_some() || !self.look.store.settings().security.has_personal();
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

    /// The permissions for what the producer would create.
    fn create(&mut self, view: &View<'_>, probe: &Probe) -> Result<(), End> {
        for creation in view.creations() {
            match creation {
                Creation::Address {
                    name,
                    routing,
                    creator: Creator::Client,
                } => {
                    self.authorize(probe, Permission::CreateAddress, name)?;
                    let change = match view.store.addresses().id(name) {
                        Some(_) => format!("It would also become {routing}."),
                        None => format!("It would be created, as {routing}."),
                    };
                    self.step("address", name, true, change);
                }
                Creation::Queue {
                    address,
                    name,
                    creator: Creator::Client,
                    ..
                } => {
                    let fqqn = format!("{address}{QUALIFIER}{name}").into();
                    self.authorize(probe, Permission::CreateDurableQueue, &fqqn)?;
                }
                Creation::Address { .. }
                | Creation::Queue { .. }
                | Creation::Remote(_)
                | Creation::Bound(_) => {}
            }
        }
        Ok(())
    }
}

/// The sentence for a destination that is missing and is not created.
fn why_missing(view: &View<'_>, probe: &Probe, refusal: &Refusal) -> String {
    let (address, queue) = split_fqqn(&probe.message.address);
    match (refusal, queue) {
        (Refusal::QueueMissing(_), Some(queue)) if view.queue_named(queue).is_some() => {
            format!("The queue {queue} belongs to another address.")
        }
        (Refusal::QueueMissing(_), Some(queue)) => {
            format!("It has no queue {queue}, and auto-create-queues is off.")
        }
        (Refusal::RoutingTypeMismatch(_), _) => {
            let wanted = probe.routing.unwrap_or(RoutingType::Anycast);
            format!("It is not {wanted}, and auto-create-addresses is off.")
        }
        (Refusal::AddressMissing(_), _) => {
            "It does not exist, and auto-create-addresses is off.".to_owned()
        }
        _ if view.address_named(address).is_some() => {
            format!("Its queue cannot be created: {refusal}.")
        }
        _ => format!("It cannot be created: {refusal}."),
    }
}
