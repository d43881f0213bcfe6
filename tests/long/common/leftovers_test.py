#!/usr/bin/env tests/python
"""Two invariants, checked on the control store itself: a refused request changes no record, and after a deletion no
record refers to what is gone. The requests come from the route tables of all OpenStack services and from botocore's
model of IAM, with targets, replication rules and the removal of a project. SEED chooses another order."""
import json
import os
import random
import re
import subprocess
import time
import uuid

import botocore.exceptions

from testkit import aws, nova, recycle_bin, replication, s3_client
from testkit.cloud import PROGRAM, Cloud, Report, check
from testkit.control_records import control_records, fields
from testkit.openid import Provider
from testkit.personas import Keystone
from testkit.routes import all_routes, body_of, path_of
from testkit.targets import add_target, endpoint_of, target
from testkit.tenant import VERSIONS, Tenant

ID = re.compile(r'[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}|A[A-Z]{2}A[A-Z0-9]{17}')
SETTLE_S = 90   # The recovery points of a deleted project are looked at once a minute.
# Written by the clock, or without content: conflict keys, which go an hour later (rest_test.c).
NOT_RECORDS = re.compile(r'/gate/|^(backup-time|backup-status/|cluster/|ring|probe/|deleted-projects/|target/state/)')
# "WHO > WHAT" that may be gone: where something came from, which the original services keep too. Nova also keeps the
# key pairs of a deleted user, and a point's document holds copies of security groups and routers.
HISTORY = re.compile(r'nova/(gone|action) > .*|nova/keypair > identity/user|nova/server > glance/image|'
                     r'cinder/(volume > cinder/snapshot|backup > cinder/volume)|'
                     r'recovery-document.* > neutron/.*|'
                     r'recovery.* > (recovery.*|cinder/volume|identity/user)')
RUNNING, CHECKSUM, COPIES = 22, 18, 20   # Fields of RecoverySchedule, and of GlanceImage.
rng, report = random.Random(int(os.environ.get('SEED', 1))), Report()


def kind_of(key):
    return '/'.join(ID.sub('', key).split('/')[:2])


def is_busy(key, value):
    """Whether work in the background will change the record."""
    if key.startswith('recovery/schedule/'):
        return RUNNING in dict(fields(value))
    if not re.match('(cinder/(volume|snapshot|backup)|glance/image|recovery/(point|restore))/', key):
        return False
    record = dict(fields(value))
    unsummed = key.startswith('glance/') and COPIES in record and CHECKSUM not in record
    return unsummed or bool({b'creating', b'deleting', b'saving', b'importing', b'restoring'} & set(record.values()))


class Store:
    def __init__(self):
        self.kinds, self.faults, self.excused = {}, [], set()
        self.refusals = self.deletions = 0
        self.read()

    def read(self):
        self.records = {key: value for key, value in control_records(cloud).items() if not NOT_RECORDS.search(key)}
        self.alive = set()
        for key in self.records:
            if ID.fullmatch(name := key.split('/', 2)[-1]):
                self.kinds.setdefault(name, kind_of(key))
                self.alive.add(name)
        return self.records

    def settle(self):
        """Waits for the work that an accepted request began."""
        ends = time.monotonic() + SETTLE_S
        while busy := self.changed().keys() | {key for key in self.records if is_busy(key, self.records[key])}:
            check(time.monotonic() < ends, f'these keep changing: {busy}')

    def changed(self):
        before = self.records
        return {key: (before.get(key), self.records.get(key))
                for key in before | self.read() if before.get(key) != self.records.get(key)}

    def dangling(self):
        gone = set(self.kinds) - self.alive
        return {(key, name) for key, value in self.records.items()
                for name in gone.intersection(ID.findall(key + ' ' + value.decode('latin-1')))
                if not HISTORY.fullmatch(f'{kind_of(key)} > {self.kinds[name]}')} - self.excused

    def after(self, label, accepted):
        alive = self.alive
        if not accepted:
            self.refusals += 1
            if changed := self.changed():
                self.faults.append(f'refused, but changed {changed}: {label}')
            return
        self.settle()
        self.deletions += len(alive - self.alive)
        ends = time.monotonic() + SETTLE_S
        while self.dangling() and time.monotonic() < ends:
            self.read()
        self.faults += [f'{kind_of(key)} refers to a deleted {self.kinds[name]}: {label}'
                        for key, name in self.dangling()]
        self.excused |= self.dangling()

    def judge(self, refusals, deletions):
        faults, self.faults = self.faults, []
        check(not faults, '\n'.join(sorted(set(faults))))
        check(self.refusals >= refusals and self.deletions >= deletions)
        self.refusals = self.deletions = 0


