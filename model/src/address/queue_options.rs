// SPDX-License-Identifier: Apache-2.0
//! The per-queue options, such as `max-consumers`, `exclusive` and `ring-size`.
//!
//! One table generates two types, as for address settings. [`QueueOptionsOverrides`] holds what a configuration, an
//! operator or a client has set. [`QueueOptions`] holds the effective values, with the rest taken from the address
//! settings.

use std::sync::Arc;
use std::time::Duration;

use crate::address::settings::AddressSettings;

/// One line per option: name, type, and the default from the address settings.
macro_rules! queue_options {
    (|$settings:ident| $($(#[$doc:meta])* $name:ident: $type:ty = $default:expr;)+) => {
        /// The effective options of a queue, apart from its name, filter and routing type.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct QueueOptions { $($(#[$doc])* pub $name: $type),+ }

        /// The options that were set explicitly for a queue. `None` leaves an option to the address settings.
        #[derive(Clone, PartialEq, Eq, Debug, Default)]
        pub struct QueueOptionsOverrides { $($(#[$doc])* pub $name: Option<$type>),+ }

        impl QueueOptionsOverrides {
            /// Fills the unset options from the settings of the queue's address.
            pub fn resolve(self, $settings: &AddressSettings) -> QueueOptions {
                $(let $name: $type = match self.$name { Some(chosen) => chosen, None => $default };)+
                QueueOptions { $($name),+ }
            }

            /// Fills the unset options from the queue's current ones.
            pub fn over(self, now: QueueOptions) -> QueueOptions {
                QueueOptions { $($name: self.$name.unwrap_or(now.$name)),+ }
            }
        }

        impl QueueOptions {
            /// The options that differ from the default, as names and values for a journal record.
            pub fn to_record(&self) -> Vec<(Arc<str>, Arc<str>)> {
                let default = Self::default();
                let mut options: Vec<(Arc<str>, Arc<str>)> = Vec::new();
                $(if self.$name != default.$name {
                    let name = stringify!($name).replace('_', "-");
                    options.push((name.into(), self.$name.to_word().into()));
                })+
                options
            }

            /// Reads what [`Self::to_record`] wrote. Unknown names, which a later version may write, are ignored.
            pub fn from_record(record: &[(Arc<str>, Arc<str>)]) -> Self {
                let mut options = Self::default();
                for (name, word) in record {
                    match name.replace('-', "_").as_str() {
                        $(stringify!($name) => if let Some(value) = <$type as Word>::from_word(word) {
                            options.$name = value;
                        },)+
                        _ => {}
                    }
                }
                options
            }
        }
    };
}

queue_options! { |settings|
    /// The maximum number of consumers; `None`: unlimited.
    max_consumers: Option<u32> = settings.default_max_consumers;
    /// The queue is purged when its last consumer closes.
    purge_on_no_consumers: bool = settings.default_purge_on_no_consumers;
    /// Messages are routed to the queue.
    enabled: bool = true;
    /// One consumer receives all messages until it closes.
    exclusive: bool = settings.default_exclusive_queue;
    /// For a last-value queue, the property that holds the last-value key.
    last_value_key: Option<Arc<str>> = settings.default_last_value_key.as_deref().map(Into::into);
    /// Keeps only the last message for each value of `last_value_key`, or of `_AMQ_LVQ_NAME` where that is not set.
    last_value: bool = settings.default_last_value_queue || last_value_key.is_some();
    /// Messages stay on the queue when they are acknowledged.
    non_destructive: bool = settings.default_non_destructive;
    /// The number of consumers required before dispatch starts.
    consumers_before_dispatch: u32 = settings.default_consumers_before_dispatch;
    /// The longest wait for those consumers; `None`: unlimited.
    delay_before_dispatch: Option<Duration> = settings.default_delay_before_dispatch;
    /// Message groups are reassigned when a consumer is added.
    group_rebalance: bool = settings.default_group_rebalance;
    /// During a rebalance, dispatch pauses until the deliveries of the groups' previous consumers are settled.
    group_rebalance_pause_dispatch: bool = settings.default_group_rebalance_pause_dispatch;
    /// The number of buckets that groups are hashed into; `None`: one per group; 0: grouping is off.
    group_buckets: Option<u32> = settings.default_group_buckets;
    /// The property that marks the first message of a group that a consumer receives; `None`: no mark.
    group_first_key: Option<Arc<str>> = settings.default_group_first_key.as_deref().map(Into::into);
    /// The most messages that the queue keeps; one more removes the oldest. `None`: unlimited.
    ring_size: Option<u64> = settings.default_ring_size;
    /// Whether the queue is deleted once it is unused; `None`: the address settings decide at that time.
    auto_delete: Option<bool> = None;
    /// How long the queue must have been unused; `None`: the address settings decide.
    auto_delete_delay: Option<Duration> = None;
    /// The most messages that it may hold when it is auto-deleted, `u64::MAX` for any number; `None`: the address
    /// settings decide.
    auto_delete_message_count: Option<u64> = None;
    /// The configuration created the queue, and a reload may delete it (`config-delete-queues`).
    configuration_managed: bool = false;
}

impl Default for QueueOptions {
    /// The options under the default address settings.
    fn default() -> Self {
        QueueOptionsOverrides::default().resolve(&AddressSettings::default())
    }
}

/// The text form of an option's value in a journal record.
trait Word: Sized {
    fn to_word(&self) -> String;
    fn from_word(word: &str) -> Option<Self>;
}

macro_rules! plain_words {
    ($($type:ty),+) => {$(
        impl Word for $type {
            fn to_word(&self) -> String {
                self.to_string()
            }

            fn from_word(word: &str) -> Option<Self> {
                word.parse().ok()
            }
        }
    )+};
}

plain_words!(bool, u32, u64);

impl Word for Arc<str> {
    fn to_word(&self) -> String {
        self.as_ref().to_owned()
    }

    fn from_word(word: &str) -> Option<Self> {
        Some(word.into())
    }
}

/// In milliseconds.
impl Word for Duration {
    fn to_word(&self) -> String {
        self.as_millis().to_string()
    }

    fn from_word(word: &str) -> Option<Self> {
        word.parse().ok().map(Self::from_millis)
    }
}

/// `None` is the empty string.
impl<T: Word> Word for Option<T> {
    fn to_word(&self) -> String {
        self.as_ref().map(Word::to_word).unwrap_or_default()
    }

    fn from_word(word: &str) -> Option<Self> {
        if word.is_empty() {
            return Some(None);
        }
        T::from_word(word).map(Some)
    }
}

impl QueueOptions {
    /// The options of a queue that the broker keeps for another one. It has no defaults from the address settings: most of them
    /// would lose or hold back messages.
    #[doc(hidden)]
    pub fn of_broker() -> Self {
        Self {
            group_buckets: Some(0),
            auto_delete: Some(false),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_come_back_from_the_log_as_they_went_in() {
        let chosen = QueueOptionsOverrides {
            max_consumers: Some(Some(3)),
            enabled: Some(false),
            exclusive: Some(true),
            last_value_key: Some(Some("colour".into())),
            delay_before_dispatch: Some(Some(Duration::from_millis(1_500))),
            ring_size: Some(Some(7)),
            auto_delete: Some(Some(false)),
            ..QueueOptionsOverrides::default()
        };
        let options = chosen.resolve(&AddressSettings::default());
        assert!(options.last_value, "a key makes it a last-value queue");
        assert_eq!(QueueOptions::from_record(&options.to_record()), options);
        assert_eq!(QueueOptions::default().to_record(), []);
    }

    #[test]
    fn a_record_with_missing_and_unknown_options_is_read() {
        let record = [
            ("enabled", "false"),
            ("max-consumers", "5"),
            ("unheard-of", "x"),
        ]
        .map(|(name, value)| (name.into(), value.into()));
        let options = QueueOptions::from_record(&record);
        assert_eq!((options.enabled, options.max_consumers), (false, Some(5)));
    }
}
