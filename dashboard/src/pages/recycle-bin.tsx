// The recycle bin of deleted servers and volumes. An admin sees the entries of all projects.
import { call, get, list } from '../api/client'
import type { Named } from '../api/common'
import type { BinEntry, BinRestore, BinSettings } from '../api/recycle-bin'
import { when } from '../base/format'
import { useLive } from '../base/live'
import { isAdmin } from '../base/session'
import { t } from '../base/words'
import { ask, tell } from '../ui/dialog'
import type { Field } from '../ui/form'
import { notify, perform, Trouble } from '../ui/notices'
import { Button, Head, State } from '../ui/parts'
import { type Action, begin, type Column, Table } from '../ui/table'
import { inTransition } from './cinder'
import { withBeneath } from './narrow'
import { asking, changing, type Form, named, nameOf } from './resource'

const ENTRIES = '/recycle-bin/entries'
const listProjects = async () => (isAdmin() ? list<Named>('identity', '/projects', 'projects') : [])

const projectField: Field = {
    name: 'project',
    word: 'project',
    kind: 'select',
    hint: 'bin.projectHint',
    options: async () => named(await listProjects()),
}

const restoreForm = (entry: BinEntry): Form => ({
    text: t(entry.type === 'server' ? 'bin.restoreServerText' : 'bin.restoreVolumeText'),
    fields: isAdmin() ? [projectField] : [],
    submit: async v => {
        const { restore } = await call<{ restore: BinRestore }>('compute', 'POST', `${ENTRIES}/${entry.id}/restore`, {
            restore: v.project ? { project_id: v.project } : {},
        })
        const done = t('bin.restored', { name: nameOf(entry) })
        if (!restore.notes.length) return notify(done)
        tell(
            done,
            <ul>
                {restore.notes.map(note => (
                    <li key={note}>{note}</li>
                ))}
            </ul>,
        )
    },
})

const erase: Action<BinEntry> = {
    id: '@bin.erase',
    word: 'bin.erase',
    sure: true,
    when: entry => isAdmin() && entry.status !== 'erasing',
    run: entry => call('compute', 'DELETE', `${ENTRIES}/${entry.id}`),
}
const actions: Action<BinEntry>[] = [
    asking('@bin.restore', 'restoreIt', restoreForm, entry => entry.status === 'restorable'),
    erase,
]

const setEnabled = (enabled: boolean) => call('compute', 'PUT', '/recycle-bin', { recycle_bin: { enabled } })
const askToTurnOff = () =>
    ask({
        title: t('bin.page'),
        text: t('bin.turnOffText'),
        button: 'turnOff',
        danger: true,
        submit: () => setEnabled(false),
    })

function AdminButtons({ enabled, entries }: { enabled: boolean; entries: BinEntry[] }) {
    const kept = entries.filter(entry => entry.status !== 'erasing')
    return (
        <>
            <Button
                action="@bin.empty"
                word="bin.empty"
                disabled={!kept.length}
                onClick={() => begin(erase, kept, nameOf)}
            />
            {enabled ? (
                <Button action="@bin.off" word="turnOff" onClick={askToTurnOff} />
            ) : (
                <Button action="@bin.on" word="turnOn" onClick={() => perform(() => setEnabled(true))} />
            )}
        </>
    )
}

const stateColumn: Column<BinEntry> = {
    word: 'state',
    value: e => e.status,
    show: e => <State state={e.status} />,
    minor: true,
}
const deletedColumn: Column<BinEntry> = {
    word: 'bin.deletedAt',
    value: e => e.deleted_at,
    show: e => when(e.deleted_at),
    minor: true,
}

export function RecycleBin() {
    const path = ENTRIES + '?evicted=1' + (isAdmin() ? '&all_tenants=1' : '')
    const live = useLive('recycle-bin', signal => list<BinEntry>('compute', path, 'entries', signal), inTransition)
    const settings = useLive('recycle-bin settings', signal =>
        get<{ recycle_bin: BinSettings }>('compute', '/recycle-bin', signal),
    )
    const projects = useLive('recycle-bin projects', listProjects).data
    const bin = settings.data?.recycle_bin
    const projectColumn: Column<BinEntry> = {
        word: 'project',
        value: entry => projects?.find(p => p.id === entry.project_id)?.name ?? entry.project_id,
        minor: true,
    }
    return (
        <>
            <Head title={t('bin.page')}>
                {bin && isAdmin() && <AdminButtons enabled={bin.enabled} entries={live.data ?? []} />}
            </Head>
            <Trouble error={settings.error} />
            {bin && <p>{t(bin.enabled ? 'bin.onText' : 'bin.offText')}</p>}
            {bin?.space_short && <p>{t('bin.shortText')}</p>}
            {live.data?.some(entry => entry.status === 'evicted') && <p>{t('bin.evictedText')}</p>}
            <Table
                name="recycle-bin"
                live={live}
                id={entry => entry.id}
                title={nameOf}
                actions={changing(actions)}
                empty="bin.none"
                columns={[
                    withBeneath<BinEntry>({ word: 'name', value: nameOf, wide: true }, deletedColumn, stateColumn),
                    { word: 'kind', value: entry => t(entry.type) },
                    stateColumn,
                    ...(isAdmin() ? [projectColumn] : []),
                    deletedColumn,
                    {
                        word: 'bin.keptUntil',
                        value: e => e.expires_at ?? '',
                        show: e => (e.expires_at && e.status !== 'evicted' ? when(e.expires_at) : ''),
                        minor: true,
                    },
                ]}
            />
        </>
    )
}
