# SPDX-License-Identifier: Apache-2.0
"""Clusters in network namespaces, with producers and consumers on different nodes. `cluster_faults.py` runs the scenarios."""
