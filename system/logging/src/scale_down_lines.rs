// SPDX-License-Identifier: Apache-2.0
//! The log lines about scale-down.

use hind_engine::notice::scale_down::ScaleDownEvent;

use super::catalogue::scale_down;
use super::line::Line;

/// The lines for an event.
pub(super) fn lines(event: ScaleDownEvent) -> Vec<Line> {
    let line = match event {
        ScaleDownEvent::Began => Line::server_info("Scaling down: looking for a target".to_owned()),
        ScaleDownEvent::Connected { target, address } => {
            Line::server_info(format!("Scaling down to node {target} at {address}"))
        }
        ScaleDownEvent::Progress { moved } => {
            Line::server_info(format!("Scaling down: {moved} messages have moved so far"))
        }
        ScaleDownEvent::Done { target, moved, branches, kept } => {
            let done = scale_down::DONE.line(format!(
                "Scaled down {moved} messages total. Node {target} has them, and {branches} prepared XA branches."
            ));
            let kept = (kept > 0).then(|| {
                scale_down::KEPT.line(format!(
                    "{kept} messages were not scaled down, and stay in this broker's data directory. Do not delete it."
                ))
            });
            return [done].into_iter().chain(kept).collect();
        }
        ScaleDownEvent::HistoriesKept { moved, histories, first } => scale_down::HISTORIES_KEPT.line(format!(
            "The queues are scaled down, with {moved} messages. Histories with unread messages stay in this broker's data directory: \
             {histories}, such as that of {first}. Do not delete it."
        )),
        ScaleDownEvent::LeftOut { queue, messages, reason } => scale_down::LEFT_OUT.line(format!(
            "Cannot scale down queue {queue}: {reason}. Its {messages} messages stay on this broker."
        )),
        ScaleDownEvent::Forgotten { node, moved, dead_letters } => Line::server_info(format!(
            "Node {node} is forgotten. The {moved} messages that were waiting for it were routed anew; {dead_letters} \
             copies for subscriptions that no other node has were dead-lettered."
        )),
        ScaleDownEvent::Failed { reason, moved } => scale_down::FAILED.line(format!(
            "Unable to scaleDown messages: {reason}. {moved} messages have moved; the others stay in this broker's data \
             directory. Do not delete it."
        )),
        ScaleDownEvent::Redirected { node, target, moved } => Line::server_info(format!(
            "Node {node} has scaled down to node {target}, which has taken the {moved} messages that were waiting here"
        )),
        ScaleDownEvent::RedirectDelayed { node, target, reason } => scale_down::REDIRECT_DELAYED.line(format!(
            "Node {node} has scaled down to node {target}, which has not yet taken the messages that are waiting here: \
             {reason}. Retrying."
        )),
    };
    vec![line]
}
