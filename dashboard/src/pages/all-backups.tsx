// The backups of every kind: #/all-backups has each source, /SOURCE its backups, and /SOURCE/ID/PREFIX a bucket's objects.
import { call, get, list } from '../api/client'
import type { AnyBackup, BackupObject, BackupObjectPage } from '../api/recovery'
import { bytes, when } from '../base/format'
import { useLive } from '../base/live'
import { go, link } from '../base/route'
import { t } from '../base/words'
import type { Field, Values } from '../ui/form'
import { Head } from '../ui/parts'
import { type Action, type Column, Table } from '../ui/table'
import { inTransition } from './cinder'
import { withBeneath } from './narrow'
import {
    askingLater,
    freeName,
    holdsVolumeBackups,
    inPlaceForm,
    keptColumn,
    kindWords,
    outcomeColumn,
    restoreForm,
} from './recovery'
import { asking, changing, Create, type Form, kindOf, nameField } from './resource'

const OBJECTS_MAX = 10000

const backupPath = (id: string): string => '/backups/' + encodeURIComponent(id)
const sourceOf = (b: AnyBackup): string => b.source_name || b.source_id
const titleOf = (b: AnyBackup): string => `${sourceOf(b)}, ${when(b.taken_at)}`
const isPoint = (b: AnyBackup): boolean => b.source_type === 'server' || b.source_type === 'volume'
const given = (v: Values): object => Object.fromEntries(Object.entries(v).filter(([, value]) => value))
const selectionOf = (o?: BackupObject): object => (o ? { [o.type]: o.name } : {})

async function startRestore(backup: string, restore: object) {
    await call('compute', 'POST', `/backups/${encodeURIComponent(backup)}/restore`, { restore })
    go('restores')
}

const copyName: Field = { name: 'name', word: 'name', hint: 'saved.nameHint' }
const allSettings: Field = { name: 'all_settings', word: 'saved.allSettings', kind: 'check' }
const deleteExtra: Field = { name: 'delete_extra', word: 'saved.deleteExtra', kind: 'check' }

const copyForm = (b: AnyBackup, part?: BackupObject): Form => ({
    text: t('saved.copyText', { time: when(b.taken_at) }),
    fields: [copyName, allSettings],
    submit: v => startRestore(b.id, { ...given(v), ...selectionOf(part) }),
})

async function anyCopyForm(b: AnyBackup): Promise<Form> {
    const { source_type } = b
    if (source_type === 'bucket') return copyForm(b)
    if (source_type !== 'image') return restoreForm({ ...b, source_type })
    return { ...copyForm(b), fields: [{ ...nameField(await freeName('image', b.source_name)), required: false }] }
}

const overwriteForm = (b: AnyBackup, part?: BackupObject): Form => ({
    text: t('saved.overwriteText', { time: when(b.taken_at) }),
    affects: [kindOf('saved.bucket', `${b.source_name}/${part?.name ?? ''}`)],
    danger: true,
    fields: [
        { name: 'name', word: 'saved.bucket', hint: 'saved.intoHint' },
        ...(part?.type === 'object' ? [] : [deleteExtra]),
        allSettings,
        { name: 'bypass_policy', word: 'saved.bypassPolicy', kind: 'check' },
    ],
    submit: v => startRestore(b.id, { ...given(v), ...selectionOf(part), in_place: true }),
})

const projectForm = (): Form => ({
    text: t('saved.projectText'),
    button: 'restoreIt',
    fields: [{ name: 'time', word: 'saved.asOf', hint: 'saved.asOfHint' }],
    submit: async v => {
        const time = new Date(String(v.time).trim().replace(' ', 'T'))
        if (v.time && isNaN(time.getTime())) throw new Error(t('saved.asOfHint'))
        await call('compute', 'POST', '/backups/restore-project', {
            restore: v.time ? { as_of: time.toISOString().replace('.000', '') } : {},
        })
        go('restores')
    },
})

const actions: Action<AnyBackup>[] = [
    askingLater('@saved.restore', 'restoreIt', anyCopyForm, b => b.restorable, titleOf),
    asking(
        '@saved.restoreInPlace',
        'restoreInPlace',
        b => (isPoint(b) ? inPlaceForm(b) : overwriteForm(b)),
        b => b.restorable && b.source_type !== 'image',
        titleOf,
    ),
    {
        id: '@saved.objects',
        word: 'saved.browse',
        when: b => b.source_type === 'bucket',
        go: b => go('all-backups', b.source_id, b.id),
    },
    {
        id: '@saved.verify',
        word: 'saved.verify',
        when: b => b.method === 'backup' && !b.verifying,
        run: b => call('compute', 'POST', backupPath(b.id) + '/verify', { backup: {} }),
    },
]

const timeColumn: Column<AnyBackup> = {
    word: 'takenAt',
    value: b => -Date.parse(b.taken_at ?? ''),
    show: b => when(b.taken_at),
}
const detailColumns: Column<AnyBackup>[] = [
    outcomeColumn,
    keptColumn,
    { word: 'size', value: b => b.bytes, show: b => bytes(b.bytes), right: true, minor: true },
]

