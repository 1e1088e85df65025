// SPDX-License-Identifier: Apache-2.0
//! Address settings as JSON, with the member names and order of Artemis's `AddressSettings`: the result of
//! `getAddressSettingsAsJSON` and the parameter of `addAddressSettings`.

use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::{
    AddressFullPolicy, AddressSettings, AddressSettingsOverrides, DeletionPolicy, DiskFullPolicy,
    Factor, PageFullPolicy, SlowConsumerPolicy, SlowConsumerThresholdMeasurementUnit,
};
use hind_model::json::Json;

use crate::additions::Additions;
use crate::failure::Failure;

/// The one duration that is written in seconds.
const IN_SECONDS: &str = "slowConsumerCheckPeriod";

/// The JSON form of a setting's type. An absent optional value is a negative number or an empty text.
trait JsonSetting: Sized {
    fn show(&self) -> Json;
    fn read(value: &Json) -> Option<Self>;

    fn choices(&self) -> &'static [&'static str] {
        &[]
    }
}

impl JsonSetting for bool {
    fn show(&self) -> Json {
        (*self).into()
    }

    fn read(value: &Json) -> Option<Self> {
        value.as_flag()
    }
}

impl JsonSetting for String {
    fn show(&self) -> Json {
        self.as_str().into()
    }

    fn read(value: &Json) -> Option<Self> {
        value.as_text().map(str::to_owned)
    }
}

impl JsonSetting for Option<String> {
    fn show(&self) -> Json {
        self.as_deref().unwrap_or_default().into()
    }

    fn read(value: &Json) -> Option<Self> {
        let text = value.as_text()?;
        Some(Some(text.to_owned()).filter(|text| !text.is_empty()))
    }
}

macro_rules! numbers {
    ($($number:ty),+) => {$(
        impl JsonSetting for $number {
            fn show(&self) -> Json {
                (*self).into()
            }

            fn read(value: &Json) -> Option<Self> {
                value.as_number()?.try_into().ok()
            }
        }

        impl JsonSetting for Option<$number> {
            fn show(&self) -> Json {
                self.map_or(Json::Number(-1), Into::into)
            }

            fn read(value: &Json) -> Option<Self> {
                match value.as_number()? {
                    ..0 => Some(None),
                    number => number.try_into().ok().map(Some),
                }
            }
        }
    )+};
}

numbers!(u32, u64);

impl JsonSetting for Duration {
    fn show(&self) -> Json {
        u64::try_from(self.as_millis()).unwrap_or(u64::MAX).into()
    }

    fn read(value: &Json) -> Option<Self> {
        u64::read(value).map(Self::from_millis)
    }
}

impl JsonSetting for Option<Duration> {
    fn show(&self) -> Json {
        self.map_or(Json::Number(-1), |duration| duration.show())
    }

    fn read(value: &Json) -> Option<Self> {
        let millis: Option<u64> = JsonSetting::read(value)?;
        Some(millis.map(Duration::from_millis))
    }
}

impl JsonSetting for Factor {
    fn show(&self) -> Json {
        // For display only, so floating point cannot affect determinism.
        (self.millionths() as f64 / 1e6).into()
    }

    /// Parses the decimal text rather than a float, so that the result is the same on every machine.
    fn read(value: &Json) -> Option<Self> {
        let text = match value {
            Json::Number(_) | Json::Fraction(_) => value.to_string(),
            _ => return None,
        };
        let (whole, part) = text.split_once('.').unwrap_or((&text, ""));
        let part: u64 = format!("{part:0<6}").get(..6)?.parse().ok()?;
        let whole: u64 = whole.parse().ok()?;
        let whole = whole.checked_mul(1_000_000)?;
        whole.checked_add(part).map(Self::from_millionths)
    }
}

