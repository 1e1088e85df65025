# SPDX-License-Identifier: Apache-2.0
"""The container image: its archive, Artemis's contract, its health check and its compose file."""

import json
import os
import shlex
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from image_container import INSTANCE, SECONDS, Container

from conftest import REPOSITORY, needs, needs_namespaces
from ha.network import Network, address
from support.broker import children, wait_until

SOURCES = REPOSITORY / "packaging" / "image"
STARTED = "AMQ241004"
# The default AMQ_EXTRA_ARGS of quarkus-artemis and quarkus-messaging-amqp.
DEV_SERVICES = "--no-autotune --mapped --no-fsync --relax-jolokia"
SEND = ["producer", "--message-count=1", "--message=first order"]
RECEIVE = ["consumer", "--message-count=1", "--verbose", "--break-on-null", "--receive-timeout=30000"]


@pytest.fixture(scope="module")
def archive(packages: Callable[[str], Path]) -> Path:
    needs("umoci", "skopeo", "jq", "libdeflate-gzip")
    (found,) = packages("image").glob("hind-*-image-*.tar")
    return found


@pytest.fixture(scope="module")
def image(archive: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    needs_namespaces()
    folder = tmp_path_factory.mktemp("image")
    subprocess.run(["skopeo", "--insecure-policy", "copy", f"oci-archive:{archive}", f"oci:{folder}/layout:tag"], check=True)
    subprocess.run(["umoci", "raw", "unpack", "--image", f"{folder}/layout:tag", folder / "rootfs"], check=True)
    (folder / "config.json").write_bytes(subprocess.check_output(["skopeo", "inspect", "--config", "--raw", f"docker-archive:{archive}"]))
    return folder


@pytest.fixture
def network(image: Path) -> Iterator[Network]:
    """Depends on `image`, which checks that this user may make namespaces."""
    with Network(["a", "b", "witness", "clients"]) as made:
        yield made


@pytest.fixture
def container(image: Path, network: Network, tmp_path: Path) -> Container:
    return Container(image, tmp_path / "a", network.namespace("a"))


def test_the_dockerfile_has_the_settings_of_the_archive(image: Path) -> None:
    config = json.loads((image / "config.json").read_text())["config"]
    lines = [line.split(" ", 1) for line in (SOURCES / "Dockerfile").read_text().split("FROM scratch\n")[1].splitlines()]
    last, check = dict(lines), config["Healthcheck"]
    assert [shlex.split(rest)[0] for word, rest in lines if word == "ENV"] == config["Env"]
    assert (last["USER"], last["WORKDIR"]) == (config["User"], config["WorkingDir"])
    assert {f"{port}/tcp" for port in last["EXPOSE"].split()} == set(config["ExposedPorts"])
    assert [json.loads(last[word]) for word in ["ENTRYPOINT", "CMD", "VOLUME"]] == [config["Entrypoint"], config["Cmd"], [*config["Volumes"]]]
    times = "--interval={}s --timeout={}s --start-period={}s".format(*(check[name] // 10**9 for name in ["Interval", "Timeout", "StartPeriod"]))
    assert last["HEALTHCHECK"] == f"{times} --retries={check['Retries']} CMD {json.dumps(check['Test'][1:])}"


@pytest.mark.given("--packages")
def test_the_image_of_a_release_is_at_most_32_mib(archive: Path) -> None:
    assert archive.stat().st_size <= 32 * 2**20


@pytest.mark.parametrize("user", ["1001:1001", "1000770000:0"])
def test_a_message_survives_sigterm_and_a_restart(container: Container, user: str) -> None:
    container.user = user
    container.start()
    container.wait_for(STARTED)
    assert "HTTP Server started at http://0.0.0.0:8161" in container.log
    assert "REST API available" in container.log
    wait_until(lambda: "Server is now live" in container.log, 60, "the line that Testcontainers for Go waits for")
    assert container.execute("touch", "/tmp/file").returncode != 0
    container.artemis(*SEND)
    assert container.stop() == 0
    assert "AMQ221002" in container.log
    container.start()
    container.wait_for(STARTED)
    assert "instance already exists" in container.log
    assert "first order" in container.artemis(*RECEIVE)


@pytest.mark.parametrize("anonymous", ["false", "TRUE"])
def test_variables_and_overrides_shape_the_instance(container: Container, tmp_path: Path, anonymous: str) -> None:
    password = "a b'\"$&<*"
    container.environment |= {"ARTEMIS_USER": "ann", "ARTEMIS_PASSWORD": password, "ANONYMOUS_LOGIN": anonymous}
    container.environment |= {"EXTRA_ARGS": "--queues extra\n--no-autotune", "JAVA_ARGS_APPEND": "-Dqueue=overridden"}
    (tmp_path / "override").mkdir()
    (tmp_path / "override" / "broker.properties").write_text("addressConfigurations.o.queueConfigs.${queue}.routingType=ANYCAST\n")
    container.read_only[f"{INSTANCE}/etc-override"] = tmp_path / "override"
    container.start()
    container.wait_for(STARTED)
    queues = container.artemis("queue", "stat", user="ann", password=password)
    assert "extra" in queues
    assert "overridden" in queues
    guest = container.execute("bin/artemis", *SEND, "--user=artemis", "--password=artemis", "--silent")
    assert (guest.returncode == 0) == (anonymous == "TRUE")


@pytest.mark.parametrize(("variables", "password", "admits_guests"), [
    ({"AMQ_EXTRA_ARGS": DEV_SERVICES, "AMQ_PASSWORD": "secret"}, "secret", False),
    ({"AMQ_EXTRA_ARGS": DEV_SERVICES}, "admin", True),
    ({"AMQ_EXTRA_ARGS": f"{DEV_SERVICES} --require-login --http-host 0.0.0.0"}, "admin", False),
    ({"AMQ_EXTRA_ARGS": "--no-autotune"}, "admin", False),
    ({"AMQ_EXTRA_ARGS": "--no-autotune --allow-anonymous"}, "admin", True),
    ({"AMQ_EXTRA_ARGS": DEV_SERVICES, "ANONYMOUS_LOGIN": "false"}, "admin", False),
])
def test_the_variables_of_dev_services_shape_the_instance(
    container: Container, variables: dict[str, str], password: str, admits_guests: bool
) -> None:
    container.environment |= {"AMQ_USER": "admin", "AMQ_PASSWORD": "admin"} | variables
    container.environment["AMQ_EXTRA_ARGS"] += " --queues extra"
    container.start()
    container.wait_for(STARTED)
    assert "HTTP Server started at http://0.0.0.0:8161" in container.log
    assert "extra" in container.artemis("queue", "stat", user="admin", password=password)
    container.artemis(*SEND, "--protocol=AMQP", f"--url=tcp://{address('a')}:5672", user="admin", password=password)
    assert ("HIND1106" in container.log) == admits_guests
    for login in [[], ["--user=artemis", "--password=artemis"]]:
        assert (container.execute("bin/artemis", *SEND, *login, "--silent").returncode == 0) == admits_guests


@pytest.mark.parametrize(("by", "status"), [(signal.SIGTERM, 143), (signal.SIGKILL, None)])
def test_an_interrupted_first_start_is_repeated(container: Container, by: signal.Signals, status: int | None) -> None:
    # This `find` blocks, which holds the start between the creation and the overrides.
    tools = container.volume / "tools"
    tools.mkdir()
    os.mkfifo(tools / "pipe")
    (tools / "find").write_text("#!/bin/sh\necho held\nread -r line <tools/pipe\n")
    (tools / "find").chmod(0o755)
    container.environment["PATH"] = f"{INSTANCE}/tools:{container.environment['PATH']}"
    container.start()
    container.wait_for("held")
    ended = container.stop(by)
    assert status in (None, ended)
    shutil.rmtree(tools)
    container.start()
    container.wait_for(STARTED)
    container.artemis(*SEND)


@pytest.mark.parametrize("arguments", ["--http-port 9000", "--no-web"])
def test_the_health_check_passes_silently_and_fails_without_a_broker(container: Container, arguments: str) -> None:
    container.environment["EXTRA_ARGS"] = arguments
    container.start()
    container.wait_for("AMQ221007")
    wait_until(container.is_healthy, SECONDS, "health")
    assert "WARN" not in container.log.split("AMQ221007")[1]
    assert container.stop() == 0
    (container.volume / "bin" / "artemis").write_text("#!/bin/sh\necho idle\nexec sleep 600\n")
    container.start()
    container.wait_for("idle")
    assert not container.is_healthy()


def test_health_checks_with_curl_and_nc_work(container: Container) -> None:
    container.start()
    container.wait_for(STARTED)
    checks = ["curl -fs http://localhost:8161/", "curl -fsL http://localhost:8161/console", "nc -z localhost 61616", "nc -z localhost 1"]
    assert [container.execute("sh", "-c", it).returncode for it in checks] == [0, 0, 0, 1]


def test_a_login_is_required_also_without_dev_fd(container: Container) -> None:
    container.has_dev_fd = False
    container.start()
    container.wait_for(STARTED)
    assert "GuestLoginModule" not in (container.volume / "etc" / "login.config").read_text()
    assert "http://0.0.0.0:8161" in container.log


def test_the_health_check_fails_on_a_suspended_broker(container: Container) -> None:
    container.start()
    container.wait_for(STARTED)
    wait_until(container.is_healthy, SECONDS, "health")
    os.kill(children(container.pid)[0], signal.SIGSTOP)
    assert not container.is_healthy()


def with_artemis(container: Container, artemis: Path, words: list[str]) -> str:
    """Runs Artemis on the volume as its image does, and returns the output of one command."""
    script = f"""mount -t tmpfs none /var/lib; mkdir {INSTANCE}; mount --bind "$1" {INSTANCE}; cd {INSTANCE}
        [ -f etc/broker.xml ] || "$2" create --user artemis --password artemis --silent --require-login --http-host 0.0.0.0 --relax-jolokia .
        : >log/out; bin/artemis run >>log/out 2>&1 &
        until grep -q AMQ221007 log/out; do kill -0 $!; sleep 0.2; done
        bin/artemis {shlex.join(words)} --user artemis --password artemis
        kill $!; wait $! || true; chown -R 1001:1001 ."""
    command = ["ip", "netns", "exec", container.namespace, "unshare", "--mount", "sh", "-ec", script, "sh", str(container.volume), str(artemis)]
    return subprocess.check_output(command, text=True, timeout=300)


def test_a_read_only_etc_on_an_empty_volume_is_used_if_it_is_complete(container: Container, tmp_path: Path) -> None:
    container.start("version")
    assert container.process.wait(SECONDS) == 0
    etc = container.read_only[f"{INSTANCE}/etc"] = (container.volume / "etc").rename(tmp_path / "etc")
    shutil.rmtree(container.volume / "bin")
    (etc / "login.config").rename(tmp_path / "login.config")
    container.start()
    container.wait_for("is read-only and lacks login.config")
    assert container.process.wait(SECONDS) == 1
    (tmp_path / "login.config").rename(etc / "login.config")
    container.start()
    container.wait_for(STARTED)
    container.artemis(*SEND)


def test_a_volume_of_artemis_runs_with_a_read_only_etc_and_can_go_back(container: Container, artemis: Path) -> None:
    with_artemis(container, artemis, SEND)
    launcher = (container.volume / "bin" / "artemis").read_bytes()
    container.read_only[f"{INSTANCE}/etc"] = container.volume / "etc"
    container.start("upgrade", ".", "--dry-run")
    assert container.process.wait(SECONDS) == 0, container.log
    container.environment["JAVA_ARGS_APPEND"] = "-Dbrokerconfig.addressConfigurations.o.queueConfigs.appended.routingType=ANYCAST"
    container.start()
    container.wait_for(STARTED)
    wait_until(container.is_healthy, SECONDS, "health")
    assert "appended" in container.artemis("queue", "stat")
    assert "first order" in container.artemis(*RECEIVE)
    assert container.stop() == 0
    assert (container.volume / "bin" / "artemis").read_bytes() == launcher
    container.environment["JAVA_ARGS_APPEND"] = "-Djava.security.auth.login.config=/other"
    container.start()
    container.wait_for("/other: cannot be read")
    for pattern in ["*/hind-*", "journal/node.state", "journal/journal.manifest", "journal/space.reserve"]:
        subprocess.run(["rm", "-rf", *(container.volume / "data").glob(pattern)], check=True)
    assert "first order" in with_artemis(container, artemis, RECEIVE)


def test_the_compose_file_fails_over(image: Path, network: Network, tmp_path: Path) -> None:
    needs("docker-compose")
    command = ["docker-compose", "--file", str(SOURCES / "compose.yaml"), "config", "--format", "json"]
    variables = {"PATH": os.environ["PATH"], "HIND_VERSION": "1", "ARTEMIS_PASSWORD": "artemis"}
    assert b"CLUSTER_PASSWORD" in subprocess.run(command, env=variables, capture_output=True, check=False).stderr
    services = json.loads(subprocess.check_output(command, env=variables | {"CLUSTER_PASSWORD": "a b&<'c"}))["services"]
    hosts = {"primary": "a", "backup": "b", "witness": "witness"}
    (tmp_path / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{address(host)} {name}\n" for name, host in hosts.items()))
    primary, backup, witness = running = [Container(image, tmp_path / name, network.namespace(host)) for name, host in hosts.items()]
    for one, name in zip(running, hosts, strict=True):
        one.environment |= services[name].get("environment", {})
        one.read_only = {mount["target"]: Path(mount["source"]) for mount in services[name]["volumes"] if mount["type"] == "bind"}
        one.read_only["/etc/hosts"] = tmp_path / "hosts"
        one.start(*services[name].get("command") or [])
    backup.wait_for("AMQ221024")
    wait_until(lambda: all(one.is_healthy() for one in running), SECONDS, "health of all three")
    primary.artemis(*SEND, "--url=tcp://primary:61616")
    primary.stop(signal.SIGKILL)
    backup.wait_for("AMQ221007")
    assert "first order" in backup.artemis(*RECEIVE, "--url=tcp://backup:61616")
    assert witness.stop() == 0
