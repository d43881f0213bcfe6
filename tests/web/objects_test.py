#!/usr/bin/env tests/python
"""The object pages, through Swift and, for a container with a bucket policy, through S3."""
import base64
import glob
import io
import json
import os
import time
import urllib.error
import urllib.parse
import urllib.request
import zipfile
from concurrent.futures import ThreadPoolExecutor

from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from browser import NARROW, WIDE
from harness import Api, awkward, check, main
from objects_page import Container, share
from tenant import create, do, follow, only_looks, remove
from testkit import s3_client
from testkit.keystone import demo_password
from testkit.replication import versioned
from testkit.targets import add_target, endpoint_of

PNG = base64.b64decode(
    'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg=='
)
SCRIPT = '<script>sessionStorage.ran = 1</script>'
NAMES = [
    '../keep/plain',
    '..\\keep\\plain',
    '%2e%2e/keep/plain',
    '..',
    '.',
    'a/../b',
    '/',
    '//',
    'dir/',
    '%',
    'a?b',
    'a#b',
    ' a ',
    'a+b',
    'a\nb',
    'a\x01b',
    "it's (1)*!",
    'x' * 1000,
    awkward('name'),
]


def choose_files(browser, action, *paths):
    browser.until(action, lambda: browser.driver.find_element(By.CSS_SELECTOR, f'[data-action="{action}"]')).send_keys(
        '\n'.join(paths)
    )


def fetch(site, url):
    """(status, headers, body) without a token. Links must lead to the object port, not to the dashboard's origin."""
    check(url.startswith(f'http://127.0.0.1:{site.cloud.base + 1}/'), url)
    try:
        with urllib.request.urlopen(url) as answer:
            return answer.status, answer.headers, answer.read()
    except urllib.error.HTTPError as error:
        return error.code, error.headers, error.read()


def uploads(site):
    browser, name = site.browser, awkward('papers')
    browser.open('objects')
    create(browser, '@containers.create', name=name, policy='ec-4-2')
    box = Container(site, name)
    check(box.header('X-Storage-Policy') == 'ec-4-2')
    browser.row(name)
    browser.audit('containers')
    follow(browser, name)
    create(browser, '@objects.createFolder', name=awkward('in'))
    folder = awkward('in') + '/'
    follow(browser, folder)
    browser.find('.crumbs')
    data = os.urandom(3 << 20)
    choose_files(browser, '@objects.upload', site.file('a b%c#.bin', data), site.file('empty', b''))
    browser.row_says(folder + 'a b%c#.bin', '3 MiB')
    browser.act(folder + 'a b%c#.bin', '@objects.download')
    check(site.downloaded('a b%c#.bin') == data == box.read(folder + 'a b%c#.bin'))

    site.file('tree/deep/er/leaf', b'leaf')
    choose_files(browser, '@objects.uploadFolder', os.path.dirname(site.file('tree/top', b'top')))
    site.until(
        'the tree', lambda: (box.read(folder + 'tree/deep/er/leaf'), box.read(folder + 'tree/top')) == (b'leaf', b'top')
    )
    area = browser.find('.drop .rows').rect
    dropped = {'items': [], 'files': [os.path.dirname(site.file('dropped/one', b'one'))], 'dragOperationsMask': 1}
    for kind in 'dragEnter', 'dragOver', 'drop':
        browser.driver.execute_cdp_cmd(
            'Input.dispatchDragEvent',
            {'type': kind, 'x': area['x'] + 50, 'y': area['y'] + area['height'] - 20, 'data': dropped},
        )
    browser.row(folder + 'dropped/')
    check(box.read(folder + 'dropped/one') == b'one')

    for answer in '@objects.closeUpload', '@objects.replace':
        choose_files(browser, '@objects.upload', site.file('empty', b'full'))
        browser.sees('Not replaced')
        check(box.read(folder + 'empty') == b'')
        if answer == '@objects.replace':
            browser.audit('objects')
        browser.press(answer)
    browser.confirm(folder + 'empty')
    site.until('the new content', lambda: box.read(folder + 'empty') == b'full')

    browser.driver.set_network_conditions(latency=0, download_throughput=-1, upload_throughput=1000)
    choose_files(browser, '@objects.upload', site.file('slow', data))
    browser.press('@objects.cancelUpload')
    browser.until('no upload', lambda: '@objects.cancelUpload' not in browser.offered())
    browser.driver.delete_network_conditions()
    check(box.read(folder + 'slow') is None)


def configure(box, name, root, content):
    check(box.s3('PUT', '?' + name, f'<{root}>{content}</{root}>'.encode())[0] == 200)


def unfinished(box):
    return b'<Upload>' in box.s3('GET', '?uploads')[1]


def large_uploads(site):
    """A file of two parts is under the bucket's quota, encryption, lock and keys, like any other."""
    browser = site.browser
    box = Container(site, 'large', X_Versions_Enabled='true', X_Container_Meta_Quota_Bytes='68000000')
    data = os.urandom(1 << 20) * 65
    path = site.file('dump', data)
    keys = s3_client.clients(site.cloud)[0].keys
    kms = s3_client.kms_client(site.cloud, keys)
    key = kms.create_key()['KeyMetadata']['Arn']
    default = f'<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>{key}</KMSMasterKeyID>'
    configure(box, 'encryption', 'ServerSideEncryptionConfiguration',
              f'<Rule><ApplyServerSideEncryptionByDefault>{default}</ApplyServerSideEncryptionByDefault></Rule>')
    retention = '<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>'
    configure(box, 'object-lock', 'ObjectLockConfiguration',
              '<ObjectLockEnabled>Enabled</ObjectLockEnabled>' + retention)
    box.show()

    # The first part would fit into the quota, and would never arrive at this speed.
    browser.driver.set_network_conditions(latency=0, download_throughput=-1, upload_throughput=100000)
    choose_files(browser, '@objects.upload', path)
    browser.sees('quota')
    browser.press('@objects.closeUpload')
    check(not unfinished(box))
    site.api.call('POST', 'object-store', box.path, headers={'X-Remove-Container-Meta-Quota-Bytes': 'x'})
    for end in lambda: browser.press('@objects.cancelUpload'), browser.driver.refresh:
        choose_files(browser, '@objects.upload', path)
        site.until('the upload', lambda: unfinished(box))
        browser.until('its first bytes',
                      lambda: browser.js('return document.querySelector(".uploading progress")?.value'))
        end()
        site.until('the end of the upload', lambda: not unfinished(box))
    browser.driver.delete_network_conditions()

    choose_files(browser, '@objects.upload', path)
    browser.row_says('dump', '65 MiB', 60)
    check(box.s3('GET', '/dump')[1] == data)
    headers = site.api.headers
    check(headers['ETag'].endswith('-2"') and headers['x-amz-object-lock-mode'] == 'GOVERNANCE')
    check(site.api.send('HEAD', 'object-store', box.path + '_segments')[0] == 404)
    kms.disable_key(KeyId=key)
    check(b'KMS.DisabledException' in box.s3('GET', '/dump')[1])


