#!/usr/bin/env tests/python
"""Three machines with all roles share the backups and restores of buckets, while one is cut off, frozen or killed."""
import collections
import json
import subprocess
import threading

from testkit import cinder, nova
from testkit.cloud import PASSWORD, PROGRAM, Report, check, payload, until
from testkit.fake_s3 import KEYS, FakeS3, Handler
from testkit.hosts import address, enclose
from testkit.rack import Rack
from testkit.recovery import answer, reaches
from testkit.restores import newest
from testkit.targets import add_target

MIB = 1 << 20
LARGE = [f'large{number}' for number in range(6)]   # As many as three proxies back up at once.
Request = collections.namedtuple('Request', 'sender method series chunk')


class Watching(Handler):
    def serve(self):
        if self.client_address[0] in self.server.s3.cut_off:
            self.close_connection = True
            return
        self.server.s3.arrive(self)
        super().serve()

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


class Target(FakeS3):
    """Notes who asks for the objects of each series, and lets chosen requests hang."""

    def __init__(self):
        self.changed, self.requests, self.received = threading.Condition(), 0, 0
        self.cut_off = set()
        self.hold(lambda request: False)
        super().__init__(host=address(254))
        self.server.RequestHandlerClass, self.vault = Watching, self.make('vault')

    def arrive(self, handler):
        series = handler.path.partition('/bucket-backups/')[2][:32]
        chunk = any(len(body) > MIB // 2 for body in self.vault.bodies(handler.path.removeprefix('/vault/')))
        request = Request(handler.client_address[0], handler.command, series, chunk)
        with self.changed:
            self.requests += 1
            self.received += int(handler.headers.get('Content-Length', 0))
            if not series:
                return
            self.seen.append(request)
            while self.holds(request):
                self.hung.add(request)
                self.changed.wait()

    def hold(self, which):
        with self.changed:
            self.seen, self.hung, self.holds = [], set(), which
            self.changed.notify_all()

    def release(self):
        with self.changed:
            self.holds = lambda request: False
            self.changed.notify_all()

    def await_hung(self, count):
        """Returns the senders."""
        until(f'{count} jobs hang', lambda: len({request.series for request in list(self.hung)}) >= count, 60)
        return {request.sender for request in list(self.hung)}

    def jobs(self, method):
        return {(request.series, request.sender) for request in list(self.seen) if request.method == method}


class Drill:
    def __init__(self, rack):
        self.rack, self.far, self.objects = rack, Target(), collections.defaultdict(dict)
        self.use(rack.machines[0])
        add_target(self.at.data, 'far', self.far.url, KEYS, '--bucket', 'vault', '--all-projects')

    def use(self, machine):
        self.at, self.client, self.api = machine, machine.client(), nova.Api(machine, 'admin', PASSWORD)

    def leave(self, sender):
        """Returns the sender's machine. Commands go to another one from now on."""
        machine, = (one for one in self.rack.machines if one.address == sender)
        self.use(self.rack.others(machine)[0])
        return machine

    def put(self, bucket, name, size):
        self.objects[bucket][name] = payload(bucket + name, size)
        check(self.client.call('PUT', '/' + bucket)[0] in (201, 202))
        check(self.client.call('PUT', f'/{bucket}/{name}', self.objects[bucket][name])[0] == 201)

    def begin_restore(self, bucket):
        return answer(self.api, 'backup', 'restore', newest(self.api, bucket)['id'], '--detach')

    def check_copy(self, bucket, begun):
        done = reaches(self.api, '/restores/' + begun['id'], 'completed', 'error')
        check(done['status'] == 'completed', done)
        check(self.client.listing(done['name']) == sorted(self.objects[bucket]))
        for name, body in self.objects[bucket].items():
            check(self.client.call('GET', f'/{done["name"]}/{name}')[2] == body, name)
            check(self.client.call('DELETE', f'/{done["name"]}/{name}')[0] == 204)
        check(self.client.call('DELETE', '/' + done['name'])[0] == 204)

    def backups(self):
        """all proxies back up buckets, and each bucket has one writer"""
        for bucket in LARGE:
            self.put(bucket, 'first', 9 * MIB)
        self.far.hold(lambda request: request.method == 'PUT')
        self.at.command('protect', 'start', 'far', '--all', '--detach')
        check(len(self.far.await_hung(len(LARGE))) == 3)
        self.far.release()
        self.at.command('protect', 'now')
        check(len(self.far.jobs('PUT')) == len(LARGE))

    def traffic(self):
        """each proxy shows the traffic of all, and none is counted twice"""
        def month(machine):
            return json.loads(machine.command('target', 'list', '--json').stdout)['targets'][0]['last_month']
        for machine in self.rack.machines:   # A proxy stores its counts after 16 MiB.
            until('the counts are stored', lambda: month(machine)['sent_bytes'] >= 3 * 16 * MIB, 60)
            shown = month(machine)
            check(shown['sent_bytes'] <= self.far.received and len(LARGE) * 9 <= shown['requests'] <= self.far.requests)

    def restores(self):
        """all proxies restore buckets, and a small restore passes the restores and backups that hang"""
        self.put('small', 'first', 3000)
        self.at.command('protect', 'now')
        self.far.hold(lambda request: request.chunk)
        begun = [self.begin_restore(bucket) for bucket in LARGE]
        check(len(self.far.await_hung(len(LARGE))) == 3 and len(self.far.hung) == len(LARGE))
        self.at.command('protect', 'now', '--detach')
        until('all backups hang too', lambda: len(self.far.hung) == 2 * len(LARGE))
        self.check_copy('small', self.begin_restore('small'))
        self.far.release()
        for bucket, one in zip(LARGE, begun):
            self.check_copy(bucket, one)

    def limit(self):
        """one proxy does all jobs of a target with a limit"""
        self.at.command('protect', 'now')
        self.at.command('target', 'set', 'far', '--limit', '500M')
        self.far.hold(lambda request: False)
        for bucket in LARGE:
            self.put(bucket, 'limited', 3000)
        self.at.command('protect', 'now')
        for bucket, one in [(bucket, self.begin_restore(bucket)) for bucket in LARGE[:3]]:
            self.check_copy(bucket, one)
        moving = [one for one in self.far.seen if one.method == 'PUT' or one.chunk]   # Any proxy reads an index.
        check({'GET', 'PUT'} <= {one.method for one in moving} and len({one.sender for one in moving}) == 1)
        self.at.command('target', 'set', 'far', '--limit', 'none')

    def route(self):
        """backups and restores go on while only one proxy, which is not the leader, reaches the target"""
        (leader,) = {sender for _, sender in self.far.jobs('PUT')}   # Under the limit.
        self.leave(leader)
        self.far.cut_off = {machine.address for machine in self.rack.others(self.at)}
        volumes = cinder.Api(self.at, 'admin', PASSWORD)
        volume = volumes.volume()
        self.put('small', 'rerouted', 3000)
        self.at.command('protect', 'now', '--detach')

        def is_protected():
            status = json.loads(self.at.command('protect', 'status', '--json', status=None).stdout)
            return not status['searching'] and not status['unprotected']
        until('all is backed up', is_protected, 180)
        self.check_copy('small', self.begin_restore('small'))
        check(reaches(self.api, '/restores/' + self.begin_restore(volume['id'])['id'], 'completed'))
        self.far.cut_off = set()

    def freeze(self):
        """a proxy that was frozen in a sweep deletes nothing of the series' next backup"""
        for number in range(60):   # More than a sweep deletes at once.
            self.put('erased', str(number), 513 << 10)
        self.at.command('protect', 'now')
        self.far.hold(lambda request: request.method == 'DELETE')
        with subprocess.Popen([PROGRAM, 'protect', 'erase', '--project', 'admin', '--bucket', 'erased', '--yes',
                               '--data', self.at.data], stdout=subprocess.DEVNULL) as command:
            sender, = self.far.await_hung(1)
            command.kill()   # It would wait for the end.
        frozen = self.leave(sender)
        frozen.freeze()
        self.far.release()
        until('another proxy sweeps', lambda: {one for _, one in self.far.jobs('DELETE')} - {sender})
        until('the series is gone', lambda: not self.far.vault.current('bucket-backups/' + self.far.seen[0].series))
        self.at.command('protect', 'now')
        self.at.command('protect', 'now')
        self.far.hold(lambda request: False)
        frozen.thaw()
        self.rack.in_service()
        self.check_copy('erased', self.begin_restore('erased'))
        check(not self.far.jobs('DELETE'))

    def kill(self):
        """other proxies finish the backup and the restore of a proxy that is killed"""
        self.put('small', 'second', MIB)
        self.far.hold(lambda request: request.method == 'PUT')
        self.at.command('protect', 'now', '--detach')
        killed = self.leave(self.far.await_hung(1).pop())
        killed.kill()
        self.far.release()
        self.at.command('protect', 'now')
        killed.start()
        self.rack.in_service()
        self.far.hold(lambda request: request.method == 'GET' and request.chunk)
        begun = self.begin_restore('small')
        self.leave(self.far.await_hung(1).pop()).kill()
        self.far.release()
        self.check_copy('small', begun)


def main():
    enclose()
    report = Report()
    with Rack(drives=1, policies='replicated-3', logs='bucket-sharing') as rack:
        for machine in rack.machines:
            machine.public_address = machine.address
        drill = Drill(rack)
        for case in drill.backups, drill.traffic, drill.restores, drill.limit, drill.route, drill.freeze, drill.kill:
            with report.test(case.__doc__, essential=True):
                case()
    report.exit()


main()
