#!/usr/bin/env tests/python
"""Goal: no proxy takes a token or key whose revocation was acknowledged, whatever it has lost, and objects are served
without the control store."""
import signal
import time
import types
from typing import Callable

import boto3
import botocore.client
import botocore.exceptions

from testkit.cinder import Api
from testkit.cloud import Report, check, until
from testkit.hosts import BASE, address, enclose
from testkit.nbd_client import Disk
from testkit.one_cloud import KEYSTONE, OBJECTS, call, is_ready, isolated, signal_store, without_store
from testkit.rack import RackMachine, Rack

report = Report()


class Credentials:
    """A token and an access key."""

    def __init__(self, machine: RackMachine) -> None:
        client = machine.client()
        self.token, self.account = client.token, client.path
        self.subject = {'X-Subject-Token': self.token}
        who = call(machine.address, KEYSTONE, 'GET', '/v3/auth/tokens', self.token, headers=self.subject)[1]['token']
        self.keys = '/v3/users/%s/credentials/OS-EC2' % who['user']['id']
        self.key = call(machine.address, KEYSTONE, 'POST', self.keys, self.token,
                        {'tenant_id': who['project']['id']})[1]['credential']

    def revoke(self, machine: RackMachine) -> None:
        check(call(machine.address, KEYSTONE, 'DELETE', self.keys + '/' + self.key['access'], self.token)[0] == 204)
        check(call(machine.address, KEYSTONE, 'DELETE', '/v3/auth/tokens', self.token, headers=self.subject)[0] == 204)

    def statuses(self, machine: RackMachine) -> tuple[int, int]:
        """Of Swift and S3."""
        swift = call(machine.address, OBJECTS, 'HEAD', self.account, self.token)[0]
        config = botocore.client.Config(retries={'total_max_attempts': 1})
        s3 = boto3.client('s3', 'us-east-1', endpoint_url='http://%s:%d' % (machine.address, BASE + OBJECTS),
                          aws_access_key_id=self.key['access'], aws_secret_access_key=self.key['secret'], config=config)
        try:
            answer = s3.list_buckets()
        except botocore.exceptions.ClientError as error:
            answer = error.response
        return swift, answer['ResponseMetadata']['HTTPStatusCode']


VALID, REVOKED, UNKNOWN = (204, 200), (401, 403), (503, 503)


def expect(credentials: Credentials, machine: RackMachine, *wanted: tuple[int, int]) -> None:
    got = credentials.statuses(machine)
    check(all(status in allowed for status, *allowed in zip(got, *wanted)), (machine.node, got))


def timed(what: str, began: float, condition: Callable[[], bool]) -> None:
    until(what, condition, 60, pause=0.05)
    print('# %s after %.1f s' % (what, time.monotonic() - began))


def settle(rack: Rack, credentials: Credentials) -> None:
    for machine in rack.machines:
        until('it is ready', lambda: is_ready(machine) and credentials.statuses(machine) == VALID)
    rack.in_service()


def stalls(rack: Rack, kept: Credentials) -> None:
    a, b, c = rack.machines
    with report.test('a proxy that has lost the store becomes unready'):
        with without_store(c):
            timed('it is unready', time.monotonic(), lambda: not is_ready(c))
            check(is_ready(a) and is_ready(b))
        settle(rack, kept)
    with report.test('it takes nothing that was revoked meanwhile, also when the store then goes down'):
        doomed = Credentials(a)
        expect(doomed, c, VALID)
        with without_store(c):
            doomed.revoke(a)
            expect(doomed, c, UNKNOWN)
            signal_store(rack, signal.SIGSTOP)
            end = time.monotonic() + 10
            while time.monotonic() < end:
                expect(doomed, c, UNKNOWN)
                for machine in a, b:
                    expect(doomed, machine, REVOKED)
                    expect(kept, machine, VALID)
            check(is_ready(a) and is_ready(b) and not is_ready(c))
            check(a.counter('credential_quorum_rounds') > 0)
        signal_store(rack, signal.SIGCONT)
        settle(rack, kept)
        expect(doomed, c, REVOKED)


def second_faults(rack: Rack, kept: Credentials) -> None:
    a, b, c = rack.machines
    with report.test('a proxy that was frozen learns of it from a third, when the store and the writer are gone'):
        doomed = Credentials(a)
        expect(doomed, c, VALID)
        with without_store(c):
            with isolated(rack, c):
                c.freeze()
                doomed.revoke(a)
                a.freeze()
            c.thaw()
            expect(doomed, c, UNKNOWN)
            until('the third serves', lambda: kept.statuses(b) == VALID)
            expect(doomed, b, REVOKED)
            expect(doomed, c, UNKNOWN)
        a.thaw()
        settle(rack, kept)
    with report.test('objects are served by all while the store is down, and when it returns'):
        signal_store(rack, signal.SIGSTOP)
        for then in signal.SIGCONT, None:
            end = time.monotonic() + 10
            while time.monotonic() < end:
                for machine in rack.machines:
                    expect(kept, machine, VALID)
                    check(is_ready(machine))
            if then:
                signal_store(rack, then)


def nbd_names(rack: Rack, kept: Credentials) -> None:
    a, _, c = rack.machines
    api = Api(types.SimpleNamespace(public_address=a.address, base=BASE))
    path = '/volumes/' + api.volume()['id']

    def connect(host: str) -> str:
        answer = api.action(path, 'os-initialize_connection', {'connector': {'host': host}}, 200)
        return answer['connection_info']['data']['name']

    def opens(name: str) -> bool:
        try:
            with Disk(BASE + 9, name, c.address):
                return True
        except EOFError:
            return False

    ended, name = connect('old'), connect('new')
    with report.test('a proxy that has lost the store takes no NBD name that ended meanwhile'):
        check(opens(ended))
        with without_store(c):
            api.action(path, 'os-terminate_connection', {'connector': {'host': 'old'}})
            check(not opens(ended))
            until('it is unready', lambda: not is_ready(c))
            check(not opens(ended))
        settle(rack, kept)
        check(opens(name) and not opens(ended))
    with report.test('NBD names work from the first moment of an outage of the store'):
        signal_store(rack, signal.SIGSTOP)
        try:
            check(opens(name) and not opens(ended))
        finally:
            signal_store(rack, signal.SIGCONT)
        settle(rack, kept)


def main() -> None:
    enclose()
    settings = [{'nbd-listen': address(node)} for node in (1, 2, 3)]
    with Rack(drives=1, policies='replicated-3', settings=settings, logs='revocation', report=report) as rack:
        kept = Credentials(rack.machines[0])
        settle(rack, kept)
        nbd_names(rack, kept)
        stalls(rack, kept)
        second_faults(rack, kept)
    report.exit()


main()
