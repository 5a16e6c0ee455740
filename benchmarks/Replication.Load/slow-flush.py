#!/usr/bin/env python3
"""Runs a program whose every fsync and fdatasync begins later: slow-flush.py MICROSECONDS PROGRAM [ARGUMENT...]

The kernel asks a process beside it before each such call (seccomp user notification, Linux 5.9), and nothing else of the
program is held up or traced. The program keeps the process id that it was started with.
"""
import collections
import ctypes
import fcntl
import os
import platform
import select
import socket
import struct
import sys
import time

SYSCALLS = {"x86_64": (317, 74, 75), "aarch64": (277, 82, 83)}  # seccomp, fsync, fdatasync
NOTIFICATION_BYTES, ANSWER_BYTES = 80, 24
RECEIVE = 3 << 30 | NOTIFICATION_BYTES << 16 | ord("!") << 8
ANSWER = 3 << 30 | ANSWER_BYTES << 16 | ord("!") << 8 | 1
ASK, ALLOW, GO_ON = 0x7FC00000, 0x7FFF0000, 1


def listen(seccomp, fsync, fdatasync):
    """Has the kernel ask about both calls of this process and its children; returns where it asks."""
    libc = ctypes.CDLL(None, use_errno=True)
    code = b"".join(struct.pack("HBBI", *step) for step in (
        (0x20, 0, 0, 0),            # the number of the call
        (0x15, 2, 0, fsync),
        (0x15, 1, 0, fdatasync),
        (0x06, 0, 0, ALLOW),
        (0x06, 0, 0, ASK),
    ))
    steps = ctypes.create_string_buffer(code, len(code))
    program = struct.pack("HxxxxxxQ", len(code) // 8, ctypes.addressof(steps))
    libc.prctl(38, 1, 0, 0, 0)      # no new privileges: what an ordinary user needs for a filter
    listener = libc.syscall(seccomp, 1, 8, program)
    if listener < 0:
        sys.exit(f"slow-flush: the kernel takes no filter: {os.strerror(ctypes.get_errno())}")
    return listener


def hold_up(listener, seconds):
    """Lets each call go on when its time is over, until nobody is left who could ask.

    On one thread: the kernel wakes all that wait for a question, which takes processors from what is measured.
    """
    held = collections.deque()
    state = select.poll()
    state.register(listener, select.POLLIN)
    while True:
        wait = held[0][0] - time.monotonic() if held else None
        try:
            if held and wait <= 0:
                fcntl.ioctl(listener, ANSWER, struct.pack("8sqiI", held.popleft()[1], 0, 0, GO_ON))
            elif select.select([listener], [], [], wait)[0]:    # unlike poll it counts microseconds
                for _, events in state.poll(0):
                    if events & select.POLLHUP:
                        return
                    notification = fcntl.ioctl(listener, RECEIVE, bytes(NOTIFICATION_BYTES))
                    held.append((time.monotonic() + seconds, notification[:8]))
        except FileNotFoundError:
            pass                    # the call was interrupted meanwhile


def main():
    if len(sys.argv) < 3 or platform.machine() not in SYSCALLS:
        sys.exit(__doc__)
    here, there = socket.socketpair()
    if os.fork() == 0:
        here.close()
        (listener,) = socket.recv_fds(there, 1, 1)[1]
        hold_up(listener, int(sys.argv[1]) / 1e6)
        os._exit(0)
    there.close()
    listener = listen(*SYSCALLS[platform.machine()])
    socket.send_fds(here, [b"-"], [listener])
    os.close(listener)
    here.close()
    os.execvp(sys.argv[2], sys.argv[2:])


main()
