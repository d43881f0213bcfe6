#!/usr/bin/env tests/python
"""Single files are listed and downloaded from real file systems in recovery points.
Needs `tools/install-deps guestfs`."""
import glob
import io
import os
import subprocess
import tarfile
import tempfile
import urllib.parse
import urllib.request

from testkit.cinder_lab import MIB
from testkit.cloud import Report, check, payload, until
from testkit.fake_s3 import FakeS3
from testkit.faulty_site import Clock, faulty_site
from testkit.nova import demo_of
from testkit.recovery import answer, command

LARGE = payload(1, 5 * MIB + 123)
AWKWARD = 'a "b"\r\nX-Evil: <i>$(c);\x1b[2J %41&d=é.txt'
FILES = {'large': LARGE, 'empty': b'', 'dev/sda': b'a file'}
POSIX_FILES = FILES | {AWKWARD: b'awkward', 'latin-\udce9': b'latin'} | {f'many/{n:04}': b'' for n in range(1100)}
LAYOUT = '''run
part-init /dev/sda gpt
part-add /dev/sda p 2048 133119
part-add /dev/sda p 133120 264191
part-add /dev/sda p 264192 1048575
mkfs ext4 /dev/sda1 label:root
mkfs ntfs /dev/sda2
pvcreate /dev/sda3
vgcreate data /dev/sda3
lvcreate files data 320
mkfs xfs /dev/data/files
mount /dev/sda1 /
tar-in posix.tar /
ln-s /large /link
ln-s /etc/passwd /outside
mkfifo 0644 /pipe
umount /
mount /dev/sda2 /
tar-in plain.tar /
umount /
mount /dev/data/files /
tar-in plain.tar /
sync
'''
report = Report()


def make_disk(folder):
    for name, files in ('posix.tar', POSIX_FILES), ('plain.tar', FILES):
        with tarfile.open(f'{folder}/{name}', 'w', format=tarfile.GNU_FORMAT) as archive:
            for path, data in files.items():
                entry = tarfile.TarInfo(path)
                entry.size, entry.mtime = len(data), 10**9
                archive.addfile(entry, io.BytesIO(data))
    with open(folder + '/disk', 'wb') as f:
        f.truncate(1024 * MIB)
    settings = {'LIBGUESTFS_CACHEDIR': folder, 'LIBGUESTFS_BACKEND_SETTINGS': 'force_tcg'}
    subprocess.run(['guestfish', '--format=raw', '-a', 'disk'], input=LAYOUT, text=True, cwd=folder, check=True,
                   env=os.environ | settings)
    return folder + '/disk'


def load(site, image):
    volume = site.api.volume()
    with site.disk(volume) as disk, open(image, 'rb') as f:
        for at in range(0, 1024 * MIB, MIB):
            if (data := f.read(MIB)) != bytes(MIB):
                disk.write(at, data)
    return volume['id']


def machines():
    """The /proc folders of the readers' QEMU processes."""
    def is_one(folder):
        try:
            with open(folder + '/cmdline', 'rb') as f:
                line = f.read()
        except OSError:
            return False
        return b'qemu-system' in line and b'/var/tmp/ringstack-files-' in line
    return set(filter(is_one, glob.glob('/proc/[0-9]*')))


def scratch():
    return set(glob.glob('/var/tmp/ringstack-files-*'))


class Point:
    def __init__(self, site, volume, *method):
        self.site = site
        self.made = answer(site.nova, 'backup', 'create', '--volume', volume, *method)
        self.id = self.made['id']
        self.path = '/recovery-points/' + self.id

    def files(self, *args):
        return answer(self.site.nova, 'backup', 'files', self.id, *args)

    def download(self, filesystem, path, status=0):
        with tempfile.TemporaryDirectory() as folder:
            said = command(self.site.nova, 'backup', 'download', self.id, path, '--filesystem', filesystem,
                           '--output', folder + '/file', status=status)
            check(os.listdir(folder) == ([] if status else ['file']))
            if status:
                return said
            with open(folder + '/file', 'rb') as f:
                return f.read()


