"""Finds each kind of data that release 0.2 added in the files of a stopped cloud, so that no sample is hollow."""
import collections
import re

from stored import Stored, fields, page_entries

# Fields of proto/*.proto.
EXTENT_DEVICES, EXTENT_SHARE, EXTENT_OWNER_SUFFIX = 8, 11, 12
SHARE_HOLDERS, EVENT_INTENT, DISK_WRAPPED_KEY, DISK_ENCRYPTED_VIEW, DISK_REWRITE_BELOW = 1, 18, 15, 16, 17
ZSTD_MAGIC = bytes.fromhex('28b52ffd')
EVENT_ROW = re.compile(rb'e\0.{15}', re.S)
CONTROL_PREFIXES = ('barbican/secret/', 'barbican/container/', 'nova-firmware/', 'ring-piece/',
                    *('neutron/%s/' % kind for kind in ('lb', 'sealed', 'firewall-group', 'gbp-group')))
# A degraded write keeps the code of its policy.
NOT_SINCE_0_3 = ('a segment with fewer data fragments',)
# Documents of containers, and headers of objects.
SETTINGS = ('notification', 'lifecycle-minimum', 'swift-archive', 'swift-quoted-etags', 'x-symlink-target-etag')


def is_page_log(version, stored_pages):
    """Later pages replace entries of earlier ones, and remove segments. Version 2 compresses its pages."""
    if version == 2:
        return any(page.startswith(bytes(8) + ZSTD_MAGIC) for page in stored_pages)
    pages = [list(page_entries(page)) for page in stored_pages]
    listings = collections.Counter(entry.number for page in pages for entry in page)
    return any(entry.removed and listings[entry.number] > 1 for page in pages for entry in page)


def events(stored):
    return [fields(row.value[2][0]) for (_, name), row in stored.rows.items() if row.live and EVENT_ROW.fullmatch(name)]


def has_intent(stored):
    return any(event[EVENT_INTENT] for event in events(stored))


def census(data, names):
    """Whether each kind is there, by its name."""
    stored = Stored(data)
    shares, disks, extents = stored.metas(b'\0s'), stored.metas(b'\0bh'), stored.extents()
    metas = b''.join(meta for value in stored.values() for meta in value[2])
    places = [place for _, place in stored.entries(b'b')]
    return {
        'a share row with several holders': any(len(share[SHARE_HOLDERS]) > 1 for share in shares),
        'a share row of a multipart object': any(extent[EXTENT_OWNER_SUFFIX] for extent in extents),
        'a copy that holds a share': any(extent[EXTENT_SHARE] for extent in extents),
        'a queued event': any(not event[EVENT_INTENT] for event in events(stored)),
        'an event with an intent': has_intent(stored),
        'a webhook target': any(name == b'hook' and row.live for (_, name), row in stored.rows.items()),
        'inline data in blob files': all(any(drive.glob('index/*.blob')) for drive in stored.drives) and
        any(len(value) >= 1024 for _, value in stored.entries(b'd')),
        'a segment table that is a log of pages': is_page_log(*stored.segment_table(names['page_log'])),
        'an encrypted disk': any(disk[DISK_WRAPPED_KEY] and disk[DISK_ENCRYPTED_VIEW] for disk in disks),
        'a migrated disk': any(disk[DISK_REWRITE_BELOW] for disk in disks),
        'a backup with manifest 2': any(re.match(rb'{\s*"format": ?"ringstack-backup",\s*"version": ?2,', value)
                                        for _, value in stored.entries(b'd')),
        'a segment with fewer data fragments': any(place[10:12] == bytes([3, 128 + 2]) for place in places),
        'two fragments on one drive': any(len(set(devices)) < len(devices)
                                          for extent in extents for devices in extent[EXTENT_DEVICES]),
        'shard records that count hidden rows': any(int.from_bytes(record[28:32], 'little') > 1
                                                    for _, record in stored.entries(b's')),
        'a ring in pieces': any(key.startswith(b'ring/') and b'RSTKLARG' in value
                                for key, value in stored.control.items()),
        **{prefix: any(key.startswith(prefix.encode()) for key in stored.control) for prefix in CONTROL_PREFIXES},
        **{setting: setting.encode() in metas for setting in SETTINGS},
    }


def is_since_0_3(names):
    return 'sent' in names


def missing(data, names):
    given_up = NOT_SINCE_0_3 if is_since_0_3(names) else ()
    return [kind for kind, found in census(data, names).items() if not found and kind not in given_up]
