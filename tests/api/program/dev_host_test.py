#!/usr/bin/env tests/python
"""`ringstack dev` as a user runs it: with and without sudo, its banner, and Ctrl-C under a running guest."""
import os
import shutil
import signal
import subprocess

from testkit.agent_lab import space_of
from testkit.cases import require
from testkit.cloud import PROGRAM, Cloud, Report, check, until
from testkit.guest_net import usable
from testkit.server_lab import ServerLab

report = Report()
USER = '54321'
AS_USER = ['setpriv', '--reuid', USER, '--regid', USER, '--clear-groups']


def start(cloud, sudo):
    cloud.process.before = [] if sudo else AS_USER
    cloud.process.env = {'SUDO_UID': USER, 'SUDO_GID': USER} if sudo else None
    return cloud.start().process.banner


def refusal(cloud, sudo):
    try:
        start(cloud, sudo)
    except RuntimeError as error:
        return str(error)
    raise AssertionError('it started')


def interrupt_twice(cloud, lab):
    until('no guest runs', lab.guests, 120)
    lab.reach(lab.made[0], 'ACTIVE')
    awaited, process = cloud.log().count('Ctrl-C again'), cloud.process.process
    process.send_signal(signal.SIGINT)
    until('it does not say what it waits for', lambda: cloud.log().count('Ctrl-C again') > awaited, 30)
    check(lab.guests() and process.poll() is None, 'it did not wait')
    process.send_signal(signal.SIGINT)
    check(process.wait(45) == 0 and not lab.guests() and not space_of(cloud), cloud.log()[-2000:])


def everything(cloud):
    os.chown(cloud.dir, int(USER), int(USER))   # A home directory that nobody else may enter.
    cloud.process.program = shutil.copy(PROGRAM, cloud.dir)
    os.chmod(cloud.process.program, 0o755)
    with open(cloud.dir + '/image', 'wb') as image:   # A boot sector that halts, and so ignores the power button.
        image.write(b'\xfa\xf4'.ljust(510, b'\0') + b'\x55\xaa')
    with report.test('under_sudo_the_user_reads_the_credentials_and_servers_run'):
        check('servers    emulated' in start(cloud, sudo=True))
        subprocess.run(AS_USER + ['grep', '-q', 'OS_PASSWORD', cloud.data + '/openrc'], check=True)
        lab = ServerLab(cloud, image.name)
        server = lab.create(networks='auto', config_drive=True)
        check(list(lab.reach(server, 'ACTIVE')['addresses']) == ['n'], "the user's only network comes before private")
    with report.test('ctrl_c_waits_and_a_second_one_forces'):
        interrupt_twice(cloud, lab)
    with report.test('without_sudo_the_error_names_a_fix_that_works'):
        fix = refusal(cloud, sudo=False).strip().splitlines()[-1].strip()
        check(fix.startswith('sudo chown'), fix)
        subprocess.run(fix.removeprefix('sudo '), shell=True, check=True)
        banner = start(cloud, sudo=False)
        check(all(words in banner for words in ('cannot run', 'sudo', 'ringstack doctor')), banner)
        check(cloud.process.stop() == 0)
    with report.test('with_sudo_again_the_server_runs'):
        start(cloud, sudo=True)
        lab.login()
        until('the server was not started', lambda: 'server.starts_again' in cloud.log(), 30)
        lab.act(server, 'reboot', 'ACTIVE', {'type': 'HARD'})
        interrupt_twice(cloud, lab)
    with report.test('a_folder_without_certificates_stops_the_start'):
        cloud.process.args += ['--secure-boot-certificates', '/usr/share/OVMF']
        check("has none of Microsoft's certificates" in refusal(cloud, sudo=True))
        del cloud.process.args[-2:]
    with report.test('an_unknown_cpu_model_stops_the_start'):
        cloud.process.args += ['--cpu-model', 'Abacus']
        check('Abacus' in refusal(cloud, sudo=True))


def main():
    require(report, 'dev host', usable())
    cloud = Cloud('--virt-type', 'qemu', '--drives', '3')
    try:
        everything(cloud)
    finally:
        cloud.process.stop()
        shutil.rmtree(cloud.dir)
    report.exit()


if __name__ == '__main__':
    main()
