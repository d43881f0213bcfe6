// test/parts.test.ts - what can be tested without a browser: errors of all services, quoting, sizes, places in the drawing.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { resetSecondFactor } from '../src/account/second-factor'
import { findEntries, matches, resultOf, widerSearch } from '../src/activity/find'
import { sentenceOf } from '../src/activity/sentence'
import { irregular } from '../src/activity/vocabulary'
import type { Entry } from '../src/api/activity'
import type { User } from '../src/api/identity'
import { errorOf, url } from '../src/base/api'
import { bytes, instant } from '../src/base/format'
import { swiftPath } from '../src/base/path'
import { explainReason } from '../src/base/refusal'
import { shellQuote } from '../src/base/save'
import { withoutZeros } from '../src/base/sparse'
import { undoable } from '../src/base/steps'
import { speak } from '../src/base/words'
import { pathsOf } from '../src/objects/archive'
import { timeLeft, toleranceText } from '../src/operator/cluster'
import { csvCell } from '../src/operator/usage'
import { settled } from '../src/pages/settled'
import { place, Topology } from '../src/pages/topology'

test('errors say the sentence of each service', () => {
    const forms: [string, string][] = [
        ['{"error": {"code": 401, "message": "No token.", "title": "Unauthorized"}}', 'No token.'],
        ['{"itemNotFound": {"code": 404, "message": "Volume x could not be found."}}', 'Volume x could not be found.'],
        ['{"NeutronError": {"type": "InUse", "message": "The network is in use.", "detail": ""}}', 'The network is in use.'],
        ['{"message": "Not allowed.<br /><br />\\n\\n\\n", "code": "403 Forbidden", "title": "Forbidden"}', 'Not allowed.'],
        ['{"errors": [{"status": 409, "title": "Conflict", "detail": "Another one was quicker."}]}', 'Another one was quicker.'],
        ['<html><h1>Not Found</h1><p>The resource could not be found.</p></html>', 'The resource could not be found.'],
        ['{"code": -2, "error": "there is no drive 9"}', 'there is no drive 9'],
        ['only administrators may see this\n', 'only administrators may see this'],
        ['', 'The service answered with status 500.'],
    ]
    for (const [body, text] of forms) assert.equal(errorOf(500, body, 'req-1').message, text)
    assert.equal(errorOf(500, '', 'req-1').request, 'req-1')
})

test('a quota is named in the language of the user, also without its header', () => {
    const forms: [string, string][] = [
        ['Quota exceeded for instances: Requested 1, but already used 2 of 2 instances', '“Servers” is too small: 2 of 2 in use, and 1 more needed.'],
        ["SnapshotLimitExceeded: Maximum number of snapshots allowed (0) exceeded for quota 'snapshots'.", '“Snapshots” is too small for this.'],
        ["VolumeLimitExceeded: Maximum number of volumes allowed (2) exceeded for quota 'volumes'.", '“Volumes” is too small for this.'],
        ['VolumeSizeExceedsAvailableQuota: Requested volume or snapshot exceeds allowed gigabytes quota. Requested 8G, quota is 3G and 2G has been consumed.', '2 of 3 in use, and 8 more'],
        ['The upload exceeds the quota of the bucket or the project.', "of the project's objects” is too small for this."],
        ['Image quota exceeded.', '“Images” is too small for this.'],
        ["Retrying: The upload exceeds the project's quota.", '“Object storage” is too small for this.'],
    ]
    for (const [said, text] of forms) {
        speak('ko')
        assert.doesNotMatch(explainReason(said), /[a-z]{3}/)
        speak('en')
        assert.ok(explainReason(said).includes(text) && explainReason(said).endsWith('a higher quota.'), explainReason(said))
        assert.equal(errorOf(413, said, '').message, explainReason(said))
    }
    assert.deepEqual(['the volume is gone', null].map(explainReason), ['the volume is gone', ''])
    assert.match(errorOf(413, '', '', 'name=image_size_total&used=2049&limit=1&needed=0').message, /already exceeded: 2,049 in use, and the limit is 1\./)
})

test('names stay text in a shell and in a spreadsheet', () => {
    for (const word of ['plain', '', "it's", 'a b', '$(id)', '`id`', '"\\', '한\n', '~', '*'])
        assert.equal(execFileSync('sh', ['-c', 'printf %s ' + shellQuote(word)], { encoding: 'utf8' }), word)
    assert.deepEqual(['=1+1', 'a,"b"', -1].map(csvCell), ['"\'=1+1"', '"a,""b"""', '-1'])
})

