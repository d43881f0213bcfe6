#!/usr/bin/env tests/python
"""`cluster replace-secrets` on one machine. tests/long/cluster/replace_secrets_test.py has load and faults."""
import contextlib
import http.client
import json
import re
import shutil
import ssl
import subprocess
import tempfile
import types
from pathlib import Path

from testkit import s3_client
from testkit.advice import findings
from testkit.cinder import Api
from testkit.cloud import PASSWORD, PROGRAM, Cloud, Report, check, make_ca, until
from testkit.control_records import control_records
from testkit.directory import BASE, PASSWORD as READER_PASSWORD, READER, Directory, person
from testkit.keystone import Session, keystone, password_auth
from testkit.members import Machine, run
from testkit.node_rpc import Peer, field, fields
from testkit.openid import Provider, login_command
from testkit.replaced_secrets import ALL, Issued, Lingering, make_certificate

REPLACED = ('identity/keys', 'identity/credential_keys', 'cloud/nbd-secret', 'cloud/metadata-secret',
            'neutron/claim/secret', 'object/master-keys/current')
COMPUTE = 8
report = Report()


def replace(cloud, *options, status=0):
    done = subprocess.run([PROGRAM, 'cluster', 'replace-secrets', *options, '--data', cloud.data],
                          capture_output=True, text=True, timeout=120)
    check(done.returncode == status, done.stdout + done.stderr)
    return done.stdout + done.stderr


def cas(cloud):
    return Path(cloud.data, 'tls/ca.pem').read_text()


def verifies(cloud, trusted):
    context = ssl.create_default_context(cadata=trusted)
    with contextlib.closing(http.client.HTTPSConnection('127.0.0.1', cloud.base, context=context)) as connection:
        try:
            connection.connect()
        except ssl.SSLCertVerificationError:
            return False
    return True


def key_ids(records, name):
    return [fields(key)[1][0] for key in fields(records['identity/' + name])[1]]


def sealing_ids(records):
    """Of the keys that credentials and the secrets of company logins are sealed with."""
    found = {fields(value)[6][0] for key, value in records.items() if key.startswith('identity/credential/')}
    directory, = (value for key, value in records.items() if key.startswith('identity/directory/'))
    secrets = fields(records['identity/provider/corp'])[11][0], fields(directory)[5][0]
    return found | {fields(secret)[1][0] for secret in secrets}


def prepare(cloud, provider, ldap):
    me = Session(cloud)
    key = keystone(cloud, 'POST', '/users/%s/credentials/OS-EC2' % me.user, {'tenant_id': me.project}, me.token)[0]
    s3 = s3_client.client(cloud, key['credential']['access'], key['credential']['secret'])
    s3.create_bucket(Bucket='kept')
    s3.put_object(Bucket='kept', Key='old', Body=b'old', ServerSideEncryption='AES256')
    for i in range(60):   # More than one transaction seals anew.
        credential = {'type': 'cert', 'user_id': me.user, 'blob': 'blob %d' % i}
        keystone(cloud, 'POST', '/credentials', {'credential': credential}, me.token)
    provider.set_up(cloud.data, 'corp')
    ldap.add(person('ann', 'ann secret'))
    done = login_command(cloud.data, 'ldap', 'staff', '--url', ldap.tls_url, '--base-dn', BASE, '--bind-dn', READER,
                         '--bind-password-file', '-', '--ca-file', ldap.ca, secret=READER_PASSWORD)
    check(done.returncode == 0, done.stderr)
    volume = Api(cloud).volume()['id']
    run('backup', cloud.dir + '/before', '--data', cloud.data)
    make_certificate(shutil.copytree(cloud.data + '/tls', cloud.dir + '/copy/tls'), 'copy', 'control', 'compute')
    return types.SimpleNamespace(s3=s3, volume=volume, old=Issued(cloud, volume, 'old'), ca=cas(cloud),
                                 records=control_records(cloud))


def check_data(cloud, held, *names):
    for name in names:
        check(held.s3.get_object(Bucket='kept', Key=name)['Body'].read() == name.encode())
    listed = keystone(cloud, 'GET', '/credentials?type=cert', token=Session(cloud).token)[0]['credentials']
    check({one['blob'] for one in listed} == {'blob %d' % i for i in range(60)})
    keystone(cloud, 'POST', '/auth/tokens', password_auth({'name': 'ann', 'domain': {'name': 'staff'}}, 'ann secret'))


