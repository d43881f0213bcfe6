#!/usr/bin/env tests/python
"""Logins at an OpenID provider through Keystone's federation API (docs/operations/logins.md)."""
import hashlib
import json
import time

from cryptography.hazmat.primitives.asymmetric import rsa

from testkit.cloud import Cloud, Report, check, until
from testkit.keystone import Session, keystone
from testkit.logins import Holder, federated, status_of
from testkit.openid import Provider, encode, login_command

ALL, NONE = (True, True, True), (False, False, False)
ANN = {'sub': '1', 'preferred_username': 'ann', 'groups': ['developers', 'unknown here']}
PROVIDERS, MAPPINGS = '/OS-FEDERATION/identity_providers/', '/OS-FEDERATION/mappings/'
provider = Provider()


def admin(method, path, body=None):
    return keystone(cloud, method, path, body, session.token)[0]


def log_in(user):
    status, answer, token = federated(cloud, 'corp', provider.jwt(user))
    check(status == 201, answer)
    return token


def projects(token):
    return sorted(p['name'] for p in keystone(cloud, 'GET', '/OS-FEDERATION/projects', token=token)[0]['projects'])


def refused(why, bearer=None, body=None):
    status, answer, _ = federated(cloud, 'corp', bearer, body)
    check(status == 401 and why in answer['error']['message'], (why, answer))


