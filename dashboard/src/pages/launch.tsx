// pages/launch.tsx - from nothing to a server in five steps: volume, network, image and size, create, reach it.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { call, type Json, list } from '../base/api'
import { changed, useLive } from '../base/live'
import { link } from '../base/route'
import { has, mayChange } from '../base/session'
import { isTransient, type Step, undoable } from '../base/steps'
import { remember, remembered } from '../base/store'
import { t, type Word } from '../base/words'
import { allow } from '../objects/store'
import { type Field, Fields, initialOf, type Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Head, Icon, State } from '../ui/parts'
import { activeImages, createVolume, gib, imageChoices, imageGib, listVolumes, sized, volumeAction } from './cinder'
import { cloudImageForm, isBootFile } from './cloud-images'
import { createFloating } from './floating'
import { createKey, listKeys, removeKey, savePrivateKey } from './keypairs'
import { createSubnet, networkFields } from './networks'
import { externalNetworks, floatingIps, labelled, networks, policyGroups, policyTargets, ports, securityGroups, subnets, usableSubnets, type WayOut, waysOut } from './neutron'
import { addresses, busy, getServer, task } from './nova'
import { byId, type Collection, Create, literal, named, nameOf } from './resource'
import { connect, createRouter, removeRouter } from './routers'
import { createRule } from './security'
import { flavorText, listFlavors, MADE_WITH_SERVER, memoryOf } from './servers'
import { settled } from './settled'
import { SshCommand } from './ssh-command'

const NEW_KEY = ' ', KEY_STEM_MAX = 64
const choice = (...pairs: [string, Word][]) => pairs.map(([value, word]) => ({ value, text: t(word) }))

// What can be had: asked once, so that each step opens at once.
async function supplies() {
    const [volumes, usable, groups, outside, wayOut, flavors, images, pairs] = await Promise.all([
        has('volume') ? listVolumes() : [], has('network') ? usableSubnets() : [], has('network') ? policyGroups.own() : [],
        has('network') ? externalNetworks() : [], has('network') ? waysOut() : undefined, listFlavors(), activeImages(), listKeys(),
    ])
    const ofGroups = groups.flatMap(g => g.subnets)
    const keys: string[] = pairs.filter(k => k.type === 'ssh').map(k => k.name)
    return {
        volumes: volumes.filter(v => v.status === 'available'), subnets: usable.filter(s => !ofGroups.includes(s.id)), groups, outside, wayOut, flavors, keys,
        images: images.filter(i => !isBootFile(i.disk_format)),
    }
}
type Supplies = Awaited<ReturnType<typeof supplies>>

const isIso = (image: Json): boolean => image?.disk_format === 'iso'
const bootsVolume = (v: Values): boolean => v.disk === 'new' ? v.root : v.disk === 'old' && v.oldRoot
const needsImage = (v: Values): boolean => !(v.disk === 'old' && v.oldRoot)

function wayOutOf(v: Values, { outside, wayOut }: Supplies): WayOut {
    if (v.net === 'group' || !wayOut) return { networks: [] }
    if (v.net === 'old') return wayOut(v.subnetId)
    if (!outside.length) return { networks: [], note: 'floating.noOutside' }
    if (v.cidr.includes(':')) return { networks: [], note: 'floating.onlyIpv4' }
    return v.router ? { networks: [outside[0].id] } : { networks: [], note: 'floating.noRouter' }
}
// A floating IP that may be refused has a box of its own, which is not ticked at first.
const floatingBox = ({ networks, note }: WayOut): string => !networks.length ? '' : note ? 'floatingAnyway' : 'floating'

// Whether the server's own disk and memory are enough for the image. An installer needs a disk to install on.
const fits = (flavor: Json, image: Json, v: Values): boolean => !image || (flavor.ram >= image.min_ram &&
    (bootsVolume(v) || (isIso(image) ? flavor.disk >= Math.max(1, image.min_disk) : flavor.disk === 0 || flavor.disk >= imageGib(image))))

function stepsOf(all: Supplies, image?: string): { word: Word, text: Word, fields: Field[] }[] {
    const { volumes, subnets, groups, outside, images, keys } = all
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
            ...['floating', 'floatingAnyway'].map((name): Field =>
                ({ name, word: 'withFloating', kind: 'check', initial: name === 'floating', when: v => floatingBox(wayOutOf(v, all)) === name })),
            { name: 'script', word: 'script', kind: 'area', hint: 'scriptHint' },
        ] },
    ]
}

// --- Making it all, or nothing: a try that fails takes back what it made, so the next one begins afresh. ---

const removeFrom = (collection: Pick<Collection, 'remove'>) => (made: Json) => collection.remove(made.id)

