# SPDX-License-Identifier: Apache-2.0
"""Lock managers and the other arbiters of a pair."""
