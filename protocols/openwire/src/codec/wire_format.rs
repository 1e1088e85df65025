// SPDX-License-Identifier: Apache-2.0
//! The negotiation of the wire format: each side sends its [`Preferences`] in a [`WireFormatInfo`], and both compute the same
//! [`WireFormat`].

use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use super::malformed::Malformed;
use super::primitive::{Map, MapWriter, Value};
use super::reader::Reader;
use super::structure::{Field, Structure};
use super::writer::Writer;

/// The first bytes of a [`WireFormatInfo`], after the frame's size and type id.
pub const MAGIC: [u8; 8] = *b"ActiveMQ";

/// How frames are encoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WireFormat {
    /// From 1 to [`NEWEST_VERSION`](Self::NEWEST_VERSION). It determines which fields a structure has.
    pub version: u8,
    /// Whether booleans are collected in a bit stream, and longs are shortened.
    pub tight: bool,
    /// The number of entries in the marshalling cache, at most 32,767; 0 if it is off.
    pub cache_size: u16,
    /// Whether a frame starts with its size.
    pub size_prefix: bool,
    /// Whether exceptions carry a stack trace and a cause.
    pub stack_traces: bool,
}

impl WireFormat {
    /// The highest version.
    pub const NEWEST_VERSION: u8 = 12;

    /// The format of each side's first frame.
    pub const INITIAL: Self = Self {
        version: 1,
        tight: false,
        cache_size: 0,
        size_prefix: true,
        stack_traces: false,
    };

    /// The size of the cache if a side enables it without stating one.
    const DEFAULT_CACHE_SIZE: u16 = 16_383;
}

/// The first command of each side. Unlike the others, it has no [`Header`](super::Header).
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct WireFormatInfo {
    /// The highest version that the sender speaks.
    pub version: i32,
    /// The sender's options as a [`Map`]; see [`Preferences`].
    pub properties: Option<Bytes>,
}

impl WireFormatInfo {
    /// The type id on the wire.
    pub const TYPE_ID: u8 = 1;
}

impl Structure for WireFormatInfo {
    fn type_id(&self) -> u8 {
        Self::TYPE_ID
    }

    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if type_id != Self::TYPE_ID {
            return Err(Malformed::Type(type_id));
        }
        if reader.array()? != MAGIC {
            return Err(Malformed::Magic);
        }
        Ok(Self {
            version: Field::read(reader)?,
            properties: Field::read(reader)?,
        })
    }

    fn write_fields(&self, writer: &mut Writer<'_>) {
        writer.raw(&MAGIC);
        self.version.write(writer);
        self.properties.write(writer);
    }
}

/// The contents of a [`WireFormatInfo`]. An option that the peer leaves out has its default here.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Preferences {
    /// The highest version.
    pub version: i32,
    /// `TightEncodingEnabled`.
    pub tight: bool,
    /// `CacheEnabled`.
    pub cache: bool,
    /// `CacheSize`, in entries.
    pub cache_size: i32,
    /// `SizePrefixDisabled`.
    pub size_prefix_disabled: bool,
    /// `StackTraceEnabled`.
    pub stack_traces: bool,
    /// `TcpNoDelayEnabled`. The Java client turns Nagle's algorithm off only if both sides set it.
    pub tcp_no_delay: bool,
    /// `MaxInactivityDuration`: the silence after which the connection counts as dead. The lower value applies, and 0 disables
    /// the check.
    pub max_inactivity_ms: i64,
    /// `MaxInactivityDurationInitalDelay` (so spelled): the time before the first check.
    pub max_inactivity_initial_delay_ms: i64,
    /// `MaxFrameSize`, in bytes. The Java client neither sends nor accepts a frame above the lower value.
    pub max_frame_size: Option<i64>,
    /// `ProviderName`, for example `ActiveMQ`.
    pub provider_name: Option<Arc<str>>,
    /// `ProviderVersion`.
    pub provider_version: Option<Arc<str>>,
    /// `PlatformDetails`.
    pub platform_details: Option<Arc<str>>,
}

