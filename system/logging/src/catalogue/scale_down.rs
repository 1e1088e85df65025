// SPDX-License-Identifier: Apache-2.0
//! Log messages about scale-down.

subject! {
    "Scale-down";

    DONE = AMQ221078, Info,
        meaning: "The broker has handed its messages to another node.";
    FAILED = AMQ222181, Error, ends: Event,
        meaning: "No target was reached, or the target stopped taking messages. The remaining messages stay on this broker's \
            disk. It stops; a broker that has just started or activated serves them instead.",
        action: "Keep the data directory. Remove the cause, start the broker, and scale down again.";
    KEPT = HIND5501, Warn, ends: Event,
        meaning: "The scale-down is complete except for messages that keep arising, such as notifications, or, with an \
            Artemis target, those on the store-and-forward queue of a former member.",
        action: "Start the broker, move the messages to a queue, and scale down again.";
    REDIRECT_DELAYED = HIND5502, Warn, ends: Silence,
        meaning: "Another node has scaled down, and this broker cannot pass the messages that it holds for that node to the \
            target. They stay on their store-and-forward queue, and the broker keeps trying.",
        action: "Start the target, or remove the cause that the line names.";
    LEFT_OUT = HIND5503, Warn, ends: Event,
        meaning: "The target does not take the messages of one queue. The other queues move, and the scale-down then fails.",
        action: "Keep the data directory. Remove the cause that the line names, start the broker, and scale down again.";
    HISTORIES_KEPT = HIND5504, Warn, ends: Event,
        meaning: "The queues are scaled down, but a history has messages that a stream consumer has not read. A scale-down moves no history. This replaces AMQ221078.",
        action: "Keep the data directory. Start the broker, let the consumers catch up or call `purgeHistory`, and scale down again.";
}
