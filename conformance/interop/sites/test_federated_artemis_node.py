# SPDX-License-Identifier: Apache-2.0
"""The federating cluster of `test_federated_cluster.py`, with Artemis as its third node."""

import pytest

from sites.test_federated_cluster import check_kills_and_rolling_restarts

pytestmark = [pytest.mark.hind_only, pytest.mark.timeout(3600), pytest.mark.usefixtures("artemis")]


@pytest.mark.parametrize("protocol", ["amqp", "core"])
def test_each_subscription_gets_each_message_through_kills_and_rolling_restarts(hind, protocol, tmp_path, request, setting):
    check_kills_and_rolling_restarts(hind, "artemis", protocol, tmp_path, request, setting)
