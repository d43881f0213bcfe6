#!/usr/bin/env tests/python
"""Servers, on two hosts. One runs the tiny Linux guest; the others have one sector, which boots at once."""
import hashlib
import os
import subprocess

from selenium.webdriver.common.keys import Keys

from harness import Api, Report, awkward, check, run_tests, site_of
from servers_page import BOOT_S, act, glance, new_image, next_step, nova, reaches, screen_text, show
from tenant import (Office, Things, create, do, fail_each, follow, inventory, lose_answer, neutron, only_looks, remove,
                    run_trace)
from testkit import exports, guest_vm, images
from testkit.machines import Machines

LINE = 'a line of the console'  # What the guest of one sector says.


def cinder(site):
    return Things(site, 'volume', '/volumes', 'volume')


def lines_said(site, server):
    return act(site, server, 'os-getConsoleOutput', {})['output'].count(LINE)


def history(site, server):
    return [
        a['action'] for a in site.api.get('compute', f'/servers/{server["id"]}/os-instance-actions')['instanceActions']
    ]


def small_server(site):
    """A running guest of one sector, which says its lines in colour. The tests share it."""
    if not nova(site).named(awkward('small')):
        sector = guest_vm.small_image()
        coloured = b'\033[0;32ma line\033[0m of the \033[1mconsole\r\n'
        plain = f'{LINE}\r\n'.encode().ljust(len(coloured), b'\0')
        check(plain in sector)
        image = new_image(site, 'coloured', sector.replace(plain, coloured))
        flavor = site.api.named('compute', '/flavors', 'm1.nano')
        nova(site).create(name=awkward('small'), imageRef=image['id'], flavorRef=flavor['id'], networks='none')
    return reaches(site, awkward('small'), 'ACTIVE')


def launch(site):
    """From nothing to a server, in five steps. It boots while the next tests run."""
    browser = site.browser
    with open(images.path('guest.qcow2'), 'rb') as f:
        new_image(site, 'guest', f.read(), 'qcow2')
    browser.open('images')
    browser.act('guest', '@images.launch')
    browser.fill(volumeName='records', size=1)
    browser.audit('launch')
    browser.click('Next')
    browser.press('@launch.back')
    next_step(browser)
    next_step(browser, net='A new network', network='office', cidr='10.8.0.0/24')
    browser.click('m1.micro', 'label')
    browser.click('m1.nano', 'label')
    browser.audit('launch-image')
    next_step(browser)
    browser.fill(name='first')
    browser.click('Create', 'form button')
    browser.sees('Show it in the list', 120)
    browser.audit('launch-done')
    check(b'PRIVATE KEY' in site.downloaded('first.pem'))
    server = reaches(site, 'first', 'ACTIVE', key_name='first')
    check(server['flavor']['original_name'] == 'm1.nano' and len(server['addresses']['office']) == 2, server)
    check(cinder(site).named('records')['attachments'][0]['server_id'] == server['id'])

    browser.sees("enter the image's user")
    check('ssh ' not in browser.text())
    browser.fill(login='root')
    [floating] = site.api.get('network', '/floatingips')['floatingips']
    browser.sees('chmod 600 first.pem && ssh -i first.pem root@' + floating['floating_ip_address'])
    show(site, server)
    browser.fill(login='admin')
    browser.sees('chmod 600 first.pem && ssh -i first.pem admin@' + floating['floating_ip_address'])
    for path, body, reason in (
        ('/ports/' + floating['port_id'], {'port': {'security_groups': []}}, 'Add a rule for TCP port 22'),
        ('/floatingips/' + floating['id'], {'floatingip': {'port_id': None}}, 'has no floating IP'),
    ):
        site.api.call('PUT', 'network', path, body)
        browser.sees(reason)
        browser.find('.caution a')
        check('ssh ' not in browser.text())


