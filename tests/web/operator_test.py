#!/usr/bin/env tests/python
"""The operator's pages, on a cluster of three machines whose drives are file systems of their own."""
import csv
import io
import re
import shlex
import socket
import subprocess

from harness import Report, awkward, check, run_tests, site_of
from testkit import private_mounts
from testkit.lab import PROGRAM, Lab, on, rings, settle
from testkit.receivers import calls, mail_server, mails, webhook_server
from testkit.targets import endpoint_of

MIB = 1 << 20
SLOW_S = 240   # For rounds of a rebalance on a busy machine.

# Answers the next request to this path in the place of the cloud.
ANSWER_ONCE = '''const [path, status, body] = arguments, {fetch} = window
window.fetch = async (url, options) => {
    if (!String(url).endsWith(path)) return fetch(url, options)
    window.fetch = fetch
    return Response.json(body, {status})
}'''


def status(site):
    return site.api.get('cluster', '/status')


def drive_named(site, machine, index):
    """(title in the pages, id)"""
    path = machine.drives[index]
    return f'{machine.name}:{path}', next(d['id'] for d in status(site)['devices'] if d['path'] == path)


def weights(site, number):
    """What is wanted of the drive in the rings; None where it has no place."""
    found = [next((d for d in ring['devices'] if d['id'] == number), {}) for ring in rings(site.cloud).values()]
    return {d.get('wanted_weight', d.get('weight')) for d in found}


def health(site):
    browser = site.browser
    browser.open('cluster')
    card = browser.find('[data-policy="replicated-3"]').text
    check('from 3 GiB raw' in card and '1 drive or 1 machine' in card, card)

    def agrees():
        fits = status(site)['policies'][0]['capacity']['free_data_bytes'] // MIB
        return abs(int(browser.find('[data-policy] .big').text.split()[0]) - fits) < 16
    site.until('the space that the API gives', agrees)
    for finding in site.api.get('cluster', '/health')['checks']:
        browser.sees(finding['cause'])
        browser.sees(finding['fix'])
    browser.audit('health')


def drive_classes(site):
    name, number = drive_named(site, site.machines[1], 0)
    other, other_number = drive_named(site, site.machines[0], 0)
    on(site.machines[0], 'cluster', 'set-class', 'nvme', str(number))
    on(site.machines[0], 'cluster', 'set-class', 'sata', str(other_number))
    site.browser.open('drives')
    site.browser.row_says(name, 'nvme')
    site.browser.row_says(other, 'sata')


def public_address(site):
    browser = site.browser
    browser.open('machines')
    browser.press('@machines.address')
    browser.fill(address='127.0.0.9')
    browser.refused('unicast')
    subprocess.run('ip link add pub0 up type veth peer name pub1 && ip link set pub1 up && '
                   'ip address add 198.51.100.1/24 dev pub0', shell=True, check=True)
    try:
        for address in '198.51.100.9', '':
            browser.press('@machines.address')
            browser.fill(address=address)
            browser.submit()
            browser.until('the page says so', lambda: ('address 198.51.100.9 is on' in browser.text()) == bool(address))
    finally:
        subprocess.run(['ip', 'link', 'delete', 'pub0'], check=True)
    check(status(site)['public_address'] is None)


def maintenance(site):
    browser = site.browser

    def becomes(nodes):
        site.until(f'maintenance of {nodes}', lambda: status(site)['rebuild']['maintenance'] == nodes)
    browser.open('machines')
    browser.act('b', '@machines.maintain')
    browser.confirm('b')
    becomes([2])
    browser.row_says('b', 'maintenance')
    browser.audit('machines')
    browser.act('b', '@machines.release')
    becomes([])
    browser.press('@machines.maintainAll')
    browser.confirm('a', 'b', 'c')
    becomes([0])
    browser.press('@machines.releaseAll')
    becomes([])


def repair_settings(site):
    browser = site.browser

    def repair():
        return site.api.get('cluster', '/repair')
    browser.open('repair')
    browser.press('@repair.limit')
    browser.fill(limit=300)
    browser.submit()
    browser.press('@rings.limit')
    browser.fill(limit=200)
    browser.submit()
    check(repair()['repair']['bytes_per_s'] == 300 * MIB)
    site.until('the limit', lambda: site.api.get('cluster', '/rings')['bytes_s'] == 200 * MIB)
    browser.press('@repair.pause')
    site.until('the pause', lambda: repair()['repair']['paused'])
    browser.press('@repair.resume')
    site.until('the end of the pause', lambda: not repair()['repair']['paused'])
    walks = sum(node['walks'] for node in repair()['nodes'])
    browser.press('@repair.scan')
    site.until('a scan', lambda: sum(node['walks'] for node in repair()['nodes']) > walks)


