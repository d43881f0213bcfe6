"""A shell for the commands of the migration guide, and a MinIO to run them against."""
import re
import subprocess
from pathlib import Path
from types import SimpleNamespace

from testkit.cloud import TOP, check, free_base

TOOLS = Path(TOP, 'build/migration/bin')
ROOT = 'minio-root', 'root secret+/1'


class Shell:
    """With the cloud's credential files loaded."""

    def __init__(self, cloud):
        self.home = Path(cloud.dir, 'home')
        self.home.mkdir()
        (self.home / 'ringstack-migrate').symlink_to(Path(TOP, 'tools/migrate'))
        self.prelude = f'. {cloud.data}/s3.env; . {cloud.data}/openrc\n'
        self.env = {'PATH': f'{self.home}:{TOOLS}:/usr/bin:/bin', 'HOME': str(self.home), 'LANG': 'C.UTF-8'}

    def run(self, script, status=0):
        done = subprocess.run(['bash', '-euc', self.prelude + script], env=self.env, cwd=self.home, text=True,
                              capture_output=True, timeout=600)
        check(done.returncode == status, (script, done.stdout[-1000:], done.stderr[-2000:]))
        self.errors = done.stderr
        return re.findall('^not carried over: (.*?): ', done.stderr, re.M)

    def start(self, stack, *command, **env):
        process = stack.enter_context(subprocess.Popen(command, env=self.env | env, cwd=self.home, text=True,
                                                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        return process

    def start_minio(self, stack, **env):
        """What testkit.s3_client takes for a cloud. mc knows it as 'setup'."""
        minio = SimpleNamespace(base=free_base())
        address = f'127.0.0.1:{minio.base + 1}'
        self.env |= {'MINIO_URL': 'http://' + address, 'MINIO_ROOT_USER': ROOT[0], 'MINIO_ROOT_PASSWORD': ROOT[1]}
        self.start(stack, 'minio', 'server', '--quiet', '--address', address, 'minio-data', MINIO_UPDATE='off',
                   MINIO_BROWSER='off', **env)
        self.run('''mc alias set setup "$MINIO_URL" "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD" --api s3v4
            timeout 120 mc ready setup''')
        return minio