def large_links(site):
    """The container's own key and public access reach all of a large file, and their end revokes it."""
    browser, box = site.browser, Container(site, 'linked')
    data = os.urandom(1 << 20) * 65
    box.show()
    choose_files(browser, '@objects.upload', site.file('film', data))
    browser.row('film', 60)
    url = share(browser, 'film')
    check('temp_url_sig' in url and fetch(site, url)[2] == data)
    follow(browser, 'Settings')
    browser.press('@container.revokeLinks')
    browser.confirm(box.name)
    check(fetch(site, url)[0] == 401)
    create(browser, '@container.makePublic')
    check(fetch(site, url.split('?')[0])[2] == data)


def refuse_removal(site, box, why):
    browser = site.browser
    browser.open('objects')
    browser.act(box.name, '@containers.delete')
    if browser.find('dialog form').find_elements(By.NAME, 'typed'):
        browser.fill(typed=box.name)
    browser.find('dialog .names')
    browser.refused(why)


def earlier_large_files(site):
    """Release 0.5 stored large files as manifests, with their data in NAME_segments."""
    browser, box, holder = site.browser, Container(site, 'old'), Container(site, 'old_segments')
    box.put_segmented('f/big.json', holder, 'part')
    refuse_removal(site, holder, 'The large file "old/f/big.json" has its data here')
    holder.show()
    browser.sees('Large files of other buckets')
    browser.act('part', '@objects.delete')
    browser.refused('The large file')
    box.show()
    do(browser, 'f/', '@objects.renameFolder', name='g')
    box.show('files', 'g/')
    browser.act('g/big.json', '@objects.download')
    check(site.downloaded('big.json') == b'part')
    remove(browser, 'g/big.json', '@objects.delete')
    check(box.names() == holder.names() == [])


def whole_or_nothing(site):
    browser, box = site.browser, Container(site, 'whole', X_Versions_Enabled='true')
    configure(box, 'object-lock', 'ObjectLockConfiguration', '<ObjectLockEnabled>Enabled</ObjectLockEnabled>')
    every = ['a/1', 'a/2', 'b/2', 'z']
    for name in every:
        box.put(name)
    check(box.s3('PUT', '/z?legal-hold', b'<LegalHold><Status>ON</Status></LegalHold>')[0] == 200)
    refuse_removal(site, box, 'Object Lock has a legal hold on "z". Nothing was changed.')
    box.show()
    browser.act('a/', '@objects.renameFolder')
    browser.fill(name='b')
    browser.refused('"b/2" exists already')
    check(box.names() == every)

    # As if the tab had been closed: the page tells later how the job ended.
    request = {'action': 'delete-bucket', 'bucket': box.name}
    site.api.call('POST', 'object-store', '/v1/jobs', request, {'X-Auth-Token': browser.token()})
    browser.driver.refresh()
    browser.sees('legal hold on "z"')
    browser.audit('objects-job')
    browser.press('@objects.closeJob')
    site.until('no job', lambda: site.api.get('object-store', '/v1/jobs')['jobs'] == [])


def paging(site):
    browser, box = site.browser, Container(site, 'many')
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(box.put, [f'{n:03}' for n in range(205)]))
    box.put('199/inner')
    for by_s3 in False, True:
        if by_s3:
            box.deny_deletion()
            browser.driver.refresh()
        box.show()
        browser.row('000')
        browser.press('@table.next')
        browser.row('204')
        check(browser.js('return document.querySelectorAll("tr[data-id]").length') == 6)
        browser.press('@table.previous')
        browser.row('000')
        browser.write(browser.find('[data-find]'), '203')
        browser.row('203')
        browser.gone('000')


def begins_with(browser, *names):
    titles = 'return [...document.querySelectorAll("tr[data-id]")].map(row => row.dataset.title)'
    browser.until(f'the rows {names}', lambda: tuple(browser.js(titles)[:len(names)]) == names)


def sorting(site):
    browser, box = site.browser, Container(site, 'sorted')
    for name, size in ('c-Report', 900), ('a-report', 2000), ('d/report', 1), ('b', 30):
        box.put(name, b'x' * size)
    box.show()
    browser.click('Changed', '.sort')
    begins_with(browser, 'c-Report', 'a-report', 'b', 'd/')
    browser.click('Size', '.sort')
    begins_with(browser, 'b', 'c-Report', 'a-report', 'd/')
    browser.write(browser.find('[data-find]'), 'REPO')
    begins_with(browser, 'd/report', 'c-Report', 'a-report')
    browser.write(browser.find('[data-find]'), 'd/port')
    begins_with(browser, 'd/report')


