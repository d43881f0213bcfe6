"""The name servers of an office with a public one behind it, and what a guest must then resolve."""
import contextlib
import itertools
import socket
import threading

from testkit.cloud import check, until
from testkit.guest_net import enter

OFFICE, PUBLIC = '127.0.0.61', '127.0.0.62'
NOERROR, SERVFAIL, NXDOMAIN = 0, 2, 3
DEAD_NAMES = 600   # More than dnsmasq holds by default, and than the relay does.


def rcode_of(server, question):
    """None: the server is silent."""
    if b'\4dead' in question:
        return None
    if server == OFFICE and b'\6broken' in question:
        return SERVFAIL
    return NXDOMAIN if server == PUBLIC and b'\4corp' in question else NOERROR


def serve(sock, server, stop):
    sock.settimeout(0.1)
    while not stop.is_set():
        with contextlib.suppress(TimeoutError):
            question, sender = sock.recvfrom(4096)
            if (rcode := rcode_of(server, question)) is not None:
                sock.sendto(question[:2] + bytes([0x81, 0x80 | rcode]) + question[4:], sender)


def send(client, name):
    labels = b''.join(bytes([len(label)]) + label.encode() for label in name.split('.'))
    client.send(b'\0\7\1\0\0\1' + bytes(6) + labels + b'\0\0\1\0\1')


def resolve(client, name):
    send(client, name)
    return client.recv(4096)[3] & 15


def socket_in(space, site):
    enter('/run/netns/' + space)
    try:
        return socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    finally:
        enter('/run/netns/' + site.switch)


def check_office_names(site, host, guest, resolv):
    """'resolv' is the file that the host sees as its resolv.conf."""
    before, stop = resolv.read_text(), threading.Event()
    with contextlib.ExitStack() as stack:
        stack.callback(resolv.write_text, before)
        resolv.write_text(f'nameserver {OFFICE}\nnameserver {PUBLIC}\n')
        for server in OFFICE, PUBLIC:
            sock = stack.enter_context(socket_in(host.space, site))
            sock.bind((server, 53))
            thread = threading.Thread(target=serve, args=(sock, server, stop))
            thread.start()
            stack.callback(thread.join)
            stack.callback(stop.set)
        client, flood = (stack.enter_context(socket_in(guest.name, site)) for _ in range(2))
        for sock in client, flood:
            sock.settimeout(2)
            sock.connect((guest.lease['dns'], 53))
        names = (f'first{number}.corp.local' for number in itertools.count())
        until('the office is asked', lambda: resolve(client, next(names)) == NOERROR, 30)
        check(resolve(client, 'broken.test') == NOERROR)
        for number in range(DEAD_NAMES):
            send(flood, f'n{number}.dead.test')
            check(resolve(client, f'n{number}.corp.local') == NOERROR)
