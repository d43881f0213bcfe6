#!/usr/bin/env tests/python
"""Servers on disks that are still being restored: a damaged backup, a restart, a deletion, and a disaster."""
import errno
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

from testkit.advice import following
from testkit.cloud import Report, check, counter, until
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import flip
from testkit.lazy_restores import FAR, HELD, HELD_PART, LINE, NEAR, Contents, hold_part, start_server
from testkit.protection import ProtectedCloud, findings
from testkit.recovery import answer, command, points, reaches, stored
from testkit.server_lab import ServerLab
from testkit.server_points import forget

CHUNK = 65536
report, far = Report(), FakeS3()
vault = far.make('vault')
stalls = threading.Condition(far.lock)   # The target answers others meanwhile.


def begin(point):
    restore = answer(lab.api, 'backup', 'restore', point['id'], '--detach')
    lab.reach(restore['server_id'], 'ACTIVE')
    return '/restores/' + restore['id'], restore['server_id'], Contents(lab.cloud, restore['volume_ids'][1])


def shown(path):
    return lab.api.ok(200, 'GET', path)['restore']


def check_only_the_chunk_fails(contents):
    with contents.disk() as disk:
        check(disk.read(HELD + CHUNK, CHUNK) == contents.data[HELD][CHUNK:2 * CHUNK])
        try:
            check(False, disk.read(HELD, 512))
        except OSError as error:
            check(error.errno == errno.EIO, error)


def vanish_at_part(method, key, query):
    """From the first request for the held part on, the target has no object of that backup."""
    if not key.endswith(HELD_PART):
        return None
    far.refuse = lambda _, name, __: (404, 'NoSuchKey') if key.split('/')[-2] in name else None
    return far.refuse(method, key, query)


def stall_last_part(method, key, query):
    if key.endswith('/part-000003'):
        stalls.wait_for(lambda: far.refuse is not stall_last_part)


def stall_held_part(method, key, query):
    if key.endswith(HELD_PART):
        stalls.wait_for(lambda: far.refuse is not stall_held_part)


def hold_buckets_and_part(method, key, query):
    return (503, 'SlowDown') if 'bucket' in key else hold_part(method, key, query)


