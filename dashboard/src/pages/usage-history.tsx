// pages/usage-history.tsx - a month's usage and costs by day: the project's, and for an admin every project's.
import { useEffect, useState } from 'preact/hooks'
import { get } from '../api/client'
import type { Meter, ProjectMonth, UsageMonth, Used } from '../api/usage'
import { number } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { saveText } from '../base/save'
import { isAdmin } from '../base/session'
import { isWord, language, t } from '../base/words'
import { Chart } from '../ui/chart'
import { Trouble } from '../ui/notices'
import { Button, Head } from '../ui/parts'
import { type Column, Table } from '../ui/table'

const DAY_MS = 86400000
const BOM = '\ufeff' // Without it, Excel does not read a file as UTF-8.

const kindOf = (meter: Meter): string => meter.name.split(':')[0]
const nameOf = (p: ProjectMonth): string =>
    `${p.name}${p.domain === 'Default' ? '' : ` (${p.domain})`}${p.deleted ? ` (${t('ops.usageDeleted')})` : ''}`
const amount = (value: number): string => (value > 0 && value < 0.005 ? `< ${number(0.01, 2)}` : number(value, 2))

function titleOf(meter: Meter): string {
    const word = `ops.usageOf.${kindOf(meter)}`
    return isWord(word) ? t(word) : `${kindOf(meter)} (${meter.unit})`
}

const labelOf = (meter: Meter): string => [titleOf(meter), ...meter.name.split(':').slice(1)].join(': ')

function money(value: number | null, currency: string): string {
    const format = new Intl.NumberFormat(language.value, { minimumFractionDigits: 2, maximumFractionDigits: 2 })
    return value === null ? '' : `${format.format(value)} ${currency}`.trim()
}

// The days on which usage was recorded, as "2026-12-31".
function recordedDays({ since, until }: UsageMonth): string[] {
    const first = Date.parse(since),
        count = Math.floor((Date.parse(until) - first) / DAY_MS) + 1
    return Array.from({ length: count }, (_, i) => new Date(first + i * DAY_MS).toISOString().slice(0, 10))
}

function Charts({ report }: { report: UsageMonth }) {
    const days = recordedDays(report).filter(day => day.startsWith(report.month))
    const times = days.map(day => (Date.parse(day) + DAY_MS / 2) / 1000) // At noon, most zones have the same date.
    const all = report.projects.flatMap(project => project.days)
    const byDay = days.map(day => all.filter(used => used.day === day))
    const daily = (pick: (used: Used) => number | null | undefined) =>
        byDay.map(list => list.reduce((sum, used) => sum + (pick(used) ?? 0), 0))
    const kinds = report.meters.filter((meter, i, list) => list.findIndex(m => kindOf(m) === kindOf(meter)) === i)
    return (
        <div class="charts">
            {report.cost !== null && (
                <Chart
                    title={t('ops.usageCost')}
                    times={times}
                    series={[{ label: t('ops.usagePerDay'), values: daily(used => used.cost) }]}
                    show={value => money(value, report.currency)}
                    key={report.currency}
                />
            )}
            {kinds.map(kind => (
                <Chart
                    key={kindOf(kind)}
                    title={titleOf(kind)}
                    times={times}
                    series={report.meters
                        .filter(meter => kindOf(meter) === kindOf(kind))
                        .map(meter => ({
                            label: meter.name.split(':')[1] ?? t('ops.usagePerDay'),
                            values: daily(used => used.amounts[meter.name]),
                        }))}
                    show={amount}
                />
            ))}
        </div>
    )
}

function Totals({ report }: { report: UsageMonth }) {
    return (
        <dl class="card totals">
            {report.cost !== null && (
                <div>
                    <dt>{t('ops.usageCost')}</dt>
                    <dd>{money(report.cost, report.currency)}</dd>
                </div>
            )}
            {report.meters.map(meter => (
                <div key={meter.name}>
                    <dt>{labelOf(meter)}</dt>
                    <dd>{amount(meter.amount)}</dd>
                </div>
            ))}
        </dl>
    )
}

// A table has room for a few sums. A project's own page has all meters.
function columnsOf({ currency }: UsageMonth): Column<ProjectMonth>[] {
    const sum = (p: ProjectMonth, kind: string) =>
        Object.entries(p.amounts).reduce((all, [name, n]) => all + (name.split(':')[0] === kind ? (n ?? 0) : 0), 0)
    return [
        { word: 'project', value: nameOf },
        { word: 'ops.usageCost', right: true, value: p => p.cost ?? 0, show: p => money(p.cost, currency) },
        ...(['cpu', 'memory', 'volume', 'object'] as const).map(kind => ({
            word: `ops.usageOf.${kind}` as const,
            right: true,
            minor: true,
            value: (p: ProjectMonth) => sum(p, kind),
            show: (p: ProjectMonth) => amount(sum(p, kind)),
        })),
    ]
}

export function UsageHistory({ path: [project] }: { path: string[] }) {
    const [month, setMonth] = useState('this')
    const [months, setMonths] = useState<string[]>([])
    const [error, setError] = useState<unknown>()
    const owner = isAdmin() ? 'cluster' : 'project',
        chosen = isAdmin() && project ? `&project=${encodeURIComponent(project)}` : '',
        path = `/usage/month?month=${month}${chosen}`
    const live = useLive<UsageMonth>(`${owner} ${path}`, signal => get(owner, path, signal)),
        report = live.data
    useEffect(() => {
        if (report)
            setMonths([...new Set([...recordedDays(report).map(day => day.slice(0, 7)), report.month])].reverse())
    }, [report])
    const download = () => {
        setError(undefined)
        get<{ month: string; csv: string }>(owner, `${path}&format=csv`).then(
            answer => saveText(`usage-${answer.month}.csv`, BOM + answer.csv),
            setError,
        )
    }
    const one = chosen && report?.projects[0]
    return (
        <>
            <Head title={one ? nameOf(one) : t('ops.usageHistory')} back={chosen ? link('usage-history') : undefined}>
                <select
                    name="month"
                    data-action="@usageHistory.month"
                    aria-label={t('ops.usageMonth')}
                    value={report?.month ?? month}
                    onChange={event => setMonth(event.currentTarget.value)}
                >
                    {months.map(name => (
                        <option key={name} value={name}>
                            {name}
                        </option>
                    ))}
                </select>
                <Button
                    action="@usageHistory.csv"
                    word="ops.downloadCsv"
                    icon="down"
                    disabled={!report}
                    onClick={download}
                />
            </Head>
            <Trouble error={error ?? live.error} />
            {report && (
                <p>
                    {t('ops.usageExtent', { since: report.since, until: report.until.slice(0, 16).replace('T', ' ') })}
                </p>
            )}
            {report?.meters.length === 0 && <p>{t('ops.usageNone')}</p>}
            {report && report.meters.length > 0 && (
                <>
                    <Totals report={report} />
                    {isAdmin() && !chosen && (
                        <Table
                            name="usage-history"
                            live={{ ...live, error: undefined, data: report.projects }}
                            id={p => p.id}
                            title={p => p.name}
                            href={p => link('usage-history', p.id)}
                            empty="none"
                            columns={columnsOf(report)}
                        />
                    )}
                    <Charts report={report} />
                </>
            )}
        </>
    )
}
