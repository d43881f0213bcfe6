#!/usr/bin/env tests/python
"""`ringstack usage` and the admin API count each project's own resources, and only administrators see them."""
import json
import re
import subprocess
import time
from pathlib import Path

from testkit.cloud import PROGRAM, TOP, Cloud, Report, check, payload, until, until_seen
from testkit.glance import Api
from testkit.nbd_client import Disk
from testkit.small_drives import metrics

MIB = 1 << 20
report = Report()


def usage(cloud, *options):
    return subprocess.check_output([PROGRAM, 'usage', '--data', cloud.data, *options], text=True)


def by_name(answer):
    return {project['name']: project for project in answer['projects']}


def policies(cloud):
    return {policy['name']: policy for policy in json.loads(usage(cloud, '--json'))['space']['policies']}


def findings(cloud):
    done = subprocess.run([PROGRAM, 'health', '--json', '--data', cloud.data], capture_output=True)
    return {finding['name']: finding['cause'] for finding in json.loads(done.stdout)['checks']}


with Cloud('--no-compute') as cloud:
    with open(cloud.data + '/openrc-demo') as f:
        password = re.search(r"OS_PASSWORD='?([^'\n]*)", f.read())[1]
    swift = cloud.client().login('demo:demo', password)
    swift.call('PUT', '/box')
    for i in range(3):
        check(swift.call('PUT', f'/box/{i}', payload(i, 1000))[0] == 201)
    Api(cloud, 'demo', password).image(bytes(2 * MIB))
    cinder = Api(cloud, 'demo', password, rank=3)
    volume = cinder.ok(202, 'POST', f'/v3/{cinder.project}/volumes', {'volume': {'size': 7}})['volume']['id']
    neutron = Api(cloud, 'demo', password, rank=4)
    public, = neutron.ok(200, 'GET', '/v2.0/networks?name=public')['networks']
    neutron.ok(201, 'POST', '/v2.0/floatingips', {'floatingip': {'floating_network_id': public['id']}})

    with report.test('usage: each project has its own counts'):
        until('the counts arrive', lambda: by_name(json.loads(usage(cloud, '--json')))['demo']['objects'] == 3)
        projects = by_name(json.loads(usage(cloud, '--json')))
        counts = {name: {k: v for k, v in p.items() if isinstance(v, int) and v} for name, p in projects.items()}
        check(counts['demo'] == dict(containers=1, objects=3, object_bytes=3000, images=1, image_mib=2, volumes=1,
                                     volume_gib=7, floating_ips=1), counts)
        check(counts['admin'] == {}, counts)
    with report.test('usage: the table has a row for each project, and the total'):
        rows = {line.split()[-1]: line.split()[:-1] for line in usage(cloud).splitlines()}
        check(rows['Default/demo'] == rows['total'] == '3 0.00 1 7.00 0 0.00 1 0.00 0 0 0.00 0.00 1'.split(), rows)
    with report.test('usage: the admin API gives the same, to administrators only'):
        admin, member = Api(cloud, rank=11), Api(cloud, 'demo', password, rank=11)
        check(by_name(admin.ok(200, 'GET', '/api/cluster/usage')) == projects)
        for path in '/api/cluster/usage', '/api/cluster/health':
            check(member.raw('GET', path)[0] == 403 and admin.raw('GET', path, headers={'X-Auth-Token': ''})[0] == 403)
    with report.test('space: thin volumes overcommit every policy on their drives'):
        copies, coded = policies(cloud)['replicated-3'], policies(cloud)['ec-4-2']
        check((copies['provisioned_bytes'], coded['provisioned_bytes']) == (7 << 30, 0))
        check(0 < copies['free_bytes'] < copies['capacity_bytes'] < coded['capacity_bytes'])
        check(copies['overcommit'] == coded['overcommit'] == (7 << 30) / copies['capacity_bytes'])
        check(copies['full_in_seconds'] is None and 'drives_filling' not in findings(cloud))
        check(f'ringstack_policy_provisioned_bytes{{policy="replicated-3"}} {7 << 30}\n' in metrics(cloud.base))
    with report.test('space: what a volume needs, and what only its snapshot keeps'):
        with Disk(cloud.base + 9, volume) as disk:
            disk.write(0, payload(1, 8 * MIB))
        snapshot = cinder.ok(202, 'POST', '/v3/snapshots', {'snapshot': {'volume_id': volume}})['snapshot']['id']
        until('it is taken', lambda: cinder.ok(200, 'GET', '/v3/snapshots/' + snapshot)['snapshot']['status'] ==
              'available')
        with Disk(cloud.base + 9, volume) as disk:
            disk.write(0, payload(2, 8 * MIB))
        until_seen('the sums', lambda: json.loads(usage(cloud, '--json'))['space']['disks'],
                   lambda disks: disks and (disks['needed_bytes'] // MIB, disks['snapshot_bytes'] // MIB) == (16, 8))
        check(re.search(r'16.0 MiB +8.0 MiB .*B  all virtual disks$', usage(cloud), re.M), usage(cloud))
    history = Path(cloud.data, 'fill-history')
    with report.test('space: the node keeps samples of what the drives hold'):
        until('a sample is kept', lambda: findings(cloud) is not None and history.exists())
        index, when, stored = map(int, history.read_text().splitlines()[0].split())
        check(index == 0 and abs(when - time.time()) < 600 and stored > 0)
    with report.test('space: health warns by the stored samples'):
        cloud.process.stop()
        sample = [line.split() for line in Path(TOP, 'tests/compat/fill-history').read_text().splitlines()]
        shift = int(time.time()) - int(sample[-1][1])
        history.write_text(''.join(f'{index} {int(when) + shift} {size}\n' for index, when, size in sample) + '0 17')
        cloud.start()
        copies = policies(cloud)['replicated-3']
        check(copies['growth_bytes_per_day'] == 10**15)
        check(copies['full_in_seconds'] == copies['free_bytes'] * 86400 // 10**15)
        check(policies(cloud)['ec-4-2']['growth_bytes_per_day'] is None)
        check('policy replicated-3 are full in' in findings(cloud)['drives_filling'])
        check('ringstack_policy_full_in_seconds{policy="replicated-3"} ' in metrics(cloud.base))
        check(re.search(r'7.0 GiB .*x .* days  replicated-3$', usage(cloud), re.M), usage(cloud))
    with report.test('each figure ends under the end of its heading'):
        head, row = (re.search(f'^.*(?=  {last}$)', usage(cloud), re.M)[0] for last in ('POLICY', 'replicated-3'))
        ends = [[cell.end() for cell in re.finditer(r'\S+( \S+)*', line)] for line in (head, row)]
        check(len(ends[0]) == 6 and ends[0] == ends[1], (head, row))
report.exit()