def warns(cloud):
    return any('unfinished replacement' in json.dumps(finding) for finding in findings(cloud))


def backdate(cloud, days):
    with Peer(cloud, cloud) as peer:
        record = json.loads(peer.range('secrets-replacement')[1]['secrets-replacement'])
        check(peer.put('secrets-replacement', json.dumps(record | {'since': record['since'] - days * 86400})) is None)


def open_stream(cloud, copy):
    """A proxy takes streams only from compute hosts, so the node's record has that role for a moment."""
    with Peer(cloud, cloud) as peer:
        record = peer.range('cluster/node/1')[1]['cluster/node/1']
        check(peer.put('cluster/node/1', record + field(3, fields(record)[3][0] | COMPUTE)) is None)
        streams = []

        def opens():
            streams.append(Peer(copy, cloud, 1, 'made', stream=b's' * 16))
            return streams[-1].socket.recv(8) == b'NBDMAGIC'
        until('no stream opens', opens, 30)
        check(peer.put('cluster/node/1', record) is None)
    return streams[-1]


def restore(cloud, name, *options):
    cloud.process.stop()
    said = run('restore', cloud.dir + '/' + name, '--replace', '--data', cloud.data, *options)
    cloud.process.start()
    return [line.split()[:2] for line in said.splitlines()]


def test_replacement(cloud, held):
    with report.test('--finish and --status begin nothing'):
        check('without --finish first' in replace(cloud, '--finish', status=1))
        check('No replacement' in replace(cloud, '--status'))
        check('cannot be combined' in replace(cloud, '--status', '--finish', status=2))
    with report.test('a cluster without a recovery key is refused'), Peer(cloud, cloud) as peer:
        sealer = peer.range('recovery-key')[1]['recovery-key']
        check(peer.delete('recovery-key') is None)
        check('recovery-key create' in replace(cloud, status=1) and cas(cloud) == held.ca)
        check(peer.put('recovery-key', sealer) is None)
    with report.test('old and new secrets are both valid until the finish, also after a kill', essential=True):
        check('both valid' in replace(cloud))
        new = Issued(cloud, held.volume, 'new')
        held.s3.put_object(Bucket='kept', Key='new', Body=b'new', ServerSideEncryption='AES256')
        check(held.old.accepted() == new.accepted() == ALL)
        before, both = control_records(cloud), cas(cloud)
        check(both.count('BEGIN') == 2 and verifies(cloud, held.ca) and verifies(cloud, both))
        run('backup', cloud.dir + '/midway', '--data', cloud.data)
        cloud.process.kill()
        cloud.process.start()
        check(json.loads(replace(cloud, '--json'))['stage'] == 'overlap')
        check(held.old.accepted() == new.accepted() == ALL)
        after = control_records(cloud)
        check([key for key in REPLACED if before[key] != after[key]] == [], 'a second run changes no secret')
    with report.test('health warns after a week without a finish'):
        backdate(cloud, 6)
        replace(cloud)
        check(not warns(cloud))
        backdate(cloud, 2)
        replace(cloud)
        until('health does not warn', lambda: warns(cloud), 30)
    with report.test('the finish ends the old secrets, and says which stay', essential=True):
        copy = types.SimpleNamespace(data=cloud.dir + '/copy')
        stream = open_stream(cloud, copy)
        calls, own = Lingering(Peer(copy, cloud, 1, 'made')), Lingering(Peer(cloud, cloud, successor=1))
        replaced, kept = replace(cloud, '--finish').split('Not replaced')
        check('the CA' in replaced and 'recovery key' in kept)
        check(cas(cloud) == both.replace(held.ca, '') and verifies(cloud, both) and not verifies(cloud, held.ca))
        check(held.old.accepted() == set() and new.accepted() == ALL)
        check_data(cloud, held, 'old', 'new')
        until('health still warns', lambda: not warns(cloud), 30)
        records = control_records(cloud)
        check([key for key in REPLACED if records[key] == held.records[key]] == [])
        check(not set(key_ids(records, 'keys')) & set(key_ids(held.records, 'keys')))
        check(sealing_ids(records) == {key_ids(records, 'credential_keys')[-1]} != sealing_ids(held.records))
    with report.test('the finish ends the calls and streams that were opened with the old CA\'s key'):
        check(calls.is_ended(2) and stream.is_ended(2))
    with report.test('the finish ends no connection of a member'):
        check(not own.is_ended(0.5))
    with report.test('a repeated finish begins nothing'):
        replace(cloud, '--finish')
        check(new.accepted() == ALL)
    with report.test('the next replacement drops the sealing key that nothing needs'):
        replace(cloud)
        replace(cloud, '--finish')
        ids = key_ids(control_records(cloud), 'credential_keys')
        check(len(ids) == 2 and ids[0] == key_ids(records, 'credential_keys')[-1], ids)
        check(new.accepted() == set())
        check_data(cloud, held, 'old', 'new')
    with report.test('a backup from the middle of a replacement opens, and brings back no CA'):
        latest = cas(cloud)
        restore(cloud, 'midway')
        check_data(cloud, held, 'old', 'new')
        check('No replacement' in replace(cloud, '--status') and cas(cloud) == latest)
        replace(cloud)
        replace(cloud, '--finish')
        check(held.old.accepted() == new.accepted() == set())
    with report.test('a backup from before keeps the newer master keys, and brings back no replaced secret'):
        held.s3.put_object(Bucket='kept', Key='last', Body=b'last', ServerSideEncryption='AES256')
        last, current = Issued(cloud, held.volume, 'last'), control_records(cloud)['object/master-keys/current']
        said = restore(cloud, 'before')
        check_data(cloud, held, 'old', 'new', 'last')
        check(control_records(cloud)['object/master-keys/current'] == current and ['reverted', 'cloud-secrets'] in said)
        check(held.old.accepted() == set() and last.accepted() >= {'token', 'metadata'})


