#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs go-amqp's scenarios of `amqp_go/` against a broker, and the integration tests that go-amqp itself has.

Of its own tests those must pass that pass with Artemis: `amqp_go/passes_with_artemis.txt`. They name no routing type and
mean queues, so a broker at --address has to make queues by default.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from amqp_broker import amqp_arguments, amqp_broker, is_artemis
from support.broker import limit_time

FEATURES = Path(__file__).parent / "amqp_go"
BASELINE = FEATURES / "passes_with_artemis.txt"
QUEUES = "<default-address-routing-type>ANYCAST</default-address-routing-type><default-queue-routing-type>ANYCAST</default-queue-routing-type>"


def queues_by_default(xml):
    return xml.replace('<address-setting match="#">', f'<address-setting match="#">{QUEUES}', 1)


def features(address, scratch, artemis):
    program = scratch / "amqp_go"
    subprocess.run(["go", "build", "-mod=readonly", "-o", str(program), "."], cwd=FEATURES, check=True)
    return subprocess.run([str(program), address] + ["artemis"] * artemis, check=False).returncode == 0


def own_tests(address, scratch):
    """go-amqp's integration tests: the names of those that pass, of those that do not, and what was printed of the latter."""
    module = subprocess.run(["go", "mod", "download", "-json", "github.com/Azure/go-amqp"], cwd=FEATURES, check=True, capture_output=True, text=True)
    source = Path(json.loads(module.stdout)["Dir"])
    program = scratch / "go-amqp.test"
    subprocess.run(["go", "test", "-mod=readonly", "-c", "-o", str(program), "."], cwd=source, check=True)
    names = re.findall(r"^func (Test\w+)", (source / "integration_test.go").read_text(encoding="utf-8"), re.MULTILINE)
    ran = subprocess.run([str(program), "-test.v", "-test.timeout=300s", f"-test.run=^({'|'.join(names)})$"], cwd=scratch, check=False,
                         capture_output=True, text=True, env=os.environ | {"AMQP_BROKER_ADDR": f"amqp://a:a@{address}"})
    # Go numbers the repetitions of one name; the name stands for all of them.
    results = [(result, name.split("#")[0]) for result, name in re.findall(r"^ *--- (PASS|FAIL): (\S+)", ran.stdout, re.MULTILINE)]
    bad = {name for result, name in results if result == "FAIL"}
    told = "\n".join(line for line in ran.stdout.splitlines() if not re.match(r"=== | *--- PASS", line))
    return {name for _, name in results} - bad, bad, told + ran.stderr


def main():
    parser = amqp_arguments(__doc__.splitlines()[0])
    parser.add_argument("--record", action="store_true", help="writes down which of go-amqp's own tests pass, instead of comparing")
    options = parser.parse_args()
    limit_time(options.seconds)
    with tempfile.TemporaryDirectory(prefix="hind-amqp-go.") as scratch, amqp_broker(options, queues_by_default) as broker:
        address = f"{broker.host}:{broker.port('amqp')}"
        passed = features(address, Path(scratch), is_artemis(options))
        good, bad, told = own_tests(address, Path(scratch))
        broker.assert_alive()
        if options.record:
            BASELINE.write_text("".join(f"{name}\n" for name in sorted(good)), encoding="utf-8")
        print(f"go-amqp's own tests: {len(good)} passed, {len(bad)} failed: {', '.join(sorted(bad)) or 'none'}")
        lost = set(BASELINE.read_text(encoding="utf-8").split()) - good
        if lost:
            print(f"{told}\nFAILED  as with Artemis these should pass: {', '.join(sorted(lost))}")
        if lost or not passed:
            broker.print_log()
    return 0 if passed and not lost else 1


if __name__ == "__main__":
    sys.exit(main())
