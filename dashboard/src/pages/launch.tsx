// pages/launch.tsx - from nothing to a server in five steps: volume, network, image and size, create, reach it.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { call, get, type Json } from '../base/api'
import { changed, useLive } from '../base/live'
import { link } from '../base/route'
import { has, mayChange } from '../base/session'
import { remember, remembered } from '../base/store'
import { t, type Word } from '../base/words'
import { type Field, Fields, initialOf, type Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Head, Icon, State } from '../ui/parts'
import { activeImages, createVolume, gib, imageChoices, imageGib, inTransition, listVolumes, sized, volumeAction } from './cinder'
import { cloudImageForm } from './cloud-images'
import { createFloating } from './floating'
import { createKey, listKeys } from './keypairs'
import { createSubnet, networkFields } from './networks'
import { externalNetworks, labelled, networks, policyGroups, policyTargets, ports, securityGroups, subnets, usableSubnets } from './neutron'
import { addresses, busy, getServer, task } from './nova'
import { allOrNothing, byId, Create, literal, named, nameOf } from './resource'
import { connect, createRouter } from './routers'
import { createRule } from './security'
import { flavorText, listFlavors, MADE_WITH_SERVER, memoryOf } from './servers'
import { SshCommand } from './ssh-command'

const LOOK_MS = 500
const NEW_KEY = ' ', KEY_STEM_MAX = 64
const choice = (...pairs: [string, Word][]) => pairs.map(([value, word]) => ({ value, text: t(word) }))

// What can be had: asked once, so that each step opens at once.
async function supplies() {
    const [volumes, usable, groups, outside, flavors, images, pairs] = await Promise.all([
        has('volume') ? listVolumes() : [], has('network') ? usableSubnets() : [], has('network') ? policyGroups.own() : [],
        has('network') ? externalNetworks() : [], listFlavors(), activeImages(), listKeys(),
    ])
    const ofGroups = groups.flatMap(g => g.subnets)
    const keys: string[] = pairs.filter(k => k.type === 'ssh').map(k => k.name)
    return { volumes: volumes.filter(v => v.status === 'available'), subnets: usable.filter(s => !ofGroups.includes(s.id)), groups, outside, flavors, images, keys }
}
type Supplies = Awaited<ReturnType<typeof supplies>>

const isIso = (image: Json): boolean => image?.disk_format === 'iso'
const bootsVolume = (v: Values): boolean => v.disk === 'new' ? v.root : v.disk === 'old' && v.oldRoot
const needsImage = (v: Values): boolean => !(v.disk === 'old' && v.oldRoot)
const isRouted = (v: Values): boolean => v.net === 'old' || (v.net === 'new' && v.router)

// Whether the server's own disk and memory are enough for the image. An installer needs a disk to install on.
const fits = (flavor: Json, image: Json, v: Values): boolean => !image || (flavor.ram >= image.min_ram &&
    (bootsVolume(v) || (isIso(image) ? flavor.disk >= Math.max(1, image.min_disk) : flavor.disk === 0 || flavor.disk >= imageGib(image))))