def test_files(site, point):
    with report.test('the file systems are found, by a confined machine', essential=True):
        before = machines()
        found = {f['name']: (f['type'], f['label']) for f in point.files()}
        check(found == {'/dev/sda1': ('ext4', 'root'), '/dev/sda2': ('ntfs', ''), '/dev/data/files': ('xfs', '')})
        for process in machines() - before:
            with open(process + '/status') as f:
                status = dict(line.split(None, 1) for line in f if len(line.split()) > 1)
            check('0' not in status['Uid:'].split() and int(status['CapEff:'], 16) == 0, status)
            check(status['Seccomp:'].strip() == '2')
        check(machines() - before)
    for filesystem in found:
        with report.test(f'{found[filesystem][0]} is listed, and its files have their bytes'):
            listed = {f['name']: f for f in point.files('--filesystem', filesystem)}
            check((listed['large']['size'], listed['large']['modified_at']) == (len(LARGE), '2001-09-09T01:46:40Z'))
            check((listed['large']['type'], listed['dev']['type']) == ('file', 'directory'))
            for name, data in FILES.items():
                check(point.download(filesystem, '/' + name) == data, name)
    ext4 = '/dev/sda1'
    with report.test('names stay text in listings, commands and headers'):
        listed = {f['quoted_name']: f['name'] for f in point.files('--filesystem', ext4)}
        quoted = urllib.parse.quote(AWKWARD, safe='')
        check(listed[quoted] == AWKWARD and listed['latin-%E9'] == 'latin-?')
        check('\x1b' not in command(site.nova, 'backup', 'files', point.id, '--filesystem', ext4))
        check(point.download(ext4, '/' + AWKWARD) == b'awkward' and point.download(ext4, '/latin-\udce9') == b'latin')
        port = site.cloud.base + site.nova.RANKS['compute']
        url = f'http://127.0.0.1:{port}/v2.1{point.path}/download/x?filesystem={ext4}&path=/{quoted}'
        with urllib.request.urlopen(urllib.request.Request(url, headers={'X-Auth-Token': site.nova.token})) as got:
            check(got.headers['Content-Disposition'] == "attachment; filename*=UTF-8''" + quoted)
            check('X-Evil' not in got.headers)
    with report.test('a directory of several pages is listed whole'):
        check([f['name'] for f in point.files('/many', '--filesystem', ext4)] == [f'{n:04}' for n in range(1100)])
    with report.test("paths stay in the guest's file system, and only regular files are downloaded"):
        check(point.download(ext4, '/link') == LARGE)
        for path, status in (('/outside', 404), ('/../../etc/passwd', 404), ('/missing', 404), ('/pipe', 400),
                             ('/dev', 400), ('large', 400), ('/' + 'x' * 4096, 400)):
            check(f'HTTP {status}' in point.download(ext4, path, status=1), path)
        check('HTTP 404' in point.download('/dev/sdb', '/etc/passwd', status=1))
        check('--filesystem' in command(site.nova, 'backup', 'files', point.id, '/', status=1))
        demo_of(site.cloud).ok(404, 'GET', point.path + '/filesystems')


def main():
    clock = Clock()
    s3 = FakeS3(clock.now)
    vault = s3.make('vault')
    others = machines(), scratch()
    with faulty_site(clock, s3) as site, tempfile.TemporaryDirectory() as folder:
        volume = load(site, make_disk(folder))
        answer(site.nova, 'backup', 'create', '--volume', volume, '--target', 'far')
        # The incremental backup has a block of the large file, amid those of the full one.
        with open(folder + '/disk', 'rb') as f:
            at = f.read(128 * MIB).index(LARGE[8192:12288])
        with site.disk({'id': volume}) as disk:
            disk.write(at, bytes(4096))
            snapshot = Point(site, volume, '--snapshot')
            answer(site.nova, 'backup', 'create', '--volume', volume, '--target', 'far')
            disk.write(at, LARGE[8192:12288])
        point = Point(site, volume, '--target', 'far')
        test_files(site, point)
        with report.test('damage fails the download, and shows in the point'):
            for part in vault.current('/part-000000').values():
                part.body = bytes(len(part.body))
            check('HTTP 503' in point.download('/dev/data/files', '/large', status=1))
            until('the point is incomplete', lambda: site.points()[point.id]['status'] == 'incomplete', 60)
            until('its machine is gone', lambda: (machines(), scratch()) == others, 60)
        with report.test('a snapshot has the file of its time'):
            check(snapshot.download('/dev/sda1', '/large') == LARGE[:8192] + bytes(4096) + LARGE[12288:])
        with report.test('a proxy that is killed leaves no machine and no files'):
            site.restart()
            until('they are gone', lambda: (machines(), scratch()) == others, 60)
    report.exit()


if __name__ == '__main__':
    main()
