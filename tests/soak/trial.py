"""One cluster of the soak: its layout, its faults, and the promises that are checked between them.

All draws come from the seed and none depends on timing, so a seed gives the same cluster and the same faults."""
import contextlib
import filecmp
import json
import os
import random
import shutil
import subprocess
import tempfile
import time
import traceback

from checker import RECOVERY_S, STALL_S, stamp
from control import Control
from objects import Objects
from testkit.cloud import PROGRAM, check
from testkit.load import Wrong
from testkit.rack import Rack
from traffic import Traffic
from volumes import BLOCKS, LARGE, Volume

POLICIES = ('replicated-3', 'ec-4-2')
DRIVE_MIB = 8192            # Sparse.
POLL_S = 0.1
PROGRESS_S = 30
HOUR, DAY, YEAR = 3600, 86400, 365 * 86400
WRONG_BY = (3, 45, 150, HOUR, 2 * HOUR, 3 * DAY, YEAR, 20 * YEAR)
# Where all clocks go together. Certificates last longer, and etcd, which checks them too, keeps the true time.
COMMON_OFFSETS = (0, 90, -90, 2 * HOUR, -2 * HOUR, 20 * DAY, -20 * DAY)
FAULTS = {'kill': 4, 'kill_writer': 2, 'stop': 3, 'freeze': 1, 'partition': 2, 'slow': 4, 'clock_moment': 2,
          'clock_long': 2, 'clock_boot': 2, 'clock_and_kill': 1, 'clock_all': 1}      # Name -> weight.
SIGNALS = ('ok-to-stop', 'health', 'tolerates')


def say(text):
    print('%s %s' % (stamp(time.time())[:8], text), flush=True)


def draw_drives(rng):
    """Drives for each machine, with which ec-4-2 needs no more than two fragments on one."""
    machines = rng.choice((3, 3, 4, 5))
    while True:
        drives = [rng.randint(1, 4 if machines == 3 else 3) for _ in range(machines)]
        if sum(min(d, 2) for d in drives) >= 6:
            return drives


class Ended(Exception):
    """A client has a finding."""


