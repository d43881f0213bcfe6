#!/usr/bin/env tests/python
"""The bytes of a volume's jobs reach the drives under the job's name, class and volume."""
import json
import os

from testkit import cinder
from testkit.cloud import Cloud, Report, check, payload, until
from testkit.lab import on
from testkit.nbd_client import Disk
from testkit.small_drives import metrics

SIZE = 4 << 20


def written(cloud, flow_class):
    name = f'ringstack_class_bytes_total{{class="{flow_class}",resource="drive_write"}}'
    return sum(float(line.split()[1]) for line in metrics(cloud.base).splitlines() if line.startswith(name))


def check_job(cloud, start, job, flow_class, volume):
    def count_writes():
        seen = json.loads(on(cloud, 'top', '--json'))
        return {(row['name'], row.get('project')): round(row['write_bytes_per_s'] * seen['seconds'])
                for row in seen['jobs'] + seen['volumes']}

    def is_shown():
        now = count_writes()
        return all(now.get(key, 0) - earlier.get(key, 0) >= SIZE for key in ((job, None), (volume, 'admin')))

    before, earlier = written(cloud, flow_class), count_writes()
    answer = start()
    until(f'{job} of {volume} is shown', is_shown, pause=0.3)
    check(written(cloud, flow_class) - before >= SIZE)
    return answer


def test_jobs(cloud, report):
    api = cinder.Api(cloud)
    source, target = api.volume(name='source')['id'], api.volume(name='target')['id']
    attached = api.action('/volumes/' + source, 'os-initialize_connection', {'connector': {}}, 200)
    with Disk(cloud.base + 9, attached['connection_info']['data']['name']) as disk:
        disk.write(0, payload('jobs', SIZE))

    with report.test('a backup is background work', essential=True):
        body = {'backup': {'volume_id': source, 'force': True}}
        made = check_job(cloud, lambda: api.ok(202, 'POST', '/backups', body), 'backup', 'background', 'source')
        backup = '/backups/' + made['backup']['id']
        api.until(backup, 'available')
    with report.test('a restore is bulk work', essential=True):
        body = {'restore': {'volume_id': target}}
        check_job(cloud, lambda: api.ok(202, 'POST', backup + '/restore', body), 'restore', 'bulk', 'target')
        api.until('/volumes/' + target, 'available')
    with report.test('a retype is bulk work'):
        coded = {'name': 'coded', 'extra_specs': {'ringstack:storage_policy': 'ec-4-2'}}
        api.ok(200, 'POST', '/types', {'volume_type': coded})
        body = {'new_type': 'coded', 'migration_policy': 'on-demand'}
        check_job(cloud, lambda: api.action('/volumes/' + target, 'os-retype', body), 'volume-copy', 'bulk', 'target')


def test_window(cloud):
    def list_buckets():
        return json.loads(on(cloud, 'top', '--json'))['buckets']

    swift = cloud.client()
    check(swift.call('PUT', '/c')[0] == 201)
    until('work that goes on is shown', lambda: swift.call('PUT', '/c/o', b'x') and list_buckets(), pause=0.3)
    until('work that has ended leaves', lambda: not list_buckets(), pause=0.3)


def main():
    report = Report()
    with Cloud('--no-compute') as cloud, report.test('the report covers only the last seconds'):
        test_window(cloud)
    os.environ['RINGSTACK_TOP_CUMULATIVE'] = 'yes'
    with Cloud('--no-compute') as cloud:
        test_jobs(cloud, report)
    report.exit()


main()
