#!/usr/bin/env tests/python
"""How long a floating IP is unreachable when its router's host dies. See docs/design/reliability.md.

    tools/isolate tests/bench/failover_bench.py

Three machines each run etcd, a proxy and the compute role. Each in turn dies with the router, so one of the deaths is
that of etcd's leader. Prints one JSON line, and fails if a failover takes more than 5 s."""
import json
import sys

from testkit.cloud import until
from testkit.failover_lab import Routed, form, set_links
from testkit.network_lab import Switch

LIMIT_S = 5


def main():
    seconds = []
    with Switch() as site:
        machines = form(site, 'own', 'control storage proxy compute', 'control proxy compute', 'control proxy compute')
        for victim, survivor in zip(machines, machines[1:] + machines[:1]):
            routed = Routed(site, survivor, machines[0])
            routed.move_to(victim)
            set_links(victim, 'down')
            seconds.append(round(routed.seconds_until_reachable(), 1))
            set_links(victim, 'up')
            until('it stays fenced', lambda: victim.logged('network.unfenced'), 60)
    print(json.dumps({'failover_s': seconds}))
    sys.exit(max(seconds) > LIMIT_S)


if __name__ == '__main__':
    main()
