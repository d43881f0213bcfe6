// Recovery points of servers and volumes, and their restores.
import { call, list } from '../api/client'
import type { Named } from '../api/common'
import type { AnyBackup, RecoveryPoint, Restore, Saved } from '../api/recovery'
import { bytes, when } from '../base/format'
import { useLive } from '../base/live'
import type { ActionId } from '../base/page'
import { explainReason } from '../base/refusal'
import { go, link } from '../base/route'
import { has } from '../base/session'
import { t, type Word } from '../base/words'
import { ask } from '../ui/dialog'
import type { Field, Option, Values } from '../ui/form'
import { complain, Trouble } from '../ui/notices'
import { Head, State } from '../ui/parts'
import { type Action, type Column, Table } from '../ui/table'
import { gib, inTransition, listVolumes } from './cinder'
import { withBeneath } from './narrow'
import { listServers } from './nova'
import { PointFiles } from './point-files'
import {
    asking,
    changing,
    Collection,
    Create,
    type Form,
    kindOf,
    named,
    nameColumn,
    nameField,
    nameOf,
    pick,
    Section,
} from './resource'

async function sourceOptions(): Promise<Option[]> {
    const [servers, volumes] = await Promise.all([listServers(), listVolumes()])
    return [
        ...servers.map(s => ({ value: 'server_id ' + s.id, text: kindOf('server', nameOf(s)) })),
        ...volumes.map(v => ({ value: 'volume_id ' + v.id, text: kindOf('volume', nameOf(v)) })),
    ]
}

function methodText({ method, target }: Pick<Saved, 'method' | 'target'>): string {
    if (target) return t('asTargetBackup', { name: target })
    return t(method === 'backup' ? 'asLocalBackup' : 'asSnapshot')
}

async function methodOptions(): Promise<Option[]> {
    const targets = await list<{ name: string }>('volume', '/backup-targets', 'backup_targets')
    return [
        ...targets.map(x => ({ value: 'backup ' + x.name, text: t('asTargetBackup', { name: x.name }) })),
        { value: 'backup', text: t('asLocalBackup') },
        { value: 'snapshot', text: t('asSnapshot') },
    ]
}

export const sourceFields: Field[] = [
    pick('source', 'savedThing', sourceOptions),
    pick('method', 'savedAs', methodOptions),
    { name: 'name', word: 'name' },
]

export function sourceBody(v: Values): object {
    const [field, id] = String(v.source).split(' ')
    const [method, target] = String(v.method).split(' ')
    return { [field]: id, method, target, ...(v.name && { name: v.name }) }
}

export const outcomeColumn: Column<{ status: string; fail_reason: string | null }> = {
    word: 'state',
    value: x => x.status,
    show: x => (
        <span class="sentence" title={x.fail_reason ?? undefined}>
            <State state={x.status} /> {explainReason(x.fail_reason)}
        </span>
    ),
}
export const keptColumn: Column<{ keep_until: string | null }> = {
    word: 'saved.keptUntil',
    value: b => b.keep_until,
    show: b => when(b.keep_until),
    minor: true,
}
export const methodColumn: Column<Saved> = { word: 'savedAs', value: methodText, minor: true }

const savePoint = (v: Values) => call('compute', 'POST', '/recovery-points', { recovery_point: sourceBody(v) })
const pointForm = (): Form => ({ fields: sourceFields, submit: savePoint })

export const serverFields: Field[] = [
    {
        name: 'flavor',
        word: 'flavor',
        kind: 'select',
        hint: 'asSavedHint',
        options: async () => named(await list<Named>('compute', '/flavors', 'flavors')),
    },
    {
        name: 'network',
        word: 'network',
        kind: 'select',
        hint: 'asSavedHint',
        options: async () => named(await new Collection('networks', 'network').usable()),
    },
]

export const kindWords = {
    server: 'server',
    volume: 'volume',
    image: 'image',
    bucket: 'saved.bucket',
    project: 'project',
} as const

// The container in which the volume service keeps a project's backups that go to no target.
export const holdsVolumeBackups = (kind: string, name: string | null): boolean =>
    kind === 'bucket' && name === 'volumebackups'

