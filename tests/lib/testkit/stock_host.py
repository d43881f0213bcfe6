"""An ordinary Debian server under QEMU: systemd, AppArmor, cgroup v2, and a KVM of its own.

tests/guest/build-server makes its disk. It is plugged into the two networks of a network_lab.Switch."""
import socket
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import TOP, check, until
from testkit.network_lab import Switch, sh

ADDRESS, EXTERNAL_INTERFACE, EXTERNAL_TAP = '192.168.77.2', 'ens4', 'tap-outer'
DRIVES = 3
PATIENCE_S = 900   # For any one step: emulation is tens of times slower than a server.
# AMD-V for KVM, and none of the extensions that are slower to emulate than to do without.
CPU = 'qemu64,+svm,+npt,+vgif,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand'
# At fixed addresses, QEMU translates each library once.
FAST_KERNEL = ('quiet norandmaps mitigations=off init_on_alloc=0 cryptomgr.notests nowatchdog tsc=reliable '
               'systemd.mask=modprobe@drm.service systemd.mask=user@0.service modprobe.blacklist=floppy,ata_piix')
# In real time, one emulated core cannot keep up with etcd's leases. QEMU's -icount would slow the clock too, but KVM
# guests deadlock under it.
SLOW_CLOCK = ['env', 'LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1', 'FAKETIME=+0 x0.25']


