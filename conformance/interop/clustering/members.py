# SPDX-License-Identifier: Apache-2.0
"""Members of a cluster on loopback."""

# The flags of `create` that all members share.
MEMBER = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret"]
