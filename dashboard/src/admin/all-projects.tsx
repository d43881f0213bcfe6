// The resources of every project: #/all-projects has all of them, /TAB one kind, and /id/ID one resource.
import { useMemo } from 'preact/hooks'
import { call, get, list } from '../api/client'
import type { AnyBackup } from '../api/recovery'
import type { Stored } from '../api/volume'
import { lastCutList, LIST_MAX, type Service } from '../base/api'
import { bytes, when } from '../base/format'
import { useGathered } from '../base/gathered'
import { go, link } from '../base/route'
import { enter, projects, session } from '../base/session'
import { known, t, type Word } from '../base/words'
import type { Health } from '../operator/cluster'
import { addressesOf, listBuckets, type Listed, LISTS, ownerOf, type Thing } from '../pages/findable'
import { withBeneath, wrapping } from '../pages/narrow'
import { kindWords } from '../pages/recovery'
import { perform, Trouble } from '../ui/notices'
import { Head, State, Tabs } from '../ui/parts'
import { type Column, Table } from '../ui/table'
import { projectNames } from './identity'
import { accountOf } from './quota-sets'

const GIB = 2 ** 30,
    ACCOUNTS_AT_ONCE = 4

interface Resource {
    id: string
    name?: string | null
    kind: string
    owner: string
    page: string[] // Where its project sees it.
    status?: string
    bytes?: number
    time?: string | null
    place?: string | null // Addresses and host, or a target.
}
type Row = Resource & { project: string }
type Names = Map<string, string>

async function servers(signal: AbortSignal): Promise<Resource[]> {
    type Server = Thing & { tenant_id: string; status: string; created: string; 'OS-EXT-SRV-ATTR:host'?: string | null }
    const found = await list<Server>('compute', '/servers/detail?all_tenants=1', 'servers', signal)
    return found.map(s => ({
        id: s.id,
        name: s.name,
        kind: t('server'),
        owner: s.tenant_id,
        page: ['servers', s.id],
        status: s.status,
        time: s.created,
        place: [addressesOf(s), s['OS-EXT-SRV-ATTR:host']].join(' '),
    }))
}

const factsOf = ({ id, name, status, size, created_at }: Stored) => ({
    id,
    name,
    status,
    bytes: size * GIB,
    time: created_at,
})

async function volumes(signal: AbortSignal): Promise<Resource[]> {
    type Volume = Stored & { 'os-vol-tenant-attr:tenant_id': string }
    const found = await list<Volume>('volume', '/volumes/detail?all_tenants=1', 'volumes', signal)
    return found.map(v => ({
        ...factsOf(v),
        kind: t('volume'),
        owner: v['os-vol-tenant-attr:tenant_id'],
        page: ['volumes', v.id],
    }))
}

async function volumeBackups(signal: AbortSignal): Promise<Resource[]> {
    type Backup = Stored & { 'os-backup-project-attr:project_id': string; 'ringstack:target'?: string }
    const found = await list<Backup>('volume', '/backups/detail?all_tenants=1', 'backups', signal)
    return found.map(b => ({
        ...factsOf(b),
        kind: t('jobs.backup'),
        owner: b['os-backup-project-attr:project_id'],
        page: ['backups'],
        place: b['ringstack:target'],
    }))
}

async function backups(signal: AbortSignal): Promise<Resource[]> {
    const found = await list<AnyBackup & { project_id: string | null }>(
        'compute',
        '/backups?all_tenants=1',
        'backups',
        signal,
    )
    return found
        .filter(b => b.project_id)
        .map(b => ({
            id: b.id,
            name: [...new Set([b.source_name || b.source_id, b.name])].filter(Boolean).join(' · '),
            kind: t('everywhere.backupOf', { kind: t(kindWords[b.source_type]) }),
            owner: b.project_id!,
            page: ['all-backups', b.source_id],
            status: b.status,
            bytes: b.bytes,
            time: b.taken_at,
            place: b.target,
        }))
}

// Only health knows the projects that were deleted and still own something.
async function deletedProjects(signal: AbortSignal, warn: (error: Error) => void): Promise<string[]> {
    const health = await get<Health>('cluster', '/health', signal).catch(warn)
    const count = health?.unlisted?.orphaned_resources
    if (count) warn(new Error(t('everywhere.moreDeleted', { count })))
    const findings = health?.checks.filter(check => check.name === 'orphaned_resources') ?? []
    return findings.flatMap(({ subject_id: id }) => (id ? [id] : []))
}

interface AllBuckets {
    buckets: { project_id: string; name: string; bytes?: number }[]
    cut: boolean
    failed: { project_id: string; error: string }[]
}

