# SPDX-License-Identifier: Apache-2.0
"""The JMS clients of the routers' tests."""

from collections.abc import Iterator

import pytest

from routers.routing import JmsClients


@pytest.fixture(scope="module")
def jms() -> Iterator[JmsClients]:
    clients = JmsClients()
    yield clients
    clients.close()
