#!/usr/bin/env tests/python
"""The search, the manual, IAM policies, and the settings of a bucket that only S3 has."""
import json
import re
from urllib.parse import unquote, urlencode

from harness import awkward, check, main
from objects_page import Container
from tenant import create, do, follow, only_looks, remove


def search(site):
    browser, name = site.browser, awkward('needle')
    volume = site.api.call('POST', 'volume', '/volumes', {'volume': {'size': 1, 'name': name}})['volume']
    network = site.api.call('POST', 'network', '/networks', {'network': {'name': 'hay'}})['network']
    site.api.call('POST', 'network', '/subnets', {'subnet': {
        'name': 'stack', 'network_id': network['id'], 'cidr': '10.77.3.0/24', 'ip_version': 4}})
    Container(site, 'needles')
    browser.open('search')
    for text, title in ('10.77.3.', 'stack'), (volume['id'], name), ('NEEDLES', 'needles'):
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


def iam_policies(site):
    browser = site.browser

    def iam(action, **fields):
        body = urlencode({'Action': action, 'Version': '2010-05-08', **fields}).encode()
        form = {'Content-Type': 'application/x-www-form-urlencoded'}
        return unquote(site.api.call('POST', 'object-store', '/', body, form).decode())
    iam('CreateUser', UserName='ann')
    browser.open('iam')
    create(browser, '@iam.create', name='readers')
    arn = re.search('<Arn>(.*?)<', iam('ListPolicies', Scope='Local'))[1]
    text = json.dumps({'Version': '2012-10-17', 'Statement': [{'Effect': 'Deny', 'Action': 's3:*', 'Resource': '*'}]})
    for _ in range(4):
        iam('CreatePolicyVersion', PolicyArn=arn, PolicyDocument=text, SetAsDefault='true')
    browser.act('readers', '@iam.edit')
    browser.fill(policy=text.replace('Deny', 'Maybe'))
    browser.refused('neither Allow nor Deny')
    check('<VersionId>v1<' in iam('ListPolicyVersions', PolicyArn=arn))
    do(browser, 'readers', '@iam.edit', policy=text.replace('s3:*', 's3:PutObject'))
    check('s3:PutObject' in iam('GetPolicyVersion', PolicyArn=arn, VersionId='v6'))
    do(browser, 'readers', '@iam.attach', holder='ann')
    check(arn in iam('ListAttachedUserPolicies', UserName='ann'))
    browser.audit('iam')
    site.log_in('reader')
    browser.open('iam')
    browser.act('readers', '@iam.view')
    browser.sees('Attached to: User: ann')
    browser.sees('s3:PutObject')
    browser.dismiss()
    only_looks(browser, '@iam.view')
    site.log_in('admin')
    browser.open('iam')
    do(browser, 'readers', '@iam.detach', holder='ann')
    remove(browser, 'readers', '@iam.delete')
    check('readers' not in iam('ListPolicies', Scope='Local'))


if __name__ == '__main__':
    main([search, manual, without_manual, bucket_settings, iam_policies],
         '--no-compute', '--webhook', 'indexer=http://127.0.0.1:9/')
