// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that read and change address settings and security settings.

use hind_model::address::settings::{AddressSettings, AddressSettingsOverrides};
use hind_model::json::Json;

use crate::additions::{Additions, Naming};
use crate::failure::Failure;
use crate::journal::record::{Row, RowKey, SettingKind};
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::runtime_settings::{
    SettingKey, remove_setting, store_setting, store_with_additions,
};
use crate::settings::{ClusteredSettings, address_json, security_json};

/// The positional parameters of `addAddressSettings` after the match. Each overload takes a prefix of this list.
const SETTINGS: [&str; 57] = [
    "deadLetterAddress",
    "expiryAddress",
    "expiryDelay",
    "defaultLastValueQueue",
    "maxDeliveryAttempts",
    "maxSizeBytes",
    "pageSizeBytes",
    "pageCacheMaxSize",
    "redeliveryDelay",
    "redeliveryMultiplier",
    "maxRedeliveryDelay",
    "redistributionDelay",
    "sendToDLAOnNoRoute",
    "addressFullMessagePolicy",
    "slowConsumerThreshold",
    "slowConsumerCheckPeriod",
    "slowConsumerPolicy",
    "autoCreateJmsQueues",
    "autoDeleteJmsQueues",
    "autoCreateJmsTopics",
    "autoDeleteJmsTopics",
    "autoCreateQueues",
    "autoDeleteQueues",
    "autoCreateAddresses",
    "autoDeleteAddresses",
    "configDeleteQueues",
    "configDeleteAddresses",
    "maxSizeBytesRejectThreshold",
    "defaultLastValueKey",
    "defaultNonDestructive",
    "defaultExclusiveQueue",
    "defaultGroupRebalance",
    "defaultGroupBuckets",
    "defaultGroupFirstKey",
    "defaultMaxConsumers",
    "defaultPurgeOnNoConsumers",
    "defaultConsumersBeforeDispatch",
    "defaultDelayBeforeDispatch",
    "defaultQueueRoutingType",
    "defaultAddressRoutingType",
    "defaultConsumerWindowSize",
    "defaultRingSize",
    "autoDeleteCreatedQueues",
    "autoDeleteQueuesDelay",
    "autoDeleteQueuesMessageCount",
    "autoDeleteAddressesDelay",
    "redeliveryCollisionAvoidanceFactor",
    "retroactiveMessageCount",
    "autoCreateDeadLetterResources",
    "deadLetterQueuePrefix",
    "deadLetterQueueSuffix",
    "autoCreateExpiryResources",
    "expiryQueuePrefix",
    "expiryQueueSuffix",
    "minExpiryDelay",
    "maxExpiryDelay",
    "enableMetrics",
];

