// pages/cluster.tsx - for the operator: what the machines of the cloud have and do.
import { useRef } from 'preact/hooks'
import { ask, get, type Json } from '../base/api'
import { ago, bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { has } from '../base/session'
import { t, type Word } from '../base/words'
import { Trouble } from '../ui/notices'
import { listPolicies } from '../objects/lifecycle'
import { Head, Meter, State } from '../ui/parts'

const POINTS = 60, MIB = 1024 ** 2, GIB = 1024 ** 3
type Metrics = Record<string, number>
interface Sample { at: number, values: Metrics }

// Sums over the labels: what one process says of itself.
export function parseMetrics(text: string): Metrics {
    const values: Metrics = {}
    for (const line of text.split('\n')) {
        const [, name, value] = /^ringstack_(\w+)(?:\{[^}]*\})? (\S+)$/.exec(line) ?? []
        if (name) values[name] = (values[name] ?? 0) + Number(value)
    }
    return values
}

// "ringstack_device_free_bytes{device="3",node="1",zone="1"} 7" and its like, by device.
export function parseDevices(text: string): Metrics[] {
    const devices = new Map<string, Metrics>()
    for (const [, name, labels, value] of text.matchAll(/^ringstack_device_(\w+)\{([^}]*)\} (\S+)$/gm)) {
        const of = Object.fromEntries([...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, k, v]) => [k, Number(v)]))
        devices.set(labels, { ...devices.get(labels), ...of, [name]: Number(value) })
    }
    return [...devices.values()]
}

function Devices({ devices }: { devices: Metrics[] }) {
    return <section><h2>{t('devices')}</h2><table class="plain devices">
        <thead><tr><th>{t('device')}</th><th>{t('host')}</th><th>{t('zone')}</th><th>{t('state')}</th><th class="right">{t('size')}</th><th class="wide">{t('used')}</th></tr></thead>
        <tbody>{devices.map(d => <tr key={d.device}><td>{d.device}</td><td>{d.node}</td><td>{d.zone}</td><td><State state={d.up ? 'up' : 'down'} /></td>
            <td class="right">{d.size_bytes ? bytes(d.size_bytes) : ''}</td>
            <td>{d.size_bytes > 0 && <Meter word="used" used={d.size_bytes - d.free_bytes} limit={d.size_bytes} show={bytes} />}</td></tr>)}</tbody>
    </table></section>
}

// What counts up, as so much a second.
const rates: { word: Word, of: string[], show: (value: number) => string }[] = [
    { word: 'bytesOut', of: ['http_bytes_sent_total'], show: bytes },
    { word: 'bytesIn', of: ['http_bytes_received_total'], show: bytes },
    { word: 'requests', of: ['http_answers_2xx_total', 'http_answers_3xx_total', 'http_answers_4xx_total', 'http_answers_5xx_total'], show: v => number(v, 1) },
    { word: 'failures', of: ['http_answers_5xx_total'], show: v => number(v, 1) },
    { word: 'diskReads', of: ['disk_read_bytes_total'], show: bytes },
    { word: 'diskWrites', of: ['disk_write_bytes_total'], show: bytes },
]

function Graph({ values }: { values: number[] }) {
    const top = Math.max(...values, 1)
    const points = values.map((v, i) => `${(POINTS - values.length + i) / (POINTS - 1) * 200},${39 - v / top * 36}`)
    return <svg class="graph" viewBox="0 0 200 40" preserveAspectRatio="none" aria-hidden="true"><polyline points={points.join(' ')} /></svg>
}

