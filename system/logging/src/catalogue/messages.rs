// SPDX-License-Identifier: Apache-2.0
//! Log messages about addresses, queues, messages and transactions.

subject! {
    "Queues, messages and transactions";

    QUEUE_DEPLOYED = AMQ221003, Info,
        meaning: "A queue of the configuration is deployed.";
    SLOW_CONSUMER = AMQ221048, Info,
        meaning: "A consumer is below `slow-consumer-threshold`, so `slow-consumer-policy` applies.";
    ADDRESS_DEPLOYED = AMQ221080, Info,
        meaning: "An address of the configuration is deployed.";
    TRANSACTION_TIMED_OUT = AMQ222103, Warn, ends: Event,
        meaning: "A transaction was open for longer than its timeout, and was rolled back.",
        action: "Find out why the client did not complete it, or raise `transaction-timeout`.";
    EXPIRY_ADDRESS_UNBOUND = AMQ222146, Warn, ends: Event,
        meaning: "An expired message was dropped, because no queue on the expiry address takes it. Logged once per \
            address.",
        action: "To keep expired messages, create a queue on the expiry address, or set `auto-create-expiry-resources`.";
    NO_EXPIRY_ADDRESS = AMQ222147, Warn, ends: Event,
        meaning: "An expired message was dropped, because its address has no expiry address. Logged once per address.",
        action: "To keep expired messages, set `expiry-address`.";
    DEAD_LETTER_ADDRESS_UNBOUND = AMQ222148, Warn, ends: Event,
        meaning: "A message reached `max-delivery-attempts` and was dropped, because no queue on the dead letter address \
            takes it. Logged once per address.",
        action: "Create a queue on the dead letter address, or set `auto-create-dead-letter-resources`.";
    DEAD_LETTERED = AMQ222149, Warn, ends: Event,
        meaning: "A message reached `max-delivery-attempts` and was moved to the dead letter address.",
        action: "Find out why consumers fail on it, then retry or remove it.";
    NO_DEAD_LETTER_ADDRESS = AMQ222150, Warn, ends: Event,
        meaning: "A message reached `max-delivery-attempts` and was dropped, because its address has no dead letter \
            address. Logged once per address.",
        action: "To keep such messages, set `dead-letter-address`.";
    INVALID_FILTER = AMQ224006, Error, ends: Silence,
        meaning: "The filter of a queue cannot be parsed, so the queue receives no messages.",
        action: "Correct the filter.";
    ADDRESS_UNDEPLOYED = AMQ224076, Info,
        meaning: "An address was removed from the configuration, and is deleted.";
    QUEUE_UNDEPLOYED = AMQ224077, Info,
        meaning: "A queue was removed from the configuration, and is deleted.";
    QUEUE_AUTO_DELETED = AMQ224112, Info,
        meaning: "An unused queue is deleted because of `auto-delete-queues`. The line counts the messages that go with it.";
    ADDRESS_AUTO_DELETED = AMQ224113, Info,
        meaning: "An unused address is deleted because of `auto-delete-addresses`.";
    UNROUTED = HIND3001, Warn, ends: Event,
        meaning: "A message matched no queue of its address. The broker confirmed it to the producer and dropped it. Logged \
            once per address.",
        action: "Nothing, if this is a topic without subscribers. Otherwise create a queue, check filters and routing \
            types, or set `send-to-dla-on-no-route`.";
    NOT_MOVED = HIND3002, Warn, ends: Event,
        meaning: "A management operation left selected messages on their queue, because no other queue took them.",
        action: "Correct the cause that the line names and repeat the operation, or move the messages elsewhere.";
    NOT_INFLATED = HIND3003, Warn, ends: Event,
        meaning: "A compressed Core message cannot be inflated for a consumer of another protocol, which receives the \
            compressed bytes.",
        action: "Send such messages without `compressLargeMessage`, or consume them over Core.";
    LARGE_BODY_LOST = HIND3004, Error, ends: Event,
        meaning: "The body file of a large message is missing or damaged. The message was removed from its queue.",
        action: "Check the disk, and have the message sent again.";
    LARGE_BODY_SET_ASIDE = HIND3005, Warn, ends: Event,
        meaning: "The damaged body file of a large message is kept under another name.",
        action: "Delete the file when you no longer need it.";
    UNREADABLE_SKIPPED = HIND3006, Warn, ends: Event,
        meaning: "A browser or a management operation skipped paged messages, because their file is damaged or cannot be read. \
            The messages stay on their queue. Logged once a minute per queue.",
        action: "Check the disk and the paging directory, then repeat the operation.";
    DUPLICATE_QUEUE_RENAMED = HIND3007, Warn, ends: Event,
        meaning: "The journal had two queues of one name, which versions up to 0.4.0 could create. The older queue keeps the \
            name. The newer one is now `NAME.duplicate-ID`, with its messages and on its address.",
        action: "If the renamed queue is not needed, consume or move its messages and delete it.";
    SCHEDULE_IGNORED = HIND3010, Warn, ends: Event,
        meaning: "A message has `AMQ_SCHEDULED_REPEAT` or `AMQ_SCHEDULED_CRON` of ActiveMQ Classic. As in Artemis, they and \
            `AMQ_SCHEDULED_PERIOD` have no effect. Logged once per address and property, and at most 100 times.",
        action: "Send one message for each delivery, with `AMQ_SCHEDULED_DELAY`.";
    ACKNOWLEDGEMENT_OVERDUE = HIND3011, Warn, ends: Event,
        meaning: "A consumer has held a message beyond [`acknowledgement-timeout`](../messaging/retries.md#a-worker-that-hangs). Its \
            connection was closed, and its messages have returned to the queue.",
        action: "Find out why the application does not acknowledge. If its work takes that long, raise the timeout.";
    REMOTE_QUEUE_IGNORED = HIND3020, Warn, ends: Silence,
        meaning: "Another node of the cluster has announced a queue that this broker cannot route to: its filter does not \
            parse, or the queues of other nodes have reached their memory limit. Messages sent here do not reach it.",
        action: "Correct the filter, or narrow the `address` of the cluster connection.";
}
