#!/usr/bin/env tests/python
"""A drive stops on three machines. The mail and the webhook tell of it, and the activity log and the charts still
have it after a restart of all nodes. `make test-long T=long/health/monitoring` runs this."""
from harness import Report, check, run_tests, site_of
from testkit.lab import Lab, all_in_service
from testkit.members import start, wait
from testkit.receivers import mail_server, mailed, told, webhook_server

ROLES = 'control storage proxy'


def minutes_with_a_drive_down(site):
    history = site.api.get('cluster', '/history?node=3')
    return {time for time, down in zip(history['times'], history['series']['drives_down']) if down}


def drive_stops(site):
    browser, drive = site.browser, site.machines[2].drives[0]
    browser.open('alerts')
    browser.press('@alerts.edit')
    browser.fill(mail='ops@example.com', smtp=mail_server(None), **{'from': 'cloud@example.com'}, plain=True,
                 webhook=f'http://127.0.0.1:{webhook_server().server_address[1]}/', delay=3)
    browser.submit()
    browser.open('drives')
    browser.act('c:' + drive, '@drives.fail')
    browser.confirm('c:' + drive)
    site.until('the mail and the call of the webhook', lambda: mailed(drive) and told(drive))
    site.until('the finding in the log', lambda: site.api.get('cluster', '/activity?find=health+' + drive)['entries'])
    site.minutes = site.until('the drive in the history', lambda: minutes_with_a_drive_down(site), 120)


def after_a_restart_of_all(site):
    browser, drive = site.browser, site.machines[2].drives[0]
    browser.driver.get('about:blank')
    for machine in site.machines:
        machine.process.kill()
    wait(start(*site.machines))
    all_in_service(site.machines[0], 6)
    browser.driver.get(f'http://127.0.0.1:{site.cloud.base + 11}/')
    site.log_in_as(*site.user('admin'))

    browser.open('activity')
    browser.write(browser.find('[data-find]'), 'fail')
    number = next(each['id'] for each in site.machines[0].status()['devices'] if each['path'] == drive)
    for text in f'admin marked the drive {number} as failed', '127.0.0.1', f'Drive {number} failed: {drive}':
        browser.sees(text)
    browser.write(browser.find('[data-find]'), 'health ' + drive)
    browser.sees('is out of service')
    browser.audit('activity')

    check(site.minutes <= minutes_with_a_drive_down(site))
    browser.open('charts')
    browser.audit('charts')
    browser.click('1 year')
    browser.find('.tabs [aria-current]', '1 year')
    script = 'return [...document.querySelectorAll(".chart")].find(c => c.innerText.includes("out of service"))' \
             '?.querySelector(".legend b").innerText'
    browser.until('the drive in the chart', lambda: browser.js(script) not in (None, '–', '0'))


def main():
    report = Report()
    with Lab() as lab:
        machines = [lab.machine(name, 512, 512) for name in 'abc']
        lab.form(machines, '--roles', ROLES, roles=ROLES)
        machines[0].dir = lab.top
        with site_of(machines[0], lab.password) as site:
            site.machines = machines
            run_tests(report, site, [drive_stops, after_a_restart_of_all])
    report.exit()


main()
