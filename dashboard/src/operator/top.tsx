// operator/top.tsx - who uses the drives and links now, and how long each class waits.
import { get } from '../api/client'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { isWord, t, type Word } from '../base/words'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import type { Column } from '../ui/table'

const ROWS_SHOWN = 10

type Rates = Record<
    'reads_per_s' | 'read_bytes_per_s' | 'writes_per_s' | 'write_bytes_per_s' | 'link_bytes_per_s',
    number
>
type Wait = { mean_us: number; p99_us: number } | null
interface ClassLoad {
    name: string
    drive_wait: Wait
    link_wait: Wait
}
interface Named {
    name: string | null
    id?: string | null
    project?: string | null
    server_id?: string
}
type User = Named & Rates
interface ShardMove extends Named {
    action: 'split' | 'merge'
    rows_copied: number
    rows_expected: number
    error: string | null
}
// A node has rates only if it is counted.
interface NodeLoad extends Rates {
    id: number
    name: string | null
    state: 'counted' | 'no answer'
}
interface Report extends Record<'projects' | 'jobs' | 'volumes' | 'buckets' | 'images', User[]> {
    seconds: number
    classes: ClassLoad[]
    nodes: NodeLoad[]
    sharding?: ShardMove[]
}

const perSecond = (rate: number): string => `${bytes(Math.round(rate))}/s`
const milliseconds = (us?: number): string => (us === undefined ? '-' : `${number(us / 1000, 2)} ms`)
const nodeName = (node: NodeLoad): string => node.name || String(node.id)

// The name of a class of traffic, or of a job.
function flowName({ name }: Named): string {
    const word = `flow.${name}`
    return isWord(word) ? t(word) : (name ?? t('ops.topUnknown'))
}

function userName(user: Named): string {
    const name = user.name ?? user.id ?? t('ops.topUnknown')
    const own = user.server_id ? t('ops.topServerDisk', { name }) : name
    return user.project ? `${own} (${user.project})` : own
}

const rateColumns: Column<Rates>[] = [
    { word: 'ops.topReads', right: true, minor: true, value: row => number(row.reads_per_s) },
    { word: 'ops.read', right: true, value: row => perSecond(row.read_bytes_per_s) },
    { word: 'ops.topWrites', right: true, minor: true, value: row => number(row.writes_per_s) },
    { word: 'ops.written', right: true, value: row => perSecond(row.write_bytes_per_s) },
    { word: 'ops.sent', right: true, value: row => perSecond(row.link_bytes_per_s) },
]

const waitColumns: Column<ClassLoad>[] = [
    { word: 'ops.topClass', wide: true, value: flowName },
    { word: 'ops.topDriveMean', right: true, minor: true, value: row => milliseconds(row.drive_wait?.mean_us) },
    { word: 'ops.topDriveP99', right: true, value: row => milliseconds(row.drive_wait?.p99_us) },
    { word: 'ops.topLinkMean', right: true, minor: true, value: row => milliseconds(row.link_wait?.mean_us) },
    { word: 'ops.topLinkP99', right: true, value: row => milliseconds(row.link_wait?.p99_us) },
]

const moveColumns: Column<ShardMove>[] = [
    { word: 'name', wide: true, value: userName },
    { word: 'ops.topAction', value: row => t(row.action === 'split' ? 'ops.topSplit' : 'ops.topMerge') },
    {
        word: 'ops.topCopied',
        right: true,
        value: row => `${number(row.rows_copied)} / ${number(row.rows_expected)}`,
    },
    { word: 'ops.topFailure', value: row => row.error ?? '-' },
]

function MoveList({ rows }: { rows: ShardMove[] }) {
    if (!rows.length) return null
    return (
        <List
            word="ops.topSharding"
            rows={rows}
            id={row => String(rows.indexOf(row))}
            title={userName}
            columns={moveColumns}
        />
    )
}

function RateList<T extends Rates>({ word, rows, name }: { word: Word; rows: T[]; name: (row: T) => string }) {
    if (!rows.length) return null
    return (
        <List<T>
            word={word}
            rows={rows}
            id={row => String(rows.indexOf(row))}
            title={name}
            columns={[{ word: 'name', wide: true, value: name }, ...rateColumns]}
        />
    )
}

function Uncounted({ word, nodes }: { word: Word; nodes: NodeLoad[] }) {
    return nodes.length ? <p class="caution">{t(word, { names: nodes.map(nodeName).join(', ') })}</p> : null
}

function Lists({ report }: { report: Report }) {
    const nodes = (state: NodeLoad['state']) => report.nodes.filter(node => node.state === state)
    const lists: [Word, User[]][] = [
        ['admin.projects', report.projects],
        ['ops.topJobs', report.jobs],
        ['volumes', report.volumes],
        ['buckets', report.buckets],
        ['images', report.images],
    ]
    return (
        <>
            <p>{t('ops.topAbout', { seconds: report.seconds })}</p>
            <Uncounted word="ops.silent" nodes={nodes('no answer')} />
            <List
                word="ops.topWaits"
                rows={report.classes}
                id={row => row.name}
                title={row => row.name}
                columns={waitColumns}
            />
            {lists.map(([word, rows]) => (
                <RateList
                    key={word}
                    word={word}
                    rows={rows.slice(0, ROWS_SHOWN)}
                    name={rows === report.jobs ? flowName : userName}
                />
            ))}
            <MoveList rows={report.sharding ?? []} />
            <RateList word="ops.machines" rows={nodes('counted')} name={nodeName} />
        </>
    )
}

export function Top() {
    const { data, error } = useLive<Report>(
        'cluster top',
        signal => get('cluster', '/top', signal),
        () => true,
    )
    return (
        <div class="scroll">
            <Head title={t('ops.top')} />
            <Trouble error={error} />
            {data && !error && <Lists report={data} />}
        </div>
    )
}
