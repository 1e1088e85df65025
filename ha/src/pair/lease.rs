// SPDX-License-Identifier: Apache-2.0
//! With an arbiter a broker serves only under a lease, from the arbiter or the replica. `ha/PROTOCOL.md`, L2.

use std::time::Duration;

use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, Progress, Role};
use crate::policy::ArbiterLoss;

/// How long clients stay connected to a broker whose lease has expired.
const SUSPENSION_TIMEOUT: Duration = Duration::from_secs(1);

impl Pair {
    /// The end of the active broker's lease; `None` if it needs none.
    pub(super) fn leased_until(&self) -> Option<Instant> {
        let (Role::Active(active) | Role::Frozen { active, .. }) = &self.role else {
            return None;
        };
        let is_sole = !active.may_be_in && active.progress < Progress::Told;
        if is_sole && self.settings.arbiter_loss == ArbiterLoss::Continue {
            return None;
        }
        let by_arbiter = self.arbitration.held_until().unwrap_or_default();
        Some(active.serves_until.unwrap_or_default().max(by_arbiter))
    }

    /// Whether the broker is active, but suspends client traffic until it has a lease again.
    pub fn is_suspended(&self) -> bool {
        match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => active.mute.is_some(),
            _ => false,
        }
    }

    /// L2: suspends client traffic when the lease expires, and resumes it on a renewal.
    pub(super) fn suspend_or_resume(&mut self, view: &mut View<'_>) {
        let over = self.leased_until().is_some_and(|until| until <= view.now);
        if over
            && self
                .disconnect_clients_at()
                .is_some_and(|at| at <= view.now)
        {
            return self.stop_serving(view);
        }
        let now = view.now;
        let Some(active) = self.active().filter(|it| it.mute.is_some() != over) else {
            return;
        };
        active.mute = over.then_some(now);
        let (order, event) = match over {
            true => (Order::Mute, HaEvent::LeaseOver),
            false => (Order::Unmute, HaEvent::AnswersAgain),
        };
        view.orders.push(order);
        view.orders.push(Order::Tell(event));
    }

    /// C5: when a suspended broker disconnects its clients, because the lost replica may be active by then.
    pub(super) fn disconnect_clients_at(&self) -> Option<Instant> {
        let Role::Active(active) = &self.role else {
            return None;
        };
        let is_alone = active.may_be_in && active.progress == Progress::None;
        Some(active.mute.filter(|_| is_alone)?.after(SUSPENSION_TIMEOUT))
    }
}