function Throughput() {
    const samples = useRef<Sample[]>([])
    const live = useLive('metrics', async signal => {
        const text = await (await ask('metrics', 'GET', '/metrics', { signal })).text()
        const values = parseMetrics(text)
        samples.current = [...samples.current, { at: Date.now(), values }].slice(-POINTS - 1)
        return { values, devices: parseDevices(text) }
    })
    const m = live.data?.devices, up = m?.filter(d => d.up) ?? []
    const sum = (s: Sample, of: string[]) => of.reduce((all, name) => all + (s.values[name] ?? 0), 0)
    return <>
        <Trouble error={live.error} />
        {m && <div class="cards">
            <section class="card"><h2>{t('devices')}</h2>
                <p class="big">{t('usedOf', { used: number(up.length), limit: number(m.length) })}<small> {t('inService')}</small></p>
                <small>{bytes(up.reduce((sum, d) => sum + d.free_bytes, 0))} {t('freeSpace')}</small>
            </section>
            {rates.map(rate => {
                const values = samples.current.slice(1).map((s, i) =>
                    Math.max(0, sum(s, rate.of) - sum(samples.current[i], rate.of)) / Math.max(0.001, (s.at - samples.current[i].at) / 1000))
                return <section key={rate.word} class="card"><h2>{t(rate.word)}</h2>
                    <p class="big">{rate.show(values.at(-1) ?? 0)}<small> / s</small></p><Graph values={values} /></section>
            })}
        </div>}
        {m && <Devices devices={m} />}
    </>
}

function Policies() {
    const live = useLive('policies', listPolicies)
    return <section><h2>{t('storagePolicies')}</h2><Trouble error={live.error} />
        <p>{live.data?.map(p => <span key={p.name} class="tag">{p.name}{p.default && ` (${t('usual')})`}</span>)}</p></section>
}

function Hypervisors() {
    const live = useLive<Json[]>('hypervisors', async signal => (await get('compute', '/os-hypervisors/detail', signal)).hypervisors)
    return <section><h2>{t('hosts')}</h2>
        <Trouble error={live.error} />
        <div class="cards">{live.data?.map(h => <section key={h.id} class="card"><h2>{h.hypervisor_hostname} <State state={h.state} /></h2>
            {h.vcpus !== undefined && <>
                <Meter word="cpus" used={h.vcpus_used} limit={h.vcpus} />
                <Meter word="memory" used={h.memory_mb_used * MIB} limit={h.memory_mb * MIB} show={bytes} />
                <Meter word="localSpace" used={h.local_gb_used * GIB} limit={h.local_gb * GIB} show={bytes} />
            </>}
        </section>)}</div>
    </section>
}

// Each service lists its parts in its own way.
const parts: { service: 'compute' | 'volume' | 'network', path: string, key: string, name: string }[] = [
    { service: 'compute', path: '/os-services', key: 'services', name: 'binary' },
    { service: 'volume', path: '/os-services', key: 'services', name: 'binary' },
    { service: 'network', path: '/agents', key: 'agents', name: 'agent_type' },
]

function Parts() {
    const live = useLive<Json[]>('parts', async signal => {
        const lists = await Promise.all(parts.filter(p => has(p.service)).map(async p =>
            (await get(p.service, p.path, signal))[p.key].map((s: Json) => ({
                name: s[p.name], host: s.host, state: s.state ?? (s.alive ? 'up' : 'down'), seen: s.updated_at ?? s.heartbeat_timestamp,
            }))))
        return lists.flat()
    })
    return <section><h2>{t('services')}</h2>
        <Trouble error={live.error} />
        <table class="plain"><thead><tr><th>{t('name')}</th><th>{t('host')}</th><th>{t('state')}</th><th>{t('lastSeen')}</th></tr></thead>
            <tbody>{live.data?.map(s => <tr key={s.name + s.host}><td>{s.name}</td><td>{s.host}</td><td><State state={s.state} /></td><td>{ago(s.seen)}</td></tr>)}</tbody>
        </table>
    </section>
}

export function Clusters() {
    return <div class="scroll">
        <Head title={t('cluster')} />
        <Throughput />
        {has('object-store') && <Policies />}
        {has('compute') && <Hypervisors />}
        <Parts />
    </div>
}