/// What Artemis's shorter forms set for the parameters that they lack, so that a wider match does not supply them.
const DEFAULTS: &str = r#"{
    "autoCreateQueues": true, "autoDeleteQueues": true, "autoCreateAddresses": true, "autoDeleteAddresses": true,
    "configDeleteQueues": "OFF", "configDeleteAddresses": "OFF", "maxSizeBytesRejectThreshold": -1,
    "defaultNonDestructive": false, "defaultExclusiveQueue": false, "defaultGroupRebalance": false, "defaultGroupBuckets": -1,
    "defaultMaxConsumers": -1, "defaultPurgeOnNoConsumers": false, "defaultConsumersBeforeDispatch": 0,
    "defaultDelayBeforeDispatch": -1, "defaultQueueRoutingType": "MULTICAST", "defaultAddressRoutingType": "MULTICAST",
    "defaultConsumerWindowSize": 1048576, "defaultRingSize": -1, "autoDeleteCreatedQueues": false, "autoDeleteQueuesDelay": 0,
    "autoDeleteQueuesMessageCount": 0, "autoDeleteAddressesDelay": 0, "redeliveryCollisionAvoidanceFactor": 0,
    "retroactiveMessageCount": 0, "autoCreateDeadLetterResources": false, "deadLetterQueuePrefix": "DLQ.",
    "autoCreateExpiryResources": false, "expiryQueuePrefix": "EXP.", "minExpiryDelay": -1, "maxExpiryDelay": -1,
    "enableMetrics": true
}"#;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("getAddressSettingsAsJSON", |call, (), with| {
        let matches = &call.router.store.settings().address_settings;
        let name = with.text(0).unwrap_or_default();
        let mut merged = AddressSettingsOverrides::default();
        for written in matches.all(name) {
            merged.merge(written);
        }
        Ok(shown(merged, Additions::merged(matches, name)))
    }),
    overload("addAddressSettings", 2, |call, (), with| {
        call.set_address_from_json(with)
    }),
    overload("addAddressSettings", 3, |call, (), with| {
        call.check_revision(SettingKind::Address, &with.name(0)?, with.text(2))?;
        call.set_address_from_json(with)
    }),
    operation("addAddressSettings", |call, (), with| {
        call.set_address_from_parameters(with)
    }),
    operation("removeAddressSettings", |call, (), with| {
        let configured = &call.router.store.state().configured().address_settings;
        let is_configured = configured.get(&with.name(0)?).is_some();
        call.unset(SettingKind::Address, with, is_configured)
    }),
    overload("addSecuritySettings", 2, |call, (), with| {
        call.set_permissions(with, with.text(1).unwrap_or_default())
    }),
    overload("addSecuritySettings", 3, |call, (), with| {
        call.check_revision(SettingKind::Security, &with.name(0)?, with.text(2))?;
        call.set_permissions(with, with.text(1).unwrap_or_default())
    }),
    operation("addSecuritySettings", |call, (), with| {
        call.set_permissions_from_lists(with)
    }),
    operation("removeSecuritySettings", |call, (), with| {
        let configured = &call.router.store.state().configured().security;
        let is_configured = configured.get(&with.name(0)?).is_some();
        call.unset(SettingKind::Security, with, is_configured)
    }),
    operation("getRoles", |call, (), with| {
        Ok(roles_on(
            call.router.store.settings(),
            with.text(0).unwrap_or_default(),
        ))
    }),
    operation("getRolesAsJSON", |call, (), with| {
        let roles = roles_as_json(
            call.router.store.settings(),
            with.text(0).unwrap_or_default(),
        );
        Ok(roles.to_string().into())
    }),
    operation("clearAuthorizationCache", |call, (), _| {
        call.router.clients.forget_grants();
        Ok(Json::Null)
    }),
];

impl Call<'_, '_> {
    fn set_address_from_json(&mut self, with: Arguments<'_>) -> Outcome {
        let text = with.text(1).unwrap_or_default();
        let (settings, additions) = address_json::parse_with_additions(text)?;
        self.set_address(&with.name(0)?, &settings, additions)
    }

    /// Adds the stored history settings of a match that `additions` leave out.
    pub(super) fn keeping_history(&self, pattern: &str, mut additions: Additions) -> Additions {
        if let Some(Row::Stamps {
            additions: earlier, ..
        }) = self
            .router
            .store
            .cluster_entries()
            .row(RowKey::Stamps(pattern))
        {
            additions.history = additions.history.or(earlier.history);
        }
        additions
    }

    fn set_address_from_parameters(&mut self, with: Arguments<'_>) -> Outcome {
        let defaults = Json::parse(DEFAULTS).map_err(Failure::new)?;
        let values = SETTINGS.iter().zip(1..).map(|(name, place)| {
            let value = with.0.get(place).or_else(|| defaults.get(name));
            let value = value.unwrap_or(&Json::Null);
            // An empty text stands for the default.
            let is_empty = value.as_text() == Some("");
            (*name, if is_empty { &Json::Null } else { value })
        });
        let settings = address_json::read(values)?;
        self.set_address(&with.name(0)?, &settings, Additions::default())?;
        Ok(Json::Null)
    }

