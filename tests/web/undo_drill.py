#!/usr/bin/env tests/python
"""A server that was launched and deleted in the dashboard comes back, and takes a login at its old address."""
import subprocess
from pathlib import Path

from harness import check, main
from servers_page import BOOT_S, new_image, next_step, nova, reaches
from tenant import do, remove
from testkit import images


def log_in(site, address, command):
    """With the key that the launch has downloaded. The second login also checks the guest's host key."""
    line = ['ssh', '-F', 'none', '-i', site.cloud.dir + '/key', '-o', 'StrictHostKeyChecking=accept-new',
            '-o', f'UserKnownHostsFile={site.cloud.dir}/known_hosts', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=5',
            'cirros@' + address, command]
    return site.until('a login', lambda: subprocess.run(line, capture_output=True, text=True).stdout, BOOT_S)


def launch_delete_restore_log_in(site):
    browser = site.browser
    new_image(site, 'guest', Path(images.path('guest.qcow2')).read_bytes(), 'qcow2')
    browser.open('images')
    browser.act('guest', '@images.launch')
    next_step(browser, volumeName='records', size=1)
    next_step(browser, net='A new network', network='office', cidr='10.8.0.0/24')
    browser.click('m1.micro', 'label')
    next_step(browser)
    browser.fill(name='shop')
    browser.click('Create', 'form button')
    browser.sees('Show it in the list', 120)
    key = Path(site.cloud.dir, 'key')
    key.touch(0o600)
    key.write_bytes(site.downloaded('shop.pem'))
    before = reaches(site, 'shop', 'ACTIVE')
    address, = (one['addr'] for one in before['addresses']['office'] if one['OS-EXT-IPS:type'] == 'floating')
    check(log_in(site, address, 'echo mine >note && sync && cat note') == 'mine\n')

    browser.open('servers')
    remove(browser, 'shop', '@servers.delete')
    nova(site).goes(before)
    site.until('its port goes', lambda: not site.api.get('network', '/ports?name=shop')['ports'])
    browser.open('recycle-bin')
    do(browser, 'shop', '@bin.restore')
    after = reaches(site, before, 'ACTIVE')
    for field in 'addresses', 'security_groups', 'os-extended-volumes:volumes_attached':
        check(after[field] == before[field], field)
    check(log_in(site, address, 'cat note') == 'mine\n')


if __name__ == '__main__':
    main([launch_delete_restore_log_in], role='member')
