// SPDX-License-Identifier: Apache-2.0
//! The log lines of a replicated broker about disks that hang.

use hind_ha::pair::StallEvent;

use super::catalogue::pair;
use super::line::Line;

pub(crate) fn line(event: &StallEvent) -> Line {
    match event {
        StallEvent::PeerStalled { peer, timeout } => pair::PEER_DISK_STALLED.line(format!(
            "The broker at {peer} has waited {timeout:?} for its disk. It withdraws if the others can serve without it; until \
             then, clients may wait. Check that broker's disk."
        )),
        StallEvent::PeerRecovered { peer } => {
            Line::server_info(format!("The disk of the broker at {peer} answers again"))
        }
        StallEvent::Withdraws {
            was_active,
            probation,
        } => {
            let consequence = match was_active {
                true => "disconnects its clients, and the backup takes over",
                false => "leaves the pair, and the active broker continues without it",
            };
            pair::WITHDRAWN.line(format!(
                "The disk has stalled, so this broker {consequence}. It returns by itself when its disk has worked for \
                 {probation:?}. Check the disk."
            ))
        }
    }
}
