"""A Ceph cluster in a Lab: one monitor, and three hosts with two BlueStore OSDs each."""
import concurrent.futures
import json
import os
import subprocess
import uuid
from pathlib import Path

from testkit.cloud import until

OSDS, MONITOR = 6, '[v2:127.0.0.1:3300]'
CONFIG = """[global]
fsid = {fsid}
mon_host = {monitor}
ms_bind_msgr1 = false
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
run_dir = {top}
crash_dir = {top}
log_file = {top}/$name.log
mon_cluster_log_file = {top}/cluster.log
mon_data = {top}/mon
mon_data_avail_crit = 1
osd_data = {top}/osd$id
osd_pool_default_pg_autoscale_mode = off
bluestore_block_size = 8G
# A virtual disk may call itself rotational.
bluestore_debug_enforce_settings = ssd
osd_op_num_shards = 8
osd_op_num_threads_per_shard = 2
# A write is acknowledged only when it is durable.
rbd_cache = false
"""


class Ceph:
    def __init__(self, lab, gib):
        self.lab, self.top, fsid = lab, lab.drive('ceph'), str(uuid.uuid4())
        self.pids = []
        config = Path(self.top, 'ceph.conf')
        config.write_text(CONFIG.format(fsid=fsid, monitor=MONITOR, top=self.top))
        os.environ['CEPH_CONF'] = str(config)   # Also for fio.
        self.run('monmaptool', '--create', '--fsid', fsid, '--addv', 'a', MONITOR, f'{self.top}/monmap')
        self.run('ceph-mon', '--mkfs', '-i', 'a', '--monmap', f'{self.top}/monmap')
        self.spawn('ceph-mon', '-i', 'a')
        with concurrent.futures.ThreadPoolExecutor(OSDS) as pool:
            list(pool.map(self.add_osd, range(OSDS)))
        until('the OSDs are up',
              lambda: json.loads(self.run('ceph', 'osd', 'stat', '-f', 'json'))['num_up_osds'] == OSDS)
        self.run('ceph', 'osd', 'pool', 'create', 'rbd', '32', '32', 'replicated')
        self.run('rbd', 'pool', 'init', 'rbd')
        self.fio = self.add_image('bench', gib)
        self.qemu = f'rbd:rbd/bench:conf={config}'

    def add_image(self, name, gib):
        """Returns fio's options for the image."""
        self.run('rbd', 'create', '--size', f'{gib}G', f'rbd/{name}')
        return ['--ioengine=rbd', '--pool=rbd', f'--rbdname={name}']

    def run(self, *command):
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout

    def spawn(self, *command):
        process = subprocess.Popen([*command, '--foreground'], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.pids.append(process.pid)
        self.lab.callback(process.wait)
        self.lab.callback(process.kill)

    def add_osd(self, number):
        identity = str(uuid.uuid4())
        os.mkdir(f'{self.top}/osd{number}')
        self.run('ceph', 'osd', 'new', identity, str(number))
        self.run('ceph-osd', '-i', str(number), '--mkfs', '--osd-uuid', identity, '--err-to-stderr=false')
        self.spawn('ceph-osd', '-i', str(number), f'--crush-location=root=default host=host{number // 2}')
