#!/usr/bin/env tests/python
"""A form that fails leaves nothing, and a changed retry makes what the form shows. servers_test.py has the forms
that need hosts."""
import collections
import functools
import gzip
import hashlib
import http.server
import lzma
import subprocess
import threading
from pathlib import Path

from harness import check, main
from servers_page import glance
from tenant import Office, Things, fail_each, inventory, neutron

DISK = b'a disk' * 1000
# `first` and `then` are the values of the failed tries and of the last one. `made` counts what that one adds.
Retry = collections.namedtuple('Retry', 'page row action changes first then made holds')


def retry(site, case):
    browser = site.browser
    browser.js('location.hash = "#/" + arguments[0]', case.page)
    if case.row:
        browser.act(case.row, case.action)
    else:
        browser.press(case.action)
    browser.fill(**case.first)
    before = fail_each(site, case.changes)
    browser.fill(**case.then)
    browser.submit()
    made = collections.Counter(path.split('/')[-1] for path, _ in inventory(site) - before)
    check(made == case.made, (case.action, made))
    check(case.holds(), case.action)


def network_forms(site):
    east, west = Office(site, 'east', 31), Office(site, 'west', 32)
    policy = neutron(site, 'fwaas/firewall_policies', 'firewall_policy').create(name='walls')

    def listed(path, query=''):
        return neutron(site, path, None).all(query)

    def one(path, name, **fields):
        return neutron(site, path, None).named(name).items() >= fields.items()

    def endpoints(side):
        group = neutron(site, 'vpn/ipsec-site-connections', None).named('link')[side + '_ep_group_id']
        return neutron(site, 'vpn/endpoint-groups', 'endpoint_group').get({'id': group})['endpoints']

    def classified():
        return sorted(c['port_range'] for c in listed('grouppolicy/policy_classifiers'))

    def balanced():
        return Things(site, 'load-balancer', '/v2/lbaas/loadbalancers', None).named('new')['vip_subnet_id']

    for case in (
        Retry('networks', None, '@networks.create', 2, dict(network='old', cidr='10.33.0.0/24'),
              dict(network='new', cidr='10.34.0.0/24'), {'networks': 1, 'subnets': 1},
              lambda: one('networks', 'new', id=listed('subnets', '?cidr=10.34.0.0/24')[0]['network_id'])),
        Retry('routers', None, '@routers.create', 1, dict(name='old', outside='public'),
              dict(name='new', outside='None'), {'routers': 1},
              lambda: one('routers', 'new', external_gateway_info=None)),
        Retry('balancers', None, '@balancers.create', 1, dict(name='old', subnet=east.cidr),
              dict(name='new', subnet=west.cidr), {'loadbalancers': 1, 'ports': 1},
              lambda: balanced() == west.subnet['id']),
        Retry('firewalls/' + policy['id'], None, '@firewalls.addRule', 2, dict(name='old', port=22),
              dict(name='new', protocol='icmp'), {'firewall_rules': 1},
              lambda: one('fwaas/firewall_rules', 'new', protocol='icmp', destination_port=None)),
        Retry('vpn', None, '@vpn.create', 6,
              dict(name='old', router='east', subnets=[f'east, {east.cidr}'], peer=west.gateway, cidrs='10.98.0.0/24',
                   psk='secret'),
              dict(name='link', router='west', subnets=[f'west, {west.cidr}'], peer=east.gateway),
              {'vpnservices': 1, 'ikepolicies': 1, 'ipsecpolicies': 1, 'endpoint-groups': 2,
               'ipsec-site-connections': 1},
              lambda: endpoints('local') == [west.subnet['id']]),
        Retry('vpn', 'link', '@vpn.edit', 3, dict(cidrs='10.97.0.0/24'), dict(cidrs='10.96.0.0/24'),
              {'endpoint-groups': 2},
              lambda: endpoints('peer') == ['10.96.0.0/24'] and len(listed('vpn/endpoint-groups')) == 2),
        Retry('policy', None, '@policy.createContract', 4, dict(name='old', port=1), dict(name='new', port=2),
              {'policy_actions': 1, 'policy_classifiers': 1, 'policy_rules': 1, 'policy_rule_sets': 1},
              lambda: classified() == ['2']),
        Retry('policy', 'new', '@policy.addRule', 3, dict(port=3), dict(port=4),
              {'policy_classifiers': 1, 'policy_rules': 1}, lambda: classified() == ['2', '4']),
    ):
        retry(site, case)


def image_forms(web, site):
    mirror, served = f'http://127.0.0.1:{web.server_port}', Path(site.cloud.dir, 'served')
    web.RequestHandlerClass = functools.partial(http.server.SimpleHTTPRequestHandler, directory=served)
    threading.Thread(target=web.serve_forever, daemon=True).start()
    site.file('served/disk.raw', DISK)
    cloud_image = Path(site.file('served/noble/current/noble-server-cloudimg-amd64.img', b''))
    subprocess.run(['qemu-img', 'create', '-q', '-f', 'qcow2', cloud_image, '1M'], check=True)
    digest = hashlib.sha256(cloud_image.read_bytes()).hexdigest()
    site.file('served/noble/current/SHA256SUMS', f'{digest} *{cloud_image.name}\n'.encode())
    for case in (
        Retry('images', None, '@images.import', 2, dict(url=mirror + '/old.iso'), dict(url=mirror + '/disk.raw'),
              {'images': 1}, lambda: glance(site).becomes('disk', status='active', disk_format='raw')),
        Retry('images', None, '@images.cloudImage', 2, dict(system='Debian 13', mirror=mirror),
              dict(system='Ubuntu 24.04'), {'images': 1},
              lambda: glance(site).becomes('Ubuntu 24.04', status='active', os_admin_user='ubuntu')),
    ):
        retry(site, case)


def unusable_uploads(site):
    """The page refuses the common ones before it sends them, and the service the others."""
    browser, before = site.browser, inventory(site)
    browser.open('images')
    browser.press('@images.upload')
    for file, data, why in (
        ('guest.qcow2.gz', gzip.compress(DISK), 'guest.qcow2.gz is compressed'),
        ('guest.img', lzma.compress(DISK), 'guest.img is compressed'),
        ('nothing.raw', b'', 'nothing.raw is empty'),
        ('guest.lzma', lzma.compress(DISK, lzma.FORMAT_ALONE), 'format is lzma'),
    ):
        browser.fill(file=site.file(file, data))
        browser.send()
        browser.sees(why)
        check(inventory(site) == before, file)
    ramdisk = gzip.compress(DISK)
    browser.fill(file=site.file('initrd.gz', ramdisk), format='ari')
    browser.submit()
    image = glance(site).becomes('initrd', status='active', disk_format='ari', size=len(ramdisk))
    check(inventory(site) - before == {('images', image['id'])})
    check('@images.launch' not in browser.offered('initrd'), 'a server can be launched from a ramdisk')


if __name__ == '__main__':
    server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), None)
    images = functools.update_wrapper(functools.partial(image_forms, server), image_forms)
    main([network_forms, images, unusable_uploads], '--image-source', f'127.0.0.1:{server.server_port}', role='member')
