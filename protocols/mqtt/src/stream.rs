// SPDX-License-Identifier: Apache-2.0
//! Subscriptions that read a history as a stream. The options are user properties of SUBSCRIBE, or follow the topic filter.
//!
//! The filter of such a subscription is stored with all its options, so that a session resumes it.

use std::borrow::Cow;

use hind_model::event::Refusal;
use hind_model::history::stream::{self, StreamOptions};

use crate::codec::{Property, PropertyBlock, Reason};
use crate::shared_subscription::filter_parts;
use crate::subscription::Subscriber;

/// The options among the properties of a SUBSCRIBE, which apply to all its filters.
pub(crate) fn options(properties: PropertyBlock<'_>) -> Result<Option<StreamOptions>, Refusal> {
    StreamOptions::among(properties.iter().filter_map(|it| match it {
        Property::UserProperty(name, value) => Some((name, value)),
        _ => None,
    }))
}

/// A filter without its options, which identifies a subscription within its session.
pub(crate) fn topic(filter: &str) -> &str {
    stream::split(filter).map_or(filter, |(topic, _)| topic)
}

/// The filter of a subscription with all its options. In a persistent session, the client id is the default name of the consumer.
///
/// # Errors
/// The options are invalid, or the filter cannot be a stream's.
pub(crate) fn complete<'a>(
    filter: &'a str,
    properties: &Result<Option<StreamOptions>, Refusal>,
    of: Subscriber<'_>,
) -> Result<Cow<'a, str>, (Reason, Refusal)> {
    let invalid = |refusal| (Reason::TopicFilterInvalid, refusal);
    let refused = |reason, why: &str| Err((reason, Refusal::InvalidStream(why.to_owned())));
    let mut options = match (stream::split(filter), properties.clone().map_err(invalid)?) {
        (None, None) => return Ok(Cow::Borrowed(filter)),
        (None, Some(options)) => options,
        (Some((_, options)), None) => StreamOptions::parse(options).map_err(invalid)?,
        (Some(_), Some(_)) => {
            let why = "both the topic filter and the user properties have options";
            return refused(Reason::TopicFilterInvalid, why);
        }
    };
    let topic = topic(filter);
    if filter_parts(topic).is_shared() {
        return refused(
            Reason::SharedSubscriptionsNotSupported,
            "a stream cannot be a shared subscription",
        );
    }
    if topic.contains(['+', '#']) {
        return refused(
            Reason::WildcardSubscriptionsNotSupported,
            "a stream has one topic, without wildcards",
        );
    }
    if of.is_kept {
        options
            .consumer
            .get_or_insert_with(|| of.client_id.to_owned());
    }
    Ok(Cow::Owned(options.name(topic)))
}
