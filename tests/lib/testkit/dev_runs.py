"""One data directory of `ringstack dev`, started again and again with other options."""
import json
import subprocess

from testkit.cloud import PROGRAM, Cloud, check, payload


class DevRuns:
    def __init__(self):
        self.cloud = Cloud('--no-compute')
        self.common = self.cloud.process.args
        self.buckets = {}   # Their policies, by name.
        self.policies = []  # On offer at the last start.

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.cloud.__exit__(*error)

    def start(self, *options):
        self.cloud.process.args = self.common + list(options)
        return self.cloud.start().client()

    def use(self, client):
        """Stores a bucket and reads all of them. Returns the new one's policy."""
        name = 'bucket%d' % len(self.buckets)
        check(client.call('PUT', '/' + name)[0] == 201)
        check(client.call('PUT', '/%s/o' % name, payload(name, 40000))[0] == 201)
        self.buckets[name] = client.call('HEAD', '/' + name)[1]['x-storage-policy']
        for bucket, policy in self.buckets.items():
            status, _, body = client.call('GET', '/%s/o' % bucket)
            check(status == 200 and body == payload(bucket, 40000), '%s of %s: %d' % (bucket, policy, status))
            check(client.call('HEAD', '/' + bucket)[1]['x-storage-policy'] == policy, bucket)
        self.policies = [policy['name'] for policy in json.loads(client.raw('GET', '/info')[2])['swift']['policies']]
        return self.buckets[name]

    def run(self, *options):
        try:
            return self.use(self.start(*options))
        finally:
            self.cloud.process.stop()

    def refused(self, *options):
        """The error of a start that must end as a usage error."""
        done = subprocess.run([PROGRAM, *self.common, *options], capture_output=True, text=True, timeout=120)
        check(done.returncode == 2, done)
        return next(line for line in done.stderr.splitlines() if line.startswith('ringstack'))
