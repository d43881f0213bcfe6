#!/usr/bin/env tests/python
"""Three machines install the package and form a cloud by the manual's commands. Debian boots there, and moves.

A machine is a shell in namespaces of its own, with private overlays of the system directories."""
import os
import re
import shutil
import subprocess
from pathlib import Path

from testkit import cluster_recipe, first_server, images, pages
from testkit.cloud import TOP, Report, check, until
from testkit.hosts import enclose
from testkit.network_lab import NetworkHost, Switch, sh
from testkit.terminal import Terminal

INIT, JOIN = cluster_recipe.init('--mtu 9000'), cluster_recipe.JOIN
NETWORK = pages.blocks(pages.section(TOP + '/docs/operations/compute-hosts.md', 'Set up hosts and networks'), 'sh')[0]
MTU = 8950
# No systemd runs here, so `systemctl enable --now` starts the unit's command itself.
BOOT = '''hostname {name}
for d in etc usr var srv; do
    mkdir -p "$HOME/upper/$d" "$HOME/work/$d"
    mount -t overlay -o "lowerdir=/$d,upperdir=$HOME/upper/$d,workdir=$HOME/work/$d" none /$d
done
mount -t tmpfs none /run
dpkg --install {package}
systemctl() {{
    (. /etc/default/ringstack; umask 077; eval "exec $(sed -n 's/^ExecStart=//p' /lib/systemd/system/ringstack.service)"
    ) >>"$HOME/log" 2>&1 &
}}'''


def install(site, number, package):
    network = NetworkHost(site, number, mtu=9000)
    home = f'{site.dir}/host{number}'
    os.mkdir(home)
    own = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc']
    host = site.enter_context(Terminal(home, network.inside + own))
    host.run(BOOT.format(name=f'host{number}', package=package))
    return host


def await_log(host, text):
    host.run(f'until grep -qs "{text}" log; do sleep 0.2; done', 120)


def form(site):
    package = subprocess.check_output([TOP + '/tools/deb/build', site.dir], text=True).strip()
    hosts = {f'host{number}': install(site, number, package) for number in (1, 2, 3)}
    first, *others = hosts.values()
    token = re.search(r'cluster join (\S+)', first.run(INIT))[1]
    for host in others:
        host.run(f'TOKEN={token}\n{JOIN}')
        await_log(host, 'has all changes, and a vote')
    for host in hosts.values():
        await_log(host, 'ringstack: ready')
    first.run(NETWORK)
    return hosts


def workstation(site, first):
    """A user on the external network, with the admin's credentials and the image."""
    sh(site.switch, 'ip addr add 192.0.2.1/24 dev outer')
    home = Path(site.dir, 'user')
    (home / 'data').mkdir(parents=True)
    (home / 'data/openrc').write_text(first.run('cat /var/lib/ringstack/openrc') + '\n')
    (home / 'build').mkdir()
    (home / 'build/guest').symlink_to(os.path.dirname(images.path('debian.qcow2')))
    user = site.enter_context(Terminal(str(home)))
    user.run('make() { [ "$1" = image ]; }')
    return user


def show(user, server, field):
    return user.run(f'openstack server show {server} -f value -c {field}')


def host_of(user, server):
    return show(user, server, 'OS-EXT-SRV-ATTR:host')


def on_second(user, command):
    return user.run(f'ssh -q -i key -o StrictHostKeyChecking=accept-new "debian@$ip2" "{command}"')


def await_second(user):
    user.run('until ssh -q -i key -o StrictHostKeyChecking=accept-new "debian@$ip2" cloud-init status --wait; '
             'do sleep 5; done')


def boot_second(user, host):
    user.run(f'''openstack image set --property hw_firmware_type=uefi debian
        openstack --os-compute-api-version 2.74 server create --image debian --flavor m1.small --network private \\
            --security-group ssh --key-name me --host {host} --wait second
        ip2=$(openstack floating ip create public -f value -c floating_ip_address)
        openstack server add floating ip second "$ip2"
        openstack security group rule create --protocol icmp ssh''')
    await_second(user)
    check(on_second(user, 'ls -d /sys/firmware/efi; hostname') == '/sys/firmware/efi\nsecond')


def ping_second(user):
    address = re.search(r'10\.1\.0\.\d+', show(user, 'second', 'addresses'))[0]
    first_server.inside(user, f'sudo ping -c 3 -w 60 -M do -s {MTU - 28} {address}')


def live_migrate(user, host):
    boot_id = first_server.inside(user, 'cat /proc/sys/kernel/random/boot_id')
    user.run(f'openstack --os-compute-api-version 2.30 server migrate --live-migration --host {host} --wait first')
    check(host_of(user, 'first') == host)
    check(first_server.inside(user, 'cat /proc/sys/kernel/random/boot_id') == boot_id, 'the guest was restarted')
    first_server.check_volume(user, '/dev/vdb')


def evacuate(user, name, host):
    def saves():
        return host.run('grep -c server.firmware_saved log')

    variable = '/sys/firmware/efi/efivars/Note-0b0c3f5e-6a41-4f6b-9d0e-2f1c7a5d8e90'
    before = saves()
    # The first four bytes are its attributes: non-volatile, and visible at boot and run time.
    on_second(user, rf"echo disk >note && sync && printf '\7\0\0\0firmware' | sudo tee {variable} >/dev/null")
    until('the variable is saved', lambda: saves() != before)
    host.__exit__()   # Its process namespace ends, with the node, etcd, libvirt and QEMU.
    until('it runs elsewhere', lambda: host_of(user, 'second') != name and show(user, 'second', 'status') == 'ACTIVE')
    await_second(user)
    kept = on_second(user, f'cat note; cat {variable} | tail -c 8; echo')
    check(kept == 'disk\nfirmware', kept)


def drill(report, site):
    hosts = form(site)
    user = workstation(site, hosts['host1'])
    with report.test('three hosts: Debian boots with SSH, hostname, user-data, a grown disk, the MTU and a volume'):
        user.run(''.join(first_server.COMMANDS))
        first_server.check_guest(user, MTU)
    source = host_of(user, 'first')
    doomed = 'host2' if source == 'host3' else 'host3'   # Never the first: the user's credentials name it.
    spare, = hosts.keys() - {source, doomed}
    with report.test('three hosts: Debian boots under UEFI, and jumbo frames reach it from another host'):
        boot_second(user, doomed)
        ping_second(user)
    with report.test('three hosts: a live migration keeps the guest, its volume and its network'):
        live_migrate(user, spare)
        ping_second(user)
    with report.test('three hosts: an automatic restart keeps the disk and the UEFI variables'):
        evacuate(user, doomed, hosts[doomed])
        ping_second(user)


def main():
    enclose()
    report = Report()
    with Switch() as site:
        try:
            drill(report, site)
        finally:
            logs = Path(TOP, os.environ.get('B', 'build'), 'logs/three-hosts')
            logs.mkdir(parents=True, exist_ok=True)
            for log in Path(site.dir).glob('host*/log'):
                shutil.copy(log, logs / f'{log.parent.name}.log')
    report.exit()


main()
