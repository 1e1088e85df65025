// SPDX-License-Identifier: Apache-2.0
//! The supported filters of a source: JMS selectors and no-local [AMQP 3.5.8, registered filters of Apache].

use bytes::BytesMut;
use hind_model::selector::no_local;

use crate::codec::{Descriptor, Encoder, Source, Value};
use crate::convert;

const SELECTOR: Descriptor<'static> = Descriptor::Code(0x0000_468c_0000_0004);
const SELECTOR_NAME: Descriptor<'static> = Descriptor::Name(SELECTOR_KEY);
const NO_LOCAL: Descriptor<'static> = Descriptor::Code(0x0000_468c_0000_0003);
const NO_LOCAL_NAME: Descriptor<'static> = Descriptor::Name(NO_LOCAL_KEY);

/// The symbolic descriptors, which are also the default keys in a filter set.
const SELECTOR_KEY: &str = "apache.org:selector-filter:string";
const NO_LOCAL_KEY: &str = "apache.org:no-local-filter:list";

/// The supported entries of a filter set. The broker's attach omits the others, which tells the client that they do not
/// apply.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Filters<'a> {
    /// A JMS selector.
    pub selector: Option<&'a str>,
    /// The client's key for the selector, which the reply repeats.
    selector_key: Option<&'a str>,
    /// Exclude the messages of the consumer's own connection.
    pub no_local: bool,
    no_local_key: Option<&'a str>,
}

impl<'a> Filters<'a> {
    /// Reads the filter set of a source.
    pub fn of(source: &Source<'a>) -> Self {
        let mut filters = Self::default();
        let Some(map) = source.filter else {
            return filters;
        };
        for (name, value) in convert::pairs(&map) {
            let Value::Described(described) = value else {
                continue;
            };
            if [SELECTOR, SELECTOR_NAME].contains(&described.descriptor) {
                if let Ok(Value::String(selector)) = described.value() {
                    (filters.selector, filters.selector_key) = (Some(selector), Some(name));
                }
            } else if [NO_LOCAL, NO_LOCAL_NAME].contains(&described.descriptor) {
                (filters.no_local, filters.no_local_key) = (true, Some(name));
            }
        }
        filters
    }

    /// The filters of a link that this broker begins, under Artemis's keys.
    pub fn requested(selector: &'a str, no_local: bool) -> Self {
        Self {
            selector: Some(selector).filter(|it| !it.is_empty()),
            selector_key: Some("jms-selector"),
            no_local,
            no_local_key: None,
        }
    }

    /// The filters that a queue's filter expression stands for, for a client of `container`.
    pub fn of_queue(filter: &'a str, container: &str) -> Self {
        let (selector, no_local) = no_local::split(filter, container);
        Self {
            selector: Some(selector).filter(|it| !it.is_empty()),
            no_local,
            ..Self::default()
        }
    }

    /// Appends the filters as map entries, and returns the number of keys plus values.
    pub fn write(&self, out: &mut BytesMut) -> usize {
        let mut out = Encoder::new(out);
        let mut count = 0;
        if let Some(selector) = self.selector {
            out.value(&Value::Symbol(self.selector_key.unwrap_or(SELECTOR_KEY)));
            out.descriptor(SELECTOR);
            out.value(&Value::String(selector));
            count += 2;
        }
        if self.no_local {
            out.value(&Value::Symbol(self.no_local_key.unwrap_or(NO_LOCAL_KEY)));
            out.descriptor(NO_LOCAL);
            out.list(|_| 0);
            count += 2;
        }
        count
    }
}
