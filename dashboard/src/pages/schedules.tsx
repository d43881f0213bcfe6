// Schedules of backups and snapshots, with their retention.
import { call, list } from '../api/client'
import type { Keep, Schedule } from '../api/recovery'
import { ago, short, when } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t, type Word } from '../base/words'
import type { Field, Values } from '../ui/form'
import { Head } from '../ui/parts'
import { type Action, type Column, Table } from '../ui/table'
import { withBeneath } from './narrow'
import { methodColumn, outcomeColumn, sourceBody, sourceFields } from './recovery'
import { asking, changing, Create, type Form, kindOf, nameField, nameOf, only } from './resource'

export const keepRules: [Keep, Word][] = [
    ['keep_last', 'keepLast'],
    ['keep_hourly', 'keepHourly'],
    ['keep_daily', 'keepDaily'],
    ['keep_weekly', 'keepWeekly'],
    ['keep_monthly', 'keepMonthly'],
    ['keep_yearly', 'keepYearly'],
]

const settingFields = (s: Partial<Schedule>): Field[] => [
    { name: 'every', word: 'runEvery', hint: 'runEveryHint', required: true, initial: s.every },
    { name: 'at', word: 'runAt', hint: 'runAtHint', required: true, initial: s.at },
    ...keepRules.map(([name, word]): Field => ({
        name,
        word,
        kind: 'number',
        min: 0,
        max: 1000,
        initial: s[name] ?? 0,
    })),
]

const settingBody = (v: Values): object => ({
    every: v.every,
    at: v.at,
    ...Object.fromEntries(keepRules.map(([name]) => [name, v[name] ?? 0])),
})

const update = (s: Schedule, schedule: object) => call('compute', 'PUT', '/backup-schedules/' + s.id, { schedule })

const scheduleForm = (): Form => ({
    fields: [...sourceFields, ...settingFields({ every: '1d', at: '02:00', keep_last: 3 })],
    submit: v => call('compute', 'POST', '/backup-schedules', { schedule: { ...sourceBody(v), ...settingBody(v) } }),
})

const isOrphan = (s: Schedule): boolean => s.source_name === null

const run: Action<Schedule> = {
    id: '@schedules.run',
    word: 'runNow',
    when: s => !s.running_point_id && !isOrphan(s),
    run: s => call('compute', 'POST', `/backup-schedules/${s.id}/run`),
}

// Only the operator's plan changes a schedule of the protection.
const changes: Action<Schedule>[] = [
    asking('@schedules.change', 'changeSchedule', s => ({
        fields: [nameField(nameOf(s)), ...settingFields(s)],
        submit: v => update(s, { name: v.name, ...settingBody(v) }),
    })),
    { id: '@schedules.enable', word: 'turnOn', when: s => !s.enabled, run: s => update(s, { enabled: true }) },
    {
        id: '@schedules.disable',
        word: 'turnOff',
        when: s => s.enabled,
        sure: true,
        keeps: 'scheduleOffText',
        run: s => update(s, { enabled: false }),
    },
    {
        id: '@schedules.delete',
        word: 'delete',
        sure: true,
        run: s => call('compute', 'DELETE', '/backup-schedules/' + s.id),
    },
]

const actions = [run, ...only(s => !s.protection, changes)]

const sourceText = (s: Schedule): string =>
    kindOf(s.source_type, isOrphan(s) ? t('deletedThing') : s.source_name || short(s.source_id))
const sourceColumn: Column<Schedule> = {
    word: 'savedThing',
    value: sourceText,
    show: s => (isOrphan(s) ? sourceText(s) : <a href={link(s.source_type + 's', s.source_id)}>{sourceText(s)}</a>),
    minor: true,
}
const stateColumn: Column<Schedule> = {
    ...outcomeColumn,
    show: s =>
        outcomeColumn.show!(isOrphan(s) && s.status === 'failed' ? { ...s, fail_reason: t('scheduleOrphan') } : s),
}
const nameColumn: Column<Schedule> = {
    word: 'name',
    value: nameOf,
    show: s => (
        <>
            {nameOf(s)} {s.protection && <small>{t('scheduleOfOperator')}</small>}
        </>
    ),
    wide: true,
}

export function Schedules() {
    const live = useLive(
        'schedules',
        signal => list<Schedule>('compute', '/backup-schedules', 'schedules', signal),
        all => all.some(s => s.running_point_id),
    )
    return (
        <>
            <Head title={t('schedules')}>
                <Create action="@schedules.create" word="newSchedule" form={scheduleForm} />
            </Head>
            <Table
                name="schedules"
                live={live}
                id={s => s.id}
                title={nameOf}
                actions={changing(actions)}
                empty="noSchedules"
                columns={[
                    withBeneath(nameColumn, sourceColumn, methodColumn),
                    stateColumn,
                    sourceColumn,
                    methodColumn,
                    { word: 'runEvery', value: s => s.every, minor: true },
                    { word: 'lastGoodRun', value: s => s.succeeded_at, show: s => ago(s.succeeded_at), minor: true },
                    { word: 'nextRun', value: s => s.next_run_at, show: s => when(s.next_run_at), minor: true },
                ]}
            />
        </>
    )
}