def millions(site):
    """The page gets a made-up listing of the names 1000000 to 9999999. A later object is larger."""
    browser, box = site.browser, Container(site, 'millions')
    browser.js("""const { fetch } = window
        window.scanned = 0
        window.fetch = async (url, options) => {
            if (!url.includes('/millions?format=json')) return fetch(url, options)
            const { prefix, marker, limit } = Object.fromEntries(new URL(url, location).searchParams)
            const first = marker ? +marker + 1 : +(prefix || '1').padEnd(7, '0')
            const page = Array.from({ length: limit }, (_, i) => first + i)
                .map(n => ({ name: String(n), bytes: n, content_type: '' }))
            window.scanned += limit > 1000
            return Response.json(page.filter(o => o.name.startsWith(prefix)))
        }""")
    box.show()
    browser.row('1000000')
    browser.write(browser.find('[data-find]'), '05432')
    browser.sees('only the first 10,000 names, up to "1009999"')
    begins_with(browser, '1005432')
    check(browser.js('return scanned') == 10)
    browser.audit('objects-scan')
    browser.press('@table.readMore')
    browser.sees('only the first 110,000 names')
    begins_with(browser, '1005432', '1054320')
    check(browser.js('return scanned') == 110)
    browser.click('Match only the start of names', 'label')
    browser.write(browser.find('[data-find]'), '876')
    begins_with(browser, '8760000')
    for _ in range(2):
        browser.click('Size', '.sort')
    begins_with(browser, '8769999', '8769998')
    browser.sees('Covers all 10,000 names')
    browser.sees('The first 5,000 of 10,000')
    browser.press('@table.chooseAll')
    browser.press('@objects.archive')
    browser.sees('A ZIP file holds at most')
    browser.driver.refresh()


def archive(site):
    browser, box = site.browser, Container(site, 'packed')
    paths = {'한 #?': '한 #_', 'A': 'A', 'a': 'a (2)', 'dir': 'dir (2)', 'dir/x': 'dir/x', '../up': '._/up'}
    for name in *paths, 'gone':
        box.put('f/' + name)
    for name in 'f/empty', 'f/hollow/', 'outside':
        box.put(name, b'')
    box.show('files', 'f/')
    browser.row('f/gone')
    browser.press('@table.chooseAll')
    browser.press('@objects.archive')
    browser.sees('Objects: 9.')
    box.send('DELETE', 'f/gone')
    browser.refused('stopped at f/gone')
    browser.gone('f/gone')
    create(browser, '@objects.archive')
    with zipfile.ZipFile(io.BytesIO(site.downloaded('packed.zip'))) as saved:
        found = {path: saved.read(path).decode() for path in saved.namelist()}
    check(found == {'empty': '', 'hollow/': '', **{path: 'f/' + name for name, path in paths.items()}}, found)


def keyboard(site):
    browser, box = site.browser, Container(site, 'typed')
    for name in 'a', 'b/c', 'b/d':
        box.put(name)
    box.show()
    browser.row('b/')
    browser.type('/', 0)
    browser.type(Keys.TAB + Keys.DOWN + Keys.ENTER, 0)
    browser.row('b/c')
    browser.type('/', 0)
    browser.type(Keys.TAB + Keys.SPACE, 0)
    browser.find('.bar [data-action="@objects.delete"]').send_keys(Keys.ENTER)
    browser.find('dialog .names', 'b/c')
    browser.type(Keys.ENTER, 0)
    browser.gone('b/c')
    check(box.names() == ['a', 'b/d'])


def names_in(site, box):
    """Every name is listed, opened, renamed and deleted as itself, and nothing outside its folder is touched."""
    browser = site.browser
    for name in NAMES:
        box.put('f/' + name)
    for name in NAMES:
        box.show('object', 'f/' + name)
        browser.until(
            name,
            lambda name=name: browser.js('return document.querySelector(".preview pre")?.textContent') == 'f/' + name,
        )
    box.show('files', 'f/')
    for folder in 'f/../', 'f/../keep/':
        browser.until(folder, lambda folder=folder: browser.hit(browser.row(folder).find_element(By.TAG_NAME, 'a')))
    check(fetch(site, share(browser, 'f/../keep/plain'))[2] == b'f/../keep/plain')
    box.show('files', 'f/')
    for name in "f/it's (1)*!", 'f/' + awkward('name'):
        check(fetch(site, share(browser, name))[2] == name.encode(), name)
    browser.act('f/a?b', '@objects.rename')
    browser.fill(name='f/a#b')
    browser.refused('exists already')
    do(browser, 'f/a?b', '@objects.rename', name='../' + awkward('moved'))
    check((box.read('f/a?b'), box.read('../' + awkward('moved'))) == (None, b'f/a?b'))
    remove(browser, 'f/..', '@objects.delete')
    left = sorted(set(NAMES) - {'a?b', '..'})
    box.show()
    browser.act('f/', '@objects.renameFolder')
    browser.fill(name='f/g')
    browser.refused('into itself')
    do(browser, 'f/', '@objects.renameFolder', name='g?/..')
    check(box.names('&prefix=f') == [] and all(box.read('g?/../' + name) == ('f/' + name).encode() for name in left))
    browser.act('g?/', '@objects.deleteFolder')
    browser.confirm(*['g?/../' + name for name in left])
    check(box.names() == ['../' + awkward('moved')], box.names())


def names(site):
    keep, box = Container(site, 'keep'), Container(site, '..')
    keep.put('plain')
    names_in(site, box)
    keep.put_segmented('report', keep, 'part')
    box.put_segmented('big', keep, 'part-of-big')
    box.put_segmented('a-big', box, 'z-part')
    box.put('../keep/report')
    box.show()
    site.browser.driver.refresh()
    do(site.browser, 'big', '@objects.rename', name='bigger')
    check(box.read('bigger') == b'part-of-big' and site.api.headers['X-Static-Large-Object'])
    check(fetch(site, share(site.browser, 'bigger'))[2] == b'part-of-big')
    remove_container(site, box, 'bigger')
    check(keep.names() == ['part', 'plain', 'report'], keep.names())


def remove_container(site, box, *named):
    browser = site.browser
    browser.open('objects')
    browser.act(box.name, '@containers.delete')
    if browser.find('dialog form').find_elements(By.NAME, 'typed'):  # The account's counts lag.
        browser.fill(typed=box.name)
    browser.confirm(box.name, *named)
    check(not box.exists())


def names_by_s3(site):
    other, box = Container(site, 'x'), Container(site, 'default:x')
    other.put('f/plain')
    box.deny_deletion()
    names_in(site, box)
    check(box.s3('POST', '/unfinished?uploads')[0] == 200)
    remove_container(site, box)
    check(other.names() == ['f/plain'])


