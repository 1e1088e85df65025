// SPDX-License-Identifier: Apache-2.0
//! Which messages a client wants of a source: the filters that are known here [AMQP 3.5.8, registered filters of Apache].

use bytes::BytesMut;
use hind_model::selector::no_local;

use crate::codec::{Descriptor, Encoder, Source, Value};
use crate::convert;

const SELECTOR: Descriptor<'static> = Descriptor::Code(0x0000_468c_0000_0004);
const SELECTOR_NAME: Descriptor<'static> = Descriptor::Name(SELECTOR_KEY);
const NO_LOCAL: Descriptor<'static> = Descriptor::Code(0x0000_468c_0000_0003);
const NO_LOCAL_NAME: Descriptor<'static> = Descriptor::Name(NO_LOCAL_KEY);

/// How clients of JMS call them, and Artemis does.
const SELECTOR_KEY: &str = "apache.org:selector-filter:string";
const NO_LOCAL_KEY: &str = "apache.org:no-local-filter:list";

/// What of a filter set is known. The rest is not in the answer, and so the client knows.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Filters<'a> {
    /// A JMS selector.
    pub selector: Option<&'a str>,
    /// The name that the client has given each, for the answer.
    selector_key: Option<&'a str>,
    /// Nothing that its own connection has sent.
    pub no_local: bool,
    no_local_key: Option<&'a str>,
}

impl<'a> Filters<'a> {
    /// Those of a source.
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

    /// What a queue with this filter lets in, to a client of that container.
    pub fn of_queue(filter: &'a str, container: &str) -> Self {
        let (selector, no_local) = no_local::split(filter, container);
        Self {
            selector: Some(selector).filter(|it| !it.is_empty()),
            no_local,
            ..Self::default()
        }
    }

    /// Appends them as pairs of a map, whose count is returned.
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
