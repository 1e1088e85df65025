# SPDX-License-Identifier: Apache-2.0
"""A JMX program manages the broker through Jolokia's JMX connector. The connector 2.6 does not work with Artemis 2.44's agent."""

import subprocess
from pathlib import Path

import pytest

from support.jolokia import BASE, Managed
from support.maven import JAVA, class_path

pytestmark = [pytest.mark.needs("mvn", "java"), pytest.mark.hind_only]
HERE = Path(__file__).parent


def run(broker, *arguments):
    broker.wait_for_web()
    url = f"service:jmx:jolokia://{broker.host}:{broker.web_port}{BASE}"
    libraries = class_path("jmx", files=[HERE / "Jmx.java"], pom=HERE / "pom.xml")
    subprocess.run([*JAVA, "-cp", libraries, "Jmx", url, *arguments], check=True, timeout=300, stdin=subprocess.DEVNULL)


def test_queries_attributes_operations_and_proxies_have_the_types_of_jmx(start_broker):
    run(start_broker(Managed, flags=["--relax-jolokia"]))


def test_strict_checking_refuses_the_connector_with_the_reason(start_broker):
    run(start_broker(Managed), "refused")
