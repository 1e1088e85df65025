// SPDX-License-Identifier: Apache-2.0
//! What may be chosen about a queue.
//!
//! Two types come out of one table, as for address settings. [`QueueOptionsOverrides`] is what a configuration, an operator
//! or a client has chosen; [`QueueOptions`] is what rules the queue once the address settings have decided the rest.

use std::sync::Arc;
use std::time::Duration;

use crate::address::settings::AddressSettings;

/// One line per option: name, type, what the address settings say where nothing was chosen.
macro_rules! queue_options {
    (|$settings:ident| $($(#[$doc:meta])* $name:ident: $type:ty = $default:expr;)+) => {
        /// What rules a queue beyond its name, filter and routing type.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct QueueOptions { $($(#[$doc])* pub $name: $type),+ }

        /// What was chosen about a queue; `None`: nothing, so that the address settings decide.
        #[derive(Clone, PartialEq, Eq, Debug, Default)]
        pub struct QueueOptionsOverrides { $($(#[$doc])* pub $name: Option<$type>),+ }

        impl QueueOptionsOverrides {
            /// Lets the settings of the queue's address decide what was not chosen.
            pub fn resolve(self, $settings: &AddressSettings) -> QueueOptions {
                $(let $name: $type = match self.$name { Some(chosen) => chosen, None => $default };)+
                QueueOptions { $($name),+ }
            }

            /// Lets what rules a queue now decide what was not chosen.
            pub fn over(self, now: QueueOptions) -> QueueOptions {
                QueueOptions { $($name: self.$name.unwrap_or(now.$name)),+ }
            }
        }

        impl QueueOptions {
            /// As name and value, for the log; only what differs from the default.
            pub fn to_record(&self) -> Vec<(Arc<str>, Arc<str>)> {
                let default = Self::default();
                let mut options: Vec<(Arc<str>, Arc<str>)> = Vec::new();
                $(if self.$name != default.$name {
                    let name = stringify!($name).replace('_', "-");
                    options.push((name.into(), self.$name.to_word().into()));
                })+
                options
            }

            /// Back from the log; names of a later version are left out.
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
    /// Consumers it may have at once; `None`: any number.
    max_consumers: Option<u32> = settings.default_max_consumers;
    /// Emptied when the last consumer leaves.
    purge_on_no_consumers: bool = settings.default_purge_on_no_consumers;
    /// Takes messages at all.
    enabled: bool = true;
    /// One consumer is given everything, as long as it stays.
    exclusive: bool = settings.default_exclusive_queue;
    /// The property of which it keeps only the last message for each value, if it is a last-value queue.
    last_value_key: Option<Arc<str>> = settings.default_last_value_key.as_deref().map(Into::into);
    /// Keeps only the last message for each value of `last_value_key`, or of `_AMQ_LVQ_NAME` where that is not set.
    last_value: bool = settings.default_last_value_queue || last_value_key.is_some();
    /// Messages stay when they are acknowledged.
    non_destructive: bool = settings.default_non_destructive;
    /// Consumers there must be before anything is delivered.
    consumers_before_dispatch: u32 = settings.default_consumers_before_dispatch;
    /// How long it waits for them; `None`: without end.
    delay_before_dispatch: Option<Duration> = settings.default_delay_before_dispatch;
    /// Groups are given to consumers anew when one comes.
    group_rebalance: bool = settings.default_group_rebalance;
    /// Nothing is delivered until what the groups' last consumers have is settled.
    group_rebalance_pause_dispatch: bool = settings.default_group_rebalance_pause_dispatch;
    /// How many buckets groups are hashed into; `None`: each is its own; 0: groups mean nothing here.
    group_buckets: Option<u32> = settings.default_group_buckets;
    /// The property that the first message of a group to a consumer carries; `None`: none.
    group_first_key: Option<Arc<str>> = settings.default_group_first_key.as_deref().map(Into::into);
    /// Messages it keeps; when one more comes, the oldest goes. `None`: any number.
    ring_size: Option<u64> = settings.default_ring_size;
    /// Whether it goes when nobody uses it any more; `None`: as the address settings say at that time.
    auto_delete: Option<bool> = None;
    /// How long it must have been unused; `None`: as the address settings say.
    auto_delete_delay: Option<Duration> = None;
    /// How many messages it may still hold then, `u64::MAX` being any number; `None`: as the address settings say.
    auto_delete_message_count: Option<u64> = None;
    /// A configuration has made it, and may take it away (`config-delete-queues`).
    configuration_managed: bool = false;
}

impl Default for QueueOptions {
    /// What the defaults of the address settings make of it.
    fn default() -> Self {
        QueueOptionsOverrides::default().resolve(&AddressSettings::default())
    }
}

/// How the value of an option is written in the log.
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

/// Nothing is the empty word.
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
    fn what_the_log_has_of_earlier_versions_is_read() {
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
