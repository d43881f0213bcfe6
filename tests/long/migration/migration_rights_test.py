#!/usr/bin/env tests/python
"""The same requests to a real MinIO and to Ringstack after ringstack-migrate, under written and random policies."""
import contextlib
import json
import os
import random
import zipfile

from testkit.cloud import Cloud, Report, check
from testkit.migration import ROOT, TOOLS, Shell
from testkit.s3_client import client, fails

BUCKETS = 'work', 'work-logs'
KEYS = 'top', 'home/ann/k'
TAGS = {'TagSet': [{'Key': 'a', 'Value': 'b'}]}
report = Report()


def rule(effect, actions, resources, resource='Resource', **condition):
    statement = {'Effect': effect, 'Action': ['s3:' + name for name in actions.split()],
                 resource: ['arn:aws:s3:::' + name for name in resources.split()]}
    return statement | ({'Condition': condition} if condition else {})


WRITTEN = {
    'keeper': [rule('Allow', '*', 'work work/*'), rule('Deny', 'DeleteObject', 'work/*')],
    'objects': [rule('Allow', '*', 'work/*')],
    'reader': [rule('Allow', 'GetObject ListBucket', 'work work/*')],
    'writer': [rule('Allow', 'PutObject DeleteObject', 'work/*')],
    'historian': [rule('Allow', 'GetObjectVersion DeleteObjectVersion ListBucketVersions', '*')],
    'archivist': [rule('Allow', '*', '*'), rule('Deny', 'DeleteObjectVersion', 'work*')],
    'blind': [rule('Allow', '*', '*'), rule('Deny', 'GetObject GetObjectTagging', 'work/home/*')],
    'fenced': [rule('Allow', '*', '*'), rule('Deny', '*', 'work/*', resource='NotResource')],
    'suffix': [rule('Allow', '*', '*-logs')],
    'ann': [rule('Allow', 'GetObject PutObject', 'work/home/${aws:userid}/*'),
            rule('Allow', 'ListBucket', 'work', StringLike={'s3:prefix': ['home/${aws:username}/*']}),
            rule('Allow', 'GetObject', 'work-logs/*', StringEquals={'aws:username': ['ann']})],
}
PUBLIC = [rule('Allow', 'GetObject ListBucket', 'work-logs work-logs/*'), rule('Deny', 'GetObject', 'work-logs/top')]


def random_policy(draw):
    actions = ('* Get* Put* Delete* List* GetObject GetObjectVersion DeleteObject DeleteObjectVersion PutObject '
               'GetObjectTagging GetObjectVersionTagging DeleteObjectTagging GetBucketLocation GetBucketVersioning '
               'GetBucketPolicy').split()
    resources = '* work work/* work* */* work/home/* *-logs/* *-logs wor?/* work/top work/'.split()

    def statement(effect):
        return rule(effect, ' '.join(draw.sample(actions, 2)) + ' ListBucketMultipartUploads AbortMultipartUpload',
                    ' '.join(draw.sample(resources, 2)), resource=draw.choice(['Resource'] * 5 + ['NotResource']))
    return [statement('Allow'), statement('Allow'), statement('Deny')]


def rights(server, access):
    s3, root, allowed = client(server, access, f'{access} secret'), client(server, *ROOT), set()

    def ask(label, call, **fields):
        try:
            getattr(s3, call)(**fields)
        except s3.exceptions.ClientError as error:
            status = error.response['ResponseMetadata']['HTTPStatusCode']
            check(status in (403, 404), (access, call, fields, error.response))
            if status == 403:
                return
        allowed.add(f'{call} {label}')

    with contextlib.suppress(s3.exceptions.ClientError):
        allowed.update('sees ' + bucket['Name'] for bucket in s3.list_buckets()['Buckets'])
    for bucket in BUCKETS:
        for call in ('list_objects_v2', 'list_object_versions', 'list_multipart_uploads', 'get_bucket_location',
                     'get_bucket_versioning', 'get_bucket_tagging', 'get_bucket_acl'):
            ask(bucket, call, Bucket=bucket)
        ask(bucket + ' home', 'list_objects_v2', Bucket=bucket, Prefix='home/ann/')
        ask(bucket, 'put_bucket_tagging', Bucket=bucket, Tagging=TAGS)
        for key in KEYS:
            at, label = {'Bucket': bucket, 'Key': key}, f'{bucket}/{key}'
            version = root.put_object(**at)['VersionId']
            ask(label + ' as rclone', 'put_object', **at, ACL='private', Tagging='a=b')
            for name, more in (label, {}), (label + ' by version', {'VersionId': version}):
                for call in 'get_object', 'get_object_tagging', 'delete_object_tagging':
                    ask(name, call, **at, **more)
                ask(name, 'put_object_tagging', **at, **more, Tagging=TAGS)
                ask(name, 'delete_object', **at, **more)
    return allowed


