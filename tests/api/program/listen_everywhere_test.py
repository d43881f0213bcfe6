#!/usr/bin/env tests/python
"""`dev --listen 0.0.0.0` names addresses that its clients can reach."""
import json
from pathlib import Path
from urllib.parse import urlsplit

from testkit.cloud import Cloud, Report, check
from testkit.hosts import enclose, run


def catalog_hosts(cloud, host):
    client = cloud.client()
    client.close()
    client.port = cloud.base
    _, _, body = client.raw('GET', '/v3/auth/catalog', headers={'Host': host, 'X-Auth-Token': client.token})
    client.close()
    return {urlsplit(end['url']).hostname for service in json.loads(body)['catalog'] for end in service['endpoints']}


def check_files(cloud, host):
    for name in 'openrc', 'openrc-demo', 'clouds.yaml', 's3.env':
        check(f'//{host}:' in Path(cloud.data, name).read_text(), name)


def restart(cloud):
    cloud.process.stop()
    cloud.start()


enclose()
report = Report()
run(*'ip link set lo up'.split())
run(*'ip link add uplink up type veth peer name far'.split())
run(*'ip link set far up'.split())
run(*'ip addr add 10.66.0.2/24 dev uplink'.split())
run(*'ip route replace default dev uplink'.split())
with Cloud('--listen', '0.0.0.0', '--no-compute', '--drives', '1') as dev:
    with report.test('the banner and the credentials name the address of the default route'):
        check('//10.66.0.2:' in dev.process.banner and '0.0.0.0' not in dev.process.banner, dev.process.banner)
        check_files(dev, '10.66.0.2')
    with report.test('the catalog names the host that the client asked, if that is a plain host'):
        for asked, named in (('172.24.4.1:5000', '172.24.4.1'), ('cloud.example', 'cloud.example'),
                             ('[fd00::1]:5000', 'fd00::1'), ('0.0.0.0:5000', '10.66.0.2'), ('a$b', '10.66.0.2')):
            check(catalog_hosts(dev, asked) == {named}, asked)
    with report.test('in a container, the credentials name the published ports'):
        dev.process.env = {'container': 'oci'}
        restart(dev)
        check_files(dev, '127.0.0.1')
    with report.test('an address that the operator has put into openrc stays'):
        openrc = Path(dev.data, 'openrc')
        openrc.write_text(openrc.read_text().replace('127.0.0.1', '10.1.2.3'))
        dev.process.env = None
        restart(dev)
        check('//10.1.2.3:' in openrc.read_text() and '//10.66.0.2:' in Path(dev.data, 's3.env').read_text())
    with report.test('the address that release 0.4 wrote is corrected'):
        openrc.write_text(openrc.read_text().replace('10.1.2.3', '0.0.0.0'))
        Path(dev.data, 'own-address').unlink()
        restart(dev)
        check_files(dev, '10.66.0.2')
    with report.test('the sample of own-address names the host to replace'):
        openrc.write_text(openrc.read_text().replace('10.66.0.2', '192.0.2.7'))
        Path(dev.data, 'own-address').write_bytes((Path(__file__).parents[2] / 'compat/own-address').read_bytes())
        restart(dev)
        check_files(dev, '10.66.0.2')
report.exit()
