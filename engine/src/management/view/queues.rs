// SPDX-License-Identifier: Apache-2.0
//! The columns of `listQueues`, in the order of Artemis 2.44: all of them are shown as text.

use super::{Column, List, Shown};
use crate::management::operation::reader;
use crate::management::queue::ATTRIBUTES;
use crate::queue::Queue;

pub(in crate::management) const QUEUES: List<Queue> = List {
    columns: &[
        attribute("id", "getID"),
        attribute("name", "getName"),
        attribute("address", "getAddress"),
        attribute("filter", "getFilter"),
        attribute("durable", "isDurable"),
        attribute("paused", "isPaused"),
        attribute("persistedPause", "isPersistedPause"),
        attribute("temporary", "isTemporary"),
        attribute("purgeOnNoConsumers", "isPurgeOnNoConsumers"),
        attribute("consumerCount", "getConsumerCount"),
        attribute("maxConsumers", "getMaxConsumers"),
        Column {
            name: "autoCreated",
            shown: Shown::Text,
            value: |of| of.at.record().auto_created.into(),
        },
        attribute("user", "getUser"),
        attribute("routingType", "getRoutingType"),
        attribute("messagesAdded", "getMessagesAdded"),
        attribute("messageCount", "getMessageCount"),
        attribute("messagesAcked", "getMessagesAcknowledged"),
        attribute("messagesExpired", "getMessagesExpired"),
        attribute("deliveringCount", "getDeliveringCount"),
        attribute("messagesKilled", "getMessagesKilled"),
        Column {
            name: "directDeliver",
            shown: Shown::Text,
            value: |of| (of.at.is_empty() && !of.at.consumers().is_empty()).into(),
        },
        attribute("exclusive", "isExclusive"),
        attribute("lastValue", "isLastValue"),
        attribute("lastValueKey", "getLastValueKey"),
        attribute("scheduledCount", "getScheduledCount"),
        attribute("groupRebalance", "isGroupRebalance"),
        attribute(
            "groupRebalancePauseDispatch",
            "isGroupRebalancePauseDispatch",
        ),
        attribute("groupBuckets", "getGroupBuckets"),
        attribute("groupFirstKey", "getGroupFirstKey"),
        attribute("enabled", "isEnabled"),
        attribute("ringSize", "getRingSize"),
        attribute("consumersBeforeDispatch", "getConsumersBeforeDispatch"),
        attribute("delayBeforeDispatch", "getDelayBeforeDispatch"),
        attribute("autoDelete", "isAutoDelete"),
        attribute("internalQueue", "isInternalQueue"),
        Column {
            name: "consumerID",
            shown: Shown::Never,
            value: |of| {
                let consumers = of.at.consumers().keys();
                consumers.map(|(_, id)| id.0).collect::<Vec<_>>().into()
            },
        },
    ],
    sorted_by: "name",
};

pub(super) const fn attribute(name: &'static str, getter: &str) -> Column<Queue> {
    Column {
        name,
        shown: Shown::Text,
        value: reader(ATTRIBUTES, getter),
    }
}
