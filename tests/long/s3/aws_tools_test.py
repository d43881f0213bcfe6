#!/usr/bin/env tests/python
"""OpenTofu's AWS provider and Ansible's amazon.aws create tests/long/s3/aws_stack, see no drift, and remove it.

Needs root, and `tools/install-deps automation`."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from testkit import pages
from testkit.automation import PREFIX
from testkit.aws import account_number, service
from testkit.cloud import TOP, Cloud, Report, check
from testkit.s3_client import client, clients, fails

STACK = Path(TOP, 'tests/long/s3/aws_stack')
report = Report()


class Tools:
    def __init__(self, cloud, s3):
        self.dir = Path(cloud.dir, s3.project)
        shutil.copytree(STACK, self.dir)
        provider, = pages.blocks(pages.section(Path(TOP, 'docs/operations/automation.md'), 'The AWS provider'), 'hcl')
        (self.dir / 'provider.tf').write_text(
            provider.replace('https:', 'http:').replace(':8080', f':{cloud.base + 1}'))
        (self.dir / 'tofurc').write_text(
            f'provider_installation {{\n  filesystem_mirror {{ path = "{PREFIX}/plugins" }}\n}}\n')
        (self.dir / 'hosts').write_text(
            f'127.0.0.1 localhost cloud.example {account_number(cloud, s3.keys)}.cloud.example\n')
        self.env = {'PATH': f'{PREFIX}/bin:{os.environ["PATH"]}', 'HOME': str(self.dir), 'LC_ALL': 'C.UTF-8',
                    'AWS_ACCESS_KEY_ID': s3.keys['access'], 'AWS_SECRET_ACCESS_KEY': s3.keys['secret'],
                    'AWS_URL': f'http://127.0.0.1:{cloud.base + 1}', 'AWS_REGION': 'us-east-1',
                    'AWS_EC2_METADATA_DISABLED': 'true', 'AWS_MAX_ATTEMPTS': '2', 'ANSIBLE_PIPELINING': '1',
                    'TF_CLI_CONFIG_FILE': str(self.dir / 'tofurc'), 'TF_CLI_ARGS': '-no-color', 'TF_INPUT': '0'}

    def run(self, *command):
        """With a hosts file that only the command sees."""
        done = subprocess.run(['unshare', '--mount', 'sh', '-c', 'mount --bind hosts /etc/hosts && exec "$@"', 'sh',
                               *command], cwd=self.dir, env=self.env, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=900)
        check(done.returncode == 0, f'{command}: {done.stdout[-3000:]}{done.stderr[-4000:]}')
        return done.stdout

    def play(self, state):
        """How many tasks changed something."""
        output = self.run('ansible-playbook', '-i', 'localhost,', 'playbook.yml', '-e', 'state=' + state, '-e',
                          f'ansible_python_interpreter={PREFIX}/bin/python')
        return int(re.search(r'changed=(\d+)', output)[1]), output


def is_empty(cloud, s3):
    iam = service(cloud, 'iam', s3.keys['access'], s3.keys['secret'])
    left = (s3.list_buckets()['Buckets'] + iam.list_users()['Users'] + iam.list_groups()['Groups']
            + iam.list_roles()['Roles'] + iam.list_policies(Scope='Local')['Policies'])
    check(left == [], left)


def with_tofu(cloud, s3, tools):
    with report.test('OpenTofu creates the stack, and then plans no change'):
        tools.run('tofu', 'init')
        tools.run('tofu', 'apply', '-auto-approve')
        tools.run('tofu', 'plan', '-detailed-exitcode')
    with report.test('its policies, with account numbers, are in force'):
        report.needs('OpenTofu creates the stack, and then plans no change')
        app = json.loads(tools.run('tofu', 'output', '-json', 'app'))
        own = client(cloud, app['access'], app['secret'])
        own.put_object(Bucket='data', Key='k')
        fails(403, own.put_object, Bucket='data', Key='fixed/k')
        service(cloud, 'sts', app['access'], app['secret']).assume_role(RoleArn=app['role'], RoleSessionName='job')
    with report.test('OpenTofu changes tags, and destroys the stack'):
        report.needs('OpenTofu creates the stack, and then plans no change')
        tools.run('tofu', 'apply', '-auto-approve', '-var', 'tags={team="b"}')
        check(s3.get_bucket_tagging(Bucket='data')['TagSet'] == [{'Key': 'team', 'Value': 'b'}])
        tools.run('tofu', 'destroy', '-auto-approve')
        is_empty(cloud, s3)


def with_ansible(cloud, s3, tools):
    with report.test('Ansible creates everything, changes nothing on a second run, and removes it'):
        for state, wanted in ('present', 7), ('present', 0), ('absent', 5):
            changed, output = tools.play(state)
            check(changed == wanted, output)
        is_empty(cloud, s3)


def main():
    if not Path(PREFIX, 'plugins/registry.terraform.io/hashicorp/aws').exists():
        report.skip('AWS tools', 'run tools/install-deps automation')
        report.exit()
    with Cloud('--no-compute') as cloud:
        for tool, s3 in zip((with_tofu, with_ansible), clients(cloud)):
            if os.environ.get('ONLY', '') in tool.__name__:
                tool(cloud, s3, Tools(cloud, s3))
    report.exit()


if __name__ == '__main__':
    main()
