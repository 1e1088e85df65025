# SPDX-License-Identifier: Apache-2.0
"""One management operation over STOMP, as the manual describes it: `python -m ha.manage HOST RESOURCE OPERATION [PORT]`."""

import sys

from ha.stomp_link import PORT, StompLink


def main() -> None:
    host, resource, operation, *port = sys.argv[1:]
    # Artemis sends no heart-beats during an operation, and the stop of its STOMP acceptor can take 10 s.
    link = StompLink(host, "manage", heart_beats=False, port=int(port[0]) if port else PORT)
    link.command("SEND", "activemq.management", "[]", _AMQ_ResourceName=resource, _AMQ_OperationName=operation)
    link.close()


if __name__ == "__main__":
    main()
