// SPDX-License-Identifier: Apache-2.0
//! SUBSCRIBE and UNSUBSCRIBE [MQTT 5.0 §3.8, §3.10].

use smallvec::SmallVec;

use super::cursor::Cursor;
use super::property::{Carrier, Property, PropertyBlock};
use super::{Malformed, Qos, Version, filter_parts, text};

/// Which retained messages a new subscription is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RetainHandling {
    /// All that match, on every SUBSCRIBE.
    Always,
    /// All that match, if there was no such subscription before.
    IfNew,
    /// None.
    Never,
}

/// One topic filter of a SUBSCRIBE, with its subscription options.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SubscribeEntry<'a> {
    /// The filter, with its share if it has one.
    pub filter: &'a str,
    /// The maximum QoS of deliveries.
    pub qos: Qos,
    /// No Local: the client's own messages are not delivered.
    pub no_local: bool,
    /// The RETAIN flag is passed on as it was published.
    pub retain_as_published: bool,
    /// Which retained messages are sent first.
    pub retain_handling: RetainHandling,
}

/// A SUBSCRIBE packet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subscribe<'a> {
    /// The packet identifier, which the SUBACK repeats.
    pub packet_id: u16,
    /// The Subscription Identifier, sent with every delivery for these filters.
    pub identifier: Option<u32>,
    /// The filters and their options; never empty in MQTT 5.0.
    pub entries: SmallVec<[SubscribeEntry<'a>; 4]>,
}

impl<'a> Subscribe<'a> {
    pub(super) fn read(body: &'a [u8], version: Version) -> Result<Self, Malformed> {
        let mut cursor = Cursor::new(body);
        let packet_id = cursor.packet_id()?;
        let mut identifier = None;
        if version == Version::V5 {
            let properties = PropertyBlock::read(&mut cursor, Carrier::Subscribe)?;
            identifier = properties.iter().find_map(|property| match property {
                Property::SubscriptionIdentifier(identifier) => Some(identifier),
                _ => None,
            });
        }
        let mut entries = SmallVec::new();
        while !cursor.is_empty() {
            let filter = text::filter_of(version, text::spaced_name(cursor.binary()?)?)?;
            check_count(entries.len())?;
            entries.push(entry(filter, cursor.byte()?, version)?);
        }
        if entries.is_empty() && version == Version::V5 {
            return Err(Malformed::protocol(
                "MQTT-3.8.3-2",
                "SUBSCRIBE has no topic filter",
            ));
        }
        Ok(Self {
            packet_id,
            identifier,
            entries,
        })
    }

    /// The properties in the body of a valid SUBSCRIBE.
    pub(crate) fn properties(body: &'a [u8], version: Version) -> PropertyBlock<'a> {
        let rest = body.get(2..).filter(|_| version == Version::V5);
        let read = |rest| PropertyBlock::read(&mut Cursor::new(rest), Carrier::Subscribe).ok();
        rest.and_then(read).unwrap_or_default()
    }
}

/// Whether a further filter may follow so many. A connection cannot have more subscriptions.
fn check_count(filters: usize) -> Result<(), Malformed> {
    match filters < 100_000 {
        true => Ok(()),
        false => Err(Malformed::limit(
            "a packet has more than 100,000 topic filters",
        )),
    }
}

fn entry(filter: &str, options: u8, version: Version) -> Result<SubscribeEntry<'_>, Malformed> {
    let reserved = match version {
        Version::V5 => 0b1100_0000,
        Version::V3_1 | Version::V3_1_1 => 0,
    };
    if options & reserved != 0 {
        return Err(Malformed::packet(
            "MQTT-3.8.3-5",
            "a reserved bit of the subscription options is set",
        ));
    }
    let qos = Qos::from_number(options & 0b11).ok_or(Malformed::packet(
        "MQTT-3.8.3-4",
        "SUBSCRIBE requests the invalid QoS 3",
    ))?;
    let plain = SubscribeEntry {
        filter,
        qos,
        no_local: false,
        retain_as_published: false,
        retain_handling: RetainHandling::Always,
    };
    if version < Version::V5 {
        return Ok(plain);
    }
    let no_local = options & 0b100 != 0;
    if no_local && !filter_parts(filter).allows_no_local() {
        return Err(Malformed::protocol(
            "MQTT-3.8.3-4",
            "No Local is not allowed on a shared subscription",
        ));
    }
    Ok(SubscribeEntry {
        no_local,
        retain_as_published: options & 0b1000 != 0,
        retain_handling: match options >> 4 & 0b11 {
            0 => RetainHandling::Always,
            1 => RetainHandling::IfNew,
            2 => RetainHandling::Never,
            _ => {
                return Err(Malformed::protocol(
                    "MQTT 5.0 §3.8.3.1",
                    "SUBSCRIBE has the invalid Retain Handling 3",
                ));
            }
        },
        ..plain
    })
}

/// An UNSUBSCRIBE packet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unsubscribe<'a> {
    /// The packet identifier, which the UNSUBACK repeats.
    pub packet_id: u16,
    /// The filters; never empty in MQTT 5.0.
    pub filters: SmallVec<[&'a str; 4]>,
}

impl<'a> Unsubscribe<'a> {
    pub(super) fn read(body: &'a [u8], version: Version) -> Result<Self, Malformed> {
        let mut cursor = Cursor::new(body);
        let packet_id = cursor.packet_id()?;
        if version == Version::V5 {
            PropertyBlock::read(&mut cursor, Carrier::Unsubscribe)?;
        }
        let mut filters = SmallVec::new();
        while !cursor.is_empty() {
            check_count(filters.len())?;
            filters.push(text::filter_of(
                version,
                text::spaced_name(cursor.binary()?)?,
            )?);
        }
        if filters.is_empty() && version == Version::V5 {
            return Err(Malformed::protocol(
                "MQTT-3.10.3-2",
                "UNSUBSCRIBE has no topic filter",
            ));
        }
        Ok(Self { packet_id, filters })
    }
}
