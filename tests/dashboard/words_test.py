#!/usr/bin/env tests/python
"""The dashboard's texts: both languages have each word that the pages use, with the same places for values, and none too many."""
import glob
import json
import os
import re
import sys

from testkit.cloud import TOP

SOURCE = os.path.join(TOP, 'dashboard/src')
COMPUTED = 'state.', 'did.', 'didNot.', 'the.', 'event.', 'kept.', 'flow.', 'ops.usageOf.'   # The pages put these names together.
# What Korean writes in Latin letters too: names of products, formats, units, keys and roles.
TERMS = set("""
ACL ACME API ARN ASCII AWS CA CD CIDR CLI CORS CPU CSV DHCP DNS ETag HTTP HTTPS IAM ICMP ID IKE IP IPsec IPv4 IPv6 ISO JSON KMS MAC MTU NAT OAuth
OVA OVF PCI PEM PKCS QR RAID ROM S3 SDK SNAT SSD SSE SSH STARTTLS TCP TLS TOTP UDP UEFI URL UTC VPN ZIP KiB MiB GiB p99
Go JavaScript Microsoft MinIO MkDocs Proxmox Python Ringstack Swift VE aws boto3 cloud-init debian gzip libvirt make openrc openstack ping qcow2 raw
rclone ringstack s3cmd ssh swift ubuntu xz Ctrl Esc Shift admin member reader root compute control proxy storage
""".split())
# A place for a value, a quoted command or setting, an option, and whatever has the marks of a URL, path or identifier.
CODE = re.compile(r"\{\w+\}|'[ -&(-~]+'|--[\w-]+|[!-~]*(?:[/_=]|\w[.:]+\w|\.[a-z])[!-~]*", re.ASCII)
failed = 0


def test(name, wrong):
    global failed
    print('%s %s' % ('not ok' if wrong else 'ok', name))
    for w in sorted(wrong):
        print('# ' + w)
    failed += bool(wrong)


def table(language):
    pairs = []
    for path in glob.glob(os.path.join(SOURCE, 'words', '*%s.json' % language)):
        with open(path, encoding='utf-8') as f:
            pairs += json.load(f, object_pairs_hook=list)
    test('%s: no word is there twice' % language, {k for i, (k, _) in enumerate(pairs) if k in dict(pairs[:i])})
    return dict(pairs)


en, ko = table('en'), table('ko')
code = ''.join(open(f, encoding='utf-8').read() for f in glob.glob(SOURCE + '/**/*.ts*', recursive=True))
# t('x'), and names of words in tables: word: 'x', hint: 'x', button: 'x', empty="x" and the like. Every quoted name counts as used.
called = set(re.findall(r"\bt\('([\w.]+)'", code)) | set(re.findall(r"\b(?:word|hint|keeps): '([\w.]+)'", code))
quoted = set(re.findall(r"""['"]([A-Za-z][\w.]*)['"]""", code))
places = lambda text: sorted(re.findall(r'\{\w+\}', text))

test('each word that is used is there', called - set(en))
test('each word that is there is used', {w for w in en if w not in quoted and not w.startswith(COMPUTED)})
test('Korean has all of English, and nothing else', set(en) ^ set(ko))
test('no text is empty', {w for t in (en, ko) for w, text in t.items() if not text.strip()})
test('values have their places in both', {w for w in set(en) & set(ko) if places(en[w]) != places(ko[w])})
english = lambda text: [w for w in re.findall(r'\b[A-Za-z][A-Za-z0-9]+(?:-[a-z]+)*', CODE.sub(' ', text), re.ASCII) if w not in TERMS]
test('the search for English finds it', {text for text in ('webhook 전송', 'Deny를', 'HOST 이름', '{name} failed.') if not english(text)})
test('Korean has no English but TERMS and quoted code', {'%s: %s' % (w, ' '.join(english(text))) for w, text in ko.items() if english(text)})
sys.exit(1 if failed else 0)
