// The dialog that imports a machine. The cloud reads and plans; this lends it the files, as `ringstack import` does.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { call, list } from '../api/client'
import type { Named } from '../api/common'
import type { FileRange, ImportAnswer, ImportPlan } from '../api/machine-import'
import { send } from '../base/api'
import { bytes } from '../base/format'
import { go } from '../base/route'
import { SPARSE_TYPE, withoutZeros } from '../base/sparse'
import { Store, useStore } from '../base/store'
import { t } from '../base/words'
import { allow } from '../objects/store'
import type { Option, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Button, Facts } from '../ui/parts'
import { gib } from './cinder'
import { networks } from './neutron'
import { type Form, literal, named, pick } from './resource'

const TYPING_MS = 300
const PAUSE_MS = 2000
const PLAIN_TYPE = 'application/octet-stream'
const AS_IT_IS = ' ' // A required select cannot have an empty value.

async function base64(blob: Blob): Promise<string> {
    return btoa(Array.from(new Uint8Array(await blob.arrayBuffer()), byte => String.fromCharCode(byte)).join(''))
}

class Machine {
    private pieces = new Map<number, Map<string, FileRange & { data: string }>>() // By file, and by range.

    constructor(readonly files: File[]) {}

    slice = ({ file, offset, size }: FileRange): Blob => this.files[file].slice(offset, offset + size)

    async ask(action: 'plan' | 'run', options: object, signal: AbortSignal): Promise<ImportPlan> {
        for (;;) {
            const files = this.files.map(({ name, size, lastModified }, index) => ({
                name,
                size,
                modified: lastModified,
                pieces: [...(this.pieces.get(index)?.values() ?? [])],
            }))
            const body = { import: { ...options, files } }
            const answer = (await call<ImportAnswer>('compute', 'POST', '/machine-imports/' + action, body, { signal }))
                .import
            if (!('read' in answer)) return answer
            for (const range of answer.reads ?? [answer.read]) {
                const piece = { ...range, data: await base64(this.slice(range)) }
                const others = this.pieces.get(range.file) ?? []
                this.pieces.set(range.file, new Map([...others, [JSON.stringify(range), piece]]))
            }
        }
    }
}

// What the plan and the submit button share. Only a plan that is on the screen can be run.
interface Job {
    shown?: { machine: Machine; options: object; plan: ImportPlan }
    begun?: string // The name under which this dialog began to upload.
    message: Store<string>
}

async function upload(
    machine: Machine,
    what: NonNullable<ImportPlan['upload']>,
    message: Store<string>,
    report: (sent: number) => void,
    signal: AbortSignal,
): Promise<void> {
    const path = `/images/${what.image_id}/encoded/file`
    const data = new Blob(what.ranges.map(machine.slice))
    const put = (body: Blob, type: string): Promise<void> =>
        send('image', 'PUT', path, body, { 'Content-Type': type }, n => report((n / body.size) * data.size), signal)
    if (!what.sparse) return put(data, PLAIN_TYPE)

    const uploading = message.value
    const scanned = (read: number): void =>
        message.set(t('importScanning', { percent: Math.floor((100 * read) / data.size) }))
    const sparse = await withoutZeros(data, scanned, signal)
    message.set(uploading)
    await put(sparse, SPARSE_TYPE)
}

const discardUploads = (name: string): Promise<unknown> =>
    call('compute', 'POST', '/machine-imports/cancel', { import: { name } })

// Uploads belong to a name, so a try under another name would leave those of the failed one behind.
async function begin(job: Job, plan: ImportPlan): Promise<void> {
    if (job.begun === plan.name) return
    if (job.begun) await discardUploads(job.begun).catch(allow(404))
    job.begun = plan.begun ? undefined : plan.name
}

async function run(job: Job, progress: (share: number) => void, signal: AbortSignal): Promise<void> {
    const { shown, message } = job
    if (!shown) throw new Error(t('importNeedsPlan'))
    await begin(job, shown.plan)
    const sum = (disks: ImportPlan['disks']): number => disks.reduce((total, disk) => total + disk.bytes, 0)
    let server: string | undefined
    for (;;) {
        const state = await shown.machine.ask('run', { ...shown.options, server_id: server }, signal)
        server = state.server_id
        if (server && state.status === 'completed') return go('servers', server)
        const report = (sent: number): void =>
            progress((sum(state.disks.filter(d => d.uploaded)) + sent) / sum(state.disks))
        message.set(state.message ?? '')
        report(0)
        if (state.upload) {
            await upload(shown.machine, state.upload, message, report, signal)
        } else {
            await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
        }
    }
}

function Notes({ title, notes }: { title: string; notes: string[] }) {
    if (!notes.length) return null
    return (
        <>
            <strong>{title}</strong>
            <ul class="names" tabIndex={0} aria-label={title}>
                {notes.map(note => (
                    <li key={note}>{note}</li>
                ))}
            </ul>
        </>
    )
}

