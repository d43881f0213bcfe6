"""Restores into the living cloud, as a whole_cloud.Tenant asks for them and checks them."""
import io
import json
import tarfile

from testkit.cloud import check
from testkit.recovery import answer, command
from testkit.whole_cloud import CUSTOMER


def newest(api, source, *options):
    return answer(api, 'backup', 'list', '--source', source, *options)[0]


def restore(api, backup, *options):
    return answer(api, 'backup', 'restore', backup['id'], *options)


def refusal(api, backup, *options):
    return command(api, 'backup', 'restore', backup['id'], *options, status=1)


def names(tenant, bucket):
    return [entry['name'] for entry in json.loads(tenant.ask('GET', '/' + bucket, 'format=json')[1] or '[]')]


def read(tenant, bucket, key, **more):
    more |= CUSTOMER if key == 'customer' else {}
    return tenant.s3.get_object(Bucket=bucket, Key=key, **more)['Body'].read()


def contents(tenant, bucket):
    return {name: read(tenant, bucket, name) for name in names(tenant, bucket)}


def history(tenant, bucket):
    """Every version and delete marker, with all that a copy has to keep."""
    seen = tenant.bucket_picture(bucket)
    check('Uploads' not in seen['uploads'], seen['uploads'])
    same = 'Body', 'ETag', 'Metadata', 'ContentType', 'ServerSideEncryption', 'ChecksumSHA256'
    return [(one['Key'], one['VersionId'], one['IsLatest'], one['LastModified'], one.get('tags'),
             [one.get('read', {}).get(field) for field in same]) for one in seen['versions'] + seen['markers']]


def fill(tenant, bucket, objects):
    """With one request."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode='w') as tar:
        for name, body in objects.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(body)
            tar.addfile(entry, io.BytesIO(body))
    done = tenant.ask('PUT', '/' + bucket, 'extract-archive=tar', archive.getvalue(), {'Accept': 'application/json'})
    check(json.loads(done[1])['Number Files Created'] == len(objects), done)


def delete_bucket(tenant, bucket):
    for name in names(tenant, bucket):
        tenant.ask('DELETE', f'/{bucket}/{name}')
    tenant.ask('DELETE', '/' + bucket)
