"""What the browser tests of the tenant pages share."""
from harness import check

LOOKING = ('@server.span', '@table.', '@menu.', '@text.')


def do(browser, row, action, /, **values):
    """An action of a row's menu (None: the page's) that asks for these values."""
    browser.act(row, action)
    browser.fill(**values)
    browser.submit()


def create(browser, action, /, **values):
    browser.press(action)
    browser.fill(**values)
    browser.submit()


def remove(browser, row, action, *named):
    """A destructive action, whose question must name the row and these others."""
    browser.act(row, action)
    browser.confirm(*filter(None, (row, *named)))


def follow(browser, text):
    """A link within the page."""
    browser.click(text, 'main a')


def only_looks(browser, *allowed):
    """Neither the page nor a menu in it offers more than these actions."""
    browser.until('the end of loading', lambda: browser.js('return test.loaded()'))
    offered = set(browser.js('return [...document.querySelectorAll("main [data-action]")].map(e => e.dataset.action)'))
    check(not browser.js('return document.querySelector("main [data-create]")'), 'there is a button that creates')
    for title in browser.js(
        'return [...document.querySelectorAll("tr:has([aria-haspopup])")].map(e => e.dataset.title)'
    ):
        offered |= browser.offered(title)
    check(not browser.js('return document.querySelector(".head [aria-haspopup]")'), 'the page has a menu')
    extra = {action for action in offered if not action.startswith(LOOKING)} - set(allowed)
    check(not extra, f'a reader is offered {sorted(extra)}')
    check(not browser.js('return document.querySelector("main .trouble")'), browser.text())


class Things:
    """One collection of a service, to set up and check by."""

    def __init__(self, site, service, path, key):
        self.site, self.api, self.service, self.path, self.key = site, site.api, service, path, key

    def all(self, query=''):
        detail = '/detail' if self.service in ('volume', 'compute', 'share') else ''
        answer = self.api.get(self.service, self.path + detail + query)
        return next(value for name, value in answer.items() if isinstance(value, list) and 'links' not in name)

    def named(self, name):
        return next((thing for thing in self.all() if thing['name'] == name), None)

    def get(self, thing):
        answer = self.api.get(self.service, f'{self.path}/{thing["id"]}')
        return answer[self.key] if self.key else answer

    def create(self, **body):
        answer = self.api.call('POST', self.service, self.path, {self.key: body} if self.key else body)
        return answer[self.key] if self.key else answer

    def becomes(self, thing, seconds=120, **fields):
        """Waits until the thing, or the one of this name, has these values, and returns it."""

        def look():
            now = self.named(thing) if isinstance(thing, str) else self.get(thing)
            return now if now and all(now.get(name) == value for name, value in fields.items()) else None

        try:
            return self.site.until(f'{fields}', look, seconds)
        except AssertionError as error:
            raise AssertionError(f'{self.named(thing) if isinstance(thing, str) else self.get(thing)}') from error

    def goes(self, thing):
        self.site.until(f'the end of {thing["id"]}', lambda: all(other['id'] != thing['id'] for other in self.all()))


def neutron(site, path, key):
    return Things(site, 'network', '/' + path, key)


class Office:
    """A subnet behind a router with a gateway, and a port in it."""

    def __init__(self, site, name, number):
        networks = neutron(site, 'networks', 'network')
        self.cidr, self.name = f'10.{number}.0.0/24', name
        self.network = networks.create(name=name)
        self.subnet = neutron(site, 'subnets', 'subnet').create(
            network_id=self.network['id'], cidr=self.cidr, ip_version=4
        )
        outside = {'network_id': networks.named('public')['id']}
        self.router = neutron(site, 'routers', 'router').create(name=name, external_gateway_info=outside)
        self.gateway = self.router['external_gateway_info']['external_fixed_ips'][0]['ip_address']
        self.interface = site.api.call(
            'PUT', 'network', f'/routers/{self.router["id"]}/add_router_interface', {'subnet_id': self.subnet['id']}
        )['port_id']
        self.port = neutron(site, 'ports', 'port').create(network_id=self.network['id'], name=name + ' port')
        self.address = self.port['fixed_ips'][0]['ip_address']


def run_trace(browser, **values):
    browser.open('trace')
    browser.fill(**values)
    browser.click('Trace', 'main button')
    return browser.find('.tracing h2').text


# Refuses the page's change of this number, and sends all other requests.
REFUSE_CHANGE = '''const send = window.fetch, number = arguments[0]
let count = 0
window.fetch = async (url, options) => {
    if ((options?.method ?? 'GET') === 'GET' || ++count < number) return send(url, options)
    window.fetch = send
    return Response.json({ message: `Change ${number} is refused.` }, { status: 409 })
}'''
OWNED = {
    'network': 'networks subnets routers floatingips security-groups security-group-rules vpn/vpnservices '
    'vpn/ikepolicies vpn/ipsecpolicies vpn/endpoint-groups vpn/ipsec-site-connections fwaas/firewall_groups '
    'fwaas/firewall_rules grouppolicy/policy_targets grouppolicy/policy_actions grouppolicy/policy_classifiers '
    'grouppolicy/policy_rules grouppolicy/policy_rule_sets grouppolicy/policy_target_groups ports',
    'load-balancer': 'v2/lbaas/loadbalancers',
    'image': 'images',
    'volume': 'volumes',
    'compute': 'servers',
}


def inventory(site):
    """(collection, ID) of all that forms make. DHCP ports come and go by themselves."""
    return {
        (path, thing['id'])
        for service, paths in OWNED.items()
        for path in paths.split()
        for thing in Things(site, service, '/' + path, None).all()
        if thing.get('device_owner') != 'network:dhcp'
    }


LOSE_ANSWER = '''const send = window.fetch, [method, path, late] = arguments
window.fetch = async (url, options) => {
    if (options?.method !== method || !String(url).match(path)) return send(url, options)
    window.fetch = send
    window.deliver = async () => (await send(url, options)).status
    if (!late) await window.deliver()
    throw new TypeError('lost')
}'''


def lose_answer(browser, method, path, late=False):
    """The page's next request to a path of this pattern gets no answer. A late one reaches the cloud by deliver()."""
    browser.js(LOSE_ANSWER, method, path, late)


def confirm_key(site):
    """What Protect asks before the first plan."""
    site.browser.find('dialog [type=submit]:disabled', 'I have this key')
    site.browser.fill(typed=site.api.get('cluster', '/recovery-key')['id'])
    site.browser.submit()


def fail_each(site, changes, send=None):
    """Sends the form once for each of its changes, which is refused then. No try may leave anything."""
    before = inventory(site)
    for number in range(1, changes + 1):
        site.browser.js(REFUSE_CHANGE, number)
        (send or site.browser.send)()
        site.browser.sees(f'Change {number} is refused.')
        site.browser.until(f'nothing left by change {number}', lambda: inventory(site) == before)
    return before
