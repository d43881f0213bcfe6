#!/usr/bin/env tests/python
"""Over HTTPS, the dashboard gives clients the cloud's CA, and settings and links that work behind a host name."""
import subprocess
import tempfile
from pathlib import Path

from harness import awkward, check, run_tests, site_of
from objects_page import Container, share
from tenant import create
from testkit.cloud import TOP, Cloud, Report

HOST = 'localhost'  # The browser uses 127.0.0.1.
SDK = Path(TOP, 'build/javascript-sdk/node_modules')
# For each client: its file, what runs the file, and an upload that is added to the dialog's text.
CLIENTS = {
    'aws': ('aws.sh', 'bash -e', 'echo data | aws --endpoint-url "$AWS_ENDPOINT_URL" s3 cp - s3://papers/aws.sh'),
    'rclone': ('rclone.sh', 'bash -e',
               'echo data >up; rclone --ca-cert "$RINGSTACK_CA" copyto up "$(rclone listremotes)papers/rclone.sh"'),
    'Python (boto3)': ('s3.py', 'python3', r's3.put_object(Bucket="papers", Key="s3.py", Body=b"data\n")'),
    'JavaScript': ('s3.mjs', 'node', r'await s3.putObject({ Bucket: "papers", Key: "s3.mjs", Body: "data\n" })'),
}
ASK = 'curl -sS -o /dev/null --cacert "${}" "${}"'


def elsewhere(site, script, *arguments):
    """The output of a shell script on a machine that has nothing but the clients."""
    home = tempfile.mkdtemp(prefix='home of ', dir=site.cloud.dir)
    done = subprocess.run(
        ['bash', '-ec', script, 'script', *arguments], input='password\n', text=True, capture_output=True, cwd=home,
        env={'HOME': home, 'PATH': '/usr/bin:/bin', 'AWS_EC2_METADATA_DISABLED': 'true'})
    check(done.returncode == 0, done.stderr)
    return done.stdout


def reaches(site, name, ca, url):
    elsewhere(site, '. "$1"; ' + ASK.format(ca, url), site.file(name, site.downloaded(name)))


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


def settings_work(site, *clients):
    browser, box = site.browser, Container(site, 'papers')
    box.put('listed')
    box.show('settings')
    create(browser, '@bucketKeys.create', name=CLIENTS[clients[0]][0], writes=True)
    for text in f'https://{HOST}:', 'us-east-1', 'papers', 'Path style':
        browser.until(text, lambda text=text: text in browser.find('dialog .facts').text)
    check('refuse this bucket name' not in browser.text())
    for client in clients:
        name, program, upload = CLIENTS[client]
        browser.fill(client=client)
        text = browser.find('dialog .copy.block code').get_attribute('textContent')
        script = f'ln -s "$2" node_modules; printf %s "$1" >{name}; {program} {name}'
        check('listed' in elsewhere(site, script, text + upload, SDK), client)
        check(box.read(name) == b'data\n', client)
    browser.dismiss()


def client_settings(site):
    settings_work(site, 'aws', 'rclone', 'Python (boto3)')


def javascript_settings(site):
    settings_work(site, 'JavaScript')


def refused_names(site):
    """The form warns of exactly the names that S3 does not create."""
    browser = site.browser
    browser.open('objects')
    browser.press('@containers.create')
    for name in 'a--b.c', 'My_Files', '1.2.3', 'ab', 'x' * 63, 'x' * 64, 'a..b', 'a-.b', '10.0.0.1', 'xn--a', 'a.mrap':
        browser.fill(name=name)
        refused = site.api.send('PUT', 'object-store', '/' + name)[0] != 200
        browser.until(name, lambda refused=refused: ('refuse this bucket name' in browser.text()) == refused)
    browser.fill(name='My Files')
    browser.submit()
    Container(site, 'My Files').show('settings')
    create(browser, '@bucketKeys.create', name='spaced')
    browser.sees('refuse this bucket name')
    browser.dismiss()


def share_links(site):
    """Both kinds of link: a temporary URL, and a presigned one under a bucket policy."""
    box, name = Container(site, 'linked'), awkward('file')
    box.put(name)
    for kind in 'temp_url_sig', 'X-Amz-Signature':
        box.show()
        url = share(site.browser, name)
        check(url.startswith(f'https://{HOST}:') and kind in url, url)
        check(elsewhere(site, 'curl -sS --cacert "$1" "$2"', f'{site.cloud.data}/tls/ca.pem', url) == name)
        box.deny_deletion()
        site.browser.driver.refresh()


report = Report()
cloud = Cloud('--no-compute', '--drives', '1', '--listen', '0.0.0.0', '--s3-host', HOST)
cloud.process.args += ['--public-url', f'object=https://{HOST}:{cloud.base + 1}']
with cloud, site_of(cloud) as site:
    site.browser.driver.execute_cdp_cmd('Security.setIgnoreCertificateErrors', {'ignore': True})
    site.browser.driver.get(f'https://127.0.0.1:{cloud.base + 11}/')
    run_tests(report, site, [client_settings, javascript_settings, files_bring_the_ca, refused_names, share_links])
report.exit()