def send(caller, service, method, path, body=None, version=None):
    status, text = caller.send(service, method, path, body, version or VERSIONS.get(service))
    check(status != 500, (method, path, text))
    store.after(f'{method} {path} {str(body)[:80]} {status}', status < 400)
    return status < 400


def send_route(tenant, route):
    version = route.get('type') and f'{route["type"]} {route["major"]}.{route["version"]}'
    caller = tenant.root if route['service'] == 'keystone' else tenant.member
    return send(caller, route['service'], route['method'], path_of(route, tenant)[0], body_of(route), version)


def owned_routes(tenant, deleting):
    """Those that name something of the tenant's. Its login must last, so its user, project and roles are left out."""
    routes = [route | {'operators': True} for route in all_routes() if route['method'] not in ('GET', 'HEAD')]
    routes = [route for route in routes if path_of(route, tenant)[1] and (route['method'] == 'DELETE') == deleting
              and not re.search(r'/v3/(users|projects|domains)/\{\w+\}(/password|/users/.*)?$', route['path'])]
    rng.shuffle(routes)
    # A schedule's run would wait for minutes once another request has reserved its volume.
    return sorted(routes, key=lambda route: not route['path'].endswith('/run'))


def call(operation, **arguments):
    try:
        operation(**arguments)
    except botocore.exceptions.ClientError as error:
        check(error.response['ResponseMetadata']['HTTPStatusCode'] != 500, error)
        store.after(f'{operation.__name__} {error}', False)
        return False
    store.after(operation.__name__, True)
    return True


def command(*arguments):
    done = subprocess.run([PROGRAM, *arguments, '--data', cloud.data], capture_output=True, text=True)
    store.after(' '.join(arguments), done.returncode == 0)
    return done.returncode == 0


def s3_of(tenant):
    key = tenant.member.do('keystone', 'POST', f'/v3/users/{tenant.user}/credentials/OS-EC2',
                           {'tenant_id': tenant.project})['credential']
    keys = key['access'], key['secret']
    return s3_client.client(cloud, *keys), aws.service(cloud, 'iam', *keys)


def iam_requests(iam, project, verbs):
    """Each operation of these verbs whose required members this test has values for."""
    values = {'UserName': 'ann', 'GroupName': 'team', 'RoleName': 'job', 'PolicyName': 'rights', 'VersionId': 'v2',
              'PolicyDocument': aws.policy('s3:*'), 'Tags': [{'Key': 'k', 'Value': 'v'}], 'TagKeys': ['k'],
              'Description': 'new', 'ClientID': 'app', 'Url': 'https://idp.example', 'ThumbprintList': ['0' * 40],
              'OpenIDConnectProviderArn': f'arn:aws:iam::{project}:oidc-provider/idp.example',
              'AssumeRolePolicyDocument': json.dumps({'Version': '2012-10-17', 'Statement': [
                  {'Effect': 'Allow', 'Principal': {'AWS': project}, 'Action': 'sts:AssumeRole'}]}),
              **dict.fromkeys(['PolicyArn', 'PermissionsBoundary'], f'arn:aws:iam::{project}:policy/rights')}
    requests = []
    for method, name in sorted(iam.meta.method_to_api_mapping.items()):
        shape = iam.meta.service_model.operation_model(name).input_shape
        required = shape.required_members if shape else []
        if name.startswith(verbs) and required and set(required) <= set(values):
            requests.append((getattr(iam, method), {member: values[member] for member in required}))
    rng.shuffle(requests)
    return requests


def until_all_are_refused(requests, run):
    """Each is repeated until it succeeds, or until no other does."""
    while (left := [request for request in requests if not run(request)]) != requests:
        requests = left


