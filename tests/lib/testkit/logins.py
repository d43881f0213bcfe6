"""What a user from a directory or provider can still do."""
import json
import urllib.error

import botocore.exceptions

from testkit import s3_client
from testkit.keystone import keystone, request


def status_of(call, *args, **options):
    """200, or the status of the refusal."""
    try:
        call(*args, **options)
    except urllib.error.HTTPError as error:
        return error.code
    return 200


class Holder:
    """A project-scoped token, with an S3 key and an application credential made by it."""

    def __init__(self, cloud, token, project):
        auth = {'identity': {'methods': ['token'], 'token': {'id': token}},
                'scope': {'project': {'name': project, 'domain': {'id': 'default'}}}}
        answer, self.token = keystone(cloud, 'POST', '/auth/tokens', {'auth': auth})
        self.cloud, self.user = cloud, answer['token']['user']['id']
        self.roles = {role['name'] for role in answer['token']['roles']}
        path = f'/users/{self.user}/'
        key = keystone(cloud, 'POST', path + 'credentials/OS-EC2', {'tenant_id': answer['token']['project']['id']},
                       self.token)[0]['credential']
        self.keys = key['access'], key['secret']
        self.s3 = s3_client.client(cloud, *self.keys)
        made = keystone(cloud, 'POST', path + 'application_credentials',
                        {'application_credential': {'name': key['access']}},
                        self.token)[0]['application_credential']
        self.application = {'id': made['id'], 'secret': made['secret']}

    def works(self):
        """(the token, the key, the application credential)"""
        try:
            key = bool(self.s3.list_buckets())
        except botocore.exceptions.ClientError:
            key = False
        auth = {'identity': {'methods': ['application_credential'], 'application_credential': self.application}}
        return (status_of(keystone, self.cloud, 'GET', '/auth/catalog', token=self.token) == 200, key,
                status_of(keystone, self.cloud, 'POST', '/auth/tokens', {'auth': auth}) == 200)


def federated(cloud, provider, bearer=None, body=None):
    """(status, JSON, token) of a login at the protocol openid."""
    url = f'http://127.0.0.1:{cloud.base}/v3/OS-FEDERATION/identity_providers/{provider}/protocols/openid/auth'
    try:
        with request(url, 'POST', body, headers={'Authorization': 'Bearer ' + bearer} if bearer else {}) as answer:
            return answer.status, json.load(answer), answer.headers['X-Subject-Token']
    except urllib.error.HTTPError as error:
        return error.code, json.load(error), None
