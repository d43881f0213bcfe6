#!/usr/bin/env tests/python
"""Goal: invariants 1, 2 and 6 on many hosts, whatever happens to them.
Method: real processes, one a host, under a load that knows what it may be told; one fault after the other. For each, the share of
requests that succeeded and the longest time without a success are printed, and redundancy has to be full again. Without arguments a short
form runs: a few faults, half as long, and nobody waits for repair.
  cluster_test.py [--all | NAME...]"""
import os
import random
import shutil
import subprocess
import sys
import time

from testkit.cloud import together
from testkit.hosts import MEMBERS, Cluster, Report, address, check, counter, enclose, missing
from testkit.load import Load, in_the_end

FAULTS = []                          # (name, function, whether it is in the short form, whether it wants etcd, what the load asks for)


def fault(short=False, etcd=False, **load):
    return lambda f: FAULTS.append((f.__name__, f, short, etcd, load)) or f


@fault(short=True)
def kill_storage(cluster, wait):
    cluster.hosts[11].kill()
    wait(6)
    cluster.hosts[11].start()
    wait(4)


@fault(short=True)
def kill_proxy(cluster, wait):
    cluster.hosts[2].kill()
    wait(4)
    cluster.hosts[2].start()
    wait(4)


@fault()
def kill_control(cluster, wait):
    cluster.hosts[1].kill()
    wait(15)
    cluster.hosts[1].start()
    wait(5)


@fault()
def kill_any(cluster, wait):
    """One after the other, each back before the next goes."""
    for n in (12, 14, 3, 16, 13, 2):
        cluster.hosts[n].kill()
        wait(2)
        cluster.hosts[n].start()
        wait(2)


@fault(names=400, pause_s=0.03, sizes=[1, 300, 4096, 16385])
def divide_containers(cluster, wait):
    """They grow into pieces on other hosts, and go on so while hosts are killed in turn."""
    in_the_end(lambda: cluster.count('gc_pieces_split') >= 2, 'nothing is divided')
    for host in cluster.storage():
        host.kill()
        wait(2)
        host.start()
        wait(2)


@fault(short=True)
def freeze_storage(cluster, wait):
    cluster.hosts[14].freeze()
    wait(15)
    cluster.hosts[14].thaw()
    wait(5)


@fault()
def freeze_proxy(cluster, wait):
    cluster.hosts[3].freeze()
    wait(15)
    cluster.hosts[3].thaw()
    wait(5)


@fault()
def cut_zone(cluster, wait):
    """Zone 3, with the control host, from the others."""
    here, there = cluster.zone(3), cluster.zone(1) + cluster.zone(2)
    cluster.cut(here, there)
    cluster.cut(there, here)
    wait(20)
    cluster.heal()
    wait(8)


@fault(short=True)
def cut_one_way(cluster, wait):
    """Zone 2 hears zone 3, but not the other way round."""
    cluster.cut(cluster.zone(2), cluster.zone(3))
    wait(15)
    cluster.heal()
    wait(5)


@fault()
def lose_frames(cluster, wait):
    cluster.lose(2)
    wait(15)
    cluster.heal()
    wait(5)


@fault()
def lose_zone(cluster, wait):
    """Power of zone 2, with a proxy."""
    kill(cluster.zone(2))
    wait(15)
    together([h.start for h in cluster.zone(2)])
    wait(8)


@fault(policies=['ec-4-2'])
def lose_two_hosts(cluster, wait):
    """At once; copies on three devices do not promise to survive that."""
    for n in (12, 16):
        cluster.hosts[n].kill()
    wait(15)
    together([cluster.hosts[n].start for n in (12, 16)])
    wait(5)


@fault()
def jump_clocks(cluster, wait):
    """Of two storage hosts and a proxy, by an hour and by days, there and back."""
    hosts = [cluster.hosts[n] for n in (13, 15, 3)]
    for host in hosts:
        host.stop()
        host.start(faults=True)
    for shifts in ((3600, 0, 0), (0, -3600, 0), (0, 0, 40), (0, 0, -40), (0, 0, 2 * 86400), (-86400, 86400, -2 * 86400), (0, 0, 0)):
        for host, seconds in zip(hosts, shifts):
            host.shift_clock(seconds)
        wait(4)


