#!/usr/bin/env tests/python
"""What the read barrier costs S3 and Swift. See docs/design/failover.md. T: seconds per measurement (3)

The first of three machines runs the program in turn with one whose object requests take no lease. Each JSON line
has the rate of 4 KiB requests with the barrier over the rate without."""
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from method import turns
from systems import SECONDS, System
from testkit.cloud import PROGRAM, TOP, check, until
from testkit.hosts import BASE, enclose
from testkit.one_cloud import OBJECTS, is_ready
from testkit.rack import Rack

PROGRAMS = {'barrier': PROGRAM, 'none': TOP + '/build/tests/bench/ringstack-ungated'}
ROUNDS = int(os.environ.get('ROUNDS', '6'))   # Even, so that each program goes first equally often.


def measure(*options: str) -> dict[str, Any]:
    done = subprocess.run([PROGRAM, 'bench', '--json', '--secs=' + SECONDS, '--objects=200', *options],
                          capture_output=True, text=True)
    check(done.returncode == 0, done)
    return dict(json.loads(done.stdout))


def main() -> None:
    enclose()
    with Rack(policies='replicated-3', logs='barrier') as rack:
        machine, keys = rack.machines[0], System()
        keys.take_keys(next(m.data for m in rack.machines if Path(m.data, 's3.env').exists()))
        url, swift = f'--url=http://{machine.address}:{BASE + OBJECTS}', machine.client()
        apis = {'s3': [url + '/bucket', '--s3-key=' + keys.key, '--s3-secret=' + keys.secret],
                'swift': [url + swift.path + '/container', '--token=' + swift.token]}
        cases = [(api, op) for api in apis for op in ('put', 'get')]
        for options in apis.values():
            measure(*options, '--op=put', '--secs=60', '--count=200')

        def turn(name: str) -> dict[tuple[str, str], float]:
            machine.install(PROGRAMS[name])
            machine.renew()
            rack.in_service()
            until('all are ready', lambda: all(map(is_ready, rack.machines)))
            return {(api, op): measure(*apis[api], '--op=' + op)['ops_per_s'] for api, op in cases}
        rounds = [turns(PROGRAMS, number, turn) for number in range(ROUNDS)]
        for api, op in cases:
            ratios = [round(r['barrier'][api, op] / r['none'][api, op], 3) for r in rounds]
            print(json.dumps({'api': api, 'op': op, 'ratios': ratios}), flush=True)


if __name__ == '__main__':
    main()