def fail_and_replace(site):
    """By clicks alone, but for the hands that change the disk."""
    browser, (a, _, c) = site.browser, site.machines
    name, old = drive_named(site, c, 0)
    browser.open('drives')
    browser.act(name, '@drives.fail')
    browser.confirm(name)
    browser.row_says(name, 'an operator marked it as failed')
    browser.audit('drives-failed')
    browser.open('overview')
    browser.sees('Drive out of service')
    browser.press('@verdict.open')
    browser.sees(f'“c”: drive {old} (')
    browser.audit('overview-warning')
    browser.click('Drives', '.verdict a')
    browser.press('@verdict.open')

    site.lab.swap(c.drives[0], 512)
    browser.act(name, '@drives.replace')
    browser.sees('16.7% of the data moves')
    browser.fill(mounted=True)
    browser.confirm(f'Drive {old}, {name}')
    browser.sees('opens the new drive after a reload')
    browser.confirm('c')
    site.until('the old drive has left the rings', lambda: weights(site, old) == {None}, SLOW_S)
    settle(a)
    browser.row_says(name, 'in service')
    site.until('all is repaired', lambda: not any(
        finding['name'].startswith('d') for finding in site.api.get('cluster', '/health')['checks']), SLOW_S)
    check(next(d for d in status(site)['devices'] if d['path'] == c.drives[0])['blob_bytes'] > 0, 'it is empty')
    site.lab.read_all(a)


def add_and_drain(site):
    browser, b = site.browser, site.machines[1]
    b.drives.append(site.lab.drive('disk <b>한&%', 512))
    browser.open('repair')
    browser.press('@rings.pause')
    site.until('the pause', lambda: site.api.get('cluster', '/rings')['paused'])
    browser.open('drives')
    browser.press('@drives.add')
    browser.fill(node='b', path=site.lab.top)
    browser.send()
    browser.sees('is not empty')
    browser.js(ANSWER_ONCE, '/drives/add', 200, {'drives': [{'id': 99, 'why': 'it is read-only'}]})
    browser.submit()
    browser.sees('was added, but cannot serve: it is read-only')
    browser.click(None, '.notice.bad button')
    browser.press('@drives.add')
    browser.fill(node='b', path=b.drives[2])
    browser.submit()
    browser.sees('11.1% of the data moves')
    browser.cancel()
    name, number = drive_named(site, b, 2)
    check(weights(site, number) == {None}, 'the preview changed the rings')
    browser.act(name, '@drives.fill')
    browser.sees('The rebalance is paused')
    browser.submit()
    check(weights(site, number) == {100})
    browser.act(name, '@drives.weight')
    browser.js(ANSWER_ONCE, '/rings/apply', 503, {'error': 'the store is busy'})
    browser.fill(weight=70)
    browser.send()
    browser.sees('the store is busy')
    check(weights(site, number) == {100} and not any(ring['draft'] for ring in rings(site.cloud).values()))
    browser.fill(weight=50)
    browser.sees('0% → 6.7%')
    browser.submit()
    check(weights(site, number) == {50})
    browser.audit('drives')
    browser.act(name, '@drives.drain')
    browser.submit()
    check(weights(site, number) <= {0, None})
    browser.act(name, '@drives.remove')
    browser.confirm(name)
    browser.gone(name)
    check(number not in [d['id'] for d in status(site)['devices']])


def staged_changes(site):
    browser, a = site.browser, site.machines[0]
    name, number = drive_named(site, a, 0)
    for action, weight in ('@rings.discard', 100), ('@rings.apply', 80):
        on(a, 'ring', 'set-weight', str(number), '80')
        browser.open('overview')
        browser.open('repair')
        browser.press(action)
        browser.confirm(f'{name}: Weight 100 → 80')
        check(weights(site, number) == {weight} and not any(ring['draft'] for ring in rings(a).values()))
    browser.row_says('object-replicated-3', 'Paused')
    browser.row_says('object-replicated-3', 'more replicas')
    browser.audit('repair')
    browser.press('@rings.resume')
    site.until('the end of the pause', lambda: not site.api.get('cluster', '/rings')['paused'])