const useBackups = (query: string, shown: (b: AnyBackup) => boolean = () => true) =>
    useLive(
        'all-backups ' + query,
        signal => list<AnyBackup>('compute', '/backups?' + query, 'backups', signal).then(rows => rows.filter(shown)),
        rows => inTransition(rows) || rows.some(b => b.verifying),
    )

function kindText(b: AnyBackup): string {
    const kind = t(holdsVolumeBackups(b.source_type, b.source_name) ? 'saved.volumeBucket' : kindWords[b.source_type])
    return b.source_deleted_at ? t('saved.deleted', { kind }) : kind
}
const kindColumn: Column<AnyBackup> = { word: 'kind', value: kindText, minor: true }

function Sources() {
    return (
        <>
            <Head title={t('saved.page')}>
                <Create action="@saved.restoreProject" word="saved.restoreProject" form={projectForm} />
            </Head>
            <Table
                name="all-backups"
                live={useBackups('as_of=newest')}
                id={b => b.id}
                title={titleOf}
                href={b => link('all-backups', b.source_id)}
                actions={changing(actions)}
                empty="saved.none"
                columns={[
                    withBeneath({ word: 'name', value: sourceOf, wide: true }, kindColumn, timeColumn),
                    kindColumn,
                    { ...timeColumn, word: 'saved.newest', minor: true },
                    ...detailColumns,
                ]}
            />
        </>
    )
}

function History({ source }: { source: string }) {
    // A volume's page leaves out its server's backups, whose actions change the whole server.
    const live = useBackups('source=' + encodeURIComponent(source), b => [b.source_id, b.source_name].includes(source))
    const newest = live.data?.[0]
    return (
        <>
            <Head
                title={newest ? kindOf(kindWords[newest.source_type], sourceOf(newest)) : t('saved.page')}
                back={link('all-backups')}
            />
            <Table
                name="source-backups"
                live={live}
                id={b => b.id}
                title={titleOf}
                actions={changing(actions)}
                empty="saved.none"
                columns={[
                    { ...timeColumn, wide: true },
                    ...detailColumns,
                    {
                        word: 'saved.verified',
                        value: b => b.verified_at,
                        show: b => (b.verifying ? t('saved.verifying') : when(b.verified_at)),
                        minor: true,
                    },
                ]}
            />
        </>
    )
}

type Folder = BackupObjectPage & { backup: AnyBackup }

async function listFolder(id: string, prefix: string, signal: AbortSignal): Promise<Folder> {
    const { backup } = await get<{ backup: AnyBackup }>('compute', backupPath(id), signal)
    const all: Folder = { backup, objects: [], next: '', damaged: false }
    while (all.next !== null && all.objects.length < OBJECTS_MAX) {
        const query = `delimiter=/&prefix=${encodeURIComponent(prefix)}&from=${encodeURIComponent(all.next)}`
        const page = await get<BackupObjectPage>('compute', `${backupPath(id)}/objects?${query}`, signal)
        all.objects.push(...page.objects)
        all.next = page.next
        all.damaged ||= page.damaged
    }
    return all
}

const objectActions = (b: AnyBackup): Action<BackupObject>[] => [
    asking<BackupObject>(
        '@saved.restoreObjects',
        'restoreIt',
        o => copyForm(b, o),
        undefined,
        o => o.name,
    ),
    asking<BackupObject>(
        '@saved.overwriteObjects',
        'restoreInPlace',
        o => overwriteForm(b, o),
        undefined,
        o => o.name,
    ),
]

function Objects({ source, id, prefix }: { source: string; id: string; prefix: string }) {
    // A backup never changes.
    const live = useLive<Folder>(
        `objects of ${id} ${prefix}`,
        async (signal, before) => before ?? listFolder(id, prefix, signal),
    )
    const folder = live.data
    const shortName = (o: BackupObject) => o.name.slice(prefix.length) || o.name
    const entry = (o: BackupObject) =>
        o.type === 'prefix' ? <a href={link('all-backups', source, id, o.name)}>{shortName(o)}</a> : shortName(o)
    return (
        <>
            <Head
                title={folder ? `${titleOf(folder.backup)}: /${prefix}` : t('objects')}
                back={link('all-backups', source, ...(prefix ? [id, prefix.replace(/[^/]*\/$/, '')] : []))}
            />
            {folder?.next && <p>{t('saved.objectsCut', { count: folder.objects.length })}</p>}
            {folder?.damaged && <p>{t('saved.objectsDamaged')}</p>}
            <Table
                name="backup-objects"
                live={{ ...live, data: folder?.objects }}
                id={o => o.name}
                title={shortName}
                actions={folder && changing(objectActions(folder.backup))}
                empty="saved.noObjects"
                columns={[
                    { word: 'name', value: shortName, show: entry, wide: true },
                    { word: 'pointModified', value: o => o.modified_at, show: o => when(o.modified_at), minor: true },
                    { word: 'size', value: o => o.size, show: o => o.size !== null && bytes(o.size), right: true },
                ]}
            />
        </>
    )
}

export function AllBackups({ path: [source, id, prefix = ''] }: { path: string[] }) {
    if (id) return <Objects key={prefix} source={source} id={id} prefix={prefix} />
    return source ? <History source={source} /> : <Sources />
}
