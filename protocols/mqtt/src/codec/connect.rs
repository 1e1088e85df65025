// SPDX-License-Identifier: Apache-2.0
//! CONNECT: the first packet of a client [MQTT 5.0 §3.1].

use super::cursor::Cursor;
use super::property::{Carrier, PropertyBlock};
use super::{Malformed, Qos, Reason, Version, text};

/// The bit of the protocol level that marks a bridge.
const BRIDGE: u8 = 0x80;

/// A CONNECT packet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Connect<'a> {
    /// The protocol version.
    pub version: Version,
    /// Clean Start (Clean Session before 5.0): an existing session is discarded.
    pub clean_start: bool,
    /// The Keep Alive in seconds; 0 turns it off.
    pub keep_alive: u16,
    /// The client id; may be empty.
    pub client_id: &'a str,
    /// The will message, if any.
    pub will: Option<Will<'a>>,
    /// The user name.
    pub user: Option<&'a str>,
    /// The password.
    pub password: Option<&'a [u8]>,
    /// The MQTT 5.0 properties.
    pub properties: PropertyBlock<'a>,
}

/// A will message, which the broker publishes if the connection ends without a normal DISCONNECT.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Will<'a> {
    /// The topic name.
    pub topic: &'a str,
    /// Its QoS.
    pub qos: Qos,
    /// The Will Retain flag.
    pub retain: bool,
    /// The message's properties, and the Will Delay Interval.
    pub properties: PropertyBlock<'a>,
    /// The payload.
    pub payload: &'a [u8],
}

/// How a refused CONNECT is answered before the connection is closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Answer {
    /// Not at all.
    Nothing,
    /// By a CONNACK of MQTT 3.1 and 3.1.1 with this return code.
    ReturnCode(u8),
    /// By a CONNACK of MQTT 5.0 with this reason.
    Reason(Reason),
}

/// A CONNECT that is malformed or has an unsupported version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RefusedConnect {
    /// What is wrong with it.
    pub malformed: Malformed,
    /// The reply to send before closing.
    pub answer: Answer,
}

/// The connect flags [§3.1.2.3].
#[derive(Clone, Copy)]
struct Flags(u8);

impl Flags {
    const fn has(self, bit: u8) -> bool {
        self.0 & bit != 0
    }

    const fn clean_start(self) -> bool {
        self.has(0x02)
    }

    const fn will(self) -> bool {
        self.has(0x04)
    }

    const fn will_retain(self) -> bool {
        self.has(0x20)
    }

    const fn password(self) -> bool {
        self.has(0x40)
    }

    const fn user(self) -> bool {
        self.has(0x80)
    }

    fn check(self, version: Version) -> Result<(), Malformed> {
        if self.has(0x01) && version > Version::V3_1 {
            let what = "the reserved connect flag is set";
            return Err(Malformed::packet("MQTT-3.1.2-3", what));
        }
        if !self.will() && self.0 & 0x38 != 0 && version == Version::V5 {
            let what = "Will QoS or Will Retain is set without the Will Flag";
            return Err(Malformed::packet("MQTT-3.1.2-11", what));
        }
        Ok(())
    }

    fn will_qos(self) -> Result<Qos, Malformed> {
        // The peer may not be an MQTT client at all, so it gets no reply.
        Qos::from_number(self.0 >> 3 & 0b11).ok_or(
            Malformed::packet("MQTT-3.1.2-12", "CONNECT has the invalid Will QoS 3").silently(),
        )
    }
}

impl<'a> Connect<'a> {
    /// Reads a CONNECT; `flags` are those of its fixed header, `body` is what follows.
    ///
    /// # Errors
    /// It is malformed, or its version is not supported.
    pub fn read(flags: u8, body: &'a [u8]) -> Result<Self, RefusedConnect> {
        let mut cursor = Cursor::new(body);
        let version = version(&mut cursor)?;
        if flags != 0 && version > Version::V3_1 {
            let what = "the flags of a CONNECT's fixed header are not 0";
            return Err(Malformed::packet("MQTT-2.1.3-1", what).silently().into());
        }
        Self::rest(version, cursor).map_err(|malformed| RefusedConnect {
            malformed,
            answer: if version < Version::V5 || malformed.is_silent {
                Answer::Nothing
            } else {
                Answer::Reason(malformed.reason)
            },
        })
    }