test('tolerances and times left in words', () => {
    assert.equal(toleranceText({ drives: 2, hosts: 1, zones: 0, regions: 0 }), '2 drives or 1 machine')
    assert.equal(toleranceText({ drives: 0, hosts: 0, zones: 0, regions: 0 }), 'no failure')
    assert.deepEqual([-1, 90, 7200].map(timeLeft), ['time left not known yet', 'about 90 seconds left', 'about 2 hours left'])
})

test('every name reaches Swift unchanged after the browser has parsed its URL', () => {
    const parts = ['', '.', '..', '...', '%2e', '%2E%2e', '%', '?', '#', '\\', '..\\', ' ', '.\t.', '\n', 'a', '한']
    for (const container of parts.slice(1))
        for (const name of parts.flatMap(a => [a, ...parts.flatMap(b => [`${a}/${b}`, `${a}/${b}/${a}`])])) {
            const parsed = new URL(url('object-store', swiftPath('/v1/a', container, name)), 'http://localhost')
            assert.equal(decodeURIComponent(parsed.pathname), `/api/object-store/v1/a/${container}/${name}`)
        }
    for (const name of ['.', '..', '%2e.', '../servers/1']) assert.throws(() => url('compute', '/os-keypairs/' + name), /cannot be used/)
})

const entryOf = (fields: Partial<Entry>): Entry => ({ id: '', time: '', kind: 'change', action: '', result: 'ok', user: 'demo', name: 'wiki', ...fields })
const ofIam = (action: string, subject?: string, name?: string): Partial<Entry> => ({ service: 'iam', action, subject, name })
const sentences: [Partial<Entry>, string][] = [
    [ofIam('AddUserToGroup', 'bob', 'bob: staff'), 'demo added the user bob to the group staff'],
    [ofIam('AttachGroupPolicy', 'staff', 'staff: arn:aws:iam::aws:policy/Full'), 'demo attached the policy Full to the group staff'],
    [ofIam('DetachRolePolicy', 'ci'), 'demo detached the policy from the role ci'],
    [ofIam('DeleteGroupPolicy', 'staff', 'staff: logs'), 'demo deleted the policy logs of the group staff'],
    [ofIam('CreateAccessKey', 'bob'), 'demo created the access key of the user bob'],
    [ofIam('DeleteAccessKey', undefined, 'AK7'), 'demo deleted the access key AK7 of the user demo'],
    [ofIam('DeleteUserPermissionsBoundary', 'bob'), 'demo deleted the permissions boundary of the user bob'],
    [ofIam('SetDefaultPolicyVersion', 'arn:aws:iam::1:policy/logs'), 'demo changed the default version of the policy logs'],
    [{ action: 'volume:delete', result: 'accepted' }, 'demo deleted the volume wiki'],
    [{ action: 'delete_floatingip', result: 'refused' }, 'demo could not delete the floating IP wiki'],
    [{ action: 'os_compute_api:os-remote-consoles' }, 'demo opened the console of the server wiki'],
    [{ action: 'os_compute_api:os-server-tags:delete' }, 'demo deleted tags of the server wiki'],
    [{ action: 'os_compute_api:os-keypairs:create' }, 'demo created the key pair wiki'],
    [{ action: 'DeleteBucketCors', service: 's3', name: undefined, request: 'DELETE /pail' }, 'demo deleted the CORS rules of the bucket pail'],
    [{ action: 'create_metering_label' }, 'demo created the metering label wiki'],
    [{ action: 'cluster:control-backups', name: undefined }, 'demo backed up the control store'],
    [{ action: 'container.put', service: 'swift', name: undefined, request: 'PUT /v1/a/%ED%95%9C' }, 'demo created the bucket 한'],
    [{ action: 'snapshot:update_status' }, 'demo ran “snapshot update status” wiki'],
    [{ action: 'cluster:targets/add', name: undefined, detail: 'name="far"' }, 'demo added the target far'],
    [{ action: 'cluster:hosts/drain', name: undefined, detail: 'host="h3" on=true' }, 'demo started the drain of the host h3'],
    [{ action: 'cluster:hosts/drain', name: undefined, detail: 'host="h3" on=false' }, 'demo stopped the drain of the host h3'],
    [{ action: 'cluster:maintenance', name: undefined, detail: 'node=2 on=true force=true' }, 'demo enabled the maintenance mode: node=2 force=true'],
    [{ action: 'cluster:maintenance', name: undefined, detail: 'on=7', result: 'refused' }, 'demo could not change the maintenance mode: on=7'],
    [{ action: 'cluster:drives/fail', name: undefined, detail: 'device=4' }, 'demo marked the drive 4 as failed'],
    [{ action: 'cluster:drives/add', detail: 'device=4 path="/a  b"' }, 'demo added the drive wiki: device=4 path="/a  b"'],
    [{ action: 'identity:create_credential', name: undefined, request: 'POST /v3/users/u/totp' }, 'demo created the second factor'],
    [{ action: 'identity:delete_credential', name: undefined, request: 'POST /v3/users/u/totp/remove' }, 'demo deleted the second factor'],
    [{ kind: 'login', action: 'auth.v1', result: 'refused', user: undefined }, 'Somebody could not log in'],
    [{ kind: 'cluster', action: 'server.done', step: 'compute_terminate_instance' }, 'The cloud deleted the server wiki'],
    [{ kind: 'cluster', action: 'backup.failed', step: 'verify', result: 'failed', detail: 'backup=78b6 why="no way"' }, 'The cloud could not verify the backup wiki: no way'],
    [{ kind: 'cluster', action: 'device.failed', name: undefined, subject: '3', detail: 'device=3 path="/srv/a"' }, 'Drive 3 failed: /srv/a'],
]

