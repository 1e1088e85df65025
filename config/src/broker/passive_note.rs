// SPDX-License-Identifier: Apache-2.0
//! The note for a pair whose Core acceptors do not say whether they listen while the broker is passive.

use hind_model::ha::policy::HaPolicy;

use crate::broker::acceptors::{Acceptor, Protocol};
use crate::error::{Findings, Level};

const PARAMETER: &str = "whilePassive";

/// One note for all such acceptors. It is no warning, so that a file that passed `check config --strict` still does.
pub(crate) fn note(policy: &HaPolicy, acceptors: &[Acceptor], findings: &mut Findings) {
    if !matches!(policy, HaPolicy::Replication(_) | HaPolicy::SharedStore(_)) {
        return;
    }
    let undecided: Vec<&Acceptor> = acceptors.iter().filter(|it| is_undecided(it)).collect();
    let Some(first) = undecided.first() else {
        return;
    };
    let names: Vec<&str> = undecided.iter().map(|it| it.name.as_str()).collect();
    let text = format!(
        "without {PARAMETER}, a Core acceptor ({}) listens while this broker is passive, unlike in Artemis. Core clients \
         before 2.57 that try it first are relayed, and lose their connection when the passive broker stops; a load \
         balancer's TCP check passes on both brokers. Add {PARAMETER}=closed to the acceptor's URL, or \
         {PARAMETER}=redirect to keep this behaviour",
        names.join(", ")
    );
    findings.note(Level::Info, &first.position, PARAMETER, text);
}

fn is_undecided(acceptor: &Acceptor) -> bool {
    let is_core = |it: &Protocol| matches!(it, Protocol::Core | Protocol::Hornetq);
    acceptor.protocols.iter().any(is_core) && acceptor.closes_while_passive().is_none()
}
