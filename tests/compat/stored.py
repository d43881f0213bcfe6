"""Reads the data directory of a stopped cloud by docs/formats, without the program. Journals are not replayed."""
import collections
import contextlib
import ctypes
import ctypes.util
import struct
from pathlib import Path

ROCKSDB = ctypes.CDLL(ctypes.util.find_library('rocksdb'))
TOMBSTONE = 1
Row = collections.namedtuple('Row', 'ballot live value')
Segment = collections.namedtuple('Segment', 'number removed')


def rocksdb(name, *args, returns=ctypes.c_void_p):
    function = getattr(ROCKSDB, 'rocksdb_' + name)
    function.restype = returns
    result = function(*(ctypes.c_size_t(arg) if isinstance(arg, int) else arg for arg in args))
    return ctypes.c_void_p(result) if returns is ctypes.c_void_p else result


def checked(name, *args):
    error = ctypes.c_char_p()
    result = rocksdb(name, *args, ctypes.byref(error))
    assert not error.value, error.value
    return result


@contextlib.contextmanager
def opened(folder, writable=False):
    args = rocksdb('options_create'), bytes(Path(folder, 'index'))
    db = checked('open', *args) if writable else checked('open_for_read_only', *args, 0)
    try:
        yield db
    finally:
        rocksdb('close', db)


def read_index(folder):
    """All keys and values of a drive or of the control store."""
    def part(name):
        size = ctypes.c_size_t()
        return ctypes.string_at(rocksdb(name, cursor, ctypes.byref(size)), size.value)

    entries = {}
    with opened(folder) as db:
        cursor = rocksdb('create_iterator', db, rocksdb('readoptions_create'))
        rocksdb('iter_seek_to_first', cursor)
        while rocksdb('iter_valid', cursor, returns=ctypes.c_bool):
            entries[part('iter_key')] = part('iter_value')
            rocksdb('iter_next', cursor)
        checked('iter_get_error', cursor)
        rocksdb('iter_destroy', cursor)
    return entries


def write_index(folder, entries):
    with opened(folder, writable=True) as db:
        for key, value in entries.items():
            checked('put', db, rocksdb('writeoptions_create'), key, len(key), value, len(value))
        checked('flush', db, rocksdb('flushoptions_create'))


def varint(data, at):
    value = shift = 0
    while data[at] & 128:
        value, shift, at = value | (data[at] & 127) << shift, shift + 7, at + 1
    return value | data[at] << shift, at + 1


def fields(message):
    """A protobuf message as a list of values for each field number."""
    found, at = collections.defaultdict(list), 0
    while at < len(message):
        tag, at = varint(message, at)
        if tag & 7 in (0, 2):
            value, at = varint(message, at)
        if tag & 7:
            size = value if tag & 7 == 2 else {1: 8, 5: 4}[tag & 7]
            value, at = message[at:at + size], at + size
        found[tag >> 3].append(value)
    return found


class Stored:
    def __init__(self, data):
        self.drives = {drive: read_index(drive) for drive in sorted(Path(data).glob('drive*'))}
        self.control = {key[1:]: value for key, value in read_index(Path(data, 'control')).items() if key[:1] == b'd'}
        self.rows = {}   # By shard and name: the newest value of any replica.
        for key, head in self.entries(b'r'):
            row = Row(struct.unpack_from('<QI', head, 20), not head[1] & TOMBSTONE, fields(head[80:]))
            if row.ballot > self.rows.get((key[:16], key[16:]), [(0, 0)])[0]:
                self.rows[key[:16], key[16:]] = row

    def entries(self, kind):
        """Of all drives, without the kind's byte."""
        return [(key[1:], value) for index in self.drives.values() for key, value in index.items() if key[:1] == kind]

    def values(self, prefix=b''):
        """The RowValue of each live row whose name begins so."""
        return [row.value for (_, name), row in self.rows.items() if row.live and name.startswith(prefix)]

    def metas(self, prefix):
        return [fields(meta) for value in self.values(prefix) for meta in value[2]]

    def extents(self):
        return [fields(extent) for value in self.values() for extent in value[4]]

    def passage(self, passage):
        """The bytes that it points to, in the first MiB of a replicated blob."""
        offset, size = struct.unpack_from('<II', passage, 32)
        assert offset + size <= 1 << 20
        drive, place = next((drive, place) for drive, index in self.drives.items() for key, place in index.items()
                            if key[:17] == b'b' + passage[:16] and key[18:] == bytes(4))
        with open(drive / ('volumes/%08d.vol' % int.from_bytes(place[:4], 'little')), 'rb') as file:
            file.seek(int.from_bytes(place[4:9], 'little'))
            record = file.read(int.from_bytes(place[12:], 'little'))
        assert record[:4] == b'RSCK' and record[8:24] == passage[:16]
        return record[struct.unpack_from('<H', record, 6)[0] + offset:][:size]

    def segment_table(self, volume):
        """The version of a volume's checkpoint, and the pages of its table, oldest first."""
        head = fields(self.rows[bytes.fromhex(volume.replace('-', '')), b'\0bh'].value[2][0])
        roots = self.passage(fields(head[8][0])[2][0])
        magic, version, count, pages = struct.unpack_from('<4sH2xII', roots)
        assert magic == b'RSDC'
        return version, [self.passage(roots[16 + 12 * count + 56 * n:]) for n in range(pages)]


def page_entries(page):
    at = 0
    while at < len(page):
        group, listed = struct.unpack_from('<Q27xQ', page, at)
        at += 43
        for n in (n for n in range(64) if listed >> n & 1):
            longer = page[at + 4] & 128
            yield Segment(group * 64 + n, bool(longer) and page[at + 9:at + 11] == bytes(2))
            at += 11 if longer else 9
