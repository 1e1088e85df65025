# SPDX-License-Identifier: Apache-2.0
"""Upgrades from an earlier release, and golden data."""
