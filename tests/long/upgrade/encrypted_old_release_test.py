#!/usr/bin/env tests/python
"""A proxy of release 3adf6de refuses encrypted volumes: it neither serves nor creates one as plain.

The release is built from git, unless OLD_RINGSTACK names its program."""
import os

from testkit.cinder_lab import MIB, VolumeLab
from testkit.cloud import PROGRAM, Cloud, Report, check, payload, until
from testkit.older import build

report = Report()


def switch(lab, program):
    lab.cloud.process.stop()
    lab.cloud.process.program = program
    lab.cloud.start()
    lab.login()


def served(lab, volume):
    try:
        lab.read(volume, 4096)
    except (EOFError, OSError):
        return False
    return True


def main():
    old, data = os.environ.get('OLD_RINGSTACK') or build('3adf6de'), payload(1, MIB)
    with Cloud() as cloud:
        lab = VolumeLab(cloud)
        lab.type('secret', encrypted=True)
        lab.type('erasure', storage_policy='ec-4-2')
        secret, plain = lab.filled(data, volume_type='secret'), lab.filled(data)
        lab.api.action('/volumes/' + plain['id'], 'os-retype', {'new_type': 'erasure', 'migration_policy': 'on-demand'})
        lab.api.until('/volumes/' + plain['id'], 'available')
        backup = lab.backup(secret)

        switch(lab, old)
        with report.test('it reads a migrated volume, but no encrypted one'):
            check(lab.read(plain, MIB) == data and not served(lab, secret))
        with report.test('it creates no volume of an encrypted type'):
            lab.api.volume(wait='error', volume_type='secret')
            lab.api.volume(wait='error', source_volid=secret['id'])
        with report.test('it restores no ciphertext'):
            lab.api.ok(202, 'POST', '/backups/%s/restore' % backup['id'], {'restore': {'volume_id': plain['id']}})
            lab.api.ok(200, 'PUT', '/volumes/' + secret['id'], {'volume': {'name': 'renamed'}})
            until('the restore fails', lambda: 'has format 2' in cloud.log())

        switch(lab, PROGRAM)
        with report.test('nothing was lost'):
            check(lab.api.until('/volumes/' + secret['id'], 'available')['encrypted'] and lab.read(secret, MIB) == data)
            check(lab.api.volume(volume_type='secret')['encrypted'])
    report.exit()


if __name__ == '__main__':
    main()
