# SPDX-License-Identifier: Apache-2.0
"""What the tests of several subjects share: the broker under test and the clients."""
