#!/usr/bin/env tests/python
"""Ansible's openstack.cloud collection runs tests/long/common/playbook.yml, and changes nothing on a second run.

Needs root for the guest, and `tools/install-deps automation`."""
import json
import os
import re
import subprocess

from testkit import images
from testkit.automation import PREFIX, credentials, missing
from testkit.cases import require
from testkit.cloud import TOP, Cloud, Report, check
from testkit.nova import Api

RULES = [
    {
        'protocol': 'tcp',
        'port_range_min': port,
        'port_range_max': port,
        'remote_ip_prefix': '10.%d.0.1/16' % (port % 100),
    }
    for port in range(8000, 8025)
]
report = Report()


def play(cloud):
    """The names of the tasks that changed something, and of those that did not."""
    variables = {
        'guest_image': images.path('guest.raw'),
        'rules': RULES,
        'ansible_python_interpreter': PREFIX + '/bin/python',
    }
    env = dict(credentials(cloud), PATH=os.environ['PATH'], HOME=cloud.dir, LC_ALL='C.UTF-8', ANSIBLE_PIPELINING='1')
    done = subprocess.run(
        [PREFIX + '/bin/ansible-playbook', '-i', 'localhost,', '-e', json.dumps(variables),
         TOP + '/tests/long/common/playbook.yml'],
        env=env,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=1800,
    )
    check(done.returncode == 0, done.stdout[-4000:] + done.stderr[-2000:])
    tasks = re.findall(r'^TASK \[(.*?)\].*?\n(.*?)(?=^TASK|^PLAY RECAP)', done.stdout, re.M | re.S)
    return [name for name, out in tasks if 'changed:' in out], [name for name, out in tasks if 'changed:' not in out]


def main():
    require(report, 'Ansible', missing('ansible-playbook'))
    with Cloud() as cloud:
        with report.test('the first run creates everything'):
            changed, _ = play(cloud)
            (group,) = Api(cloud).ok(200, 'GET', '//v2.0/security-groups?name=web', service='network')[
                'security_groups'
            ]
            check(
                changed and sum(rule['direction'] == 'ingress' for rule in group['security_group_rules']) == len(RULES),
                group,
            )
        if not report.failed:
            with report.test('the second run changes nothing'):
                changed, unchanged = play(cloud)
                check(unchanged and not changed, changed)
    report.exit()


if __name__ == '__main__':
    main()
