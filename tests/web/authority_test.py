#!/usr/bin/env tests/python
"""Over HTTPS, the dashboard gives clients the cloud's CA."""
import subprocess
from pathlib import Path

from harness import check, run_tests, site_of
from testkit.cloud import Cloud, Report

ASK = 'curl -sS -o /dev/null --cacert "${}" "${}"'


def reaches(site, name, ca, url):
    """Loads a downloaded file on a machine that has nothing else."""
    script = site.file(name, site.downloaded(name))
    done = subprocess.run(['bash', '-ec', '. "$0"; ' + ASK.format(ca, url), script], input='password\n', text=True,
                          capture_output=True, env={'HOME': f'{site.cloud.dir}/home of {name}'})
    check(done.returncode == 0, done.stderr)


def files_bring_the_ca(site):
    browser = site.browser
    browser.open('account')
    browser.press('@account.ca')
    check(site.downloaded('ca-127.0.0.1.pem') == Path(site.cloud.data, 'tls/ca.pem').read_bytes())
    browser.press('@account.openrc')
    reaches(site, 'openrc', 'OS_CACERT', 'OS_AUTH_URL')
    browser.press('@account.yaml')
    check(b'cacert: "~/.config/ringstack/ca-127.0.0.1.pem"' in site.downloaded('clouds.yaml'))
    browser.press('@s3keys.create')
    browser.find('dialog [data-action="@account.ca"]')
    browser.press('@s3keys.download')
    reaches(site, 's3.env', 'AWS_CA_BUNDLE', 'AWS_ENDPOINT_URL')
    browser.dismiss()


report = Report()
with Cloud('--no-compute', '--drives', '1', '--listen', '0.0.0.0') as cloud, site_of(cloud) as site:
    site.browser.driver.execute_cdp_cmd('Security.setIgnoreCertificateErrors', {'ignore': True})
    site.browser.driver.get(f'https://127.0.0.1:{cloud.base + 11}/')
    run_tests(report, site, [files_bring_the_ca])
report.exit()
