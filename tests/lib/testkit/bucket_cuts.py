"""Backups of buckets that change meanwhile."""
import concurrent.futures
import contextlib
import re
import subprocess
import threading

from testkit.cloud import check, md5, until


@contextlib.contextmanager
def stalled(far):
    """Within the block, the FakeS3 holds its answer to the first object of a bucket's backup, and all later requests.
    Yields a function that waits for that object."""
    arrived, released, earlier = threading.Event(), threading.Event(), far.refuse

    def hold(method, key, query):
        if method == 'PUT' and 'bucket-backups/' in key:
            arrived.set()
            released.wait()
        return earlier and earlier(method, key, query)
    far.refuse = hold
    try:
        yield lambda: until('the backup sends an object', arrived.is_set)
    finally:
        far.refuse = earlier
        released.set()


@contextlib.contextmanager
def during_backup(far, command, succeeds=True):
    """The block runs in the middle of the backup that the command starts and awaits.
    Yields the address of the proxy whose request is held."""
    with contextlib.ExitStack() as stack:
        with stalled(far) as await_backup:
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
            stack.callback(process.kill)
            await_backup()
            yield far.client_host
        if succeeds:
            output = process.communicate(timeout=300)[0]
            check(process.returncode == 0, output)


def picture(s3, bucket):
    """Every version with its bytes, metadata and tags, and every delete marker."""
    seen = {}
    for page in s3.get_paginator('list_object_versions').paginate(Bucket=bucket):
        for marker in page.get('DeleteMarkers', []):
            seen[marker['Key'], marker['VersionId']] = marker['IsLatest']
        for version in page.get('Versions', []):
            which = {'Bucket': bucket, 'Key': version['Key'], 'VersionId': version['VersionId']}
            got = s3.get_object(**which)
            tags = s3.get_object_tagging(**which)['TagSet'] if got.get('TagCount') else []
            seen[version['Key'], version['VersionId']] = version['IsLatest'], got['Body'].read(), got['Metadata'], tags
    return seen


def differing(one, other):
    return sorted(key for key in one.keys() | other.keys() if one.get(key) != other.get(key))


class Churn:
    """Random Swift writes, each through any of the clients and begun after the one before was acknowledged. So a backup
    must be exactly one of 'states'. No write may fail, unless the log of one of 'machines' blames a shard's move."""

    def __init__(self, clients, container, rng, count=160, machines=()):
        self.clients, self.container, self.rng, self.states = clients, container, rng, [{}]
        self.machines = machines
        check(clients[0].call('PUT', '/' + container)[0] == 201)
        for number in range(count):
            self.put(f'inbox/{number:03}')

    def met_move(self, answer):
        """Does a log blame this answer on a shard's split or merge? Clients may repeat such a write."""
        def logs():
            return ''.join(machine.log() for machine in self.machines)
        if answer[0] != 503 or not self.machines:
            return False
        request = 'req=' + answer[1]['x-trans-id']
        until('the request is logged', lambda: f'event=http.request {request} ' in logs())
        return bool(re.search(f'{request} .*split or merge', logs()))

    def write(self, method, name, result, body=None, headers=None):
        client, path = self.rng.choice(self.clients), f'/{self.container}/{name}'
        answer = client.call(method, path, body, headers)
        repeated = self.met_move(answer)
        if repeated:
            answer = client.call(method, path, body, headers)
        check(answer[0] < 300 or (repeated and (method, answer[0]) == ('DELETE', 404)), (method, name, answer))
        self.states.append({key: value for key, value in (self.states[-1] | {name: result}).items() if value})

    def put(self, name):
        body = self.rng.randbytes(self.rng.choice((100, 3000, 17000)))
        self.write('PUT', name, (md5(body), None), body)

    def step(self):
        name, value = self.rng.choice(list(self.states[-1].items()))
        kind, fresh = self.rng.choice(('move', 'move', 'replace', 'note', 'append')), f'{len(self.states):06}'
        if kind == 'move':
            self.write('PUT', 'done/' + fresh, value, b'', {'X-Copy-From': f'{self.container}/{name}'})
            self.write('DELETE', name, None)
        elif kind == 'note':
            self.write('POST', name, (value[0], fresh), headers={'X-Object-Meta-Note': fresh})
        else:
            self.put(name if kind == 'replace' else 'log/' + fresh)

    @contextlib.contextmanager
    def running(self):
        """Yields a function that waits for so many more writes."""
        def run():
            while not over.wait(0.01):
                self.step()

        def await_writes(count):
            goal = len(self.states) + count
            until('the bucket changes', lambda: len(self.states) >= goal or writer.done())
        over = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(run)
            try:
                yield await_writes
            finally:
                over.set()
            writer.result()

    def check_restored(self, client, since):
        """'since' is the number of states when the backup was asked for."""
        found = {}
        for name in client.listing(self.container):
            _, headers, body = client.call('GET', f'/{self.container}/{name}')
            found[name] = md5(body), headers.get('x-object-meta-note')
        nearest = min((differing(found, state) for state in self.states[since - 1:]), key=len)
        check(not nearest, f'the bucket never had the state of its backup: {nearest[:5]}')