def migrate(shell, policies):
    documents = {name: {'Version': '2012-10-17', 'Statement': statements} for name, statements in policies.items()}
    with zipfile.ZipFile(shell.home / 'users.zip', 'w') as archive:
        for file, entries in (('policies', documents),
                              ('users', {name: {'secretKey': name + ' secret', 'status': 'enabled'}
                                         for name in policies}),
                              ('user_mappings', {name: {'version': 1, 'policy': name} for name in policies})):
            archive.writestr(f'iam-assets/{file}.json', json.dumps(entries))
    (shell.home / 'keeper').write_text(json.dumps(documents['keeper']))
    (shell.home / 'public').write_text(json.dumps(
        {'Version': '2012-10-17', 'Statement': [statement | {'Principal': {'AWS': ['*']}} for statement in PUBLIC]}))
    shell.run(f'''for bucket in {' '.join(BUCKETS)}; do mc mb --with-versioning setup/$bucket; done
        mc anonymous set-json public setup/work-logs
        mc admin cluster iam import setup users.zip
        mc admin user svcacct add setup ann --access-key ANNKEY --secret-key 'ANNKEY secret'
        mc admin user svcacct add setup objects --access-key LIMITED --secret-key 'LIMITED secret' --policy keeper
        mc admin user add setup idle 'idle secret'; mc admin policy attach setup readwrite --user idle
        mc admin group add setup gone idle; mc admin group disable setup gone
        mc admin cluster iam export setup; mc admin cluster bucket export setup
        ringstack-migrate minio-buckets setup-bucket-metadata.zip''')
    named = shell.run('ringstack-migrate minio-users setup-iam-info.zip', status=1)
    shell.run('ringstack-migrate minio-settings setup-bucket-metadata.zip')
    return named


def main():
    if not (TOOLS / 'minio').exists():
        report.skip('rights after a migration', 'run tools/install-deps migration')
        report.exit()
    draw = random.Random(int(os.environ.get('SEED', 1)))
    stricter = {'teams': [rule('Allow', 'GetObject', '*', **{'ForAnyValue:StringEquals': {'jwt:groups': ['a']}})],
                'unlisted': [rule('Allow', '*', '*'), rule('Deny', 'ListBucket', 'work')]}
    policies = WRITTEN | stricter | {f'random{number}': random_policy(draw) for number in range(12)}
    with Cloud('--no-compute') as cloud, contextlib.ExitStack() as stack:
        shell = Shell(cloud)
        minio = shell.start_minio(stack)
        with report.test('what cannot be translated is named, and nothing else', essential=True):
            named = migrate(shell, policies)
            check(sorted(named) == ['group gone', 'part of policy teams', 'part of policy unlisted'], named)
        for access in *policies, 'ANNKEY', 'LIMITED', 'idle', None:
            with report.test(f'{access or "anonymous"} has the rights that it had'):
                before, after = rights(minio, access), rights(cloud, access)
                lost = {'list_object_versions work'} if access == 'unlisted' else set()
                check(after == before - lost, ('gained', after - before, 'lost', before - after, policies.get(access)))
                check(after or access not in WRITTEN.keys() - {'suffix'}, 'nothing is allowed')
        with report.test('the right to upload with tags does not retag an object'):
            s3 = client(cloud, 'writer', 'writer secret')
            s3.put_object(Bucket='work', Key='tagged', Tagging='a=b')
            s3.meta.events.register('before-sign.s3.PutObjectTagging',
                                    lambda request, **_: request.headers.add_header('x-amz-tagging', 'a=b'))
            fails(403, s3.put_object_tagging, Bucket='work', Key='tagged', Tagging=TAGS)
    report.exit()


if __name__ == '__main__':
    main()