class Trial:
    def __init__(self, seed, seconds, pause_s, faults, signals, older=None):
        self.seed, self.seconds, self.pause_s, self.older = seed, seconds, pause_s, older
        self.faults, self.signals, self.rng = faults, signals, random.Random(seed)
        drives = draw_drives(self.rng)
        loops = [self.rng.choice((2, 2, 3, 4)) for _ in drives]
        say('seed %d: %d machines, XFS drives %s, loops %s' % (seed, len(drives), drives, loops))
        settings = [{'loops': n, 'memory': 1024, 'nbd-listen': '0.0.0.0', 'nbd-credentials': 'false'} for n in loops]
        self.rack = Rack(len(drives), drives, ' '.join(POLICIES), older or PROGRAM, settings, drive_mib=DRIVE_MIB,
                         xfs=True, logs='soak/%d' % seed)
        self.traffic, self.volumes, self.said, self.count = None, [], '', 0

    def run(self):
        """Returns the findings."""
        shutil.rmtree(self.rack.logs, ignore_errors=True)
        with self.rack:
            self.traffic = traffic = Traffic(self.rack, self.seed, self.pause_s)
            self.volumes = [Volume(traffic, policy) for policy in POLICIES]
            traffic.start(*self.volumes, Control(traffic), Objects(traffic, POLICIES))
            try:
                self.exercise()
                self.conclude()
            except Ended:
                pass
            except Wrong as error:
                traffic.findings.add(str(error))
            except Exception:
                traffic.findings.add(traceback.format_exc())
            findings = list(traffic.findings.all)
            traffic.stop.set()
            say('%d faults; %d requests failed; succeeded: %s' % (
                self.count, len(traffic.failures), ', '.join('%d %s' % (n, k) for k, n in traffic.succeeded.items())))
            if findings or os.environ.get('KEEP'):
                self.keep_evidence(findings)
            return findings

    def exercise(self):
        end = time.monotonic() + self.seconds
        self.wait(3)
        if self.older:
            self.upgrade()
        while time.monotonic() < end:
            name = self.rng.choices(self.faults, [FAULTS[f] for f in self.faults])[0]
            victim = self.rng.choice(self.rack.machines)
            self.await_signal(self.rng.choice(self.signals), victim)
            self.count += 1
            getattr(self, name)(victim)

    def conclude(self):
        """Health returns to OK under load. Then all is read through each proxy."""
        for machine in self.rack.machines:
            self.await_answer('health is not OK on machine %d' % machine.node, lambda: self.unhealthy(machine))
        self.traffic.finish()
        for machine in self.rack.machines:
            self.nothing_lost(machine, 'at the end')
            count = self.traffic.read_back([machine], 'at the end')
        self.wait(0)
        say('health is OK, nothing is lost, and each proxy returns all %d items' % count)

    def wait(self, seconds):
        for machine in self.traffic.sound():
            if not machine.running():
                raise Wrong('machine %d ended with status %s' % (machine.node, machine.process.process.returncode))
        if self.traffic.findings.any.wait(seconds):
            raise Ended()

    # What the product says.

    def await_answer(self, what, objection):
        began, told = time.monotonic(), 0
        while why := objection():
            waited = time.monotonic() - began
            if waited > RECOVERY_S:
                raise Wrong('after %d s, %s: %s' % (RECOVERY_S, what, why))
            if waited > told + PROGRESS_S:
                told = waited
                say('for %d s, %s: %s' % (waited, what, why))
            self.wait(POLL_S)

    def unhealthy(self, machine):
        health = machine.health()
        if self.traffic.clocks_stepped and any(c['name'] == 'backup_overdue' for c in health['checks']):
            # Weeks have passed on all clocks, so the warning is right. This is its fix.
            with tempfile.TemporaryDirectory() as folder:
                machine.command('cluster', 'backup', folder + '/backup')
        return health['status'] != 'OK' and json.dumps(health)

    def intolerant(self, machine):
        done = machine.command('cluster', 'status', '--json', status=None)
        policies = json.loads(done.stdout or '{}').get('policies')
        if not policies:
            return 'no policies in the status: ' + done.stderr
        return [(p['name'], p['tolerates_now']) for p in policies if p['tolerates_now']['hosts'] < 1]

    def await_signal(self, signal, victim):
        """Returns at the moment when the product says that the victim may go."""
        asked, began = self.rng.choice(self.rack.machines), time.monotonic()
        if signal == 'health':
            self.await_answer('health is not OK on machine %d' % asked.node, lambda: self.unhealthy(asked))
        elif signal == 'tolerates':
            self.await_answer('machine %d tolerates no host' % asked.node, lambda: self.intolerant(asked))
        else:
            done = asked.command('cluster', 'ok-to-stop', '--node', victim.node, '--wait', '--timeout', RECOVERY_S,
                                 status=None, timeout=RECOVERY_S + 60)
            if done.returncode:
                raise Wrong('ok-to-stop --node %d --wait on machine %d: exit status %d: %s' % (
                    victim.node, asked.node, done.returncode, (done.stdout + done.stderr)[-1500:]))
        self.wait(0)
        self.said = '%s on machine %d, after %.1f s' % (signal, asked.node, time.monotonic() - began)

    def nothing_lost(self, machine, when):
        done = machine.command('repair', 'lost', '--json', status=None)
        check(done.stdout, 'repair lost %s: %s' % (when, done.stderr))
        lost = json.loads(done.stdout)
        if lost['entries'] or lost['partitions_unavailable']:
            raise Wrong('repair lost on machine %d %s: %s' % (machine.node, when, json.dumps(lost)[:1500]))

    # Faults. Each returns with all machines running, and all clocks alike.

    def announce(self, text):
        say('fault %d: %s [%s]' % (self.count, text, self.said))

    def without(self, victim, how):
        """Everything is readable while the victim is away, and the clients write on."""
        self.announce('machine %d %s' % (victim.node, how))
        end, others = time.monotonic() + self.rng.choice((0, 5, 10, 20)), self.rack.others(victim)
        when = 'while machine %d %s [%s]' % (victim.node, how, self.said)
        self.traffic.read_back(others, when)
        self.wait(max(end - time.monotonic(), 0))
        self.nothing_lost(self.rng.choice(others), when)

    def kill(self, victim):
        with self.traffic.outages.of(victim.node):
            victim.kill()
            self.without(victim, 'is killed')
            victim.start()

    def kill_writer(self, victim):
        volume, first = self.rng.choice(self.volumes), self.rng.randrange(BLOCKS - LARGE)
        with self.traffic.outages.of(victim.node):
            volume.interrupt_write(victim, first, victim.kill, self.rng.uniform(0, 0.02))
            self.without(victim, 'is killed in a write to ' + volume.name)
            victim.start()

    def stop(self, victim):
        with self.traffic.outages.of(victim.node):
            victim.stop()
            self.without(victim, 'is stopped')
            victim.start()

    def freeze(self, victim):
        with self.traffic.outages.of(victim.node):
            victim.freeze()
            self.without(victim, 'is frozen')
            victim.thaw()

    def partition(self, victim):
        with self.traffic.outages.of(victim.node):
            self.rack.cut([victim], self.rack.machines)
            self.rack.cut(self.rack.machines, [victim])
            self.without(victim, 'is cut off')
            self.rack.heal()

    def slow(self, victim):
        seconds = self.rng.choice((10, 20, 30))
        with self.traffic.outages.of(victim.node), victim.slowed():
            self.announce('machine %d is paused for 0.4 s of every 0.5 s, for %d s' % (victim.node, seconds))
            self.wait(seconds)

    @contextlib.contextmanager
    def wrong_clocks(self, machines, how):
        offset = self.rng.choice(WRONG_BY) * self.rng.choice((1, 1, -1))
        for machine in machines:
            machine.shift_clock(self.traffic.common_offset + offset)
        self.announce('the clock of machine %s is off by %+d s %s' % (
            ' and '.join(str(m.node) for m in machines), offset, how))
        yield
        for machine in machines:
            machine.shift_clock(self.traffic.common_offset)

    def minority(self, victim):
        more = self.rng.randrange((len(self.rack.machines) - 1) // 2)
        return [victim] + self.rng.sample(self.rack.others(victim), more)

    def watch_clocks(self):
        """Long enough for a stall to show, which the next outage would excuse."""
        self.wait(STALL_S + 3)

    def clock_moment(self, victim):
        with self.wrong_clocks(self.minority(victim), 'for a moment'):
            self.wait(self.rng.uniform(0.5, 3))
        self.watch_clocks()

    def clock_long(self, victim):
        seconds = self.rng.choice((20, 40, 70))
        with self.wrong_clocks(self.minority(victim), 'for %d s' % seconds):
            self.wait(seconds)
            self.traffic.read_back([victim], 'through a machine with a wrong clock')
        self.watch_clocks()

    def clock_boot(self, victim):
        with contextlib.ExitStack() as clocks:
            with self.traffic.outages.of(victim.node):
                self.rng.choice((victim.kill, victim.stop))()
                clocks.enter_context(self.wrong_clocks([victim], 'at boot'))
                victim.start()
            self.wait(self.rng.choice((20, 30)))
        self.watch_clocks()

    def clock_and_kill(self, victim):
        second = self.rng.choice(self.rack.others(victim))
        with self.wrong_clocks([victim], 'during the next fault'):
            self.watch_clocks()
            # Health rightly warns of the clock.
            self.await_signal(self.rng.choice([s for s in self.signals if s != 'health'] or ['tolerates']), second)
            self.kill(second)
        self.watch_clocks()

    def clock_all(self, _):
        traffic = self.traffic
        offset = self.rng.choice([o for o in COMMON_OFFSETS if o != traffic.common_offset])
        self.announce('all clocks are corrected by %+d s' % (offset - traffic.common_offset))
        traffic.clocks_stepped, traffic.common_offset = True, offset
        for machine in self.rack.machines:
            machine.shift_clock(offset)
        self.wait(2 * STALL_S)

    def upgrade(self):
        """As docs/operations/upgrade.md says, with the package's steps. No read may fail."""
        began = time.time()
        for machine in self.rack.machines:
            machine.install(PROGRAM)
            machine.command('cluster', 'maintenance', 'on', '--node', machine.node, '--wait', '--timeout', RECOVERY_S,
                            timeout=RECOVERY_S + 60)
            say('machine %d is upgraded' % machine.node)
            with self.traffic.outages.of(machine.node):
                machine.renew()
            check(filecmp.cmp('/proc/%d/exe' % machine.process.process.pid, PROGRAM, shallow=False),
                  'machine %d does not run the new program' % machine.node)
            self.await_answer('maintenance does not end', lambda: machine.command(
                'cluster', 'maintenance', 'off', '--node', machine.node, status=None).returncode)
        self.await_answer('plain HTTP cannot be kept', lambda: self.rack.machines[0].command(
            'cluster', 'plain-http', 'keep', status=None).returncode)
        self.traffic.read_back(self.rack.machines, 'after the upgrade')
        for at, kind, name, node, error in list(self.traffic.failures):
            # A restart closes NBD connections, and their clients connect again.
            reconnect = name.startswith('volume-') and isinstance(error, (EOFError, ConnectionError))
            if at >= began and not reconnect and (kind == 'listing' or 'read' in kind):
                raise Wrong('a read failed in the upgrade: %s %s of %s via machine %d: %r' % (
                    stamp(at), kind, name, node, error))

    def keep_evidence(self, findings):
        self.rack.keep_logs()
        self.traffic.write_failures(self.rack.logs + '/failed-requests')
        with open(self.rack.logs + '/findings', 'w') as f:
            f.writelines(finding + '\n' for finding in findings)
        with open(self.rack.logs + '/status', 'w') as f:
            for machine in self.rack.machines:
                for command in ('health', 'cluster status', 'repair status', 'repair lost'):
                    f.write('== machine %d: ringstack %s\n' % (machine.node, command))
                    try:
                        done = machine.command(*command.split(), status=None, timeout=10)
                    except subprocess.TimeoutExpired:
                        f.write('no answer\n')
                        break
                    f.write(done.stdout + done.stderr)
