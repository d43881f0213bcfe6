#!/usr/bin/env tests/python
"""Random changes, crashes and damage for two buckets, one of them with versions.

After each step a second reader of the format must find exactly the bucket in its newest backup. Arguments pick cases
by name. SEED repeats the choices of a run."""
import ctypes
import itertools
import json
import os
import random
import sys
import threading

from testkit import older
from testkit.bucket_model import BucketModel
from testkit.cloud import PROGRAM, Report, check, counter, until
from testkit.fake_s3 import DAY_S, FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.restores import newest

SEED, STEPS = int(os.environ.get('SEED', random.randrange(1 << 32))), int(os.environ.get('STEPS', 30))
LOCK_DAYS = 40
PAGE_START = 'small-115'   # The hash of this name begins a page in every release.


def fresh(rng, count, prefix=''):
    return [f'{prefix}{rng.getrandbits(40):010x}' for _ in range(count)]


def protect(site, *options):
    site.run('protect', 'start', 'far', '--project', 'admin', *options)


def delete_version(model, name, at):
    """In Swift, no older version takes the place of a deleted current one. A hidden marker stands there."""
    client = model.site.cloud.client()
    listed = json.loads(client.query('GET', '/' + model.name, 'versions&format=json&prefix=' + name)[2])
    check(client.query('DELETE', f'/{model.name}/{name}', 'version-id=' + listed[at]['version_id'])[0] == 204)
    del model.objects[name][at]
    if not model.objects[name]:
        del model.objects[name]
    elif at == 0:
        model.objects[name].insert(0, b'')


