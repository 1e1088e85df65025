// SPDX-License-Identifier: Apache-2.0
//! Stored address settings: JSON, or binary in older versions such as 2.31.

use hind_engine::journal::record::Record;
use hind_engine::management::stored;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::id::SettingId;
use hind_model::json::Json;
use hind_model::value::core::{Cursor, DecodeError};

use super::field::{self, Field};

/// A member that has no effect in Artemis.
const UNUSED: &str = "dropMessagesWhenFull";

/// More members than this are not address settings. The limit bounds the search for invalid ones.
const MEMBERS_MAX: usize = 256;

/// The fields of every binary record.
const REQUIRED: &[(&str, Field)] = &[
    ("addressFullMessagePolicy", Field::Simple),
    ("maxSizeBytes", Field::Long),
    ("pageSizeBytes", Field::Long),
    ("pageCacheMaxSize", Field::Int),
    ("dropMessagesWhenFull", Field::Flag),
    ("maxDeliveryAttempts", Field::Int),
    ("messageCounterHistoryDayLimit", Field::Int),
    ("redeliveryDelay", Field::Long),
    ("redeliveryMultiplier", Field::Double),
    ("maxRedeliveryDelay", Field::Long),
    ("deadLetterAddress", Field::Simple),
    ("expiryAddress", Field::Simple),
    ("expiryDelay", Field::Long),
    ("defaultLastValueQueue", Field::Flag),
    ("redistributionDelay", Field::Long),
    ("sendToDLAOnNoRoute", Field::Flag),
    ("slowConsumerThreshold", Field::Long),
    ("slowConsumerCheckPeriod", Field::Long),
    ("slowConsumerPolicy", Field::Simple),
    ("autoCreateJmsQueues", Field::Flag),
    ("autoDeleteJmsQueues", Field::Flag),
    ("autoCreateJmsTopics", Field::Flag),
    ("autoDeleteJmsTopics", Field::Flag),
    ("autoCreateQueues", Field::Flag),
    ("autoDeleteQueues", Field::Flag),
    ("configDeleteQueues", Field::Simple),
    ("autoCreateAddresses", Field::Flag),
    ("autoDeleteAddresses", Field::Flag),
    ("configDeleteAddresses", Field::Simple),
    ("managementBrowsePageSize", Field::Int),
    ("maxSizeBytesRejectThreshold", Field::Long),
    ("defaultMaxConsumers", Field::Int),
    ("defaultPurgeOnNoConsumers", Field::Flag),
    ("defaultQueueRoutingType", Field::Routing),
    ("defaultAddressRoutingType", Field::Routing),
];

/// The fields that later versions have appended.
const LATER: &[(&str, Field)] = &[
    ("defaultExclusiveQueue", Field::Flag),
    ("defaultConsumersBeforeDispatch", Field::Int),
    ("defaultDelayBeforeDispatch", Field::Long),
    ("defaultConsumerWindowSize", Field::Int),
    ("defaultLastValueKey", Field::Simple),
    ("defaultNonDestructive", Field::Flag),
    ("autoDeleteQueuesDelay", Field::Long),
    ("autoDeleteAddressesDelay", Field::Long),
    ("defaultGroupRebalance", Field::Flag),
    ("defaultGroupBuckets", Field::Int),
    ("autoDeleteQueuesMessageCount", Field::Long),
    ("autoDeleteCreatedQueues", Field::Flag),
    ("defaultRingSize", Field::Long),
    ("redeliveryCollisionAvoidanceFactor", Field::Double),
    ("defaultGroupFirstKey", Field::Simple),
    ("retroactiveMessageCount", Field::Long),
    ("autoCreateDeadLetterResources", Field::Flag),
    ("deadLetterQueuePrefix", Field::Simple),
    ("deadLetterQueueSuffix", Field::Simple),
    ("autoCreateExpiryResources", Field::Flag),
    ("expiryQueuePrefix", Field::Simple),
    ("expiryQueueSuffix", Field::Simple),
    ("minExpiryDelay", Field::Long),
    ("maxExpiryDelay", Field::Long),
    ("enableMetrics", Field::Flag),
    ("defaultGroupRebalancePauseDispatch", Field::Flag),
    ("managementMessageAttributeSizeLimit", Field::Int),
    ("slowConsumerThresholdMeasurementUnit", Field::Unit),
    ("enableIngressTimestamp", Field::Flag),
    ("configDeleteDiverts", Field::Simple),
    ("maxSizeMessages", Field::Long),
    ("maxReadPageBytes", Field::Int),
    ("maxReadPageMessages", Field::Int),
    ("pageLimitBytes", Field::Long),
    ("pageLimitMessages", Field::Long),
    ("pageFullMessagePolicy", Field::Simple),
    ("autoDeleteQueuesSkipUsageCheck", Field::Flag),
    ("autoDeleteAddressesSkipUsageCheck", Field::Flag),
    ("idCacheSize", Field::Int),
    ("prefetchPageBytes", Field::Int),
    ("prefetchPageMessages", Field::Int),
];

/// The members of the settings of one match.
#[derive(Debug)]
pub(super) struct AddressSettings(Vec<(String, Json)>);

impl AddressSettings {
    fn new(members: impl IntoIterator<Item = (String, Json)>) -> Self {
        let is_set = |(name, value): &(String, Json)| name != UNUSED && *value != Json::Null;
        Self(members.into_iter().filter(is_set).collect())
    }

    pub fn of_json(text: &str) -> Result<Self, String> {
        match Json::parse(text)? {
            Json::Object(members) if members.len() <= MEMBERS_MAX => Ok(Self::new(members)),
            _ => Err("its text is not a JSON object of settings".into()),
        }
    }

    /// Like Artemis, falls back to the first layout, which has no deletion policies.
    pub fn of_binary(from: &mut Cursor<'_>) -> Result<Self, DecodeError> {
        let mut again = *from;
        let members = field::members(from, REQUIRED, LATER).or_else(|error| {
            let mut first = REQUIRED.to_vec();
            first.retain(|(name, _)| !name.starts_with("configDelete"));
            field::members(&mut again, &first, &[]).map_err(|_| error)
        })?;
        let members = members.into_iter();
        Ok(Self::new(members.map(|(name, it)| (name.to_owned(), it))))
    }

    /// Removes the member that Hind stores in a record of its own, and returns its value.
    pub fn take_preserves_count(&mut self) -> Option<bool> {
        let is_it = |it: &(String, Json)| it.0 == "preserveDeliveryCountOnRedistribution";
        let index = self.0.iter().position(is_it)?;
        self.0.remove(index).1.as_flag()
    }

    /// The record of the members that Hind accepts, and their meaning. Each other member gets a warning.
    pub fn convert(
        self,
        id: SettingId,
        pattern: &str,
        warnings: &mut Vec<String>,
    ) -> Option<(Record, AddressSettingsOverrides)> {
        let check = |members: &Vec<_>| stored::address(id, pattern, &Json::Object(members.clone()));
        if let Ok(whole) = check(&self.0) {
            return Some(whole);
        }
        let mut accepted = Vec::new();
        for (name, value) in self.0 {
            accepted.push((name.clone(), value));
            if let Err(why) = check(&accepted) {
                accepted.pop();
                warnings.push(format!(
                    "The address settings of {pattern:?} are imported without {name:?}, which is inherited instead: {why:?}."
                ));
            }
        }
        check(&accepted).ok()
    }
}
