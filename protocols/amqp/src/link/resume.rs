// SPDX-License-Identifier: Apache-2.0
//! Link resumption: which termini are retained, and the unsettled maps of their attach frames [AMQP 2.6.13, 3.5.6].
//!
//! A terminus is retained only if the client asks for it with settings that Artemis ignores. JMS clients set `never` on
//! every durable subscription, and expect their unsettled messages to be redelivered at once.

use std::time::Duration;

use bytes::BytesMut;
use hind_model::command::{Command, Outcome as EngineOutcome};
use hind_model::terminus::{
    End, Expiry, ExpiryPolicy, Resumed, Tag, TerminusAttach, TerminusCommand,
};

use crate::codec::{
    Attach, DeliveryState, Encoder, Field, Items, Map, Outcome, Role, Symbol, TargetOrCoordinator,
    Value,
};
use crate::context::Context;
use crate::disposition::Settlement;
use crate::endpoint::Endpoint;
use crate::options::Options;

/// The longest time for which a retained terminus withholds messages from other consumers, in seconds.
const TIMEOUT_MAX: u32 = 3600;
/// The seconds for the policy `never` without a timeout: the time that it takes to detect a dead connection.
const TIMEOUT_FOR_NEVER: u32 = 60;
/// The most bytes that a tag and its state take in the broker's unsettled map.
const ENTRY: usize = 2 + 32 + 6;
/// The most bytes by which the broker's attach exceeds the client's, without the unsettled maps.
const ADDED: usize = 256;

const POLICIES: [(&str, ExpiryPolicy); 4] = [
    ("link-detach", ExpiryPolicy::LinkDetach),
    ("session-end", ExpiryPolicy::SessionEnd),
    ("connection-close", ExpiryPolicy::ConnectionClose),
    ("never", ExpiryPolicy::ConnectionClose),
];

/// How long the broker's terminus is retained after the link detaches; `None` if it is not.
pub(crate) fn expiry(attach: &Attach<'_>) -> Option<Expiry> {
    let settles_second = attach.rcv_settle_mode == Some(1);
    // A dynamic node is deleted with its connection, and a target that settles first has no state to retain.
    let (policy, timeout) = match (attach.role, &attach.source, &attach.target) {
        (Role::Receiver, Some(source), _) if !source.dynamic => {
            (&source.expiry_policy, source.timeout)
        }
        (Role::Sender, _, Some(TargetOrCoordinator::Target(target)))
            if settles_second && !target.dynamic =>
        {
            (&target.expiry_policy, target.timeout)
        }
        _ => return None,
    };
    let name = policy.as_ref().map_or("session-end", |policy| policy.0);
    let seconds = match timeout {
        Some(seconds @ 1..) => seconds.min(TIMEOUT_MAX),
        _ if settles_second && name == "never" => TIMEOUT_FOR_NEVER,
        _ => return None,
    };
    let (_, policy) = POLICIES.into_iter().find(|(known, _)| *known == name)?;
    let timeout = Duration::from_secs(seconds.into());
    Some(Expiry { policy, timeout })
}

/// The `expiry-policy` and `timeout` for the broker's attach.
pub(crate) fn granted(expiry: Expiry) -> (Option<Symbol<'static>>, Option<u32>) {
    let policy = POLICIES.into_iter().find(|(_, it)| *it == expiry.policy);
    let seconds = u32::try_from(expiry.timeout.as_secs()).ok();
    (policy.map(|(name, _)| Symbol(name)), seconds)
}

/// Asks the engine to resume or create a retained terminus. `length` is that of the client's attach, in bytes.
pub(crate) fn request(
    attach: &Attach<'_>,
    length: usize,
    end: End,
    expiry: Expiry,
    endpoint: Endpoint,
    cx: &mut Context<'_>,
) {
    let beside_map = length - attach.unsettled.map_or(0, |map| map.0.encoded.len());
    let map_bytes = cx
        .remote_open
        .frame_size_max
        .saturating_sub(beside_map + ADDED);
    let attach = TerminusAttach {
        session: endpoint.session,
        link: attach.name.into(),
        end,
        expiry,
        unsettled: unsettled(attach, cx.options),
        is_incomplete: attach.incomplete_unsettled,
        room: (map_bytes / ENTRY).max(1),
        ticket: endpoint.request().ticket(),
    };
    let attach = TerminusCommand::Attach(Box::new(attach));
    cx.submit(Command::Terminus(endpoint.consumer(), attach));
}

/// Whether all keys of the client's unsettled map are delivery tags [AMQP 2.7.3].
pub(crate) fn is_readable(attach: &Attach<'_>) -> bool {
    let mut entries = attach.unsettled.iter().flat_map(Map::iter);
    entries.all(|entry| matches!(entry, Ok((Value::Binary(_), _))))
}

fn unsettled(attach: &Attach<'_>, options: &Options) -> Vec<(Tag, Option<EngineOutcome>)> {
    let entries = attach.unsettled.iter().flat_map(Map::iter);
    entries
        .filter_map(|entry| {
            let Ok((Value::Binary(tag), state)) = entry else {
                return None;
            };
            let engine_outcome = match DeliveryState::read(state) {
                Some(DeliveryState::Outcome(outcome)) => {
                    Some(Settlement::of(&outcome, options).engine_outcome)
                }
                _ => None,
            };
            Some((tag.into(), engine_outcome))
        })
        .collect()
}

/// Encodes the broker's unsettled map into `out`. Every entry has the same `outcome`.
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
