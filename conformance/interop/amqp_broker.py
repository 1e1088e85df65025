# SPDX-License-Identifier: Apache-2.0
"""The broker that an AMQP suite is run against: Hind, Artemis, or whatever listens already."""

import socket

from support.broker import Broker, BrokerFailure, arguments


class Standing:
    """A broker that was there before the suite and stays; all its protocols share one port."""

    def __init__(self, address):
        self.host, _, number = address.rpartition(":")
        self.number = int(number)

    def __enter__(self):
        self.assert_alive()
        return self

    def __exit__(self, *_):
        pass

    def port(self, _name):
        return self.number

    def runs(self):
        try:
            socket.create_connection((self.host, self.number), timeout=5).close()
        except OSError:
            return False
        return True

    def assert_alive(self):
        if not self.runs():
            raise BrokerFailure(f"nobody listens on {self.host}:{self.number}")

    def start(self):
        self.assert_alive()

    def print_log(self):
        """Its log is its owner's."""


def amqp_arguments(description):
    """The arguments every AMQP suite has."""
    parser = arguments(description)
    parser.add_argument("--artemis", help="tries the suite itself against this `artemis`, without what Hind does better")
    parser.add_argument("--address", help="HOST:PORT of a broker that is there already and lets only user `a` with password `a` in")
    parser.add_argument("--like-artemis", action="store_true", help="the broker at --address is one of Artemis")
    parser.add_argument("--only", default="", help="what has this in its name or title")
    return parser


def amqp_broker(options, configure=None):
    """The broker that the arguments ask for; `configure` is for one of our own."""
    if options.address:
        return Standing(options.address)
    return Broker(options.artemis or options.hind, anonymous=False, configure=configure)


def is_artemis(options):
    return bool(options.artemis) or options.like_artemis