def test_join(node, top):
    with report.test('a join refuses CAs that its token does not name'):
        token = json.loads(run('token', '--json', '--data', node.data))['token']
        make_ca(top, 'other')
        with open(node.data + '/tls/ca.pem', 'a') as file:
            file.write(Path(top, 'other.pem').read_text())
        check('does not belong' in run('join', token, *Machine(top, 'late').options('--roles', 'storage'), status=1))


def test_dev(cloud):
    s3, kept_file = s3_client.clients(cloud)[0], Path(cloud.data, 'control-secrets')

    def reads():
        return s3.get_object(Bucket='kept', Key='new')['Body'].read() == b'new'

    def master_keys():
        return [key for key in control_records(cloud) if re.fullmatch('object/master-keys/[0-9a-f]{32}', key)]

    def lose_files():
        cloud.process.stop()
        kept_file.unlink()

    with report.test('dev says that its CA stays', essential=True):
        run('backup', cloud.dir + '/before', '--data', cloud.data)
        replace(cloud)
        replaced, kept = replace(cloud, '--finish').split('Not replaced')
        check('the CA' in kept and 'the CA' not in replaced)
        s3.create_bucket(Bucket='kept')
        s3.put_object(Bucket='kept', Key='new', Body=b'new', ServerSideEncryption='AES256')
    with report.test('with only the drives left, an older backup gets the master key from the newest'):
        lose_files()
        check('--recovery-key' in run('restore', cloud.dir + '/before', '--replace', '--data', cloud.data, status=1))
        check(not list(Path(cloud.data).glob('*.replaced-*')))
        restore(cloud, 'before', '--recovery-key', cloud.data + '/recovery-key')
        check(reads())
    with report.test('a node gives the store a master key that a restore elsewhere has lost'):
        until('the file is written again', kept_file.exists, 30)
        saved = kept_file.read_bytes()
        lose_files()
        said = run('restore', cloud.dir + '/before', '--replace', '--lose-newer-keys', '--data', cloud.data)
        check('master-key' in said)
        kept_file.write_bytes(saved)
        cloud.process.start()
        until('the key is back', lambda: len(master_keys()) == 2)
        check(reads())


def main():
    with contextlib.ExitStack() as stack:
        provider, top = Provider(), stack.enter_context(tempfile.TemporaryDirectory(prefix='ringstack-test-'))
        stack.callback(provider.shutdown)
        node = Machine(top, 'node')
        node.dir = top
        node.init('--etcd', 'none', '--policies', 'replicated-1')
        Path(top, 'password').write_text(PASSWORD)
        config = Path(node.config)
        config.write_text(config.read_text().replace('[self]\n', '[self]\nadmin-password-file = %s/password\n' % top))
        stack.callback(node.process.stop)
        node.process.start()
        test_replacement(node, prepare(node, provider, stack.enter_context(Directory(top))))
        test_join(node, top)
    with Cloud() as cloud:
        test_dev(cloud)
    report.exit()


main()