function stepsOf({ volumes, subnets, groups, outside, images, keys }: Supplies, image?: string): { word: Word, text: Word, fields: Field[] }[] {
    const given = (some: unknown[], value: string, word: Word): [string, Word][] => some.length ? [[value, word]] : []
    return [
        { word: 'volume', text: 'stepVolume', fields: [
            { name: 'disk', word: 'volume', kind: 'select', required: true, initial: 'new',
                options: choice(['new', 'newVolume'], ...given(volumes, 'old', 'existingVolume'), ['no', 'noVolume']) },
            { name: 'volume', word: 'volume', kind: 'select', required: true, when: v => v.disk === 'old', options: sized(volumes) },
            { name: 'oldRoot', word: 'asRoot', kind: 'check', hint: 'asOldRootHint', when: v => v.disk === 'old' },
            { name: 'volumeName', word: 'volumeName', initial: 'disk-1', required: true, when: v => v.disk === 'new' },
            { name: 'size', word: 'sizeGib', kind: 'number', min: 1, initial: 10, required: true, when: v => v.disk === 'new' },
            { name: 'root', word: 'asRoot', kind: 'check', hint: 'asRootHint', initial: isIso(byId(images, image)), when: v => v.disk === 'new' },
        ] },
        { word: 'networkAndSubnet', text: 'stepNetwork', fields: [
            { name: 'net', word: 'network', kind: 'select', required: true, initial: subnets.length ? 'old' : 'new',
                options: choice(['new', 'newNetwork'], ...given(subnets, 'old', 'existingNetwork'), ...given(groups, 'group', 'policyGroup')) },
            { name: 'subnetId', word: 'subnet', kind: 'select', required: true, options: labelled(subnets), when: v => v.net === 'old' },
            { name: 'group', word: 'policyGroup', kind: 'select', required: true, options: named(groups), when: v => v.net === 'group' },
            ...networkFields.map((f): Field => ({ ...f, initial: f.initial ?? 'net-1', when: v => v.net === 'new' })),
            { name: 'router', word: 'withRouter', kind: 'check', initial: outside.length > 0, hint: 'withRouterHint', when: v => v.net === 'new' && outside.length > 0 },
        ] },
        { word: 'imageAndSize', text: 'stepImage', fields: [
            { name: 'image', word: 'image', kind: 'select', required: true, options: imageChoices(images), initial: image, hint: 'imageHint', when: needsImage },
        ] },
        { word: 'create', text: 'stepCreate', fields: [
            { name: 'name', word: 'serverName', initial: 'server-1', required: true },
            { name: 'key', word: 'keyPair', kind: 'select', options: [...choice([NEW_KEY, 'newKeyPair']), ...literal(...keys)], hint: 'keyHint',
                initial: keys.find(name => name === remembered('launch.key')) ?? keys[0] ?? NEW_KEY },
            { name: 'open', word: 'openSsh', kind: 'check', initial: true, when: v => v.net !== 'group' },
            { name: 'floating', word: 'withFloating', kind: 'check', initial: outside.length > 0, when: v => outside.length > 0 && isRouted(v) },
            { name: 'script', word: 'script', kind: 'area', hint: 'scriptHint' },
        ] },
    ]
}

// --- Making it all. What was made stays in 'made', so that trying again goes on where it stopped. ---

type Made = Partial<Record<'volume' | 'network' | 'subnet' | 'router' | 'connected' | 'group' | 'key' | 'server' | 'port' | 'floating', Json>>
interface Part { name: keyof Made, word: Word, when: unknown, make: (made: Made) => Promise<Json> }

const OPEN = 'ssh-and-ping'
async function openGroup(): Promise<Json> {
    const there = (await securityGroups.own()).find(g => g.name === OPEN)
    if (there) return there
    // A group without all its rules would be taken for the finished one next time.
    return allOrNothing(async make => {
        const group = await make(securityGroups, { name: OPEN })
        for (const ethertype of ['IPv4', 'IPv6']) {
            await createRule(group.id, { direction: 'ingress', ethertype, protocol: 'tcp', port_range_min: 22, port_range_max: 22 })
            await createRule(group.id, { direction: 'ingress', ethertype, protocol: ethertype === 'IPv4' ? 'icmp' : 'ipv6-icmp' })
        }
        return group
    })
}

async function until<T>(look: () => Promise<T>, good: (found: T) => boolean): Promise<T> {
    for (;;) {
        const found = await look()
        if (good(found)) return found
        await new Promise(resolve => setTimeout(resolve, LOOK_MS))
    }
}

async function readyVolume(id: string): Promise<Json> {
    const volume = await until(async () => (await get('volume', '/volumes/' + id)).volume as Json, v => !inTransition([v]))
    if (volume.status !== 'available') throw new Error(t('volumeFailed', { name: nameOf(volume) }))
    return volume
}

function disksOf(v: Values, image: Json, volume: Json): Json {
    if (!volume) return { imageRef: v.image }
    const disk = { boot_index: 0, source_type: 'volume', uuid: volume.id, destination_type: 'volume', delete_on_termination: false }
    if (!bootsVolume(v)) return { imageRef: v.image, block_device_mapping_v2: [{ ...disk, boot_index: -1 }] }
    // The empty volume comes first, so the installer runs only until it has made that bootable.
    const installer = { boot_index: 1, source_type: 'image', uuid: v.image, destination_type: 'volume', device_type: 'cdrom', delete_on_termination: true }
    return { block_device_mapping_v2: isIso(image) ? [disk, { ...installer, volume_size: imageGib({ ...image, min_disk: 0 }) }] : [disk] }
}

const keyOf = (v: Values, made: Made): string => v.key === NEW_KEY ? made.key.name : v.key

function serverBody(v: Values, image: Json, made: Made): Json {
    const key = keyOf(v, made)
    return {
        name: v.name, flavorRef: v.flavor, ...key && { key_name: key }, ...disksOf(v, image, made.volume), networks: [{ port: made.port!.id }],
        ...v.script && { user_data: btoa(Array.from(new TextEncoder().encode(v.script), byte => String.fromCharCode(byte)).join('')) },
    }
}

