"""What the tests of keep-until dates do to a faulty_site.FaultySite, as its members and as a thief."""
import datetime
import json
import subprocess
import urllib.error
import urllib.request

import boto3

from testkit.cloud import check, until
from testkit.faulty_site import SIZE
from testkit.keystone import demo_password
from testkit.recovery import answer, stored


def seconds_of(text):
    return datetime.datetime.fromisoformat(text.rstrip('Z') + 'Z').timestamp()


def await_volume(user, volume):
    return until('the volume is available', lambda: next(
        (one for one in stored(user, 'volumes') if (one['id'], one['status']) == (volume, 'available')), None))


def new_volume(user, name):
    made = user.ok(202, 'POST', '//v3/volumes', {'volume': {'size': 1, 'name': name}}, service='volume')
    return await_volume(user, made['volume']['id'])


def switch_backups(site, action):
    """While the service is disabled, a run waits between its snapshot and its backup."""
    service, = site.api.ok(200, 'GET', '/os-services?binary=cinder-backup')['services']
    site.api.ok(200, 'PUT', '/os-services/' + action, {'host': service['host'], 'binary': 'cinder-backup'})


def restored(site, user, point, *options):
    """The data of a volume's recovery point."""
    volume, = answer(user, 'backup', 'restore', point['id'], *options)['volume_ids']
    data = site.read({'id': volume}, SIZE)
    site.api.delete('/volumes/' + volume)
    return data


def clean_up_project(demo):
    done = subprocess.run(['openstack', 'project', 'cleanup', '--auth-project'], input='y\n', env={
        'OS_AUTH_URL': f'http://127.0.0.1:{demo.cloud.base}/v3', 'OS_USERNAME': 'demo', 'OS_USER_DOMAIN_ID': 'default',
        'OS_PASSWORD': demo_password(demo.cloud), 'OS_PROJECT_ID': demo.project}, text=True, capture_output=True)
    check(done.returncode == 0, done)


def kms_of(cloud, keys):
    return boto3.client('kms', endpoint_url=f'http://127.0.0.1:{cloud.base + 1}', region_name='RegionOne',
                        aws_access_key_id=keys['access'], aws_secret_access_key=keys['secret'])


def admin_api(site, path, **members):
    """The status and the body of a POST with the admin's token."""
    request = urllib.request.Request(f'http://127.0.0.1:{site.cloud.base + 11}/api/cluster{path}',
                                     json.dumps(members).encode(), {'X-Auth-Token': site.nova.token})
    try:
        with urllib.request.urlopen(request) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
