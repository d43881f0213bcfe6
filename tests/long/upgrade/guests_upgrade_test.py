#!/usr/bin/env tests/python
"""Goal: alerts, the activity log, migration and fencing work at each step of a rolling upgrade, and of a step back.
Method: three machines with all roles and real guests. A host of one release is judged by witnesses of the other."""
import concurrent.futures
import functools
import hashlib
import http.server
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path

from testkit import older
from testkit.cases import require
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import configure, open_lab
from testkit.failover_lab import set_links
from testkit.full_hosts import enclose, form, reload, settle
from testkit.keystone import request
from testkit.network_lab import BASE, Switch, sh
from testkit.package_hosts import without_store
from testkit.receivers import serve, told, webhook_server
from testkit.server_lab import SLOW_S, missing
from testkit.server_shell import Shell

LEASE_S = 20
report = Report()


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def ringstack(host, *words):
    done = subprocess.run([*host.inside, PROGRAM, *words, '--data', host.data], capture_output=True, text=True)
    check(done.returncode == 0, done)
    return done.stdout


def api(path, body=None):
    with request(f'http://127.0.0.1:{BASE + 11}/api{path}', 'POST' if body else 'GET', body, lab.api.token) as answer:
        return json.load(answer)


def entries(*words):
    return json.loads(ringstack(one, 'activity', '--json', *words))['entries']


def all_fence():
    return [(h['state'], h['fencing']) for h in one.command('auto-restart')['hosts']] == [('up', True)] * 3


def verdicts():
    return sum(len(host.logged('host.fenced')) for host in hosts)


def gate_is_open(host):
    """Earlier tickets may outlast the one that the rule names."""
    table = sh(host.taps(), 'nft list table bridge rs_gate')
    return re.search(r'(0x[0-9a-f]+) (== )?@tickets', table)[1] + ' timeout' in table


def change(host, program):
    """By a reload. No gate closes, and the guest runs on."""
    before = lab.guests(), verdicts()
    ringstack(host, 'cluster', 'ok-to-stop', '--wait')
    host.install(program)
    reload(host.process)
    settle(hosts)
    until('a host does not fence itself', all_fence)
    check((lab.guests(), verdicts()) == before and all(map(gate_is_open, hosts)))


def place(server):
    return lab.reach(server, 'ACTIVE')['OS-EXT-SRV-ATTR:host']


def cut_off(host, server):
    """Its server restarts elsewhere, but only after its gate has closed."""
    if place(server) != host.name:
        lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': host.name, 'block_migration': 'auto'}, version='2.30')
    before, returns, began = verdicts(), len(host.logged('host.unfenced')), time.monotonic()
    set_links(host, 'down', 'i')
    until('it is not fenced', lambda: verdicts() > before, SLOW_S)
    print(f'# {host.name} was fenced after {time.monotonic() - began:.1f} s', flush=True)
    check(not gate_is_open(host))
    until('the server stays', lambda: lab.show(server)['OS-EXT-SRV-ATTR:host'] != host.name, SLOW_S)
    check(place(server) != host.name)
    set_links(host, 'up', 'i')
    until('it stays fenced', lambda: len(host.logged('host.unfenced')) > returns, SLOW_S)
    settle(hosts)
    until('a host does not fence itself', all_fence)
    check(len(lab.guests()) == 1)


def outlast_lease_without_store(*restarting):
    """The nodes that restart have only their notes."""
    before = lab.guests(), verdicts()
    with without_store(*hosts):
        for host in restarting:
            host.process.process.send_signal(signal.SIGKILL)
            host.process.process.wait()
        starts = [pool.submit(host.process.start) for host in restarting]
        end = time.monotonic() + LEASE_S + 10
        while time.monotonic() < end:
            check(all(map(gate_is_open, hosts)), 'a gate has closed')
            time.sleep(1)
    for start in starts:
        start.result(SLOW_S)
    settle(hosts)
    until('a host does not fence itself', all_fence)
    check((lab.guests(), verdicts()) == before)


def there_and_back(home, away):
    server = lab.create(host=home.name, version='2.74')
    lab.reach(server, 'ACTIVE')
    lab.says(server, 'guest ready')
    words = []
    for host in home, away, home:
        if words:
            moved = lab.act(server, 'os-migrateLive', 'ACTIVE', {'host': host.name, 'block_migration': 'auto'},
                            version='2.30')
            check(moved['OS-EXT-SRV-ATTR:host'] == host.name)
        words.append(os.urandom(8).hex())
        with Shell(lab, server) as shell:
            shell(f'echo {words[-1]} >>/words; sync; echo 3 >/proc/sys/vm/drop_caches')
            check(shell('cat /words') == words)
            check(' '.join(shell('cat /sys/block/vda/cache_type')) == 'write through')
    lab.delete(server)


