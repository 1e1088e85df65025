# SPDX-License-Identifier: Apache-2.0
"""Durability, paging, large bodies and faults of the disk."""
