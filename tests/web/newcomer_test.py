#!/usr/bin/env tests/python
"""The search, the manual, and the settings of a bucket that only S3 has."""
from harness import awkward, check, main
from objects_page import Container
from tenant import create, follow, remove


def search(site):
    browser, name = site.browser, awkward('needle')
    volume = site.api.call('POST', 'volume', '/volumes', {'volume': {'size': 1, 'name': name}})['volume']
    network = site.api.call('POST', 'network', '/networks', {'network': {'name': 'hay'}})['network']
    site.api.call('POST', 'network', '/subnets', {'subnet': {
        'name': 'stack', 'network_id': network['id'], 'cidr': '10.77.3.0/24', 'ip_version': 4}})
    Container(site, 'needles').put('cafe\u0301', b'')
    browser.open('search')
    for text, title in ('10.77.3.', 'stack'), (volume['id'], name), ('caf\u00e9', 'cafe\u0301'), ('NEEDLES', 'needles'):
        browser.write(browser.find('[data-find]'), text)
        browser.row(title)
        browser.sees('1 of ')
    check(not browser.js('return document.querySelector("main .trouble")'), browser.text())
    browser.audit('search')
    follow(browser, 'needles')
    browser.find('h1', 'needles')


def manual(site):
    browser, home = site.browser, site.browser.driver.current_url.partition('#')[0]
    browser.open('drives')
    browser.find('h1', 'Drives')
    browser.driver.get(browser.find('.head a.manual').get_attribute('href'))
    browser.find('h2', 'Mount drives')
    browser.write(browser.find('input'), 'replacing failed drive')
    browser.click('Drives: Replace a failed drive', '#results a')
    browser.find('h2:target', 'Replace a failed drive')
    browser.inspect('manual', None)
    browser.driver.get(home)


def without_manual(site):
    browser = site.browser
    script = browser.driver.execute_cdp_cmd('Page.addScriptToEvaluateOnNewDocument', {'source': """{
        const { fetch } = window
        window.fetch = (url, options) => fetch(url === '/manual/' ? '/manual/absent' : url, options) }"""})
    try:
        browser.driver.refresh()
        browser.click(None, '.head button.manual')
        browser.sees('built without the manual')
        browser.inspect('without-manual', '#no-manual')
    finally:
        browser.driver.execute_cdp_cmd('Page.removeScriptToEvaluateOnNewDocument', script)
        browser.driver.refresh()


def bucket_settings(site):
    browser, box = site.browser, Container(site, 'guarded')

    def stored(name):
        return box.s3('GET', '?' + name)[1].decode()
    box.show('settings')
    create(browser, '@container.encryption', cipher='SSE-KMS', key='alias/aws/s3')
    check('alias/aws/s3' in stored('encryption'))
    browser.sees('alias/aws/s3')
    create(browser, '@container.encryption', cipher='None')
    check('aws:kms' not in stored('encryption'))
    browser.sees('Object Lock needs versioning')
    create(browser, '@container.keepVersions')
    create(browser, '@container.objectLock', mode='Governance', period=3)
    check('<Mode>GOVERNANCE</Mode><Days>3</Days>' in stored('object-lock'))
    browser.sees('retained for 3 days')

    create(browser, '@cors.add', origins='https://a.example.com')
    create(browser, '@cors.add', origins='https://b.example.com', methods=['GET', 'PUT'])
    browser.press('@notifications.add')
    browser.fill(webhook='unknown')
    browser.refused('')
    create(browser, '@notifications.add', webhook='indexer', prefix='a&b +', suffix='.jpg')
    browser.row_says('indexer', 'a&b +*.jpg')
    browser.audit('bucket-settings')
    remove(browser, 'https://a.example.com', '@cors.delete')
    check('a.example' not in stored('cors') and '>PUT<' in stored('cors'))
    remove(browser, 'https://b.example.com', '@cors.delete')
    remove(browser, 'indexer', '@notifications.delete')
    check(box.s3('GET', '?cors')[0] == 404 and 'indexer' not in stored('notification'))


if __name__ == '__main__':
    main([search, manual, without_manual, bucket_settings],
         '--no-compute', '--webhook', 'indexer=http://127.0.0.1:9/')
