// `ringstack protect`: which projects are backed up at a target, and what has no backup.
import { optionsOf } from '../admin/identity'
import { get } from '../api/client'
import type { Keep, SourceType } from '../api/recovery'
import { bytes, number, when } from '../base/format'
import { useLive } from '../base/live'
import { isTransient, undoable } from '../base/steps'
import { language, t } from '../base/words'
import { withBeneath } from '../pages/narrow'
import { holdsVolumeBackups, kindWords } from '../pages/recovery'
import { keepRules } from '../pages/schedules'
import { ask, type Question } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { List } from '../ui/list'
import { complain, perform, Trouble } from '../ui/notices'
import { Button, Facts, Head } from '../ui/parts'
import type { Action, Column } from '../ui/table'
import { change, durationText } from './cluster'
import { askKey, getKeyId, withKeyHeld } from './recovery-key'
import { listTargets, type Target } from './targets'

const ITEMS_SHOWN = 1000 // As in admin/backup/protect/protection_calls.c.

interface Plan extends Partial<Record<Keep, number>> {
    project_id: string | null // null: all projects.
    project_name: string | null
    target?: string | null // null: the project is left out. Missing: it has no plan.
    every?: string
    at?: string
}

interface Item {
    kind: SourceType | 'buckets'
    id: string
    name: string | null
    project_id: string
    project_name: string
    saved_at: number | null
    working: boolean
    error: string | null
}

interface Pace {
    name: string
    recovery_bytes: number
    recovery_seconds: number | null
    behind: number // Disks and buckets whose backups take longer than their interval.
    slowest_seconds: number
}

interface Status {
    plans: Plan[]
    in_use?: boolean // There is a plan or a protected backup. A proxy of 0.5 does not send this, nor the items.
    paused: boolean
    searching: boolean
    protected: number
    waiting: number
    failed: number
    unprotected: Item[]
    protected_items?: Item[]
    projects_without_plan: Record<string, string>
    targets: Pace[]
}

const getProtection = (signal?: AbortSignal): Promise<Status> => get('cluster', '/protection', signal)

// The status counts these both as waiting and as failed.
const countRetried = (status: Status): number => status.unprotected.filter(gap => gap.working && gap.error).length

const nameOf = (plan: Plan): string => plan.project_name ?? t('allProjects')
const scopeOf = (project: string | null): object => (project ? { project } : { all: true })
const projectField: Field = {
    name: 'project',
    word: 'project',
    kind: 'select',
    required: true,
    options: optionsOf('project'),
}
const targetOptions = async () =>
    (await listTargets()).filter(x => x.bucket).map(({ name }) => ({ value: name, text: name }))

const settingFields = (plan?: Plan): Field[] => [
    {
        name: 'target',
        word: 'backupTarget',
        hint: 'protect.targetHint',
        kind: 'select',
        required: true,
        options: targetOptions,
        initial: plan?.target,
    },
    { name: 'every', word: 'runEvery', hint: 'runEveryHint', initial: plan?.every },
    { name: 'at', word: 'runAt', hint: 'runAtHint', initial: plan?.at },
    ...keepRules.map(([name, word]): Field => ({
        name,
        word,
        kind: 'number',
        min: 0,
        max: 1000,
        initial: plan?.[name],
    })),
]

const isClosedTo = (project: string | null, target: Target): boolean =>
    !target.all_projects && !target.projects.some(({ id }) => id === project)

// Protection needs a target that is open to its projects. The form says so before start() opens the target.
function Opening({ project, name }: { project: string | null; name: string }) {
    const target = useLive('targets', listTargets).data?.find(x => x.name === name)
    if (!target || !isClosedTo(project, target)) return null
    return <p class="caution">{t(project === null ? 'protect.opensToAll' : 'protect.opensToOne', { name })}</p>
}

