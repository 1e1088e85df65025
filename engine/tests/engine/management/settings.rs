// SPDX-License-Identifier: Apache-2.0
//! Address settings, security settings and diverts that operators make while the broker runs.

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::security::permissions::{Permission, Permissions};

use super::Ask::Operation;
use crate::harness::broker::*;
use crate::routing::diverts::divert;

impl Broker {
    /// Asks as `manage` does, after a restart as well.
    fn again(&mut self) {
        self.crash_and_restart();
        self.connect(1, "admin");
        self.consume(1, 1, "replies", Some(Anycast));
        self.told(1);
    }

    pub(crate) fn of_broker(&mut self, operation: &str, with: &str) -> String {
        self.manage("broker", &Operation(operation, with))
    }
}

#[test]
fn address_settings_are_made_shown_kept_and_taken_back() {
    let mut settings = Settings::default();
    let written = AddressSettingsOverrides {
        dead_letter_address: Some(Some("DLQ".to_owned())),
        max_size_bytes: Some(Some(1 << 30)),
        ..AddressSettingsOverrides::default()
    };
    let _ = settings.engine.address_settings.insert("orders", written);
    let mut broker = Broker::managed(settings);
    let shown = |broker: &mut Broker| broker.of_broker("getAddressSettingsAsJSON", r#"["orders"]"#);
    let always = r#"\"slowConsumerThresholdMeasurementUnit\":\"MESSAGES_PER_SECOND\",\"managementBrowsePageSize\":200"#;
    let result = |members: &str| format!(r#"["{{{members},{always}}}"]"#);
    let first = result(r#"\"maxSizeBytes\":1073741824,\"deadLetterAddress\":\"DLQ\""#);
    assert_eq!(shown(&mut broker), first);
    let fail = r#"\"addressFullMessagePolicy\":\"FAIL\",\"maxSizeMessages\":2"#;
    let with = format!(r#"["orders","{{{fail}}}"]"#);
    let made = broker.of_broker("addAddressSettings", &with);
    assert_eq!(made, result(fail));
    for restarted in [false, true] {
        if restarted {
            broker.again();
        }
        assert_eq!(shown(&mut broker), result(fail), "{restarted}");
        let address = broker.node.engine().state().addresses.named("replies");
        let other = &address.expect("there").settings;
        assert_eq!(other.address_full_policy, AddressFullPolicy::Page);
    }
    for n in 0..3 {
        let order = message("orders", &n.to_string());
        broker.send(1, order, Some(Anycast));
    }
    assert_eq!(broker.count("orders"), 2, "the third is refused");
    let unmade = broker.of_broker("removeAddressSettings", r#"["orders"]"#);
    assert_eq!(unmade, "null");
    assert_eq!(
        shown(&mut broker),
        first,
        "what broker.xml says rules again"
    );
    let refused = broker.of_broker("removeAddressSettings", r#"["orders"]"#);
    assert!(refused.contains("broker.xml"), "{refused}");
    broker.again();
    assert_eq!(shown(&mut broker), first);
}

#[test]
fn a_change_with_an_outdated_revision_is_refused() {
    let mut broker = Broker::managed(Settings::default());
    for kind in ["Address", "Security"] {
        let mut call = |verb: &str, with: &str| {
            broker.of_broker(
                &format!("{verb}{kind}Settings"),
                &format!(r#"["orders"{with}]"#),
            )
        };
        let described = call("explain", "");
        let (_, rest) = described
            .split_once(r#"revision\":\""#)
            .expect("a revision");
        let revision = format!(r#","{}""#, &rest[..8]);
        let change = format!(r#","{{}}"{revision}"#);
        let refused = [("add", &change), ("add", &change), ("remove", &revision)]
            .map(|(verb, with)| call(verb, with).contains("changed since the preview"));
        assert_eq!(refused, [false, true, true], "{kind}");
        assert!(call("explain", "").contains(r#"stored\":true"#), "{kind}");
    }
}

#[test]
fn the_oldest_form_of_address_settings_names_them_by_their_order() {
    let mut broker = Broker::managed(Settings::default());
    let with = r#"["a.#","DLQ","",5,true,7,1000,100,3,4,1.5,40,-1,true,"BLOCK",-1,5,"KILL",true,true,true,true]"#;
    assert_eq!(broker.of_broker("addAddressSettings", with), "null");
    let shown = broker.of_broker("getAddressSettingsAsJSON", r#"["a.b"]"#);
    for part in [
        r#"\"addressFullMessagePolicy\":\"BLOCK\",\"maxSizeBytes\":1000,"#,
        r#"\"maxDeliveryAttempts\":7,\"redeliveryDelay\":4,\"redeliveryMultiplier\":1.5,"#,
        r#"\"deadLetterAddress\":\"DLQ\",\"expiryDelay\":5,"#,
        r#"\"slowConsumerCheckPeriod\":5,\"slowConsumerPolicy\":\"KILL\""#,
    ] {
        assert!(shown.contains(part), "{part} in {shown}");
    }
    let misplaced = broker.of_broker("addAddressSettings", r##"["a.#.b","{}"]"##);
    assert!(misplaced.starts_with("!"), "{misplaced}");
}

/// A broker on which `admin` may do everything, and others nothing.
fn secured() -> Broker {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    let mut all = Permissions::default();
    for permission in Permission::ALL {
        all.grant(*permission, "admin");
    }
    let _ = settings.engine.security.insert("#", all);
    Broker::managed(settings)
}

#[test]
fn security_settings_are_made_shown_kept_and_taken_back() {
    let mut broker = secured();
    broker.connect(2, "bob");
    let sends = |broker: &mut Broker| {
        let before = broker.queue_len("orders");
        broker.send(2, message("orders", "x"), Some(Anycast));
        broker.queue_len("orders") != before
    };
    assert!(!sends(&mut broker));
    let with = r#"["orders","bob,admin","admin","bob,admin","admin","admin","admin","admin","admin","bob,admin","admin"]"#;
    assert_eq!(broker.of_broker("addSecuritySettings", with), "null");
    assert!(sends(&mut broker));
    let roles = broker.of_broker("getRolesAsJSON", r#"["orders"]"#);
    let bob = r#"{\"name\":\"bob\",\"send\":true,\"consume\":false,\"createDurableQueue\":true,\"deleteDurableQueue\":false,\"createNonDurableQueue\":false,\"deleteNonDurableQueue\":false,\"manage\":false,\"browse\":false,\"createAddress\":true,\"deleteAddress\":false,\"view\":false,\"edit\":false}"#;
    assert!(roles.contains(bob), "{roles}");
    assert_eq!(broker.attribute("address.orders", "RolesAsJSON"), roles);
    broker.again();
    let kept = broker.of_broker("getRoles", r#"["orders"]"#);
    let bob = r#"["bob",true,false,true,false,false,false,false,false,true,false,false,false]"#;
    assert!(kept.contains(bob), "{kept}");
    broker.connect(2, "bob");
    assert!(sends(&mut broker));
    assert_eq!(
        broker.of_broker("removeSecuritySettings", r#"["orders"]"#),
        "null"
    );
    assert!(!sends(&mut broker), "what was allowed is asked anew");
    let refused = broker.of_broker("addSecuritySettings", r#"["orders","{\"sned\":[]}"]"#);
    assert_eq!(
        refused,
        r#"!["Invalid security settings: unknown permission sned"]"#
    );
}

#[test]
fn diverts_are_made_changed_and_ended_and_outlive_a_restart() {
    let mut settings = Settings::default();
    settings.engine.diverts = vec![divert("own", "here", &["there"])];
    let mut broker = Broker::managed(settings);
    let with = r#"["copies",null,"orders","audit",false,"colour = 'red'",null,"ANYCAST"]"#;
    assert_eq!(broker.of_broker("createDivert", with), "null");
    assert_eq!(broker.of_broker("createDivert", with), "null", "the same");
    let other = r#"["{\"name\":\"copies\",\"address\":\"a\",\"forwarding-address\":\"b\"}"]"#;
    let refused = broker.of_broker("createDivert", other);
    assert_eq!(
        refused,
        r#"!["A different divert named copies already exists"]"#
    );
    let changes = r#"["{\"name\":\"copies\",\"forwarding-address\":\"archive\"}"]"#;
    assert_eq!(broker.of_broker("updateDivert", changes), "null");
    broker.again();
    let names = broker.attribute("broker", "DivertNames");
    assert_eq!(names, r#"[["copies","own"]]"#);
    assert_eq!(
        broker.attribute("divert.copies", "ForwardingAddress"),
        r#"["archive"]"#
    );
    assert_eq!(
        broker.attribute("divert.copies", "Filter"),
        r#"["colour = 'red'"]"#
    );
    assert_eq!(broker.of_broker("destroyDivert", r#"["copies"]"#), "null");
    assert_eq!(
        broker.of_broker("destroyDivert", r#"["copies"]"#),
        r#"!["AMQ229012: No binding for divert copies"]"#
    );
    broker.again();
    assert_eq!(broker.attribute("broker", "DivertNames"), r#"[["own"]]"#);
}

#[test]
fn with_message_rbac_every_method_needs_view_or_edit() {
    use hind_engine::management::facts::MessageRbac;
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    settings.engine.management.message_rbac = Some(MessageRbac {
        prefix: "mops".into(),
        view: MessageRbac::VIEW.map(Into::into).to_vec(),
    });
    let grant = |settings: &mut Settings, pattern: &str, of: &[Permission]| {
        let mut permissions = Permissions::default();
        of.iter().for_each(|it| permissions.grant(*it, "admin"));
        let _ = settings.engine.security.insert(pattern, permissions);
    };
    grant(&mut settings, "#", Permission::ALL);
    grant(&mut settings, "mops.#", &[Permission::View]);
    grant(
        &mut settings,
        "mops.broker.createAddress",
        &[Permission::Edit],
    );
    grant(&mut settings, "mops.broker.getVersion", &[]);
    let mut broker = Broker::managed(settings);
    let create = r#"["a","ANYCAST"]"#;
    assert!(!broker.of_broker("createAddress", create).starts_with('!'));
    let refused = broker.of_broker("deleteAddress", r#"["a"]"#);
    assert!(refused.starts_with(r#"!["AMQ229032"#), "{refused}");
    assert!(refused.contains("mops.broker.deleteAddress"), "{refused}");
    let refused = broker.of_broker("explainConfiguration", "");
    assert!(
        refused.contains("mops.broker.exportConfigAsProperties"),
        "{refused}"
    );
    assert_eq!(broker.attribute("broker", "Started"), "[true]");
    assert_eq!(
        broker.attribute("broker", "version"),
        r#"!["Problem while retrieving attribute version"]"#
    );
}

#[test]
fn an_unsupported_operation_is_refused_with_its_reason() {
    let mut broker = Broker::managed(Settings::default());
    let refused = broker.of_broker("destroyConnectorService", r#"["b"]"#);
    assert!(
        refused.starts_with(
            "![\"AMQ229069: no operation destroyConnectorService/1: connector services"
        ),
        "{refused}"
    );
}

#[test]
fn an_address_that_is_blocked_makes_senders_wait_until_it_is_unblocked() {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "bob");
    broker.send(2, message("orders", "0"), Some(Anycast));
    broker.told(2);
    let block = |broker: &mut Broker, how| broker.manage("address.orders", &Operation(how, ""));
    let is_blocked =
        |broker: &mut Broker| broker.attribute("address.orders", "blockedViaManagement");
    assert_eq!(is_blocked(&mut broker), "[false]");
    assert_eq!(block(&mut broker, "block"), "[true]");
    assert_eq!(is_blocked(&mut broker), "[true]");
    broker.send(2, message("orders", "1"), Some(Anycast));
    let told = broker.told(2);
    assert_eq!(told[0], r#"Blocked(AddressFull("orders"))"#, "{told:?}");
    let unblock = super::request("address.orders", &Operation("unblock", ""));
    broker.send(1, unblock, None);
    assert_eq!(broker.told(2), ["Unblocked"]);
}
