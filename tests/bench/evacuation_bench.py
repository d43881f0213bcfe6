#!/usr/bin/env tests/python
"""How soon the server of a failed host starts elsewhere. Three machines with all roles. See docs/design/failover.md.

A JSON line for each fault gives the seconds until the server has a new host, and until its guest runs there."""
import contextlib
import json
import signal
import time
from pathlib import Path
from typing import Iterator

from testkit.cloud import until
from testkit.failover_lab import set_links
from testkit.full_hosts import FullHost, enclose, form, settle
from testkit.guest_vm import small_image
from testkit.network_lab import Switch
from testkit.server_lab import ServerLab

HOST = 'OS-EXT-SRV-ATTR:host'


@contextlib.contextmanager
def isolated(host: FullHost) -> Iterator[None]:
    set_links(host, 'down', 'i')
    yield
    set_links(host, 'up', 'i')


@contextlib.contextmanager
def powered_off(host: FullHost) -> Iterator[None]:
    with isolated(host):   # First, or its kernel would reset the connections.
        host.process.kill()
        yield
    host.process.start()


@contextlib.contextmanager
def frozen(host: FullHost) -> Iterator[None]:
    host.process.process.send_signal(signal.SIGSTOP)
    yield
    host.process.process.send_signal(signal.SIGCONT)


def await_whole(hosts: list[FullHost]) -> None:
    until('all hosts fence themselves',
          lambda: all(h['state'] == 'up' and h['fencing'] for h in hosts[0].command('auto-restart')['hosts']), pause=1)
    settle(hosts)


def main() -> None:
    enclose()
    with Switch() as site:
        hosts = form(site)
        Path(site.dir, 'guest').write_bytes(small_image())
        lab = ServerLab(hosts[0], site.dir + '/guest')
        lab.image = lab.new_image('hasty', site.dir + '/guest', os_shutdown_timeout='0')
        for name, fault, victim in (('power-off', powered_off, hosts[1]), ('freeze', frozen, hosts[2]),
                                    ('isolation', isolated, hosts[1])):
            await_whole(hosts)
            server = lab.create(host=victim.name, version='2.74')
            lab.reach(server, 'ACTIVE')
            began = time.monotonic()
            with fault(victim):
                until('it has a new host', lambda: (lab.show(server) or {}).get(HOST, victim.name) != victim.name)
                placed = time.monotonic() - began
                lab.reach(server, 'ACTIVE')
                print(json.dumps({'fault': name, 'machine': victim.number, 'starting_s': round(placed, 1),
                                  'active_s': round(time.monotonic() - began, 1)}), flush=True)
            lab.delete(server)
        await_whole(hosts)


if __name__ == '__main__':
    main()