impl Preferences {
    /// Reads the options. Unknown ones, and values of the wrong type, are ignored.
    ///
    /// # Errors
    /// The properties are not a valid map.
    pub fn from_info(info: &WireFormatInfo) -> Result<Self, Malformed> {
        let mut preferences = Self {
            version: info.version,
            ..Self::default()
        };
        if let Some(properties) = &info.properties {
            for (name, value) in Map::parse(properties)?.iter() {
                preferences.set(&name, value);
            }
        }
        Ok(preferences)
    }

    fn set(&mut self, name: &str, value: Value<'_>) {
        let value = match value {
            Value::Int(number) => Value::Long(number.into()),
            other => other,
        };
        match (name, value) {
            ("TightEncodingEnabled", Value::Bool(on)) => self.tight = on,
            ("CacheEnabled", Value::Bool(on)) => self.cache = on,
            ("CacheSize", Value::Long(size)) => self.cache_size = size.try_into().unwrap_or(0),
            ("SizePrefixDisabled", Value::Bool(on)) => self.size_prefix_disabled = on,
            ("StackTraceEnabled", Value::Bool(on)) => self.stack_traces = on,
            ("TcpNoDelayEnabled", Value::Bool(on)) => self.tcp_no_delay = on,
            ("MaxInactivityDuration", Value::Long(ms)) => self.max_inactivity_ms = ms,
            ("MaxInactivityDurationInitalDelay", Value::Long(ms)) => {
                self.max_inactivity_initial_delay_ms = ms
            }
            ("MaxFrameSize", Value::Long(size)) => self.max_frame_size = Some(size),
            ("ProviderName", Value::Text(text)) => self.provider_name = Some(text.into()),
            ("ProviderVersion", Value::Text(text)) => self.provider_version = Some(text.into()),
            ("PlatformDetails", Value::Text(text)) => self.platform_details = Some(text.into()),
            _ => {}
        }
    }

    /// The command that states these options.
    pub fn to_info(&self) -> WireFormatInfo {
        let mut bytes = BytesMut::new();
        let mut map = MapWriter::new(&mut bytes);
        map.put("TightEncodingEnabled", &Value::Bool(self.tight));
        map.put("CacheEnabled", &Value::Bool(self.cache));
        map.put("CacheSize", &Value::Int(self.cache_size));
        map.put(
            "SizePrefixDisabled",
            &Value::Bool(self.size_prefix_disabled),
        );
        map.put("StackTraceEnabled", &Value::Bool(self.stack_traces));
        map.put("TcpNoDelayEnabled", &Value::Bool(self.tcp_no_delay));
        map.put(
            "MaxInactivityDuration",
            &Value::Long(self.max_inactivity_ms),
        );
        map.put(
            "MaxInactivityDurationInitalDelay",
            &Value::Long(self.max_inactivity_initial_delay_ms),
        );
        if let Some(size) = self.max_frame_size {
            map.put("MaxFrameSize", &Value::Long(size));
        }
        for (name, text) in [
            ("ProviderName", &self.provider_name),
            ("ProviderVersion", &self.provider_version),
            ("PlatformDetails", &self.platform_details),
        ] {
            if let Some(text) = text {
                map.put(name, &Value::Text((**text).into()));
            }
        }
        WireFormatInfo {
            version: self.version,
            properties: Some(bytes.freeze()),
        }
    }

    /// The format that both sides use after their first frames: the lower version and cache size, and the options that both
    /// enable. As in Java, a version below 1 accepts the other side's.
    pub fn negotiate(&self, peer: &Self) -> WireFormat {
        let versions = [self.version, peer.version]
            .into_iter()
            .filter(|version| *version > 0);
        let version = versions.fold(WireFormat::NEWEST_VERSION.into(), i32::min);
        let cache_size = match self.cache_size.min(peer.cache_size) {
            _ if !(self.cache && peer.cache) => 0,
            ..=0 => WireFormat::DEFAULT_CACHE_SIZE,
            size => size.min(i16::MAX.into()) as u16,
        };
        WireFormat {
            version: version as u8,
            tight: self.tight && peer.tight,
            cache_size,
            size_prefix: !(self.size_prefix_disabled && peer.size_prefix_disabled),
            stack_traces: self.stack_traces && peer.stack_traces,
        }
    }
}
