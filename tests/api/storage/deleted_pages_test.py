#!/usr/bin/env tests/python
"""A page of a bucket reads few rows, however many objects were deleted."""

from testkit.cloud import Client, Cloud, Report, check, counter

OBJECTS, SPARE_ROWS = 100, 120
report = Report()


def rows_of_empty_page(cloud: Cloud, client: Client, container: str) -> int:
    before = counter(cloud, 'row_scan_listed')
    check(client.listing(container) == [])
    return counter(cloud, 'row_scan_listed') - before


with Cloud('--no-compute') as cloud:
    containers = {'plain': {}, 'versioned': {'X-Versions-Enabled': 'true'}}
    client = cloud.client()
    for container, headers in containers.items():
        with report.test(f'a page after deletions in a {container} bucket'):
            check(client.call('PUT', f'/{container}', headers=headers)[0] == 201)
            for number in range(OBJECTS):
                check(client.call('PUT', f'/{container}/{number}', b'x')[0] == 201)
                check(client.call('DELETE', f'/{container}/{number}')[0] == 204)
            rows = rows_of_empty_page(cloud, client, container)
            check(rows <= SPARE_ROWS, rows)
    with report.test('a page after deletions and a restart'):
        cloud.process.stop()
        client = cloud.start().client()
        for container in containers:
            rows = rows_of_empty_page(cloud, client, container)
            check(rows <= SPARE_ROWS, rows)
report.exit()
