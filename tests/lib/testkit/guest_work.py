"""A Linux guest boots from a clone of a volume, and works on while processes of the cloud are killed."""
import os
import random
import re
import shutil
import time

from testkit import guest_vm
from testkit.cinder import Api
from testkit.cloud import Nodes, check
from testkit.guest_vm import Guest, nbd_disk, raw_disk

GIB = 1 << 30
ROUNDS_MIN, ROUNDS_MAX = 3, 6   # Boots from each. The best ones are compared, because what else the machine does can only slow one down.
SLOWER_MAX = 1.3

# Two writers, until /run/stop is there. One is fio, which reads back what it wrote; the other leaves files behind, whose checksums are kept in
# memory, and tells of each one when it is durable.
LOAD = r'''#!/bin/sh
mkfs.ext4 -q /dev/disk/by-id/virtio-data && mkdir /run/data && mount /dev/disk/by-id/virtio-data /run/data && mkdir /run/data/files || exit 1
cd /run
while [ ! -e stop ]; do
    /tools/run fio --name=load --filename=/run/data/load --size=24m --ioengine=libaio --iodepth=8 --direct=1 --rw=randwrite --bsrange=4k-64k \
        --fsync=32 --verify=crc32c --verify_fatal=1 --thread >fio.log 2>&1 || { echo "fio FAILED"; cat fio.log; break; }
    echo "verified"
done &
i=0
while [ ! -e stop ]; do
    i=$((i + 1))
    head -c $((i * 79190 % 700000 + 1)) /dev/urandom >new
    sha256sum <new | sed "s,-,data/files/$i," >>sums
    dd if=new of=data/files/$i bs=64k conv=fsync 2>/dev/null || { echo "write FAILED"; break; }
    echo "wrote $i"
done
wait
echo "load ended"
'''

CHECK = r'''#!/bin/sh
cd /run
echo 3 >/proc/sys/vm/drop_caches
sha256sum -c sums >checked || { grep -v OK checked; exit 1; }
echo "$(wc -l <checked) files are whole"
umount data && /tools/run e2fsck -f -n /dev/disk/by-id/virtio-data || exit 1
! dmesg | grep -E 'I/O error|EXT4-fs (error|warning)|blocked for more'
'''


def tenths(seconds):
    return ' '.join('%.1f' % s for s in seconds)


def template(b, cloud, api, image):
    """A snapshot of a volume that has the image."""
    v = api.volume()['id']
    b.run('qemu-img', 'convert', '-n', '-f', 'raw', '-O', 'raw', image, 'nbd://127.0.0.1:%d/%s' % (cloud.base + 9, v))
    return api.snapshot(v)['id']


def too_slow(times):
    return min(times['volume']) > SLOWER_MAX * min(times['file'])


def boot_times(b, cloud, api, image):
    """Each boot is a first one, of a new clone or a new copy, in turn: the root file system grows to the disk, keys are made. A boot is nearly all
    computing, so the time in which other programs had the processor is taken off both."""
    snapshot, local = template(b, cloud, api, image), b.path('local.raw')
    times, raw = {'volume': [], 'file': []}, {'volume': [], 'file': []}
    while len(times['file']) < ROUNDS_MIN or (too_slow(times) and len(times['file']) < ROUNDS_MAX):
        shutil.copy(image, local)
        os.truncate(local, GIB)
        v = api.volume(snapshot_id=snapshot)['id']
        for name, disk in (('volume', nbd_disk(cloud, v)), ('file', raw_disk(local))):
            with Guest(root=disk) as guest:
                raw[name].append(guest.booted())
                times[name].append(raw[name][-1] - guest.kept_waiting())
        api.delete('/volumes/' + v)
        os.remove(local)
    for name, seconds in times.items():
        print('# login prompt, from a %s: %s s; with other work on the machine %s s' % (name, tenths(seconds), tenths(raw[name])))
    check(not too_slow(times), times)