def offer_image():
    """Returns the address of a mirror, which the hosts accept from their next start."""
    os.mkdir(folder := site.dir + '/mirror')
    Path(folder, 'disk.raw').write_bytes(data := os.urandom(1 << 16))
    Path(folder, 'SHA256SUMS').write_text(hashlib.sha256(data).hexdigest() + '  disk.raw\n')
    files = serve(http.server.ThreadingHTTPServer, functools.partial(Files, directory=folder), one.ip)
    mirror = f'{one.ip}:{files.server_address[1]}'
    for host in hosts:
        configure(host, 'image-source = ' + mirror)
    return mirror


def import_image(mirror):
    body = {'disk_format': 'raw', 'container_format': 'bare', 'import_checksums_url': f'http://{mirror}/SHA256SUMS'}
    image = '//v2/images/' + lab.api.ok(201, 'POST', '//v2/images', body, service='image')['id']
    method = {'name': 'web-download', 'uri': f'http://{mirror}/disk.raw'}
    url = f'http://127.0.0.1:{BASE + lab.api.RANKS["image"]}{image[1:]}/import'
    request(url, 'POST', {'method': method}, lab.api.token).close()
    until('it is not active', lambda: lab.api.ok(200, 'GET', image, service='image')['status'] == 'active', 90)


def test_monitoring():
    """Leaves the first two hosts upgraded."""
    origin = f'{one.ip}:{webhook_server(one.ip).server_address[1]}'
    server = lab.create('2.74', name='web-1', host=two.name)
    lab.reach(server, 'ACTIVE')
    with report.test('the upgrade neither repeats nor clears an open problem', essential=True):
        ringstack(two, 'alerts', 'set', '--webhook', f'http://{origin}/', '--project-webhooks', origin, '--delay', '3')
        ringstack(one, 'repair', 'pause')
        until('nothing is sent', lambda: told('repair_paused'), 60)
        for host in two, one:
            change(host, PROGRAM)
        check(len(told('repair_paused')) == 1 and not told('repair_paused', 'cleared'))
        ringstack(one, 'repair', 'resume')
        until('it does not clear', lambda: told('repair_paused', 'cleared'), 60)
    with report.test('searches and charts include the nodes of both releases'):
        check(api('/cluster/activity')['complete'] and entries('alerts/set'))
        check(not api('/cluster/history')['silent_nodes'])
    with report.test('a server that the previous release started gets charts'):
        until('it has none', lambda: any(api('/project/history?server=' + server)['series']['memory_used']), 120)
    with report.test('its project hears of its crash'):
        api('/project/alerts/set', {'webhook': f'http://{origin}/project'})
        os.kill(int(lab.guests()[0]), signal.SIGKILL)
        until('nothing is sent', lambda: [call for call in told(server) if 'project' in call], 90)
        lab.reach(server, 'ACTIVE')
    with report.test('the log says who deleted it'):
        lab.delete(server)
        deleted, = entries('--since', '30d', 'delete', 'web-1')
        check((deleted['user'], deleted['address'], deleted['subject']) == ('admin', '127.0.0.1', server))


def test_fencing():
    """Begins with only the second host upgraded, and ends the upgrade."""
    Path(site.dir, 'idle').write_bytes(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')
    server = lab.create('2.74', host=three.name, imageRef=lab.new_image('idle', site.dir + '/idle'))
    check(place(server) == three.name)
    with report.test('an upgraded host is fenced by witnesses of the previous release', essential=True):
        cut_off(two, server)
    with report.test('a host of the previous release is fenced by witnesses of both', essential=True):
        cut_off(three, server)
    with report.test('witnesses of both releases vouch without the control store, also by their notes'):
        outlast_lease_without_store(two, three)
    with report.test("the previous release starts from this one's note", essential=True):
        change(two, OLD)
        outlast_lease_without_store(two)
    with report.test('the upgrade ends, and a host is fenced as before'):
        for host in hosts:
            change(host, PROGRAM)
        cut_off(two, server)


require(report, 'guests in an upgrade', missing())
OLD = older.build(older.PREVIOUS_RELEASE)
enclose()
with Switch() as site, concurrent.futures.ThreadPoolExecutor() as pool:
    one, two, three = hosts = form(site, OLD)
    lab, images = open_lab(one), offer_image()
    until('a host does not fence itself', all_fence)
    test_monitoring()
    with report.test('a guest of each release visits a host of the other, and its disk keeps its bytes'):
        there_and_back(two, three)
        there_and_back(three, two)
    with report.test('a host steps back', essential=True):
        change(one, OLD)
    test_fencing()
    with report.test('an import is verified while a node is down that the proxy has never heard'):
        three.process.kill()
        reload(one.process)
        import_image(images)
report.exit()
