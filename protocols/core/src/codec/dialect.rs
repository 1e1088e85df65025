// SPDX-License-Identifier: Apache-2.0
//! The protocol name that a client sends before its first frame.

use bytes::{Buf, BytesMut};

/// Whether a client is Artemis's or HornetQ's. This decides some names (see [`hornetq`](super::hornetq)); the packets depend
/// only on the [`Version`](super::Version).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dialect {
    /// An Artemis client of any version.
    Artemis,
    /// A HornetQ client.
    HornetQ,
}

impl Dialect {
    /// The bytes that the client sends before its first frame. They get no reply.
    pub const fn handshake(self) -> &'static [u8; 7] {
        match self {
            Self::Artemis => b"ARTEMIS",
            Self::HornetQ => b"HORNETQ",
        }
    }

    /// Takes the handshake from `input`; `None`: there is none. Very old HornetQ clients begin with a frame.
    ///
    /// The caller waits until `input` is as long as a handshake, or the client has stopped sending.
    pub fn take(input: &mut BytesMut) -> Option<Self> {
        let dialect = [Self::Artemis, Self::HornetQ]
            .into_iter()
            .find(|dialect| input.starts_with(dialect.handshake()))?;
        input.advance(dialect.handshake().len());
        Some(dialect)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handshake_is_taken_and_a_frame_is_left() {
        for (first, dialect, left) in [
            (&b"ARTEMIS\0\0"[..], Some(Dialect::Artemis), 2),
            (b"HORNETQ", Some(Dialect::HornetQ), 0),
            (b"\0\0\0\x11\x0a\0\0\0", None, 8),
            (b"ARTEMI", None, 6),
        ] {
            let mut input = BytesMut::from(first);
            assert_eq!(Dialect::take(&mut input), dialect);
            assert_eq!(input.len(), left);
        }
    }
}