async function newVolume(v: Values, image: Json): Promise<Json> {
    const volume = await readyVolume((await createVolume({ name: v.volumeName, size: v.size, ...v.root && !isIso(image) && { source: 'image', image: v.image } })).id)
    if (!v.root || !isIso(image)) return volume
    // The server takes its hardware from the boot volume, which is yet to be written.
    const metadata = Object.fromEntries(Object.entries(image).filter(([name]) => /^(hw_|os_(type|secure_boot|shutdown_timeout|admin_user|distro)$)/.test(name)))
    await volumeAction(volume.id, 'os-set_image_metadata', { metadata })
    await volumeAction(volume.id, 'os-set_bootable', { bootable: true })
    return volume
}

async function newPort(v: Values, made: Made): Promise<Json> {
    if (v.net === 'group') return { id: (await policyTargets.create({ name: v.name, description: MADE_WITH_SERVER, policy_target_group_id: v.group })).port_id }
    const subnet = made.subnet ?? await subnets.get(v.subnetId)
    const normal = (await securityGroups.own()).find(g => g.name === 'default')
    return ports.create({
        network_id: subnet.network_id, name: v.name, description: MADE_WITH_SERVER, fixed_ips: [{ subnet_id: subnet.id }],
        security_groups: [normal, made.group].filter(Boolean).map(g => g.id),
    })
}

async function newKey(serverName: string): Promise<Json> {
    const taken = new Set((await listKeys()).map(k => k.name))
    const stem = serverName.match(/\w+/g)?.join('-').slice(0, KEY_STEM_MAX) ?? 'key'
    let name = stem
    for (let n = 2; taken.has(name); n++) name = `${stem}-${n}`
    return createKey(name)
}

function partsOf(v: Values, image: Json, outside: Json[]): Part[] {
    const routed = v.net === 'new' && v.router && outside.length > 0
    const all: Part[] = [
        { name: 'volume', word: 'volume', when: v.disk === 'new', make: () => newVolume(v, image) },
        { name: 'volume', word: 'volume', when: v.disk === 'old', make: () => readyVolume(v.volume) },
        { name: 'network', word: 'network', when: v.net === 'new', make: () => networks.create({ name: v.network }) },
        { name: 'subnet', word: 'subnet', when: v.net === 'new', make: made => createSubnet(made.network!.id, v) },
        { name: 'router', word: 'router', when: routed, make: () => createRouter(`${v.network}-router`, outside[0].id) },
        { name: 'connected', word: 'connection', when: routed, make: made => connect(made.router!.id, made.subnet!.id) },
        { name: 'group', word: 'securityGroup', when: v.open && v.net !== 'group', make: openGroup },
        { name: 'key', word: 'keyPair', when: v.key === NEW_KEY, make: () => newKey(v.name) },
        { name: 'port', word: 'port', when: true, make: made => newPort(v, made) },
        { name: 'server', word: 'server', when: true, make: async made => (await call('compute', 'POST', '/servers', { server: serverBody(v, image, made) })).server },
        { name: 'floating', word: 'floatingIp', when: v.floating && isRouted(v) && outside.length > 0, make: made => createFloating(outside[0].id, made.port!.id) },
    ]
    return all.filter(p => p.when)
}

// --- The page. ---

function Flavors({ flavors, value, set }: { flavors: Json[], value: string, set: (id: string) => void }) {
    if (!flavors.length) return <p class="empty">{t('noFlavors')}</p>
    return <table class="plain flavors"><thead><tr><td /><th>{t('flavor')}</th><th class="right">{t('cpus')}</th><th class="right">{t('memory')}</th><th class="right">{t('disk')}</th></tr></thead>
        <tbody>{flavors.map(f => <tr key={f.id}>
            <td class="narrow"><input type="radio" name="flavor" data-action="@launch.flavor" id={'f' + f.id} required checked={value === f.id} onChange={() => set(f.id)} /></td>
            <td><label for={'f' + f.id}>{f.name}</label></td><td class="right">{f.vcpus}</td><td class="right">{memoryOf(f)}</td>
            <td class="right">{gib(f.disk)}</td></tr>)}</tbody>
    </table>
}

export function Launch({ path: [image] }: { path: string[] }) {
    const [given, setGiven] = useState<Supplies>()
    const [error, setError] = useState<unknown>()
    useEffect(() => { supplies().then(setGiven, setError) }, [])
    if (!mayChange()) return <><Head title={t('launch')} /><p class="empty">{t('readersCannotLaunch')}</p></>
    return <><Head title={t('launch')} /><Trouble error={error} />{given && <Wizard given={given} first={image} reload={() => supplies().then(setGiven)} />}</>
}

