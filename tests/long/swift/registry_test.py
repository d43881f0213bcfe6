#!/usr/bin/env tests/python
"""docker-registry with its swift and s3 drivers, against three proxies behind nginx with TLS. skopeo is its client."""
import gzip
import hashlib
import http.client
import io
import json
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

from testkit import aws
from testkit.cloud import Report, check, free_base, payload, until
from testkit.front import behind_nginx, listens
from testkit.lab import Lab

CHUNK = 5 << 20
report = Report()


def make_image(folder):
    """An OCI layout whose larger layer takes several segments or parts. Returns the digests of its layers."""
    def blob(kind, data):
        digest = hashlib.sha256(data).hexdigest()
        (folder / 'blobs/sha256' / digest).write_bytes(data)
        return {'mediaType': f'application/vnd.oci.image.{kind}', 'digest': f'sha256:{digest}', 'size': len(data)}

    (folder / 'blobs/sha256').mkdir(parents=True)
    layers, contents = [], []
    for size in 1000, 4 * CHUNK + 1:
        packed, entry = io.BytesIO(), tarfile.TarInfo(f'file-{size}')
        entry.size = size
        with tarfile.open(fileobj=packed, mode='w') as archive:
            archive.addfile(entry, io.BytesIO(payload(size, size)))
        contents.append('sha256:' + hashlib.sha256(packed.getvalue()).hexdigest())
        layers.append(blob('layer.v1.tar+gzip', gzip.compress(packed.getvalue(), 0)))
    config = {'architecture': 'amd64', 'os': 'linux', 'rootfs': {'type': 'layers', 'diff_ids': contents}}
    manifest = {'schemaVersion': 2, 'config': blob('config.v1+json', json.dumps(config).encode()), 'layers': layers}
    index = {'schemaVersion': 2, 'manifests': [blob('manifest.v1+json', json.dumps(manifest).encode())]}
    (folder / 'index.json').write_text(json.dumps(index))
    (folder / 'oci-layout').write_text('{"imageLayoutVersion": "1.0.0"}')
    return [layer['digest'] for layer in layers]


def use_registry(lab, driver, storage, layers, front):
    port, top = free_base(), Path(lab.top)
    env = {'PATH': os.environ['PATH'], 'SSL_CERT_FILE': str(top / 's3.pem'), 'HOME': lab.top}
    config, log = top / f'{driver}.yml', top / f'{driver}.log'
    config.write_text(json.dumps({'version': '0.1', 'http': {'addr': f'127.0.0.1:{port}'}, 'log': {'level': 'warn'},
                                  'storage': {driver: storage, 'delete': {'enabled': True}}}))

    def run(*args):
        done = subprocess.run(args, env=env, capture_output=True, timeout=300)
        check(done.returncode == 0, (args, done.stderr[-1000:], log.read_text()[-2000:]))

    def get(path):
        connection = http.client.HTTPConnection('127.0.0.1', port, timeout=60)
        connection.request('GET', path)
        answer = connection.getresponse()
        return answer.status, answer.getheader('Location'), answer.read()

    with log.open('w') as output:
        registry = lab.enter_context(subprocess.Popen(['docker-registry', 'serve', config], env=env, stderr=output,
                                                      stdout=subprocess.DEVNULL))
    lab.callback(registry.terminate)
    until('the registry starts', lambda: registry.poll() is not None or listens(port), 60)
    image, pulled = f'docker://127.0.0.1:{port}/team/app:1', top / f'pulled-{driver}'
    run('skopeo', '--insecure-policy', 'copy', '--dest-tls-verify=false', f'oci:{top}/image', image)
    run('skopeo', '--insecure-policy', 'copy', '--src-tls-verify=false', image, f'dir:{pulled}')
    for digest in layers:
        name = digest.split(':')[1]
        check((pulled / name).read_bytes() == (top / 'image/blobs/sha256' / name).read_bytes(), digest)
    status, location, _ = get(f'/v2/team/app/blobs/{layers[1]}')
    check(status == 307 and location.startswith(front), 'layers are read by signed URL, through nginx')
    check(json.loads(get('/v2/_catalog')[2]) == {'repositories': ['team/app']})
    run('skopeo', 'delete', '--tls-verify=false', image)
    run('docker-registry', 'garbage-collect', config)
    check(get(f'/v2/team/app/blobs/{layers[1]}')[0] == 404, 'garbage collection removes the layer')


def everything(lab):
    port = free_base()
    front, first = f'https://127.0.0.1:{port}', behind_nginx(lab, port)[0]
    layers = make_image(Path(lab.top, 'image'))
    keys = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(first.data, 's3.env').read_text()))
    iam = aws.service(first, 'iam', keys['AWS_ACCESS_KEY_ID'], keys['AWS_SECRET_ACCESS_KEY'])
    iam.create_user(UserName='registry', Tags=[{'Key': 'bucket', 'Value': 'by-s3'}])
    iam.attach_user_policy(UserName='registry', PolicyArn='arn:aws:iam::aws:policy/BucketReadWriteAccess')
    key = iam.create_access_key(UserName='registry')['AccessKey']
    drivers = {
        'swift': {'authurl': f'http://127.0.0.1:{first.base}/v3', 'username': 'admin', 'password': lab.password,
                  'tenant': 'admin', 'domain': 'Default', 'container': 'by-swift', 'chunksize': CHUNK},
        's3': {'regionendpoint': front, 'region': 'eu-west-1', 'bucket': 'by-s3', 'chunksize': CHUNK,
               'accesskey': key['AccessKeyId'], 'secretkey': key['SecretAccessKey'],
               'multipartcopythresholdsize': CHUNK, 'multipartcopychunksize': CHUNK},
    }
    check(lab.client(first).call('PUT', '/by-s3')[0] == 201)
    for driver, storage in drivers.items():
        with report.test(f'docker-registry pushes, pulls and deletes with its {driver} driver'):
            use_registry(lab, driver, storage, layers, front)


if __name__ == '__main__':
    if all(map(shutil.which, ('docker-registry', 'skopeo', 'nginx'))):
        with Lab() as running:
            everything(running)
    else:
        report.skip('docker-registry behind nginx', 'run tools/install-deps registry')
    report.exit()
