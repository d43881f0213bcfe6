#!/usr/bin/env tests/python
"""Goal: on three machines with the managed etcd, no restore takes the rings, drives or policies back, whichever
machine it runs on; backups are automatic; and a new cluster takes over the records of a destroyed one."""
import json
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit import members
from testkit.advice import following
from testkit.cloud import PROGRAM, Report, check, until, until_seen
from testkit.hosts import DRIVE_MIB, ROOM, enclose
from testkit.rack import Rack, mount_drive
from testkit.rack_data import cinder, fill_volume, read_volume
from testkit.rack_holdings import Holdings, call, create, removals

KEY = ROOM + '/recovery-key'
SAMPLE_KEY = 'RSK1-CHJPC-SV8D5-N6PV3-DDSQQ-0WBJE-DT7AX-KQT43-33S2C'
MOVE_S = 300


def ask(machine, *words):
    return json.loads(machine.command('cluster', *words, '--json').stdout)


def epochs(machine):
    return {ring['name']: ring['epoch'] for ring in machine.status()['rings']}


def lose_etcd(rack):
    for machine in rack.machines:
        if machine.running():
            machine.kill()
        shutil.rmtree(machine.data + '/etcd')


def restore_words(machine, *options):
    return 'cluster', 'restore', '--config', machine.dir + '/conf', '--recovery-key', KEY, *options


def start_all(rack):
    for machine, start in [(machine, machine.launch()) for machine in rack.machines]:
        machine.await_ready(start)
    rack.in_service()
    until_seen('the comparison', lambda: ask(rack.machines[0], 'restore-report'),
               lambda seen: not seen['restore']['pending'], 120)


def await_health(machine, *wanted):
    until_seen('health', lambda: machine.health()['checks'], lambda seen: [c['name'] for c in seen] == list(wanted),
               MOVE_S,
               pause=2)


def test_new_drive(rack, held):
    a, b, _ = rack.machines
    backup = ask(a, 'backups', '--now')['destinations'][0]['backups'][0]['name']
    a.kill()
    before = epochs(b)
    b.drives.append(b.drive(5))
    mount_drive(b.drives[-1], DRIVE_MIB, xfs=False)
    drive = ask(b, 'add-drive', b.drives[-1], '--weight', 1)['drives'][0]['id']
    b.command('ring', 'add', drive)
    b.command('ring', 'apply')
    newest = until_seen('the rings change', lambda: epochs(b), lambda seen: all(seen[n] > before[n] for n in seen),
                        MOVE_S)
    volume = create(b, 'volume', size=1, name='newer')
    disk, blocks = fill_volume(b, volume)
    disk.__exit__()
    lose_etcd(rack)
    a.command(*restore_words(a, backup))
    start_all(rack)
    check(all(epoch >= newest[name] for name, epoch in epochs(a).items()), (epochs(a), newest))
    until_seen('the rings settle', lambda: a.status('ring')['rings'],
               lambda seen: not any(ring['moving'] + ring['moves_later'] for ring in seen), MOVE_S, pause=2)
    check(all(any(d['id'] == drive and d['weight'] for d in ring['devices']) for ring in a.status('ring')['rings']))
    held.verify(a)
    check(cinder(a, 'GET', '/volumes/' + volume)['volume']['status'] == 'available')
    read_volume(a, volume, blocks)
    await_health(a, 'restore_report')
    a.command('cluster', 'restore-report', '--dismiss')
    await_health(a)
    return backup


def test_fresh_ring(rack, held, backup):
    """The power fails as soon as the drives go by a new index ring."""
    a, b, _ = rack.machines
    adopted = b.counter('row_move_adopted')
    a.command('ring', 'set-weight', 0, a.status('ring')['rings'][0]['devices'][0]['weight'] * 1.2)
    applying = subprocess.Popen([*a.process.before, PROGRAM, 'ring', 'apply', '--data', a.data],
                                stdout=subprocess.DEVNULL)
    until('a drive adopts it', lambda: b.counter('row_move_adopted') > adopted, MOVE_S, pause=0.001)
    for machine in rack.machines:
        machine.signal(9)
    applying.wait()
    lose_etcd(rack)
    a.command(*restore_words(a, backup))
    start_all(rack)
    held.verify(a)
    until_seen('the rings settle', lambda: a.status('ring')['rings'],
               lambda seen: not any(ring['moving'] + ring['moves_later'] for ring in seen), MOVE_S, pause=2)


def test_removed_policy(rack, held, backup):
    a, _, c = rack.machines
    a.command('ring', 'limit', '1G')
    a.command('cluster', 'set-default', 'ec-2-1')
    a.command('cluster', 'remove-policy', 'replicated-3', '--move-to', 'ec-2-1')
    until_seen('the removal ends', lambda: removals(a), lambda seen: not seen, MOVE_S, pause=1)
    lose_etcd(rack)
    interrupted = subprocess.Popen([*c.process.before, PROGRAM, *restore_words(c, backup), '--data', c.data],
                                   stdout=subprocess.DEVNULL)
    until('its etcd starts', Path(c.data, 'etcd/data/member').exists)
    c.signal(9)
    interrupted.wait()
    until('its processes end', lambda: not c.pids())
    c.command(*restore_words(c, backup, '--replace'))
    start_all(rack)
    held.verify(a)
    check(held.shown_policies(a) == {'ec-2-1'}, held.shown_policies(a))


