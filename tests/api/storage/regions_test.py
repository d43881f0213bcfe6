#!/usr/bin/env tests/python
"""Goal: a policy's copies span regions; clients read in their own; an asynchronous policy writes only there, and the others get theirs later.
Method: three machines of three drives, each a region, and proxies in two of them. Counters tell who stored and who read chunks.
In the end the region that wrote is lost."""
import shutil
import subprocess
import tempfile

from testkit.cloud import PROGRAM, Client, Report, check, counter, payload, until
from testkit.members import Machine, start, wait

COUNT = 20
SIZE = 1000000
OBJECTS = {'o%d' % i: payload(i, SIZE) for i in range(COUNT)}     # A chunk on each of three drives.
LATER = ('replicated-3-async', 'ec-2-1-async')


def repair(machine, *args):
    return subprocess.run([PROGRAM, 'repair', *args, '--data', machine.data], check=True, capture_output=True, text=True).stdout


def growth(machines, name, work):
    """Of a counter on each machine, while 'work' runs."""
    before = [counter(m, name) for m in machines]
    work()
    return [counter(m, name) - was for m, was in zip(machines, before)]


def write(machines, client, policy):
    """The fragments that each machine got. They are counted by their bytes, since health probes write small ones at any time."""
    fragment, counts = SIZE // 2 if policy.startswith('ec-2') else SIZE, [0] * len(machines)
    check(client.call('PUT', '/' + policy, headers={'X-Storage-Policy': policy})[0] == 201, 'container')
    for name, data in OBJECTS.items():
        stored = growth(machines, 'volume_bytes', lambda: check(client.call('PUT', '/%s/%s' % (policy, name), data)[0] == 201, 'PUT'))
        counts = [count + round(size / fragment) for count, size in zip(counts, stored)]
    return counts


def read(client, policy):
    client.close()      # It may have been idle for long.
    for name, data in OBJECTS.items():
        status, _, body = client.call('GET', '/%s/%s' % (policy, name))
        check(status == 200 and body == data, '%s/%s: %d' % (policy, name, status))


def reads_at_home(machines, home, client, policy):
    """Not always all: a drive that was slow is passed over."""
    chunks = growth(machines, 'blob_chunks_read', lambda: read(client, policy))
    check(chunks[machines.index(home)] > COUNT // 2, '%s: chunks read in each region: %s' % (policy, chunks))


def form(a, *others):
    token = a.init('--machines', '3', '--etcd', 'none', '--policies', ' '.join(('replicated-3',) + LATER))
    first = start(a)
    until('the first one serves', lambda: 'event=cloud.waiting for=machines' in a.log())
    for region, m in zip('2323', others):
        m.join(token, '--region', region, '--roles', 'storage' if m.drives else 'proxy')
    wait(start(*others))
    wait(first)
    until('all see all drives', lambda: all(d['state'] == 'in service' for m in (a, *others) for d in m.status()['devices']))


def run(report, machines, proxies):
    a, b, c = machines
    at_b, at_c = (Client(m.base).login(password=a.password()) for m in proxies)
    repair(a, 'pause')
    until('all have paused', lambda: repair(a, '--json').count('"repair_paused": true') == 3)
    with report.test('regions__each_has_a_copy_before_the_answer'):
        chunks = write(machines, at_b, 'replicated-3')
        check(sum(chunks) == 3 * COUNT and min(chunks[0], chunks[2]) >= COUNT, str(chunks))     # Only near drives are passed over when slow.
    with report.test('regions__clients_read_in_their_own'):
        reads_at_home(machines, b, at_b, 'replicated-3')
        reads_at_home(machines, c, at_c, 'replicated-3')
    with report.test('regions__asynchronous_policies_write_at_home_and_are_readable_everywhere'):
        for policy in LATER:
            chunks = write(machines, at_b, policy)
            check(chunks == [0, 3 * COUNT, 0], '%s: %s' % (policy, chunks))
            read(at_c, policy)
        until('the backlog is shown', lambda: counter(b, 'mend_forwarding') >= 4 * COUNT)     # Probes wait there too.
    with report.test('regions__the_others_get_theirs_later'):
        repair(a, 'resume')
        until('the drives that stood in are rid of them', lambda: counter(b, 'mend_fragments_dropped') == 4 * COUNT and counter(b, 'mend_forwarding') == 0)
        reads_at_home(machines, c, at_c, 'replicated-3-async')
    with report.test('regions__the_one_that_wrote_is_lost'):
        b.process.kill()
        for policy in ('replicated-3',) + LATER:
            read(at_c, policy)


def main():
    report = Report()
    top = tempfile.mkdtemp(prefix='ringstack-test-')
    machines = [Machine(top, name) for name in ('a', 'b', 'c', 'proxy-b', 'proxy-c')]
    for m in machines:
        m.drives = [] if m.name.startswith('proxy') else m.drives + [m.drives[0] + 'b']
    try:
        form(*machines)
        run(report, machines[:3], machines[3:])
    finally:
        for m in reversed(machines):
            m.process.stop()
        shutil.rmtree(top, ignore_errors=True)
    report.exit()


if __name__ == '__main__':
    main()
