// SPDX-License-Identifier: Apache-2.0
//! Log messages about colocated backups.

subject! {
    "Colocated backups";

    NO_HOST = HIND5030, Warn, ends: With[ReplicaMissing],
        meaning: "No member of the cluster accepts this node's backup. The line gives each member's reason. The broker serves \
            without a backup, and asks again.",
        action: "Start another Hind broker with `<colocated>`, raise its `max-backups`, or remove the cause in the line.";
    REQUESTS_ENDED = HIND5031, Error, ends: Restart,
        meaning: "No member has accepted this node's backup within `backup-request-retries`. The broker serves without one.",
        action: "Remove the cause in the line and restart the broker, or set `backup-request-retries` to -1.";
    BACKUP_FAILED = HIND5032, Error, ends: Silence,
        meaning: "A backup that this broker hosts has failed or cannot start, for example because its disk is full. \
            Its primary asks another broker.",
        action: "Remove the cause in the line.";
    ASSIGNMENT_UNREADABLE = HIND5033, Error, ends: Silence,
        meaning: "The file `colocated.state` of a hosted backup cannot be read, so that backup is not started. Its directories \
            are not used for another node.",
        action: "Restore the file, or delete the directories once the backup's primary is active.";
    CREDENTIALS_WRONG = HIND5034, Warn, ends: Event,
        meaning: "Another broker asked this one to host its backup, with other cluster credentials.",
        action: "Set the same `cluster-user` and `cluster-password` on all brokers.";
}
