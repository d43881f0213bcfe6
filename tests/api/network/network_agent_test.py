#!/usr/bin/env tests/python
"""What guests notice of the network agent: a real cloud, with namespaces behind its taps in place of machines. Skipped without root."""
import select
import shutil
import socket
import subprocess

from testkit.agent_lab import GuestLab, spaces
from testkit.cloud import Cloud, Report, check, until
from testkit.glance import Api
from testkit.guest_net import run, usable

report = Report()


def sees(listener, sender, frame, seconds=1.5, inner=None):
    """Does the frame that one guest sends come to the other? 'inner': what to look for, when it is not all behind the addresses."""
    code = ('import select,socket,sys\ns=socket.socket(17,3,socket.htons(3));s.bind(("eth0",0));print("on",flush=True)\n'
            'import time\nsys.stdin.read()\nend=time.time()+%f\nwhile time.time()<end:\n r=select.select([s],[],[],0.1)[0]\n'
            ' if r and bytes.fromhex("%s") in s.recv(2000): print("yes"); break\n' % (seconds, (inner or frame[12:]).hex()))
    watch = subprocess.Popen(['ip', 'netns', 'exec', listener.name, 'python3', '-c', code], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    watch.stdout.readline()
    sender('python3', '-c', 'import socket\ns=socket.socket(17,3);s.bind(("eth0",0));s.send(bytes.fromhex("%s"))' % frame.hex())
    return 'yes' in watch.communicate()[0]   # Its time begins now, with the end of its input.


def raw(mac):
    return bytes.fromhex(mac.replace(':', ''))


def arp(sender_mac, mac, ip):
    return b'\xff' * 6 + raw(sender_mac) + bytes.fromhex('0806000108000604' + '0001') + raw(mac) + socket.inet_aton(ip) + b'\0' * 6 + socket.inet_aton('10.1.0.77')


def udp(mac, source, to, sport, dport, text):
    head = bytes.fromhex('4500') + (28 + len(text)).to_bytes(2, 'big') + bytes.fromhex('0001000040110000') + socket.inet_aton(source) + socket.inet_aton(to)
    total = sum(int.from_bytes(head[i:i + 2], 'big') for i in range(0, 20, 2))
    total = ~((total & 0xffff) + (total >> 16)) & 0xffff
    head = head[:10] + total.to_bytes(2, 'big') + head[12:]
    return b'\xff' * 6 + raw(mac) + b'\x08\0' + head + sport.to_bytes(2, 'big') + dport.to_bytes(2, 'big') + (8 + len(text)).to_bytes(2, 'big') + b'\0\0' + text


def solicit(guest):
    """What a DHCPv6 server answers to a client with this MAC (RFC 8415: SOLICIT with an IA_NA)."""
    message = bytes.fromhex('01abcdef' '0001000a00030001') + raw(guest.mac) + bytes.fromhex('0003000c000000010000000000000000' '000600020017' '000800020000')
    code = ('import socket\ns=socket.socket(10,2);s.bind(("::",546));s.settimeout(2);i=socket.if_nametoindex("eth0")\n'
            's.sendto(bytes.fromhex("%s"),("ff02::1:2",547,0,i))\nprint(s.recv(2000).hex())' % message.hex())
    return bytes.fromhex(guest('python3', '-c', code).stdout.strip())


def serve(guest, port):
    """An HTTP server in the guest that says its name."""
    code = ('import http.server,socketserver\nclass H(http.server.BaseHTTPRequestHandler):\n'
            ' def do_GET(s): s.send_response(200); s.end_headers(); s.wfile.write(("%s "+s.client_address[0]).encode())\n'
            ' def log_message(s,*a): pass\nclass S(socketserver.ThreadingTCPServer): allow_reuse_address=True\n'
            's=S(("",%d),H); print("on",flush=True); s.serve_forever()' % (guest.ip, port))
    server = subprocess.Popen(['ip', 'netns', 'exec', guest.name, 'python3', '-c', code], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    server.stdout.readline()
    return server


def main():
    why = usable()
    if why:
        report.skip('network agent', why)
        report.exit()
    dead = died()
    with Cloud() as cloud:
        lab = GuestLab(cloud)
        servers = []
        try:
            everything(lab, dead, servers)
            own = lab.space()
        finally:
            for server in servers:
                server.kill()
                server.wait()
            lab.stop()
    with report.test('nothing_is_left'):
        check(own and not spaces(own), spaces(own))
        check(own.replace('-', '') not in run('ip', '-o', 'link').stdout, run('ip', '-o', 'link').stdout)
    report.exit()


def died():
    """A cloud that is killed and whose directory goes: the name of its namespaces."""
    cloud = Cloud().start()
    lab = GuestLab(cloud)
    lab.active(lab.port(lab.network('x', '10.9.0.0/24')[0]))
    left = lab.space()
    cloud.process.kill()
    shutil.rmtree(cloud.dir)
    return left


def everything(lab, dead, servers):
    with report.test('nothing_before_it_is_needed'):
        a, a_subnet = lab.network('a', '10.1.0.0/24')
        b, _ = lab.network('b', '10.1.0.0/24')
        lab.api.ok(200, 'GET', '/v2.0/ports')
        check(lab.space() is None)
    # Addresses that nothing else has in either network.
    a1, a2, b1 = (lab.guest(lab.port(n, fixed_ips=[{'ip_address': '10.1.0.%d' % ip}])) for n, ip in ((a, 210), (a, 211), (b, 212)))
    with report.test('what_a_dead_cloud_left_goes'):
        check(dead and not spaces(dead), dead)

    with report.test('dhcp'):
        for guest in (a1, a2, b1):
            lease = guest.dhcp()
            check(lease.get('ip') == guest.ip and lease['router'] == '10.1.0.1' and lease['mtu'] == '1450', lease)
        own = lab.api.ok(200, 'GET', '/v2.0/ports?device_owner=network:dhcp')['ports']
        check(len(own) == 2 and until(f'ports are ACTIVE: {own}',
                                      lambda: all(lab.api.ok(200, 'GET', '/v2.0/ports/' + p['id'])['port']['status'] == 'ACTIVE' for p in own), 20), own)
    with report.test('ping_within_the_default_group'):
        check(a1.ping(a2.ip) and a2.ping(a1.ip))
    with report.test('tenants_are_apart'):
        check(not b1.ping(a1.ip, wait=1))
        check(not sees(a1, b1, arp(b1.mac, b1.mac, b1.ip)))

    with report.test('no_false_senders'):
        other = 'fa:16:3e:aa:bb:cc'
        check(sees(a2, a1, arp(a1.mac, a1.mac, a1.ip)), 'an honest ARP request did not arrive')
        check(not sees(a2, a1, arp(other, other, a1.ip)), 'MAC')
        check(not sees(a2, a1, arp(a1.mac, other, a1.ip)), 'MAC inside of ARP')
        check(not sees(a2, a1, arp(a1.mac, a1.mac, '10.1.0.1')), 'the address of the router in ARP')
        check(not sees(a2, a1, udp(a1.mac, '10.1.0.220', a2.ip, 5000, 5000, b'spoofed')), 'IP')
        check(sees(a2, a1, udp(a1.mac, a1.ip, a2.ip, 5000, 5000, b'honest')), 'an honest datagram did not arrive')
        tagged = udp(a1.mac, a1.ip, a2.ip, 5000, 5001, b'tagged')
        check(not sees(a2, a1, tagged[:12] + b'\x81\0\0\x05' + tagged[12:], inner=tagged[12:]), 'a VLAN')
        check(not sees(a2, a1, udp(a1.mac, a1.ip, '255.255.255.255', 67, 68, b'dhcp offer')), 'DHCP server')
    with report.test('port_security_off_and_pairs'):
        lab.put('ports/' + a1.port['id'], {'port': {'allowed_address_pairs': [{'ip_address': '10.1.0.220'}]}})
        until('a pair', lambda: sees(a2, a1, arp(a1.mac, a1.mac, '10.1.0.220')), 20)
        lab.put('ports/' + a1.port['id'], {'port': {'allowed_address_pairs': [], 'security_groups': [], 'port_security_enabled': False}})
        until('port security is off', lambda: sees(a2, a1, arp('fa:16:3e:aa:bb:cc', 'fa:16:3e:aa:bb:cc', '10.1.0.221')), 20)
        lab.put('ports/' + a1.port['id'], {'port': {'port_security_enabled': True, 'security_groups': a1.port['security_groups']}})
        until('port security is on again', lambda: not sees(a2, a1, arp('fa:16:3e:aa:bb:cc', 'fa:16:3e:aa:bb:cc', '10.1.0.221')), 20)

    groups(lab, a, a1, a2, servers)
    router(lab, a_subnet, a1, a2, servers)
    with report.test('ipv6'):
        subnet = lab.make('subnet', network_id=a, ip_version=6, cidr='fd00:a::/64', ipv6_ra_mode='slaac', ipv6_address_mode='slaac')
        for guest in (a1, a2):
            fixed = lab.api.ok(200, 'GET', '/v2.0/ports/' + guest.port['id'])['port']['fixed_ips']
            guest.ip6 = [f['ip_address'] for f in fixed if ':' in f['ip_address']][0]
        lab.put('routers/%s/add_router_interface' % lab.router, {'subnet_id': subnet['id']})
        for guest in (a1, a2):
            until('SLAAC', lambda: guest.ip6 in guest('ip', '-6', '-o', 'addr').stdout, 60)   # The next advertisement may be 30 s away.
        until('ping', lambda: a1('ping', '-6', '-c', '1', '-W', '1', a2.ip6).returncode == 0, 20)
        until('the router', lambda: a1('ping', '-6', '-c', '1', '-W', '1', 'fd00:a::1').returncode == 0, 20)
        a1('ip', 'addr', 'add', 'fd00:a::bad/64', 'dev', 'eth0', 'nodad')
        check(a1('ping', '-6', '-c', '1', '-W', '1', '-I', 'fd00:a::bad', a2.ip6).returncode != 0, 'a false sender')
        a1('ip', 'addr', 'del', 'fd00:a::bad/64', 'dev', 'eth0')
    with report.test('dhcpv6'):
        subnet = lab.make('subnet', network_id=b, ip_version=6, cidr='fd00:b::/64', ipv6_ra_mode='dhcpv6-stateful', ipv6_address_mode='dhcpv6-stateful',
                          dns_nameservers=['fd00::53'])
        port = lab.put('ports/' + b1.port['id'], {'port': {'fixed_ips': b1.port['fixed_ips'] + [{'subnet_id': subnet['id']}]}})['port']
        b1.ip6 = [f['ip_address'] for f in port['fixed_ips'] if ':' in f['ip_address']][0]
        lab.put('routers/%s/add_router_interface' % lab.router, {'subnet_id': subnet['id']})
        until('no router advertisement', lambda: 'via fe80' in b1('ip', '-6', 'route', 'show', 'default').stdout, 60)
        check('fd00:b::' not in b1('ip', '-6', '-o', 'addr').stdout, 'SLAAC in a network with DHCPv6')
        until('no address', lambda: socket.inet_pton(socket.AF_INET6, b1.ip6) in solicit(b1), 20)
    with report.test('metadata_has_a_listener'):
        out = a1('curl', '-s', '-m', '5', '-o', '/dev/null', '-w', '%{http_code}', 'http://169.254.169.254/latest/meta-data/')
        check(out.stdout in ('200', '404'), out.stdout)
    restart(lab, a1, a2)
    with report.test('a_port_goes_with_its_tap'):
        lab.drop('ports/' + b1.port['id'])
        until('the tap is gone', lambda: 'rst-' + b1.port['id'][:11] not in run('ip', '-n', lab.space(), '-o', 'link').stdout, 20)


def groups(lab, network, a1, a2, servers):
    with report.test('rules_come_and_go_under_traffic'):
        group = lab.make('security_group', name='web')['id']
        lab.put('ports/' + a2.port['id'], {'port': {'security_groups': [group]}})
        servers += [serve(a2, 80), serve(a2, 81)]
        until('ping without a rule', lambda: not a1.ping(a2.ip, wait=1), 20)
        rule = lab.make('security_group_rule', security_group_id=group, direction='ingress', protocol='tcp', port_range_min=80, port_range_max=80)
        check(until('port 80 answers', lambda: a1.get('http://%s/' % a2.ip, 1), 20) == '%s %s' % (a2.ip, a1.ip), 'port 80')
        check(a1.get('http://%s:81/' % a2.ip, 1) is None, 'port 81')
        check(a2.ping(a1.ip) is False, 'a1 lets only its own group in')
        lab.make('security_group_rule', security_group_id=group, direction='ingress', protocol='icmp')
        until('ping with a rule', lambda: a1.ping(a2.ip, wait=1), 20)
        # A connection that goes on while another rule comes, and ends with its own.
        code = ('import socket,sys\ns=socket.create_connection(("%s",82),5);s.settimeout(3)\nfor i in range(10**6):\n'
                ' s.send(b"x")\n try: s.recv(1)\n except OSError: print("ended",flush=True); break\n if i == 10: print("on",flush=True)' % a2.ip)
        echo = subprocess.Popen(['ip', 'netns', 'exec', a2.name, 'python3', '-c', 'import socket\ns=socket.create_server(("",82));print("on",flush=True)\n'
                                 'c=s.accept()[0]\nwhile True: c.send(c.recv(1))'], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        servers.append(echo)
        echo.stdout.readline()
        own = lab.make('security_group_rule', security_group_id=group, direction='ingress', protocol='tcp', port_range_min=82, port_range_max=82)
        until('nc ends', lambda: a1('busybox', 'nc', '-w', '1', a2.ip, '80', '-e', 'true') is not None, 20)
        talk = subprocess.Popen(['ip', 'netns', 'exec', a1.name, 'python3', '-c', code], stdout=subprocess.PIPE, text=True)
        servers.append(talk)
        check(talk.stdout.readline() == 'on\n', 'no connection')
        lab.drop('security-group-rules/' + rule['id'])
        until('port 80 without its rule', lambda: a1.get('http://%s/' % a2.ip, 1) is None, 20)
        check(talk.poll() is None and not select.select([talk.stdout], [], [], 0.5)[0], 'another rule ended the connection')
        lab.drop('security-group-rules/' + own['id'])
        check(talk.stdout.readline() == 'ended\n', 'the connection outlived its rule')
        lab.put('ports/' + a2.port['id'], {'port': {'security_groups': a2.port['security_groups']}})
    with report.test('remote_groups'):
        other = lab.make('security_group', name='other')['id']
        lab.make('security_group_rule', security_group_id=other, direction='ingress', remote_group_id=group)
        lab.put('ports/' + a2.port['id'], {'port': {'security_groups': [other]}})
        until('a1 is no member', lambda: not a1.ping(a2.ip, wait=1), 20)
        lab.put('ports/' + a1.port['id'], {'port': {'security_groups': [group]}})
        until('a1 is a member', lambda: a1.ping(a2.ip, wait=1), 20)
        for guest in (a1, a2):
            lab.put('ports/' + guest.port['id'], {'port': {'security_groups': guest.port['security_groups']}})


def router(lab, subnet, a1, a2, servers):
    external = lab.api.ok(200, 'GET', '/v2.0/networks?router:external=true')['networks'][0]
    gateway = lab.api.ok(200, 'GET', '/v2.0/subnets/' + external['subnets'][0])['subnet']['gateway_ip']
    default = a1.port['security_groups'][0]
    with report.test('router_and_snat'):
        router = lab.make('router', name='r', external_gateway_info={'network_id': external['id']})
        lab.router = router['id']
        own = router['external_gateway_info']['external_fixed_ips'][0]['ip_address']
        lab.put('routers/%s/add_router_interface' % router['id'], {'subnet_id': subnet})
        until('the gateway', lambda: a1.ping('10.1.0.1', wait=1), 20)
        until('the outside', lambda: a1.ping(gateway, wait=1), 20)
        outside = subprocess.Popen(['python3', '-c', 'import socket\ns=socket.create_server(("%s",8099));print("on",flush=True)\n'
                                    'while True:\n c,a=s.accept();c.send(a[0].encode());c.close()' % gateway], stdout=subprocess.PIPE)
        servers.append(outside)
        outside.stdout.readline()
        read = ('python3', '-c', 'import socket\nprint(socket.create_connection(("%s",8099),5).recv(99).decode())' % gateway)
        check(a1(*read).stdout.strip() == own, 'SNAT to the router')
    with report.test('a_thousand_routes'):
        def installed():
            space, = (name for name in spaces() if router['id'] in name)
            return run('ip', '-n', space, 'route').stdout.count('via %s ' % a2.ip)
        routes = [{'destination': '11.%d.%d.0/24' % divmod(i, 256), 'nexthop': a2.ip} for i in range(1000)]
        for count in 1000, 0:
            lab.put('routers/' + router['id'], {'router': {'routes': routes[:count]}})
            until(lambda: '%d of %d routes' % (installed(), count), lambda: installed() == count, 20)
    with report.test('floating_ip'):
        lab.make('security_group_rule', security_group_id=default, direction='ingress', protocol='tcp', port_range_min=80, port_range_max=80)
        floating = lab.make('floatingip', floating_network_id=external['id'], port_id=a2.port['id'])
        ip = floating['floating_ip_address']
        fetch = lambda: run('curl', '-s', '-f', '-m', '1', 'http://%s/' % ip).stdout
        until(lambda: 'from the machine: %r' % fetch(), lambda: fetch() == '%s %s' % (a2.ip, gateway), 20)
        check(a2(*read).stdout.strip() == ip, 'out by its own address')
        check((a1.get('http://%s/' % ip) or '').startswith(a2.ip), 'from another guest')
        talk = subprocess.Popen(['python3', '-c', 'import socket\ns=socket.create_connection(("%s",80),5);s.settimeout(5)\nprint("on",flush=True)\n'
                                 'input()\ns.send(b"GET / HTTP/1.0\\r\\n\\r\\n")\ntry: print(len(s.recv(99)))\nexcept OSError: print("ended")' % ip],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        servers.append(talk)
        talk.stdout.readline()
        lab.put('floatingips/' + floating['id'], {'floatingip': {'port_id': None}})
        until('it is nobody\'s', lambda: fetch() == '', 20)
        check(a2(*read).stdout.strip() == own)
        check(talk.communicate('\n')[0].strip() in ('ended', '0'), 'a connection outlived it')
    with report.test('port_forwarding'):
        lab.api.ok(201, 'POST', '/v2.0/floatingips/%s/port_forwardings' % floating['id'], {'port_forwarding': {
            'external_port': 8080, 'internal_port': 80, 'protocol': 'tcp', 'internal_port_id': a2.port['id'], 'internal_ip_address': a2.ip}})
        until('the forwarded port answers', lambda: run('curl', '-s', '-f', '-m', '1', 'http://%s:8080/' % ip).stdout.startswith(a2.ip), 20)


def restart(lab, a1, a2):
    with report.test('restart_after_a_kill_loses_nothing'):
        ping = subprocess.Popen(['ip', 'netns', 'exec', a1.name, 'ping', '-i', '0.05', '-c', '200', '-q', a2.ip], stdout=subprocess.PIPE, text=True)
        lab.cloud.process.kill()
        lab.cloud.process.start()
        lab.api = Api(lab.cloud, rank=4)
        before = run('ip', '-n', lab.space(), '-o', 'link').stdout.count('rst-')
        extra = lab.port(a1.port['network_id'])
        lab.active(extra)
        check(run('ip', '-n', lab.space(), '-o', 'link').stdout.count('rst-') == before + 1)
        lab.drop('ports/' + extra['id'])
        text = ping.communicate()[0]
        check(' 0% packet loss' in text, text)
        check(a1.dhcp().get('ip') == a1.ip, 'DHCP after it')


if __name__ == '__main__':
    main()
