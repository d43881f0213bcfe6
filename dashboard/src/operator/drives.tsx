// operator/drives.tsx - every drive by machine and path, and its life: add, fill, drain, fail, replace, remove.
import { useMemo } from 'preact/hooks'
import { bytes, number } from '../base/format'
import type { ActionId } from '../base/page'
import { t, type Word } from '../base/words'
import { ask, type Question, tell } from '../ui/dialog'
import { notify, Trouble } from '../ui/notices'
import { Button, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import {
    change,
    type Disk,
    type Drive,
    driveName,
    getStatus,
    isMoving,
    isUp,
    machineName,
    type Share,
    shareOf,
    sharesSpace,
    type Status,
    useRings,
    useStatus,
} from './cluster'
import { reloadQuestion } from './machines'
import { applyChange, previewOf, replacementPreview, type RingChange } from './preview'
import { Movement, useRepair } from './repair'
import { Mark } from './verdict'

const WEIGHT_MAX = 1000000
const KNOWN_TRIES = 60,
    KNOWN_PAUSE_MS = 250

interface Row extends Drive {
    status: Status
    share?: Share
} // No share while the rings can't be read.

const title = (drive: Row): string => driveName(drive.status, drive.id)
const diskLabel = (disk: Disk): string =>
    [
        disk.attached ? disk.device : t('ops.lastSeenAs', { device: disk.device }),
        disk.model,
        disk.serial && t('ops.serial', { serial: disk.serial }),
    ]
        .filter(Boolean)
        .join(', ')
const diskLabels = (drive: Row): string[] => drive.disks?.map(diskLabel) ?? []
const DYING = ['drive_errors', 'drive_failing', 'drive_worn']
const isDying = (drive: Row): boolean =>
    !!drive.status.health?.checks.some(check => DYING.includes(check.name) && check.subject_id === String(drive.id))
const machineUp = (drive: Row): boolean => drive.status.nodes.some(n => n.id === drive.node && n.ready)
const wanted = (drive: Row): boolean => !!drive.share?.weight
const empty = ({ share }: Row): boolean => !!share && !share.weight && !share.held && !share.joining

function stateOf(drive: Row): [Word, string] {
    if (!isUp(drive)) return drive.share?.out ? ['ops.markedOut', 'bad'] : ['ops.outOfService', 'bad']
    if (empty(drive)) return ['ops.empty', 'still']
    if (drive.share && !wanted(drive)) return ['ops.draining', 'busy']
    if (drive.share?.joining) return ['ops.filling', 'busy']
    if (isDying(drive)) return ['ops.replaceSoon', 'warn']
    return drive.why ? ['ops.slow', 'warn'] : ['inService', 'good']
}

function ringQuestion(word: Word, text: Word, name: string, request: RingChange): Question {
    return {
        title: `${t(word)}: ${name}`,
        text: t(text),
        button: word,
        danger: request.action === 'remove',
        preview: () => previewOf(request),
        submit: () => applyChange(request),
    }
}

const ringAction = (
    id: ActionId,
    word: Word,
    text: Word,
    action: RingChange['action'],
    when: (drive: Row) => boolean,
): Action<Row> => ({
    id,
    word,
    when,
    form: drive => ringQuestion(word, text, title(drive), { action, devices: [drive.id] }),
})

function weightQuestion(drive: Row): Question {
    const request = (weight: number): RingChange => ({ action: 'set-weight', devices: [drive.id], weight })
    return {
        title: `${t('ops.setWeight')}: ${title(drive)}`,
        button: 'save',
        fields: [
            {
                name: 'weight',
                word: 'ops.weight',
                hint: 'ops.weightHint',
                kind: 'number',
                min: 1,
                max: WEIGHT_MAX,
                initial: drive.share?.weight,
                required: true,
            },
        ],
        preview: async ({ weight }) => (weight >= 1 ? previewOf(request(weight)) : null),
        submit: ({ weight }) => applyChange(request(weight)),
    }
}

function replaceQuestion(drive: Row): Question {
    const machine = machineName(drive.status, drive.node)
    return {
        title: `${t('ops.replace')}: ${title(drive)}`,
        button: 'ops.replace',
        danger: true,
        removes: [`${t('ops.driveNumber', { id: drive.id })}, ${title(drive)}`],
        text: t('ops.replaceText', { path: drive.path, machine }),
        fields: [{ name: 'mounted', word: 'ops.mounted', hint: 'ops.mountedHint', kind: 'check' }],
        preview: () => replacementPreview(drive.id),
        submit: async ({ mounted }) => {
            if (!mounted) throw new Error(t('ops.confirmMounted'))
            const { restart } = await change<{ restart: boolean }>('/drives/replace', { device: drive.id })
            if (restart) ask(reloadQuestion(drive.status, drive.node, t('ops.reloadToOpen')))
            else notify(t('ops.replaced', { name: title(drive) }))
        },
    }
}

// A form, so that it is not offered for several drives at once: the server judges each by itself.
const failQuestion = (drive: Row): Question => ({
    title: `${t('ops.fail')}: ${title(drive)}`,
    affects: [title(drive), ...diskLabels(drive)],
    text: t('ops.failText'),
    button: 'ops.fail',
    danger: true,
    submit: () => change('/drives/fail', { device: drive.id }),
})

async function removeDrive(drive: Row): Promise<void> {
    type Removed = { erased: boolean; free_space_kept?: string }
    type Removal = { erasing?: boolean; drives?: Removed[] } | undefined // A node of 0.5 tells neither.
    let removal: Removal
    do removal = await change<Removal>('/drives/remove', { device: drive.id })
    while (removal?.erasing)
    const removed = removal?.drives?.[0]
    if (!removed?.erased) notify(t('ops.notErased', { drive: title(drive) }), true)
    else if (removed.free_space_kept)
        notify(t('ops.freeSpaceKept', { drive: title(drive), why: removed.free_space_kept }), true)
}

const actions: Action<Row>[] = [
    { id: '@drives.replace', word: 'ops.replace', when: d => !isUp(d) && machineUp(d), form: replaceQuestion },
    ringAction('@drives.fill', 'ops.fill', 'ops.fillText', 'add', d => isUp(d) && !!d.share && !wanted(d)),
    ringAction('@drives.drain', 'ops.drain', 'ops.drainText', 'remove', d => isUp(d) && wanted(d)),
    ringAction('@drives.abandon', 'ops.abandon', 'ops.abandonText', 'remove', d => !isUp(d) && !!d.share && !empty(d)),
    { id: '@drives.weight', word: 'ops.setWeight', when: d => isUp(d) && wanted(d), form: weightQuestion },
    { id: '@drives.fail', word: 'ops.fail', when: isUp, form: failQuestion },
    {
        id: '@drives.remove',
        word: 'ops.remove',
        when: d => empty(d) && d.status.joinable,
        sure: true,
        run: removeDrive,
    },
]

function addQuestion(status: Status): Question {
    const machines = status.nodes.filter(n => n.ready && n.roles.includes('storage'))
    return {
        title: t('ops.addDrive'),
        text: t('ops.addText'),
        button: 'ops.addDrive',
        fields: [
            {
                name: 'node',
                word: 'ops.machine',
                kind: 'select',
                required: true,
                options: machines.map(n => ({ value: String(n.id), text: machineName(status, n.id) })),
            },
            { name: 'path', word: 'ops.path', hint: 'ops.pathHint', required: true, pattern: '/.*' },
        ],
        submit: async ({ node, path }) => {
            const {
                drives: [drive],
            } = await change<{ drives: { id: number; why?: string }[] }>('/drives/add', { node: Number(node), path })
            // The drive is registered by now, so another attempt in this form would add a second one.
            if (drive.why) return notify(t('ops.addedNotServing', { path, why: drive.why }), true)
            const request: RingChange = { action: 'add', devices: [drive.id] }
            const question = ringQuestion(
                'ops.fill',
                'ops.fillText',
                `${machineName(status, Number(node))}:${path}`,
                request,
            )
            ask({ ...question, preview: () => onceKnown(drive.id).then(() => previewOf(request)) })
        },
    }
}

// A proxy learns within a second or two that a drive of another node serves.
async function onceKnown(id: number) {
    for (let tries = 0; tries < KNOWN_TRIES; tries++) {
        if ((await getStatus()).devices.some(d => d.id === id && isUp(d))) return
        await new Promise(done => setTimeout(done, KNOWN_PAUSE_MS))
    }
}

const usedText = (drive: Row): string => t('usedOf', { used: bytes(drive.used_bytes), limit: bytes(drive.size_bytes) })

function Fill({ drive }: { drive: Row }) {
    if (!isUp(drive))
        return (
            <span lang={drive.why ? 'en' : undefined} title={drive.why}>
                {drive.why || t('ops.notOpen')}
            </span>
        )
    const share = drive.used_bytes / (drive.size_bytes || 1)
    return (
        <div class="fill">
            <progress class={share > 0.85 ? 'full' : ''} value={share} max={1} aria-label={t('used')} />
            {usedText(drive)}
            {sharesSpace(drive.status, drive) && <small>{t('ops.sharedSpace')}</small>}
        </div>
    )
}

const classColumn = { word: 'ops.driveClass', value: (d: Row) => d.class, minor: true } as const

export function Drives() {
    const live = useStatus(),
        rings = useRings(),
        repair = useRepair().data,
        status = live.data
    const rows = useMemo(
        () => status?.devices.map(d => ({ ...d, status, share: rings.data && shareOf(rings.data.rings, d.id) })),
        [status, rings.data],
    )
    const add = () =>
        status!.joinable ? ask(addQuestion(status!)) : tell(t('ops.addDrive'), <p>{t('ops.fixedDrives')}</p>)
    return (
        <>
            <Head title={t('ops.drives')}>
                <Button action="@drives.add" word="ops.addDrive" create disabled={!status} onClick={add} />
            </Head>
            <Trouble error={live.error ? undefined : rings.error} />
            {rings.data?.rings.some(isMoving) && (
                <section class="card">
                    <Movement rings={rings.data.rings} paused={rings.data.paused} repair={repair} />
                </section>
            )}
            <Table<Row>
                name="drives"
                live={{ ...live, data: rows }}
                id={d => String(d.id)}
                title={title}
                actions={actions}
                empty="none"
                columns={[
                    { word: 'ops.machine', value: d => machineName(d.status, d.node), minor: true },
                    {
                        word: 'ops.path',
                        value: d => [d.path, ...diskLabels(d)].join(' '),
                        show: d => (
                            <>
                                <small class="narrow-only">{machineName(d.status, d.node)}</small>
                                <span class="path" title={title(d)}>
                                    <bdi>{d.path}</bdi>
                                </span>
                                {diskLabels(d).map(label => (
                                    <small class="disk" key={label}>
                                        {label}
                                    </small>
                                ))}
                            </>
                        ),
                    },
                    { word: 'id', value: d => d.id, right: true, minor: true },
                    ...(new Set(rows?.map(d => d.class).filter(Boolean)).size > 1 ? [classColumn] : []),
                    {
                        word: 'state',
                        value: d => t(stateOf(d)[0]),
                        show: d => (
                            <>
                                <Mark kind={stateOf(d)[1]}>{t(stateOf(d)[0])}</Mark>
                                <small class="narrow-only">{isUp(d) ? usedText(d) : d.why}</small>
                            </>
                        ),
                    },
                    {
                        word: 'used',
                        value: d => d.used_bytes / (d.size_bytes || 1),
                        show: d => <Fill drive={d} />,
                        wide: true,
                        minor: true,
                    },
                    {
                        word: 'ops.weight',
                        value: d => d.share?.weight,
                        show: d => d.share && number(d.share.weight, 1),
                        right: true,
                        minor: true,
                    },
                ]}
            />
        </>
    )
}