def fill_iam(iam, project):
    until_all_are_refused(iam_requests(iam, project, ('Create', 'Put', 'Add', 'Attach', 'Tag', 'Update')),
                          lambda request: call(request[0], **request[1]))


with Cloud('--no-compute') as cloud:
    admin = Keystone(cloud)
    home, away = Tenant(cloud, admin, 'home'), Tenant(cloud, admin, 'away')
    (home_s3, home_iam), (away_s3, away_iam) = s3_of(home), s3_of(away)
    # An entry refers to what is gone, by design. The one of 'home' stays for the route that restores it.
    recycle_bin.turn_off(cloud)
    recycle_bin.erase(nova.Api(cloud), away.ids['nova/entries'])
    store = Store()
    store.settle()

    with report.test('creations that name something missing'):
        for service, path, body in home.creations:
            for name in sorted(set(ID.findall(json.dumps(body))) & store.alive):
                missing = uuid.UUID(int=rng.getrandbits(128), version=4)
                send(home.member, service, 'POST', path, json.loads(json.dumps(body).replace(name, str(missing))))
        store.judge(30, 0)

    with report.test("IAM's operations"):
        fill_iam(home_iam, home.project)
        until_all_are_refused(iam_requests(home_iam, home.project, ('Delete', 'Detach', 'Remove', 'Untag')),
                              lambda request: call(request[0], **request[1]))
        store.judge(20, 5)

    with report.test('targets, and the claims of replication rules'):
        vault, _, _ = s3_client.clients(cloud)
        copies, plain = replication.versioned(vault), s3_client.new_bucket(vault)
        add_target(cloud.data, 'far', endpoint_of(cloud), vault.keys, '--project', home.project,
                   '--project', away.project)
        store.settle()
        check(target(cloud.data, 'add', 'bad', '--endpoint', endpoint_of(cloud), '--bucket', copies,
                     '--access-key', 'nobody', secret='wrong').returncode == 1)
        store.after('a target with a wrong key', False)
        buckets = {s3: replication.versioned(s3) for s3 in (home_s3, away_s3)}

        def replicate(s3, bucket, *destinations):
            rules = [replication.rule(name, Priority=i, Filter={'Prefix': str(i)})
                     for i, name in enumerate(destinations)]
            return call(s3.put_bucket_replication, Bucket=bucket,
                        ReplicationConfiguration={'Role': 'arn:aws:iam:::role/far', 'Rules': rules})
        for destinations in [plain], ['absent'], [copies, plain]:
            check(not replicate(home_s3, buckets[home_s3], *destinations))
        check(not replicate(home_s3, s3_client.new_bucket(home_s3), copies))
        check(replicate(away_s3, buckets[away_s3], copies))
        check(not replicate(home_s3, buckets[home_s3], copies))
        store.judge(6, 0)

    with report.test('every route that changes a resource'):
        for route in owned_routes(home, deleting=False):
            send_route(home, route)
        store.judge(50, 0)

    with report.test('every route that deletes one, in a random order'):
        until_all_are_refused(owned_routes(home, deleting=True), lambda route: send_route(home, route))
        store.judge(50, 30)

    with report.test('the removal of a project, of its users and of their domain'):
        fill_iam(away_iam, away.project)
        Provider().set_up(cloud.data, 'sso', '--s3-project', away.project).check_returncode()
        away.root.do('keystone', 'PATCH', '/v3/users/' + home.user, {'user': {'default_project_id': away.project}})
        store.settle()
        check(not command('project', 'remove', away.project))
        check(command('project', 'remove', away.project, '--yes'))
        check(replicate(home_s3, buckets[home_s3], copies))
        check(send(away.root, 'keystone', 'DELETE', '/v3/users/' + away.user))
        check(send(away.root, 'keystone', 'PATCH', '/v3/domains/' + away.domain, {'domain': {'enabled': False}}))
        check(send(away.root, 'keystone', 'DELETE', '/v3/domains/' + away.domain))
        check(command('login', 'remove', '--force', 'sso'))
        store.judge(1, 50)
report.exit()