    /// Whether the body of a valid CONNECT has the bridge flag.
    pub(crate) fn has_bridge_flag(body: &[u8]) -> bool {
        let mut cursor = Cursor::new(body);
        cursor.binary().is_ok() && cursor.byte().is_ok_and(|level| level & BRIDGE != 0)
    }

    fn rest(version: Version, mut cursor: Cursor<'a>) -> Result<Self, Malformed> {
        let flags = Flags(cursor.byte()?);
        flags.check(version)?;
        let keep_alive = cursor.two_bytes()?;
        let has_properties = version == Version::V5;
        let properties = match has_properties {
            true => PropertyBlock::read(&mut cursor, Carrier::Connect)?,
            false => PropertyBlock::default(),
        };
        let client_id = text::spaced_name(cursor.binary()?).map_err(|malformed| Malformed {
            reason: Reason::ClientIdentifierNotValid,
            clause: "MQTT-3.1.3-4",
            ..malformed
        })?;
        let will = match flags.will() {
            // Some libraries send an empty topic for a will that the application has not set.
            true if !has_properties && cursor.rest().starts_with(&[0, 0]) => cursor
                .binary()
                .and_then(|_| cursor.binary())
                .map(|_| None)?,
            true => Some(Will::read(flags, has_properties, &mut cursor)?),
            false => None,
        };
        // Malformed credentials close the connection without a reply.
        let user = flags
            .user()
            .then(|| cursor.name().map_err(Malformed::silently));
        let user = user.transpose()?;
        let password = flags
            .password()
            .then(|| cursor.binary().map_err(Malformed::silently));
        let password = password.transpose()?;
        cursor.end()?;
        Ok(Self {
            version,
            clean_start: flags.clean_start(),
            keep_alive,
            client_id,
            will,
            user,
            password,
            properties,
        })
    }
}

impl<'a> Will<'a> {
    fn read(
        flags: Flags,
        has_properties: bool,
        cursor: &mut Cursor<'a>,
    ) -> Result<Self, Malformed> {
        let qos = flags.will_qos()?;
        let properties = match has_properties {
            true => PropertyBlock::read(cursor, Carrier::Will)?,
            false => PropertyBlock::default(),
        };
        let topic = text::topic(text::spaced_name(cursor.binary()?)?)?;
        if topic == "$CONTROL" || topic.starts_with("$CONTROL/") {
            let what = "the will topic must not be in $CONTROL";
            return Err(Malformed::packet("MQTT 5.0 §4.7.2", what));
        }
        Ok(Self {
            topic,
            qos,
            retain: flags.will_retain(),
            properties,
            payload: cursor.binary()?,
        })
    }
}

/// Protocol name and level [MQTT-3.1.2-1, MQTT-3.1.2-2].
fn version(cursor: &mut Cursor<'_>) -> Result<Version, RefusedConnect> {
    let name = cursor.binary().map_err(Malformed::silently)?;
    let is_old = match name {
        b"MQTT" => false,
        b"MQIsdp" => true,
        _ => {
            let what = "protocol name in CONNECT is neither MQTT nor MQIsdp";
            return Err(Malformed::protocol("MQTT-3.1.2-1", what).silently().into());
        }
    };
    let level = cursor.byte().map_err(Malformed::silently)?;
    let return_code = match (is_old, level & !BRIDGE) {
        (true, 3) => return Ok(Version::V3_1),
        (false, 4) => return Ok(Version::V3_1_1),
        (false, 5) => return Ok(Version::V5),
        // The name belongs to another version.
        (true, 4) | (false, 3) => true,
        _ => level & BRIDGE != 0,
    };
    Err(RefusedConnect {
        malformed: Malformed::because(
            Reason::UnsupportedProtocolVersion,
            "MQTT-3.1.2-2",
            "unsupported protocol version; expected MQTT 3.1, 3.1.1 or 5.0",
        ),
        answer: match return_code {
            true => Answer::ReturnCode(1),
            false => Answer::Reason(Reason::UnsupportedProtocolVersion),
        },
    })
}

impl From<Malformed> for RefusedConnect {
    /// Without an answer.
    fn from(malformed: Malformed) -> Self {
        Self {
            malformed,
            answer: Answer::Nothing,
        }
    }
}
