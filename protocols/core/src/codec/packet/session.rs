// SPDX-License-Identifier: Apache-2.0
//! Packets that create and reattach sessions and set their metadata.

use crate::codec::Kind;
use crate::codec::field::{Form, body};

body! {
    /// Opens a session. A client of version 131 or later sends the first form until it has processed a topology packet.
    CreateSession {
        /// The name that the client gave the session. Reattachment finds the session by it.
        name: String,
        /// The id of the session's channel, from 10 on.
        channel: i64,
        /// The client's version.
        version: i32,
        /// The user name.
        username: Option<String>,
        /// The password.
        password: Option<String>,
        /// From this size on, in bytes, the client sends and expects messages in parts.
        large_message_size_min: i32,
        /// The session takes part in XA transactions.
        xa: bool,
        /// Sends are not part of a transaction.
        auto_commit_sends: bool,
        /// Acknowledgements are not part of a transaction.
        auto_commit_acks: bool,
        /// Packets are confirmed after this many bytes; −1: never, which rules out reattachment.
        confirmation_window: i32,
        /// Messages are acknowledged when they are sent to the client.
        pre_acknowledge: bool,
        /// Where messages without an address go.
        default_address: Option<String>,
        /// The JMS client id.
        client_id: Form<2, Option<String>>,
    }

    /// The response to [`CreateSession`].
    CreateSessionResponse {
        /// The broker's version, which the client adopts for the connection.
        version: i32,
    }

    /// Asks to continue the session of a lost connection.
    ReattachSession {
        /// The name that the client gave the session. Reattachment finds the session by it.
        name: String,
        /// The last packet the client has received on its channel; −1: none.
        last_confirmed_command_id: i32,
    }

    /// The response to [`ReattachSession`].
    ReattachSessionResponse {
        /// The last packet the broker has received on its channel; −1: none.
        last_confirmed_command_id: i32,
        /// The session was found and continues on this connection.
        reattached: bool,
    }

    /// Adds a metadata entry to the session. The client does not wait for a response.
    AddMetadata {
        /// The key of the entry.
        key: String,
        /// The value of the entry.
        data: String,
    }

    /// [`AddMetadata`] with an optional response. It is also the body of SESS_UNIQUE_ADD_METADATA, which is refused if another
    /// session has the same entry.
    AddMetadataConfirmed {
        /// The key of the entry.
        key: String,
        /// The value of the entry.
        data: String,
        /// The client waits for a response.
        requires_confirmation: bool,
    }
}

impl CreateSession {
    /// The packet type that the fields present require.
    pub(super) const fn kind(&self) -> Kind {
        if self.client_id.0.is_some() {
            Kind::CreateSessionV2
        } else {
            Kind::CreateSession
        }
    }
}
