// SPDX-License-Identifier: Apache-2.0
//! The accepting side of a [proof of the cluster password](crate::connector::proof), with its throttle and log line.

use std::time::Duration;

use hind_logging::catalogue::peers;
use tokio::time::timeout;

use crate::connector::proof::{Claim, Secret};
use crate::login_throttle::SharedThrottle;
use crate::socket::Socket;

/// How long the other broker may take for its proof.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Continues a connection whose opening has been read. `is_own` tells whether this broker announces an address. `None`: the
/// connection is to be closed.
pub async fn verify(
    socket: &mut Socket,
    secret: &Secret,
    throttle: &SharedThrottle,
    is_own: impl Fn(&str) -> bool,
) -> Option<()> {
    let (peer, remote) = (socket.peer_ip(), socket.remote());
    let admits = |claim: Claim<'_>| {
        let is_admitted =
            throttle.admits_broker(peer, (&secret.member.user, claim.tag), claim.is_right);
        let foreign = claim.discovered.filter(|it| is_admitted && !is_own(it));
        if let Some(address) = foreign.filter(|_| throttle.may_log("proof")) {
            peers::PROOF_FOR_OTHER_ADDRESS.log(format!(
                "Refused a proof of the cluster password from {remote}: a broker has made it for the discovered address \
                 {address:?}, which this broker does not announce. The host at that address may be intercepting the \
                 cluster's connections; find out who broadcasts it."
            ));
        }
        is_admitted && foreign.is_none()
    };
    timeout(TIMEOUT, secret.verify(socket, admits))
        .await
        .ok()??;
    socket.set_proved();
    Some(())
}