test('entries of the activity log read as sentences', () => {
    for (const [fields, sentence] of sentences) assert.equal(sentenceOf(entryOf(fields)), sentence)
})

test('each word that an entry shows finds the entry, in each language', () => {
    const all = [...sentences.map(([fields]) => fields), ...[...irregular.keys()].map(action => ({ action })), { kind: 'health', action: 'drive_down', result: 'warning' }]
    for (const language of ['ko', 'en'] as const) {
        speak(language)
        const searches = new Map<string, string>()
        for (const entry of all.map(entryOf)) {
            const shown = `${sentenceOf(entry)} ${resultOf(entry)}`, stored = Object.values(entry).join(' ').toLowerCase()
            for (const find of shown.split(' ')) {
                if (!searches.has(find)) searches.set(find, widerSearch(find))
                const asked = searches.get(find)!.toLowerCase().split(' ')
                assert.ok(matches(entry, find) && asked.every(word => word.split('|').some(one => stored.includes(one))), `${find} in ${shown}`)
            }
        }
    }
    assert.equal(widerSearch('done wiki'), 'wiki done|ok')
    assert.ok(!matches(entryOf({ action: 'identity:revoke_token', result: 'refused' }), 'done'))
})

test('a search has no more alternatives than the server takes', () => {
    const word = (count: number) => Array.from({ length: count }, (_, i) => `z${10 + i}`).join('|')
    assert.equal(widerSearch('wiki ' + word(31)), 'wiki ' + word(31))
    assert.equal(widerSearch('wiki ' + word(32)), 'wiki')
})

test('the refresh of a long search takes one request, and shows new entries', async context => {
    const log = Array.from({ length: 1000 }, (_, i) => entryOf({ id: `${5000 - i}`, name: i % 99 ? 'wiki' : 'rare' }))
    const { mock } = context.mock.method(globalThis, 'fetch', async (address: string) => {
        const marker = new URLSearchParams(address.split('?')[1]).get('marker')
        const entries = log.filter(e => !marker || e.id < marker).slice(0, 200)
        return Response.json({ entries, next: entries[199]?.id ?? null, running: [], complete: true })
    })
    const { signal } = new AbortController()
    const first = await findEntries('', 'rare', signal)
    assert.equal(mock.callCount(), 6)
    log.unshift(entryOf({ id: '5001', name: 'rare' }))
    const second = await findEntries('', 'rare', signal, first)
    assert.equal(mock.callCount(), 7)
    assert.deepEqual(second.entries, log.filter(e => e.name === 'rare'))
    await findEntries('', 'rare', signal, { ...second, complete: false })
    assert.equal(mock.callCount(), 13)
})

test('sizes and times', () => {
    assert.deepEqual([0, 1023, 1536, 10 * 2 ** 30, null].map(bytes), ['0 B', '1,023 B', '1.5 KiB', '10 GiB', ''])
    assert.equal(instant('2026-12-01T08:00:00.000000')?.toISOString(), '2026-12-01T08:00:00.000Z')   // Without a zone it is UTC.
    assert.equal(instant('2026-12-01T08:00:00+09:00')?.toISOString(), '2026-11-30T23:00:00.000Z')
    assert.equal(instant('nonsense'), null)
})

test('devices that would lie on each other get rows of their own', () => {
    const device = (id: string, ...networks: number[]) =>
        ({ id, name: id, kind: 'server' as const, href: '', links: networks.map(n => ({ network: String(n), address: '' })) })
    const placed = place([device('router', 0, 2), device('a', 0), device('b', 1), device('c', 2), device('alone')], Number)
    assert.deepEqual(placed.map(p => [p.device.id, p.first, p.row]), [['router', 0, 0], ['a', 0, 1], ['b', 1, 1], ['c', 2, 0], ['alone', 0, 2]])
})

