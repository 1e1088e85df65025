// SPDX-License-Identifier: Apache-2.0
//! The requested configuration of a queue to create or update, with the member names of Artemis's `QueueConfiguration`.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettings;
use hind_model::json::Json;

use crate::failure::Failure;

use crate::queue::Queue;

/// A requested queue configuration. An unset field takes its value from the address settings, or is unchanged in an update.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct QueueConfiguration {
    pub name: String,
    /// Name and address were given as one FQQN.
    pub is_fqqn: bool,
    /// `hind-draining`: a new queue only passes its messages on to its namesakes on other nodes.
    pub is_draining: bool,
    pub address: Option<String>,
    pub routing: Option<RoutingType>,
    pub filter: Option<String>,
    pub durable: Option<bool>,
    pub user: Option<String>,
    pub auto_create_address: Option<bool>,
    /// The queue may be auto-deleted, like one that a client has caused.
    pub auto_created: bool,
    pub options: QueueOptionsOverrides,
}

impl QueueConfiguration {
    /// Reads a JSON object, whose values may be written as text.
    ///
    /// # Errors
    /// The text is not a JSON object, has no name, or has an invalid value.
    pub fn parse(text: &str) -> Result<Self, Failure> {
        let object = match Json::parse(text) {
            Ok(Json::Object(object)) if object.iter().any(|(field, _)| field == "name") => {
                Some(object)
            }
            _ => None,
        };
        let Some(object) = object else {
            let why = format!("AMQ229229: Failed to parse JSON queue configuration: {text}");
            return Err(Failure::new(why));
        };
        let mut config = Self::default();
        for (field, value) in &object {
            match field.as_str() {
                "hind-draining" => config.is_draining = value.as_flag() == Some(true),
                _ => config.set(field, value)?,
            }
        }
        Ok(config)
    }

    /// Sets one field. `null` leaves it unset, and unknown fields are ignored, as in Artemis.
    pub fn set(&mut self, field: &str, value: &Json) -> Result<(), Failure> {
        if *value == Json::Null {
            return Ok(());
        }
        let value = Value(field, value);
        let options = &mut self.options;
        match field {
            "name" => self.set_name(value.text()?),
            "address" if split_fqqn(value.text()?).1.is_some() => self.set_name(value.text()?),
            "address" if self.is_fqqn => {}
            "address" => self.address = Some(value.text()?.to_owned()),
            "routing-type" => self.routing = Some(routing_type(value.text()?)?),
            "filter-string" => self.filter = Some(value.text()?.trim().to_owned()),
            "durable" => self.durable = Some(value.flag()?),
            "user" => self.user = Some(value.text()?.to_owned()),
            "auto-create-address" => self.auto_create_address = Some(value.flag()?),
            "auto-created" => self.auto_created = value.flag()?,
            "max-consumers" => options.max_consumers = Some(value.count()?),
            "exclusive" => options.exclusive = Some(value.flag()?),
            "group-rebalance" => options.group_rebalance = Some(value.flag()?),
            "group-rebalance-pause-dispatch" => {
                options.group_rebalance_pause_dispatch = Some(value.flag()?);
            }
            "group-buckets" => options.group_buckets = Some(value.count()?),
            "group-first-key" => options.group_first_key = Some(value.name()?),
            "last-value" => options.last_value = Some(value.flag()?),
            "last-value-key" => options.last_value_key = Some(value.name()?),
            "non-destructive" => options.non_destructive = Some(value.flag()?),
            "purge-on-no-consumers" => options.purge_on_no_consumers = Some(value.flag()?),
            "enabled" => options.enabled = Some(value.flag()?),
            "consumers-before-dispatch" => {
                options.consumers_before_dispatch = Some(value.count()?.unwrap_or(0));
            }
            "delay-before-dispatch" => options.delay_before_dispatch = Some(value.delay()?),
            "auto-delete" => options.auto_delete = Some(Some(value.flag()?)),
            "auto-delete-delay" => options.auto_delete_delay = Some(value.delay()?),
            "auto-delete-message-count" => {
                let count = value.count()?.map_or(u64::MAX, u64::from);
                options.auto_delete_message_count = Some(Some(count));
            }
            "ring-size" => options.ring_size = Some(value.count()?.map(u64::from)),
            _ => {}
        }
        Ok(())
    }

