"""Requests to any address of a rack, and the faults of a whole machine."""
import contextlib
import http.client
import json
import os
import signal
from pathlib import Path
from typing import Any, Iterator, Optional

from testkit.cloud import check, until
from testkit.hosts import BASE, run
from testkit.rack import RackMachine, Rack

KEYSTONE, OBJECTS, CINDER, NEUTRON, METRICS = 0, 1, 3, 4, 12
PUBLIC = '10.77.0.100'


def call(host: str, rank: int, method: str, path: str, token: str = '', body: Any = None, timeout: float = 60,
         headers: Optional[dict[str, str]] = None) -> tuple[int, Any]:
    """Status and JSON, over a new connection. The status is 0 without an answer."""
    headers = {'X-Auth-Token': token, 'Content-Type': 'application/json', **(headers or {})}
    with contextlib.closing(http.client.HTTPConnection(host, BASE + rank, timeout=timeout)) as connection:
        try:
            connection.request(method, path, body and json.dumps(body), headers)
            answer = connection.getresponse()
            data = answer.read()
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)
    return answer.status, json.loads(data) if data.startswith(b'{') else data


def is_ready(machine: RackMachine) -> bool:
    return call(machine.address, METRICS, 'GET', '/readyz')[0] == 200


def holders(rack: Rack, address: str = PUBLIC) -> list[RackMachine]:
    """By their kernels. The second look tells two holders from a move during the first."""
    def has(machine: RackMachine) -> bool:
        return ' %s/32 ' % address in run('ip', '-n', machine.link, '-4', '-o', 'addr')
    return [m for m in list(filter(has, rack.machines)) if has(m)]


def await_holder(rack: Rack, but: Optional[RackMachine] = None) -> RackMachine:
    def look() -> list[RackMachine]:
        found = holders(rack)
        check(len(found) < 2, 'the public address is on machines %s' % [m.node for m in found])
        return [m for m in found if m is not but]
    return until('a machine takes the public address', look, 60, pause=0.15)[0]


@contextlib.contextmanager
def isolated(rack: Rack, machine: RackMachine) -> Iterator[None]:
    """From the other machines, not from clients."""
    rack.cut([machine], rack.others(machine))
    rack.cut(rack.others(machine), [machine])
    yield
    rack.heal()


@contextlib.contextmanager
def without_store(machine: RackMachine) -> Iterator[None]:
    """Its node reaches no etcd member, and all else."""
    nft = 'ip', 'netns', 'exec', machine.link, 'nft'
    run(*nft, 'add table ip t; add chain ip t c { type filter hook output priority 0; }; '
              'add rule ip t c tcp dport 6202 drop; add chain ip t i { type filter hook input priority 0; }; '
              'add rule ip t i tcp sport 6202 drop')
    try:
        yield
    finally:
        run(*nft, 'delete table ip t')


def signal_store(rack: Rack, number: signal.Signals) -> None:
    members = [p for m in rack.machines for p in m.pids() if Path('/proc/%d/comm' % p).read_text() == 'etcd\n']
    check(len(members) == len(rack.machines), members)
    for pid in members:
        os.kill(pid, number)
