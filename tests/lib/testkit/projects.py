"""Writes to the control store of a cluster whose members come and go."""
import json
import urllib.request

from testkit.cloud import PASSWORD, Client, check
from testkit.keystone import keystone, password_auth


def make_project(machine, name):
    """Projects are records of the control store. One request is enough, also while etcd elects a leader."""
    client = Client(machine.base).login(password=PASSWORDS[0])
    body = json.dumps({'project': {'name': name}}).encode()
    request = urllib.request.Request('http://127.0.0.1:%d/v3/projects' % machine.base, body,
                                     {'X-Auth-Token': client.token, 'Content-Type': 'application/json'})
    check(urllib.request.urlopen(request, timeout=60).status == 201, 'project ' + name)


def add_admin_project(machine, name):
    """The user admin gets the role admin in the project."""
    def call(method, path, body=None):
        return keystone(machine, method, path, body, token)[0]
    login, token = keystone(machine, 'POST', '/auth/tokens', password_auth('admin', PASSWORD, 'admin'))
    project = call('POST', '/projects', {'project': {'name': name}})['project']['id']
    role = call('GET', '/roles?name=admin')['roles'][0]['id']
    call('PUT', f'/projects/{project}/users/{login["token"]["user"]["id"]}/roles/{role}')


PASSWORDS = []
