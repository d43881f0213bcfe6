#!/usr/bin/env tests/python
"""Goal: rot on a drive is found, healed, and costs neither data nor the drive; an empty drive takes the place of a lost one and is filled; an
operator sees and steers it.
Method: objects in both policies; bytes of one drive's volume files are flipped while the cloud runs; `ringstack scrub start` finds them and
repair heals them. Then other drives are deleted, as many as the policy survives: everything reads back only if nothing is missing on
the first. Settings are followed by every node of a cluster."""
import errno
import glob
import json
import os
import shutil
import subprocess

from testkit.cloud import PROGRAM, Cloud, Nodes, Report, check, lose, md5, payload, until_seen

SIZES = [16385, 65536, 262145, 1048577, 5 << 20]


def command(what, *args, status=0):
    done = subprocess.run([PROGRAM, what] + list(args), capture_output=True, text=True, timeout=120)
    check(done.returncode == status, '%s %s: exit status %d: %s' % (what, ' '.join(args), done.returncode, done.stderr))
    return done.stdout if status == 0 else done.stderr


def see(data):
    return json.loads(command('repair', 'status', '--json', '--data', data))


def await_status(data, good, what):
    return until_seen(what, lambda: see(data), good, 120)


def await_row(what, data, state):
    until_seen('a row is ' + state, lambda: command(what, '--data', data), lambda text: ' %s ' % state in text, 60)


def fill(client, container, policy, before=0):
    check(before or client.call('PUT', '/' + container, headers={'X-Storage-Policy': policy})[0] == 201, 'container')
    sums = {}
    for size in SIZES:
        for turn in range(before, before + 4):
            data = payload('%s%d%d' % (container, size, turn), size)
            name = '%d-%d' % (size, turn)
            check(client.call('PUT', '/%s/%s' % (container, name), data)[0] == 201, 'PUT ' + name)
            sums[name] = md5(data)
    return sums


def chunks(drive):
    """The file of each, and where the middle of its payload is (docs/formats/volume.md). Not those of health probes,
    which are deleted at once."""
    for path in sorted(glob.glob(drive + '/volumes/*.vol')):
        with open(path, 'rb') as file:
            for at in range(4096, os.path.getsize(path), 4096):
                head = os.pread(file.fileno(), 72, at)
                if head.startswith(b'RSCK') and not head[56:].startswith(b'rs-probe'):
                    yield path, at + int.from_bytes(head[6:8], 'little') + int.from_bytes(head[36:40], 'little') // 2


def rot(drive):
    """Flips a bit in every second chunk, and returns in how many."""
    places = list(chunks(drive))[::2]
    for path, at in places:
        with open(path, 'r+b') as file:
            os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, at)[0] ^ 1]), at)
            os.fsync(file.fileno())
    return len(places)


def heal(report, policy, lost):
    with report.test('repair__rot_is_found_and_healed_' + policy.replace('-', '_')), Cloud('--no-compute') as cloud:
        client = cloud.client()
        sums = fill(client, 'c', policy)
        first = os.path.join(cloud.data, 'drive1')
        while len(list(chunks(first))) < 6:   # Placement is random.
            sums.update(fill(client, 'c', policy, len(sums)))
        rotten = rot(first)
        command('repair', 'pause', '--data', cloud.data)
        command('scrub', 'limit', '1K', '--data', cloud.data)
        command('scrub', 'start', '--data', cloud.data)
        await_row('scrub', cloud.data, 'scrubbing')
        command('scrub', 'pause', '--data', cloud.data)
        await_row('scrub', cloud.data, 'paused')
        for words in (['limit', 'none'], ['start'], ['resume']):
            command('scrub', *words, '--data', cloud.data)
        status = await_status(cloud.data, lambda s: all(d['round_began'] and not d['reading'] for d in s['nodes'][0]['scrub']), 'scrub')
        found = {d['device']: d['chunks_quarantined'] for d in status['nodes'][0]['scrub']}
        check([n for n in found.values() if n] == [rotten], '%d rotten chunks; found by device: %s' % (rotten, found))
        command('repair', 'start', '--data', cloud.data)
        await_row('repair', cloud.data, 'paused')
        command('repair', 'resume', '--data', cloud.data)
        for _ in range(2):   # The first may have been at hand when something was found.
            walks = see(cloud.data)['nodes'][0]['walks']
            command('repair', 'start', '--data', cloud.data)
            node = await_status(cloud.data, lambda s: s['nodes'][0]['walks'] > walks, 'a walk')['nodes'][0]
        check(node['bytes_written'] > 0 and node['blobs_failed'] == 0 and node['blobs_queued'] == 0, 'repair: %s' % node)
        for drive in lost:
            shutil.rmtree(os.path.join(cloud.data, 'drive%d' % drive))
        read_back(cloud.client(), 'c', sums)   # The other connection was idle for long.


