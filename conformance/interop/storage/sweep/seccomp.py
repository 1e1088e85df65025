# SPDX-License-Identifier: Apache-2.0
"""Starts a process whose system calls on files wait for an answer from this one. See seccomp_unotify(2).

Unlike `LD_PRELOAD`, this sees raw system calls and static programs. It needs Linux 5.8 and libseccomp 2.5, but no privileges.
"""

import ctypes
import errno
import fcntl
import functools
import os
import select
import socket
import struct
import subprocess
import threading
import traceback
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from storage.sweep.calls import LOCK_COMMANDS, SYSTEM_CALLS, Call, decode
from support.broker import die_with_parent

ACTION_ALLOW, ACTION_NOTIFY = 0x7FFF0000, 0x7FC00000
COMPARE_EQUAL = 4
RECEIVE, SEND, IS_VALID = 0xC0502100, 0xC0182101, 0x40082102
CONTINUE = 1
# `seccomp_notif`: id, thread, flags, system call, architecture, instruction pointer, arguments.
NOTIFICATION = struct.Struct("QIIiIQ6Q")
# `seccomp_notif_resp`: id, value, negated error, flags.
RESPONSE = struct.Struct("QqiI")
# `scmp_arg_cmp`: argument, comparison, two operands.
COMPARISON = struct.Struct("IiQQ")

# Returns the error with which the call fails, or 0 to let it run.
Answer = Callable[[Call], int]


@functools.cache
def library() -> ctypes.CDLL:
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    return seccomp


@functools.cache
def system_call_names() -> dict[int, str]:
    """By their numbers. Those that this architecture lacks are left out."""
    numbers = {name: library().seccomp_syscall_resolve_name(name.encode()) for name in SYSTEM_CALLS}
    return {number: name for name, number in numbers.items() if number >= 0}


@functools.cache
def notifying_filter() -> ctypes.c_void_p:
    context = ctypes.c_void_p(library().seccomp_init(ACTION_ALLOW))
    for number, name in system_call_names().items():
        conditions = [COMPARISON.pack(1, COMPARE_EQUAL, command, 0) for command in LOCK_COMMANDS] if name == "fcntl" else [b""]
        for condition in conditions:
            check(library().seccomp_rule_add_array(context, ACTION_NOTIFY, number, len(condition) // COMPARISON.size, condition))
    return context


def check(result: int) -> int:
    if result < 0:
        raise OSError(-result, f"libseccomp: {os.strerror(-result)}")
    return result


def launch(words: Sequence[object], environment: Mapping[str, str], log: Path, answer: Answer) -> subprocess.Popen[bytes]:
    """Starts a program that appends its output to `log`. A thread calls `answer` until the process has ended."""
    context = notifying_filter()
    parent, child = socket.socketpair()

    def load_filter() -> None:
        die_with_parent()
        check(library().seccomp_load(context))
        socket.send_fds(child, [b"!"], [check(library().seccomp_notify_fd(context))])

    # The child makes filtered calls before `Popen` returns, so the thread comes first.
    threading.Thread(target=supervise, args=(parent, answer), daemon=True).start()
    with child, log.open("ab") as output:
        return subprocess.Popen(list(map(str, words)), env={**os.environ, **environment}, stdin=subprocess.DEVNULL, stdout=output,
                                stderr=subprocess.STDOUT, start_new_session=True, preexec_fn=load_filter)


def supervise(channel: socket.socket, answer: Answer) -> None:
    with channel:
        _, listeners, _, _ = socket.recv_fds(channel, 1, 1)
    try:
        for listener in listeners:
            events = select.poll()
            events.register(listener, select.POLLIN)
            while events.poll()[0][1] & select.POLLIN:
                answer_one(listener, answer)
            os.close(listener)
    except Exception:  # noqa: BLE001
        # The broker would wait for ever, and the trial would blame it.
        traceback.print_exc()
        os._exit(os.EX_SOFTWARE)


def answer_one(listener: int, answer: Answer) -> None:
    notification = bytearray(NOTIFICATION.size)
    if not control(listener, RECEIVE, notification):
        return
    identity, thread, _, number, _, _, *arguments = NOTIFICATION.unpack(notification)
    try:
        call = decode(thread, system_call_names()[number], tuple(arguments))
        error = answer(call) if call else 0
    except OSError:
        # The files of a killed thread in /proc fail in several ways. Any other error is the sweep's own.
        if control(listener, IS_VALID, bytearray(struct.pack("Q", identity))):
            raise
        return
    control(listener, SEND, bytearray(RESPONSE.pack(identity, 0, -error, 0 if error else CONTINUE)))


def control(listener: int, request: int, argument: bytearray) -> bool:
    """False if a signal has ended the thread's wait."""
    try:
        fcntl.ioctl(listener, request, argument)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.EINTR):
            raise
        return False
    return True
