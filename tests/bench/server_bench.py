#!/usr/bin/env tests/python
"""Servers: from the request to the login prompt, beside the same guest started by hand from a local file; and many at once.

Prints one JSON line a figure. ROUNDS (5) pairs, MANY (20) servers. Needs root, libvirt, QEMU and `make test-images`."""
import json
import os
import statistics
import sys
import tempfile
import time

from testkit import guest_vm
from testkit.cloud import Cloud, check, until
from testkit.server_lab import ServerLab, missing


def say(**figures):
    print(json.dumps(figures), flush=True)


def by_hand(path):
    guest = guest_vm.Guest(root=guest_vm.raw_disk(path))
    try:
        return guest.booted()
    finally:
        guest.process.kill()
        guest.process.wait()


def by_cloud(lab):
    """Seconds to the answer, to ACTIVE and to the login prompt."""
    began = time.monotonic()
    server = lab.create()
    answered = time.monotonic() - began
    lab.reach(server, 'ACTIVE')
    active = time.monotonic() - began
    lab.says(server, 'login:')
    prompt = time.monotonic() - began
    lab.delete(server)
    return answered, active, prompt


def boots(lab, path, rounds):
    pairs = []
    for _ in range(rounds):
        pairs.append((by_hand(path), *by_cloud(lab)))
    hand, answer, active, prompt = (statistics.median(column) for column in zip(*pairs))
    say(figure='server boot', by_hand_s=round(hand, 2), answer_ms=round(1000 * answer), active_s=round(active, 2), prompt_s=round(prompt, 2),
        ratio_beyond_500_ms=round(statistics.median((p[3] - 0.5) / p[0] for p in pairs), 2))


def many(lab, count):
    """One call for all of them, as a user asks for twenty."""
    api = lab.api
    began = time.monotonic()
    api.ok(202, 'POST', '/servers', {'server': {'name': 'many', 'flavorRef': 's', 'networks': [{'uuid': lab.network}], 'imageRef': lab.image,
                                                'min_count': count, 'max_count': count}}, version='2.60')
    answered = time.monotonic() - began

    def look():
        servers = api.ok(200, 'GET', '/servers/detail?name=many')['servers']
        check(not [s for s in servers if s['status'] == 'ERROR'], [s.get('fault') for s in servers])
        return servers if len(servers) == count and all(s['status'] == 'ACTIVE' for s in servers) else None
    servers = until('not all of them are active', look, 600)
    active = time.monotonic() - began
    lab.made += [s['id'] for s in servers]
    addresses = {a['addr'] for s in servers for nics in s['addresses'].values() for a in nics}
    check(len(addresses) == count, 'an address is given twice')
    check(len(lab.guests()) == count, 'guests: %d' % len(lab.guests()))
    for s in servers:
        lab.says(s['id'], 'login:', seconds=1200)
    say(figure='servers at once', count=count, answer_ms=round(1000 * answered), active_s=round(active, 1), prompts_s=round(time.monotonic() - began, 1))
    for s in servers:
        api.call('DELETE', '/servers/' + s['id'])
    until('servers are left', lambda: not api.ok(200, 'GET', '/servers')['servers'], 300)


def main():
    why = missing()
    if why:
        sys.exit('server_bench: ' + why)
    rounds, count = int(os.environ.get('ROUNDS', 5)), int(os.environ.get('MANY', 20))
    with tempfile.TemporaryDirectory() as folder, Cloud() as cloud:
        path = os.environ.get('GUEST_IMAGE') or os.path.join(folder, 'guest.raw')
        if not os.path.exists(path):
            guest_vm.build_image(path)
        lab = ServerLab(cloud, path)
        quota = {'quota_set': {'instances': 100, 'cores': 100, 'ram': 100000}}
        lab.api.ok(200, 'PUT', '/os-quota-sets/' + lab.api.project, quota)
        by_cloud(lab)   # The image is warm afterwards.
        if rounds:
            boots(lab, path, rounds)
        if count:
            many(lab, count)
        lab.check_clean()


if __name__ == '__main__':
    main()