// The cluster API lists the existing projects in one request. Swift lists the deleted ones, an account at a time.
async function buckets(signal: AbortSignal, existing: Names, warn: (error: Error) => void): Promise<Resource[]> {
    const [listed, deleted] = await Promise.all([
        call<AllBuckets>('cluster', 'POST', '/projects/buckets', {}, { signal }),
        deletedProjects(signal, warn),
    ])
    const waiting = deleted.values()
    const work = async () => {
        for (const project_id of waiting) {
            if (signal.aborted || listed.buckets.length >= LIST_MAX) return
            try {
                for (const b of await listBuckets(signal, accountOf(project_id)))
                    listed.buckets.push({ project_id, name: b.id, bytes: b.bytes })
            } catch (error) {
                listed.failed.push({ project_id, error: (error as Error).message })
            }
        }
    }
    await Promise.all(Array.from({ length: ACCOUNTS_AT_ONCE }, work))
    if (listed.cut || listed.buckets.length >= LIST_MAX) lastCutList.set('buckets')
    if (listed.failed.length) {
        const { project_id, error } = listed.failed[0]
        const counts = { failed: listed.failed.length, all: existing.size + deleted.length }
        warn(new Error(t('failedFor', { ...counts, name: existing.get(project_id) ?? project_id, reason: error })))
    }
    return listed.buckets.map(({ project_id: owner, name, bytes }) => ({
        id: name,
        name,
        bytes,
        kind: t('saved.bucket'),
        owner,
        page: ['objects', name],
    }))
}

interface Kind {
    tab?: string
    word: Word
    service: Service
    load: typeof buckets
}

const withoutTab = ({ word, service, path, key, page, everywhere, kindOf }: Listed): Kind => ({
    word,
    service,
    load: async signal =>
        (await list<Thing>(service, path + everywhere, key, signal)).map(thing => ({
            id: thing.id,
            name: thing.name || thing.floating_ip_address,
            kind: kindOf?.(thing) ?? t(word),
            owner: ownerOf(thing),
            page: page(thing),
            status: thing.status,
            time: thing.created_at,
            place: addressesOf(thing),
        })),
})

export const resourceLink = (id: string): string => link('all-projects', 'id', id)

export const EVERY_KIND: Kind[] = [
    { tab: 'servers', word: 'servers', service: 'compute', load: servers },
    { tab: 'volumes', word: 'volumes', service: 'volume', load: volumes },
    { tab: 'buckets', word: 'buckets', service: 'object-store', load: buckets },
    { tab: 'backups', word: 'backups', service: 'compute', load: backups },
    { tab: 'volume-backups', word: 'volumeBackups', service: 'volume', load: volumeBackups },
    ...LISTS.map(withoutTab),
]

async function openInProject({ owner, project, page }: Row) {
    // An admin's recycle bin has the entries of all projects.
    if (owner !== session.value?.project?.id && page[0] !== 'recycle-bin') {
        if (!(await projects()).some(own => own.id === owner)) throw new Error(t('everywhere.noRole', { project }))
        await enter(owner)
    }
    go(...page)
}

const nameOf = (row: Row): string => row.name || row.id
const kindColumn: Column<Row> = { word: 'kind', value: row => row.kind, minor: true }
const timeColumn: Column<Row> = { word: 'created', value: row => row.time, show: row => when(row.time), minor: true }

function Resources({ tab, id }: { tab: string; id?: string }) {
    const loadingNames = useMemo(() => projectNames(), [])
    const found = useGathered(
        EVERY_KIND.filter(kind => !tab || id || kind.tab === tab),
        async (kind, signal, warn): Promise<Row[]> => {
            const names = await loadingNames
            return (await kind.load(signal, names, warn))
                .filter(one => !id || one.id === id)
                .map(one => ({
                    ...one,
                    project: names.get(one.owner) ?? one.owner,
                }))
        },
    )
    return (
        <>
            {found.errors.map(error => (
                <Trouble key={error.message} error={error} />
            ))}
            <Table
                name="all-projects"
                live={found}
                id={row => `${row.id} ${row.owner} ${row.kind}`}
                title={nameOf}
                empty="nothingFound"
                actions={[
                    { id: '@everywhere.open', word: 'everywhere.open', go: row => perform(() => openInProject(row)) },
                ]}
                columns={[
                    withBeneath(wrapping<Row>({ word: 'name', value: nameOf, wide: true }), kindColumn, timeColumn),
                    wrapping<Row>({ word: 'project', value: row => row.project }),
                    wrapping(kindColumn),
                    {
                        word: 'state',
                        value: row => known('state', row.status),
                        show: row => <State state={row.status} />,
                        minor: true,
                    },
                    wrapping<Row>({ word: 'everywhere.place', value: row => row.place, minor: true }),
                    { word: 'size', value: row => row.bytes, show: row => bytes(row.bytes), right: true, minor: true },
                    timeColumn,
                ]}
            />
        </>
    )
}

export function AllProjects({ path: [tab = '', id] }: { path: string[] }) {
    const tabs = EVERY_KIND.flatMap((kind): [string, Word][] => (kind.tab ? [[kind.tab, kind.word]] : []))
    return (
        <>
            <Head title={t('allProjects')} />
            <Tabs tabs={[['', 'everywhere.everything'], ...tabs]} at={tab} base={link('all-projects')} />
            <Resources key={id ?? tab} tab={tab} id={id} />
        </>
    )
}
