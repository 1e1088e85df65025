// SPDX-License-Identifier: Apache-2.0
//! Log messages about paging and the limits of memory and disk usage.

subject! {
    "Paging and limits";

    ADDRESS_UNBLOCKED = AMQ221046, Info,
        meaning: "Producers to an address are no longer blocked.";
    PAGE_SET_ASIDE = AMQ222030, Warn, ends: Event,
        meaning: "A damaged page file is kept under another name.",
        action: "Check the disk. Delete the file when you no longer need it.";
    PAGE_DAMAGED = AMQ222033, Error, ends: Event,
        meaning: "Part of a page file cannot be read. The line gives the number of lost messages.",
        action: "Check the disk, and see [Recovery](../guides/recovery.md).";
    PAGING_STARTED = AMQ222038, Info,
        meaning: "An address is full, and new messages are paged to disk.";
    ADDRESS_DROPPING = AMQ222039, Warn, ends: With[AddressFull, DiskFull, Dropped],
        meaning: "An address or the disk is full, and the policy drops new messages. Logged once per address.",
        action: "Consume messages, raise the limit, or choose another policy.";
    ADDRESS_BLOCKED = AMQ222183, Warn, ends: With[AddressFull],
        meaning: "An address is full, and its producers are blocked.",
        action: "Consume messages, raise `max-size-bytes` or `global-max-size`, or use the policy `PAGE`.";
    DISK_FULL = AMQ222210, Warn, ends: With[DiskFull],
        meaning: "Disk usage is above `max-disk-usage`, or only the broker's reserve is left. Addresses follow their \
            `disk-full-policy`.",
        action: "Consume messages or free disk space.";
    DISK_USAGE_RESTORED = AMQ222211, Info,
        meaning: "Disk usage is below the limit again.";
    ADDRESS_BLOCKED_BY_DISK = AMQ222212, Warn, ends: With[DiskFull],
        meaning: "Producers to an address are blocked, because the disk is full.",
        action: "Consume messages or free disk space.";
    PAGING_STOPPED = AMQ224108, Info,
        meaning: "All paged messages of an address have been consumed.";
    PAGE_LIMIT_MESSAGES = AMQ224120, Warn, ends: With[AddressFull],
        meaning: "A queue has reached `page-limit-messages`, so `page-full-policy` applies to its address.",
        action: "Consume messages, or raise the limit.";
    PAGE_LIMIT_RELEASED = AMQ224122, Info,
        meaning: "An address is below its page limits again.";
    PAGE_LIMIT_BYTES = AMQ224123, Warn, ends: With[AddressFull],
        meaning: "An address has reached `page-limit-bytes`, so `page-full-policy` applies.",
        action: "Consume messages, or raise the limit.";
    DEPAGING_BLOCKED = AMQ224127, Warn, ends: Event,
        meaning: "A queue reads no more paged messages until its consumers acknowledge some.",
        action: "Acknowledge more often, or raise `max-read-page-messages` and `max-read-page-bytes`.";
    DISK_FREE_LOW = AMQ224128, Warn, ends: With[DiskFull],
        meaning: "Free disk space is below `min-disk-free`. Addresses follow their `disk-full-policy`.",
        action: "Consume messages or free disk space.";
    DISK_FREE_RESTORED = AMQ224129, Warn, ends: Event,
        meaning: "Free disk space is above `min-disk-free` again.",
        action: "Nothing.";
    GLOBAL_LIMIT_REACHED = HIND3101, Warn, ends: With[AddressFull],
        meaning: "The messages in memory have reached `global-max-size` or `global-max-messages`. Every address follows \
            its `address-full-policy`.",
        action: "Nothing, if paging is intended. Otherwise consume messages, or raise the limit.";
    PAGE_READ_FAILED = HIND3102, Warn, ends: Silence,
        meaning: "A page file cannot be read. Delivery from it waits, and the broker retries.",
        action: "If it persists, check the disk, the permissions of the paging directory and the limit on open files.";
    GLOBAL_MAX_SIZE = AMQ221057, Info,
        meaning: "The value of `global-max-size`, and where it comes from.";
    GLOBAL_MAX_SIZE_TOO_HIGH = AMQ222205, Warn, ends: Event,
        meaning: "`global-max-size` exceeds the memory of the machine or control group, so the process can be killed \
            before it pages.",
        action: "Lower `global-max-size`, or give the broker more memory.";
    MEMORY_UNKNOWN = HIND3103, Warn, ends: Event,
        meaning: "The available memory cannot be determined, so messages in memory have no global limit.",
        action: "Set `global-max-size`.";
    USER_SLOWED = HIND3105, Info,
        meaning: "A user has reached `max-messages-per-second` or `max-bytes-per-second`, and its producers are slowed.";
    DISK_SCAN_FAILED = HIND3104, Warn, ends: Silence,
        meaning: "Free disk space cannot be measured. The disk limits act on the last measurement.",
        action: "Check that the data directories exist and are mounted.";
}
