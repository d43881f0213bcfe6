"""Fills a cloud with small volumes and buckets, for what it costs when nothing happens."""
import concurrent.futures
import contextlib
from typing import Any

from testkit.cinder import Api
from testkit.cloud import Client, check, payload
from testkit.full_hosts import export_name
from testkit.nbd_client import Disk

WRITERS = 16


def fill(cloud: Any, count: int, nbd_host: str = '127.0.0.1') -> list[str]:
    """Gives the project admin so many volumes with a block each, and buckets 'bucket-N' with an object each.
    Returns the volumes' IDs. 'cloud' has a port base."""
    api, login = Api(cloud), Client(cloud.base).login()
    login.close()
    limits = dict.fromkeys(('volumes', 'gigabytes', 'backups', 'backup_gigabytes'), -1)
    api.ok(200, 'PUT', '/os-quota-sets/' + api.project, {'quota_set': limits})

    def add(number: int) -> str:
        with contextlib.closing(Client(cloud.base)) as swift:
            swift.token, swift.path = login.token, login.path
            check(swift.call('PUT', f'/bucket-{number}')[0] == 201)
            check(swift.call('PUT', f'/bucket-{number}/object', payload(number, 100))[0] == 201)
        volume = str(api.volume()['id'])
        with Disk(cloud.base + 9, export_name(api, volume), nbd_host) as disk:
            disk.write(0, payload(number, 4096))
        return volume

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        return list(pool.map(add, range(count)))
