#!/usr/bin/env tests/python
"""Servers in the recycle bin: the node is killed during deletions and restores, and a UEFI guest with a TPM comes back
after `openstack project cleanup`. Arguments pick cases by name."""
import contextlib
import http.client
import os
import subprocess
import sys
import threading
from pathlib import Path

from testkit import guest_vm
from testkit.cloud import PASSWORD, Cloud, Report, check, until
from testkit.firmware import NV_DEFINE, NV_READ, NV_WRITE, tpm, uefi_disk
from testkit.recycle_bin import entries, restore
from testkit.server_lab import ServerLab
from testkit.server_points import port_of
from testkit.server_shell import Shell

VOLUME = [{'source_type': 'blank', 'destination_type': 'volume', 'volume_size': 1, 'delete_on_termination': True}]


@contextlib.contextmanager
def killed_after(lab, seconds):
    timer = threading.Timer(seconds, lab.cloud.process.kill)
    timer.start()
    with contextlib.suppress(OSError, http.client.HTTPException):
        yield
    timer.join()
    lab.cloud.start()
    lab.login()


def kills(lab):
    server = lab.create(block_device_mapping_v2=VOLUME)
    before = lab.reach(server, 'ACTIVE')
    for deleting_s, restoring_s in (0.05, 0.004), (0.22, 0.008), (0.26, 0.015), (0.4, 0.05):
        with killed_after(lab, deleting_s):
            lab.api.ok(204, 'DELETE', '/servers/' + server)
        lab.delete(server)
        until('the server and its volume are in the bin', lambda: len(entries(lab.api)) == 2)
        with killed_after(lab, restoring_s):
            restore(lab.api, server)
        check((server in entries(lab.api)) == (lab.show(server) is None))
        if server in entries(lab.api):
            check(restore(lab.api, server)['notes'] == [])
        after = lab.reach(server, 'ACTIVE')
        check(all(after[name] == before[name] for name in ('addresses', 'os-extended-volumes:volumes_attached')))
        lab.says(server, 'a line of the console')
    lab.delete(server)
    lab.check_clean()


def cleanup(lab):
    lab.new_flavor('tpm', {'hw:tpm_version': '2.0'}, ram=256)
    image = lab.new_image('uefi', uefi_disk(lab.cloud.dir), hw_firmware_type='uefi')
    server = lab.create(imageRef=image, flavorRef='tpm', block_device_mapping_v2=VOLUME)
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'guest ready')
    mac = port_of(lab.api, server)['mac_address']
    with Shell(lab, server) as shell:
        tpm(shell, NV_DEFINE)
        tpm(shell, NV_WRITE % 0x5a)
        shell('for d in a b; do echo last$d | dd of=/dev/vd$d seek=999999 conv=fsync; done')
    env = {'PATH': os.environ['PATH'], 'OS_AUTH_URL': f'http://127.0.0.1:{lab.cloud.base}/v3', 'OS_USERNAME': 'admin',
           'OS_PASSWORD': PASSWORD, 'OS_PROJECT_ID': lab.api.project, 'OS_USER_DOMAIN_ID': 'default'}
    done = subprocess.run(['openstack', 'project', 'cleanup', '--auth-project'], env=env, input='y\n', text=True,
                          capture_output=True, start_new_session=True, timeout=300)
    check(done.returncode == 0 and lab.show(server) is None, done)
    lab.api.ok(404, 'GET', '//v2.0/networks/' + lab.network, service='network')
    restore(lab.api, server)
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'guest ready')
    check(port_of(lab.api, server)['mac_address'] == mac)
    with Shell(lab, server) as shell:
        check('boots=xx' in shell('cat /proc/cmdline'))
        check(tpm(shell, NV_READ)[16] == 0x5a)
        check({'lasta', 'lastb'} <= set(shell('for d in a b; do dd if=/dev/vd$d skip=999999 count=1 | head -1; done')))
    lab.delete(server)


def main():
    report = Report()
    with Cloud() as cloud:
        image = Path(cloud.dir, 'small.raw')
        image.write_bytes(guest_vm.small_image())
        lab = ServerLab(cloud, image)
        for case in kills, cleanup:
            if case.__name__ in sys.argv or len(sys.argv) == 1:
                with report.test(case.__name__):
                    case(lab)
    report.exit()


if __name__ == '__main__':
    main()
