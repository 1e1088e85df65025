// SPDX-License-Identifier: Apache-2.0
//! Sends the outcome of an operation to its caller.

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};

use super::operation::Outcome;
use super::request::Reply;
use crate::clients::callers::Concluded;
use crate::gate::Gate;
use crate::routing::Router;
use crate::routing::origin::Custody;
use crate::routing::sender::Sender;
use crate::turn::{Turn, Unit};

/// Whether the reply to an operation waits for all that it has changed, in whichever client's name. At a stalled gate, an
/// operation that only reads does not wait.
pub(super) fn reply_waits(gate: &Gate, is_change: bool) -> bool {
    is_change || !gate.is_stalled()
}

/// Passes the outcome to its query, or sends it to the reply address if the request named one. The flag tells that a limit
/// has cut the result short.
pub(super) fn send_reply(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    reply: Option<Reply>,
    (end, is_truncated): (Outcome, bool),
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    if router.clients.caller(from).is_some() {
        router.clients.conclude(Concluded {
            from,
            session,
            outcome: end,
            is_truncated,
            position: turn.storage.appended(),
        });
        return Ok(());
    }
    let Some(reply) = reply else {
        return Ok(());
    };
    let reply = Send {
        message: reply.message(end, is_truncated).into(),
        retain: false,
        packet: None,
        routing: None,
        transaction: None,
        upload: None,
        ticket: None,
    };
    // Flow control is bypassed: the operator may be about to free space, and must not be blocked by the lack of it.
    let sender = Sender {
        custody: Custody::Admitted,
        ..Sender::client(from, session)
    };
    router.send(&sender, reply, &mut Unit::new(), turn)
}
