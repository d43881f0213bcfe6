#!/usr/bin/env tests/python
"""Goal: a cluster is upgraded machine by machine, while it works.
Method: a cluster of an older version, built from git, under the load that knows what it may be told; the program file is replaced, and each
process renews itself (SIGUSR2). Half-way both versions are there for a while, among storage hosts as well as proxies.
  upgrade_test.py [COMMIT]   (default: the previous release)"""
import subprocess
import sys
import time

from testkit.hosts import PROGRAM, PROXIES, TOP, Cluster, Report, enclose, missing
from testkit.load import Load
from testkit.older import PREVIOUS_RELEASE, build


def main():
    report = Report()
    wanted = sys.argv[1] if len(sys.argv) > 1 else PREVIOUS_RELEASE
    found = subprocess.run(['git', 'rev-parse', '--short=12', wanted + '^{commit}'], cwd=TOP, capture_output=True, text=True)
    why = missing() or (found.returncode and 'the history of %s' % wanted)
    if why:
        report.skip('upgrade of a cluster', 'needs %s' % why)
        report.exit()
    commit = found.stdout.strip()
    older = build(commit)
    enclose()
    with Cluster(program=older) as cluster:
        with report.test('upgrade__machine_by_machine'):
            load = Load(PROXIES)
            with load:
                time.sleep(3)
                start = time.monotonic()
                cluster.install(PROGRAM)
                for i, host in enumerate(cluster.hosts[n] for n in (1, 11, 14, 2, 16, 12, 15, 3, 17, 13)):
                    host.renew()
                    time.sleep(10 if i == 4 else 1)
                load.figures.tell('from ' + commit, start)
            load.check()
        with report.test('upgrade__then_its_rings_change'):
            cluster.move('set-weight', '--node', '17', '0')
            load.check()
        if report.failed:
            cluster.keep_logs()
    report.exit()


if __name__ == '__main__':
    main()
