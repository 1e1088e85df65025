# SPDX-License-Identifier: Apache-2.0
"""The log file of a running broker: rollover as `log4j2.properties` configures it, and rotation by another program."""

import gzip
import signal

from support.broker import ACTIVE, wait_until

BY_SIZE = """
appender.log_file.filePattern = log/old/artemis-%i.log.gz
appender.log_file.policies.size.type = SizeBasedTriggeringPolicy
appender.log_file.policies.size.size = 500
appender.log_file.strategy.type = DefaultRolloverStrategy
appender.log_file.strategy.max = 100
"""


def test_a_size_policy_archives_under_the_file_pattern(broker):
    broker.stop()
    with (broker.instance / "etc" / "log4j2.properties").open("a", encoding="utf-8") as settings:
        settings.write(BY_SIZE)
    broker.start()
    first = broker.instance / "log" / "old" / "artemis-1.log.gz"
    wait_until(first.with_name("artemis-2.log.gz").exists, 30, "the second archive")
    assert ACTIVE in gzip.decompress(first.read_bytes()).decode()
    assert "no effect" not in broker.log_text()


def test_a_log_file_that_was_moved_away_is_created_again(broker):
    log = broker.instance / "log" / "artemis.log"
    log.rename(log.with_name("rotated"))
    broker.process.send_signal(signal.SIGQUIT)
    wait_until(lambda: log.exists() and "SIGQUIT" in log.read_text(encoding="utf-8"), 30, "a line in a new file")
