// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of types that were renamed, so that programs written for version 0.1.0 still compile.

pub(crate) mod connection {
    #[deprecated(note = "use DisconnectNotice")]
    pub use crate::codec::packet::connection::DisconnectNotice as Farewell;
}
