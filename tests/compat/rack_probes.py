"""The probes of probes.py, for a cluster of rack.py."""
import types

from probes import Probes


def probes_of(rack, proxy):
    """Requests go to the machine 'proxy'. Commands run on the first machine, which also has the users' keys."""
    first = rack.machines[0]
    return Probes(types.SimpleNamespace(base=proxy.base, public_address=proxy.address, dir=first.dir, data=first.data,
                                        process=first.process))