def change(model, edges):
    """Half of the changes are at the edge of a page."""
    rng, names = model.rng, sorted(model.objects)
    name = rng.choice([one for one in edges if one in model.objects] * rng.randrange(2) or names)
    run = names[names.index(name):][:rng.choice((1, 1, 1, 30, len(names) // 8))]
    kind = rng.choice(('replace', 'insert', 'delete', 'ends'))
    if kind == 'replace':
        model.put(run)
    elif kind == 'insert':
        model.put(fresh(rng, len(run), rng.choice((name, name[:-1]))))
    elif kind == 'ends':
        model.put(fresh(rng, 1, rng.choice('!~')))
    elif model.versioned:
        count = len(model.objects[name])
        delete_version(model, name, rng.randrange(count > 1, count))
    else:
        model.delete(run[:1] + [one for one in run[1:] if rng.random() < 0.9])


def test_changes(site, rng):
    """every backup has exactly the bucket, whatever changes, crashes or is lost"""
    plain, versioned = models = BucketModel(site, rng), BucketModel(site, rng, 'versions', versioned=True)
    plain.put(fresh(rng, 6000))
    plain.put(fresh(rng, 150), 400000)
    versioned.put(fresh(rng, 1000) + ['8'] * 1500)
    protect(site)
    for _ in range(STEPS):
        snapshots = [model.check() for model in models]
        for model, snapshot in zip(models, snapshots):
            for _ in range(rng.randrange(4)):
                change(model, snapshot.edges)
        fault = rng.choice(('crash', 'loss', 'records') + ('none',) * 9)
        if fault == 'crash':
            site.restart()
        elif fault == 'records':
            records = site.save_store()
            site.run('protect', 'now')
            change(plain, [])
            site.restore_store(records)
        elif fault == 'loss':
            site.run('protect', 'now')
            lose(rng.choice(models))
        site.run('protect', 'now')
    delete_version(versioned, '8', 0)
    site.run('protect', 'now')
    versioned.check()
    plain.check()
    plain.check_restore()


def lose(model):
    def repaired():
        model.site.run('protect', 'now', status=None)
        try:
            return model.check()
        except KeyError:
            return False
    kind, keys = model.rng.choice(sorted(model.check().keys.items()))
    del model.vault.keys[model.rng.choice(sorted(keys))]
    model.site.pass_time(8 * DAY_S)
    until(f'the lost {kind} is replaced', repaired)


def test_resume(site, rng):
    """a first backup resumes from its draft, takes turns, and has what changed meanwhile"""
    def slow_then_refuse(method, key, _query):
        if method == 'PUT' and 'bucket-backups/' in key:
            series.append(key.split('/')[2])
            if counter(site.cloud, 'bucket_backup_drafts') >= 4:
                return 403, 'AccessDenied'
            with clock_lock:
                site.clock.advance(20)
                # The cloud follows a stepped clock with a delay, in which a fast machine ends a whole backup.
                if next(puts) % 10 == 0:
                    site.await_time()
    clock_lock, puts = threading.Lock(), itertools.count(1)
    models, series = [BucketModel(site, rng, name) for name in ('one', 'two', 'three')], []
    for model in models:
        model.put(fresh(rng, 500), 400000)
    site.s3.refuse = slow_then_refuse
    protect(site, '--detach')
    until('all three have begun', lambda: len(set(series)) == 3)
    check(not models[0].vault.current('bucket-catalog/'))
    until('a backup fails', lambda: 'AccessDenied' in site.cloud.log())
    site.login()
    sent = set(models[0].vault.current('bucket-backups/'))
    for model in models:
        names = sorted(model.objects)
        model.delete([names[1], names[-1]])
        model.put([names[0], '!'])
    if rng.randrange(2):
        site.restart()
    cost = models[0].back_up()
    check(not cost.keys('PUT') & sent and len(cost.keys('HEAD') & sent) < len(sent) / 2)
    for model in models:
        model.check()


def allow_sweep(site):
    """A sweep needs a backup of the control store from a later second than the bucket's, by the cloud's time."""
    def date():
        site.nova.call('GET', '//')
        return site.nova.headers['Date']
    saved = date()
    until('the next second has begun', lambda: date() != saved, 10)
    site.run('cluster', 'backups', '--now')


def test_upkeep(site, rng):
    """locks follow the changes, and sweeps leave exactly what kept backups need"""
    model = BucketModel(site, rng)
    model.vault.versioning, model.vault.lock_days = 'Enabled', LOCK_DAYS
    model.put(fresh(rng, 2000))
    model.put(fresh(rng, 150), 400000)
    site.pass_time(DAY_S - site.clock.now() % DAY_S + 60)   # Retention keeps the last backup of each hour and day.
    protect(site)
    first, locks = model.check(), []
    model.delete(sorted(model.objects)[:500])
    model.back_up()
    for days in [1] * 7 + [31, 1]:
        model.put(fresh(rng, 1, '5000'), 3000)
        with model.cost() as cost:
            site.pass_time(days * DAY_S + 60)
            site.run('protect', 'now')
        locks.append(len(cost.keys('LOCK')))
        snapshot, stored = model.check(), model.vault.current()
        check(min(stored[key].locked_until for key in snapshot.needs()) > site.clock.now() + LOCK_DAYS * DAY_S)
        allow_sweep(site)
    check(sorted(locks)[4] < 10 < max(locks), locks)
    needed = set().union(*(one.needs() for one in model.snapshots()))
    check(first.keys['pack'] - needed and model.vault.current('bucket-backups/').keys() == needed)


def name_that_begins_a_node():
    """By the hashes of save_walk.c and tree.c."""
    xxh3 = ctypes.CDLL('libxxhash.so.0').XXH3_64bits_withSeed
    xxh3.argtypes, xxh3.restype = (ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64), ctypes.c_uint64
    names = (b'm%d' % number for number in itertools.count())
    return next(one for one in names if xxh3(one, len(one), 0) % 512 == xxh3(one, len(one), 32) % 32 == 0).decode()


def test_node(site, rng):
    """no sweep passes an unreadable node of a listed backup, and health warns until the node is back"""
    def sweep_after(days):
        site.pass_time(days * DAY_S)
        site.run('protect', 'now')
        allow_sweep(site)
        site.pass_time(DAY_S + 60)
        site.run('protect', 'now')
    model, border = BucketModel(site, rng), name_that_begins_a_node()
    model.put(['a', border], 3000)
    protect(site)
    old = model.check()
    model.put(['a'], 3000)
    model.back_up()
    shared = old.needs() & model.check().needs()
    node, = old.keys['node'] - shared
    pack, = old.keys['pack'] - shared
    del model.vault.keys[pack]
    sweep_after(8)
    site.warns('backup_damaged')
    sweep_after(31)
    site.warns('backup_damaged', False)

    hidden = model.vault.keys.pop(node)
    for days in 1, 31:
        sweep_after(days)
        check(old.needs() - model.vault.current().keys() == {pack, node})
        check('no space is freed' in site.warns('backup_damaged'))
    model.vault.keys[node] = hidden
    sweep_after(1)
    site.warns('backup_damaged', False)
    check(old.needs() - model.vault.current().keys() == {pack})


def test_packs(site, rng):
    """the packs of many small backups are merged"""
    model = BucketModel(site, rng)
    protect(site)
    for number in range(20):
        model.put([str(number)], 3000)
        model.back_up()
    check(len(model.check().keys['pack']) < 10)


def test_upgrade(site, rng):
    """a backup of 0.4 restores and is built on after a stopped upgrade"""
    model = BucketModel(site, rng)
    model.put(fresh(rng, 2000))
    # A page with larger versions may be divided and sent again, so the small objects' bytes get pages of their own.
    model.put([PAGE_START, *fresh(rng, 2000, 'small/')], 2000)
    protect(site)
    before = model.vault.current('bucket-backups/')
    site.cloud.process.stop()
    site.cloud.process.program = PROGRAM
    site.cloud.start()
    site.login()
    backup = newest(site.nova, 'bucket')
    check(model.back_up().sent < sum(len(version.body) for version in before.values()) / 10)
    shared = model.check().keys['page'] & before.keys()
    for key in shared:
        del model.vault.keys[key]
    site.pass_time(8 * DAY_S)
    until('the pages of 0.4 are sent again', lambda: shared and shared <= model.vault.current().keys())
    model.check_restore('small/a', backup)
    model.check_restore('7', backup)
    model.put(fresh(rng, 100))
    model.back_up()
    model.check_restore()


def main():
    print(f'# SEED={SEED}')
    report = Report()
    for test in test_changes, test_resume, test_upkeep, test_node, test_packs, test_upgrade:
        if sys.argv[1:] and test.__name__[5:] not in sys.argv:
            continue
        clock = Clock()
        s3, program = FakeS3(clock.now), older.build('a145e6fa') if test is test_upgrade else None
        s3.make('vault')
        with report.test(test.__doc__), faulty_site(clock, s3, program) as site:
            test(site, random.Random(SEED))
    report.exit()


main()