def previews(site):
    browser, box = site.browser, Container(site, 'shown')
    svg = f'<svg xmlns="http://www.w3.org/2000/svg" width="80" height="40"><rect width="80" height="40"/>{SCRIPT}</svg>'
    wave = b'RIFF\x44\x1f\0\0WAVEfmt \x10\0\0\0\1\0\1\0\x40\x1f\0\0\x40\x1f\0\0\1\0\x08\0data\x20\x1f\0\0' + bytes(7968)
    for name, data, kind in (
        ('page.html', SCRIPT.encode(), 'text/html'),
        ('drawing', svg.encode(), 'image/svg+xml'),
        ('dot.png', PNG, 'text/html'),
        ('tone.wav', wave, 'audio/wav'),
        ('long', b'line\n' * 100000, 'text/plain'),
        ('binary', bytes(range(256)), 'text/plain'),
    ):
        box.put(name, data, headers={'Content-Type': kind, 'Content-Disposition': 'inline'})

    def shown(name, css, script):
        box.show('object', name)
        browser.find('h1', name)
        return browser.until(
            name, lambda: browser.js(f'const e = document.querySelector(".preview {css}"); return e && {script}')
        )

    check(shown('page.html', 'pre', 'e.textContent') == SCRIPT)
    browser.press('@objects.download')
    check(site.downloaded('page.html') == SCRIPT.encode())
    check(shown('drawing', 'img', 'e.naturalWidth == 80 && e.src').startswith('data:'))
    browser.audit('object-picture')
    check(shown('dot.png', 'img', 'e.naturalWidth') == 1)
    check(0.9 < shown('tone.wav', 'audio', 'e.duration') < 1.1)
    check(shown('long', 'pre', 'e.textContent.length') == 256 << 10)
    shown('binary', '.empty', 'true')
    check(browser.js('return sessionStorage.ran') is None)


def metadata(site):
    browser, box = site.browser, Container(site, 'described')
    for by_s3 in False, True:
        box.put('note', headers={'X-Object-Meta-Old': '1', 'X-Object-Meta-Kept': '2', 'Cache-Control': 'max-age=5'})
        tags = b'<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>'
        check(box.s3('PUT', '/note?tagging', tags)[0] == 200)
        if by_s3:
            box.deny_deletion()
        box.show('object', 'note')
        browser.driver.refresh()
        do(browser, None, '@objects.metadata', type='text/markdown', pairs={'old': None, 'Who': awkward('me')})
        browser.sees(awkward('me'))
        do(browser, None, '@objects.rename', name='renamed')
        browser.find('h1', 'renamed')
        check(box.read('renamed') == b'note')
        headers = site.api.headers
        check(
            headers['X-Object-Meta-Who'].encode('latin-1').decode() == awkward('me')
            and 'X-Object-Meta-Old' not in headers
        )
        check(
            [headers[name] for name in ('Content-Type', 'Cache-Control', 'X-Object-Meta-Kept')]
            == ['text/markdown', 'max-age=5', '2']
        )
        check(b'<Key>k</Key>' in box.s3('GET', '/renamed?tagging')[1])
        browser.act(None, '@objects.delete')
        browser.confirm('renamed')
        browser.sees('Nothing here yet')
        check(box.names() == [])


def sharing(site):
    browser, box = site.browser, Container(site, awkward('shared'))
    box.put('file')
    box.show()
    url = share(browser, 'file', seconds='1 hour')
    check(fetch(site, url)[1]['Content-Disposition'].startswith('attachment'))
    check(fetch(site, share(browser, 'file', inline=True))[1]['Content-Disposition'].startswith('inline'))
    follow(browser, 'Settings')
    create(browser, '@container.metadata', pairs={'Owner': awkward('me'), 'old': '1'})
    browser.sees(awkward('me'))
    create(browser, '@container.metadata', pairs={'old': None})
    check(box.header('X-Container-Meta-Owner').encode('latin-1').decode() == awkward('me'))
    check(box.header('X-Container-Meta-Old') is None and fetch(site, url)[0] == 200)
    browser.press('@container.revokeLinks')
    browser.confirm(box.name)
    check(fetch(site, url)[0] == 401)
    create(browser, '@container.makePublic')
    public = browser.find('.setting .copy code').text + 'file'
    check(fetch(site, public)[2] == b'file')
    browser.audit('container-settings')
    create(browser, '@container.makePrivate')
    check(fetch(site, public)[0] == 401)


def bucket_policy(site):
    browser, box = site.browser, Container(site, 'guarded')
    box.put('keep/this')
    box.show('settings')
    browser.press('@container.editPolicy')
    browser.fill(policy='{"Statement": 1}')
    browser.refused('statement is not valid')
    create(browser, '@container.editPolicy')
    check(json.loads(box.s3('GET', '?policy')[1])['Statement'][0]['Effect'] == 'Deny')
    browser.find('.setting pre')
    browser.audit('container-policy')
    box.show('files', 'keep/')
    browser.act('keep/this', '@objects.delete')
    browser.refused('Access denied')
    choose_files(browser, '@objects.upload', site.file('by s3', b'data'))
    browser.act('keep/by s3', '@objects.download')
    check(site.downloaded('by s3') == b'data' and box.names() == ['keep/by s3', 'keep/this'])
    url = share(browser, 'keep/this')
    check('X-Amz-Signature' in url and fetch(site, url)[1]['Cache-Control'] == 'no-store')
    follow(browser, 'Settings')
    browser.press('@container.revokeLinks')
    browser.confirm('guarded')
    check(fetch(site, url)[0] == 403)
    browser.press('@container.deletePolicy')
    browser.confirm('guarded')
    check(box.s3('GET', '?policy')[0] == 404)