macro_rules! words {
    ($($word:ident),+) => {$(
        impl JsonSetting for $word {
            fn choices(&self) -> &'static [&'static str] {
                &$word::WORDS[..]
            }

            fn show(&self) -> Json {
                self.word().into()
            }

            fn read(value: &Json) -> Option<Self> {
                Self::from_word(value.as_text()?)
            }
        }

        impl JsonSetting for Option<$word> {
            fn choices(&self) -> &'static [&'static str] {
                &$word::WORDS[..]
            }

            fn show(&self) -> Json {
                self.map_or(Json::Null, |word| word.show())
            }

            fn read(value: &Json) -> Option<Self> {
                $word::read(value).map(Some)
            }
        }
    )+};
}

words!(
    AddressFullPolicy,
    PageFullPolicy,
    DiskFullPolicy,
    SlowConsumerPolicy,
    SlowConsumerThresholdMeasurementUnit,
    DeletionPolicy,
    RoutingType
);

fn in_its_unit(name: &str, value: Json) -> Json {
    match value {
        Json::Number(millis) if name == IN_SECONDS => (millis / 1_000).into(),
        value => value,
    }
}

/// An object of the rows of field, JSON name and value that have a value.
fn by_xml_name(settings: &[(&str, &str, Option<Json>)]) -> Json {
    let members = settings.iter().filter_map(|(field, name, value)| {
        Some((field.replace('_', "-"), in_its_unit(name, value.clone()?)))
    });
    Json::Object(members.collect())
}