function Wizard({ given, first, reload }: { given: Supplies, first?: string, reload: () => Promise<void> }) {
    const steps = useMemo(() => stepsOf(given, first), [given])
    const [at, setAt] = useState(0)
    const [entered, setValues] = useState<Values>(() => initialOf(steps.flatMap(s => s.fields)))
    const image = needsImage(entered) ? byId(given.images, entered.image) : undefined
    const flavors = given.flavors.filter(f => fits(f, image, entered)), flavor = byId(flavors, entered.flavor) ?? flavors[0]
    const values = { ...entered, flavor: flavor?.id }
    const made = useRef<Made>({})
    const [doing, setDoing] = useState<Part>()
    const [error, setError] = useState<unknown>()
    const form = useRef<HTMLFormElement>(null)
    const last = steps.length - 1
    useEffect(() => { if (at > 0) form.current?.querySelector<HTMLElement>('input, select')?.focus() }, [at])

    const create = async () => {
        setError(undefined)
        try {
            for (const part of partsOf(values, image, given.outside)) {
                setDoing(part)
                made.current[part.name] ??= await part.make(made.current)
            }
            if (entered.key) remember('launch.key', keyOf(values, made.current))
            setAt(last + 1)
        } catch (error) {
            setError(error)
        }
        setDoing(undefined)
        changed()
    }
    const next = (event: Event) => {
        event.preventDefault()
        if (at < last) setAt(at + 1)
        else if (!doing) create()
    }
    const added = async (id: string) => {
        await reload()
        setValues(before => ({ ...before, image: id }))
    }
    const step = steps[at]
    return <div class="wizard">
        <ol class="steps">{[...steps.map(s => s.word), 'reach' as Word].map((word, i) =>
            <li key={word} class={i < at ? 'done' : ''} aria-current={i === at ? 'step' : undefined}>{t(word)}</li>)}</ol>
        {step ? <form class="card" data-action="@launch.next" onSubmit={next} key={at} ref={form}>
            {!doing && <><p>{t(step.text)}</p><Fields fields={step.fields} values={values} change={setValues} /></>}
            {step.word === 'imageAndSize' && !given.images.length && <p class="empty">{t('noImages')} <a href={link('images')}>{t('uploadImage')}</a></p>}
            {step.word === 'imageAndSize' && needsImage(values) && <p><Create minor action="@launch.cloudImage" word="addCloudImage" form={() => cloudImageForm(added)} /></p>}
            {step.word === 'imageAndSize' && isIso(image) && <p>{t(bootsVolume(values) ? 'isoOntoVolume' : 'isoOntoDisk')}</p>}
            {step.word === 'imageAndSize' && <Flavors flavors={flavors} value={values.flavor} set={flavor => setValues({ ...values, flavor })} />}
            {at === last && flavor && <p>{flavor.name}: {flavorText(flavor)}</p>}
            {(doing || !!error) && <ul class="parts">{partsOf(values, image, given.outside).map(p => <li key={p.name} class={made.current[p.name] ? 'done' : p === doing || p.name === doing?.name ? 'now' : ''}>
                <Icon name={made.current[p.name] ? 'check' : 'more'} />{t(p.word)}</li>)}</ul>}
            <Trouble error={error} />
            <footer>
                {at > 0 && <button type="button" data-action="@launch.back" onClick={() => setAt(at - 1)} disabled={!!doing}>{t('back')}</button>}
                <button class="main" disabled={!!doing || (step.word === 'imageAndSize' && !flavor)}>{t(at < last ? 'next' : 'create')}</button>
            </footer>
        </form> : <Reach id={made.current.server!.id} portId={made.current.port!.id} iso={isIso(image)} user={(image ?? made.current.volume?.volume_image_metadata)?.os_admin_user} />}
    </div>
}

// The last step: how it does, and the ways to it.
function Reach({ id, portId, iso, user }: { id: string, portId: string, iso: boolean, user?: string }) {
    const { data: s, error } = useLive<Json>('server ' + id, signal => getServer(id, signal), s => busy([s]))
    if (!s) return <Trouble error={error} />
    return <section class="card">
        <h2>{nameOf(s)} <State state={s.status} task={task(s)} /></h2>
        {s.fault && <Trouble error={new Error(s.fault.message)} />}
        {iso && <p>{t('isoNext')}</p>}
        {addresses(s).length > 0 && <p>{t('addresses')}: {addresses(s).join(', ')}</p>}
        {!iso && <SshCommand server={s} portId={portId} user={user} />}
        <footer>
            <a class="button" href={link('servers')}>{t('showList')}</a>
            <a class="button main" href={link('servers', id, 'screen')}><Icon name="console" />{t('openScreen')}</a>
        </footer>
    </section>
}