@fault()
def restart_all(cluster, wait):
    """One after the other, without a failed request."""
    for host in cluster.hosts.values():
        host.renew()
        wait(1)


@fault()
def fill_host(cluster, wait):
    """The drives of one host."""
    cluster.hosts[11].fill()
    wait(15)
    cluster.hosts[11].unfill()


@fault()
def fill_all(cluster, wait):
    """Nothing new fits, but what is stored can be read, and deleted."""
    for host in cluster.storage():
        host.fill()
    wait(12)
    for host in cluster.storage():
        host.unfill()
    wait(8)


@fault()
def fail_reads(cluster, wait):
    """Of one drive after the other on a host: of its volumes, its index, its journal. A restart finds them sound again."""
    host = cluster.hosts[12]
    for part in ('volumes', 'index', 'journal'):
        host.kill()
        host.start(faults=True)
        wait(2)
        host.fail_reads('drive%d/data/%s' % (host.devices[0], part))
        wait(6)
        host.fail_reads('')
    host.stop()
    host.start()
    wait(4)


@fault()
def rot_in_service(cluster, wait):
    """Bits flip in the files that hold objects, while they are read."""
    host = cluster.hosts[16]
    for _ in range(3):
        host.rot('drive%d/data/volumes' % host.devices[0])
        wait(5)
    host.stop()
    host.start()
    wait(3)
    cluster.scrub()     # What nobody happened to read.


@fault()
def rot_at_rest(cluster, wait):
    """Bits flip in every other kind of file. A drive with such files stays out of service; when they are sound again, it is back."""
    host = cluster.hosts[17]
    for kind in ('journal', 'index', 'device.id'):
        name = 'drive%d/data/%s' % (host.devices[1], kind)
        host.kill()
        host.rot(name)
        host.start()
        check('event=device.kept_out device=%d ' % host.devices[1] in host.log(), 'a rotten %s is not noticed' % kind)
        wait(5)
        host.stop()
        host.rot(name)      # The same bits again.
        host.start()
        wait(2)
        check(host.log().rindex('open=2 of=2') > host.log().rindex('device.kept_out'), 'sound again, but not in service')


@fault()
def chaos(cluster, wait):
    """All of it at random, and two or three things at once: much of the time nothing can work, but nothing may go wrong. SEED=N repeats the choice."""
    seed = int(os.environ.get('SEED', random.randrange(1 << 32)))
    print('# chaos: SEED=%d' % seed)
    rng, hosts = random.Random(seed), list(cluster.hosts.values())
    for _ in range(12):
        killed, frozen = rng.sample(hosts, rng.randrange(3)), rng.sample(hosts, rng.randrange(3))
        for host in frozen:
            host.freeze()
        for host in killed:
            host.kill()
        if rng.randrange(2):
            cluster.cut(rng.sample(hosts, rng.randrange(1, 5)), rng.sample(hosts, rng.randrange(1, 5)))
        if rng.randrange(4) == 0:
            cluster.lose(5)
        wait(rng.uniform(0.5, 6))
        for host in frozen:
            if host not in killed:
                host.thaw()
        cluster.heal()
        for host in hosts:
            if rng.randrange(3) == 0:
                host.shift_clock(rng.uniform(-20, 20))
        together([lambda host=host: host.start(faults=True) for host in killed])
        wait(rng.uniform(0, 3))
    for host in hosts:
        host.shift_clock(0)
    wait(5)


def kill(hosts):
    for host in hosts:
        host.kill()


def away(cluster, wait, *nodes):
    """These hosts are off, and all can be read nevertheless."""
    kill(cluster.hosts[n] for n in nodes)
    wait(2)
    cluster.load.read_all(cluster.load.client(0), 'without hosts %s' % (nodes,))
    together([cluster.hosts[n].start for n in nodes])
    wait(3)