    /// An FQQN gives the address as well.
    fn set_name(&mut self, name: &str) {
        let (address, queue) = split_fqqn(name);
        self.name = queue.unwrap_or(name).to_owned();
        if queue.is_some() {
            (self.address, self.is_fqqn) = (Some(address.to_owned()), true);
        }
    }

    /// The address to bind the queue to; by default the queue's name.
    pub fn address(&self) -> Arc<str> {
        self.address.as_deref().unwrap_or(&self.name).into()
    }

    /// Whether a missing address may be created.
    pub fn may_create_address(&self, settings: &AddressSettings) -> bool {
        self.auto_create_address
            .unwrap_or(settings.auto_create_addresses)
    }
}

/// The routing type of that name.
///
/// # Errors
/// The name is unknown. The text is that of Java's `Enum.valueOf`.
pub(crate) fn routing_type(word: &str) -> Result<RoutingType, Failure> {
    RoutingType::from_word(word.trim()).ok_or_else(|| {
        const ENUM: &str = "org.apache.activemq.artemis.api.core.RoutingType";
        Failure::new(format!("No enum constant {ENUM}.{word}"))
    })
}

/// A value and the field it is for.
#[derive(Clone, Copy)]
struct Value<'a>(&'a str, &'a Json);

impl<'a> Value<'a> {
    fn text(self) -> Result<&'a str, Failure> {
        self.1.as_text().ok_or_else(|| self.invalid())
    }

    fn name(self) -> Result<Option<Arc<str>>, Failure> {
        let text = self.text()?;
        Ok(Some(text).filter(|text| !text.is_empty()).map(Into::into))
    }

    /// As Java's `Boolean.valueOf`: any text but "true" is false.
    fn flag(self) -> Result<bool, Failure> {
        let is_true = |text: &str| text.eq_ignore_ascii_case("true");
        let flag = self.1.as_flag().or_else(|| self.1.as_text().map(is_true));
        flag.ok_or_else(|| self.invalid())
    }

    fn number(self) -> Result<i64, Failure> {
        let text = || self.1.as_text()?.trim().parse().ok();
        let number = self.1.as_number().or_else(text);
        number.ok_or_else(|| self.invalid())
    }

    /// A number; a negative one means unlimited.
    fn count(self) -> Result<Option<u32>, Failure> {
        let number = self.number()?;
        match u32::try_from(number) {
            Ok(number) => Ok(Some(number)),
            Err(_) if number < 0 => Ok(None),
            Err(_) => Err(self.invalid()),
        }
    }

    fn delay(self) -> Result<Option<Duration>, Failure> {
        let millis = u64::try_from(self.number()?);
        Ok(millis.ok().map(Duration::from_millis))
    }

    fn invalid(self) -> Failure {
        Failure::new(format!(
            "Invalid queue configuration: {} cannot be {}",
            self.0, self.1
        ))
    }
}

/// A queue as the text that `createQueue` and `updateQueue` return.
pub(crate) fn describe(queue: &Queue) -> String {
    use std::fmt::Write;
    let options = queue.options();
    let (name, address, routing) = (queue.name(), queue.address_name(), queue.routing());
    let mut text = format!("Queue [name={name}, address={address}, routingType={routing}");
    let mut add = |name: &str, value: &dyn std::fmt::Display| {
        write!(text, ", {name}={value}").expect("a string takes everything");
    };
    if !queue.record().filter.is_empty() {
        add("filter", &queue.record().filter);
    }
    add("durable", &queue.is_durable());
    if let Some(max) = &options.max_consumers {
        add("maxConsumers", max);
    }
    add("purgeOnNoConsumers", &options.purge_on_no_consumers);
    // Under this name Artemis prints whether the queue was auto-created.
    add("autoCreateAddress", &queue.record().auto_created);
    add("exclusive", &options.exclusive);
    add("lastValue", &options.last_value);
    let key = options.last_value_key.as_deref().unwrap_or("null");
    add("lastValueKey", &key);
    add("nonDestructive", &options.non_destructive);
    add(
        "consumersBeforeDispatch",
        &options.consumers_before_dispatch,
    );
    let delay = options.delay_before_dispatch;
    let delay = delay.map_or("-1".to_owned(), |delay| delay.as_millis().to_string());
    add("delayBeforeDispatch", &delay);
    add("autoCreateAddress", &queue.record().auto_created);
    text.push(']');
    text
}
