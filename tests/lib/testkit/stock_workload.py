"""What a user runs on a stock host: a server behind a floating IP, a load balancer and a VPN; a VLAN; objects."""
import base64
import contextlib
import http.client
import json
import re
import socket
import struct
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from testkit import images
from testkit.balancer_lab import listener
from testkit.cloud import check, payload, until, until_seen
from testkit.guest_net import run
from testkit.keystone import password_auth, request
from testkit.network_lab import Switch
from testkit.stock_host import ADDRESS, EXTERNAL_TAP, PATIENCE_S
from testkit.vpn_lab import OFFICE, Vpn

KEYSTONE, SWIFT, NOVA, GLANCE, NEUTRON, OCTAVIA = 5000, 8080, 8774, 9292, 9696, 9876
GUEST, VLAN, VLAN_ROUTER = '10.5.1.10', 100, '10.6.0.1'
ETH_P_ALL, SOL_PACKET, PACKET_AUXDATA = 3, 263, 8
OBJECT_BYTES = 300_000
# Exits from a nested guest are slow, so it prints little and has no PCIe ports to scan.
SYSLINUX = b'''DEFAULT linux
LABEL linux
LINUX vmlinuz
APPEND initrd=initrd root=LABEL=cirros-rootfs console=ttyS0 quiet cryptomgr.notests mitigations=off no_timer_check
'''
# The guest notes each boot and each orderly shutdown on its disk, and serves that file after a write to the disk.
USER_DATA = b'''#!/bin/sh
mkdir -p /www/cgi-bin
printf '#!/bin/sh\\ndate >/www/written; sync; echo; cat /www/history\\n' >/www/cgi-bin/history
chmod 755 /www/cgi-bin/history
sed -i '1a sleep 5; echo down >>/www/history' /etc/init.d/rcK
echo 'echo up >>/www/history; sync; /usr/sbin/httpd -h /www' | tee -a /etc/init.d/rcS | sh
'''


