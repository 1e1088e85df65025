// SPDX-License-Identifier: Apache-2.0
//! Packets of producers: registration, credit and messages.

use bytes::Bytes;

use crate::codec::field::{Field, Reader, Since, Writer, body};
use crate::codec::{Head, Malformed, Message, SimpleString};

body! {
    /// Sends a message.
    Send {
        /// The message.
        message: Message,
        /// The client waits for a response.
        requires_response: bool,
        /// The correlation id for the response; 0 if the client wants none.
        correlation: Since<130, i64>,
        /// The id of the producer. An unknown id is not an error.
        sender: Since<134, i32>,
    }

    /// Begins a large message, whose body follows in [`SendContinuation`] packets. It gets no response, and it replaces an
    /// unfinished large message.
    SendLarge {
        /// The header fields and properties.
        head: Head,
    }

    /// Registers a producer.
    CreateProducer {
        /// The id that the client gives the producer within its session, from 1 on.
        id: i32,
        /// Its address; `None`: an anonymous producer.
        address: Option<SimpleString>,
    }

    /// Unregisters a producer, which need not have been registered.
    RemoveProducer {
        /// The producer.
        id: i32,
    }

    /// Producer credit: the body of the request, of the grant, and of the refusal for a full address.
    ProducerCredits {
        /// The amount, in bytes of encoded messages.
        credits: i32,
        /// The address that the credit is for.
        address: SimpleString,
    }
}

/// A part of the body of a large message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SendContinuation {
    /// The bytes.
    pub body: Bytes,
    /// `None`: more parts follow. In the last part, how large the whole body is before it was compressed, in bytes; −1 if
    /// its sender does not know.
    pub total: Option<i64>,
    /// The client waits for a response.
    pub requires_response: bool,
    /// The correlation id for the response.
    pub correlation: Since<130, i64>,
    /// The id of the producer.
    pub sender: Since<134, i32>,
}

impl Field for SendContinuation {
    const LEAST: usize = 6;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let body = from.read()?;
        let continues: bool = from.read()?;
        Ok(Self {
            body,
            total: if continues { None } else { Some(from.read()?) },
            requires_response: from.read()?,
            correlation: from.read()?,
            sender: from.read()?,
        })
    }

    fn write(&self, to: &mut Writer<'_>) {
        self.body.write(to);
        self.total.is_none().write(to);
        if let Some(total) = self.total {
            total.write(to);
        }
        self.requires_response.write(to);
        self.correlation.write(to);
        self.sender.write(to);
    }
}
