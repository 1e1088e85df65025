# SPDX-License-Identifier: Apache-2.0
"""A fresh Debian root, booted with its own systemd in namespaces of its own."""

import os
import platform
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support.broker import children, wait_until

PACKAGES = "systemd,rpm,iputils-ping"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "container": "hind-test"}
# /proc/sys and /sys are read-only and /dev is private, so that systemd changes nothing of the host.
BOOT = """
mount --bind "$1" "$1"; cd "$1"
mount -t proc proc proc; mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom; do cp -a /dev/$device dev; done
mkdir dev/pts; mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts; ln -s pts/ptmx dev/ptmx
pivot_root . mnt; umount --lazy /mnt; mount --make-rshared /
exec setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio /lib/systemd/systemd --unit=basic.target
"""


def cached_root() -> Path:
    """The host's release, from the host's mirror, so that its glibc runs the program."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    cache = os.environ.get("HIND_CI_CACHE") or Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "hind-ci"
    archive = Path(cache) / f"debian-{release}-{PACKAGES}.tar"
    if not archive.exists():
        query = ["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)", f"Release: {release}", "Component: main"]
        mirror = subprocess.check_output(query, text=True).split()[0]
        archive.parent.mkdir(parents=True, exist_ok=True)
        partial = archive.with_suffix(".partial.tar")
        subprocess.run(["mmdebstrap", "--quiet", "--variant=minbase", f"--include={PACKAGES}", release, partial, mirror], check=True)
        partial.rename(archive)
    return archive


def own_control_group() -> Path | None:
    """This process's group in the hierarchy of version 2, which systemd needs."""
    mounts = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if line.split()[2] == "cgroup2"]
    groups = [line[4:] for line in Path("/proc/self/cgroup").read_text().splitlines() if line.startswith("0::/")]
    return Path(mounts[0], groups[0]) if mounts and groups else None


class Machine:
    """Runs commands as root of the booted system."""

    def __init__(self, root: Path, init: int) -> None:
        self.root, self.init = root, init

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        command = ["nsenter", "--target", str(self.init), "--all", "sh", "-ec", script]
        return subprocess.run(command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=400, check=False)

    def run(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}{self.attempt('journalctl -n 30').stdout}"
        return done.stdout.strip()

    def show(self, unit: str, name: str) -> str:
        return self.run(f"systemctl show --value --property {name} {unit}")


@contextmanager
def booted(root: Path, parent_group: Path) -> Iterator[Machine]:
    subprocess.run(["tar", "-xf", cached_root(), "-C", root], check=True)
    root.chmod(0o755)
    (root / "etc" / "hosts").write_text("127.0.0.1 localhost\n")
    group = parent_group / f"hind-systemd-{os.getpid()}"
    group.mkdir()
    unshare = ["unshare", "--mount", "--net", "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", "sh", "-ec", BOOT, "boot", str(root)]
    process = subprocess.Popen(["sh", "-ec", 'echo 0 >"$0/cgroup.procs"; exec "$@"', group, *unshare], env=ENVIRONMENT)
    try:
        machine = Machine(root, wait_until(lambda: children(process.pid), 60, "the start of init")[0])
        # Before init has changed its root, a command would see the host's files.
        wait_until(lambda: Path(f"/proc/{machine.init}/comm").read_text() == "systemd\n", 60, "the start of systemd")
        wait_until(lambda: machine.attempt("systemctl is-active basic.target").returncode == 0, 120, "the boot", pause=0.1)
        yield machine
    finally:
        process.send_signal(signal.SIGKILL)
        process.wait()
        wait_until(lambda: "populated 0" in (group / "cgroup.events").read_text(), 120, "the end of the machine's processes")
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)
        shutil.rmtree(root)
