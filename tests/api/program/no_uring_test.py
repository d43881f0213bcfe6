#!/usr/bin/env tests/python
"""Where io_uring is forbidden, as by Docker's seccomp profile, a node says so once and serves."""
import ctypes
import errno
import struct

from testkit.cloud import Cloud, Report, check, payload

IO_URING_SETUP = 425
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2


def forbid_io_uring():
    load_number, jump_if_equal, answer = 0x20, 0x15, 0x06
    steps = [(load_number, 0, 0, 0), (jump_if_equal, 0, 1, IO_URING_SETUP), (answer, 0, 0, 0x50000 | errno.EPERM),
             (answer, 0, 0, 0x7fff0000)]
    code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
    prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
    check(prctl(PR_SET_NO_NEW_PRIVS, word(1), word(0), word(0), word(0)) == 0)
    check(prctl(PR_SET_SECCOMP, word(SECCOMP_MODE_FILTER), struct.pack('HP', len(steps), ctypes.addressof(code))) == 0)


report = Report()
forbid_io_uring()
with report.test('the fall-back is logged once'), Cloud('--no-compute', '--drives', '3', '--loops', '2') as cloud:
    client, data = cloud.client(), payload(1, 100000)
    check(client.call('PUT', '/c')[0] == 201 and client.call('PUT', '/c/o', data)[0] == 201)
    check(client.call('GET', '/c/o')[2] == data)
    check(cloud.log().count('event=kernel.no_io_uring error=EPERM') == 1, cloud.log()[:1000])
report.exit()