def clone(site):
    """Of a server with its own disk, a volume, tags and notes, and without a key pair."""
    browser, tags = site.browser, [awkward('tag'), 'web']
    site.api.call('PUT', 'volume', '/os-quota-sets/' + site.api.project, {'quota_set': {'volumes': -1}})
    new_image(site, 'sector', guest_vm.small_image())
    browser.open('images')
    browser.act('sector', '@images.launch')
    next_step(browser, size=1)
    next_step(browser, subnetId='office')
    browser.click('m1.nano', 'label')
    next_step(browser)
    check(browser.find('[name=key]').get_attribute('value') == 'first')
    browser.fill(name='original', key='None', floating=False)
    browser.click('Create', 'form button')
    browser.sees('has no key pair', 120)
    server = reaches(site, 'original', 'ACTIVE')
    show(site, server)
    do(browser, None, '@servers.tags', tags=f'{tags[0]}, web,, web')
    do(browser, None, '@servers.notes', notes=awkward('two\nlines'))
    browser.sees(awkward('two\nlines'))
    browser.act(None, '@servers.clone')
    browser.fill(name='failed twin')
    fail_each(site, 2)
    browser.fill(name='twin')
    browser.submit()
    browser.find('h1', 'twin')
    twin = reaches(site, 'twin', 'ACTIVE')
    site.until('no point', lambda: not site.api.get('compute', '/recovery-points')['recovery_points'])
    site.until('the clone boots', lambda: lines_said(site, twin), BOOT_S)
    check(sorted(twin['tags']) == tags and len(twin['os-extended-volumes:volumes_attached']) == 2, twin)
    check(twin['addresses']['office'][0]['addr'] != server['addresses']['office'][0]['addr'])
    browser.open('servers')
    do(browser, 'twin', '@servers.tags', tags='')
    browser.write(browser.find('[data-find]'), 'web')
    browser.gone('twin')
    browser.row_says('original', tags[0])


def power(site):
    browser, server = site.browser, small_server(site)
    name, row = server['name'], f'tr[data-id="{server["id"]}"] .power '
    browser.open('servers')
    browser.click(None, row + '[data-action="@servers.stop"]')
    browser.confirm(name)
    reaches(site, server, 'SHUTOFF')
    browser.row_says(name, 'stopped')
    browser.audit('servers')
    browser.click(None, row + '[data-action="@servers.start"]')
    site.until('the start', lambda: 'start' in history(site, server))
    reaches(site, server, 'ACTIVE')
    for action, status in ('pause', 'PAUSED'), ('unpause', 'ACTIVE'), ('suspend', 'SUSPENDED'), ('resume', 'ACTIVE'):
        browser.act(name, '@servers.' + action)
        reaches(site, server, status)
    for count, action in enumerate(('@servers.restart', '@servers.restartHard'), 1):
        remove(browser, name, action)
        reaches(site, server, 'ACTIVE')
        check(history(site, server).count('reboot') == count)
    remove(browser, name, '@servers.shelve')
    reaches(site, server, 'SHELVED_OFFLOADED')
    browser.act(name, '@servers.unshelve')
    reaches(site, server, 'ACTIVE')
    do(browser, name, '@servers.rescue')
    reaches(site, server, 'RESCUE')
    browser.act(name, '@servers.unrescue')
    reaches(site, server, 'ACTIVE')
    for action in 'lock', 'unlock':
        browser.act(name, '@servers.' + action)
        nova(site).becomes(server, locked=action == 'lock')


def log_and_consoles(site):
    browser, server = site.browser, small_server(site)
    show(site, server, 'log')
    log = browser.until('the log', lambda: LINE in browser.find('.log').text and browser.find('.log').text, BOOT_S)
    check('[' not in log.partition(LINE)[2], log)
    browser.audit('server-log')
    follow(browser, 'Console')
    browser.sees('Connected')
    before = lines_said(site, server)
    browser.press('@console.ctrlAltDel')
    site.until('another boot', lambda: lines_said(site, server) > before, BOOT_S)
    browser.press('@console.fullScreen')
    browser.until('full screen', lambda: browser.js('return document.fullscreenElement'))
    browser.js('return document.exitFullscreen()')

    def cut_and_connect(action):
        act(site, server, 'reboot', {'type': 'HARD'})
        browser.find(f'[data-action="{action}"]', None, BOOT_S)
        reaches(site, server, 'ACTIVE')
        browser.press(action)

    cut_and_connect('@console.screenAgain')
    browser.sees('Connected')
    follow(browser, 'Serial console')
    browser.find('.xterm')
    browser.sees('Connected')
    cut_and_connect('@console.serialAgain')
    browser.sees('Connected')


