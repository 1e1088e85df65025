// SPDX-License-Identifier: Apache-2.0
//! Creates and removes diverts. [`plan::diverts`](super::plan::diverts) applies them.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::selector::Selector;
use hind_model::settings::DivertDeployment;

use super::Router;
use crate::address::divert::{Divert, Diverts};
use crate::bindings::ensure_address;
use crate::journal::record::{SettingKind, SettingRecord};
use crate::notice::Notice;
use crate::settings::divert_json;
use crate::state::State;
use crate::turn::Turn;

impl Router<'_> {
    /// Turns notifications on while their address has a divert, and creates that address. Call it after a change of the diverts.
    pub(crate) fn follow_notification_diverts(&mut self, turn: &mut Turn<'_>) {
        let name = Arc::clone(&self.store.settings().management.notification_address);
        let has_divert = self
            .own
            .diverts
            .of(&name)
            .iter()
            .any(|it| it.deployment.address == name);
        self.store.set_diverts_notifications(has_divert);
        if has_divert {
            let id = ensure_address(
                self.store,
                None,
                &name,
                &[RoutingType::Multicast],
                false,
                turn,
            );
            self.mark_configured(id);
        }
    }
}

impl Diverts {
    /// Restores the diverts that operators created at run time, unless a configured divert has taken the name.
    pub(super) fn restore(&mut self, state: &State, turn: &mut Turn<'_>) {
        let made = state.made().of(SettingKind::Divert);
        let made = made.filter(|record| self.named(&record.name).is_none());
        let made: Vec<SettingRecord> = made.cloned().collect();
        for record in made {
            let made = divert_json::parse(&record.text);
            let made = made.map_err(|failure| failure.0.unwrap_or_default());
            let result = made.and_then(|it| self.create(it).map_err(|it| it.to_string()));
            if let Err(why) = result {
                let queue = record.name;
                turn.notices.push(Notice::BadFilter { queue, why });
            }
        }
    }

    /// Creates a divert, replacing any of the same name. It is not journalled: the caller must create it again after a
    /// restart.
    ///
    /// # Errors
    /// [`Refusal::InvalidSelector`] if its filter does not parse.
    pub(crate) fn create(&mut self, deployment: DivertDeployment) -> Result<(), Refusal> {
        let filter = Selector::parse(&deployment.filter)
            .map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        self.remove(&deployment.name);
        self.insert(Arc::new(Divert { deployment, filter }));
        Ok(())
    }

    /// Removes a divert, and returns whether it existed.
    pub(crate) fn destroy(&mut self, name: &str) -> bool {
        self.remove(name)
    }
}
