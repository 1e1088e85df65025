# SPDX-License-Identifier: Apache-2.0
"""The runner of amqp_abuse.py."""

import contextlib
import random

from support.abuse import Watch
from support.broker import Broker, arguments, limit_time


def attack(description, phases, configure=None):
    options = arguments(description).parse_args()
    limit_time(options.seconds)
    with contextlib.ExitStack() as stack:
        watch = stack.enter_context(Watch(lambda **how: stack.enter_context(Broker(options.hind, **how)), random.randrange(1 << 32), configure))
        for phase in phases:
            watch.run(phase)