def changes(site):
    browser, server, name = site.browser, small_server(site), awkward('renamed')
    volume = cinder(site).create(name=awkward('data'), size=1)
    network = Things(site, 'network', '/networks', 'network').create(name=awkward('net'))
    Things(site, 'network', '/subnets', 'subnet').create(network_id=network['id'], cidr='10.9.0.0/24', ip_version=4)
    Things(site, 'network', '/security-groups', 'security_group').create(name=awkward('web'))
    Things(site, 'network', '/grouppolicy/policy_target_groups', 'policy_target_group').create(name='tier')
    act(site, server, 'os-stop')
    reaches(site, server, 'SHUTOFF')
    show(site, server)
    do(browser, None, '@servers.rename', name=name)
    nova(site).becomes(server, name=name)
    do(browser, None, '@servers.rename', name=server['name'])
    for action, flavor in ('@servers.revertResize', 'm1.nano'), ('@servers.confirmResize', 'm1.micro'):
        do(browser, None, '@servers.resize', flavor='m1.micro')
        browser.press(action)
        check(reaches(site, server, 'SHUTOFF')['flavor']['original_name'] == flavor)

    do(browser, None, '@servers.attachVolume', volume=volume['name'])
    cinder(site).becomes(volume, status='in-use')
    follow(browser, 'Volumes')
    browser.row(volume['name'])
    browser.audit('server-volumes')
    remove(browser, volume['name'], '@server.detachVolume')
    cinder(site).becomes(volume, status='available')
    browser.open('volumes')
    for action, status in ('@volumes.attach', 'in-use'), ('@volumes.detach', 'available'):
        do(browser, volume['name'], action, server=server['name'])
        cinder(site).becomes(volume, status=status)

    def groups():
        return {group['name'] for group in nova(site).get(server).get('security_groups', [])}

    show(site, server, 'networks')
    do(browser, None, '@servers.attachNetwork', network=network['name'])
    do(browser, None, '@servers.addGroup', group=awkward('web'))
    check(groups() == {'default', awkward('web')}, groups())
    do(browser, None, '@servers.removeGroup', group='default')
    check(groups() == {awkward('web')}, groups())
    address = nova(site).get(server)['addresses'][network['name']][0]['addr']
    browser.row(address)
    browser.audit('server-networks')
    remove(browser, address, '@server.detachNetwork')
    nova(site).becomes(server, addresses={})
    browser.open('policy')
    browser.act('tier', '@policy.addServer')
    browser.fill(server=server['name'])
    fail_each(site, 2)
    browser.submit()
    [target] = site.api.get('network', '/grouppolicy/policy_targets')['policy_targets']
    check(site.api.get('network', '/ports/' + target['port_id'])['port']['device_id'] == server['id'])

    show(site, server, 'backups')
    create(browser, '@server.backUp', name=awkward('monday'))
    monday = glance(site).becomes(awkward('monday'), status='active')
    do(browser, None, '@servers.makeImage', name='tuesday')
    glance(site).becomes('tuesday', status='active')
    browser.row_says('tuesday', 'active')
    browser.audit('server-backups')
    browser.act(awkward('monday'), '@server.restore')
    browser.confirm(server['name'])
    check(reaches(site, server, 'SHUTOFF')['image']['id'] == monday['id'])
    browser.act(None, '@servers.rebuild')
    browser.fill(image='coloured')
    browser.confirm(server['name'])
    check(reaches(site, server, 'SHUTOFF')['image']['id'] == glance(site).named('coloured')['id'])
    remove(browser, awkward('monday'), '@server.deleteBackup')
    glance(site).goes(monday)
    follow(browser, 'History')
    browser.row('rebuild')
    browser.audit('server-history')
    browser.press('@servers.start')
    reaches(site, server, 'ACTIVE')