// A request without an answer may have worked, or may work yet. Only a refusal shows that it has no effect.
async function openAndStore(project: string | null, { name, projects }: Target, store: () => Promise<unknown>) {
    const before = projects.map(({ id }) => id)
    const setUsers = (who: object) => change('/targets/set', { name, ...who })
    const isIt = (plan: Plan) => plan.project_id === project && plan.target === name
    let mayBeOpen = true
    let mayBeStored = false
    const close = async () => {
        if (!mayBeOpen) return
        if (mayBeStored || (await getProtection()).plans.some(isIt)) throw new Error(t('protect.staysOpen', { name }))
        await setUsers({ projects: before })
    }
    await undoable(async () => {
        await setUsers(project ? { projects: [...before, project] } : { all_projects: true }).catch(error => {
            mayBeOpen = isTransient(error)
            throw error
        })
        await store().catch(error => {
            mayBeStored = isTransient(error)
            throw error
        })
    }, close)
}

// An empty field is not sent, so that no default shortens a retention that is in force.
async function start(project: string | null, values: Values) {
    const given = settingFields().filter(({ name }) => (values[name] ?? '') !== '')
    const settings = Object.fromEntries(given.map(({ name }) => [name, values[name]]))
    const store = () => change('/protection/start', { ...scopeOf(project), ...settings })
    const target = (await listTargets()).find(x => x.name === values.target)
    await (target && isClosedTo(project, target) ? openAndStore(project, target, store) : store())
}

const chosenProject = (v: Values): string | null => (v.all ? null : String(v.project))

const askStart = () =>
    ask({
        title: t('protect.start'),
        text: t('protect.startText'),
        button: 'protect.start',
        fields: [
            { name: 'all', word: 'allProjects', kind: 'check', initial: true },
            { ...projectField, when: v => !v.all },
            ...settingFields(),
        ],
        body: v => <Opening project={chosenProject(v)} name={v.target} />,
        submit: v => start(chosenProject(v), v),
    })

const askStop = () =>
    ask({
        title: t('protect.stop'),
        text: t('protect.stopText'),
        button: 'protect.stop',
        danger: true,
        fields: [
            { name: 'all', word: 'allProjects', kind: 'check' },
            { ...projectField, when: v => !v.all },
        ],
        submit: v => change('/protection/stop', scopeOf(chosenProject(v))),
    })

const edit: Action<Plan> = {
    id: '@protection.edit',
    word: 'admin.edit',
    form: (plan): Question => ({
        title: `${t('protect.start')}: ${nameOf(plan)}`,
        text: t('protect.startText'),
        button: 'save',
        fields: settingFields(plan),
        body: v => <Opening project={plan.project_id} name={v.target} />,
        submit: v => start(plan.project_id, v),
    }),
}

const keptText = (plan: Plan): string =>
    keepRules
        .filter(([rule]) => plan[rule])
        .map(([rule]) => t(`kept.${rule}`, { count: plan[rule]! }))
        .join(', ')

function Plans({ status }: { status: Status }) {
    const lacking = Object.entries(status.projects_without_plan).map(([project_id, project_name]): Plan => ({
        project_id,
        project_name,
    }))
    return (
        <List
            word="protect.plans"
            rows={[...lacking, ...status.plans]}
            id={plan => plan.project_id ?? 'all'}
            title={nameOf}
            actions={status.paused ? [] : [edit]}
            empty="protect.none"
            columns={[
                { word: 'project', value: nameOf, wide: true },
                {
                    word: 'backupTarget',
                    value: plan => plan.target ?? t(plan.target === null ? 'protect.leftOut' : 'protect.gaps'),
                },
                { word: 'runEvery', value: plan => plan.every, minor: true },
                { word: 'runAt', value: plan => plan.at, minor: true },
                { word: 'protect.kept', value: keptText, minor: true },
            ]}
        />
    )
}

const itemId = (item: Item): string => [item.project_id, item.kind, item.id, item.name].join(' ')
const itemName = (item: Item): string => item.name || item.id || t('all')

function kindText({ kind, name }: Item): string {
    if (holdsVolumeBackups(kind, name)) return t('saved.volumeBucket')
    return t(kind === 'buckets' ? 'buckets' : kindWords[kind])
}

const itemDetails: Column<Item>[] = [
    { word: 'kind', value: kindText, minor: true },
    { word: 'project', value: item => item.project_name, minor: true },
    {
        word: 'saved.newest',
        value: item => item.saved_at && when(new Date(item.saved_at * 1000).toISOString()),
        minor: true,
    },
]
const itemColumns = [withBeneath({ word: 'name', value: itemName }, ...itemDetails), ...itemDetails]

