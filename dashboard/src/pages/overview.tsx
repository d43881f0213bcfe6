// pages/overview.tsx - how much of its quotas the project uses, and for administrators how much the cluster holds.
import { ask, get, type Json } from '../base/api'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { has, isAdmin, mayChange, session } from '../base/session'
import { t, type Word } from '../base/words'
import { useStatus } from '../operator/cluster'
import { PolicyCards } from '../operator/health'
import { Trouble } from '../ui/notices'
import { Head, Icon, Meter } from '../ui/parts'

const GIB = 1024 ** 3, MIB = 1024 ** 2
interface Use { word: Word, used: number, limit: number, show?: (value: number) => string }

async function compute(signal: AbortSignal): Promise<Use[]> {
    const { absolute: a } = (await get('compute', '/limits', signal)).limits
    return [
        { word: 'servers', used: a.totalInstancesUsed, limit: a.maxTotalInstances },
        { word: 'cpus', used: a.totalCoresUsed, limit: a.maxTotalCores },
        { word: 'memory', used: a.totalRAMUsed * MIB, limit: a.maxTotalRAMSize < 0 ? -1 : a.maxTotalRAMSize * MIB, show: bytes },
    ]
}

async function volume(signal: AbortSignal): Promise<Use[]> {
    const { absolute: a } = (await get('volume', '/limits', signal)).limits
    return [
        { word: 'volumes', used: a.totalVolumesUsed, limit: a.maxTotalVolumes },
        { word: 'snapshots', used: a.totalSnapshotsUsed, limit: a.maxTotalSnapshots },
        { word: 'volumeSpace', used: a.totalGigabytesUsed * GIB, limit: a.maxTotalVolumeGigabytes < 0 ? -1 : a.maxTotalVolumeGigabytes * GIB, show: bytes },
    ]
}

async function network(signal: AbortSignal): Promise<Use[]> {
    const { quota } = await get('network', `/quotas/${session.value!.project!.id}/details`, signal)
    const words: [Word, string][] = [['networks', 'network'], ['routers', 'router'], ['floatingIps', 'floatingip'], ['securityGroups', 'security_group']]
    return words.filter(([, name]) => quota[name]).map(([word, name]) => ({ word, used: quota[name].used, limit: quota[name].limit }))
}

async function objects(signal: AbortSignal): Promise<Use[]> {
    const { headers } = await ask('object-store', 'HEAD', session.value!.services['object-store']!, { signal })
    const of = (name: string) => Number(headers.get('X-Account-' + name) ?? -1)
    return [
        { word: 'containers', used: of('Container-Count'), limit: -1 },
        { word: 'objects', used: of('Object-Count'), limit: -1 },
        { word: 'objectSpace', used: of('Bytes-Used'), limit: of('Meta-Quota-Bytes'), show: bytes },
    ]
}

function Group({ word, load }: { word: Word, load: (signal: AbortSignal) => Promise<Use[]> }) {
    const live = useLive<Json>('use ' + word, load)
    return <section class="card"><h2>{t(word)}</h2>
        <Trouble error={live.error} />
        {(live.data as Use[] | undefined)?.map(u => <Meter key={u.word} {...u} show={u.show ?? (value => number(value))} />)}
    </section>
}

function Capacity() {
    const { data, error } = useStatus()
    return data ? <PolicyCards status={data} /> : <Trouble error={error} />
}

export function Overview() {
    return <>
        <Head title={t('overview')}>{has('compute') && mayChange() && <a class="button main" data-create href={link('launch')}><Icon name="launch" />{t('launch')}</a>}</Head>
        <div class="cards">
            {has('compute') && <Group word="compute" load={compute} />}
            {has('volume') && <Group word="storage" load={volume} />}
            {has('network') && <Group word="network" load={network} />}
            {has('object-store') && <Group word="objectStorage" load={objects} />}
        </div>
        {isAdmin() && <Capacity />}
    </>
}