def administration(site):
    browser, server, host = site.browser, small_server(site), 'OS-EXT-SRV-ATTR:host'
    browser.open('servers')
    check('@servers.migrate' not in browser.offered(server['name']), 'a member is offered a migration')
    site.log_in('admin')
    browser.open('servers')
    browser.click('All projects', 'label')
    browser.row_says(server['name'], 'admin')
    browser.act(server['name'], '@servers.liveMigrate')
    reaches(site, server, 'ACTIVE', **{host: {'host1': 'host2', 'host2': 'host1'}[server[host]]})
    remove(browser, server['name'], '@servers.migrate')
    reaches(site, server, 'VERIFY_RESIZE', **{host: server[host]})
    act(site, server, 'confirmResize')
    reaches(site, server, 'ACTIVE')
    act(site, server, 'os-resetState', {'state': 'error'})
    do(browser, server['name'], '@servers.resetState', state='active')
    reaches(site, server, 'ACTIVE')
    show(site, server)
    for action, value in ('@servers.optOut', 'False'), ('@servers.optIn', 'True'):
        browser.act(None, action)
        nova(site).becomes(server, metadata={'HA_Enabled': value})
        browser.until('the page says so', lambda: ('Excluded' in browser.text()) == (value == 'False'))
    service, = site.api.get('compute', f'/os-services?binary=nova-compute&host={server[host]}')['services']
    site.api.call('PUT', 'compute', '/os-services/' + service['id'], {'forced_down': True})
    try:
        browser.open('machines')
        browser.find(f'[data-host="{server[host]}"] .caution a', server['name'])
        browser.sees('does not fence itself')
    finally:
        site.api.call('PUT', 'compute', '/os-services/' + service['id'], {'forced_down': False})
    browser.open('machines')
    browser.sees('servers is on')
    browser.press('@machines.autoRestart')
    browser.sees('servers is off')
    browser.click(None, f'[data-host="{server[host]}"] [data-action="@machines.drain"]')
    browser.confirm(server[host])
    browser.sees('Closed to new servers')
    reaches(site, server, 'ACTIVE', **{host: {'host1': 'host2', 'host2': 'host1'}[server[host]]})
    browser.press('@machines.undrain')
    site.until('the host is open', lambda: not any(h['disabled'] for h in site.api.get('cluster', '/hosts')['hosts']))

    balancers = Things(site, 'load-balancer', '/v2/lbaas/loadbalancers', 'loadbalancer')
    subnet = site.api.get('network', '/subnets?cidr=10.8.0.0/24')['subnets'][0]
    before = balancers.becomes(
        balancers.create(name='moving', vip_subnet_id=subnet['id']), provisioning_status='ACTIVE'
    )
    browser.open('balancers')
    do(browser, 'moving', '@balancers.failover')
    site.until('the other host', lambda: balancers.get(before)['host'] not in (before['host'], None, ''))

    site.log_in('reader')
    browser.open('servers')
    browser.row(server['name'])
    only_looks(browser)
    for tab in '', 'disks', 'networks', 'backups', 'history':
        show(site, server, tab)
        only_looks(browser)
    check('Console' not in browser.find('.tabs').text)
    show(site, server)
    browser.until(
        'a figure in each live chart',
        lambda: '–' not in ''.join(legends(browser)[:3]) and len(legends(browser)) == 4,
        BOOT_S,
    )


def legends(browser):
    return browser.js('return [...document.querySelectorAll(".chart .legend")].map(e => e.innerText)')