with tempfile.TemporaryDirectory() as safe:
    with ProtectedCloud(compute=True) as old:
        recover = old.add_target(far, safe)
        lab, original, volume = start_server(old)
        command(lab.api, 'bin', 'off')
        point = answer(lab.api, 'backup', 'create', '--server', original, '--target', 'far')
        with report.test('writes survive a kill and a stop, and a deletion ends the fill'):
            far.refuse = hold_part
            path, server, contents = begin(point)
            doomed_path, doomed, gone = begin(point)
            lab.delete(doomed)
            reaches(lab.api, doomed_path, 'error')
            until('its volume is gone', lambda: gone.volume not in str(stored(lab.api, 'volumes')))
            contents.write(HELD, 0, 4096)
            contents.trim(HELD, 8192, 4096)
            lab.restart()
            old.process.stop()
            old.process.start()
            far.refuse = None
            reaches(lab.api, path, 'completed')
            contents.verify()
            lab.delete(server)
        with report.test('health names a read at a target that hangs, before any request has failed'):
            far.refuse = stall_held_part
            path, server, contents = begin(point)
            with ThreadPoolExecutor() as pool:
                read = pool.submit(contents.verify, HELD)
                try:
                    until('health names the read', lambda: 'has taken over' in str(old.health('restore_blocked')), 50)
                finally:
                    with stalls:
                        far.refuse = None
                        stalls.notify_all()
                read.result()
            reaches(lab.api, path, 'completed')
            lab.delete(server)
        with report.test('a lazy volume takes no read-only attachment'):
            far.refuse = hold_part
            path, server, contents = begin(point)
            lab.api.ok(202, 'POST', f'/servers/{server}/action', {'os-stop': None})
            lab.reach(server, 'SHUTOFF')
            lab.api.ok(202, 'DELETE', f'/servers/{server}/os-volume_attachments/{contents.volume}')
            url = '//v3/volumes/' + contents.volume
            until('it is detached',
                  lambda: lab.api.ok(200, 'GET', url, service='volume')['volume']['status'] == 'available')
            attach = {'os-attach': {'host_name': 'h', 'mountpoint': '/dev/vdb', 'mode': 'ro'}}
            check('being restored' in str(lab.api.ok(400, 'POST', url + '/action', attach, service='volume')))
            far.refuse = None
            reaches(lab.api, path, 'completed')
            lab.delete(server)
            lab.api.ok(202, 'DELETE', url, service='volume')
        with report.test('a backup that vanishes for a while is not damaged'):
            far.refuse = vanish_at_part
            path, server, contents = begin(point)
            causes = until('the fill has failed', lambda: old.health('restore_blocked'), 120)
            far.refuse = None
            check('lacks blocks' not in str(causes), causes)
            reaches(lab.api, path, 'completed')
            contents.verify()
            lab.delete(server)
        with report.test('damage costs only its chunk, until that is overwritten'):
            flip(*vault.current(HELD_PART).values())
            far.refuse = stall_last_part
            path, server, contents = begin(point)
            doomed_path, doomed, _ = begin(point)
            try:
                until('health tells before the fill ends', lambda: 'damaged' in str(old.health('restore_blocked')), 60)
            finally:
                with stalls:
                    far.refuse = None
                    stalls.notify_all()
            contents.write(FAR, 512, 512)
            check('damaged' in reaches(lab.api, path, 'error')['fail_reason'])
            check_only_the_chunk_fails(contents)
            reaches(lab.api, doomed_path, 'error')
            lab.delete(doomed)
            completed = counter(old, 'restores_completed')
            with following(old, restore_blocked='restore an older backup'):
                contents.write(HELD, 0, CHUNK)
            until('the restore is completed', lambda: shown(path)['status'] == 'completed')
            forget(lab, point)
            check(counter(old, 'restores_completed') == completed)   # The restore has counted as failed.
            check(not shown(path)['fail_reason'] and shown(doomed_path)['status'] == 'error')
            contents.verify()
            lab.delete(server)
        check([old.client().call('PUT', name, b'')[0] for name in ('/box', '/box/thing')] == [201, 201])
        old.run('protect', 'start', 'far', '--all')
        older = next(saved for saved in points(lab.api) if saved['status'] == 'available')
        older_parts = set(vault.current(HELD_PART))
        newest = Contents(old, volume)
        newest.write(HELD, 0, CHUNK)
        old.run('protect', 'now')
    with ProtectedCloud(compute=True) as new, \
            report.test('after a disaster, the server runs before its data and the buckets'):
        far.refuse = hold_buckets_and_part
        with subprocess.Popen(new.command(*recover, '--rehearsal', '--no-space-check')) as recovery:
            try:
                until('the fill has begun', lambda: 'disk.open' in new.log())
                lab, contents = ServerLab(new, None), Contents(new, volume)
                contents.data = newest.data
                lab.reach(original, 'ACTIVE')
                lab.says(original, LINE)
                contents.write(HELD, 4096, 4096)
                contents.verify(NEAR, FAR)
                check(new.client().call('GET', '/box/thing')[0] == 404)
                far.refuse = hold_part
                until('the bucket is back', lambda: new.client().call('GET', '/box/thing')[0] == 200)
                until('the recovery waits', lambda: 'recovery.retrying kind=server' in new.log())
                check(recovery.poll() is None)
                far.refuse = None
                check(recovery.wait(300) == 0)
            finally:
                recovery.kill()
        far.outage = 503, 'SlowDown'
        contents.verify()
    far.outage = far.refuse = None
    flip(*(part for key, part in vault.current(HELD_PART).items() if key not in older_parts))
    with ProtectedCloud(compute=True) as new, \
            report.test('without the early start, an older backup replaces a damaged one'):
        done = subprocess.run(new.command(*recover, '--rehearsal', '--no-early-start', '--json'),
                              stdout=subprocess.PIPE, timeout=300)
        check(done.returncode == 3 and {found[0] for found in findings(done.stdout)} - {'changed'} == {'older'}, done)
        ServerLab(new, None).reach(original, 'ACTIVE')
        Contents(new, volume).verify()
    with ProtectedCloud(compute=True) as new, \
            report.test('a damaged disk keeps its writes, and the older point restores'):
        done = subprocess.run(new.command(*recover, '--json'), stdout=subprocess.PIPE, timeout=300)
        check(done.returncode == 3 and findings(done.stdout) == [('incomplete', 'disk-of-server', 'guest')], done)
        lab, damaged = ServerLab(new, None), Contents(new, volume)
        check_only_the_chunk_fails(damaged)
        damaged.write(FAR, 0, 4096)
        path, server, contents = begin(older)
        reaches(lab.api, path, 'completed')
        contents.verify()
        damaged.verify(FAR)
report.exit()
