// SPDX-License-Identifier: Apache-2.0
//! The options of the logging, notification and authorization plugins that ship with Artemis (manual, chapter Broker Plugins).

use super::BrokerFacts;
use crate::json::Json;

/// Ends every error and warning about a Java class that Hind cannot load.
#[doc(hidden)]
pub const SEE_PLUGINS: &str = "(manual: Replacing plugins, guides/plugins.md)";

/// A kind of event that a plugin reports, if its property is `true`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PluginOption {
    /// Logs connections.
    LogConnections,
    /// Logs sessions and their metadata.
    LogSessions,
    /// Logs consumers.
    LogConsumers,
    /// Logs messages that are sent, delivered and acknowledged.
    LogDelivering,
    /// Logs messages that are routed or refused.
    LogSending,
    /// Logs queues and expired messages.
    LogInternal,
    /// Sends notifications of connections.
    NotifyConnections,
    /// Sends notifications of addresses.
    NotifyAddresses,
    /// Sends a notification for each delivery.
    NotifyDelivered,
    /// Sends a notification for each expired message.
    NotifyExpired,
}

impl PluginOption {
    /// The properties of `LoggingActiveMQServerPlugin`, except `LOG_ALL_EVENTS`.
    pub const LOGGING: [(&str, Self); 6] = [
        ("LOG_CONNECTION_EVENTS", Self::LogConnections),
        ("LOG_SESSION_EVENTS", Self::LogSessions),
        ("LOG_CONSUMER_EVENTS", Self::LogConsumers),
        ("LOG_DELIVERING_EVENTS", Self::LogDelivering),
        ("LOG_SENDING_EVENTS", Self::LogSending),
        ("LOG_INTERNAL_EVENTS", Self::LogInternal),
    ];
    /// The properties of `NotificationActiveMQServerPlugin`.
    pub const NOTIFICATION: [(&str, Self); 4] = [
        ("SEND_CONNECTION_NOTIFICATIONS", Self::NotifyConnections),
        ("SEND_ADDRESS_NOTIFICATIONS", Self::NotifyAddresses),
        ("SEND_DELIVERED_NOTIFICATIONS", Self::NotifyDelivered),
        ("SEND_EXPIRED_NOTIFICATIONS", Self::NotifyExpired),
    ];

    fn all() -> impl Iterator<Item = (&'static str, Self)> {
        Self::LOGGING.into_iter().chain(Self::NOTIFICATION)
    }
}

/// A set of [`PluginOption`]s.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Plugins(u16);

impl Plugins {
    /// Whether the option is on.
    #[inline]
    pub const fn has(self, option: PluginOption) -> bool {
        self.0 & (1 << option as u16) != 0
    }

    /// Whether each delivery is logged or notified.
    #[inline]
    pub const fn reports_deliveries(self) -> bool {
        self.has(PluginOption::LogDelivering) || self.has(PluginOption::NotifyDelivered)
    }

    /// Whether no option is on.
    #[inline]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl FromIterator<PluginOption> for Plugins {
    fn from_iter<T: IntoIterator<Item = PluginOption>>(options: T) -> Self {
        let bits = options.into_iter().map(|option| 1 << option as u16);
        Self(bits.fold(0, |all, bit| all | bit))
    }
}

/// The attribute that lists the options which are on. Artemis does not have it.
const GETTER: &str = "getBrokerPluginOptions";

/// The attribute that lists the `ROLE_PROPERTY` of each `BrokerMessageAuthorizationPlugin`. Artemis does not have it.
const ROLE_PROPERTIES: &str = "getRoleProperties";

impl BrokerFacts {
    /// The message properties that name a role which a consumer needs.
    #[doc(hidden)]
    pub fn role_properties(&self) -> impl Iterator<Item = &str> {
        let names = match self.configuration.get(ROLE_PROPERTIES) {
            Some(Json::List(names)) => names.as_slice(),
            _ => &[],
        };
        names.iter().filter_map(Json::as_text)
    }

    /// Sets the [role properties](Self::role_properties).
    #[doc(hidden)]
    pub fn set_role_properties(&mut self, names: Vec<String>) {
        self.configuration
            .insert(ROLE_PROPERTIES.to_owned(), names.into());
    }

    /// The plugin options that are on.
    pub fn plugins(&self) -> Plugins {
        let Some(Json::List(names)) = self.configuration.get(GETTER) else {
            return Plugins::default();
        };
        let on = PluginOption::all().filter(|(name, _)| names.contains(&Json::from(*name)));
        on.map(|(_, option)| option).collect()
    }

    /// Sets the plugin options that are on.
    pub fn set_plugins(&mut self, plugins: Plugins) {
        let on = PluginOption::all().filter(|(_, option)| plugins.has(*option));
        let names: Vec<&str> = on.map(|(name, _)| name).collect();
        self.configuration.insert(GETTER.to_owned(), names.into());
    }
}
