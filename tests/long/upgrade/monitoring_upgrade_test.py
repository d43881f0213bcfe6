#!/usr/bin/env tests/python
"""Goal: alerts, the activity log, the history and verified imports work during and after a rolling upgrade from 0.3.
Method: three machines with all roles and a real guest."""
import functools
import hashlib
import http.server
import json
import os
import signal
import subprocess
from pathlib import Path
from urllib.error import HTTPError

from testkit import older
from testkit.cloud import PROGRAM, Report, check, until
from testkit.compute_hosts import configure, open_lab
from testkit.full_hosts import enclose, form, reload, settle
from testkit.keystone import request
from testkit.network_lab import BASE, Switch
from testkit.receivers import serve, told, webhook_server

OLD = older.build('6ceb09c3')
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


def upgrade(host):
    ringstack(host, 'cluster', 'ok-to-stop', '--wait')
    host.install(PROGRAM)
    reload(host.process)
    settle(hosts)


def start_import():
    """(status, image)"""
    body = {'disk_format': 'raw', 'container_format': 'bare', 'import_checksums_url': f'http://{mirror}/SHA256SUMS'}
    image = '//v2/images/' + lab.api.ok(201, 'POST', '//v2/images', body, service='image')['id']
    method = {'name': 'web-download', 'uri': f'http://{mirror}/disk.raw'}
    url = f'http://127.0.0.1:{BASE + lab.api.RANKS["image"]}{image[1:]}/import'
    try:
        with request(url, 'POST', {'method': method}, lab.api.token) as answer:
            return answer.status, image
    except HTTPError as refusal:
        return refusal.code, image


def half_upgraded():
    with report.test('an upgraded proxy sends the alerts, although one of 0.3 comes first', essential=True):
        upgrade(two)
        ringstack(two, 'alerts', 'set', '--webhook', f'http://{origin}/', '--project-webhooks', origin, '--delay', '3')
        ringstack(one, 'repair', 'pause')
        until('nothing is sent', lambda: told('repair_paused'), 60)
    with report.test('searches and charts name the nodes of 0.3, and a list of checksums is refused'):
        configure(one, 'image-source = ' + mirror)
        upgrade(one)
        check(api('/cluster/activity')['silent_nodes'] == api('/cluster/history')['silent_nodes'] == [3])
        check(start_import()[0] == 409)
    with report.test('the upgrade neither repeats nor clears an open problem', essential=True):
        configure(three, 'image-source = ' + mirror)
        upgrade(three)
        check(len(told('repair_paused')) == 1 and not told('repair_paused', 'cleared'))
        ringstack(one, 'repair', 'resume')
        until('it does not clear', lambda: told('repair_paused', 'cleared'), 60)
        check(api('/cluster/activity')['complete'] and entries('alerts/set'))


def servers():
    with report.test('a server that 0.3 started gets charts'):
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


def node_never_heard():
    with report.test('an import is verified while a node is down that the proxy has never heard'):
        three.process.kill()
        reload(one.process)
        status, image = start_import()
        check(status == 202)
        until('it is not active', lambda: lab.api.ok(200, 'GET', image, service='image')['status'] == 'active', 90)


enclose()
with Switch() as site:
    one, two, three = hosts = form(site, OLD)
    origin = f'{one.ip}:{webhook_server(one.ip).server_address[1]}'
    os.mkdir(folder := site.dir + '/mirror')
    Path(folder, 'disk.raw').write_bytes(data := os.urandom(1 << 16))
    Path(folder, 'SHA256SUMS').write_text(hashlib.sha256(data).hexdigest() + '  disk.raw\n')
    files = serve(http.server.ThreadingHTTPServer, functools.partial(Files, directory=folder), one.ip)
    mirror = f'{one.ip}:{files.server_address[1]}'
    configure(two, 'image-source = ' + mirror)
    lab = open_lab(one)
    server = lab.create(name='web-1')
    lab.reach(server, 'ACTIVE')
    half_upgraded()
    servers()
    node_never_heard()
report.exit()
