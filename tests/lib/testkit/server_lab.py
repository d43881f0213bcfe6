"""Servers that really run, on a cloud with a hypervisor."""
import http.client
import os
import re
import shutil

from testkit import guest_vm
from testkit.cloud import check, until
from testkit.keystone import host_of
from testkit.nova import Api

SLOW_S = 240   # A guest on a busy machine takes its time, most of all to let a device go.


def missing():
    if os.geteuid() != 0:
        return 'hypervisors need root'
    absent = [p for p in ('libvirtd', 'qemu-system-x86_64', 'dnsmasq')
              if not shutil.which(p, path=os.environ['PATH'] + ':/usr/sbin')]
    if absent:
        return ', '.join(absent) + ' not installed'
    return None if os.environ.get('GUEST_IMAGE') else guest_vm.missing()


class ServerLab:
    """One cloud with an image, a flavor and a network; without a path, with none of them."""

    def __init__(self, cloud, path):
        self.cloud, self.made = cloud, []
        self.login()
        if path is None:
            return
        api = self.api
        self.image = self.new_image('guest', path)
        api.ok(200, 'POST', '/flavors', {'flavor': {'name': 'small', 'id': 's', 'ram': 128, 'vcpus': 1, 'disk': 1}})
        self.network = api.ok(201, 'POST', '//v2.0/networks', {'network': {'name': 'n'}},
                              service='network')['network']['id']
        self.subnet = api.ok(201, 'POST', '//v2.0/subnets',
                             {'subnet': {'network_id': self.network, 'cidr': '10.9.0.0/24', 'ip_version': 4}},
                             service='network')['subnet']['id']

    def new_image(self, name, path, **properties):
        body = {'name': name, 'disk_format': 'raw', 'container_format': 'bare', 'min_disk': 0, **properties}
        image = self.api.ok(201, 'POST', '//v2/images', body, service='image')
        with open(path, 'rb') as f:
            connection = http.client.HTTPConnection(host_of(self.cloud), self.cloud.base + 2)
            connection.request('PUT', '/v2/images/%s/file' % image['id'], f,
                               {'X-Auth-Token': self.api.token, 'Content-Type': 'application/octet-stream'})
            check(connection.getresponse().status == 204)
        return image['id']

    def new_flavor(self, name, specs=None, **fields):
        self.api.ok(200, 'POST', '/flavors',
                    {'flavor': {'name': name, 'id': name, 'ram': 128, 'vcpus': 1, 'disk': 1, **fields}})
        if specs:
            self.api.ok(200, 'POST', '/flavors/%s/os-extra_specs' % name, {'extra_specs': specs}, version='2.86')

    def attach(self, server, volume, status=200, **fields):
        body = {'volumeAttachment': {'volumeId': volume, **fields}}
        return self.api.ok(status, 'POST', '/servers/%s/os-volume_attachments' % server, body).get('volumeAttachment')

    def login(self):
        self.api = Api(self.cloud)

    def create(self, version='2.60', **fields):
        body = {'name': 'guest', 'flavorRef': 's', 'networks': [{'uuid': self.network}], 'imageRef': self.image,
                **fields}
        body = {'server': {k: v for k, v in body.items() if v is not None}}
        self.made.append(self.api.ok(202, 'POST', '/servers', body, version=version)['server']['id'])
        return self.made[-1]

    def show(self, server):
        status, answer = self.api.call('GET', '/servers/' + server)
        return answer['server'] if status == 200 else None

    def reach(self, server, *states, seconds=SLOW_S):
        def look():
            s = self.show(server)
            if s and (s['status'] == 'ERROR' or s['status'] in states and s['OS-EXT-STS:task_state'] is None):
                return s
        s = until(lambda: '%s is %s' % (states, self.show(server)), look, seconds)
        check(s['status'] in states, s.get('fault'))
        return s

    def act(self, server, action, state, body=None, status=202, **options):
        self.api.ok(status, 'POST', '/servers/%s/action' % server, {action: body}, **options)
        return self.reach(server, state)

    def says(self, server, pattern, seconds=2 * SLOW_S):
        def look():
            text = self.api.ok(200, 'POST', '/servers/%s/action' % server, {'os-getConsoleOutput': {}})['output']
            return re.search(pattern, text)
        return until('no %s on the console' % pattern, look, seconds)

    def volume(self, volume, *states):
        def look():
            v = self.api.ok(200, 'GET', '//v3/%s/volumes/%s' % (self.api.project, volume), service='volume')['volume']
            return v if v['status'] in states else None
        return until('the volume is not %s' % (states,), look, SLOW_S)

    def new_volume(self, **fields):
        v = self.api.ok(202, 'POST', '//v3/%s/volumes' % self.api.project, {'volume': {'size': 1, **fields}},
                        service='volume')['volume']['id']
        self.volume(v, 'available')
        return v

    def delete(self, server):
        status, _ = self.api.call('DELETE', '/servers/' + server)
        check(status in (204, 404), status)
        until(lambda: self.show(server), lambda: self.show(server) is None, 60)

    def restart(self):
        """As after a power cut of the process alone: guests run on."""
        self.cloud.process.kill()
        self.cloud.process.start()
        self.login()

    def guests(self):
        """QEMU's processes of servers of this cloud."""
        found = []
        for pid in filter(str.isdigit, os.listdir('/proc')):
            try:
                with open('/proc/%s/cmdline' % pid, 'rb') as f:
                    line = f.read().decode(errors='replace')
            except OSError:
                continue   # It has just ended.
            if 'qemu-system' in line.split('\0')[0] and any(server in line for server in self.made):
                found.append(pid)
        return found

    def check_clean(self):
        """What servers had is gone, or as it was before them."""
        ports = self.api.ok(200, 'GET', '//v2.0/ports', service='network')['ports']
        check([p for p in ports if p['device_owner'].startswith('compute:')] == [], ports)
        check(self.guests() == [], 'a guest runs on')

        def volumes():
            return self.api.ok(200, 'GET', '//v3/%s/volumes/detail' % self.api.project, service='volume')['volumes']
        # Those that go with a server take a moment.
        until(volumes, lambda: all(v['status'] == 'available' and not v['attachments'] for v in volumes()), 60)
