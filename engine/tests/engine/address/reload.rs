// SPDX-License-Identifier: Apache-2.0
//! The configuration changes while the broker runs (manual, chapter Configuration Reload).

use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::security::permissions::Permission;
use hind_model::settings::Clustered;

use crate::clients::access::secured;
use crate::harness::broker::*;
use crate::routing::diverts::divert;

impl Broker {
    /// The broker's files say what [`Broker::settings`] does.
    pub(crate) fn reload(&mut self) {
        self.input(Input::ClusteredConfiguration(Box::new(Clustered {
            base: self.settings.engine.clone().into(),
            cluster: self.settings.cluster.clone(),
        })));
    }
}

#[test]
fn reloaded_permissions_apply_to_open_sessions() {
    let mut broker = secured(&[("q", "bob", Permission::ALL)]);
    broker.send(2, message("q", "one"), Some(Anycast));
    let before = broker.settings.engine.security.clone();
    let nobody = before.get("#").cloned();
    broker.settings.engine.security.put("q", nobody);
    broker.reload();
    broker.told(2);
    broker.send(2, message("q", "two"), Some(Anycast));
    let told = broker.told(2);
    assert!(told[0].contains("AMQ229032"), "{told:?}");
    broker.settings.engine.security = before;
    broker.reload();
    broker.send(2, message("q", "three"), Some(Anycast));
    assert_eq!(broker.queue_len("q"), Some(2));
}

#[test]
fn a_reload_adds_changes_and_removes_diverts() {
    let anycast = AddressSettingsOverrides {
        default_address_routing_type: Some(Anycast),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", anycast)]);
    broker.connect(1, "a");
    let send = |broker: &mut Broker, forwarding: &[&str]| {
        let diverts = forwarding.iter().map(|to| divert("d", "from", &[to]));
        broker.settings.engine.diverts = diverts.collect();
        broker.reload();
        broker.send(1, message("from", "x"), Some(Anycast));
        ["from", "one", "two"].map(|queue| broker.queue_len(queue).unwrap_or(0))
    };
    assert_eq!(send(&mut broker, &[]), [1, 0, 0]);
    assert_eq!(send(&mut broker, &["one"]), [2, 1, 0]);
    assert_eq!(send(&mut broker, &["two"]), [3, 1, 1]);
    assert_eq!(send(&mut broker, &[]), [4, 1, 1]);
}

#[test]
fn settings_made_by_an_operator_survive_a_reload() {
    let mut broker = Broker::managed(Settings::default());
    let attempts = |broker: &Broker, address: &str| {
        let state = broker.node.engine().state();
        let address = state.addresses.named(address).expect("there");
        address.settings.max_delivery_attempts
    };
    let with = r#"["made","{\"maxDeliveryAttempts\":7}"]"#;
    broker.of_broker("addAddressSettings", with);
    for address in ["made", "read"] {
        broker.send(1, message(address, "x"), Some(Anycast));
        let overrides = AddressSettingsOverrides {
            max_delivery_attempts: Some(Some(3)),
            ..AddressSettingsOverrides::default()
        };
        let matches = &mut broker.settings.engine.address_settings;
        matches.insert(address, overrides).expect("a match");
    }
    broker.reload();
    assert_eq!(
        (attempts(&broker, "made"), attempts(&broker, "read")),
        (Some(7), Some(3))
    );
    assert_eq!(broker.notices.last(), Some(&Notice::Reconfigured));
}