type Restorable = Pick<AnyBackup, 'id' | 'source_type' | 'source_name' | 'taken_at'>

async function restorePoint(id: string, options: object) {
    await call('compute', 'POST', '/restores', { restore: { recovery_point_id: id, ...options } })
    go('restores')
}

export const restoreOptions = (v: Values): object => ({
    name: v.name,
    ...(v.flavor && { flavor: v.flavor }),
    ...(v.network && { networks: { '*': v.network } }),
})

const listRestores = (signal?: AbortSignal) => list<Restore>('compute', '/restores', 'restores', signal)
const listsByKind = {
    server: listServers,
    volume: listVolumes,
    image: () => list<Named>('image', '/images', 'images'),
}

// The original's name if it is free, else NAME-restored, NAME-restored-2 and so on, as a bucket's copy gets.
export async function freeName(kind: keyof typeof listsByKind, original: string): Promise<string> {
    const restores = has('compute') ? await listRestores() : []
    const coming = restores.filter(r => r.status === 'restoring' && r.source_type === kind)
    const taken = new Set([...coming, ...(await listsByKind[kind]())].map(thing => thing.name))
    let name = original
    for (let count = 1; taken.has(name); count++) name = `${original}-restored${count > 1 ? `-${count}` : ''}`
    return name
}

// As asking(), for a form that needs an answer of the cloud first.
export const askingLater = <T,>(
    id: ActionId,
    word: Word,
    form: (row: T) => Promise<Form>,
    when: (row: T) => boolean,
    title: (row: T) => string,
): Action<T> => ({
    id,
    word,
    when,
    go: row =>
        void form(row).then(made => ask({ title: `${t(word)}: ${title(row)}`, button: word, ...made }), complain),
})

export const restoreForm = async (p: Restorable & Pick<Saved, 'source_type'>): Promise<Form> => ({
    fields: [
        nameField(await freeName(p.source_type, p.source_name)),
        ...(p.source_type === 'server' ? serverFields : []),
    ],
    submit: v => restorePoint(p.id, restoreOptions(v)),
})

export const inPlaceForm = (p: Restorable): Form => ({
    text: t('restoreInPlaceText', { time: when(p.taken_at) }),
    affects: [kindOf(kindWords[p.source_type], p.source_name)],
    danger: true,
    submit: () => restorePoint(p.id, { in_place: true }),
})

const timeOf = (p: RecoveryPoint): string => p.taken_at ?? p.created_at
const titleOf = (p: RecoveryPoint): string => `${nameOf(p)}, ${when(timeOf(p))}`

const actions: Action<RecoveryPoint>[] = [
    askingLater<RecoveryPoint>('@points.restore', 'restoreIt', restoreForm, p => p.status === 'available', titleOf),
    asking('@points.restoreInPlace', 'restoreInPlace', inPlaceForm, p => p.status === 'available'),
    {
        id: '@points.files',
        word: 'pointBrowse',
        when: p => p.status === 'available',
        go: p => go('recovery-points', p.id),
    },
    {
        id: '@points.delete',
        word: 'delete',
        sure: true,
        run: p => call('compute', 'DELETE', '/recovery-points/' + p.id),
    },
]

const sizeOf = (p: RecoveryPoint): number => p.disks.reduce((sum, disk) => sum + disk.size, 0)
const sourceColumn: Column<RecoveryPoint> = {
    word: 'savedThing',
    value: p => kindOf(p.source_type, p.source_name),
    minor: true,
}
const takenColumn: Column<RecoveryPoint> = { word: 'takenAt', value: timeOf, show: p => when(timeOf(p)), minor: true }
const sizeColumn: Column<RecoveryPoint> = {
    word: 'size',
    value: sizeOf,
    show: p => gib(sizeOf(p)),
    right: true,
    minor: true,
}

export function RecoveryPoints({ path }: { path: string[] }) {
    return path.length ? <PointFiles path={path} /> : <PointList />
}