def install_from_iso(site):
    """The installer writes the guest of one sector to the empty volume, which then boots."""
    browser, name = site.browser, awkward('installed')
    new_image(site, 'installer', guest_vm.installer_iso(), 'iso')
    browser.open('images')
    browser.act('installer', '@images.install')
    next_step(browser, volumeName='system', size=1)
    next_step(browser, net='Policy group')
    browser.sees('The ISO becomes a CD-ROM')
    next_step(browser)
    browser.fill(name='failed installation', key='None')
    fail_each(site, 5, lambda: browser.click('Create', 'form button'))
    browser.fill(name=name)
    browser.click('Create', 'form button')
    browser.sees('run the installer', 120)
    server = reaches(site, name, 'ACTIVE')
    site.until('the installed system', lambda: lines_said(site, server), BOOT_S)
    show(site, server, 'backups')
    create(browser, '@server.savePoint', name='whole', method='Snapshot')
    browser.row_says('whole', 'available')
    [point] = site.api.get('compute', '/recovery-points?source_id=' + server['id'])['recovery_points']
    check(len(point['disks']) == len(nova(site).get(server)['os-extended-volumes:volumes_attached']), point)
    remove(browser, 'whole', '@points.delete')
    browser.gone('whole')
    create(browser, '@server.backUp', name='fresh')
    browser.act('fresh', '@server.restore')
    browser.confirm(name)
    reaches(site, server, 'ACTIVE')
    check(cinder(site).named('system')['volume_image_metadata']['image_id'] == glance(site).named('fresh')['id'])
    browser.open('servers')
    remove(browser, name, '@servers.delete', 'Volume')
    nova(site).goes(server)
    cinder(site).becomes('system', status='available')
    check(not site.api.named('network', '/grouppolicy/policy_targets', name))


def machine_import(site):
    browser, name = site.browser, awkward('imported')
    network = Things(site, 'network', '/networks', 'network').create(name='moved in')
    Things(site, 'network', '/subnets', 'subnet').create(network_id=network['id'], cidr='10.7.0.0/24', ip_version=4)
    disks = dict.fromkeys(('a.vmdk', 'b.vmdk'), exports.converted(site.file('boot', guest_vm.small_image())))
    browser.open('servers')

    def plan(file, name, stored=None):
        browser.press('@servers.import')
        data = exports.ova(exports.vmware([*disks]), disks, stored=stored)
        browser.fill(files=site.file(file, data), name=name, flavor='m1.nano')
        browser.sees('VMCI device')
        browser.sees('Choose a network, or none, for nic1')
        browser.fill(nic1='moved in')
        browser.sees('each port gets a new address')

    plan('damaged.ova', 'mistyped', {'b.vmdk': disks['b.vmdk'][:-1] + b'x'})
    browser.send()
    browser.sees('GiB, uploaded')
    browser.fill(name=name)
    browser.until('a plan without uploads', lambda: 'GiB, uploaded' not in browser.text())
    browser.send()
    browser.sees('GiB, uploaded')
    browser.sees('does not match the manifest')
    check(not [image for image in glance(site).all() if 'mistyped' in image['name']], 'the first uploads are left')
    browser.picture('import-stopped')
    check(site.api.named('image', '/images', f'Import of {name}: vmdisk1'))
    browser.press('@servers.importDiscard')
    browser.until('the plan has no uploads', lambda: 'GiB, uploaded' not in browser.text())
    check(not site.api.named('image', '/images', f'Import of {name}: vmdisk1'))
    browser.cancel()
    plan('web.ova', name)
    browser.submit(seconds=BOOT_S)
    server = reaches(site, name, 'ACTIVE')
    browser.find('h1', name)
    check(len(server['os-extended-volumes:volumes_attached']) == 2)
    check(server['addresses']['moved in'][0]['OS-EXT-IPS-MAC:mac_addr'] == exports.MAC)
    site.until('the guest boots', lambda: lines_said(site, server))
    browser.open('servers')
    site.api.call('DELETE', 'compute', '/servers/' + server['id'])
    nova(site).goes(server)
    site.api.call('DELETE', 'network', '/ports/' + site.api.named('network', '/ports', name)['id'])
    site.api.call('DELETE', 'network', '/networks/' + network['id'])


