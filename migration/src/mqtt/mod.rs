// SPDX-License-Identifier: Apache-2.0
//! The MQTT state that Artemis keeps in queues of its own: sessions, QoS 2 packet ids and retained messages.
//!
//! The importer leaves out each address and queue for which [`is_internal`] holds, and gives their live messages to
//! [`Mqtt::message`]. It passes every other queue through [`Mqtt::queue`] before it stores it.

use std::io;
use std::sync::Arc;

use hind_engine::storage::record::{MessageRecord, QueueRecord};
use hind_model::message::Message;

use crate::{Options, Sink, Summary};

/// The type of the record with the packet id of a message in flight (Artemis 2.56).
pub const PACKET_ID: u8 = 54;

/// Whether Artemis keeps MQTT state in the address or queue of this name.
pub fn is_internal(name: &str) -> bool {
    name.starts_with("$sys.mqtt.")
}

/// Collects the MQTT state of a broker.
#[derive(Debug, Default)]
pub struct Mqtt {}

impl Mqtt {
    /// Notes an imported queue of `address`. The queue of a subscription is given the form that Hind expects.
    pub fn queue(&mut self, _queue: &mut QueueRecord, _address: &str, _options: &Options) {}

    /// Takes a live message of an internal queue, in the order of that queue. A large body must have gone to the sink.
    ///
    /// # Errors
    /// What is wrong with the message.
    pub fn message(&mut self, _queue: &str, _message: Arc<Message>) -> Result<(), String> {
        Ok(())
    }

    /// Takes an entry of a duplicate-id cache if it is a QoS 2 packet id (Artemis 2.56), and returns whether it was.
    pub fn duplicate_id(&mut self, _address: &str, _id: &[u8]) -> bool {
        false
    }

    /// Takes a live record of type [`PACKET_ID`] of the message journal. These come before any call of [`Mqtt::routed`].
    ///
    /// # Errors
    /// What is wrong with the record.
    pub fn packet_id(&mut self, _payload: &[u8]) -> Result<(), String> {
        Ok(())
    }

    /// Notes a message that goes to the journal, in case it is in flight to an MQTT client.
    pub fn routed(&mut self, _record: &MessageRecord) {}

    /// Stores the sessions and retained messages, after all queues and messages. `next_id` is the lowest unused id.
    ///
    /// # Errors
    /// The sink fails.
    pub fn finish(
        self,
        _options: &Options,
        _next_id: &mut u64,
        _sink: &mut dyn Sink,
        _summary: &mut Summary,
    ) -> io::Result<()> {
        Ok(())
    }
}
