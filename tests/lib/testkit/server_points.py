"""Recovery points of servers that really run, on a server_lab.ServerLab."""
from testkit.cloud import check, until
from testkit.nova import demo_of
from testkit.recovery import answer, command


def port_of(api, server):
    port, = api.ok(200, 'GET', '//v2.0/ports?device_id=' + server, service='network')['ports']
    return port


def restored(lab, point, *options, status='ACTIVE'):
    restore = answer(lab.api, 'backup', 'restore', point['id'], *options)
    check(restore['status'] == 'completed', restore)
    lab.made.append(restore['server_id'])
    lab.reach(restore['server_id'], status)
    return restore


def forget(lab, point):
    command(lab.api, 'backup', 'delete', point['id'])
    until('the point is gone', lambda: lab.api.call('GET', '/recovery-points/' + point['id'])[0] == 404)


def check_foreign_network(lab):
    """A server whose network is gone joins another project's of that name only if the restore says so."""
    def network(**fields):
        made = lab.api.ok(201, 'POST', '//v2.0/networks', {'network': {'name': 'backend', **fields}},
                          service='network')['network']
        subnet = {'network_id': made['id'], 'project_id': made['project_id'], 'cidr': '10.8.0.0/24', 'ip_version': 4}
        lab.api.ok(201, 'POST', '//v2.0/subnets', {'subnet': subnet}, service='network')
        return made['id']

    own = network()
    server = lab.create(networks=[{'uuid': own}])
    lab.reach(server, 'ACTIVE')
    point = answer(lab.api, 'backup', 'create', '--server', server, '--snapshot')
    lab.delete(server)
    lab.api.ok(204, 'DELETE', '//v2.0/networks/' + own, service='network')
    theirs = network(project_id=demo_of(lab.cloud).project, shared=True, description='Restored from network ' + own)
    for options, joins in ((), False), (('--network', 'backend=' + theirs), True):
        server = restored(lab, point, *options)['server_id']
        check((port_of(lab.api, server)['network_id'] == theirs) == joins, options)
        lab.delete(server)
    forget(lab, point)