macro_rules! settings {
    ($($field:ident $name:literal,)+) => {
        /// The settings that are set, as a JSON object.
        pub(crate) fn to_json(settings: &AddressSettingsOverrides) -> Json {
            let all = [$(($name, settings.$field.as_ref().map_or(Json::Null, JsonSetting::show))),+];
            let written = all.into_iter().filter(|(_, value)| *value != Json::Null);
            Json::object(written.map(|(name, value)| (name, in_its_unit(name, value))))
        }

        /// The settings that are set, by their names in broker.xml.
        pub(crate) fn written(settings: &AddressSettingsOverrides) -> Json {
            let all = [$((stringify!($field), $name, settings.$field.as_ref().map(JsonSetting::show))),+];
            by_xml_name(&all)
        }

        /// All settings, by their names in broker.xml.
        pub(crate) fn effective(settings: &AddressSettings) -> Json {
            by_xml_name(&[$((stringify!($field), $name, Some(settings.$field.show()))),+])
        }

        /// Sets one setting; `None` if its name is unknown or its value invalid.
        fn set(settings: &mut AddressSettingsOverrides, name: &str, value: &Json) -> Option<()> {
            match name {
                $($name => settings.$field = Some(JsonSetting::read(value)?),)+
                // Only Artemis's AMQP federation uses it.
                "queuePrefetch" => {}
                _ => return None,
            }
            Some(())
        }

        /// The JSON name of each setting, and its words if it is one of a few; in the order of [`effective`].
        pub(crate) fn members() -> Vec<(&'static str, &'static [&'static str])> {
            let any = AddressSettings::default();
            vec![$(($name, any.$field.choices())),+]
        }

        #[cfg(test)]
        const FIELDS: &[&str] = &[$(stringify!($field)),+];
    };
}

settings! {
    address_full_policy "addressFullMessagePolicy",
    max_size_bytes "maxSizeBytes",
    max_read_page_bytes "maxReadPageBytes",
    max_read_page_messages "maxReadPageMessages",
    prefetch_page_bytes "prefetchPageBytes",
    prefetch_page_messages "prefetchPageMessages",
    page_limit_bytes "pageLimitBytes",
    page_limit_messages "pageLimitMessages",
    page_full_policy "pageFullMessagePolicy",
    disk_full_policy "diskFullMessagePolicy",
    max_size_messages "maxSizeMessages",
    page_size_bytes "pageSizeBytes",
    page_max_cache_size "pageCacheMaxSize",
    max_delivery_attempts "maxDeliveryAttempts",
    message_counter_history_day_limit "messageCounterHistoryDayLimit",
    redelivery_delay "redeliveryDelay",
    redelivery_delay_multiplier "redeliveryMultiplier",
    redelivery_collision_avoidance_factor "redeliveryCollisionAvoidanceFactor",
    max_redelivery_delay "maxRedeliveryDelay",
    dead_letter_address "deadLetterAddress",
    expiry_address "expiryAddress",
    expiry_delay "expiryDelay",
    min_expiry_delay "minExpiryDelay",
    max_expiry_delay "maxExpiryDelay",
    no_expiry "noExpiry",
    default_last_value_queue "defaultLastValueQueue",
    default_last_value_key "defaultLastValueKey",
    default_non_destructive "defaultNonDestructive",
    default_exclusive_queue "defaultExclusiveQueue",
    default_group_rebalance "defaultGroupRebalance",
    default_group_rebalance_pause_dispatch "defaultGroupRebalancePauseDispatch",
    default_group_buckets "defaultGroupBuckets",
    default_group_first_key "defaultGroupFirstKey",
    redistribution_delay "redistributionDelay",
    send_to_dla_on_no_route "sendToDLAOnNoRoute",
    slow_consumer_threshold "slowConsumerThreshold",
    slow_consumer_threshold_measurement_unit "slowConsumerThresholdMeasurementUnit",
    slow_consumer_check_period "slowConsumerCheckPeriod",
    slow_consumer_policy "slowConsumerPolicy",
    auto_create_jms_queues "autoCreateJmsQueues",
    auto_delete_jms_queues "autoDeleteJmsQueues",
    auto_create_jms_topics "autoCreateJmsTopics",
    auto_delete_jms_topics "autoDeleteJmsTopics",
    auto_create_queues "autoCreateQueues",
    auto_delete_queues "autoDeleteQueues",
    auto_delete_created_queues "autoDeleteCreatedQueues",
    auto_delete_queues_delay "autoDeleteQueuesDelay",
    auto_delete_queues_skip_usage_check "autoDeleteQueuesSkipUsageCheck",
    auto_delete_queues_message_count "autoDeleteQueuesMessageCount",
    default_ring_size "defaultRingSize",
    retroactive_message_count "retroactiveMessageCount",
    config_delete_queues "configDeleteQueues",
    auto_create_addresses "autoCreateAddresses",
    auto_delete_addresses "autoDeleteAddresses",
    auto_delete_addresses_delay "autoDeleteAddressesDelay",
    auto_delete_addresses_skip_usage_check "autoDeleteAddressesSkipUsageCheck",
    config_delete_addresses "configDeleteAddresses",
    config_delete_diverts "configDeleteDiverts",
    management_browse_page_size "managementBrowsePageSize",
    max_size_bytes_reject_threshold "maxSizeBytesRejectThreshold",
    default_max_consumers "defaultMaxConsumers",
    default_purge_on_no_consumers "defaultPurgeOnNoConsumers",
    default_consumers_before_dispatch "defaultConsumersBeforeDispatch",
    default_delay_before_dispatch "defaultDelayBeforeDispatch",
    default_queue_routing_type "defaultQueueRoutingType",
    default_address_routing_type "defaultAddressRoutingType",
    default_consumer_window_size "defaultConsumerWindowSize",
    auto_create_dead_letter_resources "autoCreateDeadLetterResources",
    dead_letter_queue_prefix "deadLetterQueuePrefix",
    dead_letter_queue_suffix "deadLetterQueueSuffix",
    auto_create_expiry_resources "autoCreateExpiryResources",
    expiry_queue_prefix "expiryQueuePrefix",
    expiry_queue_suffix "expiryQueueSuffix",
    enable_metrics "enableMetrics",
    management_message_attribute_size_limit "managementMessageAttributeSizeLimit",
    enable_ingress_timestamp "enableIngressTimestamp",
    id_cache_size "idCacheSize",
    initial_queue_buffer_size "initialQueueBufferSize",
}

/// Parses the JSON parameter of `addAddressSettings`.
///
/// # Errors
/// The text is not a JSON object, a member is unknown or invalid, or the page size exceeds the address's maximum size.
pub(crate) fn parse(text: &str) -> Result<AddressSettingsOverrides, Failure> {
    parse_with_additions(text).map(|(settings, _)| settings)
}

/// Like [`parse`], and also returns the settings that Artemis lacks.
pub(crate) fn parse_with_additions(
    text: &str,
) -> Result<(AddressSettingsOverrides, Additions), Failure> {
    let members = match Json::parse(text) {
        Ok(Json::Object(members)) => members,
        Ok(_) => {
            return Err(Failure::new(
                "Invalid address settings: expected a JSON object",
            ));
        }
        Err(why) => {
            let why = format!("Invalid address settings: expected a JSON object: {why}");
            return Err(Failure::new(why));
        }
    };
    let others = members.iter().map(|(name, value)| (name.as_str(), value));
    let settings = read(others.filter(|(name, _)| !Additions::has_member(name)))?;
    Ok((settings, Additions::read(&members)?))
}

/// Reads settings from named values; `null` leaves a setting unset.
pub(crate) fn read<'a>(
    members: impl Iterator<Item = (&'a str, &'a Json)>,
) -> Result<AddressSettingsOverrides, Failure> {
    let mut settings = AddressSettingsOverrides::default();
    for (name, value) in members.filter(|(_, value)| **value != Json::Null) {
        let meant = match (name, value) {
            ("maxSizeBytes", Json::Number(..-1)) => {
                return Err(Failure::new("Invalid argument on maxSizeBytes"));
            }
            (IN_SECONDS, Json::Number(seconds)) => seconds.saturating_mul(1_000).into(),
            // Like −1, it means unlimited.
            ("maxDeliveryAttempts", Json::Number(0)) => Json::Number(-1),
            _ => value.clone(),
        };
        set(&mut settings, name, &meant).ok_or_else(|| {
            Failure::new(format!(
                "Invalid address settings: {name} is unknown or cannot be {value}"
            ))
        })?;
    }
    if let (Some(page), Some(Some(max))) = (settings.page_size_bytes, settings.max_size_bytes)
        && page > max
        && max > 0
    {
        return Err(Failure::new(format!(
            "pageSize has to be lower than maxSizeBytes. Invalid argument ({page} < {max})"
        )));
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_has_its_name() {
        let mut known = AddressSettingsOverrides::NAMES.to_vec();
        let mut named = FIELDS.to_vec();
        known.sort_unstable();
        named.sort_unstable();
        assert_eq!(known, named);
    }

    #[test]
    fn address_settings_round_trip_through_json() {
        let text = r#"{"addressFullMessagePolicy":"FAIL","maxSizeBytes":-1,"redeliveryDelay":500,"redeliveryMultiplier":1.5,"deadLetterAddress":"DLQ","slowConsumerCheckPeriod":7,"defaultQueueRoutingType":"ANYCAST"}"#;
        let settings = parse(text).expect("settings");
        assert_eq!(settings.max_size_bytes, Some(None));
        let seven = Duration::from_secs(7);
        assert_eq!(settings.slow_consumer_check_period, Some(seven));
        let factor = Factor::from_millionths(1_500_000);
        assert_eq!(settings.redelivery_delay_multiplier, Some(factor));
        assert_eq!(to_json(&settings).to_string(), text);
    }

    #[test]
    fn invalid_address_settings_are_refused_with_a_reason() {
        for (text, why) in [
            ("[]", "Invalid address settings: expected a JSON object"),
            (
                r#"{"maxSizeByte":1}"#,
                "Invalid address settings: maxSizeByte is unknown or cannot be 1",
            ),
            (
                r#"{"maxSizeBytes":"much"}"#,
                r#"Invalid address settings: maxSizeBytes is unknown or cannot be "much""#,
            ),
            (
                r#"{"maxSizeBytes":10,"pageSizeBytes":11}"#,
                "pageSize has to be lower than maxSizeBytes. Invalid argument (11 < 10)",
            ),
        ] {
            assert_eq!(parse(text), Err(Failure::new(why)), "{text}");
        }
    }
}