def test_automatic(rack):
    a, b, c = rack.machines
    a.kill()
    call(b, 0, 'POST', '/v3/users', {'user': {'name': 'latest'}})
    seen = set(Path(c.drives[1], 'control-backups').iterdir())

    def backed_up():
        for file in set(Path(c.drives[1], 'control-backups').glob('*[0-9a-f]')) - seen:
            seen.add(file)
            with tempfile.TemporaryDirectory(dir=ROOM) as scratch:
                said = subprocess.run([PROGRAM, 'cluster', 'restore', file, '--recovery-key', KEY, '--data', scratch],
                                      check=True, capture_output=True, text=True).stdout
            if 'latest' in said:
                return shutil.copy(file, ROOM + '/rescued')
    until_seen('a backup with the change', backed_up, bool, 300, pause=2)


def test_new_cluster(rack):
    a = rack.machines[0]
    old = rack.machines[1].status()['cluster']
    lose_etcd(rack)
    for machine in rack.machines:
        shutil.rmtree(machine.data)
        Path(machine.dir, 'conf').unlink()
        Path(machine.dir, 'log').write_text('')
        subprocess.run(['find', *machine.drives, '-mindepth', '1', '-delete'], check=True)
    rack.form()
    own = a.status()['cluster']
    lose_etcd(rack)
    a.command(*restore_words(a, ROOM + '/rescued', '--import', '--reset-admin'))
    start_all(rack)
    check(a.status()['cluster'] == own != old)
    check(b'latest' in call(rack.machines[2], 0, 'GET', '/v3/users'))
    check({v['status'] for v in cinder(a, 'GET', '/volumes/detail')['volumes']} == {'error'})
    held = Holdings(a)
    held.verify(rack.machines[1])
    held.disk.__exit__()
    await_health(a, 'restore_report')


def test_storage_node(top):
    """A storage node may not change the members, so it can only keep its copy and say so."""
    one, two = members.Machine(top, 'one'), members.Machine(top, 'two')
    one.drives = []
    two.drives.append(top + '/two-drive3')    # replicated-2 keeps its metadata on three.
    restore = 'restore', top + '/backup', '--config', one.config, '--replace'
    try:
        token = one.init('--etcd', 'none', '--roles', 'control proxy', '--policies', 'replicated-1')
        started = members.start(one)
        two.join(token)
        members.wait(members.start(two))
        members.wait(started)
        members.run('backup', top + '/backup', '--data', one.data)
        members.run('add-policy', 'replicated-2', '--data', one.data)
        copy = Path(two.drives[0], 'control-copy')
        until('the copy has it', lambda: copy.exists() and b'ring/object-replicated-2' in copy.read_bytes())
        one.process.kill()
        two.process.kill()
        Path(one.data, 'control-copy').unlink()
        for drive in two.drives:    # As if they were in another machine.
            Path(drive).rename(drive + '.away')
        check('warning' in members.run(*restore))
        for drive in two.drives:
            Path(drive + '.away').rename(drive)
        members.wait(members.start(one, two))
        with following(one, rings_behind="repeat 'ringstack cluster restore' with --drive DIR"):
            check(b'ring/object-replicated-2' in copy.read_bytes())
            one.process.kill()
            two.process.kill()
            members.run(*restore, '--drive', two.drives[0])
            members.wait(members.start(one, two))
        check('replicated-2' in [policy['name'] for policy in one.status()['policies']])
    finally:
        one.process.stop()
        two.process.stop()


def test_other_data_directory(top):
    """A directory that happens to be named data does not get the store of the installed node."""
    Path(top, 'data').mkdir()
    samples = Path(__file__).resolve().parents[2] / 'compat'
    configured = ('mount -t tmpfs none /etc && mkdir /etc/ringstack && printf "%s\\n" [self] "roles = storage" '
                  f'"data = {top}/own" [etcd] "own = true" > /etc/ringstack/node.conf')
    installed = 'mount -t tmpfs none /etc && mount -t tmpfs none /var/lib && mkdir -p /var/lib/ringstack/etcd'
    for prepare, why in (configured, 'control role'), (installed, 'own etcd'):
        done = subprocess.run(['unshare', '-m', 'sh', '-c', prepare + ' && exec "$@"', 'sh', PROGRAM, 'cluster',
                               'restore', samples / 'control-backup', '--recovery-key', '-'],
                              cwd=top, input=SAMPLE_KEY, capture_output=True, text=True)
        check(done.returncode == 1 and why in done.stderr, done)


def main():
    enclose()
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    report = Report()
    with report.test('a_directory_named_data__is_not_taken_for_the_nodes'):
        test_other_data_directory(tempfile.mkdtemp(dir=ROOM))
    with report.test('a_storage_node__keeps_its_newer_copy'):
        test_storage_node(tempfile.mkdtemp(dir=ROOM))
    with Rack(policies='replicated-3 ec-2-1', logs='control_restore',
              settings={'nbd-listen': '0.0.0.0', 'nbd-credentials': 'false', 'gc-grace': 1}) as rack:
        Path(KEY).write_text(rack.machines[0].command('cluster', 'recovery-key', 'create', '--replace').stdout)
        held = Holdings(rack.machines[0])
        held.disk.__exit__()
        with report.test('a_machine_that_missed_a_new_drive__restores', essential=True):
            backup = test_new_drive(rack, held)
        with report.test('a_ring_that_drives_have_just_adopted__is_restored', essential=True):
            test_fresh_ring(rack, held, backup)
        with report.test('a_removed_policy__stays_removed_after_an_interrupted_restore', essential=True):
            test_removed_policy(rack, held, backup)
        with report.test('a_change__is_backed_up_in_five_minutes_with_a_machine_down', essential=True):
            test_automatic(rack)
        with report.test('a_new_cluster__takes_over'):
            test_new_cluster(rack)
    report.exit()


if __name__ == '__main__':
    main()