def charts(site):
    browser = site.browser
    browser.open('charts')
    browser.until('nine charts', lambda: len(browser.driver.find_elements('css selector', '.plot canvas')) == 9)
    browser.sees('Load average')
    browser.click('10 minutes')
    browser.until('five charts', lambda: len(browser.driver.find_elements('css selector', '.plot canvas')) == 5)
    site.until('requests are counted', lambda: any(site.api.get('cluster', '/traffic')['series']['requests']))
    browser.until('a rate', lambda: browser.find('.chart:first-child .legend b').text.endswith('/s'))
    browser.audit('charts')
    browser.click('24 hours')
    browser.find('.tabs [aria-current]', '24 hours')
    browser.open('machines')
    browser.click(None, 'a[href="#/charts/2"]')
    browser.find('h1', 'Charts: b')


def alerts(site):
    browser, port = site.browser, webhook_server().server_address[1]
    browser.open('alerts')
    browser.press('@alerts.edit')
    browser.fill(mail='ops@example.com', smtp=mail_server(None), **{'from': 'cloud@example.com'}, plain=True,
                 webhook=f'http://127.0.0.1:{port}/token', origins=f'127.0.0.1:{port}')
    browser.submit()
    browser.sees('ops@example.com')
    browser.press('@alerts.test')
    browser.sees('The webhook went out')
    check(mails[0][0] == ['ops@example.com'] and calls[0]['test'] and '/token' not in browser.text())
    browser.press('@alerts.add')
    browser.fill(name='oncall', webhook=f'http://127.0.0.1:{port}/ntfy/topic', errors=True)
    browser.submit()
    browser.sees('ntfy · Errors only')
    browser.press('@alerts.remove')
    browser.submit()
    browser.gone('oncall')
    browser.press('@alerts.editProject')
    browser.fill(webhook=f'http://127.0.0.1:{port}/own')
    browser.submit()
    browser.find('[data-alerts=project] dd', f'http://127.0.0.1:{port}')
    browser.press('@alerts.testProject')
    site.until("the project's test", lambda: any(call.get('project') == 'admin' for call in calls))
    browser.audit('alerts')
    site.api.call('POST', 'cluster', '/alerts/set', {'off': True})


def hanging_alerts(site):
    browser = site.browser
    site.api.call('POST', 'project', '/alerts/set', {'off': True})
    for owner, action in ('cluster', '@alerts.test'), ('project', '@alerts.testProject'):
        with socket.create_server(('127.0.0.1', 0)) as silent:
            origin, sent = f'127.0.0.1:{silent.getsockname()[1]}', len(mails)
            site.api.call('POST', 'cluster', '/alerts/set', {
                'smtp': mail_server(None), 'from': 'cloud@example.com', 'plain': True, 'project_webhooks': origin})
            site.api.call('POST', owner, '/alerts/set', {'mail': ['own@example.com'], 'webhook': f'http://{origin}/'})
            browser.open('overview')
            browser.open('alerts')
            browser.find(f'[data-alerts={owner}] dd', 'http://' + origin)
            browser.press(action)
            browser.find(f'[data-alerts={owner}] .results .good', 'The mail went out.')
            check(len(mails) > sent)
            if owner == 'cluster':   # The project's webhook may still be within the pause after alerts().
                browser.find('.results .busy', 'The webhook is being sent.')
                browser.find(f'[data-action="{action}"]:disabled')
        browser.find(f'[data-alerts={owner}] .results .bad')
        browser.find(f'[data-action="{action}"]:enabled')
        site.api.call('POST', owner, '/alerts/set', {'off': True})
    site.api.call('POST', 'cluster', '/alerts/set', {'off': True})


def activity(site):
    browser, name = site.browser, awkward('noted')
    site.api.call('POST', 'identity', '/groups', {'group': {'name': name}})
    browser.open('activity')
    browser.write(browser.find('[data-find]'), 'create_group noted')
    browser.gone('identity:authenticate')
    browser.row_says(name, '127.0.0.1')
    browser.audit('activity')
    browser.act(name, '@activity.details')
    browser.sees('POST /v3/groups')
    browser.sees('domain_id: default')
    browser.press('@dialog.close')


def usage(site):
    browser, name = site.browser, '=' + awkward('sum')
    site.api.call('POST', 'identity', '/projects', {'project': {'name': name}})
    browser.open('usage')
    browser.row(name)
    browser.row_says('admin', '\t40\t')
    browser.find('[data-policy="replicated-3"] dt', 'Overcommit')
    browser.sees('Reclaimable')
    browser.audit('usage')
    browser.press('@usage.csv')
    rows = {row['name']: row for row in csv.DictReader(io.StringIO(site.downloaded('usage.csv').decode()))}
    check(rows['admin']['objects'] == '40' and "'" + name in rows, rows)