test('the drawing looks at each port and subnet a few times, however many networks there are', () => {
    let looks = 0
    const networks = Array.from({ length: 200 }, (_, n) => ({ id: `n${n}`, name: `n${n}` }))
    const parts = [...networks, networks[7]].map(({ id }) =>
        ({ get network_id() { looks++; return id }, device_id: id, fixed_ips: [], cidr: `cidr-of-${id}` }))
    const drawn = JSON.stringify(Topology({ networks, subnets: parts, routers: [], servers: [], ports: parts }))
    assert.ok(looks < 10 * parts.length, `${looks} looks`)
    assert.equal(drawn.match(/cidr-of[^"]*/)?.[0], 'cidr-of-n7, cidr-of-n7')   // The network with the most ports is first.
})

test('a sparse upload has every byte of the file, and no block of zeros', async () => {
    const MIB = 2 ** 20
    const marks = [0, 2 * MIB - 1, 2 * MIB + 4096, 3 * MIB + 6]
    for (let chosen = 0; chosen < 2 ** marks.length; chosen++) {
        const file = Buffer.alloc(3 * MIB + 7)
        const set = marks.filter((_, i) => (chosen >> i) & 1)
        for (const at of set) file[at] = 1
        const sparse = await withoutZeros(new Blob([file]), () => {}, new AbortController().signal)
        const body = Buffer.from(await sparse.arrayBuffer())
        const parts = []
        for (let at = 8; at < body.length; ) {
            const [zeros, data] = [at, at + 8].map(from => Number(body.readBigUInt64BE(from)))
            assert.ok(zeros + data > 0)
            parts.push(Buffer.alloc(zeros), body.subarray(at + 16, at + 16 + data))
            at += 16 + data
        }
        assert.equal(Number(body.readBigUInt64BE(0)), file.length)
        assert.ok(Buffer.concat(parts).equals(file))
        assert.ok(body.length < set.length * MIB + 100)
    }
    await assert.rejects(withoutZeros(new Blob(['x']), () => {}, AbortSignal.abort()), { name: 'AbortError' })
})

test('names in a ZIP file stay apart on any file system', () => {
    const paths = {
        a: 'a', 'a.': 'a_', 'a ': 'a_ (2)', 'ab:c': 'ab_c', 'NUL.txt': '_NUL.txt', 'com1/x': '_com1/x', console: 'console',
        '\u00e9': '\u00e9', 'e\u0301': 'e\u0301 (2)', '../up': '._/up', '/root': '_/root',
        ['x'.repeat(300) + '.txt']: 'x'.repeat(235) + '_.txt', ['x'.repeat(301) + '.txt']: 'x'.repeat(235) + '_.txt (2)',
        ['한'.repeat(100) + '/in']: '한'.repeat(79) + '_/in',
    }
    const objects = Object.keys(paths).map(name => ({ name })) as Parameters<typeof pathsOf>[0]
    assert.deepEqual(pathsOf(objects, ''), Object.values(paths))
})

test('the wait for a clone outlasts a failed poll, and ends at a refusal or Cancel', async context => {
    const statuses = [503, 200, 404, 200]
    context.mock.method(globalThis, 'fetch', async () => new Response('{"point": {"status": "ready"}}', { status: statuses.shift() }))
    assert.deepEqual(await settled('compute', '/p', 'point', 'clone.slow'), { status: 'ready' })
    await assert.rejects(settled('compute', '/p', 'point', 'clone.slow'), { status: 404 })
    await assert.rejects(settled('compute', '/p', 'point', 'clone.slow', AbortSignal.abort()), { name: 'AbortError' })
})

test('the reset of a second factor leaves other options of the user alone', async context => {
    let sent = ''
    context.mock.method(globalThis, 'fetch', async (_: unknown, request: RequestInit) => {
        sent = String(request.body)
        return new Response('{"credentials": []}')
    })
    await resetSecondFactor({ id: 'u', options: { multi_factor_auth_self_service: true } } as User)
    assert.deepEqual(JSON.parse(sent).user.options, { multi_factor_auth_enabled: null, multi_factor_auth_rules: null })
})

test('cancelled work tells what it could not take back', async () => {
    const cancelled = async () => AbortSignal.abort().throwIfAborted()
    await assert.rejects(undoable(cancelled, async () => {}), { name: 'AbortError' })
    await assert.rejects(undoable(cancelled, () => Promise.reject(new Error('It stays.'))), { name: 'Error', message: /It stays/ })
})