def self_service(site):
    browser, box = site.browser, Container(site, 'served')
    box.put('file')
    check(box.s3('POST', '/forgotten?uploads')[0] == 200)
    box.show('settings')
    create(browser, '@container.quota', mib=3)
    check(box.header('X-Container-Meta-Quota-Bytes') == str(3 << 20))
    browser.find('.meter progress')
    create(browser, '@container.quota', mib='')
    check(box.header('X-Container-Meta-Quota-Bytes') is None)
    browser.press('@bucketKeys.create')
    browser.fill(name='uploader', writes=True)
    browser.submit()
    browser.sees('Copy the secret key now')
    browser.press('@dialog.close')
    browser.row_says('uploader', 'read and write')
    browser.row_says('uploader', site.user('member')[0])
    browser.audit('container-keys')
    policy = {'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': 's3:GetObject', 'Resource': '*'}]}
    more = {'Action': 'PutUserPolicy', 'UserName': 'uploader', 'PolicyName': 'more',
            'PolicyDocument': json.dumps(policy)}
    form = {'Content-Type': 'application/x-www-form-urlencoded'}
    site.api.call('POST', 'object-store', '/', urllib.parse.urlencode(more | {'Version': '2010-05-08'}).encode(), form)
    remove(browser, 'uploader', '@bucketKeys.delete')
    browser.gone('uploader')
    remove(browser, 'forgotten', '@container.abortUpload')
    check(b'forgotten' not in box.s3('GET', '?uploads')[1])


def versions(site):
    browser, name = site.browser, awkward('doc')

    def rows(count):
        return browser.until(f'{count} versions', lambda: len(titles_of(browser)) == count and titles_of(browser))

    for box in Container(site, 'history'), Container(site, 'history-s3'):
        if box.name == 'history-s3':
            box.deny_deletion()
        box.put(name, b'first')
        box.show('settings')
        create(browser, '@container.keepVersions')
        check(box.header('X-Versions-Enabled') == 'True')
        box.put(name, b'second')
        box.show('object', name)
        browser.act(rows(2)[1], '@versions.download')
        # The browser chooses the name, which ends in .crdownload until the file is whole.
        [saved] = site.until('a download', lambda: glob.glob(site.cloud.dir + '/downloads/doc*[!d]'))
        check(site.downloaded(os.path.basename(saved)) == b'first')
        do(browser, rows(2)[1], '@versions.restore')
        check(box.read(name) == b'first')
        remove(browser, rows(3)[1], '@versions.delete')
        rows(2)
        browser.audit('object')
        browser.act(None, '@objects.delete')
        browser.confirm(name)
        check(box.read(name) is None)
        follow(browser, 'Versions')
        marker = rows(3)[0]
        browser.audit('versions')
        browser.resize(NARROW)
        browser.row_says(rows(3)[1], ':')  # Its time.
        browser.resize(WIDE)
        browser.act(marker, '@versions.undelete')
        site.until('the object', lambda box=box: box.read(name) == b'first')
        follow(browser, 'Settings')
        create(browser, '@container.suspendVersions')
        check(box.header('X-Versions-Enabled') == 'False')
        remove_container(site, box, name)


def both_stores(site, name, **headers):
    """A bucket that the page reaches by Swift, and one that it reaches by S3."""
    boxes = Container(site, name, **headers), Container(site, name + '-s3', **headers)
    boxes[1].deny_deletion()
    return boxes


def titles_of(browser):
    return browser.js('return [...document.querySelectorAll("tr[data-id]")].map(e => e.dataset.title)')


def suspended_versions(site):
    """Each change that replaces the version "null" names it first."""
    browser = site.browser

    def sizes(box, name):
        listed = site.api.get('object-store', f'{box.path}?format=json&versions&prefix={name}')
        return [version['bytes'] for version in listed if version['name'] == name and version['bytes']]

    def warns(text, submit=True):
        browser.until(text, lambda: text in browser.find('dialog').text)
        (browser.submit if submit else browser.cancel)()

    for box in both_stores(site, 'suspended'):
        for name in 'deleted', 'moved', 'hidden', 'f/deep/x':
            box.put(name, b'1')
        box.set_versioning('Enabled')
        for name in 'deleted', 'moved', 'doc', 'f/deep/x':
            box.s3('PUT', '/' + name, b'22')  # Swift would give the first version an ID.
        box.s3('DELETE', '/hidden')
        box.set_versioning('Suspended')
        box.put('doc', b'333')
        box.show('object', 'doc')
        browser.act(browser.until('2 versions', lambda: titles_of(browser)[1:])[0], '@versions.restore')
        warns('The current content of doc (3 B')
        check(sizes(box, 'doc') == [2, 2])

        box.show()
        choose_files(browser, '@objects.upload', site.file('doc', b'4444'), site.file('hidden', b'4444'))
        browser.press('@objects.replace')
        browser.sees('The current content of doc (2 B')
        check(sizes(box, 'hidden') == [1])
        warns('An older version of hidden (1 B', submit=False)
        browser.press('@objects.closeUpload')
        browser.act('deleted', '@objects.delete')
        is_lost = box.name.endswith('-s3')
        check(('An older version of deleted (1 B' in browser.find('dialog .names').text) == is_lost)
        browser.submit()
        check(sizes(box, 'deleted') == ([2] if is_lost else [2, 1]))
        browser.act('moved', '@objects.rename')
        browser.fill(name='hidden')
        browser.sees('An older version of hidden (1 B')
        warns('An older version of moved (1 B')
        check(sizes(box, 'moved') == sizes(box, 'hidden') == [2])
        for action in '@objects.renameFolder', '@objects.deleteFolder':
            browser.act('f/', action)
            if action == '@objects.renameFolder':
                browser.fill(name='g')
            warns('An older version of f/deep/x (1 B', submit=False)
    box.show('object', 'f/deep/x')
    browser.act(None, '@objects.metadata')
    warns('An older version of f/deep/x (1 B', submit=False)


# Keeps the page's listings of versions waiting, and notes them. The folder f/ gets this many versions, if any.
HOLD_VERSIONS = '''const send = window.fetch, [count] = arguments
window.walks = []
window.unstub = () => { window.fetch = send }
window.fetch = async (url, options) => {
    const query = new URL(url, location).searchParams, prefix = query.get('prefix')
    if (!query.has('versions') || (count && prefix !== 'f/')) return send(url, options)
    walks.push({prefix, signal: options.signal})
    if (!count) return new Promise(() => {})
    return new Response(`<ListVersionsResult>${'<DeleteMarker/>'.repeat(count)}</ListVersionsResult>`)
}'''

