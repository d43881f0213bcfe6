// A server's CPU, disk and network use. The service has only counters, so the charts begin when the page is first opened.
import { get, type Json } from '../base/api'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { t, type Word } from '../base/words'
import { Chart, rates } from '../ui/chart'
import { Trouble } from '../ui/notices'

const STEP_S = 1.8, KEPT_S = 900, NS_PER_S = 1e9

interface Sample { time: number, cpu: number, read: number, written: number, received: number, sent: number }

async function sample(server: string, signal: AbortSignal, before: Sample[] = []): Promise<Sample[]> {
    // Rates over less time would only show when the answers happened to arrive.
    if (before.length && Date.now() / 1000 - before.at(-1)!.time < STEP_S) return before
    const { counters } = await get('compute', `/servers/${server}/counters`, signal), time = Date.now() / 1000
    const sum = (details: string, field: string): number => counters[details].reduce((total: number, d: Json) => total + Math.max(0, d[field]), 0)
    return [...before.filter(old => old.time > time - KEPT_S), {
        time, cpu: sum('cpu_details', 'time'), read: sum('disk_details', 'read_bytes'), written: sum('disk_details', 'write_bytes'),
        received: sum('nic_details', 'rx_octets'), sent: sum('nic_details', 'tx_octets'),
    }]
}

export function ServerCharts({ server }: { server: Json }) {
    const { data = [], error } = useLive<Sample[]>('counters ' + server.id, (signal, before) => sample(server.id, signal, before), () => true)
    const times = data.map(s => s.time)
    const series = (word: Word, field: keyof Sample) => ({ label: t(word), values: rates(times, data.map(s => s[field])) })
    const cpu = series('used', 'cpu'), perSecond = (value: number) => `${bytes(value)}/s`
    // QEMU's own work counts too, which can exceed the guest's CPUs.
    cpu.values = cpu.values.map(rate => rate && Math.min(100, 100 * rate / NS_PER_S / server.flavor.vcpus))
    return <>
        <Trouble error={error} />
        <div class="charts">
            <Chart title="CPU" times={times} series={[cpu]} max={100} show={value => `${number(value)} %`} />
            <Chart title={t('disk')} times={times} series={[series('chartRead', 'read'), series('chartWritten', 'written')]} show={perSecond} binary />
            <Chart title={t('network')} times={times} series={[series('chartReceived', 'received'), series('chartSent', 'sent')]} show={perSecond} binary />
        </div>
    </>
}
