# SPDX-License-Identifier: Apache-2.0
"""`bin/artemis-service`, where the tests of `cli` cannot arrange the situation."""

import os
import subprocess

import pytest

pytestmark = pytest.mark.hind_only


def test_a_killed_process_counts_as_stopped_before_its_parent_collects_it(hind, tmp_path):
    subprocess.run([hind, "create", tmp_path / "i", "--silent", "--no-autotune"], check=True, capture_output=True)
    status = [tmp_path / "i/bin/artemis-service", "status"]
    assert subprocess.call(status) == 3
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        (tmp_path / "i/data/artemis.pid").write_text(f"{process.pid}\n")
        assert subprocess.call(status) == 0
        process.kill()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert subprocess.call(status) == 3
