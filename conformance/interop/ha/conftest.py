# SPDX-License-Identifier: Apache-2.0

import pytest

from ha.network import Network


@pytest.fixture
def network():
    """Its end also ends every process on its hosts."""
    with Network() as made:
        yield made