export function ServerPoints({ id, canSave }: { id: string; canSave: boolean }) {
    const { data, error } = useLive(
        'recovery-points ' + id,
        signal => list<RecoveryPoint>('compute', '/recovery-points?source_id=' + id, 'recovery_points', signal),
        inTransition,
    )
    const form = (): Form => ({
        button: 'backUp',
        fields: sourceFields.filter(field => field.name !== 'source'),
        submit: v => savePoint({ ...v, source: 'server_id ' + id }),
    })
    return (
        <>
            <Trouble error={error} />
            <Section
                word="recoveryPoints"
                about={t('serverPointsText')}
                rows={data}
                title={titleOf}
                actions={actions}
                columns={[
                    withBeneath<RecoveryPoint>(nameColumn(), takenColumn, methodColumn),
                    outcomeColumn,
                    takenColumn,
                    keptColumn,
                    methodColumn,
                    sizeColumn,
                ]}
            >
                {canSave && <Create action="@server.savePoint" word="backUp" form={form} />}
            </Section>
        </>
    )
}

function PointList() {
    const live = useLive(
        'recovery-points',
        signal => list<RecoveryPoint>('compute', '/recovery-points', 'recovery_points', signal),
        inTransition,
    )
    return (
        <>
            <Head title={t('recoveryPoints')}>
                <Create action="@points.create" word="newRecoveryPoint" form={pointForm} />
            </Head>
            <Table
                name="recovery-points"
                live={live}
                id={p => p.id}
                title={titleOf}
                actions={changing(actions)}
                empty="noRecoveryPoints"
                columns={[
                    withBeneath<RecoveryPoint>(nameColumn(), takenColumn, sourceColumn, methodColumn),
                    outcomeColumn,
                    takenColumn,
                    keptColumn,
                    sourceColumn,
                    methodColumn,
                    sizeColumn,
                ]}
            />
        </>
    )
}

function restoredLink(r: Restore) {
    if (r.status !== 'completed' || r.source_type === 'project') return r.name
    if (r.source_type === 'bucket') return <a href={link('objects', r.name)}>{r.name}</a>
    if (r.source_type === 'image') return <a href={link('images')}>{nameOf(r)}</a>
    return <a href={r.server_id ? link('servers', r.server_id) : link('volumes', r.volume_ids[0])}>{nameOf(r)}</a>
}

const notesOf = (r: Restore): string[] => [...(r.missing ?? []).map(what => t('saved.missing', { what })), ...r.notes]
const cancelRestore: Action<Restore> = {
    id: '@restores.cancel',
    word: 'saved.stop',
    when: r => r.status === 'restoring' && r.missing !== undefined,
    run: r => call('compute', 'POST', `/restores/${r.id}/cancel`),
}

const restoreKind: Column<Restore> = {
    word: 'kind',
    value: r => r.source_type && t(kindWords[r.source_type]),
    minor: true,
}
const restoreNotes: Column<Restore> = {
    word: 'restoreNotes',
    value: r => notesOf(r).join(' '),
    show: r => <span title={notesOf(r).join('\n')}>{notesOf(r).join(' ')}</span>,
    minor: true,
}
const restoreTime: Column<Restore> = {
    word: 'created',
    value: r => r.created_at,
    show: r => when(r.created_at),
    minor: true,
}

export function Restores() {
    const live = useLive('restores', listRestores, inTransition)
    return (
        <>
            <Head title={t('restores')} />
            <Table
                name="restores"
                live={live}
                id={r => r.id}
                title={nameOf}
                actions={changing([cancelRestore])}
                empty="noRestores"
                columns={[
                    withBeneath(
                        { word: 'name', value: nameOf, show: restoredLink, wide: true },
                        restoreKind,
                        restoreTime,
                        restoreNotes,
                    ),
                    restoreKind,
                    outcomeColumn,
                    restoreNotes,
                    {
                        word: 'size',
                        value: r => r.restored_bytes,
                        show: r => bytes(r.restored_bytes),
                        right: true,
                        minor: true,
                    },
                    restoreTime,
                ]}
            />
        </>
    )
}
