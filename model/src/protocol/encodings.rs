// SPDX-License-Identifier: Apache-2.0
//! Lets the connections of one worker share the encoding of a message that many of them receive.
//!
//! A cache for each worker needs no lock. A message with one consumer bypasses it.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Weak};

use crate::message::Message;

/// As many as a turn has commands, because each connection encodes all its deliveries of a turn before the next one starts.
const SLOTS: usize = 1024;
/// A message with fewer references has one consumer: a queue holds one and the delivery another.
const REFERENCES_MIN: usize = 4;
/// The most bytes of address and properties of a message whose encoding is kept. It bounds the memory of all slots.
const ENVELOPE_MAX: usize = 2048;

/// The recent encodings of messages that have several consumers. They never include the body.
///
/// *Invariant*: a slot matches only the allocation that it was made for, with unchanged content. Its weak reference keeps the
/// address from being reused, and makes [`Arc::make_mut`] move a message before it changes it.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Encodings {
    /// Empty until a message is shared.
    slots: Vec<Option<Slot>>,
}

#[derive(Debug)]
struct Slot {
    message: Weak<Message>,
    form: u8,
    /// It never changes, and the released `Outbound` is unwind-safe.
    encoding: AssertUnwindSafe<Box<dyn Any + Send + Sync>>,
}

impl Encodings {
    /// The encoding of a message that several consumers receive; `None` if the caller is to encode it without sharing.
    ///
    /// The result of `encode` must depend only on the message, `form` and the broker's settings. Each protocol has a type `T` of
    /// its own.
    #[inline]
    pub fn shared<T: Any + Send + Sync>(
        &mut self,
        message: &Arc<Message>,
        form: u8,
        encode: impl FnOnce() -> T,
    ) -> Option<&T> {
        // The type's name spreads the protocols over the slots; a collision only costs another encoding.
        let spread = (std::any::type_name::<T>().len() + 61 * usize::from(form)) * 197;
        let at = (message.id.0 as usize).wrapping_add(spread) % SLOTS;
        let slot = self.slots.get(at).and_then(Option::as_ref);
        let is_kept = slot.is_some_and(|it| {
            it.message.as_ptr() == Arc::as_ptr(message) && it.form == form && it.encoding.is::<T>()
        });
        if !is_kept {
            if Arc::strong_count(message) < REFERENCES_MIN || is_too_large(message) {
                return None;
            }
            self.keep(at, message, form, Box::new(encode()));
        }
        self.slots[at].as_ref()?.encoding.downcast_ref()
    }

    fn keep(
        &mut self,
        at: usize,
        message: &Arc<Message>,
        form: u8,
        encoding: Box<dyn Any + Send + Sync>,
    ) {
        self.slots.resize_with(SLOTS, || None);
        self.slots[at] = Some(Slot {
            message: Arc::downgrade(message),
            form,
            encoding: AssertUnwindSafe(encoding),
        });
    }
}

fn is_too_large(message: &Message) -> bool {
    let id = message.user_id.as_ref().map_or(0, |id| id.len());
    message.address.len() + id + message.carried_size() > ENVELOPE_MAX
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::message::Kind;

    fn copies(address: &str, count: usize) -> Vec<Arc<Message>> {
        let message = Arc::new(Message::new(address.into(), Kind::Bytes, Bytes::new()));
        vec![message; count]
    }

    fn address(encodings: &mut Encodings, message: &Arc<Message>) -> Option<String> {
        let encode = || message.address.to_string();
        encodings.shared(message, 0, encode).cloned()
    }

    #[test]
    fn a_message_is_encoded_once_for_all_its_consumers_including_the_last() {
        let (mut encodings, mut calls) = (Encodings::default(), 0);
        for message in copies("a", 50) {
            let encode = || {
                calls += 1;
                7
            };
            assert_eq!(encodings.shared(&message, 0, encode), Some(&7));
        }
        assert_eq!(calls, 1);
    }

    #[test]
    fn a_message_with_one_consumer_or_a_large_envelope_is_not_kept() {
        let mut encodings = Encodings::default();
        assert_eq!(address(&mut encodings, &copies("a", 2)[0]), None);
        let long = "a".repeat(ENVELOPE_MAX + 1);
        assert_eq!(address(&mut encodings, &copies(&long, 50)[0]), None);
        assert!(encodings.slots.is_empty());
    }

    #[test]
    fn another_form_type_or_message_with_the_same_id_has_its_own_encoding() {
        let mut encodings = Encodings::default();
        let (first, second) = (copies("a", 9), copies("b", 9));
        for form in 0..=u8::MAX {
            assert_eq!(encodings.shared(&first[0], form, || form), Some(&form));
            assert_eq!(encodings.shared(&first[0], form, || -1_i8), Some(&-1));
        }
        assert_eq!(address(&mut encodings, &first[0]).as_deref(), Some("a"));
        assert_eq!(address(&mut encodings, &second[0]).as_deref(), Some("b"));
    }

    #[test]
    fn a_message_that_its_last_owner_has_changed_is_encoded_again() {
        let (mut encodings, mut all) = (Encodings::default(), copies("a", 9));
        address(&mut encodings, &all[0]);
        all.truncate(1);
        Arc::make_mut(&mut all[0]).address = "b".into();
        all.resize(9, Arc::clone(&all[0]));
        assert_eq!(address(&mut encodings, &all[0]).as_deref(), Some("b"));
    }
}
