"""The recycle bin, which is on in new clouds. An `api` is a testkit.nova.Api."""
from testkit.cloud import until
from testkit.nova import Api

ENTRIES = '/recycle-bin/entries'


def turn_off(cloud):
    """For a test whose deletions must free the disks."""
    Api(cloud).ok(200, 'PUT', '/recycle-bin', {'recycle_bin': {'enabled': False}})


def entries(api, query=''):
    return {entry['id']: entry for entry in api.ok(200, 'GET', ENTRIES + query)['entries']}


def restore(api, entry, status=200, **fields):
    answer, = api.ok(status, 'POST', f'{ENTRIES}/{entry}/restore', {'restore': fields}).values()
    return answer


def erase(api, entry):
    api.ok(202, 'DELETE', f'{ENTRIES}/{entry}')
    until('the entry is erased', lambda: api.call('GET', f'{ENTRIES}/{entry}')[0] == 404)
