"""Reads the backups of buckets as docs/formats/protection.md describes them, without the product."""
import base64
import collections
import hmac

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from testkit.cloud import check

CHUNK, IN_PACK_MAX = 4 << 20, 512 << 10


def derive(key, text):
    return hmac.digest(key, text, 'sha256')


def unseal(key, name, body):
    return AESGCM(derive(key, body[8:24])).decrypt(body[24:36], body[36:], bytes.fromhex(name[-32:]))


class Message:
    """Protobuf fields by number. all[N] has every value, and message[N] the last or 0."""

    def __init__(self, data):
        self.data, self.at, self.all = data, 0, collections.defaultdict(list)
        while self.at < len(data):
            number, kind = divmod(self.varint(), 8)
            self.all[number].append(self.take({1: 8, 5: 4}.get(kind) or self.varint()) if kind else self.varint())

    def take(self, size):
        self.at += size
        return self.data[self.at - size:self.at]

    def varint(self):
        byte = self.take(1)[0]
        return byte if byte < 128 else byte - 128 + (self.varint() << 7)

    def __getitem__(self, number):
        return self.all[number][-1] if self.all[number] else 0

    def each(self, number):
        return [Message(one) for one in self.all[number]]


def catalog(recovery_key, objects):
    """The ProtectedBucket of each bucket's name. 'objects' has the bodies at the target 'far'."""
    digits = bytes.maketrans(b'0123456789ABCDEFGHJKMNPQRSTVWXYZ', b'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567')
    secret = base64.b32decode(recovery_key.strip()[4:].replace(b'-', b'').translate(digits))[:20]
    key = derive(derive(secret, b'ringstack recovery auth'), b'bucket-backup ' + b'0' * 32 + b' far')
    folder = f'/bucket-catalog/{derive(key, b"series")[:16].hex()}/'
    records = [Message(unseal(key, name, body)) for name, body in objects.items() if folder in name]
    return {record[3].decode(): record for record in records}


class Snapshot:
    """An indexed one, read whole. 'versions' has (name, bytes), and 'keys' what it needs of each kind."""

    def __init__(self, record, objects, age=0):
        self.record, self.objects, self.versions, self.edges = record, objects, [], []
        self.keys, self.packs, self.packed_bytes = collections.defaultdict(set), {}, 0
        ref = record.each(7)[age]
        plain = self.read('snapshot', ref[1])
        check(plain[0] == 0x0f, 'the snapshot is flat')
        self.walk(Message(Message(plain[1:])[4] or b''))
        check((ref[3], ref[4]) == (len(self.versions), sum(len(body) for _, body in self.versions)))

    def needs(self):
        return set().union(*self.keys.values())

    def read(self, kind, name):
        key = f'site/bucket-backups/{self.record[1].decode()}/{name.hex()}'
        self.keys[kind].add(key)
        return unseal(self.record[6], key, self.objects[key])

    def walk(self, node):
        for child in node.each(1):
            before, plain = len(self.versions), self.read('node' if child[3] else 'page', child[1])
            self.edges += child[4].decode(), child[5].decode()
            if child[3]:
                self.walk(Message(plain))
            else:
                self.add_page(Message(plain), {data[1] for data in child.each(13)})
            check((child[2], child[4].decode(), child[5].decode(), child[9]) ==
                  (len(plain), self.versions[before][0], self.versions[-1][0], len(self.versions) - before))

    def add_page(self, page, indexed):
        used = set()
        for version in page.each(1):
            name, size, body = version[1].decode(), version[4], version[6] or b''
            if version[9]:
                pack = Message(version[9])[1]
                self.packs[pack] = self.packs.get(pack) or self.read('pack', pack)
                body = self.packs[pack][version[10]:version[10] + size]
                self.packed_bytes += size
                used.add(pack)
            elif version[7]:
                for number in range(-(-size // CHUNK)):
                    text = b'\0' + version[7] + number.to_bytes(8, 'big')
                    body += self.read('chunk', derive(derive(self.record[6], b'ids'), text)[:16])
                used.add(version[7])
            if bool(version[8]) != bool(self.versions and self.versions[-1][0] == name):
                check(False, f"'older' is wrong for {name}")
            self.versions.append((name, body))
        check(used == indexed)