class Load:
    """A guest on a clone of the image, with the writers at work on a second volume."""

    def __init__(self, b, cloud, image):
        self.cloud, self.api = cloud, Api(cloud)
        self.root = self.api.volume(snapshot_id=template(b, cloud, self.api, image))['id']
        self.data = self.api.volume()['id']
        self.guest = Guest(root=nbd_disk(cloud, self.root), data=nbd_disk(cloud, self.data), tools=raw_disk(b.path('tools'), read_only=True))
        self.rng, self.stalls = random.Random(11), []

    def start(self):
        self.guest.login()
        self.guest.send('/tools/load &')
        said, _ = self.guest.expect(rb'verified| FAILED', 900)
        check(said[0] == b'verified', self.guest.tail())

    def goes_on(self):
        """Three more files become durable from now on; the first one may have been on its way."""
        self.guest.skip()
        began = time.monotonic()
        for i in range(3):
            said, _ = self.guest.expect(rb'wrote \d+| FAILED')
            check(said[0] != b' FAILED', self.guest.tail())
            if i == 1:
                self.stalls.append(time.monotonic() - began)
        time.sleep(self.rng.uniform(0, 1))   # So that the next kill comes at any moment of the work.

    def end(self, restart):
        """Nothing is lost or damaged: not for the guest, and not for who looks at the disks afterwards."""
        guest = self.guest
        guest.send('touch /run/stop')
        guest.expect(rb'load ended', 900)
        check(b' FAILED' not in guest.seen, guest.seen.decode(errors='replace'))
        restart()
        text = guest.run('/tools/check', 900)
        guest.power_off()
        print('# the guest waited %s s; %s' % (tenths(self.stalls), re.search(r'\d+ files are whole', text)[0]))


def e2fsck(b, cloud, volume, partition):
    """From outside, after the guest has gone."""
    copy = b.path('copy.raw')
    b.run('qemu-img', 'convert', '-O', 'raw', 'nbd://127.0.0.1:%d/%s' % (cloud.base + 9, volume), copy)
    offset = 0
    if partition:
        with open(copy, 'rb') as f:
            f.seek(446 + 16 * (partition - 1) + 8)
            offset = 512 * int.from_bytes(f.read(4), 'little')
    b.run('/sbin/e2fsck', '-f', '-n', '%s?offset=%d' % (copy, offset))
    os.remove(copy)


def killed_server(b, cloud, image):
    """The process that serves the disks is killed, all of the cloud with it, and comes back."""
    def restart():
        cloud.process.kill()
        cloud.process.start()
    load = Load(b, cloud, image)
    with load.guest:
        load.start()
        for _ in range(5):
            restart()
            load.goes_on()
        load.end(restart)
    e2fsck(b, cloud, load.root, 2)
    e2fsck(b, cloud, load.data, 0)


def killed_hosts(b, image):
    """One storage host after the other is killed; the guest works on without it, and when it is back. Then the process that serves the disks."""
    with Nodes() as nodes:
        def restart():
            nodes.processes[1].kill()
            nodes.processes[1].start()
        load = Load(b, nodes, image)
        with load.guest:
            load.start()
            for n in nodes.STORAGE:
                nodes.processes[n].kill()
                load.goes_on()
                nodes.processes[n].start()
                load.goes_on()
            restart()
            load.goes_on()
            load.end(restart)
        e2fsck(b, nodes, load.root, 2)
        e2fsck(b, nodes, load.data, 0)


def test_guest(report, b, cloud):
    tests = (('guest: works on when the server is killed', lambda: killed_server(b, cloud, image)),
             ('guest: works on when storage hosts are killed', lambda: killed_hosts(b, image)))
    absent = guest_vm.missing()
    if absent:
        for name, _ in tests:
            report.skip(name, absent)
        return
    image = b.path('guest.raw')
    with report.test('guest: its disks are made'):
        guest_vm.build_image(image)
        guest_vm.build_tools(b.path('tools'), ('fio', '/sbin/e2fsck'), {'load': LOAD, 'check': CHECK})
    for name, function in tests if os.path.exists(b.path('tools')) else ():
        with report.test(name):
            function()


def test_boot_time(report, b, cloud):
    with report.test('guest: from a clone of a volume to the login prompt'):
        image = b.path('guest.raw')
        guest_vm.build_image(image)
        boot_times(b, cloud, Api(cloud), image)