def raw_import(site):
    """The manifest's digest proves that the disk arrives whole without its zeros."""
    browser, disk = site.browser, guest_vm.small_image().ljust(32 << 20, b'\0') + b'tail' * 128
    files = {
        '100.conf': b'name: raw\nbios: ovmf\nefidisk0: lvm:vm-100-disk-0\nvirtio0: local:100/disk.raw\n',
        'disk.raw': disk,
        'renamed.fd': exports.ovmf_variables('_4M.ms'),
        '100.mf': f'SHA256(disk.raw)= {hashlib.sha256(disk).hexdigest()}'.encode(),
    }
    browser.open('servers')
    browser.js("""const { send } = XMLHttpRequest.prototype; window.uploaded = 0
        XMLHttpRequest.prototype.send = function (body) { window.uploaded += body.size; send.call(this, body) }""")
    browser.press('@servers.import')
    browser.fill(files='\n'.join(site.file(*file) for file in files.items()), flavor='m1.nano')
    browser.sees('To keep them, give vm-100-disk-0')
    browser.fill(efidisk0='renamed.fd')
    browser.sees('UEFI variables, renamed.fd')
    browser.submit(seconds=BOOT_S)
    server = reaches(site, 'raw', 'ACTIVE')
    check(0 < browser.js('return window.uploaded') < 2 << 20)
    boot = cinder(site).get(server['os-extended-volumes:volumes_attached'][0])
    check(boot['volume_image_metadata']['os_secure_boot'] == 'required')
    browser.open('servers')
    site.api.call('DELETE', 'compute', '/servers/' + server['id'])
    nova(site).goes(server)


def real_guest(site):
    """The server that `launch` made: its charts, and its login prompt on the screen and the serial line."""
    browser, server = site.browser, reaches(site, 'first', 'ACTIVE')
    show(site, server)
    browser.until('a figure for the CPU', lambda: '%' in legends(browser)[0] if legends(browser) else None, BOOT_S)
    browser.audit('server')
    browser.fill(span='1 year')
    browser.until('figures from the history', lambda: '–' not in ''.join(legends(browser)), BOOT_S)
    browser.act(None, '@servers.screen')
    browser.until('login: on the screen', lambda: 'login:' in screen_text(browser), BOOT_S)
    browser.audit('screen')

    # `openstack console url show` names a page of the console port, which shows the same.
    console = {'remote_console': {'protocol': 'vnc', 'type': 'novnc'}}
    url = site.api.call('POST', 'compute', f'/servers/{server["id"]}/remote-consoles', console)['remote_console']['url']
    page = browser.driver.current_window_handle
    browser.driver.switch_to.new_window('tab')
    browser.driver.get(url)
    browser.until('login: at ' + url, lambda: 'login:' in screen_text(browser))
    browser.driver.close()
    browser.driver.switch_to.window(page)
    downloads = {'behavior': 'allow', 'downloadPath': os.path.join(site.cloud.dir, 'downloads')}
    browser.driver.execute_cdp_cmd('Browser.setDownloadBehavior', downloads)  # The driver resets it for a new tab.

    follow(browser, 'Serial console')
    browser.find('.xterm')
    browser.sees('Connected')
    browser.until(
        'login: on the serial line', lambda: browser.type('\n') or 'login:' in browser.find('.xterm-rows').text
    )
    browser.driver.switch_to.active_element.send_keys(Keys.SHIFT + Keys.ESCAPE)
    check(browser.driver.switch_to.active_element.text == 'Serial console', 'the keyboard is trapped')
    browser.audit('serial')
    browser.open('networks')
    browser.until('the server in the drawing', lambda: 'first' in browser.find('.topology svg').text)
    browser.audit('networks')
    browser.open('servers')
    remove(browser, 'first', '@servers.delete', 'boot disk', 'Port: 10.8.0.')
    nova(site).goes(server)
    check(not site.api.named('network', '/ports', 'first'))