class StockHost:
    def __init__(self, site: Switch, codename: str, logs: Path) -> None:
        self.built, self.logs = Path(TOP, 'build/stock', codename), logs
        check((self.built / 'recipe').exists(), f'{self.built} is missing: run `make stock-hosts`')
        self.dir = Path(tempfile.mkdtemp(dir=site.dir))
        self.address, self.clock, self.nets = ADDRESS, SLOW_CLOCK, ['inner', 'outer']
        self.hardware: list[str] = []   # Further options of QEMU.
        self.processes: list[subprocess.Popen[bytes]] = []   # QEMU, then the SSH connection that commands share.
        logs.mkdir(parents=True, exist_ok=True)
        (logs / 'console').write_text('')
        sh(site.switch, f'''ip addr add 192.168.77.1/24 dev inner
            for net in inner outer; do ip tuntap add tap-$net mode tap; ip link set tap-$net master $net up; done
            cd {self.dir}
            qemu-img create -f qcow2 -F raw -b {self.built}/root.raw root
            for n in $(seq 0 {DRIVES - 1}); do qemu-img create -f qcow2 drive$n 16G; done''')
        site.callback(self.cut_power)
        site.callback(self.save_journal)

    def add_second_switch(self, site: Switch) -> None:
        """From the next boot on, ens5 and ens6 lead to the same networks as ens3 and ens4, by another switch."""
        sh(site.switch, '''for net in inner outer; do
            ip link add ${net}2 up type bridge
            ip link add $net-trunk master $net up type veth peer ${net}2-trunk
            ip link set ${net}2-trunk master ${net}2 up
            ip tuntap add tap-${net}2 mode tap; ip link set tap-${net}2 master ${net}2 up
            done''')
        self.nets += ['inner2', 'outer2']

    def boot(self, kernel_options: str = '', drives: int = DRIVES, address: str = ADDRESS) -> None:
        """Returns when root can log in. The drives beyond `drives` are left for plug_drive()."""
        command = f'''qemu-system-x86_64 -nodefaults -display none -accel tcg,tb-size=1024 -cpu {CPU}
            -m 3072 -no-reboot -monitor unix:monitor,server,nowait -serial chardev:console'''.split() + self.hardware
        command += ['-kernel', f'{self.built}/vmlinuz', '-initrd', f'{self.built}/initrd',
                    '-chardev', f'file,id=console,append=on,path={self.logs}/console',
                    '-append', f'root=LABEL=root ro console=ttyS0 panic=-1 {FAST_KERNEL} {kernel_options}']
        for slot, net in enumerate(self.nets, 3):
            command += ['-netdev', f'tap,id={net},ifname=tap-{net},script=no,downscript=no',
                        '-device', f'virtio-net-pci,netdev={net},addr={slot}']
        for index, disk in enumerate(['root'] + [f'drive{n}' for n in range(DRIVES)]):
            command += ['-drive', f'file={disk},id={disk},format=qcow2,if=none,cache=unsafe']
            command += ['-device', f'virtio-blk-pci,drive={disk},serial={disk}'] if index <= drives else []
        self.address = address
        self.processes = [subprocess.Popen(self.clock + command, cwd=self.dir, stdin=subprocess.DEVNULL)]
        until('sshd does not listen', self.listens, PATIENCE_S, pause=1)
        (self.dir / 'ssh').unlink(missing_ok=True)
        self.processes.append(subprocess.Popen(self.ssh('-M', '-N'), stdin=subprocess.DEVNULL))
        until('root cannot log in', (self.dir / 'ssh').exists, PATIENCE_S)

    def listens(self) -> bool:
        check(self.processes[0].poll() is None, f'QEMU has ended; see {self.logs}/console')
        with socket.socket() as probe:
            probe.settimeout(2)
            return probe.connect_ex((self.address, 22)) == 0

    def ssh(self, *options: str) -> list[str]:
        return ['ssh', '-q', '-F', 'none', '-i', f'{self.built}/key', '-S', f'{self.dir}/ssh', '-o', 'BatchMode=yes',
                '-o', f'UserKnownHostsFile={self.dir}/known_hosts', '-o', 'StrictHostKeyChecking=accept-new',
                *options, 'root@' + self.address]

    def run(self, commands: str, stdin: bytes = b'') -> str:
        """The output of root's shell. The first command that fails is an error."""
        done = subprocess.run(self.ssh() + ['set -e\n' + commands], input=stdin, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=PATIENCE_S)
        output = done.stdout.decode(errors='replace').strip()
        check(done.returncode == 0, f'{commands}\nended with {done.returncode}:\n{output[-3000:]}')
        return output

    def wait(self, condition: str) -> str:
        return self.run(f'until {condition}; do [ $SECONDS -lt {PATIENCE_S - 30} ]; sleep 2; done')

    def await_log(self, pattern: str) -> None:
        """For a line of the node since this boot."""
        self.run(f"exec 3< <(exec timeout {PATIENCE_S - 30} journalctl -b -u ringstack -o cat -n all -f 2>&1)\n"
                 f"grep -qE '{pattern}' <&3; kill $!")

    def service(self, name: str) -> str:
        return self.run(f'systemctl show --value -p {name} ringstack')

    def tell_qemu(self, command: str, outcome: str) -> None:
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.connect(f'{self.dir}/monitor')
            monitor.sendall(command.encode() + b'\n')
            self.wait(outcome)

    def plug_drive(self, number: int) -> None:
        self.tell_qemu(f'device_add virtio-blk-pci,drive=drive{number},serial=drive{number}',
                       f'[ -e /dev/disk/by-id/virtio-drive{number} ]')

    def set_cable(self, interface: str, plugged: bool) -> None:
        net = self.nets[int(interface.removeprefix('ens')) - 3]
        self.tell_qemu(f'set_link {net} {"on" if plugged else "off"}',
                       f'grep -qx {int(plugged)} /sys/class/net/{interface}/carrier')

    def reboot(self) -> None:
        subprocess.run(self.ssh() + ['reboot'], stdin=subprocess.DEVNULL, timeout=PATIENCE_S)   # It may be cut off.
        self.processes[0].wait(PATIENCE_S)
        self.cut_power()
        self.boot()

    def cut_power(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        self.processes = []

    def save_journal(self) -> None:
        if self.processes and all(process.poll() is None for process in self.processes):
            (self.logs / 'journal').write_text(self.run('journalctl'))
