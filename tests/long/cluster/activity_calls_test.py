#!/usr/bin/env tests/python
"""Goal: each admin call that changes something leaves an entry with names and values, and recurring work leaves none.

The calls come from the program's table. A new one fails this test until it has a case, or a reason in UNTESTED."""
import contextlib
import json
import os
from pathlib import Path

from testkit import cinder, s3_client
from testkit.activity_entries import Entries, check_complete, text_of
from testkit.admin_socket import Operator
from testkit.cloud import PASSWORD, Report, check, counter, until
from testkit.directory import BASE, PASSWORD as READER_PASSWORD, READER, Directory, person
from testkit.fake_s3 import KEYS, FakeS3
from testkit.hosts import enclose, run
from testkit.keystone import add_demo
from testkit.lab import Lab, all_in_service, on, policies, settle
from testkit.members import start, wait
from testkit.openid import CLIENT, SECRET as CLIENT_SECRET, Provider
from testkit.personas import Keystone
from testkit.receivers import calls, webhook_server
from testkit.replication import replicate, rule, versioned
from testkit.routes import operations_of
from testkit.targets import endpoint_of

os.environ['RINGSTACK_TIMERS'] = 'usage-step=1'
SECRET, PUBLIC = 'not-for-the-log-7', '10.66.0.9'
STAGES = '- add use overlap sign renew drop done'.split()
# A call has its path on the socket, or else 'api' or 'project' before its path by HTTP.
UNTESTED = {
    'they only read':
        'api/projects/buckets /projects/owned api/projects/removal-state /users/keys /volume-backups/list '
        'api/rings/preview /healing/lost /logins/test /targets/check /recovery/room',
    'it is a page of a backup, whose end is logged': '/cluster/backup',
    'it is logged, but would power off the machine of this test': '/cluster/power-off',
}
report, tested = Report(), set()
secrets = [SECRET, PASSWORD, READER_PASSWORD, CLIENT_SECRET, KEYS['secret'], 'PRIVATE KEY']


def changing_calls():
    """A call that only nodes make is a part of the call that has the entry."""
    return {row['socket'] or prefix + row['api'] for service, prefix in (('cluster', 'api'), ('project', 'project'))
            for row in operations_of(service) if row['method'] == 'POST' and (row['socket'] or row['api'])}


def send(name, /, **body):
    door, _, path = name.partition('/')
    if door:
        return admin.at(11).call('POST', f'/api/{"cluster" if door == "api" else door}/{path}', body)
    with contextlib.closing(Operator(node.data)) as operator:
        return operator.ask('POST', name, json.dumps(body))


def expect(name, wanted, result='ok'):
    door, _, path = name.partition('/')
    entry = entries.next(f'{"project" if door == "project" else "cluster"}:{path.removeprefix("cluster/")}', wanted)
    check((entry['user'], entry['result']) == ('admin' if door else '(command line)', result), entry)
    tested.add(name)
    return entry


def do(name, wanted, /, **body):
    with report.test(f'{name}: {wanted}'):
        status, answer = send(name, **body)
        check(status == 200, answer)
        expect(name, wanted)
        return answer


def refused(name, wanted, /, **body):
    with report.test(f'{name}, refused: {wanted}'):
        status, answer = send(name, **body)
        check(400 <= status < 500, answer)
        check('changes' not in expect(name, wanted, 'refused'))


def command(words, name, wanted):
    with report.test(words):
        on(node, *words.split())
        expect(name, wanted)