report = Report()
with Cloud('--no-compute') as cloud:
    session = Session(cloud)

    with report.test('a provider with which nobody could log in is refused'):
        broken = Provider()
        key = broken.jwk()
        unusable = ({**key, 'use': 'enc'}, {**key, 'alg': 'RSA-OAEP'}, {**key, 'n': ''}, {**key, 'n': 'AQAB'}, 'text',
                    {'kty': 'oct', 'k': 'AAAA'}, {'kty': 'OKP', 'crv': 'Ed25519', 'x': 'AAAA'},
                    {'kty': 'EC', 'crv': 'P-256', 'x': 'AAAA', 'y': 'AAAA'})
        for member, value, why in (
                ('key_set', {'keys': []}, 'key set is empty'), ('key_set', {}, 'key set is empty'),
                *(('key_set', {'keys': [bad]}, 'no signing key') for bad in unusable),
                ('metadata', {'id_token_signing_alg_values_supported': ['HS256', 'none'],
                              'introspection_endpoint': ''}, 'RS256'),
                ('token_fault', (404, None), 'token endpoint')):
            vars(broken).update({'key_set': None, 'metadata': {}, 'token_fault': None, member: value})
            done = broken.set_up(cloud.data, 'corp')
            check(done.returncode == 1 and why in done.stderr, (value, done.stderr))
        check('by spaces' in provider.set_up(cloud.data, 'corp', '--scope', 'openid,email').stderr)
        provider.key_set = {'keys': [*unusable[:2], provider.jwk()]}

    with report.test('one command sets it up, if it works', essential=True):
        check('refuses the client' in provider.set_up(cloud.data, 'corp', secret='wrong').stderr)
        check('exactly that' in provider.set_up(cloud.data, 'corp', '--issuer', provider.issuer + '/').stderr)
        check('HTTPS' in provider.set_up(cloud.data, 'corp', '--issuer', 'http://login.invalid').stderr)
        check(admin('GET', PROVIDERS[:-1])['identity_providers'] == [])
        done = provider.set_up(cloud.data, 'corp', '--grant', 'developers=demo:member', '--audience', 'cli',
                               '--lifetime', '1h')
        check(done.returncode == 0, done.stderr)
        shown = admin('GET', PROVIDERS + 'corp')['identity_provider']
        check((shown['remote_ids'], shown['authorization_ttl']) == ([provider.issuer], 60), shown)

    with report.test('a JWT, an opaque token and a code give the same user', essential=True):
        status, answer, token = federated(cloud, 'corp', provider.jwt(ANN))
        user = answer['token']['user']
        check(user['name'] == 'ann' and user['OS-FEDERATION']['identity_provider']['id'] == 'corp', answer)
        ends = time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(time.time() + 3601))
        check(answer['token']['methods'] == ['openid'] and answer['token']['expires_at'] < ends, answer)
        anns = Holder(cloud, token, 'demo')
        bucket_key_works = anns.make_bucket_key()
        check(anns.works() == ALL and projects(token) == ['demo'])
        check(federated(cloud, 'corp', provider.opaque_token(ANN, 'cli'))[1]['token']['user']['id'] == anns.user)
        provider.user = ANN
        asked = {'nonce': 'n', 'redirect_uri': 'http://back/', 'code_challenge': encode(hashlib.sha256(b'v').digest())}
        back = {'nonce': 'n', 'redirect_uri': 'http://back/', 'code_verifier': 'v', 'code': provider.code(asked)}
        check(federated(cloud, 'corp', body=back)[1]['token']['user']['id'] == anns.user)
        refused('refused the code', body=back)
        refused('another login', body={**back, 'code': provider.code(asked), 'nonce': 'other'})

    with report.test('wrong tokens are refused'):
        refused('give a bearer token')
        refused('not signed', provider.jwt(ANN, key=rsa.generate_private_key(65537, 2048)))
        for alg in ('none', 'HS256'):
            refused('not signed', provider.jwt(ANN, alg=alg))
        refused('not signed', provider.jwt({**ANN, 'iss': 'https://other.invalid'}))
        refused('expired', provider.jwt({**ANN, 'exp': time.time() - 100}))
        refused('expired', provider.jwt({**ANN, 'exp': None}))
        refused('not valid yet', provider.jwt({**ANN, 'nbf': time.time() + 1000}))
        refused('another client', provider.jwt({**ANN, 'aud': ['wiki']}))
        refused('another client', provider.opaque_token(ANN, 'wiki'))
        refused('does not know', 'made-up')
        refused('no subject', provider.jwt({**ANN, 'sub': ''}))
        check(federated(cloud, 'other', provider.jwt(ANN))[0] == 404 and anns.works() == ALL)

    with report.test('a name is no identity'):
        answer = federated(cloud, 'corp', provider.jwt({**ANN, 'sub': '2', 'groups': 'x;developers'}))
        check(answer[1]['token']['user']['id'] != anns.user and projects(answer[2]) == [])
        check(status_of(admin, 'PATCH', '/users/' + anns.user, {'user': {'password': 'local'}}) == 403)

    with report.test('each login replaces what the last one gave'):
        log_in({**ANN, 'groups': ['other']})
        check(anns.works() == NONE and not bucket_key_works())
        log_in(ANN)
        check(anns.works() == ALL and bucket_key_works())
        refused('no rule', provider.jwt({'sub': '1'}))  # User info refuses it, so it tells nothing of the groups.
        check(anns.works() == ALL)
        refused('no rule', provider.opaque_token({'sub': '1'}))
        check(anns.works() == NONE)
        anns = Holder(cloud, log_in(ANN), 'demo')

    with report.test('a part of an answer takes nothing away'):
        provider.user = ANN
        for fault in (429, None), (503, None), (404, None), (200, {}), (200, 'maintenance'):
            provider.user_info_fault = fault
            check(federated(cloud, 'corp', body={**back, 'code': provider.code(asked)})[0] == 503, fault)
            check(federated(cloud, 'corp', provider.opaque_token(ANN))[0] == 503, fault)
            check(log_in(ANN) and anns.works() == ALL, fault)
        for status in 400, 401, 403:
            provider.user_info_fault = status, None
            check(federated(cloud, 'corp', body={**back, 'code': provider.code(asked)})[0] == 503, status)
            check(anns.works() == ALL, status)
        provider.user_info_fault = None
        refused('too long', provider.jwt({'sub': '1', '_claim_names': {'groups': 'src1'}}))
        refused('too long', provider.jwt({'sub': '1', 'hasgroups': True}))
        refused('too many', provider.jwt({**ANN, 'groups': [str(number) for number in range(1100)]}))
        check(anns.works() == ALL)

    with report.test("nested claims, REMOTE_USER and a second remote ID admit the provider's users"):
        check(provider.set_up(cloud.data, 'kc', '--groups-claim', 'realm_access.roles', '--grant',
                              'staff=demo:member').returncode == 0)
        nested = {'sub': '3', 'preferred_username': 'cy', 'realm_access': {'roles': ['staff', 'other']}}
        check(projects(federated(cloud, 'kc', provider.jwt(nested))[2]) == ['demo'])
        admin('PATCH', MAPPINGS + 'kc', {'mapping': {'rules': [{'remote': [{'type': 'REMOTE_USER'}], 'local': [
            {'user': {'name': '{0}'}, 'group': {'name': 'staff', 'domain': {'name': 'kc'}}}]}]}})
        second = 'https://sts.invalid/tenant/'
        older = provider.jwt({'sub': '4', 'iss': second, 'aud': 'api://ringstack'})
        check(federated(cloud, 'kc', older)[0] == 401)
        admin('PATCH', PROVIDERS + 'kc', {'identity_provider': {'remote_ids': [provider.issuer, second]}})
        for bearer, name in (provider.jwt(nested), 'cy'), (older, '4'):
            _, answer, token = federated(cloud, 'kc', bearer)
            check(answer['token']['user']['name'] == name and projects(token) == ['demo'], answer)
        successor = Provider()
        check(successor.set_up(cloud.data, 'kc').returncode == 0)
        check(admin('GET', PROVIDERS + 'kc')['identity_provider']['remote_ids'] == [successor.issuer])
        check(login_command(cloud.data, 'remove', '--force', 'kc').returncode == 0)

    with report.test('a trial shows claims, groups and roles, or the step that fails, and changes nothing'):
        def trial(claims, *options):
            return login_command(cloud.data, 'test', 'corp', '--token-file', '-', *options, secret=provider.jwt(claims))
        done = trial({**ANN, 'sub': 'new', 'preferred_username': 'dee'})
        check(done.returncode == 0 and 'member on project Default/demo, by the group developers' in done.stdout, done)
        check('developers, unknown here' in done.stdout and admin('GET', '/users?name=dee')['users'] == [], done)
        done = trial({'sub': '1'}, '--json')
        check(done.returncode == 1 and 'no rule' in json.loads(done.stdout)['steps'][-1]['error'], done)
        check('FAILED  the provider vouches' in trial({**ANN, 'aud': 'wiki'}).stdout and anns.works() == ALL)

    with report.test('a mapping makes projects, and takes its roles back'):
        rules = [{'remote': [{'type': 'OIDC-preferred-username'},
                             {'type': 'HTTP_OIDC_GROUPS', 'whitelist': ['^team-'], 'regex': True}],
                  'local': [{'user': {'name': 'corp {0}'}},
                            {'projects': [{'name': '{1}', 'roles': [{'name': 'member'}]}]}]},
                 {'remote': [{'type': 'groups', 'any_one_of': ['developers']}, {'type': 'sub', 'not_any_of': ['2']}],
                  'local': [{'group': {'name': 'developers', 'domain': {'name': 'corp'}}}]}]
        admin('PUT', MAPPINGS + 'teams', {'mapping': {'rules': rules}})
        admin('PATCH', PROVIDERS + 'corp/protocols/openid', {'protocol': {'mapping_id': 'teams'}})
        check(projects(log_in({**ANN, 'groups': ['team-a', 'team-b', 'developers']})) == ['demo', 'team-a', 'team-b'])
        check(projects(log_in({**ANN, 'groups': ['team-b', 'developers']})) == ['demo', 'team-b'])
        check(projects(log_in({**ANN, 'sub': '2'})) == [])
        check(admin('GET', '/users/' + anns.user)['user']['name'] == 'corp ann')
        check(provider.set_up(cloud.data, 'corp').returncode == 0)
        check(admin('GET', MAPPINGS + 'teams')['mapping']['rules'] == rules)

    with report.test('mappings that cannot be honoured are refused'):
        for local, remote in (({'user': {'name': '{1}'}}, {}), ({'user': {'type': 'local'}}, {}), ({'grups': 'x'}, {}),
                              ({'group': {}}, {}), ({}, {'type': 'MELLON_groups'}), ({'projects': [{'name': 'x'}]}, {}),
                              ({}, {'type': 'OIDC_access_token'}),
                              ({}, {'any_one_of': ['('], 'regex': True}), ({}, {'any_one_of': [], 'blacklist': []})):
            body = {'mapping': {'rules': [{'local': [local], 'remote': [{'type': 'sub', **remote}]}]}}
            check(status_of(admin, 'PUT', MAPPINGS + 'bad', body) == 400, body)
        check(status_of(admin, 'PUT', MAPPINGS + 'teams', {'mapping': {'rules': rules}}) == 409)
        check(status_of(admin, 'PUT', PROVIDERS + 'corp/protocols/x', {'protocol': {'mapping_id': 'bad'}}) == 400)

    with report.test('a provider made by the API admits nobody before it has a client'):
        made = admin('PUT', PROVIDERS + 'bare', {'identity_provider': {'enabled': True}})['identity_provider']
        check(admin('GET', '/domains/' + made['domain_id'])['domain']['name'] == 'bare')
        admin('PUT', PROVIDERS + 'bare/protocols/openid', {'protocol': {'mapping_id': 'teams'}})
        check(federated(cloud, 'bare', provider.jwt(ANN))[0] == 401)
        check([p['id'] for p in keystone(cloud, 'GET', '/auth/OS-FEDERATION/providers')[0]['providers']] == ['corp'])
        admin('DELETE', PROVIDERS + 'bare/protocols/openid')
        check(admin('GET', PROVIDERS + 'bare/protocols')['protocols'] == [])

    with report.test('disabling the user or the provider ends its keys, and removal deletes its users'):
        for path, member in (('/users/' + anns.user, 'user'), (PROVIDERS + 'corp', 'identity_provider')):
            admin('PATCH', path, {member: {'enabled': False}})
            check(anns.works() == NONE)
            refused('disabled', provider.jwt(ANN))
            admin('PATCH', path, {member: {'enabled': True}})
            check(anns.works()[1:] == (True, True))
        provider.shutdown()
        provider.server_close()
        check(federated(cloud, 'corp', provider.jwt(ANN))[0] == 503 and Session(cloud).token)
        check('give --force to delete' in login_command(cloud.data, 'remove', 'corp').stderr)
        check(login_command(cloud.data, 'remove', '--force', 'corp').returncode == 0)
        check(status_of(admin, 'GET', '/users/' + anns.user) == 404)

    with report.test('a client that serves only the OpenStack client is set up, with a warning'):
        for member, value in (('metadata', {'id_token_signing_alg_values_supported': ['HS256']}),
                              ('metadata', {'response_types_supported': ['id_token']}),
                              ('metadata', {'grant_types_supported': ['password']}),
                              ('token_fault', (400, {'error': 'unauthorized_client'})),
                              ('token_fault', (400, {'error': 'unsupported_grant_type'}))):
            vars(broken).update({'key_set': None, 'metadata': {}, 'token_fault': None, member: value})
            warnings = cloud.log().count('identity.no_dashboard_login')
            done = broken.set_up(cloud.data, 'scripts')
            check(done.returncode == 0 and 'nobody can log in to the dashboard' in done.stderr, (value, done.stderr))
            until('no warning', lambda: cloud.log().count('identity.no_dashboard_login') > warnings)
report.exit()