# Keeps the page's deletions waiting until release() is called.
HOLD_DELETIONS = '''const send = window.fetch
const released = new Promise(resolve => window.release = () => resolve(window.fetch = send))
window.held = 0
window.fetch = async (url, options) => {
    if (options?.method === 'DELETE') await (held++, released)
    return send(url, options)
}'''


def long_previews(site):
    browser, box = site.browser, Container(site, 'previews', X_Versions_Enabled='true')

    def walks_become(wanted):
        """(prefix, whether the walk is stopped)"""
        script = 'return walks.map(walk => [walk.prefix, !!walk.signal?.aborted])'
        browser.until(str(wanted), lambda: browser.js(script) == wanted)

    box.put('f/x')
    box.set_versioning('Suspended')
    box.show()
    browser.js(HOLD_VERSIONS, 0)
    browser.act('f/', '@objects.renameFolder')
    browser.fill(name='g')
    walks_become([['f/', False], ['g/', False]])
    browser.fill(name='h')
    walks_become([['f/', False], ['g/', True], ['h/', False]])
    browser.cancel()
    walks_become([['f/', True], ['g/', True], ['h/', True]])
    browser.js('unstub()')

    browser.js(HOLD_VERSIONS, 200001)
    browser.act('f/', '@objects.renameFolder')
    browser.fill(name='g')
    browser.sees('Any content of f/ that was stored without versioning')
    browser.submit()
    browser.js('unstub()')
    check(box.names() == ['g/x'])


def undelete_during_uploads(site):
    """In a suspended bucket, an upload takes over the version ID of the marker that the page has listed."""
    browser, box = site.browser, Container(site, 'overtaken', X_Versions_Enabled='true')
    contents = {'f/empty': b'', 'f/full': b'new', 'f/quiet': b'f/quiet'}
    for name in contents:
        box.put(name)
    box.set_versioning('Suspended')
    for name in contents:
        check(box.s3('DELETE', '/' + name)[0] == 204)
    box.show('versions')
    browser.act('f/', '@versions.undelete')
    browser.sees('Objects: 3.')
    browser.js(HOLD_DELETIONS)
    browser.send()
    browser.until('three deletions', lambda: browser.js('return held') == 3)
    for name in 'f/empty', 'f/full':
        check(box.s3('PUT', '/' + name, contents[name])[0] == 200)
    browser.js('release()')
    browser.sees('Objects brought back')
    check({name: box.read(name) for name in contents} == contents)
    browser.sees('Objects brought back: 1')


def undeleted_folders(site):
    browser = site.browser
    for box, count in zip(both_stores(site, 'undeleted', X_Versions_Enabled='true'), (510, 1)):
        inside = sorted(['f/a', 'f/sub/b', 'f/sub/deep/' + awkward('c'), *(f'f/many/{n}' for n in range(count))])
        box.put_all([*inside, 'f/live', 'fx', 'top'])
        box.put('f/a', b'newest')
        job = {'action': 'delete-folder', 'bucket': box.name, 'name': 'f/'}
        path = '/v1/jobs/' + site.api.call('POST', 'object-store', '/v1/jobs', job)['job']['id']
        site.until('the deletion', lambda path=path: site.api.get('object-store', path)['job']['state'] == 'done')
        box.put('f/live', b'again')
        for name in 'f/sub/b', 'fx', 'top', 'top':  # Two of them get a second marker.
            check(box.s3('DELETE', '/' + name)[0] == 204)
        box.put('f/sub/unmarked')
        box.set_versioning('Suspended')
        box.send('DELETE', 'f/sub/unmarked')  # Swift lists no marker for this.
        inside.append('f/sub/unmarked')
        box.show('versions')
        browser.act('f/', '@versions.undelete')
        browser.sees(f'Objects: {len(inside)}.')
        browser.submit()
        check(box.names() == sorted([*inside, 'f/live']))
        check((box.read('f/a'), box.read('f/live')) == (b'newest', b'again'))
        browser.press('@table.chooseAll')
        create(browser, '@versions.undelete')
        check(box.names()[-2:] == ['fx', 'top'])


def moves(site):
    browser, box = site.browser, Container(site, 'moves')
    box.put_all(['one.txt', 'a/two.txt', 'taken/one.txt'])
    box.show('object', 'one.txt')
    browser.act(None, '@objects.rename')
    browser.fill(name='taken/')
    browser.send()
    browser.sees('"taken/one.txt" exists already')
    browser.fill(name='/archive/')
    browser.submit()
    browser.find('.crumbs a', 'archive/')
    check(box.names() == ['a/two.txt', 'archive/one.txt', 'taken/one.txt'])
    do(browser, None, '@objects.rename', name='/')
    box.show()
    do(browser, 'a/', '@objects.renameFolder', name='taken/')
    do(browser, 'taken/', '@objects.renameFolder', name='new/')
    do(browser, 'one.txt', '@objects.rename', name='new/a/')
    create(browser, '@objects.createFolder', name='/made/')
    check(box.names() == ['made/', 'new/a/one.txt', 'new/a/two.txt', 'new/one.txt'])


def bucket_retry(site):
    browser, taken = site.browser, Container(site, 'taken', X_Storage_Policy='ec-4-2')
    browser.open('objects')
    browser.press('@containers.create')
    browser.fill(name='taken')
    browser.until('the default policy', lambda: browser.find('dialog select').get_attribute('value') == 'replicated-3')
    browser.send()
    browser.sees('taken exists already')
    browser.fill(name='free', policy='ec-4-2')
    browser.submit()
    check(taken.header('X-Storage-Policy') == Container(site, 'free').header('X-Storage-Policy') == 'ec-4-2')


