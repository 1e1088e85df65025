// SPDX-License-Identifier: Apache-2.0
//! Log messages about the network check, and failover by it.

subject! {
    "Network check";

    FAILOVER_OFF = HIND5301, Warn, ends: Event,
        meaning: "[Failover by network check](pairs.md#failover-by-network-check) is off, because the peer has no check, \
            sets `isolation-policy` or is an older version. The policy `safe` applies.",
        action: "Give both brokers the same version and a network check.";
    FAILED_ON_ACTIVE = HIND5302, Warn, ends: Line[AMQ201000, AMQ221007],
        meaning: "The active broker lost its peer, and its network check failed. It stops serving, and rejoins when the \
            network is back.",
        action: "Check this host's network.";
    FAILED_ON_PASSIVE = HIND5303, Warn, ends: Line[AMQ201000, AMQ221007],
        meaning: "The passive broker lost its peer, and its network check failed. It does not take over.",
        action: "Check this host's network. If the peer is gone for good, run `artemis activation force`.";
    HEALTHY = AMQ201000, Info,
        meaning: "The network check passes again, and the broker starts.";
    UNHEALTHY = AMQ201001, Warn, ends: Line[AMQ201000, AMQ221007],
        meaning: "No address or URL of the [network check](../guides/ha-arbiters.md#network-pinger) answers. The broker stops \
            serving until one does.",
        action: "Check this host's network, and the checked hosts.";
    LOOPBACK_IGNORED = AMQ202001, Warn, ends: Event,
        meaning: "`network-check-list` names a loopback address, which is ignored.",
        action: "List an address of another host, such as the gateway.";
    ADDRESS_UNREACHABLE = AMQ202002, Warn, ends: Line[AMQ201000, AMQ221007],
        meaning: "An address of `network-check-list` does not answer, and neither does any other address or URL.",
        action: "As for `AMQ201001`.";
    URL_UNREACHABLE = AMQ202003, Warn, ends: Line[AMQ201000, AMQ221007],
        meaning: "A URL of `network-check-URL-list` does not answer, and neither does any other address or URL.",
        action: "As for `AMQ201001`.";
    INVALID_URL = AMQ202006, Warn, ends: Event,
        meaning: "A URL of the network check is malformed, and counts as unreachable.",
        action: "Correct `network-check-URL-list`.";
    NAME_NOT_RESOLVED = AMQ202007, Warn, ends: Event,
        meaning: "A host name of the network check does not resolve, and counts as unreachable.",
        action: "Check the name and the name servers.";
    INTERFACE_UNUSABLE = AMQ202010, Warn, ends: Event,
        meaning: "The network check cannot bind to its interface, and uses any.",
        action: "Correct `network-check-NIC`.";
    CHECK_ABORTED = HIND5304, Warn, ends: Event,
        meaning: "A bug ended the check of one address or URL, which counts as unreachable.",
        action: "Report the error.";
    PING_COMMAND_FAILED = HIND5305, Warn, ends: Event,
        meaning: "The configured ping command cannot be run. The built-in ICMP and TCP checks are used instead.",
        action: "Correct or remove `network-check-ping-command` and `network-check-ping6-command`.";
    ICMP_UNAVAILABLE = HIND5306, Warn, ends: Event,
        meaning: "The broker may not send ICMP and cannot run `ping`. Only hosts that accept or refuse TCP port 7 count \
            as reachable.",
        action: "Install `ping`, or add the broker's group to `net.ipv4.ping_group_range`.";
}
