# SPDX-License-Identifier: Apache-2.0
"""The scenarios in `go_amqp/`, and the integration tests that go-amqp itself has.

Those of its own tests that pass with Artemis must pass; `--against=artemis --set record=1` writes their list. They name no routing
type and mean queues.
"""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.needs("go")

FEATURES = Path(__file__).parent / "go_amqp"
BASELINE = FEATURES / "passes_with_artemis.txt"
QUEUES = "".join(f"<default-{kind}-routing-type>ANYCAST</default-{kind}-routing-type>" for kind in ("address", "queue"))


def queues_by_default(xml):
    return xml.replace('<address-setting match="#">', f'<address-setting match="#">{QUEUES}', 1)


@pytest.fixture(scope="module")
def address(share_broker):
    broker = share_broker(anonymous=False, configure=queues_by_default)
    return f"{broker.host}:{broker.port('amqp')}"


def test_scenarios(address, against):
    subprocess.run(["go", "run", "-mod=readonly", ".", address] + ["artemis"] * (against == "artemis"), cwd=FEATURES, check=True)


def own_tests(address, scratch):
    """go-amqp's integration tests: the names of those that pass, of those that do not, and what was printed of the latter."""
    download = ["go", "mod", "download", "-json", "github.com/Azure/go-amqp"]
    module = subprocess.run(download, cwd=FEATURES, check=True, capture_output=True, text=True)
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


def test_go_amqps_own_tests_pass_as_with_artemis(address, tmp_path, setting):
    good, bad, told = own_tests(address, tmp_path)
    if setting("record", 0):
        BASELINE.write_text("".join(f"{name}\n" for name in sorted(good)), encoding="utf-8")
    print(f"{told}\n{len(good)} passed, {len(bad)} failed: {', '.join(sorted(bad)) or 'none'}")
    assert not set(BASELINE.read_text(encoding="utf-8").split()) - good
