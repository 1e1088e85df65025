// SPDX-License-Identifier: Apache-2.0
//! Log messages about Core bridges and cluster bridges.

subject! {
    "Bridges";

    CONNECTED = AMQ221027, Info,
        meaning: "A Core bridge or cluster bridge is connected, and forwards messages.";
    STOPPED = AMQ221029, Info,
        meaning: "A bridge was stopped, removed, or replaced by a reload.";
    PAUSED = AMQ221030, Info,
        meaning: "A bridge was paused. It stays connected, and takes no messages.";
    FINISH_TIMED_OUT = AMQ221042, Info,
        meaning: "A stopping bridge did not get its last confirmations within `pending-ack-timeout`. The messages are back \
            on its queue; without duplicate detection, the target may get them twice.";
    CONNECTION_FAILED = AMQ222095, Warn, ends: With[BridgeDisconnected, BridgeRefused],
        meaning: "A bridge has lost its connection. Unconfirmed messages are back on its queue, and it reconnects.",
        action: "If it does not reconnect, check the other broker and the network.";
    GIVEN_UP = AMQ222101, Warn, ends: With[BridgeStopped],
        meaning: "A bridge has used up `initial-connect-attempts` or `reconnect-attempts`. Its messages stay on its queue.",
        action: "Call `start` on a Core bridge. A cluster bridge starts again when its node returns.";
    NOT_DEPLOYED = AMQ222118, Warn, ends: Silence,
        meaning: "A bridge that was created through management names a connector or discovery group that no longer exists.",
        action: "Add it again and reload the configuration, or call `destroyBridge`.";
    QUEUE_MISSING = AMQ222125, Warn, ends: Line[AMQ221027],
        meaning: "The queue of a bridge does not exist. The bridge connects once it does.",
        action: "Correct `queue-name`, or create the queue.";
    UNREACHABLE = AMQ224091, Warn, ends: With[BridgeDisconnected, BridgeRefused],
        meaning: "A bridge cannot connect, or the other broker does not accept it. It retries, and logs each reason once. The \
            level is INFO for a cluster bridge without waiting messages.",
        action: "Check the other broker, the connector, and the bridge's credentials and forwarding address.";
    CONNECTION_CLOSED = AMQ224134, Info,
        meaning: "The broker that a bridge forwards to has stopped in order. The bridge reconnects.";
    OTHER_NODE = HIND5401, Warn, ends: Event,
        meaning: "A Core bridge has moved to another node while messages were unconfirmed. Both nodes may have them.",
        action: "To rule that out, set `reconnect-attempts-same-node` to -1; see [Bridges](../guides/bridges.md#delivery).";
    FIRST_RELEASE = HIND5402, Warn, ends: Event,
        meaning: "A Core bridge's target runs Hind 0.1.0. A failure can repeat one message, and AMQP messages are converted to Core.",
        action: "Upgrade the target; see [Upgrading](../guides/upgrading.md#what-to-know-by-release).";
    NO_QUEUE = HIND5403, Warn, ends: Silence,
        meaning: "The forwarding address of a Core bridge has no queue at the target, and the bridge cannot see whether it has a divert.",
        action: "Create the queue, unless a divert takes the messages; see [Bridges](../guides/bridges.md#the-forwarding-address).";
}