def test_settings():
    command('prices cpu=0.1 volume:replicated-1=2 --currency EUR', '/prices', 'prices.volume:replicated-1: - -> 2')
    command('prices cpu=0.3 --currency USD', '/prices', 'currency: EUR -> USD')
    command('prices cpu=0.7', '/prices', 'prices.cpu: 0.3 -> 0.7')
    command('encryption on --project demo', '/encryption', 'encrypt demo; on: false -> true')
    command('encryption off --project demo', '/encryption', 'encrypt demo; on: true -> false')
    command('encryption on --all', '/encryption', 'encrypt cloud; on: false -> true')
    command('encryption off --all', '/encryption', 'encrypt cloud; on: true -> false')
    with report.test('a password that is too short is refused, and logged without it'):
        secrets.append('sh0rt-1')
        check(admin.call('POST', '/v3/users', {'user': {'name': 'bob', 'password': secrets[-1]}})[0] == 400)
        entry = entries.next('identity:create_user')
        check(entry['result'] == 'refused' and 'changes' not in entry, entry)
    do('/activity-log/set', 'value: - -> 30', keep_days=30)
    do('/activity-log/set', 'origin: - -> ' + hook_url, webhook=f'{hook_url}/{SECRET}')
    do('/rebuild/set', 'value: - -> 20', max_percent=20)
    do('/rebuild/maintenance', 'on=true', on=True, node=1, force=True)
    do('/rebuild/maintenance', 'value: 1 -> -', on=False, node=1)
    do('/healing/set', 'paused: - -> true', what='scrub', paused=True)
    do('/healing/set', 'paused: true -> false', what='scrub', paused=False)
    do('/hosts/auto-restart', 'on: true -> false', on=False)
    do('/cluster/plain-http', '-> allowed', allow=True)
    do('/cluster/zone', 'zone: 1 -> 2', zone=2, nodes=[1])
    secrets.append(do('/cluster/token', 'create join-token', roles='storage')['token'])
    secrets.append(do('api/join-token', 'roles="proxy"', roles='proxy')['token'])
    secrets.append(do('/recovery-key', 'write record recovery-key', replace=True)['key'])
    secrets.append(do('api/recovery-key', 'replace=true', replace=True)['key'])


def test_alerts():
    url = f'http://127.0.0.1:{webhook_server().server_port}/{SECRET}'
    do('/alerts/add', 'destinations.1.name: - -> chat', name='chat', webhook=url)
    with report.test('a secret that stays is not said to have changed'):
        send('/alerts/set', delay=3600)
        check('hidden' not in text_of(expect('/alerts/set', 'delay: - -> 3600')))
    do('/alerts/test', 'name="chat"', name='chat')
    do('/alerts/remove', 'destinations.1.name: chat -> -', name='chat')
    do('project/alerts/set', 'webhook: hidden', webhook=url)
    do('project/alerts/test', 'name="webhook"', name='webhook')
    do('project/alerts/set', 'off=true', off=True)


def test_address():
    for words in 'link add lan type veth peer name far', 'addr add 10.66.0.2/24 dev lan', 'link set lan up', \
            'link set far up':
        run('ip', *words.split())
    do('/cluster/public-address', 'public_address: - -> ' + PUBLIC, address=PUBLIC)
    server = f'https://127.0.0.1:{hook.server_port}/directory'  # It has no TLS, so no order gets further.
    do('/acme/set', 'settings.server: - -> ' + server, name='cloud.example.com', email='ops@example.com', server=server,
       dns='httpreq', dns_settings=f'HTTPREQ_ENDPOINT={hook_url}\nHTTPREQ_PASSWORD={SECRET}\n',
       dns_resolver=f'127.0.0.1:{hook.server_port}')
    do('/acme/set', 'settings.server: hidden', name='cloud.example.com', email='ops@example.com',
       server=server.replace('//', f'//ops:{SECRET}@'))
    do('/acme/renew', 'update setting acme/state')
    do('/acme/off', 'settings.name: cloud.example.com -> -')
    do('/cluster/public-address', f'public_address: {PUBLIC} -> -', address='none')


def test_logins():
    with Directory(lab.top) as ldap:
        ldap.add(person('ann', SECRET))
        do('/logins/ldap', 'url: - -> ' + ldap.tls_url, name='staff', url=ldap.tls_url, base_dn=BASE, bind_dn=READER,
           bind_password=READER_PASSWORD, ca=Path(ldap.ca).read_text())
        do('/logins/confirm', 'name="staff"', name='staff')
        do('/logins/remove', f'base_dn: {BASE} -> -', name='staff', force=True)
    provider = Provider()
    lab.callback(provider.shutdown)
    do('/logins/oidc', 'issuer: - -> ' + provider.issuer, name='corp', issuer=provider.issuer, client_id=CLIENT,
       client_secret=CLIENT_SECRET)
    do('/users/hand-over', 'user="demo"', user='demo')
    do('/projects/remove', 'name: first -> -', project=admin.make('project', 'first'))
    do('api/projects/removal', 'second', project=admin.make('project', 'second'))


