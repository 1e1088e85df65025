# SPDX-License-Identifier: Apache-2.0

import pytest


@pytest.fixture(scope="module")
def broker(share_broker):
    """One broker for all tests of a file. It admits only clients that log in."""
    return share_broker(anonymous=False)
