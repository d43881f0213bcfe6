#!/usr/bin/env tests/python
"""A project's member takes load balancers, firewalls and VPNs through their life with the `openstack` client."""
import os
import re
import shlex
from pathlib import Path

from testkit.cases import require
from testkit.cloud import Cloud, Report, check, make_ca
from testkit.guest_net import usable
from testkit.stock import openstack

# Each line is a command. After "=>" is what it must print, and after "->" the name for what it prints.
# Debian 12's client confuses two IDs when it waits for an L7 rule.
NETWORK = '''
network create lab
subnet create --network lab --subnet-range 10.3.0.0/24 lab
router create --external-gateway public edge
router add subnet edge lab
port list --router edge --network lab -f value -c ID -> port
'''
BALANCER = '''
secret store --name cert --file {dir}/web.pem -f value -c "Secret href" -> cert
secret store --name key --file {dir}/web-key.pem -f value -c "Secret href" -> key
secret container create --type certificate -s certificate={cert} -s private_key={key} \
    -f value -c "Container href" -> ref
secret list => cert
secret container list => certificate
loadbalancer provider list => ringstack
loadbalancer quota defaults show => 50
loadbalancer create --name web --vip-subnet-id lab --tag one --wait => ACTIVE
loadbalancer listener create --name tls --protocol TERMINATED_HTTPS --protocol-port 443 \
    --default-tls-container-ref {ref} --insert-headers X-Forwarded-For=true --allowed-cidr 10.0.0.0/8 --wait web
loadbalancer pool create --name app --listener tls --protocol HTTP --lb-algorithm ROUND_ROBIN \
    --session-persistence type=APP_COOKIE,cookie_name=session --wait
loadbalancer member create --name m --address 10.3.0.9 --protocol-port 80 --subnet-id lab --wait app => NO_MONITOR
loadbalancer healthmonitor create --name check --type HTTP --delay 5 --timeout 3 --max-retries 2 --wait app
loadbalancer l7policy create --name moved --action REDIRECT_PREFIX --redirect-prefix https://example.org --wait tls
loadbalancer l7rule create --type PATH --compare-type STARTS_WITH --value /old -f value -c id moved -> rule
loadbalancer set --description second --tag two --wait web
loadbalancer listener set --connection-limit 100 --timeout-client-data 9000 --wait tls
loadbalancer pool set --lb-algorithm LEAST_CONNECTIONS --wait app
loadbalancer member set --weight 7 --monitor-port 81 --wait app m
loadbalancer healthmonitor set --url-path /health --expected-codes 200-204 --wait check
loadbalancer l7policy set --action REDIRECT_TO_POOL --redirect-pool app --wait moved
loadbalancer l7rule set --invert moved {rule}
loadbalancer list --tags one,two => web
loadbalancer listener list --loadbalancer web => TERMINATED_HTTPS
loadbalancer pool list --loadbalancer web => LEAST_CONNECTIONS
loadbalancer member list app -f value -c weight => 7
loadbalancer healthmonitor show check => /health
loadbalancer l7policy list --listener tls => REDIRECT_TO_POOL
loadbalancer l7rule list moved => True
loadbalancer status show web => 10.3.0.9
loadbalancer stats show web => total_connections
loadbalancer listener stats show tls => bytes_in
loadbalancer unset --description --all-tag --wait web
loadbalancer listener unset --connection-limit --insert-headers --allowed-cidrs --timeout-client-data --wait tls
loadbalancer listener show tls -f value -c timeout_client_data => 50000
loadbalancer pool unset --session-persistence --wait app
loadbalancer member unset --weight --monitor-port --wait app m
loadbalancer healthmonitor unset --url-path --max-retries-down --wait check
loadbalancer l7rule delete moved {rule}
loadbalancer l7policy delete --wait moved
loadbalancer healthmonitor delete --wait check
loadbalancer member delete --wait app m
loadbalancer pool delete --wait app
loadbalancer delete --cascade --wait web
secret container delete {ref}
secret delete {key}
'''
FIREWALL = '''
firewall group rule create --name ssh --protocol tcp --destination-port 22 --action allow
firewall group rule create --name all --action allow
firewall group policy create --firewall-rule ssh in
firewall group create --name wall --ingress-firewall-policy in --egress-firewall-policy in --port {port}
firewall group policy add rule --insert-after ssh in all
firewall group rule set --source-ip-address 10.0.0.0/8 --disable-rule ssh
firewall group rule list --long => 10.0.0.0/8
firewall group rule unset --source-ip-address --destination-port ssh
firewall group policy set --audited in
firewall group policy list --long => True
firewall group policy remove rule in all
firewall group set --no-egress-firewall-policy --description second wall
firewall group list --long => second
firewall group unset --port {port} wall
firewall group show wall => INACTIVE
firewall group delete wall
firewall group policy delete in
firewall group rule delete ssh all
'''
VPN = '''
vpn ike policy create ike --ike-version v2 --encryption-algorithm aes-256 --auth-algorithm sha256
vpn ike policy set --pfs group14 --lifetime units=seconds,value=600 ike
vpn ipsec policy create esp
vpn ipsec policy set --encryption-algorithm aes-256 esp
vpn service create edge --router edge
vpn endpoint group create here --type subnet --value lab
vpn endpoint group create there --type cidr --value 10.77.0.0/24
vpn ipsec site connection create office --vpnservice edge --ikepolicy ike --ipsecpolicy esp --psk key \
    --local-endpoint-group here --peer-endpoint-group there --peer-address 192.0.2.50 --peer-id 192.0.2.50 \
    --initiator response-only
vpn ipsec site connection set --mtu 1300 --dpd action=restart,interval=5,timeout=20 office
vpn ipsec site connection show office => 1300
vpn service set --description second edge
vpn service list --long => second
vpn endpoint group set --name office there
vpn endpoint group list => office
vpn ike policy list => group14
vpn ipsec policy show esp => aes-256
vpn ipsec site connection delete office
vpn endpoint group delete here office
vpn service delete edge
vpn ike policy delete ike
vpn ipsec policy delete esp
'''
report = Report()


def run(script, env, names):
    for line in script.strip().splitlines():
        command, arrow, word = re.fullmatch(r'(.*?)(?: ([=-]>) (.*))?', line.format(**names)).groups()
        done = openstack(shlex.split(command), env, text=True)
        check(done.returncode == 0, f'{command}: {done.stderr}')
        check(arrow != '=>' or word in done.stdout, f'{command}: {done.stdout}')
        if arrow == '->':
            names[word] = done.stdout.strip()


def main():
    require(report, 'network clients', usable())
    with Cloud() as cloud:
        env = dict(re.findall(r"export (\w+)='?([^'\n]*)", Path(cloud.data, 'openrc-demo').read_text()),
                   PATH=os.environ['PATH'])
        names = {'dir': cloud.dir}
        make_ca(cloud.dir, 'web')
        run(NETWORK, env, names)
        for name, script in ('loadbalancer', BALANCER), ('firewall', FIREWALL), ('vpn', VPN):
            with report.test('openstack ' + name):
                run(script, env, names)
    report.exit()


if __name__ == '__main__':
    main()
