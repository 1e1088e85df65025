// SPDX-License-Identifier: Apache-2.0
//! Log messages about lock managers, voters and the witness.

subject! {
    "Arbiters";

    LOCK_REQUEST_FAILED = HIND5201, Warn, ends: Event,
        meaning: "A request to ZooKeeper, etcd, Kubernetes or the lock folder failed. The lock cannot be taken or renewed \
            until a retry succeeds. Each cause is logged once a minute.",
        action: "Correct the cause that the line names, and see [Arbiters](../guides/ha-arbiters.md).";
    VOTE_NOT_STORED = HIND5202, Error, ends: Recovery,
        meaning: "A witness or a voting broker [cannot store votes](../guides/ha-arbiters.md#when-a-witness-cannot-store): a \
            write has failed, or has taken 5 s. It only renews leases until the disk works again. A broker still serves its \
            own clients.",
        action: "Check the disk and its free space.";
    VOTE_CREDENTIALS_WRONG = HIND5203, Warn, ends: Silence,
        meaning: "A request for a vote was refused, because its cluster credentials are wrong.",
        action: "Give the voter or witness the `cluster-user` and `cluster-password` of the pair.";
    WITNESS_HANDSHAKE_FAILED = HIND5204, Warn, ends: Event,
        meaning: "The TLS handshake with a client of the witness failed, and its connection was closed.",
        action: "Compare the TLS parameters of the witness with those of the brokers' connector.";
    WITNESS_ACCEPT_FAILED = HIND5205, Warn, ends: Silence,
        meaning: "The witness cannot accept connections. It retries.",
        action: "Raise the limit on open files, or restrict who can reach the witness.";
    POD_LABEL_FAILED = HIND5206, Warn, ends: Silence,
        meaning: "The label `hind/role` of a pod cannot be set, so the Service may lead clients to the wrong broker. The \
            broker retries, and logs this once a minute.",
        action: "Correct the cause that the line names, and see [Kubernetes](../getting-started/kubernetes.md).";
    VOTING_ENDED = HIND5207, Warn, ends: Event,
        meaning: "The pair no longer votes, because too few voters remain or its policy has changed. Under `safe`, it \
            does not fail over when a host dies.",
        action: "Start the missing brokers, or add a witness.";
    #[doc(hidden)]
    VOTER_CANNOT_STORE = HIND5208, Warn, ends: With[ArbiterCannotStore],
        meaning: "A witness or voter of this pair reports that it cannot store votes. Without a majority that can, the pair \
            stops serving when one of its brokers stops.",
        action: "Check the disk of the host in the line. Stop neither broker until it works.";
}
