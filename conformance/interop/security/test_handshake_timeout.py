# SPDX-License-Identifier: Apache-2.0
"""The handshake timeout ends with a successful login, and not before."""

from support.broker import acceptor_parameters
from support.raw_amqp import AMQP, OPEN, OUTCOME, SASL, RawAmqp, encoded, plain, text


def test_an_amqp_client_may_delay_its_open_frame_only_after_sasl(start_broker):
    broker = start_broker(configure=acceptor_parameters("amqp", **{"handshake-timeout": 2}))
    with RawAmqp(broker.port("amqp")) as logged_in:
        logged_in.send(SASL + plain("a", "a"))
        assert logged_in.expect(OUTCOME)[0] == 0
        # This connection is younger, so its end shows that the timeout of the first has passed too.
        with RawAmqp(broker.port("amqp")) as unauthenticated:
            unauthenticated.send(SASL)
            assert unauthenticated.said() is not None, "the mechanisms"
            assert unauthenticated.said() is None
        logged_in.send(AMQP + encoded(OPEN, text("pooled")))
        assert logged_in.expect(OPEN)
