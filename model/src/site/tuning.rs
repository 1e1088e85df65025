// SPDX-License-Identifier: Apache-2.0
//! The `<property>` elements of bridges, federations and their policies.

use std::time::Duration;

use super::{PolicyKind, Scope};
use crate::protocol::options::truth;

/// The most link credit.
const CREDITS_MAX: u32 = 1_000_000;

/// How the links of a policy behave. Each field names its property.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tuning {
    /// `attach-timeout`, in seconds; `None`: no limit.
    pub attach_timeout: Option<Duration>,
    /// `amqpCredits`; `None`: the connection's. With 0, a queue pulls a batch whenever it is empty.
    pub credits: Option<u32>,
    /// `amqpLowCredits`; `None`: the connection's.
    pub low_credits: Option<u32>,
    /// `amqpPullConsumerCredits`: the messages in such a batch.
    pub pull_batch: u32,
    /// `tunnel-core-messages`.
    pub tunnels_core: bool,
    /// `presettle`: messages are acknowledged when they are sent.
    pub presettle: bool,
    /// `ignoreQueueConsumerFilters`.
    pub ignores_consumer_filters: bool,
    /// `ignoreQueueFilters`, or `ignoreAddressBindingFilters` for a federated address.
    pub ignores_queue_filters: bool,
    /// `ignoreQueueConsumerPriorities`.
    pub ignores_consumer_priorities: bool,
    /// `disableReceiverPriority`: a link states no consumer priority.
    pub omits_priority: bool,
    /// `disableReceiverDemandTracking`: a link exists for as long as its address or queue does.
    pub ignores_demand: bool,
    /// `preferSharedDurableSubscriptions`.
    pub shares_subscriptions: bool,
    /// `addressReceiverIdleTimeout` or `queueReceiverIdleTimeout`: how long a link stays attached without demand.
    pub idle_timeout: Duration,
    /// `receiverQuiesceTimeout`: how long a link that closes waits for its messages in flight.
    pub quiesce_timeout: Duration,
    /// `linkRecoveryInitialDelay`: the pause after the first failure. It doubles with each further one.
    pub recovery_delay_min: Duration,
    /// `linkRecoveryDelay`: the longest pause.
    pub recovery_delay_max: Duration,
    /// `maxLinkRecoveryAttempts`; `None`: without end.
    pub recovery_attempts: Option<u32>,
}

impl Tuning {
    /// The defaults.
    pub fn of(kind: PolicyKind, scope: Scope) -> Self {
        Self {
            attach_timeout: Some(Duration::from_secs(30)),
            credits: None,
            low_credits: None,
            pull_batch: if kind.is_federation() { 100 } else { 10 },
            tunnels_core: true,
            presettle: false,
            ignores_consumer_filters: false,
            ignores_queue_filters: kind.is_federation() && scope == Scope::Address,
            ignores_consumer_priorities: kind != PolicyKind::CoreFederation,
            omits_priority: false,
            ignores_demand: matches!(kind, PolicyKind::Plain | PolicyKind::Waypoint),
            shares_subscriptions: true,
            idle_timeout: Duration::from_secs(if scope == Scope::Queue { 60 } else { 5 }),
            quiesce_timeout: Duration::from_secs(60),
            recovery_delay_min: Duration::from_secs(1),
            recovery_delay_max: Duration::from_secs(60),
            recovery_attempts: None,
        }
    }

    /// Applies a property to the links of a policy with this scope. Returns whether the property has an effect on any policy.
    ///
    /// # Errors
    /// What the value should be.
    pub fn set(&mut self, scope: Scope, key: &str, value: &str) -> Result<bool, &'static str> {
        let value = value.trim();
        let is_of_queue = scope == Scope::Queue;
        match key {
            "attach-timeout" => {
                let seconds = limit(value)?.filter(|it| *it > 0);
                self.attach_timeout = seconds.map(|it| Duration::from_secs(it.into()));
            }
            "amqpCredits" => self.credits = Some(credits(value, 0)?),
            "amqpLowCredits" => self.low_credits = Some(credits(value, 0)?),
            "amqpPullConsumerCredits" => self.pull_batch = credits(value, 1)?,
            "tunnel-core-messages" => self.tunnels_core = truth(value)?,
            "presettle" => self.presettle = truth(value)?,
            "ignoreQueueConsumerFilters" => self.ignores_consumer_filters = truth(value)?,
            "ignoreQueueFilters" if is_of_queue => self.ignores_queue_filters = truth(value)?,
            "ignoreAddressBindingFilters" if !is_of_queue => {
                self.ignores_queue_filters = truth(value)?;
            }
            "ignoreQueueFilters" | "ignoreAddressBindingFilters" => drop(truth(value)?),
            "ignoreQueueConsumerPriorities" => self.ignores_consumer_priorities = truth(value)?,
            "disableReceiverPriority" => self.omits_priority = truth(value)?,
            "disableReceiverDemandTracking" => self.ignores_demand = truth(value)?,
            "preferSharedDurableSubscriptions" => self.shares_subscriptions = truth(value)?,
            "queueReceiverIdleTimeout" if is_of_queue => self.idle_timeout = millis(value)?,
            "addressReceiverIdleTimeout" if !is_of_queue => self.idle_timeout = millis(value)?,
            "queueReceiverIdleTimeout" | "addressReceiverIdleTimeout" => drop(millis(value)?),
            "receiverQuiesceTimeout" => self.quiesce_timeout = millis(value)?,
            "linkRecoveryInitialDelay" => self.recovery_delay_min = millis(value)?,
            "linkRecoveryDelay" => self.recovery_delay_max = millis(value)?,
            "maxLinkRecoveryAttempts" => self.recovery_attempts = limit(value)?,
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// A number; `None` if it is negative.
fn limit(value: &str) -> Result<Option<u32>, &'static str> {
    let number: i32 = value.parse().map_err(|_| "a number, or -1 for no limit")?;
    Ok(u32::try_from(number).ok())
}

fn millis(value: &str) -> Result<Duration, &'static str> {
    let millis: i32 = value.parse().map_err(|_| "a number of milliseconds")?;
    Ok(Duration::from_millis(u64::try_from(millis).unwrap_or(0)))
}

fn credits(value: &str, min: u32) -> Result<u32, &'static str> {
    let credits = value.parse().ok();
    let credits = credits.filter(|it| (min..=CREDITS_MAX).contains(it));
    credits.ok_or(match min {
        0 => "a number from 0 to 1000000",
        _ => "a number from 1 to 1000000",
    })
}
