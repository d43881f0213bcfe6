#!/usr/bin/env tests/python
"""The recycle bin."""
from harness import awkward, check, main
from servers_page import act, new_image, nova, reaches
from tenant import Things, do, only_looks, remove
from testkit import guest_vm


def in_bin(site):
    return {entry['name'] for entry in site.api.get('compute', '/recycle-bin/entries?all_tenants=1')['entries']}


def member_gets_a_server_back(site):
    browser, name = site.browser, awkward('shop')
    image, flavor = new_image(site, 'small', guest_vm.small_image()), site.api.named('compute', '/flavors', 'm1.nano')
    server = nova(site).create(name=name, imageRef=image['id'], flavorRef=flavor['id'], networks='none')
    reaches(site, server, 'ACTIVE')
    schedules = Things(site, 'compute', '/backup-schedules', 'schedule')
    schedule = schedules.create(server_id=server['id'], name='nightly', every='52w', keep_last=1)
    browser.open('servers')
    remove(browser, name, '@servers.delete')
    nova(site).goes(server)
    schedules.becomes(schedule, 10, status='failed', source_name=None)
    browser.open('schedules')
    browser.row_says('nightly', 'Server: deleted')
    site.log_in('reader')
    browser.open('recycle-bin')
    browser.row(name)
    only_looks(browser)
    site.log_in('member')
    browser.open('recycle-bin')
    check(browser.offered(name) == {'@bin.restore'})
    browser.audit('recycle-bin')
    do(browser, name, '@bin.restore')
    reaches(site, server, 'ACTIVE')
    site.until('the guest boots', lambda: 'a line' in act(site, server, 'os-getConsoleOutput', {})['output'])
    check(not in_bin(site))
    schedules.becomes(schedule, 10, status='ok', source_name=name)


def admin_empties_and_switches(site):
    browser, volumes = site.browser, Things(site, 'volume', '/volumes', 'volume')
    for name in 'first', 'second':
        volume = volumes.becomes(volumes.create(name=name, size=1), status='available')
        site.api.call('DELETE', 'volume', '/volumes/' + volume['id'])
        volumes.goes(volume)
    site.log_in('admin')
    browser.open('recycle-bin')
    remove(browser, 'first', '@bin.erase')
    site.until('one is erased', lambda: in_bin(site) == {'second'})
    browser.press('@bin.empty')
    browser.confirm('second')
    site.until('the bin is empty', lambda: not in_bin(site))
    browser.press('@bin.off')
    browser.submit()
    browser.sees('The recycle bin is off')
    browser.press('@bin.on')
    site.until('the bin is on', lambda: site.api.get('compute', '/recycle-bin')['recycle_bin']['enabled'])


if __name__ == '__main__':
    main([member_gets_a_server_back, admin_empties_and_switches], role='member')
