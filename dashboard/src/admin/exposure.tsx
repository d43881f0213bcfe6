// admin/exposure.tsx - what is public, open to the world, unused or not encrypted.
import { useEffect, useState } from 'preact/hooks'
import { get } from '../api/client'
import { number, when } from '../base/format'
import { t, type Word } from '../base/words'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Button, Head } from '../ui/parts'
import type { Column } from '../ui/table'

interface Entry {
    kind: string
    project: string
    name: string
}
interface Finding extends Entry {
    id: string
    detail: string
    last_used_at: string | null
}
interface Report {
    findings: Finding[]
    unread: (Entry & { error: string })[]
    marker: string | null // Null: no page follows.
}
interface Section {
    word: Word
    detail?: Word
    hasUse?: boolean
}

const ROWS_MAX = 500 // Of one section. The command lists all.

const SECTIONS: Record<string, Section> = {
    public_bucket: { word: 'exposure.publicBuckets', detail: 'exposure.publicBy' },
    public_objects: { word: 'exposure.publicObjects', detail: 'exposure.suchAs' },
    website: { word: 'exposure.websites', detail: 'exposure.api' },
    open_port: { word: 'exposure.openPorts', detail: 'exposure.open' },
    open_balancer: { word: 'exposure.openBalancers', detail: 'exposure.open' },
    open_share: { word: 'exposure.openShares', detail: 'exposure.open' },
    admin_without_factor: { word: 'exposure.admins', detail: 'exposure.domain' },
    key_without_maker: { word: 'exposure.orphanedKeys', detail: 'exposure.maker', hasUse: true },
    unused_key: { word: 'exposure.unusedKeys', hasUse: true },
    unused_application: { word: 'exposure.unusedApplications', detail: 'admin.user', hasUse: true },
    unused_user: { word: 'exposure.unusedUsers', detail: 'exposure.domain', hasUse: true },
    plain_volume: { word: 'exposure.plainVolumes' },
    plain_share: { word: 'exposure.plainShares' },
    plain_server: { word: 'exposure.plainServers' },
    plain_memory: { word: 'exposure.plainMemory', detail: 'host' },
    plain_image: { word: 'exposure.plainImages' },
    plain_bucket: { word: 'exposure.plainBuckets' },
    plain_objects: { word: 'exposure.plainObjects', detail: 'exposure.suchAs' },
}

// Large buckets take minutes, so the report is shown as it grows.
async function load(signal: AbortSignal, show: (report: Report) => void): Promise<void> {
    let report: Report = { findings: [], unread: [], marker: '' }
    while (report.marker !== null) {
        const query = report.marker ? '?marker=' + encodeURIComponent(report.marker) : ''
        const page: Report = await get('cluster', '/exposure' + query, signal)
        report = {
            findings: report.findings.concat(page.findings),
            unread: report.unread.concat(page.unread),
            marker: page.marker,
        }
        if (!signal.aborted) show(report)
    }
}

function Findings({ section, rows }: { section: Section; rows: Finding[] }) {
    const columns: Column<Finding>[] = [{ word: 'name', value: f => f.name, wide: true }]
    if (rows.some(f => f.project)) columns.push({ word: 'project', value: f => f.project })
    if (rows.some(f => f.id)) columns.push({ word: 'exposure.id', value: f => f.id, minor: true })
    if (section.detail) columns.push({ word: section.detail, value: f => f.detail })
    if (section.hasUse)
        columns.push({
            word: 'exposure.lastUse',
            value: f => (f.last_used_at ? when(f.last_used_at) : t('exposure.noUse')),
        })
    return (
        <List
            word={section.word}
            heading={`${t(section.word)} (${number(rows.length)})`}
            about={rows.length > ROWS_MAX && t('exposure.cut', { count: ROWS_MAX })}
            rows={rows.slice(0, ROWS_MAX)}
            id={f => [f.project, f.name, f.id, f.detail].join('/')}
            title={f => f.name}
            columns={columns}
        />
    )
}

function Sections({ report: { findings, unread, marker } }: { report: Report }) {
    return (
        <>
            {unread.length > 0 && (
                <List
                    word="exposure.incomplete"
                    rows={unread.slice(0, ROWS_MAX)}
                    id={u => [u.kind, u.project, u.name].join('/')}
                    title={u => u.name}
                    columns={[
                        { word: 'name', value: u => [u.kind, u.project, u.name].filter(Boolean).join(' / ') },
                        { word: 'exposure.error', value: u => u.error },
                    ]}
                />
            )}
            {marker === null && !findings.length && !unread.length && <p>{t('exposure.clean')}</p>}
            {Object.entries(SECTIONS).map(([kind, section]) => {
                const rows = findings.filter(f => f.kind === kind)
                return rows.length > 0 && <Findings key={kind} section={section} rows={rows} />
            })}
        </>
    )
}

// The report reads every bucket, so it is made when asked for, and is not kept live.
export function Exposure() {
    const [round, setRound] = useState(0)
    const [{ report, error }, setResult] = useState<{ report?: Report; error?: unknown }>({})
    useEffect(() => {
        const abort = new AbortController()
        setResult({})
        load(abort.signal, report => setResult({ report })).catch(
            (error: unknown) => abort.signal.aborted || setResult({ error }),
        )
        return () => abort.abort()
    }, [round])
    return (
        <>
            <Head title={t('exposure.title')}>
                <Button action="@exposure.again" word="exposure.again" onClick={() => setRound(round + 1)} />
            </Head>
            <Trouble error={error} />
            {report?.marker !== null && !error && <p role="status">{t('exposure.examining')}</p>}
            {report && <Sections report={report} />}
        </>
    )
}
