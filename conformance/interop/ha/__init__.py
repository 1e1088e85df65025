# SPDX-License-Identifier: Apache-2.0
"""Pairs of brokers: a network to cut, brokers to stop, clients that keep a ledger, and the tests that use them."""