def replaced(data, old, new):
    """Waits until all rings have the new drive instead of the old one, and nothing moves."""
    def done(rings):
        ids = [{d['id'] for d in ring['devices']} for ring in rings]
        return len(rings) == 4 and all(new in i and old not in i for i in ids) and not any(ring['moving'] for ring in rings)
    until_seen('device %d does not take the place of %d' % (new, old),
               lambda: json.loads(command('ring', 'status', '--json', '--data', data))['rings'], done, 180, pause=0.5)


def read_back(client, container, sums):
    for name, want in sums.items():
        code, _, body = client.call('GET', '/%s/%s' % (container, name))
        check(code == 200 and md5(body) == want, 'GET %s/%s: %d' % (container, name, code))


def empty(drive):
    lose(drive)
    os.mkdir(drive)


def replace(report):
    with report.test('repair__an_empty_drive_takes_the_place_of_a_lost_one'), Cloud('--no-compute') as cloud:
        client = cloud.client()
        sums = {c: fill(client, c, policy) for c, policy in (('copies', 'replicated-3'), ('code', 'ec-4-2'))}
        drive = os.path.join(cloud.data, 'drive%d')
        check('is in service' in command('repair', 'replace', '1', '--data', cloud.data, status=1), 'a drive that serves is not replaced')
        lose(drive % 2)
        error = 'is in service'
        while 'is in service' in error:   # Its directory is looked at every second.
            error = command('repair', 'replace', '1', '--data', cloud.data, status=1)
        check('mount the new drive' in error, error)
        os.mkdir(drive % 2)
        check('Reload the node' in command('repair', 'replace', '1', '--data', cloud.data), 'not at once')
        check('replaced already' in command('repair', 'replace', '1', '--data', cloud.data, status=1), 'only once')
        cloud.process.stop()
        cloud.process.start()
        replaced(cloud.data, 1, 6)
        lose(drive % 4)
        client = cloud.client()
        read_back(client, 'copies', sums['copies'])
        lose(drive % 5)
        read_back(client, 'code', sums['code'])
    with report.test('repair__a_drive_that_comes_back_empty_is_replaced'), Nodes() as nodes:
        client = nodes.client()
        sums = fill(client, 'c', 'ec-4-2')
        nodes.processes[3].stop()
        empty(nodes.dir + '/drive3')
        nodes.processes[3].start()
        check('ringstack repair replace' in open(nodes.processes[3].log).read(), 'it is kept out, with advice')
        check('run the command there' in command('repair', 'replace', '2', '--data', nodes.dir + '/node1', status=1), 'only its own node knows the drive')
        command('ring', 'set-weight', '0', '90', '--data', nodes.dir + '/node1')
        check('being rebuilt' in command('repair', 'replace', '2', '--data', nodes.dir + '/node3'), 'at once')
        replaced(nodes.dir + '/node1', 2, 6)
        check('changes are staged' in command('ring', 'status', '--data', nodes.dir + '/node1'), "an operator's draft stays one")
        for n in (2, 4):   # As many as the policy survives: what is on the new one is needed.
            drive = nodes.dir + '/drive%d' % (2 * n - 3)
            while os.path.exists(drive):   # Its node runs, and may add a file during the removal.
                try:
                    shutil.rmtree(drive)
                except OSError as error:
                    check(error.errno in (errno.ENOTEMPTY, errno.ENOENT), error)
        read_back(nodes.client(), 'c', sums)


def settings(report):
    with Nodes() as nodes:
        data = nodes.dir + '/node1'

        def follow(paused):
            await_status(data, lambda s: [n['node'] for n in sorted(s['nodes'], key=lambda n: n['node']) if n.get('repair_paused') == paused] == [2, 3, 4],
                  'every node with devices has repair_paused %s' % paused)
        with report.test('repair__every_node_follows_what_is_set'):
            command('repair', 'pause', '--data', data)
            follow(True)
            command('repair', 'limit', '3M', '--data', data)
            command('scrub', 'limit', '2M', '--data', data)
            status = see(data)
            for _ in range(10):  # The nodes answer in any order.
                check([n['node'] for n in see(data)['nodes']] == [2, 3, 4], 'nodes are listed by id')
            check(status['repair'] == {'paused': True, 'bytes_per_s': 3 << 20}, 'repair: %s' % status['repair'])
            check(status['scrub'] == {'paused': False, 'bytes_per_s': 2 << 20}, 'scrub: %s' % status['scrub'])
            check('PAUSED' in command('repair', '--data', data) and '2.0 MiB/s' in command('scrub', '--data', data), 'the text says it')
            command('repair', 'resume', '--data', data)
            follow(False)
            command('repair', 'limit', 'none', '--data', data)
            check(see(data)['repair'] == {'paused': False, 'bytes_per_s': -1}, 'resumed')
        with report.test('repair__wrong_words_are_refused'):
            for words in (['sleep'], ['limit'], ['limit', 'fast'], ['limit', '-1'], ['limit', '5X'], ['pause', 'now']):
                check('see ringstack repair --help' in command('repair', *words, '--data', data, status=2), ' '.join(words))


def main():
    report = Report()
    heal(report, 'replicated-3', [3])
    heal(report, 'ec-4-2', [2, 5])
    replace(report)
    settings(report)
    report.exit()


main()
