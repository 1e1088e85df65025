# SPDX-License-Identifier: Apache-2.0
"""SIGTERM and SIGSTOP; SIGHUP and SIGQUIT, with and without `nohup`."""

import signal
import time
from contextlib import ExitStack

from support.broker import wait_until
from support.raw_mqtt import RawMqtt
from support.raw_stomp import RawStomp, encode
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


def test_an_orderly_stop_keeps_the_acknowledgements_that_have_reached_the_socket(start_broker):
    broker = start_broker()
    for number in range(10):
        with RawStomp(broker.port("stomp")) as client:
            client.connect()
            for body in (f"first {number}", f"second {number}"):
                client.confirm("SEND", "destination:q", "destination-type:ANYCAST", "persistent:true", body=body.encode())
            client.confirm("SUBSCRIBE", "id:s", "destination:q", "subscription-type:ANYCAST", "ack:client-individual")
            received = [client.expect("MESSAGE") for _ in range(2)]
            assert [it.body for it in received] == [f"first {number}".encode(), f"second {number}".encode()]
            broker.process.send_signal(signal.SIGSTOP)
            for frame in received:
                client.send(encode("ACK", f"id:{frame.headers['ack']}"))
            broker.process.terminate()
            broker.process.send_signal(signal.SIGCONT)
            assert broker.process.wait(30) == 0
        broker.start()


def test_a_pause_of_the_broker_drops_no_client_and_a_silent_one_is_dropped_afterwards(start_broker):
    broker, ping, pong = start_broker(), b"\xc0\0", 13
    with ExitStack() as stack:
        silent, delayed, *pinging = clients = [stack.enter_context(RawMqtt(broker.port("mqtt"), 4)) for _ in range(20)]
        for number, client in enumerate(clients):
            client.connect(f"paused{number}", keepalive=3)
        broker.process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(7)  # the length of the pause is under test
            for client in pinging:
                client.send(ping)
        finally:
            broker.process.send_signal(signal.SIGCONT)
        for client in pinging:
            client.expect(pong)
        delayed.send(ping)
        delayed.expect(pong)
        assert silent.closed(30)