def network_cut(site):
    browser, driver, box = site.browser, site.browser.driver, Container(site, 'cut')
    files = {f'{n:02}': os.urandom(1 << 16) for n in range(30)}  # More than may fail.

    def begin(*paths):
        box.show()
        driver.set_network_conditions(latency=0, download_throughput=-1, upload_throughput=5000)
        choose_files(browser, '@objects.upload', *paths)
        browser.until('the first bytes', lambda: browser.js('return document.querySelector("progress")?.value'))
        browser.open('volumes')

    def cut():
        driver.set_network_conditions(offline=True, latency=0, download_throughput=-1, upload_throughput=-1)

    def retry():
        browser.until('a notice', lambda: 'The cloud does not answer' in browser.find('.notice.uploading').text)
        driver.delete_network_conditions()
        browser.audit('upload-notice')
        browser.click('Retry', '.notice button')

    try:
        begin(*(site.file('cut/' + name, data) for name, data in files.items()))
        cut()
        retry()
        browser.sees('Uploaded 30')
        check(all(box.read(name) == data for name, data in files.items()) and 'Retry' not in browser.text())

        large = os.urandom(1 << 20) * 65
        begin(site.file('cut/large', large))
        cut()
        retry()
        site.until('the large file', lambda: 'large' in box.names())
        check(box.read('large') == large and not unfinished(box))

        # A connection that goes silent reports no error.
        begin(site.file('cut/silent', files['00'] * 16))
        browser.js('const { now } = Date; let calls = 0; Date.now = () => now() + 200000 * calls++; window.now = now')
        browser.find('.notice.uploading')
        browser.js('Date.now = window.now')
        retry()
        site.until('the file', lambda: box.read('silent') == files['00'] * 16)
    finally:
        driver.delete_network_conditions()
        driver.refresh()


def link_expiry(site):
    """A link lasts as long as was chosen, also if the browser's clock is two hours slow."""
    browser = site.browser
    browser.js('const { now } = Date; Date.now = () => now() - 7200000')
    for box, refusal in zip(both_stores(site, 'expiring'), (401, 403)):
        box.put('file')
        box.show()
        before = int(time.time())
        url = share(browser, 'file', seconds='1 hour')
        query = dict(urllib.parse.parse_qsl(url.partition('?')[2]))
        check(query.get('X-Amz-Expires') == '3600'
              or before - 1 <= int(query['temp_url_expires']) - 3600 <= time.time())
        check(fetch(site, url)[2] == b'file')
        browser.act('file', '@objects.share')
        browser.js('arguments[0].add(new Option("1 second", 1))', browser.find('dialog select'))
        browser.fill(seconds='1 second')
        browser.submit()
        brief = browser.find('dialog .copy code').text
        browser.dismiss()
        site.until('the expiry', lambda brief=brief, refusal=refusal: fetch(site, brief)[0] == refusal)
        check(fetch(site, url)[0] == 200 and (refusal == 401 or b'expired' in fetch(site, brief)[2]))
    browser.driver.refresh()


def key_retry(site):
    """The network fails at the last step, and the retry asks for less."""
    browser, box = site.browser, Container(site, 'keyed')
    box.put('file')
    box.show('settings')
    browser.js("""const { fetch } = window
        window.fetch = (url, options) => {
            window.cut ??= options?.body?.get?.('Action') === 'CreateAccessKey' || undefined
            return window.cut ? Promise.reject(new TypeError()) : fetch(url, options)
        }""")
    browser.press('@bucketKeys.create')
    browser.fill(name='twice', writes=True)
    browser.send()
    browser.find('dialog .trouble')
    browser.js('window.cut = false')
    browser.fill(writes=False)
    browser.submit()
    browser.find('dialog .copy.block')
    _, access, secret = (code.text for code in browser.driver.find_elements(By.CSS_SELECTOR, 'dialog .facts code')[:3])
    s3 = s3_client.client(site.cloud, access, secret)
    check(s3.get_object(Bucket='keyed', Key='file')['Body'].read() == b'file')
    s3_client.fails('AccessDenied', s3.put_object, Bucket='keyed', Key='new')
    browser.driver.refresh()


def find(browser, text):
    browser.write(browser.find('[data-find]'), text)


def subfolders(site):
    browser, name = site.browser, '2026/tax/' + awkward('Invoice')
    for box in both_stores(site, 'nested'):
        box.put_all([name, '2026/invoices/a', '2026/invoices/b', 'invoice', 'other'])
        box.show()
        browser.row('other')
        find(browser, 'INVOICE')
        browser.until('the matches', lambda: titles_of(browser) == ['2026/invoices/', name, 'invoice'])
    remove(browser, name, '@objects.delete')
    check(name not in box.names())
    browser.open('search')
    find(browser, 'tax invoice')
    browser.row_says(name, 'nested')
    browser.hit(browser.row(name).find_element(By.TAG_NAME, 'a'))
    browser.find('.crumbs a', 'tax/')
    browser.sees('ETag')


def large_subfolders(site):
    """The page gets a made-up listing in which the subfolder a/ has no end."""
    browser, box = site.browser, Container(site, 'endless')
    box.put_all(['a/1000000', 'z-1000007'])
    Container(site, 'small').put('far/down/needle')
    browser.js("""const { fetch } = window
        window.listed = 0
        window.fetch = async (url, options) => {
            if (!url.includes('/endless?format=json') || url.includes('delimiter')) return fetch(url, options)
            const { marker, limit } = Object.fromEntries(new URL(url, location).searchParams)
            const first = +marker?.slice(2) + 1 || 0
            window.listed += limit - 1
            return Response.json(Array.from({ length: limit }, (_, i) => (
                { name: 'a/' + (Math.max(first, 1000000) + i), bytes: 1, content_type: '' })))
        }""")
    box.show()
    find(browser, '1000007')
    browser.sees('its subfolders only up to "a/1009999"')
    check(titles_of(browser) == ['a/1000007', 'z-1000007'] and browser.js('return listed') == 10000)
    browser.open('search')
    find(browser, 'needle')
    browser.row('far/down/needle')
    check(browser.find('.coverage').text.endswith('search there: endless'))
    check(browser.js('return listed') <= 30000)
    browser.audit('search-partial')
    browser.driver.refresh()


