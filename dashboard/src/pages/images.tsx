// pages/images.tsx - what servers start from.
import { call, download, type Json, list, send } from '../base/api'
import { ago, bytes } from '../base/format'
import { useLive } from '../base/live'
import { go } from '../base/route'
import { has, isAdmin, session } from '../base/session'
import { t, type Word } from '../base/words'
import type { Field } from '../ui/form'
import { notify, Trouble } from '../ui/notices'
import { Head, State } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { imageGib, inTransition } from './cinder'
import { cloudImageForm, createImage, importFailure, isBootFile } from './cloud-images'
import { asking, changing, Create, type Form, literal, nameOf, only, pick, renaming, worded } from './resource'
import { volumeForm } from './volumes'

const FORMATS = ['qcow2', 'raw', 'iso', 'vmdk', 'vhd', 'vhdx', 'ova', 'vdi', 'ami', 'ari', 'aki']
const FAILURES_MAX = 5   // Failed imports whose reason is looked up.
const VISIBILITIES: Record<string, Word> = { private: 'image.private', shared: 'image.shared', community: 'image.community', public: 'image.public' }
const visibilityField = (initial: string): Field =>
    pick('visibility', 'visibility', worded(VISIBILITIES).filter(o => o.value !== 'public' || isAdmin()), initial)
const formatByName = (name: string): string | undefined => FORMATS.find(format => name.toLowerCase().endsWith('.' + format))
const stem = (file: string): string => file.replace(/\.\w+$/, '')

const MARKS = { 'QFI\xfb': 'qcow2', KDMV: 'vmdk', vhdxfile: 'vhdx', conectix: 'vhd' }
const PACKED = ['\x1f\x8b\x08', '\xfd7zXZ', '\x28\xb5\x2f\xfd', 'BZh', 'PK\x03\x04']

// The chosen format, or else what the first bytes say. The service refuses a packed file too, but only after the upload.
async function formatOf(file: File, chosen: string): Promise<string> {
    const first = String.fromCharCode(...new Uint8Array(await file.slice(0, 8).arrayBuffer()))
    const format = chosen || (Object.entries(MARKS).find(([mark]) => first.startsWith(mark))?.[1] ?? formatByName(file.name) ?? 'raw')
    if (!first) throw new Error(t('emptyImage', { name: file.name }))
    if (PACKED.some(mark => first.startsWith(mark)) && !isBootFile(format)) throw new Error(t('compressedImage', { name: file.name }))
    return format
}

const upload = (): Form => ({
    button: 'upload',
    fields: [
        { name: 'file', word: 'file', kind: 'file', required: true }, { name: 'name', word: 'name', hint: 'imageNameHint' },
        { name: 'format', word: 'format', kind: 'select', options: literal(...FORMATS), hint: 'formatHint' }, visibilityField('private'),
    ],
    submit: async ({ file, name, format, visibility }, progress, signal) => {
        await createImage({ name: name || stem(file.name), visibility, disk_format: await formatOf(file, format) }, path =>
            send('image', 'PUT', path + '/file', file, { 'Content-Type': 'application/octet-stream' }, sent => progress(sent / file.size), signal))
        notify(t('uploaded', { name: name || stem(file.name) }))
    },
})

const importing = (): Form => ({
    button: 'importIt',
    fields: [
        { name: 'url', word: 'imageUrl', required: true, pattern: '\\s*[hH][tT][tT][pP][sS]?://.+', hint: 'imageUrlHint' }, { name: 'name', word: 'name', hint: 'imageNameHint' },
        { name: 'format', word: 'format', kind: 'select', options: literal(...FORMATS), hint: 'urlFormatHint' }, visibilityField('private'),
    ],
    submit: async ({ url, name, format, visibility }) => {
        const file = new URL(url).pathname.split('/').at(-1)!
        if (/\.(gz|xz|bz2|zst|zip)$/i.test(file) && !isBootFile(format)) throw new Error(t('compressedImage', { name: file }))
        await createImage({ name: name || stem(file), visibility, disk_format: format || formatByName(file) || 'qcow2' }, path =>
            call('image', 'POST', path + '/import', { method: { name: 'web-download', uri: url.trim() } }))
    },
})

const patch = (image: Json, path: string, value: unknown) => call('image', 'PATCH', '/images/' + image.id, [{ op: 'replace', path, value }],
    { headers: { 'Content-Type': 'application/openstack-images-v2.1-json-patch' } })
const active = (i: Json): boolean => i.status === 'active'

const actions = (): Action<Json>[] => [
    ...changing<Json>([
        { id: '@images.launch', word: 'launch', when: i => active(i) && has('compute') && i.disk_format !== 'iso' && !isBootFile(i.disk_format), go: i => go('launch', i.id) },
        { id: '@images.install', word: 'installFromIso', when: i => active(i) && has('compute') && i.disk_format === 'iso', go: i => go('launch', i.id) },
        asking('@images.createVolume', 'createVolume', i => volumeForm({ name: nameOf(i), size: imageGib(i), source: 'image', image: i.id }), i => active(i) && has('volume')),
        { id: '@images.download', word: 'download', when: active, go: i => download('image', `/images/${i.id}/file`) },
    ]),
    ...changing(only((i: Json) => isAdmin() || i.owner === session.value?.project?.id, [
        renaming('@images.rename', (i, name) => patch(i, '/name', name)),
        asking('@images.visibility', 'visibility', i => ({ button: 'save', fields: [visibilityField(i.visibility)], submit: v => patch(i, '/visibility', v.visibility) })),
        { id: '@images.delete', word: 'delete', when: i => !i.protected, sure: true, run: i => call('image', 'DELETE', '/images/' + i.id) },
    ])),
]

const importFailed = (i: Json): boolean => i.status === 'queued' && !!i.os_glance_failed_import

async function load(signal: AbortSignal): Promise<Json[]> {
    const images = await list<Json>('image', '/images', 'images', signal)
    for (const image of images.filter(importFailed).slice(0, FAILURES_MAX)) {
        image.failure = await importFailure(image.id, signal).catch(() => undefined)
    }
    return images
}

export function Images() {
    const live = useLive('images', load, inTransition)
    return <>
        <Head title={t('images')}>
            <Create minor action="@images.cloudImage" word="addCloudImage" form={() => cloudImageForm()} />
            <Create minor action="@images.import" word="importFromUrl" form={importing} /><Create action="@images.upload" word="uploadImage" form={upload} />
        </Head>
        {live.data?.filter(i => i.failure).map(i => <Trouble key={i.id} error={new Error(t('importFailed', { name: nameOf(i), reason: i.failure }))} />)}
        <Table name="images" live={live} id={i => i.id} title={nameOf} actions={actions()} empty="noImages" columns={[
            { word: 'name', value: nameOf, wide: true },
            { word: 'state', value: i => i.status, show: i => <State state={importFailed(i) ? 'error' : i.status} /> },
            { word: 'size', value: i => i.size ?? 0, show: i => bytes(i.size), right: true, minor: true },
            { word: 'format', value: i => i.disk_format, minor: true },
            { word: 'visibility', value: i => t(VISIBILITIES[i.visibility]), minor: true },
            { word: 'created', value: i => i.created_at, show: i => ago(i.created_at), minor: true },
        ]} />
    </>
}
