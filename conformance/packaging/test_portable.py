# SPDX-License-Identifier: Apache-2.0
"""The packages for amd64 and arm64 on glibc 2.28, run on an x86-64 machine. qemu-user emulates arm64."""

import json
import re
import shlex
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from conftest import cannot_run, needs, needs_namespaces
from support.broker import ACTIVE, Broker, wait_until
from support.raw_stomp import RawStomp
from support.replicated_pair import use_program

pytestmark = pytest.mark.given("--portable")

MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
QEMU = "qemu-aarch64-static"
PAGING = """<address-settings><address-setting match="paged"><max-size-messages>3</max-size-messages>
<page-size-bytes>4096</page-size-bytes><address-full-policy>PAGE</address-full-policy></address-setting>"""
SIZES = [0, 1, 7, 1023, 4097, 16385, 102401, 1000003]


def run(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout


def folder_of(request, option):
    return Path(request.config.getoption(option) or cannot_run(f"{option} is not given")).resolve()


@pytest.fixture(scope="module")
def built(request):
    return folder_of(request, "--portable")


@pytest.fixture(scope="module")
def programs(built, tmp_path_factory):
    """The program of each architecture's tarball."""
    found = {}
    for architecture, machine in MACHINES.items():
        [tarball], folder = built.glob(f"hind-*-linux-{machine}.tar.gz"), tmp_path_factory.mktemp(architecture)
        run("tar", "-xzf", tarball, "--strip-components=1", "-C", folder)
        found[architecture] = folder / "bin" / "hind"
    return found


@pytest.fixture(scope="module")
def launchers(request, programs):
    """Scripts that run each program with the loader and the libraries of glibc 2.28."""
    needs(QEMU)
    x86, arm = (folder_of(request, "--sysroots") / f"{machine}-conda-linux-gnu" / "sysroot" for machine in MACHINES.values())
    assert (x86 / "lib64" / "libc-2.28.so").exists() and (arm / "lib64" / "libc-2.28.so").exists()
    loaders = {"amd64": [x86 / "lib64" / "ld-2.28.so", "--library-path", x86 / "lib64"], "arm64": [QEMU, "-L", arm]}
    for architecture, program in programs.items():
        script = program.with_name("old-glibc")
        script.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, [*loaders[architecture], program]))} "$@"\n')
        script.chmod(0o755)
    return {architecture: program.with_name("old-glibc") for architecture, program in programs.items()}


@pytest.mark.parametrize("architecture", MACHINES)
def test_the_deb_and_the_rpm_name_their_architecture_and_need_only_glibc_2_28(built, architecture):
    needs("rpm")
    [deb], [rpm] = built.glob(f"hind_*_{architecture}.deb"), built.glob(f"hind-*.{MACHINES[architecture]}.rpm")
    assert run("dpkg-deb", "--field", deb, "Package", "Architecture").split()[1::2] == ["hind", architecture]
    assert "libc6 (>= 2.28)" in run("dpkg-deb", "--field", deb, "Depends")
    assert run("rpm", "--query", "--package", "--queryformat", "%{ARCH}", rpm) == MACHINES[architecture]
    versions = re.findall(r"\(GLIBC_2\.(\d+)", run("rpm", "--query", "--package", "--requires", rpm))
    assert 17 <= max(map(int, versions)) <= 28


def test_the_arm64_program_suits_the_64_kib_pages_of_rhel_8(programs):
    segments = [line.split() for line in run("readelf", "--wide", "--segments", programs["arm64"]).splitlines() if "LOAD" in line]
    assert min(int(fields[-1], 16) for fields in segments) >= 65536


def body(writer, size):
    return (writer.encode() + bytes(range(251)) * (size // 251 + 1))[:size]


def send(broker, writer):
    with RawStomp(broker.port("stomp"), seconds=120) as client:
        client.connect()
        for queue in ["plain", "paged"]:
            for size in SIZES:
                headers = [f"destination:{queue}", "destination-type:ANYCAST", "persistent:true", f"content-length:{size}"]
                client.confirm("SEND", *headers, body=body(writer, size))
    for pattern in ["paging/hind-*", "large-messages/hind-*"]:
        wait_until(lambda pattern=pattern: any((broker.instance / "data").glob(pattern)), 120, pattern)


def expect(broker, writer):
    for queue in ["plain", "paged"]:
        with RawStomp(broker.port("stomp"), seconds=120) as client:
            client.connect()
            client.send(f"SUBSCRIBE\nid:1\ndestination:{queue}\nsubscription-type:ANYCAST\n\n\0")
            assert [client.expect("MESSAGE").body for _ in SIZES] == [body(writer, size) for size in SIZES]
            client.confirm("DISCONNECT")


def test_each_architecture_serves_the_data_that_the_other_wrote_before_a_kill(launchers):
    with ExitStack() as stack:
        broker = Broker(launchers["amd64"], ["--no-autotune"], 300, configure=lambda xml: xml.replace("<address-settings>", PAGING))
        stack.push(broker)
        broker.create()
        previous = None
        for architecture in ["amd64", "arm64", "amd64"]:
            use_program(broker, launchers[architecture])
            broker.start()
            assert "2.28.so" in Path(f"/proc/{broker.process.pid}/maps").read_text()
            if previous:
                expect(broker, previous)
            send(broker, architecture)
            broker.kill9()
            previous = architecture


def test_the_arm64_image_starts_and_serves_a_message(built, tmp_path):
    needs("skopeo", "umoci", QEMU)
    needs_namespaces()
    [archive], root, log = built.glob("hind-*-image-arm64.tar"), tmp_path / "rootfs", tmp_path / "log"
    config = json.loads(run("skopeo", "inspect", "--config", "--raw", f"docker-archive:{archive}"))
    assert config["architecture"] == "arm64"
    run("skopeo", "--insecure-policy", "copy", f"oci-archive:{archive}", f"oci:{tmp_path}/layout:tag")
    run("umoci", "raw", "unpack", "--rootless", "--image", f"{tmp_path}/layout:tag", root)
    # Since Linux 6.7 a user namespace has binary formats of its own, so the machine's stay as they are.
    elf = r"\x7fELF\x02\x01\x01" + r"\x00" * 9 + r"\x02\x00\xb7\x00"
    mask = r"\xff" * 7 + r"\x00" + r"\xff" * 8 + r"\xfe\xff\xff\xff"
    inside = ["chroot", root, "/usr/bin/env", "-i", *config["config"]["Env"], "/bin/bash", "-c"]
    script = f"""mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
        printf %s ':arm64:M::{elf}:{mask}:'"$(command -v {QEMU})"':F' >/proc/sys/fs/binfmt_misc/register
        ip link set lo up; mount --rbind /dev {root}/dev; mount -t proc proc {root}/proc
        exec {shlex.join(map(str, inside))} 'cd /var/lib/artemis-instance; /docker-run.sh run & read -r line; eval "$line"'"""
    namespaces = ["unshare", "--user", "--map-root-user", "--mount", "--net", "--pid", "--kill-child"]
    with log.open("w") as out, subprocess.Popen([*namespaces, "sh", "-ec", script], stdin=subprocess.PIPE, stdout=out, stderr=out) as shell:
        try:
            wait_until(lambda: ACTIVE in log.read_text() or shell.poll() is not None, 300, "the start", pause=0.2)
            options = "--user artemis --password artemis --message-count 1"
            commands = f"bin/artemis producer {options} --message first-order && bin/artemis consumer {options} --verbose\n"
            shell.communicate(commands.encode(), timeout=300)
        finally:
            shell.kill()
    assert shell.returncode == 0 and "Received first-order" in log.read_text(), log.read_text()
