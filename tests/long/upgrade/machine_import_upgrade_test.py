#!/usr/bin/env tests/python
"""Imports of a split disk that 0.5 began or finished go on after the upgrade, by the API as 0.5 described it."""
import base64
import socket
import subprocess

from testkit import guest_vm, older
from testkit.cloud import PROGRAM, Cloud, Report, check, payload
from testkit.exports import MAC, Importer, vmx
from testkit.nbd_client import Disk
from testkit.server_lab import ServerLab

MIB, GIB = 1 << 20, 1 << 30
NAMES = 'finished', 'uploaded', 'interrupted'
MARKS = {at: payload(at, MIB) for at in (0, 2 * GIB - MIB // 2, 5 * GIB - MIB)}


def read(part):
    with open(paths[part['file']], 'rb') as file:
        file.seek(part['offset'])
        return file.read(part['size'])


def step(name):
    """Knows nothing of 'reads'."""
    cli.write('web.vmx', vmx(['web.vmdk']).replace(MAC, f'{MAC[:-2]}{NAMES.index(name):02}'))
    files = [{'name': path.name, 'size': path.stat().st_size, 'modified': 1, 'pieces': []} for path in paths]
    body = {'import': {'name': name, 'files': files, 'networks': {'VM Network': lab.network}}}
    while (answer := lab.api.ok(200, 'POST', '/machine-imports/run', body)['import'])['status'] == 'reading':
        part = answer['read']
        files[part['file']]['pieces'].append({**part, 'data': base64.b64encode(read(part)).decode()})
    return answer


def upload(answer):
    path, data = f'//v2/images/{answer["upload"]["image_id"]}/encoded/file', map(read, answer['upload']['ranges'])
    lab.api.ok(204, 'PUT', path, service='image', raw=b''.join(data),
               headers={'Content-Type': 'application/octet-stream', 'Accept': 'application/json'})


def upload_first_range(answer):
    ranges = answer['upload']['ranges']
    head = (f'PUT /v2/images/{answer["upload"]["image_id"]}/encoded/file HTTP/1.1\r\nHost: cloud\r\n'
            f'X-Auth-Token: {lab.api.token}\r\nContent-Type: application/octet-stream\r\n'
            f'Content-Length: {sum(part["size"] for part in ranges)}\r\n\r\n')
    with socket.create_connection(('127.0.0.1', cloud.base + 2)) as connection:
        connection.sendall(head.encode() + read(ranges[0]))
        connection.shutdown(socket.SHUT_WR)
        connection.recv(1)


def finish(name):
    """Returns the server and the number of uploads."""
    uploads = 0
    while (answer := step(name))['status'] != 'completed':
        if answer['status'] == 'uploading':
            upload(answer)
            uploads += 1
    return answer['server_id'], uploads


def check_disk(server):
    attached, = lab.api.ok(200, 'GET', f'/servers/{server}/os-volume_attachments')['volumeAttachments']
    with Disk(cloud.base + 9, lab.new_volume(source_volid=attached['volumeId'], size=5)) as disk:
        for at, data in MARKS.items():
            check(disk.read(at, MIB) == data, at)
    lab.delete(server)


report = Report()
with Cloud(program=older.build('8b7ba77e')) as cloud:
    cli = Importer(cloud, cloud.dir)
    MARKS[0] = guest_vm.small_image().ljust(MIB, b'\0')
    lab = ServerLab(cloud, cli.folder / cli.write('boot.raw', MARKS[0]))
    with open(cli.folder / 'disk.raw', 'wb') as raw:
        for at, data in MARKS.items():
            raw.seek(at)
            raw.write(data)
    subprocess.run(['qemu-img', 'convert', '-f', 'raw', '-O', 'vmdk', '-o', 'subformat=twoGbMaxExtentSparse',
                    'disk.raw', 'web.vmdk'], cwd=cli.folder, check=True)
    paths = [cli.folder / 'web.vmx', *sorted(cli.folder.glob('web*.vmdk'))]

    finished, _ = finish('finished')
    upload(step('uploaded'))
    upload_first_range(step('interrupted'))
    cloud.process.stop()
    cloud.process.program = PROGRAM
    cloud.start()
    lab.login()

    with report.test('a finished import is found again'):
        check(finish('finished') == (finished, 0))
    lab.delete(finished)
    for name, expected in ('uploaded', 0), ('interrupted', 1):
        with report.test(f'an import that was {name} takes {expected} more uploads'):
            server, uploads = finish(name)
            try:
                check(uploads == expected and finish(name) == (server, 0))
            finally:
                check_disk(server)
    with report.test('no upload stays behind, and by default no quota limits the size of images'):
        images = lab.api.ok(200, 'GET', '//v2/images', service='image')['images']
        check([image['name'] for image in images] == ['guest'])
        usage = lab.api.ok(200, 'GET', '//v2/info/usage', service='image')['usage']
        check(usage['image_size_total']['limit'] == -1)
report.exit()