function Gaps({ status: { unprotected, searching } }: { status: Status }) {
    const cause = (gap: Item) => gap.error ?? t(gap.working ? 'protect.waiting' : 'protect.notBegun')
    return (
        <List
            word="protect.pending"
            about={unprotected.length >= ITEMS_SHOWN && t('jobs.cut', { count: unprotected.length })}
            rows={[...unprotected].sort((a, b) => Number(!a.error) - Number(!b.error))}
            id={itemId}
            title={itemName}
            empty={searching ? 'loading' : 'protect.noGaps'}
            columns={[
                ...itemColumns,
                { word: 'state', value: cause, show: gap => <div class="wrapped">{cause(gap)}</div>, wide: true },
            ]}
        />
    )
}

function Protected({ status: { protected: count, protected_items: items = [] } }: { status: Status }) {
    const order = (item: Item) => `${item.project_name} ${itemName(item)}`
    return (
        <List
            word="protect.protected"
            about={items.length >= ITEMS_SHOWN && count > items.length && t('jobs.cut', { count: items.length })}
            rows={items.toSorted((a, b) => order(a).localeCompare(order(b)))}
            id={itemId}
            title={itemName}
            columns={itemColumns}
        />
    )
}

function Estimates({ status }: { status: Status }) {
    const minutes = new Intl.NumberFormat(language.value, { style: 'unit', unit: 'minute' })
    return (
        <List
            word="protect.recovery"
            rows={status.targets}
            id={x => x.name}
            title={x => x.name}
            columns={[
                { word: 'backupTarget', value: x => x.name, wide: true },
                { word: 'size', value: x => bytes(x.recovery_bytes), right: true },
                {
                    word: 'protect.duration',
                    value: x => (x.recovery_seconds ? minutes.format(Math.ceil(x.recovery_seconds / 60)) : ''),
                    right: true,
                },
            ]}
        />
    )
}

function PaceWarning({ pace: { name, behind, slowest_seconds } }: { pace: Pace }) {
    if (!behind) return null
    return <p class="caution">{t('protect.behind', { name, count: behind, time: durationText(slowest_seconds) })}</p>
}

export function Protection() {
    const { data: status, error } = useLive('protection', getProtection, s => s.searching || s.waiting > 0)
    const keyId = useLive('recovery key', getKeyId).data
    const hasPlans = !!status?.plans.length
    const mayReplaceKey = !!status && !(status.in_use ?? hasPlans)
    const backUp = () => perform(() => change('/protection/now'), t('protect.begun'))
    return (
        <>
            <Head title={t('protect.page')}>
                {hasPlans && <Button action="@protection.now" word="protect.now" onClick={backUp} />}
                {hasPlans && <Button action="@protection.stop" word="protect.stop" onClick={askStop} />}
                {mayReplaceKey && keyId && (
                    <Button action="@protection.replaceKey" word="protect.keyReplace" onClick={() => askKey(keyId)} />
                )}
                <Button
                    action="@protection.start"
                    word="protect.start"
                    create
                    disabled={!status}
                    onClick={() => (hasPlans ? askStart() : withKeyHeld(askStart).catch(complain))}
                />
            </Head>
            <Trouble error={error} />
            {keyId && (
                <p class="note">
                    {t('protect.keyText', { id: keyId })} {mayReplaceKey && t('protect.keyLostText')}
                </p>
            )}
            {status?.paused && <p class="caution">{t('protect.paused')}</p>}
            {status?.targets.map(pace => (
                <PaceWarning key={pace.name} pace={pace} />
            ))}
            {hasPlans && (
                <Facts
                    facts={[
                        ['protect.protected', number(status.protected)],
                        ['protect.waiting', number(status.waiting - countRetried(status))],
                        ['protect.failed', number(status.failed)],
                    ]}
                />
            )}
            {status && <Plans status={status} />}
            {hasPlans && <Gaps status={status} />}
            {hasPlans && <Estimates status={status} />}
            {hasPlans && <Protected status={status} />}
        </>
    )
}
