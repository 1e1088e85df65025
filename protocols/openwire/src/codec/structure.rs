// SPDX-License-Identifier: Apache-2.0
//! The rules by which a field's type determines its encoding, and the macros that declare structures.

use std::sync::Arc;

use bytes::Bytes;

use super::malformed::Malformed;
use super::reader::Reader;
use super::writer::Writer;

/// A data structure with a type id: a command, an id or a destination. Only this crate implements it.
pub trait Structure: Sized {
    /// The byte that precedes the fields.
    fn type_id(&self) -> u8;

    /// Reads the fields of a structure whose type id has been read.
    #[doc(hidden)]
    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed>;

    /// Writes the fields.
    #[doc(hidden)]
    fn write_fields(&self, writer: &mut Writer<'_>);
}

/// A value that is encoded in place, without a type id.
pub(super) trait Field: Sized {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed>;
    fn write(&self, writer: &mut Writer<'_>);
}

/// A field that holds a structure: `Option<T>` if it may be null, and `T` if null is malformed.
pub(super) trait Slot: Sized {
    type Structure: Structure;
    fn filled_with(value: Option<Self::Structure>) -> Result<Self, Malformed>;
    fn get(&self) -> Option<&Self::Structure>;
}

impl<T: Structure> Slot for T {
    type Structure = T;

    fn filled_with(value: Option<T>) -> Result<T, Malformed> {
        value.ok_or(Malformed::Null)
    }

    fn get(&self) -> Option<&T> {
        Some(self)
    }
}

impl<T: Structure> Slot for Option<T> {
    type Structure = T;

    fn filled_with(value: Self) -> Result<Self, Malformed> {
        Ok(value)
    }

    fn get(&self) -> Option<&T> {
        self.as_ref()
    }
}

/// Implements [`Field`] for numbers that are big-endian in both encodings.
macro_rules! fixed_width {
    ($($type:ty),*) => {$(
        impl Field for $type {
            #[inline]
            fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
                reader.array().map(Self::from_be_bytes)
            }

            #[inline]
            fn write(&self, writer: &mut Writer<'_>) {
                writer.raw(&self.to_be_bytes());
            }
        }
    )*};
}
fixed_width!(u8, i8, u16, i16, u32, i32);

impl Field for bool {
    #[inline]
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        reader.flag()
    }

    #[inline]
    fn write(&self, writer: &mut Writer<'_>) {
        writer.flag(*self);
    }
}

impl Field for i64 {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        reader.long()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.long(*self);
    }
}

impl Field for Option<Arc<str>> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        reader.string()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.string(self.as_deref());
    }
}

impl Field for Arc<str> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        reader.string()?.ok_or(Malformed::Null)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.string(Some(self));
    }
}

/// A slice of the frame.
impl Field for Option<Bytes> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let length = reader.byte_count()?;
        length.map(|length| reader.slice(length)).transpose()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.bytes(self.as_deref());
    }
}

/// A copy, for values that outlive their frame and must not keep its buffer alive.
impl Field for Option<Vec<u8>> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let length = reader.byte_count()?;
        let bytes = length.map(|length| reader.take(length)).transpose()?;
        Ok(bytes.map(<[u8]>::to_vec))
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.bytes(self.as_deref());
    }
}

/// An array of nested structures, none of them null.
impl<T: Structure> Field for Option<Box<[T]>> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if !reader.flag()? {
            return Ok(None);
        }
        let elements = (0..reader.element_count()?).map(|_| reader.nested::<T>());
        elements.collect::<Result<_, _>>().map(Some)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.flag(self.is_some());
        if let Some(elements) = self {
            for element in writer.counted(elements) {
                writer.nested(element);
            }
        }
    }
}

/// Reads one field: in place, `nested` or `cached`, and only from a version on if one is given.
macro_rules! read_field {
    ($reader:ident $($mode:ident)? [$since:literal]) => {
        if $reader.version() >= $since {
            $crate::codec::structure::read_field!($reader $($mode)?)
        } else {
            Default::default()
        }
    };
    ($reader:ident $mode:ident) => { $reader.$mode()? };
    ($reader:ident) => { $crate::codec::structure::Field::read($reader)? };
}

/// The counterpart of [`read_field`].
macro_rules! write_field {
    ($value:expr, $writer:ident $($mode:ident)? [$since:literal]) => {
        if $writer.version() >= $since {
            $crate::codec::structure::write_field!($value, $writer $($mode)?)
        }
    };
    ($value:expr, $writer:ident $mode:ident) => { $writer.$mode($value) };
    ($value:expr, $writer:ident) => { $crate::codec::structure::Field::write($value, $writer) };
}

/// Declares structures by their type id and their fields in wire order.
///
/// `as nested` and `as cached` give the encoding of a field that is itself a structure. A field marked `[since N]` has its
/// default value in versions before N.
macro_rules! structures {
    ($(
        $(#[$meta:meta])*
        $name:ident = $type_id:literal {
            $($(#[$doc:meta])* $field:ident: $type:ty $(as $mode:ident)? $([since $since:literal])?,)*
        }
    )*) => {$(
        $(#[$meta])*
        #[derive(Clone, PartialEq, Eq, Default, Debug)]
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl $name {
            /// The type id on the wire.
            pub const TYPE_ID: u8 = $type_id;
        }

        impl $crate::codec::Structure for $name {
            fn type_id(&self) -> u8 {
                $type_id
            }

            fn read_fields(
                type_id: u8,
                reader: &mut $crate::codec::reader::Reader<'_>,
            ) -> Result<Self, $crate::codec::Malformed> {
                if type_id != $type_id {
                    return Err($crate::codec::Malformed::Type(type_id));
                }
                Ok(Self {
                    $($field: $crate::codec::structure::read_field!(reader $($mode)? $([$since])?),)*
                })
            }

            fn write_fields(&self, writer: &mut $crate::codec::writer::Writer<'_>) {
                $($crate::codec::structure::write_field!(&self.$field, writer $($mode)? $([$since])?);)*
            }
        }
    )*};
}

/// Declares an enum that is one byte on the wire. An unknown value decodes, so that its command can be answered.
macro_rules! byte_enum {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $value:literal,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
        pub enum $name {
            $($(#[$doc])* $variant,)*
            /// A value that the protocol does not define.
            Unknown(u8),
        }

        impl $crate::codec::structure::Field for $name {
            fn read(
                reader: &mut $crate::codec::reader::Reader<'_>,
            ) -> Result<Self, $crate::codec::Malformed> {
                Ok(match reader.array()? {
                    $([$value] => Self::$variant,)*
                    [other] => Self::Unknown(other),
                })
            }

            fn write(&self, writer: &mut $crate::codec::writer::Writer<'_>) {
                writer.raw(&[match self {
                    $(Self::$variant => $value,)*
                    Self::Unknown(other) => *other,
                }]);
            }
        }
    };
}

pub(super) use {byte_enum, read_field, structures, write_field};