def top(site):
    browser, swift, name = site.browser, site.lab.client(site.cloud), '<b>noisy'
    check(swift.call('PUT', '/' + name)[0] == 201)
    browser.open('top')
    browser.sees('interactive')

    def shows_uploads():
        check(swift.call('PUT', f'/{name}/o', bytes(40000))[0] == 201)
        return re.search(name + r' \(admin\)\t.*[KM]iB/s', browser.text())
    site.until('the bucket with its rate', shows_uploads)
    browser.audit('top')


def targets(site):
    browser, me = site.browser, site.api.get('identity', '/users?name=admin')['users'][0]['id']
    project = site.api.get('identity', '/projects?name=admin')['projects'][0]['id']
    key = site.api.call('POST', 'identity', f'/users/{me}/credentials/OS-EC2', {'tenant_id': project})['credential']
    browser.open('targets')
    form = dict(name='far', endpoint=endpoint_of(site.cloud), access_key=key['access'], limit=5, projects=['admin'])
    browser.press('@targets.add')
    browser.fill(**form, secret_key='wrong')
    browser.refused('SignatureDoesNotMatch')
    browser.press('@targets.add')
    browser.fill(**form, secret_key=key['secret'])
    browser.submit()
    browser.row_says('far', 'admin')
    browser.audit('targets')
    browser.act('far', '@targets.edit')
    browser.fill(all_projects=True)
    browser.submit()
    saved, = site.api.get('cluster', '/targets')['targets']
    check(saved['all_projects'] and saved['bytes_per_s'] == 5 * MIB, saved)
    browser.act('far', '@targets.check')
    browser.sees('far works')
    browser.act('far', '@targets.remove')
    browser.confirm('far')
    browser.gone('far')


def copied_join_command(site):
    site.browser.submit()
    site.browser.click(None, 'dialog [data-action="@text.copy"]')
    command = site.browser.clipboard()
    site.browser.dismiss()
    return shlex.split(command.split('&&\n')[0])


def join(site):
    browser, d = site.browser, site.lab.machine('d')
    path = site.lab.drive('new drive $x', 512)
    browser.open('machines')
    browser.press('@machines.join')
    browser.fill(drives=path)
    words = copied_join_command(site)
    subprocess.run([PROGRAM, *words[1:], *d.options()], check=True, capture_output=True)
    browser.row_says('d', 'does not answer')
    check([drive['path'] for drive in status(site)['devices'] if drive['node'] == 4] == [path])


def reload_and_lose(site):
    browser, (_, b, _) = site.browser, site.machines
    reloads = b.log().count('event=cloud.restart ')
    browser.open('machines')
    browser.act('b', '@machines.reload')
    browser.confirm('b')
    site.until('the reload', lambda: b.log().count('event=cloud.restart ') > reloads)
    b.process.kill()
    browser.act('b', '@machines.replace')
    words = copied_join_command(site)
    check(words[words.index('--replace') + 1] == '2' and b.drives[0] in words, words)
    name, number = drive_named(site, b, 0)
    browser.open('drives')
    browser.act(name, '@drives.abandon')
    browser.submit()
    check(weights(site, number) == {None})

    def shows_step():
        """The step cannot end, since replicas move to the other drive of the machine that is down."""
        return any(f'{job["replicas_left"]:,} replicas left' in browser.row(job['subject']).text
                   for job in site.api.get('cluster', '/activity')['running'] if job['action'] == 'rebalance')
    browser.open('jobs')
    browser.until('a step of the rebalance', shows_step)
    browser.open('cluster')
    browser.sees('no failure')
    browser.sees('Machine down')
    browser.audit('health-warning')
    browser.open('top')
    browser.sees('Not included, because they did not answer')


def main():
    report = Report()
    # public_address() adds an address, at which every Chromium in the network namespace aborts its requests.
    private_mounts.enter(report, 'operator')
    with Lab() as lab:
        machines = [lab.machine(name, 512, 512) for name in 'abc']
        lab.form(machines, '--etcd', 'none')
        lab.write(machines[0], 'replicated-3', 40)
        machines[0].dir = lab.top
        with site_of(machines[0], lab.password) as site:
            site.lab, site.machines = lab, machines
            run_tests(report, site, [health, public_address, maintenance, repair_settings, fail_and_replace,
                                     add_and_drain, staged_changes, charts, alerts, hanging_alerts, activity, usage,
                                     top, targets, drive_classes, join, reload_and_lose])
    report.exit()


if __name__ == '__main__':
    main()
