"""What the tests of two rooms do with the machines of a Rack."""
import json
import os
import time

from testkit.cloud import PROGRAM, check, until, until_seen
from testkit.hosts import BASE, DRIVE_MIB, address
from testkit.rack import RackMachine

MIB = 1 << 20
SERVICE_S = 30  # As the manual promises it.
stored = {}


def commands_of(machine):
    return lambda *words: machine.command(*words, status=None)


def store(machine, name, size):
    body, client, began = os.urandom(size), machine.client(), time.monotonic()
    until('the room takes a write', lambda: client.call('PUT', '/c/' + name, body)[0] == 201, SERVICE_S)
    check(time.monotonic() - began < SERVICE_S)
    stored[name] = body


def check_stored(machine):
    client = machine.client()
    for name, body in stored.items():
        check(client.call('GET', '/c/' + name)[2] == body, name)


def await_tolerance(machine, how='tolerated'):
    until_seen(
        'the loss of a room is not tolerated',
        machine.health,
        lambda report: report.get('room_loss') == how,
        150,
        pause=0.5,
    )


def join(rack, machine, *options, status=0):
    token = json.loads(rack.machines[0].command('cluster', 'token', '--json').stdout)['token']
    return machine.command(
        'cluster',
        'join',
        token,
        '--config',
        machine.dir + '/conf',
        '--port-base',
        BASE,
        '--address',
        address(machine.node) + ':6200',
        *options,
        status=status
    )


def new_machine(node, drives=1):
    return RackMachine(node, drives, PROGRAM, DRIVE_MIB, False, True)


def add_witness(rack, node):
    witness = new_machine(node)
    join(rack, witness, '--witness', '--drive', witness.drives[0])
    rack.machines.append(witness)
    witness.start()
    return witness
