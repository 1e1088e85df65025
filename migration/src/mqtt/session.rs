// SPDX-License-Identifier: Apache-2.0
//! A session as Artemis stores it: the body of a message in `$sys.mqtt.sessions`.

use hind_model::client_session::{ClientSubscription, SessionExpiry};
use hind_model::message::Qos;
use hind_model::value::core::{Cursor, DecodeError, read_java};

/// The smallest encoding of a subscription, in bytes.
const SUBSCRIPTION_BYTES_MIN: usize = 15;

/// The stored state of one client.
#[derive(Debug)]
pub(super) struct Session {
    /// Sorted by filter, each filter once.
    pub subscriptions: Vec<ClientSubscription>,
    /// Counts from the start of the broker.
    pub expiry: SessionExpiry,
}

impl Session {
    pub fn read(body: &[u8]) -> Result<Self, DecodeError> {
        let from = &mut Cursor::new(body);
        match from.u8()? {
            0 => {}
            version => return Err(DecodeError::Tag(version)),
        }
        let all = (0..from.count(SUBSCRIPTION_BYTES_MIN)?).map(|_| subscription(from));
        let mut subscriptions = all.collect::<Result<Vec<_>, _>>()?;
        subscriptions.sort_by(|a, b| a.filter.cmp(&b.filter));
        subscriptions.dedup_by(|a, b| a.filter == b.filter);
        // Only Artemis 2.56 stores the interval. A session without one, or with 0, never expires after a restart.
        let seconds = if from.is_empty() { 0 } else { from.u32()? };
        Ok(Self {
            subscriptions,
            expiry: match seconds {
                0 => SessionExpiry::NEVER,
                seconds => SessionExpiry(seconds),
            },
        })
    }
}

fn subscription(from: &mut Cursor<'_>) -> Result<ClientSubscription, DecodeError> {
    Ok(ClientSubscription {
        filter: read_java(from)?.into(),
        qos: Qos::from_number(option(from)?).unwrap_or_default(),
        no_local: from.bool()?,
        retain_as_published: from.bool()?,
        retain_handling: option(from)?,
        identifier: identifier(from)?,
    })
}

/// An option with the values 0, 1 and 2.
fn option(from: &mut Cursor<'_>) -> Result<u8, DecodeError> {
    let number = from.i32()?;
    let valid = u8::try_from(number).ok().filter(|it| *it <= 2);
    valid.ok_or(DecodeError::Length(number))
}

/// One outside the range of MQTT could not be sent, and is dropped [MQTT 5.0 §3.8.2.1.2].
fn identifier(from: &mut Cursor<'_>) -> Result<Option<u32>, DecodeError> {
    let identifier = from.bool()?.then(|| from.u32()).transpose()?;
    Ok(identifier.filter(|it| (1..1 << 28).contains(it)))
}
