# SPDX-License-Identifier: Apache-2.0
"""The image's entry point, run in a folder with the image's variables. `conformance/packaging/test_image.py` has the image itself."""

import json
import os
import subprocess

import pytest

from security.logins import admits
from support.broker import Broker
from support.paths import REPOSITORY

pytestmark = pytest.mark.hind_only

IMAGE = REPOSITORY / "packaging" / "image"
DEV_SERVICES = {"AMQ_USER": "admin", "AMQ_PASSWORD": "admin", "AMQ_EXTRA_ARGS": "--no-autotune --mapped --no-fsync --relax-jolokia"}


def enter(hind, folder, variables):
    environment = dict(it.split("=", 1) for it in json.loads((IMAGE / "config.json").read_text())["Env"])
    environment |= {"PATH": f"{os.path.dirname(hind)}:{os.environ['PATH']}"} | variables
    return subprocess.run(["bash", IMAGE / "docker-run.sh", "version"], cwd=folder, env=environment, capture_output=True, text=True, check=False)


class FromEntryPoint(Broker):
    def __init__(self, program, variables):
        super().__init__(program)
        self.variables = variables

    def create(self):
        self.instance.mkdir()
        extra = {"EXTRA_ARGS": f"--no-autotune --no-web --host 127.0.0.1 --port-offset {self.offset}"}
        done = enter(self.program, self.instance, self.variables | extra)
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(("variables", "user"), [
    ({"ARTEMIS_USER": "ann", "AMQ_PASSWORD": "a $b*"}, "ann"),
    ({"AMQ_USER": "ann", "ARTEMIS_PASSWORD": "a $b*"}, "ann"),
    ({"AMQ_PASSWORD": "a $b*", "ARTEMIS_PASSWORD": "a $b*"}, "artemis"),
    ({"AMQ_PASSWORD": "", "ARTEMIS_PASSWORD": "a $b*"}, "artemis"),
])
def test_the_given_password_replaces_the_default_under_either_name(start_broker, variables, user):
    port = start_broker(FromEntryPoint, variables=variables).port("stomp")
    assert [admits(port, *it) for it in [(user, "a $b*"), (user, "artemis"), (None, None)]] == [True, False, False]


@pytest.mark.parametrize(("variables", "admits_guests"), [
    ({}, False),
    ({"ANONYMOUS_LOGIN": "TRUE"}, True),
    ({"ANONYMOUS_LOGIN": "yes"}, False),
    ({"AMQ_REQUIRE_LOGIN": "false"}, True),
    ({"AMQ_EXTRA_ARGS": "--allow-anonymous"}, True),
    ({"EXTRA_ARGS": "--allow-anonymous"}, False),
    ({"EXTRA_ARGS": "--allow-anonymous", "ANONYMOUS_LOGIN": "true"}, True),
    ({"EXTRA_ARGS": ""}, False),
    (DEV_SERVICES, True),
    (DEV_SERVICES | {"AMQ_REQUIRE_LOGIN": "true"}, False),
    (DEV_SERVICES | {"ANONYMOUS_LOGIN": "false"}, False),
    (DEV_SERVICES | {"AMQ_PASSWORD": "own"}, False),
    (DEV_SERVICES | {"AMQ_EXTRA_ARGS": "--no-fsync --require-login --http-host 0.0.0.0"}, False),
])
def test_guests_are_admitted_only_if_the_variables_ask_for_it(hind, tmp_path, variables, admits_guests):
    done = enter(hind, tmp_path, variables)
    assert done.returncode == 0, done.stderr
    assert ("GuestLoginModule" in (tmp_path / "etc" / "login.config").read_text()) == admits_guests
    assert ("http://0.0.0.0:8161" in (tmp_path / "etc" / "bootstrap.xml").read_text()) == ("EXTRA_ARGS" not in variables)
    assert ("public default password" in done.stdout) == ("AMQ_PASSWORD" not in variables)


@pytest.mark.parametrize("variables", [
    {"AMQ_PASSWORD": ""},
    {"ARTEMIS_PASSWORD": ""},
    {"AMQ_USER": ""},
    {"AMQ_REQUIRE_LOGIN": "yes"},
    {"ARTEMIS_USER": "ann", "AMQ_USER": "bob"},
    {"ARTEMIS_PASSWORD": "hidden-1", "AMQ_PASSWORD": "hidden-2"},
    {"EXTRA_ARGS": "--no-web", "AMQ_EXTRA_ARGS": "--require-login"},
    {"ANONYMOUS_LOGIN": "false", "AMQ_EXTRA_ARGS": "--allow-anonymous"},
    {"ANONYMOUS_LOGIN": "false", "EXTRA_ARGS": "--allow-anonymous"},
    {"ANONYMOUS_LOGIN": "false", "AMQ_REQUIRE_LOGIN": "false"},
    {"ANONYMOUS_LOGIN": "true", "AMQ_REQUIRE_LOGIN": "true"},
    {"ANONYMOUS_LOGIN": "true", "EXTRA_ARGS": "--require-login"},
    {"AMQ_REQUIRE_LOGIN": "true", "AMQ_EXTRA_ARGS": "--allow-anonymous"},
], ids=str)
def test_empty_or_contradictory_variables_are_named_and_create_nothing(hind, tmp_path, variables):
    done = enter(hind, tmp_path, variables)
    assert (done.returncode, list(tmp_path.iterdir())) == (1, [])
    assert all(name in done.stderr for name in variables) and "hidden" not in done.stderr, done.stderr


def test_an_existing_instance_starts_whatever_the_variables_say(hind, tmp_path):
    assert [enter(hind, tmp_path, it).returncode for it in ({}, {"AMQ_PASSWORD": ""})] == [0, 0]