def launch_retry(site):
    """Every change fails once, the last one by the real quota. The retry has other choices, and loses answers.

    The last request of a second launch reaches the cloud only after the page has given up.
    """
    browser, member = site.browser, Api(site.api.port).log_in(*site.user('member'), 'admin')
    quota, subnets = '/os-quota-sets/' + site.api.project, {}
    for number, name in enumerate(('island', 'closed in'), 40):
        network = neutron(site, 'networks', 'network').create(name=name)
        subnets[name] = neutron(site, 'subnets', 'subnet').create(
            network_id=network['id'], cidr=f'10.{number}.0.0/24', ip_version=4
        )
    router = neutron(site, 'routers', 'router').create(name='without a gateway')
    site.api.call('PUT', 'network', f'/routers/{router["id"]}/add_router_interface',
                  {'subnet_id': subnets['closed in']['id']})
    kept = cinder(site).becomes(cinder(site).create(name='kept', size=1), status='available')
    has_group = neutron(site, 'security-groups', None).named('ssh-and-ping')
    new_image(site, 'retried', guest_vm.small_image())

    def press_create():
        browser.click('Create', 'form button')

    def choose(volume, network):
        """From the first step to the last."""
        next_step(browser, **volume)
        next_step(browser, **network)
        browser.click('m1.nano', 'label')
        next_step(browser)
        browser.find('[name=script]')

    def check_key(name):
        path = site.file(name + '.pem', site.downloaded(name + '.pem'))
        os.chmod(path, 0o600)
        public = subprocess.run(['ssh-keygen', '-y', '-f', path], capture_output=True, text=True, check=True).stdout
        check(public.split()[1] in member.get('compute', '/os-keypairs/' + name)['keypair']['public_key'])

    def choose_again(volume, network):
        for _ in range(3):
            browser.press('@launch.back')
        choose(volume, network)

    browser.open('images')
    browser.act('retried', '@images.launch')
    choose(dict(volumeName='wrong', size=1), dict(net='A new network', network='wrong', cidr='10.42.0.0/24'))
    browser.fill(name='retried', key='A new key pair')
    before = fail_each(site, 8 if has_group else 13, press_create)
    site.api.call('PUT', 'compute', quota, {'quota_set': {'instances': len(nova(site).all())}})
    try:
        for disk in dict(volumeName='wrong too'), dict(disk='An existing volume', volume='kept'):
            choose_again(disk, {})
            press_create()
            browser.until('the refusal', lambda: 'quota' in browser.find('.trouble').text.lower())
            check(inventory(site) == before, inventory(site) ^ before)
    finally:
        site.api.call('DELETE', 'compute', quota)
    check(cinder(site).get(kept)['status'] == 'available')

    for network, why in (
        (dict(router=False), 'has no router'),
        (dict(router=True, cidr='fd00:42::/64'), 'is IPv6'),
        (dict(net='An existing network', subnetId='closed in'), 'has no gateway'),
        (dict(subnetId='island'), 'has no router'),
    ):
        choose_again(dict(disk='A new volume', volumeName='right', size=2), network)
        browser.sees(why)
        check('Give it a floating IP' not in browser.text())
    browser.audit('launch-unrouted')
    browser.fill(open=False)
    lose_answer(browser, 'POST', '/servers$')
    lose_answer(browser, 'GET', '/volumes/[0-9a-f-]{36}$')
    press_create()
    browser.sees('Show it in the list', 120)
    server = reaches(site, 'retried', 'ACTIVE', key_name='retried', security_groups=[{'name': 'default'}])
    [port], volume = neutron(site, 'ports', None).all('?device_id=' + server['id']), cinder(site).named('right')
    check(inventory(site) - before == {('servers', server['id']), ('ports', port['id']), ('volumes', volume['id'])})
    check([ip['subnet_id'] for ip in port['fixed_ips']] == [subnets['island']['id']], port)
    check(volume['size'] == 2 and volume['attachments'][0]['server_id'] == server['id'], volume)
    check_key('retried')
    site.api.call('DELETE', 'compute', '/servers/' + server['id'])

    browser.open('images')
    browser.act('retried', '@images.launch')
    choose(dict(volumeName='late', size=1), dict(subnetId='island'))
    browser.fill(name='late', key='A new key pair', open=False)
    lose_answer(browser, 'POST', '/servers$', late=True)
    press_create()
    browser.sees('the server may exist')
    check(browser.js('return deliver()') == 202)
    server = reaches(site, 'late', 'ACTIVE', key_name='late')
    cinder(site).becomes('late', status='in-use')
    check_key('late')
    site.api.call('DELETE', 'compute', '/servers/' + server['id'])


