#!/usr/bin/env tests/python
"""OpenTofu applies the stack in tests/long/common/stack, plans no change, changes it in place, and destroys it.

Needs root for the guests, and `tools/install-deps automation`."""
import glob
import json
import os
import shutil
import subprocess

from testkit import images
from testkit.automation import PREFIX, credentials, missing
from testkit.cases import require
from testkit.cloud import Cloud, Report, check
from testkit.nbd_client import Disk
from testkit.nova import Api

HERE = os.path.dirname(os.path.abspath(__file__))
TOFU = os.path.join(PREFIX, 'bin/tofu')
# What a project owns, by service: none may be left over.
COLLECTIONS = [
    ('compute', '/servers'),
    ('compute', '/os-server-groups'),
    ('image', '//v2/images'),
    ('volume', '//v3/volumes'),
] + [
    ('network', '//v2.0/' + name) for name in ('networks', 'subnets', 'ports', 'routers', 'floatingips', 'qos/policies')
]

report = Report()


class Stack:
    def __init__(self, cloud, image):
        self.dir = os.path.join(cloud.dir, 'stack')
        os.mkdir(self.dir)
        for path in glob.glob(os.path.join(HERE, 'stack/*.tf')):
            shutil.copy(path, self.dir)
        config = os.path.join(self.dir, 'tofurc')
        with open(config, 'w') as f:
            f.write('provider_installation {\n  filesystem_mirror { path = "%s/plugins" }\n}\n' % PREFIX)
        self.env = dict(
            credentials(cloud),
            PATH=os.environ['PATH'],
            HOME=self.dir,
            TF_CLI_CONFIG_FILE=config,
            TF_CLI_ARGS='-no-color',
            TF_INPUT='0',
            TF_VAR_guest_image=image,
        )

    def run(self, *args):
        done = subprocess.run([TOFU, *args], cwd=self.dir, env=self.env, capture_output=True, text=True, timeout=900)
        check(done.returncode == 0, 'tofu %s: %s' % (args[0], done.stderr or done.stdout[-8000:]))
        return done.stdout

    def plan(self):
        """The actions of the resources that would change, by address."""
        self.plan_text = self.run('plan', '-concise', '-out=plan')
        changes = json.loads(self.run('show', '-json', 'plan'))['resource_changes']
        return {
            c['address']: c['change']['actions'] for c in changes if c['change']['actions'] not in (['no-op'], ['read'])
        }

    def resource(self, address):
        resources = json.loads(self.run('show', '-json'))['values']['root_module']['resources']
        return next(r['values'] for r in resources if r['address'] == address)


def inventory(api):
    found = {}
    for service, path in COLLECTIONS:
        answer = api.ok(200, 'GET', path, service=service)
        found[path] = sorted(item['id'] for item in answer[path.split('/')[-1].replace('os-', '').replace('-', '_')])
    return found


def exercise(cloud, stack):
    api = Api(cloud)
    before = inventory(api)
    stack.run('init')
    with report.test('apply'):
        stack.run('apply', '-auto-approve')
    if report.failed:
        return
    with report.test('a second plan is empty'):
        check(stack.plan() == {}, stack.plan_text)
    with report.test('changes are made in place'):
        stack.env['TF_VAR_changed'] = 'true'
        changes = stack.plan()
        check(changes and all(actions == ['update'] for actions in changes.values()), changes)
        stack.run('apply', 'plan')
        volume = stack.resource('openstack_blockstorage_volume_v3.data')
        check(volume['size'] == 2 and len(volume['attachment']) == 1, volume)
        with Disk(cloud.base + 9, volume['id']) as disk:
            check(disk.size == 2 << 30)
    with report.test('the plan after the changes is empty'):
        check(stack.plan() == {}, stack.plan_text)
    with report.test('destroy leaves nothing'):
        stack.run('destroy', '-auto-approve')
        check(inventory(api) == before, (before, inventory(api)))


def main():
    require(report, 'OpenTofu', missing('tofu'))
    with Cloud() as cloud:
        exercise(cloud, Stack(cloud, images.path('guest.raw')))
    report.exit()


if __name__ == '__main__':
    main()
