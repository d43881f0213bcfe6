#!/usr/bin/env tests/python
"""A server's meters follow it through a stop, a resize, shelving and the recycle bin. Its GPU is made up."""
import json
import os
from pathlib import Path

from testkit.advice import ringstack
from testkit.cloud import Cloud, Report, check, until_seen
from testkit.server_lab import ServerLab, missing

GPU, VOLUME = 'fffe:0a:00.0', 'volume:replicated-3'
SMALL = {'cpu': 1, 'memory': 0.125, 'server-disk': 1}
LARGE = {'cpu': 2, 'memory': 0.25, 'server-disk': 3}
report = Report()
if missing():
    report.give_up(missing())
cloud = Cloud('--virt-type', 'qemu')
os.environ.update(RINGSTACK_TIMERS='usage-step=1', RINGSTACK_PCI_ROOT=cloud.dir)


def plug_gpu():
    device = 'sys/bus/pci/devices/' + GPU
    for name, text in {f'{device}/vendor': '0x10de\n', f'{device}/device': '0x1eb8\n', f'{device}/class': '0x030000\n',
                       f'{device}/reset': '', f'sys/kernel/iommu_groups/7/devices/{GPU}': '', 'dev/vfio/7': ''}.items():
        Path(cloud.dir, name).parent.mkdir(parents=True, exist_ok=True)
        Path(cloud.dir, name).write_text(text)
    Path(cloud.dir, device, 'driver').symlink_to('../../drivers/vfio-pci')
    Path(cloud.dir, device, 'iommu_group').symlink_to(Path(cloud.dir, 'sys/kernel/iommu_groups/7'))


def amounts():
    projects = json.loads(ringstack(cloud, 'usage', '--month', 'this', '--json').stdout)['projects']
    return projects[0]['amounts'] if projects else {}


def levels():
    """Of the servers' meters, from their growth beside that of a volume of 1 GiB."""
    before = until_seen('the volume', amounts, lambda seen: VOLUME in seen)
    after = until_seen('a step', amounts, lambda seen: seen[VOLUME] > before[VOLUME])
    return {meter: round((after[meter] - before.get(meter, 0)) / (after[VOLUME] - before[VOLUME]), 6)
            for meter in after if after[meter] != before.get(meter) and meter not in (VOLUME, 'image')}


def await_levels(wanted):
    until_seen(f'the levels {wanted}', levels, lambda seen: seen == wanted, 15)


plug_gpu()
with cloud:
    image = Path(cloud.dir, 'image')
    image.write_bytes(bytes(1 << 20))
    lab = ServerLab(cloud, image)
    lab.image = lab.new_image('hasty', image, os_shutdown_timeout='0')
    lab.new_volume()
    lab.new_flavor('large', vcpus=2, ram=256, disk=3)
    server = lab.create()
    with report.test('a server counts while it runs, and while it is stopped', True):
        lab.reach(server, 'ACTIVE')
        await_levels(SMALL)
        lab.act(server, 'os-stop', 'SHUTOFF')
        await_levels(SMALL)
    with report.test('it counts with the flavor that it has after a resize, and after the revert', True):
        lab.act(server, 'resize', 'VERIFY_RESIZE', {'flavorRef': 'large'})
        await_levels(LARGE)
        lab.act(server, 'revertResize', 'SHUTOFF')
        await_levels(SMALL)
    with report.test('its GPU counts'):
        check(ringstack(cloud, 'pci', 'offer', 'Tesla_T4', GPU).returncode == 0)
        lab.new_flavor('gpu', {'pci_passthrough:alias': 'Tesla_T4:1'})
        lab.act(server, 'resize', 'VERIFY_RESIZE', {'flavorRef': 'gpu'})
        lab.act(server, 'confirmResize', 'SHUTOFF', status=204)
        await_levels({**SMALL, 'device:tesla-t4': 1})
    with report.test('it does not count while it is offloaded'):
        lab.act(server, 'shelve', 'SHELVED_OFFLOADED')
        await_levels({})
    with report.test('a deleted server does not count'):
        other = lab.create(flavorRef='large')
        lab.reach(other, 'ACTIVE')
        await_levels(LARGE)
        lab.delete(other)
        await_levels({})
report.exit()
