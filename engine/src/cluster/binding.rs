// SPDX-License-Identifier: Apache-2.0
//! A queue on another node, with its filter and its consumers.

use std::iter::repeat_n;
use std::sync::Arc;

use hind_model::id::QueueId;
use hind_model::message::properties::ROUTE_TO;
use hind_model::message::{Message, Properties, PropertiesBuilder};
use hind_model::ordered::OrderedMap;
use hind_model::selector::Selector;

use super::member::MemberId;
use super::notification::Announcement;
use crate::selector_index::{SelectorIndex, Term};

/// The most different consumer selectors of one remote queue. A consumer with a further one counts as taking everything.
const SELECTORS_MAX: usize = 1_024;

/// A queue that messages reach through a member's store-and-forward queue.
#[derive(Debug)]
pub(crate) struct RemoteBinding {
    /// From the same sequence as the ids of local queues, because a message from a third node names both alike.
    pub id: QueueId,
    pub member: MemberId,
    /// What the member has announced.
    pub announced: Announcement,
    pub filter: Option<Selector>,
    pub consumers: RemoteConsumers,
    /// The member's last list that named it.
    pub generation: u64,
}

impl RemoteBinding {
    /// The hops from this node to the queue.
    pub fn distance(&self) -> u32 {
        self.announced.distance.saturating_add(1)
    }

    /// What this node announces about it to third nodes.
    pub fn passed_on(&self) -> Announcement {
        Announcement {
            id: self.id.0,
            distance: self.distance(),
            ..self.announced.clone()
        }
    }

    /// Its estimated memory without its consumers, in bytes.
    pub fn weight(&self) -> u64 {
        const EACH: u64 = 512;
        EACH + self.announced.text_len() as u64
    }
}

/// The consumers of a remote queue, counted by selector.
#[derive(Debug, Default)]
pub(crate) struct RemoteConsumers {
    unfiltered: usize,
    /// Those whose selector is beyond [`SELECTORS_MAX`], or cannot be parsed.
    unknown: usize,
    filtered: OrderedMap<Arc<str>, (Selector, usize)>,
    /// The texts in `filtered`.
    index: Option<Box<SelectorIndex<Arc<str>>>>,
}

impl RemoteConsumers {
    /// Adds a consumer, and returns the selector under which it is counted. `selector` is empty for none.
    pub fn add<'s>(&mut self, selector: &'s str) -> &'s str {
        if let Some((_, count)) = self.filtered.get_mut(selector) {
            *count += 1;
            return selector;
        }
        if self.filtered.len() < SELECTORS_MAX
            && let Ok(Some(parsed)) = Selector::parse(selector)
        {
            let (text, index) = (
                Arc::<str>::from(selector),
                self.index.get_or_insert_default(),
            );
            index.insert(text.clone(), &Term::all_of(Some(&parsed)));
            self.filtered.insert(text, (parsed, 1));
            return selector;
        }
        *self.count_without_selector(selector) += 1;
        ""
    }

    /// Removes a consumer, and returns the selector under which it was counted; `None` if there was none.
    pub fn remove<'s>(&mut self, selector: &'s str) -> Option<&'s str> {
        let Some((_, count)) = self.filtered.get_mut(selector) else {
            let count = self.count_without_selector(selector);
            *count = count.checked_sub(1)?;
            return Some("");
        };
        *count -= 1;
        if *count == 0 {
            self.filtered.remove(selector);
            self.index.take_if(|_| self.filtered.is_empty());
            self.index
                .iter_mut()
                .for_each(|it| it.remove(&selector.into()));
        }
        Some(selector)
    }

    fn count_without_selector(&mut self, selector: &str) -> &mut usize {
        match selector.is_empty() {
            true => &mut self.unfiltered,
            false => &mut self.unknown,
        }
    }

    /// Whether the queue has no consumer.
    pub fn is_empty(&self) -> bool {
        self.unfiltered + self.unknown == 0 && self.filtered.is_empty()
    }

    /// Whether a consumer accepts the message.
    pub fn take(&self, message: &Message) -> bool {
        let mut candidates = self.index.iter().flat_map(|it| it.candidates(message));
        self.unfiltered + self.unknown > 0
            || candidates.any(|it| self.filtered[&it].0.matches(message))
    }

    /// The different selectors; `None` if a consumer has none. With `trusts_unknown`, an unknown one counts as none.
    pub fn parsed_selectors(&self, trusts_unknown: bool) -> Option<Vec<Selector>> {
        let selectors = self.filtered.values().map(|(it, _)| it.clone());
        let takes_all = self.unfiltered > 0 || trusts_unknown && self.unknown > 0;
        (!takes_all).then(|| selectors.collect())
    }

    /// The selector of each consumer; empty for none.
    pub fn selectors(&self) -> impl Iterator<Item = Arc<str>> {
        let filtered = self.filtered.iter();
        let filtered = filtered.flat_map(|(text, (_, count))| repeat_n(text.clone(), *count));
        repeat_n(Arc::default(), self.unfiltered + self.unknown).chain(filtered)
    }
}

/// The properties without the queue ids of any member, with capacity for `extra` more bytes.
pub(crate) fn without_routes(properties: &Properties, extra: usize) -> PropertiesBuilder {
    let mut kept = PropertiesBuilder::with_capacity(properties.encoded().len() + extra);
    for (name, value) in properties.iter() {
        if !name.starts_with(ROUTE_TO) {
            kept.push(name, value);
        }
    }
    kept
}
