"""MinIO on the loopback, as a target for backups. Needs `tools/install-deps migration`."""
import contextlib
import os
import subprocess

import boto3
import botocore.config
import botocore.exceptions

from testkit.cloud import check, free_base, until_seen

MINIO = 'build/migration/bin/minio'
KEYS = {'access': 'backups', 'secret': 'backups-secret'}


class Minio:
    def __init__(self, folder):
        check(os.path.exists(MINIO), 'run tools/install-deps migration')
        self.folder, self.port = folder, free_base()
        self.address = '127.0.0.1:%d' % self.port
        self.url, self.process = 'http://' + self.address, None
        self.s3 = boto3.client('s3', endpoint_url=self.url, aws_access_key_id=KEYS['access'], region_name='us-east-1',
                               aws_secret_access_key=KEYS['secret'],
                               config=botocore.config.Config(retries={'total_max_attempts': 1}))

    def answers(self):
        with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
            return self.s3.list_buckets()
        return None

    def start(self):
        env = {'HOME': self.folder, 'PATH': os.environ['PATH'], 'MINIO_ROOT_USER': KEYS['access'],
               'MINIO_ROOT_PASSWORD': KEYS['secret'], 'MINIO_UPDATE': 'off', 'MINIO_BROWSER': 'off', 'MINIO_CI_CD': '1'}
        command = [MINIO, 'server', '--quiet', '--address', self.address, self.folder + '/data']
        with open(self.folder + '/minio.log', 'a') as log:
            self.process = subprocess.Popen(command, env=env, stdout=log, stderr=log)
        until_seen('MinIO does not start', self.answers, bool, seconds=120)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