class Workload:
    def __init__(self, site: Switch, password: str) -> None:
        self.site, self.objects = site, 0
        with request(f'http://{ADDRESS}:{KEYSTONE}/v3/auth/tokens', 'POST', password_auth('admin', password, 'admin'),
                     timeout=PATIENCE_S) as answer:
            self.token = answer.headers['X-Subject-Token']
            self.container = f'/v1/AUTH_{json.load(answer)["token"]["project"]["id"]}/kept'

    def call(self, port: int, path: str, method: str = 'GET', body: Any = None, refusal: int = 0) -> Any:
        raw = isinstance(body, bytes)
        headers = {'X-Auth-Token': self.token, 'Content-Type': 'application/' + ('octet-stream' if raw else 'json')}
        with contextlib.closing(http.client.HTTPConnection(ADDRESS, port, timeout=PATIENCE_S)) as connection:
            connection.request(method, path, body if raw or body is None else json.dumps(body), headers)
            answer = connection.getresponse()
            data = answer.read()
        check(answer.status == refusal if refusal else answer.status < 300,
              f'{method} {path}: {answer.status} {data!r}')
        return json.loads(data) if data and 'json' in answer.getheader('Content-Type', '') else data

    def neutron(self, path: str, method: str = 'GET', body: Any = None) -> Any:
        return self.call(NEUTRON, '/v2.0/' + path, method, body)

    def create(self, path: str, member: str, **fields: Any) -> Any:
        return self.neutron(path, 'POST', {member: fields})[member]

    def routed_network(self, cidr: str, **provider: Any) -> str:
        network = self.create('networks', 'network', **{'provider:' + key: value for key, value in provider.items()})
        subnet = self.create('subnets', 'subnet', network_id=network['id'], cidr=cidr, ip_version=4)
        self.neutron(f'routers/{self.router["id"]}/add_router_interface', 'PUT', {'subnet_id': subnet['id']})
        return str(network['id'])

    def publish(self, port: str) -> str:
        made = self.create('floatingips', 'floatingip', floating_network_id=self.public, port_id=port)
        return str(made['floating_ip_address'])

    def add_networks(self) -> None:
        self.public = self.neutron('networks?name=public')['networks'][0]['id']
        self.router = self.create('routers', 'router', external_gateway_info={'network_id': self.public})
        self.port = self.create('ports', 'port', network_id=self.routed_network('10.5.1.0/24'),
                                fixed_ips=[{'ip_address': GUEST}])
        self.create('security-group-rules', 'security_group_rule', security_group_id=self.port['security_groups'][0],
                    direction='ingress', protocol='tcp', port_range_min=80, port_range_max=80)
        self.floating = self.publish(self.port['id'])
        self.routed_network('10.6.0.0/24', network_type='vlan', physical_network='public', segmentation_id=VLAN)
        balancer = self.call(OCTAVIA, '/v2/lbaas/loadbalancers', 'POST', {'loadbalancer': {
            'vip_subnet_id': self.port['fixed_ips'][0]['subnet_id'],
            'listeners': [listener('HTTP', 80, [{'address': GUEST, 'protocol_port': 80}])]}})['loadbalancer']
        self.balanced = self.publish(balancer['vip_port_id'])
        self.vpn = Vpn(self, SimpleNamespace(router=self.router, a=SimpleNamespace(port=self.port)))

    def upload_image(self, **properties: str) -> None:
        disk = Path(images.path('guest.raw')).read_bytes()
        usual = re.search(b'SERIAL 0 115200\n.*?APPEND .*?\n', disk, re.S)
        assert usual and len(usual[0]) >= len(SYSLINUX), "the guest's syslinux.cfg has changed"
        disk = disk.replace(usual[0], SYSLINUX.ljust(len(usual[0]), b'\n'))
        self.image = self.call(GLANCE, '/v2/images', 'POST', {
            'disk_format': 'raw', 'container_format': 'bare', **properties})['id']
        self.call(GLANCE, f'/v2/images/{self.image}/file', 'PUT', disk)

    def add_image(self) -> None:
        self.upload_image(hw_machine_type='pc')
        self.call(NOVA, '/v2.1/flavors', 'POST', {'flavor': {'id': 'web', 'name': 'web', 'ram': 192, 'vcpus': 1,
                                                             'disk': 1}})

    def add_server(self) -> None:
        self.server = self.call(NOVA, '/v2.1/servers', 'POST', {'server': {
            'name': 'web', 'imageRef': self.image, 'flavorRef': 'web', 'networks': [{'port': self.port['id']}],
            'user_data': base64.b64encode(USER_DATA).decode()}})['server']['id']
        until('the server is not built', lambda: self.shown()['status'] != 'BUILD', PATIENCE_S, pause=2)
        check(self.shown()['status'] == 'ACTIVE', self.shown())

    def shown(self) -> Any:
        return self.call(NOVA, '/v2.1/servers/' + self.server)['server']

    def await_status(self, status: str) -> None:
        until_seen('the server', self.shown, lambda server: server['status'] == status, PATIENCE_S, pause=2)

    def add_object(self) -> None:
        self.call(SWIFT, self.container, 'PUT')
        self.call(SWIFT, f'{self.container}/{self.objects}', 'PUT', payload(self.objects, OBJECT_BYTES))
        self.objects += 1

    def fetch_history(self, way: str, space: str, address: str, *options: str) -> list[str]:
        command = ['ip', 'netns', 'exec', space, 'curl', '-sSf', '--noproxy', '*', '--connect-timeout', '3', '-m', '60',
                   *options, f'http://{address}/cgi-bin/history']
        done = until_seen(way, lambda: run(*command), lambda done: done.returncode == 0, PATIENCE_S, pause=2)
        return list(done.stdout.split())

    def history(self) -> list[str]:
        """The guest's boots and shutdowns, once it answers."""
        return self.fetch_history('the floating IP', self.site.switch, self.floating)

    def check_all(self) -> None:
        history = self.history()
        self.await_status('ACTIVE')
        check(self.fetch_history('the load balancer', self.site.switch, self.balanced) == history)
        check(self.fetch_history('the VPN', self.vpn.office.name, GUEST, '--interface', OFFICE) == history)
        until('the router does not answer on its VLAN', lambda: vlan_of_answer(VLAN) == VLAN, PATIENCE_S)
        self.add_object()
        for number in range(self.objects):
            check(self.call(SWIFT, f'{self.container}/{number}') == payload(number, OBJECT_BYTES), f'object {number}')


def vlan_of_answer(tag: int) -> int | None:
    """Asks for the router's address by ARP. The frame is made here, so this kernel needs no 8021q."""
    mac, router = bytes.fromhex('020000000064'), socket.inet_aton(VLAN_ROUTER)
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire, contextlib.suppress(TimeoutError):
        wire.bind((EXTERNAL_TAP, ETH_P_ALL))
        wire.setsockopt(SOL_PACKET, PACKET_AUXDATA, 1)
        wire.settimeout(2)
        wire.send(b'\xff' * 6 + mac + struct.pack('!5H2BH', 0x8100, tag, 0x0806, 1, 0x0800, 6, 4, 1)
                  + mac + socket.inet_aton('10.6.0.250') + bytes(6) + router)
        deadline = time.monotonic() + 2
        while time.monotonic() < deadline:
            frame, auxiliary, _, _ = wire.recvmsg(2048, 64)   # The kernel moves the tag there.
            if frame[:6] == mac and frame[28:32] == router:
                return int(struct.unpack_from('H', auxiliary[0][2], 16)[0]) & 0xfff
    return None
