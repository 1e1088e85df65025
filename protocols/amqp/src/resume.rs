// SPDX-License-Identifier: Apache-2.0
//! Links that can be resumed: which they are, and what their attach frames say of unsettled deliveries [AMQP 2.6.13, 3.5.6].
//!
//! A terminus is kept only for a client that asks for it by something that means nothing to Artemis. Clients of JMS say `never`
//! of every durable subscription, and expect that what they had not settled goes to others at once.

use std::time::Duration;

use bytes::BytesMut;
use hind_model::command::{Command, Outcome as Fate};
use hind_model::terminus::{
    End, Expiry, ExpiryPolicy, Resumed, Tag, TerminusAttach, TerminusCommand,
};

use crate::attach::Place;
use crate::codec::{
    Attach, DeliveryState, Encoder, Field, Items, Map, Outcome, Role, Symbol, TargetOrCoordinator,
    Value,
};
use crate::context::Context;
use crate::options::Options;
use crate::settle::Ruling;

/// Seconds for which messages are kept from others at most.
const TIMEOUT_MAX: u32 = 3600;
/// Seconds for a client that says `never` and names no time: as long as it takes to notice a dead connection.
const TIMEOUT_FOR_NEVER: u32 = 60;
/// Bytes that a tag and its state take in the broker's map at most.
const ENTRY: usize = 2 + 32 + 6;
/// Bytes by which the broker's attach may be longer than the client's, maps aside.
const ADDED: usize = 256;

const POLICIES: [(&str, ExpiryPolicy); 4] = [
    ("link-detach", ExpiryPolicy::LinkDetach),
    ("session-end", ExpiryPolicy::SessionEnd),
    ("connection-close", ExpiryPolicy::ConnectionClose),
    ("never", ExpiryPolicy::ConnectionClose),
];

/// How long the broker's terminus of this link is kept without it; `None`: not at all.
pub(crate) fn expiry(attach: &Attach<'_>) -> Option<Expiry> {
    let is_second = attach.rcv_settle_mode == Some(1);
    // A dynamic node goes with its connection; a target that settles first has nothing to remember.
    let (policy, timeout) = match (attach.role, &attach.source, &attach.target) {
        (Role::Receiver, Some(source), _) if !source.dynamic => {
            (&source.expiry_policy, source.timeout)
        }
        (Role::Sender, _, Some(TargetOrCoordinator::Target(target)))
            if is_second && !target.dynamic =>
        {
            (&target.expiry_policy, target.timeout)
        }
        _ => return None,
    };
    let name = policy.as_ref().map_or("session-end", |policy| policy.0);
    let seconds = match timeout {
        Some(seconds @ 1..) => seconds.min(TIMEOUT_MAX),
        _ if is_second && name == "never" => TIMEOUT_FOR_NEVER,
        _ => return None,
    };
    let (_, policy) = POLICIES.into_iter().find(|(known, _)| *known == name)?;
    let timeout = Duration::from_secs(seconds.into());
    Some(Expiry { policy, timeout })
}

/// The `expiry-policy` and `timeout` that the client is told.
pub(crate) fn granted(expiry: Expiry) -> (Option<Symbol<'static>>, Option<u32>) {
    let policy = POLICIES.into_iter().find(|(_, it)| *it == expiry.policy);
    let seconds = u32::try_from(expiry.timeout.as_secs()).ok();
    (policy.map(|(name, _)| Symbol(name)), seconds)
}

/// Asks the engine for the terminus of a link whose attach was `length` bytes long.
pub(crate) fn ask(
    attach: &Attach<'_>,
    length: usize,
    end: End,
    expiry: Expiry,
    place: Place,
    cx: &mut Context<'_>,
) {
    let beside_map = length - attach.unsettled.map_or(0, |map| map.0.encoded.len());
    let room = cx.terms.frame_size_max.saturating_sub(beside_map + ADDED);
    let attach = TerminusAttach {
        session: place.session,
        link: attach.name.into(),
        end,
        expiry,
        unsettled: unsettled(attach, cx.options),
        is_incomplete: attach.incomplete_unsettled,
        room: (room / ENTRY).max(1),
        ticket: place.asked().ticket(),
    };
    let attach = TerminusCommand::Attach(Box::new(attach));
    cx.ask(Command::Terminus(place.consumer(), attach));
}

/// Whether the client's map has tags for keys and nothing else [AMQP 2.7.3].
pub(crate) fn is_readable(attach: &Attach<'_>) -> bool {
    let mut entries = attach.unsettled.iter().flat_map(Map::iter);
    entries.all(|entry| matches!(entry, Ok((Value::Binary(_), _))))
}

fn unsettled(attach: &Attach<'_>, options: &Options) -> Vec<(Tag, Option<Fate>)> {
    let entries = attach.unsettled.iter().flat_map(Map::iter);
    entries
        .filter_map(|entry| {
            let Ok((Value::Binary(tag), state)) = entry else {
                return None;
            };
            let fate = match DeliveryState::read(state) {
                Some(DeliveryState::Outcome(outcome)) => Some(Ruling::of(&outcome, options).fate),
                _ => None,
            };
            Some((tag.into(), fate))
        })
        .collect()
}

/// The broker's map, written into `out`: all its deliveries have the same outcome, or none.
pub(crate) fn map<'a>(
    resumed: &Resumed,
    outcome: &Option<Outcome<'_>>,
    out: &'a mut BytesMut,
) -> Map<'a> {
    let mut entries = Encoder::new(out);
    for tag in &resumed.unsettled {
        entries.value(&Value::Binary(tag));
        outcome.write(&mut entries);
    }
    Map(Items {
        count: 2 * resumed.unsettled.len(),
        encoded: out,
    })
}
