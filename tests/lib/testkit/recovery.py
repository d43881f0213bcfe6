"""Schedules, recovery points and restores, by their API and by the commands."""
import json
import os
import subprocess

from testkit.cloud import PROGRAM, check, until
from testkit.keystone import host_of


def command(api, *args, status=0):
    """`ringstack ARGS` as the user of a testkit.nova.Api: its output, or its errors if `status` is not 0."""
    env = {name: value for name, value in os.environ.items() if not name.startswith('OS_')}
    env |= {'OS_AUTH_URL': f'http://{host_of(api.cloud)}:{api.cloud.base}/v3', 'OS_TOKEN': api.token,
            'OS_PROJECT_ID': api.project}
    done = subprocess.run([PROGRAM, *args], env=env, capture_output=True, text=True, timeout=600)
    check(done.returncode == status, (args, done.returncode, done.stdout, done.stderr))
    return done.stderr + done.stdout if status else done.stdout


def answer(api, *args):
    return json.loads(command(api, *args, '--json'))


def points(api, query=''):
    return api.ok(200, 'GET', '/recovery-points?' + query)['recovery_points']


def reaches(api, path, *statuses, seconds=150):
    def look():
        thing, = api.ok(200, 'GET', path).values()
        return thing if thing['status'] in statuses else None
    return until(lambda: (statuses, api.ok(200, 'GET', path)), look, seconds)


def stored(api, kind):
    """The project's volumes, snapshots or backups."""
    return api.ok(200, 'GET', f'//v3/{kind}/detail', service='volume')[kind]
