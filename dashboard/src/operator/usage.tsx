// operator/usage.tsx - what each project stores and runs, as quotas count it, and the space of each policy.
import { get } from '../api/client'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { saveText } from '../base/save'
import { t, type Word } from '../base/words'
import { Button, Facts, Head } from '../ui/parts'
import { Table } from '../ui/table'

const MIB = 1024 ** 2,
    GIB = 1024 ** 3,
    DAY_S = 86400

type Measure =
    | 'servers'
    | 'vcpus'
    | 'ram_mib'
    | 'volumes'
    | 'volume_gib'
    | 'objects'
    | 'object_bytes'
    | 'image_mib'
    | 'floating_ips'

// A row of the cluster API's /usage. It has further counts, which only the CSV file shows.
type ProjectUsage = { id: string; name: string; domain: string } & Record<Measure, number>

interface PolicySpace {
    name: string
    capacity_bytes: number | null
    free_bytes: number | null
    provisioned_bytes: number | null
    overcommit: number | null
    growth_bytes_per_day: number | null
    full_in_seconds: number | null
}
interface DiskSpace {
    needed_bytes: number
    snapshot_bytes: number
    reclaimable_bytes: number
}
interface Report {
    projects: ProjectUsage[]
    space?: { policies: PolicySpace[]; disks: DiskSpace | null }
}

// With a unit, a size.
export const measures: { key: Measure; word: Word; unit?: number; minor?: boolean }[] = [
    { key: 'servers', word: 'servers' },
    { key: 'vcpus', word: 'cpus', minor: true },
    { key: 'ram_mib', word: 'memory', unit: MIB, minor: true },
    { key: 'volumes', word: 'volumes', minor: true },
    { key: 'volume_gib', word: 'volumeSpace', unit: GIB },
    { key: 'objects', word: 'objects', minor: true },
    { key: 'object_bytes', word: 'ops.objectSpace', unit: 1 },
    { key: 'image_mib', word: 'images', unit: MIB, minor: true },
    { key: 'floating_ips', word: 'floatingIps', minor: true },
]

export const amount = (value: number, unit?: number): string => (unit ? bytes(value * unit) : number(value))
const getReport = (signal?: AbortSignal): Promise<Report> => get<Report>('cluster', '/usage', signal)
export const listUsage = async (signal?: AbortSignal): Promise<ProjectUsage[]> => (await getReport(signal)).projects

// A spreadsheet would run a name that begins like a formula.
export const csvCell = (value: unknown): string =>
    typeof value === 'string' ? `"${value.replace(/^[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"` : String(value)

function saveCsv(projects: Record<string, string | number>[]) {
    const keys = Object.keys(projects[0])
    saveText(
        'usage.csv',
        [keys, ...projects.map(project => keys.map(key => project[key]))]
            .map(row => row.map(csvCell).join(',') + '\r\n')
            .join(''),
    )
}

const size = (value: number | null): string => (value === null ? '' : (value < 0 ? '-' : '') + bytes(Math.abs(value)))

function SpaceCard({ policy }: { policy: PolicySpace }) {
    const { overcommit, full_in_seconds: left } = policy
    return (
        <section class="card" data-policy={policy.name}>
            <h2>{policy.name}</h2>
            {policy.free_bytes !== null && (
                <p class="big">
                    {bytes(policy.free_bytes)} <small>{t('ops.stillFits')}</small>
                </p>
            )}
            <Facts
                facts={[
                    ['ops.capacity', size(policy.capacity_bytes)],
                    ['ops.provisioned', size(policy.provisioned_bytes)],
                    ['ops.overcommit', overcommit === null ? '' : `${number(overcommit, 2)}×`],
                    ['ops.growth', size(policy.growth_bytes_per_day)],
                    ['ops.fullIn', left === null ? '' : t('ops.daysLeft', { days: number(left / DAY_S, 1) })],
                ]}
            />
        </section>
    )
}

function DisksCard({ disks }: { disks: DiskSpace }) {
    return (
        <section class="card">
            <h2>{t('ops.diskSpace')}</h2>
            <Facts
                facts={[
                    ['ops.needed', bytes(disks.needed_bytes)],
                    ['ops.snapshotsOnly', bytes(disks.snapshot_bytes)],
                    ['ops.reclaimable', bytes(disks.reclaimable_bytes)],
                ]}
            />
        </section>
    )
}

export function Usage() {
    const live = useLive('cluster usage report', getReport),
        projects = live.data?.projects
    const total = (key: Measure) => projects!.reduce((sum, project) => sum + project[key], 0)
    return (
        <>
            <Head title={t('ops.usage')}>
                <Button
                    action="@usage.csv"
                    word="ops.downloadCsv"
                    icon="down"
                    disabled={!projects?.length}
                    onClick={() => saveCsv(projects!)}
                />
            </Head>
            {projects && (
                <dl class="card totals">
                    {measures.map(({ key, word, unit }) => (
                        <div key={key}>
                            <dt>{t(word)}</dt>
                            <dd>{amount(total(key), unit)}</dd>
                        </div>
                    ))}
                </dl>
            )}
            <div class="cards policies">
                {live.data?.space?.policies.map(policy => (
                    <SpaceCard key={policy.name} policy={policy} />
                ))}
                {live.data?.space?.disks && <DisksCard disks={live.data.space.disks} />}
            </div>
            <Table
                name="usage"
                live={{ ...live, data: projects }}
                id={p => p.id}
                title={p => p.name}
                href={p => link('quotas', p.id)}
                empty="none"
                columns={[
                    { word: 'project', value: p => (p.domain === 'Default' ? p.name : `${p.name} (${p.domain})`) },
                    ...measures.map(({ key, word, unit, minor }) => ({
                        word,
                        minor,
                        right: true,
                        value: (p: ProjectUsage) => p[key],
                        show: (p: ProjectUsage) => amount(p[key], unit),
                    })),
                ]}
            />
        </>
    )
}