def other_projects(site):
    browser, demo = site.browser, Api(site.api.port).log_in('demo', demo_password(site.cloud), 'demo')
    demo.call('POST', 'network', '/networks', {'network': {'name': 'their-network'}})
    demo.call('POST', 'network', '/routers', {'router': {'name': 'their-router'}})
    demo.call('POST', 'image', '/images', {'name': 'their-image', 'visibility': 'private'})
    demo.call('POST', 'image', '/images', {'name': 'their-community', 'visibility': 'community'})
    demo.call('PUT', 'object-store', f'/v1/AUTH_{demo.project}/their-bucket')
    volumes = {name: demo.call('POST', 'volume', '/volumes', {'volume': {'name': name, 'size': 1}})['volume']['id']
               for name in ('their-volume', 'their-binned')}
    site.until('the volumes', lambda: {v['status'] for v in demo.get('volume', '/volumes/detail')['volumes']}
               == {'available'})
    demo.call('POST', 'volume', '/snapshots',
              {'snapshot': {'name': 'their-snapshot', 'volume_id': volumes['their-volume']}})
    demo.call('DELETE', 'volume', '/volumes/' + volumes['their-binned'])
    site.until('the bin', lambda: demo.named('compute', '/recycle-bin/entries', 'their-binned')
               and not demo.named('volume', '/volumes', 'their-binned'))
    kinds = 'binned', 'bucket', 'community', 'image', 'network', 'router', 'snapshot', 'volume'
    browser.open('search')
    find(browser, 'their-')
    browser.sees('Nothing matches')
    site.log_in('admin')
    for page in 'all-projects', 'search':
        browser.open(page)
        find(browser, 'their- demo')
        browser.until(page, lambda: titles_of(browser) == ['their-' + kind for kind in kinds])
        browser.row_says('their-binned', 'Volume in the recycle bin')
        check(not browser.js('return document.querySelector("main .trouble")'), browser.text())
        browser.audit(page)
    follow(browser, 'their-binned')
    browser.find('h1', 'All projects')
    browser.sees('1 of 1')
    browser.act('their-binned', '@everywhere.open')
    browser.find('h1', 'Recycle bin')
    browser.row_says('their-binned', 'demo')


def replication(site):
    browser, box, name = site.browser, Container(site, awkward('mirrored'), X_Versions_Enabled='true'), awkward('rule')
    far = s3_client.clients(site.cloud)[0]
    add_target(site.cloud.data, 'mirror', endpoint_of(site.cloud), far.keys, '--all-projects')
    destination = versioned(far)
    box.put('a<&/old')

    def stored():
        return box.s3('GET', '?replication')[1].decode()

    box.show('replication')
    create(browser, '@replication.add', name=name, target='mirror', bucket=destination, prefix='a<&')
    browser.row_says(name, 'mirror/' + destination)
    browser.until('the existing object is copied', lambda: far.list_objects_v2(Bucket=destination)['KeyCount'])
    browser.audit('replication')
    remove(browser, name, '@replication.off')
    browser.row_says(name, 'disabled')
    check('Disabled' in stored() and 'a&lt;&amp;' in stored(), stored())
    browser.act(name, '@replication.on')
    browser.until('the rule is enabled', lambda: 'Disabled' not in stored())
    remove(browser, name, '@replication.delete')
    check(box.s3('GET', '?replication')[0] == 404)


def lifecycle(site):
    browser, box, name = site.browser, Container(site, awkward('aging')), awkward('rule')
    tagged = (
        '<Rule><ID>tagged</ID><Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter><Status>Enabled</Status>'
        '<Expiration><Days>9</Days></Expiration></Rule>'
    )
    check(box.s3('PUT', '?lifecycle', f'<LifecycleConfiguration>{tagged}</LifecycleConfiguration>'.encode())[0] == 200)

    def stored():
        return box.s3('GET', '?lifecycle')[1].decode()

    box.show('lifecycle')
    create(browser, '@lifecycle.add', name=name, prefix='logs/<&', expire=30, abort=2, move=7, storage='ec-4-2')
    check(
        all(
            part in stored() for part in ('logs/&lt;&amp;', '<Days>30<', '<DaysAfterInitiation>2<', 'ec-4-2', '<Key>k<')
        ),
        stored(),
    )
    do(browser, name, '@lifecycle.edit', expire='', noncurrent=5)
    check('<Days>30<' not in stored() and '<NoncurrentDays>5<' in stored() and '<Days>7<' in stored(), stored())
    check('@lifecycle.edit' not in browser.offered('tagged'), 'the form would lose the tag')
    browser.act('tagged', '@lifecycle.off')
    browser.row_says('tagged', 'disabled')
    check('Disabled' in stored() and '<Key>k<' in stored())
    browser.audit('lifecycle')
    remove(browser, 'tagged', '@lifecycle.on')
    check('Disabled' not in stored())
    for rule in name, 'tagged':
        remove(browser, rule, '@lifecycle.delete')
    check(box.s3('GET', '?lifecycle')[0] == 404)


def roles(site):
    browser, plain, guarded = (
        site.browser,
        Container(site, 'read', X_Versions_Enabled='true'),
        Container(site, 'read-s3'),
    )
    guarded.deny_deletion()
    for box in plain, guarded:
        box.put('held')
    site.log_in('admin')
    guarded.show()
    browser.act('held', '@objects.delete')
    browser.refused('Access denied')
    site.log_in('reader')
    browser.open('objects')
    browser.row('read')
    only_looks(browser)
    for box in plain, guarded:
        for path, seen in (
            ((), 'held'),
            (('object', 'held'), 'Preview'),
            (('lifecycle',), 'Rules'),
            (('settings',), 'Bucket policy'),
        ):
            box.show(*path)
            browser.sees(seen)
            only_looks(browser, '@objects.download', '@objects.archive', '@versions.download')


if __name__ == '__main__':
    main(
        [
            uploads,
            large_uploads,
            large_links,
            earlier_large_files,
            whole_or_nothing,
            paging,
            sorting,
            millions,
            archive,
            keyboard,
            names,
            names_by_s3,
            previews,
            metadata,
            sharing,
            bucket_policy,
            self_service,
            versions,
            suspended_versions,
            long_previews,
            undelete_during_uploads,
            undeleted_folders,
            moves,
            bucket_retry,
            network_cut,
            link_expiry,
            key_retry,
            subfolders,
            large_subfolders,
            other_projects,
            lifecycle,
            replication,
            roles,
        ],
        role='member',
    )
