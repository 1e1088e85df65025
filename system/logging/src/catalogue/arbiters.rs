// SPDX-License-Identifier: Apache-2.0
//! Log messages about lock managers, voters and the witness.

subject! {
    "Arbiters";

    LOCK_REQUEST_FAILED = HIND5201, Warn,
        meaning: "A request to ZooKeeper, etcd, Kubernetes or the lock folder failed. The lock cannot be taken or renewed \
            until a retry succeeds. Each cause is logged once a minute.",
        action: "Correct the cause that the line names, and see [Arbiters](../guides/ha-arbiters.md).";
    VOTE_NOT_STORED = HIND5202, Error,
        meaning: "The broker cannot store its vote on another pair, and no longer votes. It still serves its own clients.",
        action: "Check the disk, then restart the broker.";
    VOTE_CREDENTIALS_WRONG = HIND5203, Warn,
        meaning: "A request for a vote was refused, because its cluster credentials are wrong.",
        action: "Give the voter or witness the `cluster-user` and `cluster-password` of the pair.";
    WITNESS_HANDSHAKE_FAILED = HIND5204, Warn,
        meaning: "The TLS handshake with a client of the witness failed, and its connection was closed.",
        action: "Compare the TLS parameters of the witness with those of the brokers' connector.";
    WITNESS_ACCEPT_FAILED = HIND5205, Warn,
        meaning: "The witness cannot accept connections. It retries.",
        action: "Raise the limit on open files, or restrict who can reach the witness.";
    POD_LABEL_FAILED = HIND5206, Warn,
        meaning: "The label `hind/role` of a pod cannot be set, so the Service may lead clients to the wrong broker. The \
            broker retries, and logs this once a minute.",
        action: "Correct the cause that the line names, and see [Kubernetes](../getting-started/kubernetes.md).";
    VOTING_ENDED = HIND5207, Warn,
        meaning: "The pair no longer votes, because too few voters remain or its policy has changed. Under `safe`, it \
            does not fail over when a host dies.",
        action: "Start the missing brokers, or add a witness.";
}