def ssh_and_trace(site):
    """Of two servers behind separate routers. One starts from a volume, and has another user's key pair."""
    browser, name = site.browser, awkward('web')
    east, west = Office(site, 'east', 43), Office(site, 'west', 44)
    group = neutron(site, 'security-groups', 'security_group').create(name=name)
    neutron(site, 'security-group-rules', 'security_group_rule').create(
        security_group_id=group['id'], direction='ingress', protocol='tcp', port_range_min=22, port_range_max=22
    )
    groups = [*west.port['security_groups'], group['id']]
    site.api.call('PUT', 'network', '/ports/' + west.port['id'], {'port': {'security_groups': groups}})
    site.api.call('POST', 'compute', '/os-keypairs', {'keypair': {'name': 'of the admin'}})
    image = new_image(site, 'traced', guest_vm.small_image(), os_admin_user='rocky')['id']
    volume = dict(boot_index=0, source_type='image', uuid=image, destination_type='volume', volume_size=1)
    for office, disk in (east, {'imageRef': image}), (west, {'block_device_mapping_v2': [volume]}):
        nova(site).create(name=office.name, flavorRef=site.api.named('compute', '/flavors', 'm1.nano')['id'],
                          key_name='of the admin', networks=[{'port': office.port['id']}], **disk)
    floating = neutron(site, 'floatingips', 'floatingip').create(
        floating_network_id=west.router['external_gateway_info']['network_id'], port_id=west.port['id']
    )['floating_ip_address']
    show(site, reaches(site, 'west', 'ACTIVE'))
    browser.sees('ssh rocky@' + floating)
    browser.audit('server-ssh')
    for office in east, west:
        neutron(site, 'ports', 'port').becomes(office.port, status='ACTIVE')

    def last_steps(destination, port):
        query = f'source={east.port["id"]}&destination={destination}&port={port}'
        return site.api.get('network', '/network-trace?' + query)['network_trace']['steps'][-2:]

    check('dropped: no route' in run_trace(browser, source='east', destination='west', port=22), browser.text())
    check(last_steps(west.port['id'], 22)[1]['verdict'] == 'drop')
    browser.picture('trace-unrouted')
    check('dropped' in run_trace(browser, destination='Another address', destinationAddress=floating, port=23))
    browser.find('.trace a', 'default')
    browser.sees(f'The nearest rule is for another port: {name}')
    browser.sees('in tcp 22 (IPv4, 0.0.0.0/0)')
    check(last_steps(floating, 23)[1]['nearest_rule']['security_group_id'] == group['id'])
    browser.audit('trace-closed')
    check('passes' in run_trace(browser, port=22))
    browser.sees(f'This rule allows the packet: {name}')
    check(last_steps(floating, 22)[0]['names']['security_group_id'] == name)
    follow(browser, name)
    browser.find('h1', name)


if __name__ == '__main__':
    check(os.geteuid() == 0, 'servers need root')
    report = Report()
    with Machines() as hosts, site_of(hosts) as site:
        run_tests(
            report,
            site,
            [launch, power, log_and_consoles, changes, administration, install_from_iso, machine_import, raw_import,
             real_guest, clone, launch_retry, ssh_and_trace],
            'member',
        )
    report.exit()