    /// Stores the address settings of a match. They survive a restart. History settings that they leave out stay.
    fn set_address(
        &mut self,
        pattern: &str,
        settings: &AddressSettingsOverrides,
        additions: Additions,
    ) -> Outcome {
        let additions = self.keeping_history(pattern, additions);
        check(
            self.router
                .store
                .settings()
                .address_settings
                .admits(pattern),
        )?;
        let text = address_json::to_json(settings).to_string();
        let setting = SettingKey {
            kind: SettingKind::Address,
            name: pattern,
        };
        store_with_additions(
            &mut self.router,
            self.deployment,
            self.from,
            setting,
            text,
            additions,
            self.turn,
        )?;
        Ok(shown(settings.clone(), additions))
    }

    fn set_permissions_from_lists(&mut self, with: Arguments<'_>) -> Outcome {
        let lists = (1..13).map(|place| with.text(place));
        let text = security_json::of_lists(lists).to_string();
        self.set_permissions(with, &text)
    }

    /// Replaces the permissions of a match.
    fn set_permissions(&mut self, with: Arguments<'_>, text: &str) -> Outcome {
        let pattern = with.name(0)?;
        security_json::parse(text)?;
        check(self.router.store.settings().security.admits(&pattern))?;
        let setting = SettingKey {
            kind: SettingKind::Security,
            name: &pattern,
        };
        store_setting(
            &mut self.router,
            self.deployment,
            self.from,
            setting,
            text.to_owned(),
            self.turn,
        )?;
        Ok(Json::Null)
    }

    /// Removes the run-time settings of a match, so that the configured ones apply again.
    fn unset(&mut self, kind: SettingKind, with: Arguments<'_>, is_configured: bool) -> Outcome {
        let pattern = with.name(0)?;
        self.check_revision(kind, &pattern, with.text(1))?;
        let was_set = remove_setting(
            &mut self.router,
            self.deployment,
            self.from,
            SettingKey {
                kind,
                name: &pattern,
            },
            self.turn,
        );
        if !was_set && is_configured {
            return Err(Failure::new(format!(
                "Cannot remove the settings for {pattern}: they are defined in broker.xml; remove them there"
            )));
        }
        Ok(Json::Null)
    }
}

/// The roles on an address, each as a list of its name and one boolean per permission.
pub(in crate::management) fn roles_on(settings: &ClusteredSettings, address: &str) -> Json {
    let roles = permissions_on(settings, address)
        .into_iter()
        .map(|(role, may)| {
            let may = may.into_iter().map(Json::from);
            Json::List(std::iter::once(role.into()).chain(may).collect())
        });
    Json::List(roles.collect())
}

/// As [`roles_on`], with each role as an object.
pub(in crate::management) fn roles_as_json(settings: &ClusteredSettings, address: &str) -> Json {
    let roles = permissions_on(settings, address)
        .into_iter()
        .map(|(role, may)| {
            let may = security_json::ORDER.iter().zip(may);
            let may = may.map(|(permission, may)| (permission.xml(), may.into()));
            Json::object(std::iter::once(("name", role.into())).chain(may))
        });
    Json::List(roles.collect())
}

fn permissions_on(settings: &ClusteredSettings, address: &str) -> Vec<(String, [bool; 12])> {
    let address = settings.lookup_name(address);
    let permissions = settings.security.most_specific(&address);
    permissions.map_or_else(Vec::new, security_json::roles)
}

/// Settings as JSON text, with the two defaults that Artemis always shows.
fn shown(mut settings: AddressSettingsOverrides, additions: Additions) -> Json {
    let defaults = AddressSettings::default();
    let page_size = &mut settings.management_browse_page_size;
    page_size.get_or_insert(defaults.management_browse_page_size);
    let unit = &mut settings.slow_consumer_threshold_measurement_unit;
    unit.get_or_insert(defaults.slow_consumer_threshold_measurement_unit);
    let json = address_json::to_json(&settings);
    let json = additions.added_to(json, Naming::Member);
    json.to_string().into()
}

pub(super) fn check(
    admitted: Result<(), hind_model::settings::matches::MisplacedAnyWords>,
) -> Result<(), Failure> {
    admitted.map_err(|wrong| Failure::new(wrong.to_string()))
}