def test_targets(s3):
    far = FakeS3()
    far.make('vault')
    do('/targets/add', 'endpoint: - -> ' + far.url, name='far', endpoint=far.url, bucket='vault',
       access_key=KEYS['access'], secret_key=KEYS['secret'], all_projects=True)
    do('/targets/set', 'record far; bytes_per_s: 0 -> 100000000', name='far', bytes_per_s=10**8)
    do('/targets/set', 'record far; sealed_secret: hidden', name='far', secret_key=SECRET)
    do('api/targets/set', '100000000 -> 200000000', name='far', bytes_per_s=2 * 10**8)
    do('/protection/start', 'target: - -> far', target='far', project='demo')
    do('/protection/now', 'requested_at')
    do('/protection/stop', 'target: far -> -', all=True)
    do('/control-backups', '')
    do('/cluster/backup-written', '')
    do('/volume-backups/import', 'target="far"', target='far', recovery_key=recovery_key())
    send('/targets/add', name='self', endpoint=endpoint_of(node), access_key=s3.keys['access'],
         secret_key=s3.keys['secret'], projects=['admin'])
    replicate(s3, bucket := versioned(s3), 'self', rule(versioned(s3)))
    do('/replication/resync', f'bucket="{bucket}"', project='admin', bucket=bucket)
    s3.delete_bucket_replication(Bucket=bucket)
    do('/targets/remove', f'endpoint: {endpoint_of(node)} -> -', name='self')
    return bucket


def recovery_key():
    secrets.append(send('/recovery-key', replace=True)[1]['key'])
    return secrets[-1]


def test_drives(bucket):
    path = lab.drive('extra', 256)
    do('/cluster/add-drive', 'path: - -> ' + path, path=path)
    all_in_service(node, 4)
    do('/classes/set', 'device=3 name=fast', **{'class': 'fast', 'devices': [3]})
    do('/classes/bind', 'subject=metadata', force=True, subject='metadata', **{'class': 'fast'})
    do('/rings/pace', 'value: - -> 100000000', bytes_s=10**8)
    do('/rings/change', 'drives.3: - -> weight=7 zone=', action='add', devices=[3], weight=7)
    do('/rings/change', 'drives.3: weight=7 zone=2 -> weight=9 zone=2', action='set-weight', devices=[3], weight=9)
    do('/rings/grow', ' -> 14', part_power=14)
    do('/rings/discard', 'part_power: 14 -> ')
    do('/rings/overload', ' -> 0.5', overload=0.5)
    do('/rings/apply', 'update ring object-replicated-1; overload: ')
    settle(node)
    do('/rings/disperse', 'overload: 0.5 -> 100', force=True)
    do('/cluster/add-policy', 'policies: replicated-1 -> replicated-1 + replicated-3', name='replicated-3')
    until('the policy is missing', lambda: 'replicated-3' in policies(node), 60)
    do('/cluster/raise-metadata', 'policy="replicated-3"', policy='replicated-3')
    settle(node)
    do('/cluster/set-default', 'default_policy: - -> replicated-3', policy='replicated-3')
    do('/migrations', 'update bucket ' + bucket, policy='replicated-3', account='AUTH_' + admin.project, bucket=bucket)
    do('/cluster/remove-policy', 'to="replicated-3"', policy='replicated-1', to='replicated-3')
    do('/cluster/clear-errors', 'device=3', device=3)
    do('/cluster/fail-drive', 'device=3', device=3)
    do('/cluster/remove-drive', 'device=3', device=3)
    do('/cluster/roles', 'roles="control storage proxy"', roles='control storage proxy')


def test_without_effect():
    """These change something only with a compute host, more nodes, a lost drive, a backup or a recovery."""
    refused('/hosts/drain', 'host="none" on=true', host='none', on=True)
    refused('/pci/offer', 'name="gpu" address="0000:01:00.0"', name='gpu', address='0000:01:00.0')
    refused('/pci/withdraw', 'address="0000:01:00.0"', address='0000:01:00.0')
    refused('/cluster/remove', 'node=9', node=9)
    refused('/healing/replace', 'device=0', device=0)
    refused('api/drives/replace', 'device=0', device=0)
    refused('/healing/recover', 'lost=[0]', lost=[0])
    refused('/volume-backups/verify', 'id="none"', id='none')
    do('/protection/erase', 'id="none"', id='none')
    do('/restore-report/dismiss', '')
    refused('/cluster/two-rooms', 'apply=true', apply=True)
    for step in 'import', 'take-over':
        refused('/recovery/' + step, '')
    refused('/recovery/data', 'give_up=true', give_up=True)
    refused('api/nodes/reload', 'node=9', node=9)