function Plan({ machine, values, job }: { machine: Machine; values: Values; job: Job }) {
    const [maps, setMaps] = useState<Record<'disks' | 'networks', Record<string, string>>>({ disks: {}, networks: {} })
    const [{ of, plan, error }, setResult] = useState<{ of?: object; plan?: ImportPlan; error?: unknown }>({})
    const [usable, setUsable] = useState<Option[]>([])
    const message = useStore(job.message)
    const chosen = Object.entries<unknown>(values).filter(([, value]) => typeof value === 'string' && value.trim())
    // By content: a field that is left without a change must not take the plan from under a click on the button.
    const options = useMemo(() => ({ ...Object.fromEntries(chosen), ...maps }), [JSON.stringify(chosen), maps])
    useEffect(() => {
        if (message) return undefined // A run that stops may leave uploads, so the plan is read again after it.
        const stop = new AbortController()
        const load = async (): Promise<void> => {
            try {
                setUsable(named(await networks.usable(stop.signal)))
                setResult({ of: options, plan: await machine.ask('plan', options, stop.signal) })
            } catch (failure) {
                if (!stop.signal.aborted) setResult({ of: options, plan, error: failure })
            }
        }
        const timer = setTimeout(load, TYPING_MS)
        return () => {
            clearTimeout(timer)
            stop.abort()
        }
    }, [options, message])
    job.shown = of === options && plan && !error ? { machine, options, plan } : undefined

    const discard = (name: string): Promise<void> =>
        discardUploads(name).then(
            () => setMaps({ ...maps }),
            (failure: unknown) => setResult({ of, plan, error: failure }),
        )
    const choice = (map: keyof typeof maps, slot: string, facts: string[], usual: string, others: Option[]) => (
        <label class="field" key={map + slot}>
            {t(map === 'disks' ? 'disk' : 'network')} {slot}: {facts.filter(Boolean).join(', ')}
            <select
                name={slot}
                data-action="@servers.importChoice"
                value={maps[map][slot] ?? ''}
                disabled={!!message}
                onChange={event => setMaps({ ...maps, [map]: { ...maps[map], [slot]: event.currentTarget.value } })}
            >
                <option value="">{usual}</option>
                {others.map(o => (
                    <option key={o.value} value={o.value}>
                        {o.text}
                    </option>
                ))}
                <option value="none">{t('importLeaveOut')}</option>
            </select>
        </label>
    )
    const files = literal(...machine.files.map(file => file.name))
    return (
        <div class="fields roomy" aria-busy={of !== options}>
            {plan && (
                <>
                    <Facts
                        facts={[
                            ['name', plan.name],
                            [
                                'flavor',
                                `${plan.flavor} (${t('cpusOf', { count: plan.vcpus })}, ${bytes(plan.ram * 2 ** 20)})`,
                            ],
                            ['importFirmware', plan.firmware + (plan.tpm && `, TPM ${plan.tpm}`)],
                        ]}
                    />
                    {plan.disks.map(d =>
                        choice(
                            'disks',
                            d.slot,
                            [
                                d.file,
                                d.controller || d.bus,
                                d.size ? gib(d.size) : '',
                                d.uploaded ? t('importUploaded') : '',
                            ],
                            t('importAsItIs'),
                            files,
                        ),
                    )}
                    {plan.uefi_variables_slot &&
                        choice(
                            'disks',
                            plan.uefi_variables_slot,
                            [t('importVariables'), plan.uefi_variables ?? ''],
                            t('importAsItIs'),
                            files,
                        )}
                    <div>
                        <Button
                            action="@servers.importDiscard"
                            word="importDiscard"
                            disabled={!!message || !plan.begun}
                            onClick={() => discard(plan.name)}
                        />
                    </div>
                    {plan.interfaces.map(i =>
                        choice(
                            'networks',
                            i.slot,
                            [i.source_network, i.model, i.mac_address],
                            t('importChoose'),
                            usable,
                        ),
                    )}
                    <Notes title={t('importMayStopBoot')} notes={plan.warnings ?? []} />
                    <Notes title={t('importNotCarried')} notes={plan.notes.filter(n => !plan.warnings?.includes(n))} />
                    {plan.problems.map(problem => (
                        <Trouble key={problem} error={new Error(problem)} />
                    ))}
                </>
            )}
            <Trouble error={error} />
            <p role="status">{of === options ? message : t('loading')}</p>
        </div>
    )
}

// Other files begin with no choices made.
function PlanOfFiles({ values, job }: { values: Values; job: Job }) {
    const files = values.files as File[] | undefined
    const machine = useMemo(() => new Machine(files ?? []), [files])
    return files?.length ? <Plan key={machine} machine={machine} values={values} job={job} /> : null
}

export function machineImportForm(): Form {
    const job: Job = { message: new Store('') }
    const orAsItIs = (options: Option[]): Option[] => [{ value: AS_IT_IS, text: t('importAsItIs') }, ...options]
    return {
        button: 'importIt',
        fields: [
            { name: 'files', word: 'importFiles', kind: 'files', required: true, hint: 'importFilesHint' },
            { name: 'name', word: 'name' },
            pick(
                'flavor',
                'flavor',
                async () => orAsItIs(named(await list<Named>('compute', '/flavors', 'flavors'))),
                AS_IT_IS,
            ),
            pick('firmware', 'importFirmware', orAsItIs(literal('bios', 'uefi', 'secure-boot')), AS_IT_IS),
            pick('disk_bus', 'importDiskBus', orAsItIs(literal('virtio', 'scsi', 'sata', 'ide')), AS_IT_IS),
            pick(
                'nic_model',
                'importNicModel',
                orAsItIs(literal('virtio', 'e1000', 'e1000e', 'vmxnet3', 'rtl8139')),
                AS_IT_IS,
            ),
        ],
        body: values => <PlanOfFiles values={values} job={job} />,
        submit: (_, progress, signal) => run(job, progress, signal).finally(() => job.message.set('')),
    }
}
