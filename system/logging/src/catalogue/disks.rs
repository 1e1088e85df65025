// SPDX-License-Identifier: Apache-2.0
//! Log messages about free disk space and access to a shared store.

subject! {
    "Disks";

    RESERVE_NOT_ALLOCATED = HIND4101, Warn, ends: Silence,
        meaning: "The [disk space reserve](limits.md#reserves) cannot be allocated. The broker may stop if another \
            process fills the file system.",
        action: "Free space on that file system, or raise the broker's quota.";
    RESERVE_IN_USE = HIND4102, Warn, ends: With[DiskFull],
        meaning: "A file system is full, and the broker writes into its reserve. It stops when the reserve is used up.",
        action: "Consume messages or free disk space.";
    RESERVE_NOT_RELEASED = HIND4103, Warn, ends: Event,
        meaning: "A file system is full, and the reserve file cannot be shrunk. The write fails, and the broker stops.",
        action: "Free disk space, check the permissions of `space.reserve`, and start the broker again.";
    MERGED_COPY_DELETED = HIND4104, Warn, ends: Event,
        meaning: "A file system is full, so an `oldreplica.N` directory was emptied. The peer had all its \
            acknowledged messages.",
        action: "Give the broker more space if you want to keep such copies.";
    MERGED_COPY_NOT_DELETED = HIND4105, Warn, ends: Event,
        meaning: "A file system is full, and the merged `oldreplica.N` directories cannot be emptied.",
        action: "Delete those that `artemis activation list` shows as merged.";
    STORE_UNAVAILABLE = HIND4106, Warn, ends: Line[AMQ221007],
        meaning: "A lock file of the shared store cannot be opened, locked or written. The broker retries, and cannot \
            become active meanwhile.",
        action: "Check the file server, the mount and the permissions of the directory.";
    LOCK_CHECK_FAILED = HIND4107, Warn, ends: Event,
        meaning: "The active broker cannot check the lock of the shared store. Its journal waits while it retries, up to \
            `journal-lock-monitor-max-retries` times; then it stops.",
        action: "Check the file server and the mount.";
    #[doc(hidden)]
    LOCK_UNCONFIRMED = HIND4108, Warn, ends: With[NoLease],
        meaning: "No check of the shared store's lock has succeeded for 5 s. The active broker suspends client traffic until one \
            does, because its peer may take over.",
        action: "Check the file server and the mount.";
    #[doc(hidden)]
    BACKUP_FAILED = HIND4120, Warn, ends: Event,
        meaning: "The broker has given up a [backup](../guides/backup.md#when-a-backup-fails), and keeps no files for it any more. \
            Its archive is incomplete.",
        action: "Remove the cause that the line names, and run `hind backup` again.";
    #[doc(hidden)]
    INODES_SHORT = HIND4121, Warn, ends: With[DiskFull],
        meaning: "A file system under the data directories has almost no free inodes, so addresses follow their \
            `disk-full-policy`.",
        action: "Consume messages, or delete files on that file system.";
    #[doc(hidden)]
    VOLUME_RETURNED = HIND4122, Warn, ends: Event,
        meaning: "The volume of the paging or large-messages directory has returned after the broker had used its empty mount \
            point. The volume's files are outdated, and are moved to `hind-aside`.",
        action: "On a single broker, copy the newer files from below the mount onto the volume. A pair fetches them by itself.";
    #[doc(hidden)]
    VOLUME_REPLACED = HIND4123, Warn, ends: Event,
        meaning: "The paging or large-messages directory has lost its file `.hind-volume`, and no message is missing from it. \
            The broker takes it for a new directory.",
        action: "If its volume is not mounted, stop the broker and mount it.";
    #[doc(hidden)]
    STALLED = HIND4124, Warn, ends: With[DiskStalled],
        meaning: "An operation on a data directory has taken `disk-stall-timeout`, and has not finished. Clients that need it wait, \
            unless the broker [withdraws](pairs.md#a-disk-that-hangs).",
        action: "Check the disk, the volume or the file server under the directory that the line names.";
    #[doc(hidden)]
    ABANDONED = HIND4125, Error, ends: Event,
        meaning: "A stopping broker does not wait for a stalled disk. Acknowledged messages were stored before.",
        action: "Check the disk. The system may keep the process and its locks until the disk answers.";
    #[doc(hidden)]
    TRIAL = HIND4130, Warn, ends: Event,
        meaning: "The broker runs the data of `restore --trial`, so it is [isolated](../guides/backup.md#a-rehearsal) whatever its \
            configuration says.",
        action: "Delete the instance after the rehearsal. For real use, restore the archive into another instance without `--trial`.";
}
