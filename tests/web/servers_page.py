"""Steps on the dashboard's server pages."""
import console_text
from tenant import Things

BOOT_S = 240  # A guest without KVM on a busy machine.


def nova(site):
    return Things(site, 'compute', '/servers', 'server')


def glance(site):
    return Things(site, 'image', '/images', None)


def new_image(site, name, data, disk_format='raw', **properties):
    image = glance(site).create(
        name=name, disk_format=disk_format, container_format='bare', os_shutdown_timeout='1', **properties
    )
    site.api.call('PUT', 'image', f'/images/{image["id"]}/file', data, {'Content-Type': 'application/octet-stream'})
    return image


def reaches(site, server, status, **fields):
    return nova(site).becomes(server, BOOT_S, status=status, **{'OS-EXT-STS:task_state': None}, **fields)


def act(site, server, action, body=None):
    return site.api.call('POST', 'compute', f'/servers/{server["id"]}/action', {action: body})


def show(site, server, tab=''):
    site.browser.js('location.hash = arguments[0]', f'#/servers/{server["id"]}/{tab}')
    site.browser.find('h1', server['name'])


def next_step(browser, **values):
    browser.fill(**values)
    browser.click('Next')


def screen_text(browser):
    canvas = browser.js(console_text.SCRIPT)
    return '\n'.join(console_text.read(*canvas)) if canvas else ''