@fault(sizes=[16385, 60000, 262145])
def lose_zones_in_turn(cluster, wait):
    """What is written while one is away gets its copies there, without anybody asking for it, so that the next one may go."""
    kill(cluster.storage(2))
    wait(15)
    together([h.start for h in cluster.storage(2)])
    with cluster.load.rest():
        cluster.whole_rows()
        cluster.mended()
        away(cluster, wait, *[h.node for h in cluster.storage(3)])


@fault()
def add_host(cluster, wait):
    """One that the cluster has never seen gets its share; then one of another zone may fail."""
    cluster.load.scatter(100)
    cluster.add(18)
    cluster.move('add', '--node', '18')
    check(counter(cluster, 'row_fill_rows', address(18)) > 0, 'it got nothing')
    away(cluster, wait, 16)


@fault()
def remove_host(cluster, wait):
    """It is emptied; so another one may fail while it is away. Then it gets its share again, though it still has old rows."""
    cluster.load.scatter(100)
    cluster.move('set-weight', '--node', '17', '0')
    away(cluster, wait, 17, 15)
    cluster.move('set-weight', '--node', '17', '100')
    away(cluster, wait, 15)


@fault()
def replace_drive(cluster, wait):
    """A host comes back with an empty one. When that is filled, another host may fail."""
    host = cluster.hosts[12]
    cluster.load.scatter(100)
    host.kill()
    shutil.rmtree(host.drive(host.devices[0]) + '/data')
    os.mkdir(host.drive(host.devices[0]) + '/data')
    wait(3)
    host.start()
    cluster.replace(host.devices[0], host.node)
    away(cluster, wait, 16)


@fault()
def lose_drive(cluster, wait):
    """For good. When others have taken over its share, one more may fail."""
    host = cluster.hosts[13]
    cluster.load.scatter(100)
    shutil.rmtree(host.drive(host.devices[1]) + '/data')
    wait(3)
    cluster.move('remove', str(host.devices[1]))
    away(cluster, wait, 15)


@fault(etcd=True)
def lose_control_hosts(cluster, wait):
    """Each of three in turn."""
    for n in MEMBERS:
        cluster.hosts[n].kill()
        wait(5)
        cluster.hosts[n].start()
        wait(3)


@fault(etcd=True)
def lose_control_majority(cluster, wait):
    """No user or ring can change, but objects can."""
    kill(cluster.hosts[n] for n in MEMBERS[:2])
    start = time.monotonic()
    wait(25)
    check(cluster.load.figures.share(start) > 0.95, 'objects need the control store')
    together([cluster.hosts[n].start for n in MEMBERS[:2]])
    wait(8)


def main():
    report, names = Report(), sys.argv[1:]
    chosen = [f for f in FAULTS if names == ['--all'] or (f[0] in names if names else f[2])]
    groups = [[f[0] for f in chosen if f[3] == etcd] for etcd in (False, True)]
    if all(groups):     # Each has a cluster of its own.
        sys.exit(max([subprocess.run([sys.argv[0]] + group).returncode for group in groups]))
    why = missing() or (groups[1] and not shutil.which('etcd') and 'etcd (package etcd-server)')
    if why:
        report.skip('cluster of many hosts', 'needs ' + why)
        report.exit()
    enclose()
    wait = time.sleep if names else lambda seconds: time.sleep(seconds / 2)
    with Cluster(etcd=bool(groups[1])) as cluster:
        for name, run, _, _, options in chosen:
            with report.test('cluster__' + name):
                load = cluster.load = Load([2, 3], label=name, **options)
                with load:
                    wait(2)
                    start = time.monotonic()
                    run(cluster, wait)
                    load.figures.tell(name, start)
                load.check()
                cluster.in_service()
                if names:
                    cluster.whole_blobs()
        if names:
            with report.test('cluster__all_replicas_of_rows_are_alike_again'):     # Those of each fault: it had containers of its own.
                cluster.whole_rows()
        if report.failed:
            cluster.keep_logs()
    report.exit()


main()