const OPEN = 'ssh-and-ping'
async function openGroup(step: Step): Promise<Json> {
    const there = (await securityGroups.own()).find(g => g.name === OPEN)
    if (there) return there
    const group = await step(() => securityGroups.create({ name: OPEN }), removeFrom(securityGroups))
    for (const ethertype of ['IPv4', 'IPv6']) {
        await createRule(group.id, { direction: 'ingress', ethertype, protocol: 'tcp', port_range_min: 22, port_range_max: 22 })
        await createRule(group.id, { direction: 'ingress', ethertype, protocol: ethertype === 'IPv4' ? 'icmp' : 'ipv6-icmp' })
    }
    return group
}

const settledVolume = (id: string): Promise<Json> => settled('volume', '/volumes/' + id, 'volume', 'launch.slow')

// Waits until the volume is gone, since the next try may need its quota.
async function removeVolume({ id }: Json) {
    await settledVolume(id)
    await call('volume', 'DELETE', '/volumes/' + id)
    await settledVolume(id).catch(allow(404))
}

function disksOf(v: Values, image: Json, volume: Json): Json {
    if (!volume) return { imageRef: v.image }
    const disk = { boot_index: 0, source_type: 'volume', uuid: volume.id, destination_type: 'volume', delete_on_termination: false }
    if (!bootsVolume(v)) return { imageRef: v.image, block_device_mapping_v2: [{ ...disk, boot_index: -1 }] }
    // The empty volume comes first, so the installer runs only until it has made that bootable.
    const installer = { boot_index: 1, source_type: 'image', uuid: v.image, destination_type: 'volume', device_type: 'cdrom', delete_on_termination: true }
    return { block_device_mapping_v2: isIso(image) ? [disk, { ...installer, volume_size: imageGib({ ...image, min_disk: 0 }) }] : [disk] }
}

function serverBody(v: Values, image: Json, volume: Json, key: string, port: string): Json {
    return {
        name: v.name, flavorRef: v.flavor, ...key && { key_name: key }, ...disksOf(v, image, volume), networks: [{ port }],
        ...v.script && { user_data: btoa(Array.from(new TextEncoder().encode(v.script), byte => String.fromCharCode(byte)).join('')) },
    }
}

async function newVolume(step: Step, v: Values, image: Json): Promise<Json> {
    const { id } = await step(() => createVolume({ name: v.volumeName, size: v.size, ...v.root && !isIso(image) && { source: 'image', image: v.image } }), removeVolume)
    const volume = await settledVolume(id)
    if (volume.status !== 'available') throw new Error(t('volumeFailed', { name: nameOf(volume) }))
    if (!v.root || !isIso(image)) return volume
    // The server takes its hardware from the boot volume, which is yet to be written.
    const metadata = Object.fromEntries(Object.entries(image).filter(([name]) => /^(hw_|os_(type|secure_boot|shutdown_timeout|admin_user|distro)$)/.test(name)))
    await volumeAction(volume.id, 'os-set_image_metadata', { metadata })
    await volumeAction(volume.id, 'os-set_bootable', { bootable: true })
    return volume
}

async function newSubnet(step: Step, v: Values, outside: Json[]): Promise<Json> {
    const network = await step(() => networks.create({ name: v.network }), removeFrom(networks))
    const subnet = await createSubnet(network.id, v)
    if (v.router && outside.length) await connect((await step(() => createRouter(`${v.network}-router`, outside[0].id), removeRouter)).id, subnet.id)
    return subnet
}

async function newPort(step: Step, v: Values, outside: Json[]): Promise<string> {
    const names = { name: v.name, description: MADE_WITH_SERVER }
    if (v.net === 'group') return (await step(() => policyTargets.create({ ...names, policy_target_group_id: v.group }), removeFrom(policyTargets))).port_id
    const subnet = v.net === 'new' ? await newSubnet(step, v, outside) : await subnets.get(v.subnetId)
    const groups = [(await securityGroups.own()).find(g => g.name === 'default'), v.open && await openGroup(step)].filter(Boolean).map(g => g.id)
    return (await step(() => ports.create({ ...names, network_id: subnet.network_id, fixed_ips: [{ subnet_id: subnet.id }], security_groups: groups }), removeFrom(ports))).id
}

async function newKey(serverName: string): Promise<Json> {
    const taken = new Set((await listKeys()).map(k => k.name))
    const stem = serverName.match(/\w+/g)?.join('-').slice(0, KEY_STEM_MAX) ?? 'key'
    let name = stem
    for (let n = 2; taken.has(name); n++) name = `${stem}-${n}`
    return createKey(name)
}

// A request whose answer is lost may have made the server, or may make it yet. Gives no ID unless the server is listed.
async function newServer(server: Json): Promise<string | undefined> {
    const namesakes = async (): Promise<string[]> => (await list('compute', '/servers', 'servers')).filter(s => s.name === server.name.trim()).map(s => s.id)
    const before = await namesakes()
    try {
        return (await call('compute', 'POST', '/servers', { server })).server.id
    } catch (error) {
        if (!isTransient(error)) throw error
        return (await namesakes().catch(() => [])).find(id => !before.includes(id))
    }
}

