#!/usr/bin/env tests/python
"""The usage history: an admin sees every project, and a reader only the own one."""
import csv
import io
import os

from harness import awkward, check, main

NAME = '=' + awkward('sum')


def volume_in(site, project):
    site.api.call('POST', 'volume', '/volumes', {'volume': {'size': 9}})
    site.until('its usage', lambda: any(p['name'] == project and any('volume' in m for m in p['amounts'])
                                        for p in site.api.get('cluster', '/usage/month')['projects']))


def all_projects(site):
    browser, api = site.browser, site.api
    other = api.call('POST', 'identity', '/projects', {'project': {'name': NAME}})['project']['id']
    public = api.named('network', '/networks', 'public')['id']
    api.call('POST', 'network', '/floatingips', {'floatingip': {'floating_network_id': public, 'project_id': other}})
    api.call('POST', 'cluster', '/prices', {'currency': 'EUR', 'prices': [{'meter': 'volume', 'price': 1000}]})
    volume_in(site, 'admin')
    browser.open('usage-history')
    browser.row_says('admin', ' EUR')
    browser.row(NAME)
    browser.find('.chart h2', 'Floating IPs (hours)')
    browser.find('.chart canvas')
    browser.audit('usage-history')
    month = api.get('cluster', '/usage/month')['month']
    browser.fill(month=month)
    browser.js('document.getElementsByName("month")[0].dispatchEvent(new Event("change", {bubbles: true}))')
    browser.press('@usageHistory.csv')
    rows = list(csv.DictReader(io.StringIO(site.downloaded(f'usage-{month}.csv').decode('utf-8-sig'))))
    check({'admin', "'" + NAME} <= {row['project'] for row in rows} and rows[0]['day'].startswith(month), rows)
    browser.click(None, f'a[href="#/usage-history/{other}"]')
    browser.find('h1', NAME)
    check('Floating IPs (hours)' in browser.text() and 'Volumes (GiB-hours)' not in browser.text())


def own_project(site):
    browser = site.browser
    site.log_in('reader')
    browser.open('usage-history')
    browser.find('.chart h2', 'Volumes (GiB-hours)')
    check(NAME not in browser.text() and 'Floating IPs (hours)' not in browser.text())


if __name__ == '__main__':
    os.environ['RINGSTACK_TIMERS'] = 'usage-step=1'
    main([all_projects, own_project], '--no-compute')