def amount(meter):
    projects = json.loads(on(node, 'usage', '--month', 'this', '--json'))['projects']
    return sum(project['amounts'].get(meter, 0) for project in projects)


def check_usage_grows(s3):
    for meter in 'requests', 'volume:replicated-1':
        before = amount(meter)
        s3.list_buckets()
        until(f'{meter} is not recorded', lambda: amount(meter) > before, 20)


def test_recurring():
    cinder.Api(node).volume(size=1)
    s3 = s3_client.clients(node)[0]
    secrets.append(s3.keys['secret'])
    with report.test('the writes of usage and of last use leave no entry'):
        entries.next('identity:ec2_create_credential')
        entries.take()
        written = counter(node, 'identity_key_uses_written')
        check_usage_grows(s3)
        until('the use is not written', lambda: counter(node, 'identity_key_uses_written') > written, 20)
        check_usage_grows(s3)
        send('/cluster/backup-written')
        entries.next('cluster:backup-written')
        check([entry for entry in entries.take() if entry['kind'] not in ('health', 'login')] == [])
    return s3


def test_secrets(s3):
    def shared_secret():
        return Path(node.data, 'metadata.secret').read_text()

    for number in range(60):  # More than one round seals anew.
        admin.ok(201, 'POST', '/v3/credentials',
                 {'credential': {'type': 'cert', 'user_id': admin.user, 'blob': f'{SECRET} {number}'}})
    refused('/cluster/secrets', 'finish=true', finish=True)
    with report.test('a replacement of secrets has one entry for each stage, and none for its other rounds'):
        secrets.append(shared_secret())
        entries.take()
        for options in [], [], ['--finish']:
            on(node, 'cluster', 'replace-secrets', *options)
        secrets.extend((shared_secret(), str(int(shared_secret()[:8], 16))))
        texts = [text_of(entry) for entry in entries.take() if entry['action'] == 'cluster:secrets']
        check(len(texts) == len(STAGES) - 1, texts)
        check(all(f'stage: {old} -> {new}' in text for old, new, text in zip(STAGES, STAGES[1:], texts)), texts)
    for when in 'after the replacement', 'after a restart that follows':
        with report.test('the webhook and usage work ' + when):
            if 'restart' in when:
                node.process.stop()
                wait(start(node))
            Keystone(node).make('group', when)
            until('the webhook lacks the entry', lambda: when in json.dumps(calls), 30)
            check_usage_grows(s3)


def test_end():
    do('/hosts/spread', '')
    do('/cluster/stop-guests', 'force=true', force=True)
    do('/cluster/reset-admin', 'update user admin; password: hidden')
    secrets.append(node.password())


enclose()
run(*'ip link set lo up'.split())
with Lab() as lab:
    node, hook = lab.machine('node', 256, 256, 256), webhook_server()
    hook_url = f'http://127.0.0.1:{hook.server_port}'
    node.init('--etcd', 'none', '--policies', 'replicated-1')
    Path(lab.top, 'password').write_text(PASSWORD)
    config = Path(node.config)
    config.write_text(config.read_text().replace(
        '[self]\n', f'[self]\nadmin-password-file = {lab.top}/password\npassword-rules = length=12\n'))
    wait(start(node))
    add_demo(node)
    admin, entries = Keystone(node), Entries(node)
    client = test_recurring()
    test_settings()
    test_alerts()
    test_logins()
    replicated = test_targets(client)
    test_secrets(client)
    admin = Keystone(node)
    test_address()
    test_without_effect()
    test_drives(replicated)
    test_end()
    with report.test('each call that changes something has a case, or a reason'):
        check_complete(changing_calls(), tested, UNTESTED)
    with report.test('the log has no secret'):
        entries.check_hides(secrets)
report.exit()