// The server comes last, since it is never taken back, and the volume just before, since a deleted one goes to the recycle bin.
const launch = (v: Values, image: Json, given: Supplies, begin: (part: Word) => void): Promise<string | undefined> => undoable(async step => {
    const part = async <T,>(wanted: boolean, word: Word, make: () => Promise<T>): Promise<T | undefined> => {
        if (!wanted) return undefined
        begin(word)
        return make()
    }
    const way = wayOutOf(v, given)
    begin('network')
    const port = await newPort(step, v, given.outside)
    await part(v[floatingBox(way)], 'floatingIp', () => step(() => createFloating(way.networks[0], port), removeFrom(floatingIps)))
    const key = await part(v.key === NEW_KEY, 'keyPair', () => step(() => newKey(v.name), removeKey)) ?? { name: v.key }
    const volume = v.disk === 'old' ? { id: v.volume } : await part(v.disk === 'new', 'volume', () => newVolume(step, v, image))
    begin('server')
    const id = await newServer(serverBody(v, image, volume, key.name, port))
    savePrivateKey(key)   // Not earlier: the file of a failed try would keep the name that the ssh command uses.
    if (key.name) remember('launch.key', key.name)
    return id
})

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
    const [server, setServer] = useState<string>()
    const [doing, setDoing] = useState<Word[]>()
    const [error, setError] = useState<unknown>()
    const form = useRef<HTMLFormElement>(null)
    const last = steps.length - 1
    useEffect(() => { if (at > 0) form.current?.querySelector<HTMLElement>('input, select')?.focus() }, [at])

    const create = async () => {
        setError(undefined)
        try {
            const id = await launch(values, image, given, part => setDoing(before => [...before ?? [], part]))
            if (!id) throw new Error(t('launch.unsure'))
            setServer(id)
            setAt(last + 1)
        } catch (error) {
            await reload().catch(() => {})   // So that going back offers what there is now.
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
    const step = steps[at], { note } = wayOutOf(values, given)
    return <div class="wizard">
        <ol class="steps">{[...steps.map(s => s.word), 'reach' as Word].map((word, i) =>
            <li key={word} class={i < at ? 'done' : ''} aria-current={i === at ? 'step' : undefined}>{t(word)}</li>)}</ol>
        {step ? <form class="card" data-action="@launch.next" onSubmit={next} key={at} ref={form}>
            {!doing && <><p>{t(step.text)}</p><Fields fields={step.fields} values={values} change={setValues} /></>}
            {step.word === 'imageAndSize' && !given.images.length && <p class="empty">{t('noImages')} <a href={link('images')}>{t('uploadImage')}</a></p>}
            {step.word === 'imageAndSize' && needsImage(values) && <p><Create minor action="@launch.cloudImage" word="addCloudImage" form={() => cloudImageForm(added)} /></p>}
            {step.word === 'imageAndSize' && isIso(image) && <p>{t(bootsVolume(values) ? 'isoOntoVolume' : 'isoOntoDisk')}</p>}
            {step.word === 'imageAndSize' && <Flavors flavors={flavors} value={values.flavor} set={flavor => setValues({ ...values, flavor })} />}
            {at === last && !doing && note && <p class="note">{t(note)}</p>}
            {at === last && flavor && <p>{flavor.name}: {flavorText(flavor)}</p>}
            {doing && <ul class="parts">{doing.map(word => <li key={word} class={word === doing.at(-1) ? 'now' : 'done'}>
                <Icon name={word === doing.at(-1) ? 'more' : 'check'} />{t(word)}</li>)}</ul>}
            <Trouble error={error} />
            <footer>
                {at > 0 && <button type="button" data-action="@launch.back" onClick={() => setAt(at - 1)} disabled={!!doing}>{t('back')}</button>}
                <button class="main" disabled={!!doing || (step.word === 'imageAndSize' && !flavor)}>{t(at < last ? 'next' : 'create')}</button>
            </footer>
        </form> : <Reach id={server!} iso={isIso(image)} />}
    </div>
}

// The last step: how it does, and the ways to it.
function Reach({ id, iso }: { id: string, iso: boolean }) {
    const { data: s, error } = useLive<Json>('server ' + id, signal => getServer(id, signal), s => busy([s]))
    if (!s) return <Trouble error={error} />
    return <section class="card">
        <h2>{nameOf(s)} <State state={s.status} task={task(s)} /></h2>
        {s.fault && <Trouble error={new Error(s.fault.message)} />}
        {iso && <p>{t('isoNext')}</p>}
        {addresses(s).length > 0 && <p>{t('addresses')}: {addresses(s).join(', ')}</p>}
        {!iso && <SshCommand server={s} />}
        <footer>
            <a class="button" href={link('servers')}>{t('showList')}</a>
            <a class="button main" href={link('servers', id, 'screen')}><Icon name="console" />{t('openScreen')}</a>
        </footer>
    </section>
}
