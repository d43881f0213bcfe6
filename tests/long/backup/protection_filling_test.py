#!/usr/bin/env tests/python
"""A server whose disk is filled after its first backup gets another, and a recovery from before that names the disk."""
import json
import tempfile
from pathlib import Path

from testkit import guest_vm
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import FakeS3
from testkit.nbd_client import Disk
from testkit.protection import ProtectedCloud, findings, moment, returned
from testkit.recovery import points
from testkit.server_lab import ServerLab

report, far = Report(), FakeS3()
far.make('vault', versioning='Enabled')


def unprotected_servers(site):
    gaps = json.loads(site.run('protect', 'status', '--json'))['unprotected']
    return [one['id'] for one in gaps if one['kind'] == 'server']


with tempfile.TemporaryDirectory() as safe:
    with ProtectedCloud(compute=True) as old, \
            report.test('a new server is backed up again when it is filled', essential=True):
        Path(safe, 'small.raw').write_bytes(guest_vm.small_image())
        lab = ServerLab(old, safe + '/small.raw')
        recover = old.add_target(far, safe)
        old.run('protect', 'start', 'far', '--all')
        lab.new_flavor('parts', **{'OS-FLV-EXT-DATA:ephemeral': 1})
        server = lab.create(flavorRef='parts', block_device_mapping_v2=[
            {'source_type': 'blank', 'destination_type': 'volume', 'volume_size': 1, 'boot_index': -1}])
        lab.reach(server, 'ACTIVE')
        until('the server has a backup', lambda: unprotected_servers(old) == [], 120)
        old.run('cluster', 'backups', '--now')
        then, (volume,) = moment(), lab.show(server)['os-extended-volumes:volumes_attached']
        lab.act(server, 'os-stop', 'SHUTOFF', {})
        with Disk(old.base + 9, volume['id']) as disk:
            disk.write(0, payload('data', 4096))
        until('the status names the server', lambda: unprotected_servers(old) == [server], 15)
        until('the server has another backup', lambda: unprotected_servers(old) == [], 120)
        check(len(points(lab.api, 'source_id=' + server)) == 2)
        old.run('protect', 'now')   # The volume is still new after that.
        with Disk(old.base + 9, volume['id']) as disk:
            disk.write(0, payload('more', 1 << 20) * 17)
        until('the status names the server again', lambda: unprotected_servers(old) == [server], 60)
    with ProtectedCloud() as stage, report.test('a recovery from before the second backup names the empty volume'):
        result = stage.run(*recover, '--rehearsal', '--as-of', then, '--json', status=3)
        check(('empty', 'volume') in [one[:2] for one in findings(result)] and ('server', 'guest') in returned(result))
report.exit()
