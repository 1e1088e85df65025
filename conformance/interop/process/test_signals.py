# SPDX-License-Identifier: Apache-2.0
"""SIGHUP and SIGQUIT, with and without `nohup`."""

import signal

from support.broker import wait_until
from support.stomp_py import Client

STATE = "State on SIGQUIT: "


def test_sighup_stops_the_broker_in_order(start_broker):
    broker = start_broker(in_child=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
    broker.process.send_signal(signal.SIGHUP)
    assert broker.process.wait(30) == 0
    assert "AMQ221002" in broker.log_text()


def test_sigquit_logs_the_state_and_under_nohup_sighup_stays_ignored(start_broker):
    broker = start_broker(in_child=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
    with Client(broker.port("stomp")) as client:
        broker.process.send_signal(signal.SIGHUP)
        for count in (1, 2):
            broker.process.send_signal(signal.SIGQUIT)
            wait_until(lambda count=count: broker.log_text().count(STATE) == count, 30, "the state line")
        client.send("q", "still served")
    state = broker.log_text().split(STATE)[-1]
    assert " s, serving clients" in state and f"stomp at 127.0.0.1:{broker.port('stomp')}" in state
    assert broker.stop() == 0
