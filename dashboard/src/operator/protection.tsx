// `ringstack protect`: which projects are backed up at a target, and what has no backup.
import { optionsOf } from '../admin/identity'
import { get } from '../api/client'
import type { Keep, SourceType } from '../api/recovery'
import { bytes, number, when } from '../base/format'
import { useLive } from '../base/live'
import { language, t } from '../base/words'
import { kindWords } from '../pages/recovery'
import { keepRules } from '../pages/schedules'
import { ask, type Question } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { List } from '../ui/list'
import { perform, Trouble } from '../ui/notices'
import { Button, Facts, Head } from '../ui/parts'
import type { Action } from '../ui/table'
import { change, durationText } from './cluster'
import { listTargets } from './targets'

const GAPS_SHOWN = 1000 // As in admin/backup/protect/protection_calls.c.

interface Plan extends Partial<Record<Keep, number>> {
    project_id: string | null // null: all projects.
    project_name: string | null
    target?: string | null // null: the project is left out. Missing: it has no plan.
    every?: string
    at?: string
}

interface Gap {
    kind: SourceType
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
    paused: boolean
    searching: boolean
    protected: number
    waiting: number
    failed: number
    unprotected: Gap[]
    projects_without_plan: Record<string, string>
    targets: Pace[]
}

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

// An empty field is not sent, so that no default shortens a retention that is in force.
function start(project: string | null, values: Values) {
    const given = settingFields().filter(({ name }) => (values[name] ?? '') !== '')
    return change('/protection/start', {
        ...scopeOf(project),
        ...Object.fromEntries(given.map(({ name }) => [name, values[name]])),
    })
}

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
        submit: v => start(v.all ? null : String(v.project), v),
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
        submit: v => change('/protection/stop', scopeOf(v.all ? null : String(v.project))),
    })

const edit: Action<Plan> = {
    id: '@protection.edit',
    word: 'admin.edit',
    form: (plan): Question => ({
        title: `${t('protect.start')}: ${nameOf(plan)}`,
        text: t('protect.startText'),
        button: 'save',
        fields: settingFields(plan),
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

function Gaps({ status: { unprotected, searching } }: { status: Status }) {
    const title = (gap: Gap) => gap.name || gap.id || t('all')
    const cause = (gap: Gap) => gap.error ?? t(gap.working ? 'protect.waiting' : 'protect.notBegun')
    return (
        <List
            word="protect.gaps"
            about={unprotected.length >= GAPS_SHOWN && t('jobs.cut', { count: unprotected.length })}
            rows={[...unprotected].sort((a, b) => Number(!a.error) - Number(!b.error))}
            id={gap => [gap.project_id, gap.kind, gap.id, gap.name].join(' ')}
            title={title}
            empty={searching ? 'loading' : 'protect.noGaps'}
            columns={[
                { word: 'name', value: title },
                {
                    word: 'kind',
                    value: gap => (gap.kind in kindWords ? t(kindWords[gap.kind]) : gap.kind),
                    minor: true,
                },
                { word: 'project', value: gap => gap.project_name, minor: true },
                {
                    word: 'saved.newest',
                    value: gap => gap.saved_at && when(new Date(gap.saved_at * 1000).toISOString()),
                    minor: true,
                },
                { word: 'state', value: cause, show: gap => <div class="wrapped">{cause(gap)}</div>, wide: true },
            ]}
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
    const { data: status, error } = useLive(
        'protection',
        signal => get<Status>('cluster', '/protection', signal),
        s => s.searching || s.waiting > 0,
    )
    const inUse = !!status?.plans.length
    const backUp = () => perform(() => change('/protection/now'), t('protect.begun'))
    return (
        <>
            <Head title={t('protect.page')}>
                {inUse && <Button action="@protection.now" word="protect.now" onClick={backUp} />}
                {inUse && <Button action="@protection.stop" word="protect.stop" onClick={askStop} />}
                <Button action="@protection.start" word="protect.start" create onClick={askStart} />
            </Head>
            <Trouble error={error} />
            {status?.paused && <p class="caution">{t('protect.paused')}</p>}
            {status?.targets.map(pace => (
                <PaceWarning key={pace.name} pace={pace} />
            ))}
            {inUse && (
                <Facts
                    facts={[
                        ['protect.protected', number(status.protected)],
                        ['protect.waiting', number(status.waiting - countRetried(status))],
                        ['protect.failed', number(status.failed)],
                    ]}
                />
            )}
            {status && <Plans status={status} />}
            {inUse && <Gaps status={status} />}
            {inUse && <Estimates status={status} />}
        </>
    )
}
