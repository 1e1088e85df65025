# SPDX-License-Identifier: Apache-2.0
"""The fault sweep: fails each file operation of real brokers in turn, heals the disk, and checks the ledger. See README.md."""
