// One list of all that the project has, to find something by its name, ID or address. An admin's has every project.
import { useEffect, useMemo } from 'preact/hooks'
import { EVERY_KIND, resourceLink } from '../admin/all-projects'
import { projectNames } from '../admin/identity'
import { get, list } from '../api/client'
import type { Service } from '../base/api'
import { number } from '../base/format'
import { useGathered } from '../base/gathered'
import { link } from '../base/route'
import { isAdmin, session } from '../base/session'
import { t, type Word } from '../base/words'
import { folderLink, objectLink } from '../objects/actions'
import { sampleBuckets } from '../objects/scan'
import { Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import { type Column, Table } from '../ui/table'
import {
    addressesOf,
    ALL_TENANTS,
    listBuckets,
    listed,
    type Listed,
    listPage,
    LISTS,
    ownerOf,
    ownPage,
    type Thing,
} from './findable'

const BUCKETS_NAMED_MAX = 20

interface Row {
    key: string
    name: string
    kind: string
    href: string
    addresses?: string | null
    project?: string // If it is another one.
    bucket?: string // Of an object or folder.
    isPartial?: boolean // A bucket with objects that are not among the rows.
}

interface Kind {
    word: Word
    service: Service
    load: (signal: AbortSignal, warn: (error: Error) => void) => Promise<Row[]>
}

const isForeign = (owner: string): boolean => !!owner && owner !== session.value?.project?.id

function kindOf({ word, service, path, key, page, everywhere, kindOf: named }: Listed): Kind {
    const own = session.value!.project!.id
    const query = everywhere || service === 'identity' ? '' : '?project_id=' + own
    // An admin's list of images has those of other projects too.
    const belongs = (thing: Thing) => !isAdmin() || !isForeign(ownerOf(thing))
    const rowOf = (thing: Thing): Row => {
        const kind = named?.(thing) ?? t(word)
        return {
            key: `${thing.id} ${kind}`,
            name: thing.name || thing.floating_ip_address || thing.id,
            kind,
            addresses: addressesOf(thing),
            href: link(...page(thing)),
        }
    }
    return {
        word,
        service,
        load: async signal => (await list<Thing>(service, path + query, key, signal)).filter(belongs).map(rowOf),
    }
}

async function keyPairs(signal: AbortSignal): Promise<Row[]> {
    const { keypairs } = await get<{ keypairs: { keypair: { name: string } }[] }>('compute', '/os-keypairs', signal)
    const kind = t('search.keyPair')
    return keypairs.map(({ keypair: { name } }) => ({ key: `${name} ${kind}`, name, kind, href: link('keys') }))
}

// A bucket's name is in no key of its objects, or they would all match it.
async function bucketsAndObjects(signal: AbortSignal): Promise<Row[]> {
    const names = (await listBuckets(signal)).map(bucket => bucket.id)
    return (await sampleBuckets(names, signal)).flatMap(({ bucket, entries, complete }, i): Row[] => [
        {
            key: `${bucket} ${t('saved.bucket')}`,
            name: bucket,
            kind: t('saved.bucket'),
            href: link('objects', bucket),
            isPartial: !complete,
        },
        ...entries.map(({ name, folder }) => ({
            key: `${name} ${i}${folder ? '/' : ''}`,
            name,
            kind: t(folder ? 'search.folder' : 'search.object'),
            href: (folder ? folderLink : objectLink)(bucket, name),
            bucket,
        })),
    ])
}

function otherProjects(): Kind[] {
    const loadingNames = projectNames()
    return EVERY_KIND.map(({ word, service, load }) => ({
        word,
        service,
        load: async (signal, warn) => {
            const names = await loadingNames
            return (await load(signal, names, warn))
                .filter(one => isForeign(one.owner))
                .map(({ id, name, kind, owner, place }) => ({
                    key: `${id} ${kind} ${owner}`,
                    name: name || id,
                    kind,
                    addresses: place,
                    project: names.get(owner) ?? owner,
                    href: resourceLink(id),
                }))
        },
    }))
}

function kinds(): Kind[] {
    const own = [
        listed('server', 'compute', '/servers/detail', 'servers', ownPage('servers'), ALL_TENANTS),
        listed('volume', 'volume', '/volumes', 'volumes', ownPage('volumes'), ALL_TENANTS),
        listed('jobs.backup', 'volume', '/backups', 'backups', listPage('backups'), ALL_TENANTS),
        ...LISTS,
    ]
    const forAdmins = [
        listed('iamUser', 'identity', '/users', 'users', ownPage('users')),
        listed('iamGroup', 'identity', '/groups', 'groups', ownPage('groups')),
        listed('project', 'identity', '/projects', 'projects', ownPage('projects')),
    ]
    return [
        ...(isAdmin() ? [...otherProjects(), ...forAdmins.map(kindOf)] : []),
        ...own.map(kindOf),
        { word: 'keyPairs', service: 'compute', load: keyPairs },
        { word: 'buckets', service: 'object-store', load: bucketsAndObjects },
    ]
}

function Unsearched({ buckets }: { buckets: Row[] }) {
    if (!buckets.length) return null
    return (
        <p class="coverage caution" role="status">
            {t('search.partial')}
            {buckets.slice(0, BUCKETS_NAMED_MAX).map(({ name, href }, i) => (
                <span key={name}>
                    {i ? ', ' : ' '}
                    <a href={href}>{name}</a>
                </span>
            ))}
            {buckets.length > BUCKETS_NAMED_MAX &&
                ' ' + t('andMore', { count: number(buckets.length - BUCKETS_NAMED_MAX) })}
        </p>
    )
}

export function Search() {
    const found = useGathered(useMemo(kinds, []), (kind, signal, warn) => kind.load(signal, warn))
    const projectColumn: Column<Row> = { word: 'project', value: row => row.project }
    useEffect(() => document.querySelector<HTMLElement>('[data-find]')?.focus(), [])
    return (
        <>
            <Head title={t('search')} />
            {found.errors.map(error => (
                <Trouble key={error.message} error={error} />
            ))}
            {isAdmin() && <p class="coverage note">{t('search.everywhere')}</p>}
            <Unsearched buckets={found.data?.filter(row => row.isPartial) ?? []} />
            <Table
                name="search"
                live={found}
                id={row => row.key}
                title={row => row.name}
                href={row => row.href}
                empty="nothingFound"
                columns={[
                    { word: 'name', value: row => row.name, wide: true },
                    { word: 'kind', value: row => row.kind },
                    {
                        word: 'everywhere.place',
                        value: row => row.addresses,
                        show: row => row.bucket ?? row.addresses,
                        minor: true,
                    },
                    ...(isAdmin() ? [projectColumn] : []),
                ]}
            />
        </>
    )
}
