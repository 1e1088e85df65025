// SPDX-License-Identifier: Apache-2.0
//! `sendMessage`: an operator puts a message on a queue or an address.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::json::Json;
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};

use super::operation::{Arguments, Call, Outcome};
use crate::clients::session::{Client, Session};
use crate::failure::Failure;
use crate::keys::SessionKey;
use crate::routing::address_stamps::stamp_sent;
use crate::routing::origin::Custody;
use crate::routing::sender::Sender;
use crate::turn::Unit;

impl Call<'_, '_> {
    /// `sendMessage(headers, type, body, durable, user, password, createMessageId)`. Returns the message's id.
    ///
    /// The message is sent as the caller. Artemis logs in with the given user and password; only the host can authenticate, so
    /// another user's name is refused while security is on.
    pub(super) fn send_message(&mut self, address: &str, with: Arguments<'_>) -> Outcome {
        let Some(caller) = self.router.clients.caller(self.from) else {
            return self.send_as_session(address, with);
        };
        // Routing needs a session. No list or count runs while this one exists.
        let session = Box::new(Session::new(caller.identity.clone(), None));
        let mut client = Box::<Client>::default();
        client.sessions.insert(self.session, session);
        self.router
            .clients
            .insert(self.router.store, self.from, client);
        let outcome = self.send_as_session(address, with);
        self.router.clients.remove(self.router.store, self.from);

        outcome
    }

    fn send_as_session(&mut self, address: &str, with: Arguments<'_>) -> Outcome {
        let own = self.router.clients.user_of(self.from, self.session);
        let is_checked = self.router.store.settings().security_enabled;
        let user = with.text(4).filter(|user| is_checked && !user.is_empty());
        if let Some(user) = user.filter(|user| **user != *own) {
            let user = Some(user.to_owned());
            let subject = None;
            return Err(Refusal::NotAuthenticated { user, subject }.into());
        }
        let number = with.number(1).unwrap_or(0);
        let kind = u8::try_from(number).ok().and_then(Kind::from_number);
        let kind = kind.ok_or_else(|| Failure::new(format!("Invalid message type {number}")))?;
        let text = with.text(2).unwrap_or_default();
        let body = match kind {
            Kind::Text => text.as_bytes().to_vec(),
            _ => STANDARD.decode(text).map_err(|error| {
                Failure::new(format!(
                    "The body of a non-text message must be base64: {error}"
                ))
            })?,
        };
        let mut message = Message::new(address.into(), kind, bytes::Bytes::from(body));
        message.durable = with.flag(3).unwrap_or(false);
        // Artemis sets no priority here.
        message.priority = 0;
        message.timestamp = self.turn.wall().stamp();
        message.user_id = (with.flag(6) == Some(true)).then(|| {
            let id = self.router.store.random().uuid();
            format!("ID:{id}").into()
        });
        message.properties = properties(with.get(0));
        let mut send = Send {
            message: message.into(),
            retain: false,
            packet: None,
            routing: None,
            transaction: None,
            upload: None,
            ticket: None,
        };
        // Auto-create the address and queue first, so that the next id is the message's.
        let (router, from, session) = (&mut self.router, self.from, self.session);
        let wall = self.turn.wall();
        stamp_sent(
            router.store,
            router.clients,
            SessionKey::new(from, session),
            &mut send.message,
            wall,
        );
        router.target(from, session, &send, self.turn)?;
        let mut sender = Sender::client(from, session);
        if router.clients.caller(from).is_some() {
            sender.custody = Custody::Query;
        }
        let id = router.store.last_id().0 + 1;
        router.send(&sender, send, &mut Unit::new(), self.turn)?;
        Ok(id.to_string().into())
    }
}

fn properties(headers: &Json) -> hind_model::message::Properties {
    let mut properties = PropertiesBuilder::default();
    if let Json::Object(headers) = headers {
        for (name, value) in headers {
            properties.push(name, Value::Text(&value.to_word()));
        }
    }
    properties.finish()
}
