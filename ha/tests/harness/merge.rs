// SPDX-License-Identifier: Apache-2.0
//! Splits a pair and heals it.

use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::pair::HaEvent;
use hind_ha::policy::IsolationPolicy;
use hind_model::address::settings::AddressSettingsOverrides;

use crate::harness::paging::small;
use crate::harness::pairs::{Pair, settings};

pub(crate) fn available(primary: bool) -> Settings {
    let mut settings = settings(primary);
    if let Some(pair) = &mut settings.pair {
        pair.isolation = Some(IsolationPolicy::Available);
    }
    let in_memory = AddressSettingsOverrides {
        max_size_messages: Some(None),
        ..AddressSettingsOverrides::default()
    };
    for (pattern, overrides) in [("#", small()), ("memory", in_memory)] {
        let _ = settings.engine.address_settings.insert(pattern, overrides);
    }
    settings
}

/// Which one serves, if one does and the other one has everything.
pub(crate) fn whole(pair: &Pair) -> Option<usize> {
    if pair.digest(0) != pair.digest(1) {
        return None;
    }
    let serves = |side: usize| pair.brokers[side].host_commands.last() == Some(&HostCommand::Open);
    let in_sync = |side: usize| pair.brokers[side].ha_events.contains(&HaEvent::InSync);
    (0..2).find(|side| serves(*side) && !serves(1 - side) && in_sync(1 - side))
}

/// They meet; which one serves.
pub(crate) fn heal(pair: &mut Pair) -> usize {
    for _ in 0..60 {
        if let Some(active) = whole(pair) {
            return active;
        }
        if !pair.is_linked() {
            pair.connect();
        }
        pair.pass(500);
    }
    panic!("the pair does not heal");
}

impl Pair {
    /// Nothing passes between the two, and neither is told.
    pub(crate) fn cut(&mut self) {
        self.forget_link();
        let brokers = self.brokers.iter_mut();
        brokers.for_each(|broker| broker.ha_events.clear());
    }
}
