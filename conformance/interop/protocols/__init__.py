# SPDX-License-Identifier: Apache-2.0
"""One folder for each protocol, and the tests that cross protocols."""
