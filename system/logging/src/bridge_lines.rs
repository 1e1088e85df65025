// SPDX-License-Identifier: Apache-2.0
//! The log lines about Core bridges and cluster bridges.

use hind_engine::notice::bridge::BridgeEvent;
use hind_model::outgoing::Caveat;

use super::catalogue::bridges;
use super::line::Line;

/// The line for an event of the bridge `name`.
pub(super) fn line(name: &str, event: BridgeEvent) -> Line {
    match event {
        BridgeEvent::Connected { address } => {
            bridges::CONNECTED.line(format!("Bridge {name} is connected to {address}"))
        }
        BridgeEvent::Unreachable { address, reason, is_harmless } => {
            let text = format!("Bridge {name} is unable to connect to destination. Retrying. {address}: {reason}");
            match is_harmless {
                true => bridges::UNREACHABLE.info_line(text),
                false => bridges::UNREACHABLE.line(text),
            }
        }
        BridgeEvent::Lost { address, is_orderly: true, .. } => bridges::CONNECTION_CLOSED.line(format!(
            "Connection closed: {address}, the target of bridge {name}, is stopping"
        )),
        BridgeEvent::Lost { address, reason, .. } => bridges::CONNECTION_FAILED.line(format!(
            "Connection failed: bridge {name} has lost {address}: {reason}. Unconfirmed messages are sent again after it \
             reconnects."
        )),
        BridgeEvent::GivenUp { attempts } => bridges::GIVEN_UP.line(format!(
            "Bridge {name} achieved {attempts} failed attempts, it will stop retrying to reconnect. Its messages stay on \
             its queue."
        )),
        BridgeEvent::OtherNode { unconfirmed } => bridges::OTHER_NODE.line(format!(
            "Bridge {name} has moved to another node. The former one had not confirmed {unconfirmed} messages, which both \
             may now have; set reconnect-attempts-same-node to -1 to rule that out."
        )),
        BridgeEvent::Caveat(Caveat::FirstRelease) => bridges::FIRST_RELEASE.line(format!(
            "The target of bridge {name} runs Hind 0.1.0, which has no duplicate detection for bridges. Messages are sent \
             one at a time, so a failure can repeat one, and AMQP messages are converted to Core. Upgrade the target."
        )),
        BridgeEvent::Caveat(Caveat::NoQueue) => bridges::NO_QUEUE.line(format!(
            "The forwarding address of bridge {name} has no queue at the target, which discards the messages unless a \
             divert takes them. The bridge cannot check that without the manage permission there, and forwards."
        )),
        BridgeEvent::QueueMissing { queue } => bridges::QUEUE_MISSING.line(format!(
            "No queue found with name {queue}: bridge {name} waits until it exists."
        )),
        BridgeEvent::Invalid(why) => bridges::NOT_DEPLOYED.line(format!(
            "unable to start Bridge {name}: {why}. Restore that and reload, or call destroyBridge."
        )),
        BridgeEvent::FinishTimedOut { unconfirmed } => bridges::FINISH_TIMED_OUT.line(format!(
            "Stopping bridge {name} timed out waiting for the send acknowledgement of {unconfirmed} messages. They are \
             back on its queue."
        )),
        BridgeEvent::Stopped => bridges::STOPPED.line(format!("Stopped bridge {name}")),
        BridgeEvent::Paused => bridges::PAUSED.line(format!("Paused bridge {name}")),
    }
}
