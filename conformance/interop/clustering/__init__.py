# SPDX-License-Identifier: Apache-2.0
"""Clusters and bridges, with producers and consumers on different nodes."""
