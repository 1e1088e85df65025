// SPDX-License-Identifier: Apache-2.0
//! Log messages about the network check, and failover by it.

subject! {
    "Network check";

    FAILOVER_OFF = HIND5301, Warn,
        meaning: "[Failover by network check](ha.md#failover-by-network-check) is off, because the peer has no check, \
            sets `isolation-policy` or is an older version. The policy `safe` applies.",
        action: "Give both brokers the same version and a network check.";
    FAILED_ON_ACTIVE = HIND5302, Warn,
        meaning: "The active broker lost its peer, and its network check failed. It stops serving, and rejoins when the \
            network is back.",
        action: "Check this host's network.";
    FAILED_ON_PASSIVE = HIND5303, Warn,
        meaning: "The passive broker lost its peer, and its network check failed. It does not take over.",
        action: "Check this host's network. If the peer is gone for good, run `artemis activation force`.";
}
