# SPDX-License-Identifier: Apache-2.0
"""The scripts of the sweep, its trials, and what a trial leaves to judge."""

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple, Self

from protocols.jms.sweep import packets
from protocols.jms.sweep.proxy import Cut

INPUTS = 7
FRAMINGS = {"core": packets.core, "qpid": packets.amqp, "openwire": packets.openwire}

# The manual's URLs, with short pauses. The clients must not learn the brokers' own ports, or they would pass the proxy by.
URLS = {
    "core": "tcp://127.0.0.1:{}?ha=true&reconnectAttempts=-1&retryInterval=50&callTimeout=8000&useTopologyForLoadBalancing=false",
    "qpid": "failover:(amqp://127.0.0.1:{})?failover.amqpOpenServerListAction=IGNORE&failover.maxReconnectDelay=200&jms.closeTimeout=3000",
    "openwire": "failover:(tcp://127.0.0.1:{})?maxReconnectDelay=200&jms.redeliveryPolicy.maximumRedeliveries=-1"
                "&jms.redeliveryPolicy.initialRedeliveryDelay=20&jms.redeliveryPolicy.redeliveryDelay=20",
}
UNAUDITED = "&jms.checkForDuplicates=false"
# The variants of each client, and their further options.
VARIANTS = {
    "core": {
        "blocking": "&blockOnAcknowledge=true",
        # Without this window, the client calls a CompletionListener before the broker has confirmed anything.
        "async": "&confirmationWindowSize=1048576",
        "pulling": "&consumerWindowSize=0",
    },
    "qpid": {
        "blocking": "&jms.forceSyncSend=true",
        "async": "",
        "pulling": "&jms.prefetchPolicy.all=0",
        "renewing": "",
    },
    "openwire": {
        "blocking": UNAUDITED + "&jms.alwaysSyncSend=true&jms.sendAcksAsync=false",
        "async": UNAUDITED,
        "pulling": UNAUDITED + "&jms.prefetchPolicy.all=0",
        # This client acknowledges each message of a transaction when it delivers it.
        "reordering": UNAUDITED + "&jms.nonBlockingRedelivery=true",
        "audited": "",
    },
}


class Script(NamedTuple):
    client: str
    mode: str
    role: str
    variant: str

    def __str__(self) -> str:
        return ":".join(self)

    @property
    def is_transacted(self) -> bool:
        return self.mode in {"local", "xa"}

    @property
    def confirms_removal(self) -> bool:
        """Whether the application learns that the broker has removed an input. Most acknowledgements get no response."""
        return self.is_transacted or (self.client, self.variant) == ("core", "blocking")

    def url(self, port: int) -> str:
        return URLS[self.client].format(port) + VARIANTS[self.client][self.variant]


def scripts(client: str) -> list[Script]:
    """Every mode has blocking and asynchronous sends. Transactions have all variants, and also only send or only consume."""
    transacted = ["local"] if client == "qpid" else ["local", "xa"]
    default = {"core": "blocking", "qpid": "async", "openwire": "audited"}[client]
    return [
        *(Script(client, mode, "relay", variant) for mode in ["auto", "client"] for variant in ["blocking", "async"]),
        *(Script(client, mode, "relay", variant) for mode in transacted for variant in VARIANTS[client]),
        *(Script(client, mode, role, default) for mode in transacted for role in ["producer", "consumer"]),
    ]


class Trial(NamedTuple):
    script: Script
    ending: str = "close"
    cuts: tuple[Cut, ...] = ()

    def __str__(self) -> str:
        return ":".join([str(self.script), self.ending, *(f"{cut.direction}:{cut.ordinal}" for cut in self.cuts)])

    @classmethod
    def parse(cls, name: str) -> Self:
        words = name.split(":")
        cuts = tuple(Cut(direction, int(ordinal)) for direction, ordinal in zip(words[5::2], words[6::2], strict=True))
        return cls(Script(*words[:4]), words[4], cuts)


@dataclass
class History:
    """The events of a trial's script, proxy and audit, in the order of their arrival."""

    trial: Trial
    events: list[str] = field(default_factory=list)
    passed: list[Counter[str]] = field(default_factory=list)
    is_missed: bool = False  # the script has ended before its last cut

    def of(self, kind: str) -> list[list[str]]:
        """The further words of each event of this kind."""
        return [words[1:] for words in map(str.split, self.events) if words[0] == kind]
