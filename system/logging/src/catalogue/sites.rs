// SPDX-License-Identifier: Apache-2.0
//! Log messages about the connections to other sites, and their links.

subject! {
    "Connections to other sites";

    GIVEN_UP = AMQ111001, Warn, ends: With[SiteDisconnected, LinkDown],
        meaning: "An AMQP broker connection has used up `reconnect-attempts`. Messages for the other site stay here.",
        action: "Remove the cause, and call `startBrokerConnection`.";
    RETRYING = AMQ111002, Info,
        meaning: "An AMQP broker connection cannot connect or log in. It retries, and logs each reason once.";
    CONNECTED = AMQ111003, Info,
        meaning: "An AMQP broker connection is connected.";
    DOWNSTREAM_UNAUTHORIZED = AMQ224159, Warn, ends: Silence,
        meaning: "Another broker has asked this one to be its downstream, but that broker's user has no role in \
            `downstream-authorization`. The connection is closed.",
        action: "If the request is wanted, add a role of that user to `downstream-authorization`.";
    DOWNSTREAM_DEPLOYED = AMQ224160, Info,
        meaning: "Another broker has made this one the downstream of a Core federation. This one connects back to it.";
    DOWNSTREAM_UNDEPLOYED = AMQ224161, Info,
        meaning: "The connection that has asked for a downstream is closed, and the downstream ends with it.";
    LOST = HIND5701, Warn, ends: With[SiteDisconnected, LinkDown],
        meaning: "A connection to another site has broken. Unconfirmed messages are sent again after it reconnects.",
        action: "If it does not reconnect, check the other broker and the network.";
    LINK_FAILED = HIND5702, Warn, ends: With[LinkFailed],
        meaning: "A link to or from another site was refused or closed. It is attached again, as `maxLinkRecoveryAttempts` allows.",
        action: "Create the address or queue at the other site, or grant the connection's user the permissions there.";
    MESSAGE_REFUSED = HIND5703, Warn, ends: With[LinkRefused],
        meaning: "The target of a link has refused a message. It stays at its source, and is tried again.",
        action: "Make room at the target, or correct its address settings or permissions.";
    TOO_MANY_LINKS = HIND5704, Warn, ends: Silence,
        meaning: "The policies of a connection select more addresses, queues and selectors than it may have links.",
        action: "Narrow the policies, or spread them over several connections.";
    CORE_RETRYING = HIND5705, Warn, ends: With[SiteDisconnected, LinkDown],
        meaning: "A Core federation cannot connect or log in. It retries, and logs each reason once.",
        action: "Check the other broker, the connector and the federation's credentials.";
    CORE_GIVEN_UP = HIND5706, Warn, ends: With[SiteDisconnected, LinkDown],
        meaning: "A Core federation has used up its attempts to connect.",
        action: "Remove the cause, and call `startBrokerConnection`.";
    ORPHAN = HIND5707, Warn, ends: With[FederationOrphan],
        meaning: "A queue still collects messages for another site's federation. That site is connected, but no longer \
            consumes from the queue.",
        action: "If that site has no subscriber for them, delete the queue.";
    TOO_MANY_DOWNSTREAMS = HIND5730, Warn, ends: Event,
        meaning: "Another broker has asked for a downstream beyond the limit. The connection is closed.",
        action: "Configure that federation here as an `<upstream>`.";
}
