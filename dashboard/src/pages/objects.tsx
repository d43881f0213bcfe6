// pages/objects.tsx - containers, and what is in them as if '/' in names made folders.
import { useState } from 'preact/hooks'
import { ApiError, ask as request, download, get, type Json, send } from '../base/api'
import { ago, bytes, number } from '../base/format'
import { changed, useLive } from '../base/live'
import { swiftPath } from '../base/path'
import { link } from '../base/route'
import { mayChange, session } from '../base/session'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { complain, notify } from '../ui/notices'
import { Head, Icon } from '../ui/parts'
import { type Action, Table } from '../ui/table'

const MIB = 1024 * 1024
// Longer files go up in segments, which one manifest joins: an object alone has at most 5 GiB, and a manifest 1000 segments.
const SEGMENT_MIN = 1024 * MIB, SEGMENTS_MAX = 1000, PAGE = 10000, LIST_MAX = 100000, DELETES_AT_ONCE = 6

function at(...names: string[]): string {
    // Either would address something else: the parent, or an object in another container.
    if (names.includes('') || names[0]?.includes('/')) throw new ApiError(0, t('badName'), '')
    return swiftPath(session.value!.services['object-store']!, ...names)
}

// Routes have no empty parts, so this stands for the folder between the slashes of "a//b".
const UNNAMED = '/'
const foldersOf = (prefix: string): string[] => prefix.split('/').slice(0, -1).map(name => name || UNNAMED)

async function names(path: string, query: string, signal?: AbortSignal): Promise<Json[]> {
    const all: Json[] = []
    for (let marker = ''; ;) {
        const answer = await request('object-store', 'GET', `${path}?format=json&limit=${PAGE}${query}&marker=${encodeURIComponent(marker)}`, { signal })
        const page = await answer.json()
        all.push(...page)
        if (page.length < PAGE || all.length >= LIST_MAX) return all
        marker = page.at(-1).name ?? page.at(-1).subdir
    }
}

async function upload(container: string, name: string, file: File, progress: (share: number) => void, signal?: AbortSignal) {
    const type = { 'Content-Type': file.type || 'application/octet-stream' }
    const path = at(container, name)
    const size = Math.max(SEGMENT_MIN, Math.ceil(file.size / SEGMENTS_MAX / MIB) * MIB)
    if (file.size <= size) {
        await send('object-store', 'PUT', path, file, type, sent => progress(sent / file.size), signal)
        return
    }
    const store = container + '_segments', folder = `${name}/${Date.now()}`
    const segments: string[] = []
    await request('object-store', 'PUT', at(store))
    for (let from = 0; from < file.size; from += size) {
        const segment = `${folder}/${String(segments.length).padStart(4, '0')}`
        await send('object-store', 'PUT', at(store, segment), file.slice(from, from + size), type, sent => progress((from + sent) / file.size), signal)
        segments.push(`/${store}/${segment}`)
    }
    await request('object-store', 'PUT', path + '?multipart-manifest=put', { json: segments.map(path => ({ path })), headers: type, signal })
}

export interface Policy { name: string, default?: boolean }
export const listPolicies = async (signal?: AbortSignal): Promise<Policy[]> => (await get('object-store', '/info', signal)).swift.policies

export function Objects({ path: [container, ...folder] }: { path: string[] }) {
    return container ? <Container key={container} container={container} prefix={folder.map(f => f === UNNAMED ? f : f + '/').join('')} /> : <Containers />
}

const containerActions: Action<Json>[] = [
    { word: 'delete', sure: true, when: c => c.count === 0, run: c => request('object-store', 'DELETE', at(c.name)) },
    { word: 'deleteAll', when: c => c.count > 0, form: c => ({
        title: `${t('deleteAll')}: ${c.name}`, text: t('deleteAllText', { count: number(c.count) }), button: 'delete', danger: true,
        submit: async (_, progress, signal) => {
            for (let done = 0, more = true; more;) {
                const all = await names(at(c.name), '', signal)
                for (let i = 0; i < all.length; i += DELETES_AT_ONCE) {
                    await Promise.all(all.slice(i, i + DELETES_AT_ONCE).map(o => remove(c.name, o.name, signal)))
                    progress((done + i) / c.count)
                }
                done += all.length
                more = all.length >= LIST_MAX
            }
            await request('object-store', 'DELETE', at(c.name))
        },
    }) },
]

// A static large object goes with its segments.
async function remove(container: string, name: string, signal?: AbortSignal) {
    const path = at(container, name)
    try {
        const head = await request('object-store', 'HEAD', path + '?multipart-manifest=get&symlink=get', { signal }).catch((error: unknown) => {
            // An object that cannot be read, as for want of its encryption key, can still be deleted.
            if (error instanceof ApiError && [400, 403, 404].includes(error.status)) return null
            throw error
        })
        const segmented = head?.headers.has('X-Static-Large-Object')
        const answer = await request('object-store', 'DELETE', segmented ? path + '?multipart-manifest=delete' : path, { signal })
        // Segments that could not be deleted are reported in the body of a 200.
        const errors: string[][] = segmented ? (await answer.json()).Errors : []
        if (errors.length) throw new ApiError(answer.status, errors[0].join(': '), answer.headers.get('X-Openstack-Request-Id') ?? '')
    } catch (error) {
        // Already gone: a segment may have been deleted with its manifest.
        if (!(error instanceof ApiError && error.status === 404)) throw error
    }
}

function Containers() {
    const create = () => ask({
        title: t('createContainer'), button: 'create',
        fields: [{ name: 'name', word: 'name', required: true, pattern: '[^\\/]+' }, { name: 'policy', word: 'storagePolicy', kind: 'select', hint: 'storagePolicyHint',
            options: async () => (await listPolicies()).map(p => ({ value: p.name, text: p.default ? `${p.name} (${t('usual')})` : p.name })) }],
        submit: ({ name, policy }) => request('object-store', 'PUT', at(name), { headers: policy ? { 'X-Storage-Policy': policy } : {} }),
    })
    return <>
        <Head title={t('objects')}>{mayChange() && <button class="main" data-create onClick={create}><Icon name="launch" />{t('createContainer')}</button>}</Head>
        <Table name="containers" live={useLive('containers', async signal => names(at(), '', signal))} id={c => c.name} title={c => c.name}
            href={c => link('objects', c.name)} actions={mayChange() ? containerActions : []} empty="noContainers" columns={[
                { word: 'name', value: c => c.name, wide: true },
                { word: 'objects', value: c => c.count, show: c => number(c.count), right: true },
                { word: 'size', value: c => c.bytes, show: c => bytes(c.bytes), right: true },
                { word: 'changed', value: c => c.last_modified, show: c => ago(c.last_modified) },
            ]} />
    </>
}

interface Sending { name: string, share: number, stop: AbortController }

function Container({ container, prefix }: { container: string, prefix: string }) {
    const [sending, setSending] = useState<Sending[]>([])
    const [over, setOver] = useState(false)
    const live = useLive(`objects ${container}/${prefix}`, async signal =>
        (await names(at(container), `&delimiter=/&prefix=${encodeURIComponent(prefix)}`, signal))
            // An empty object named like its folder only marks the folder: it is listed once nothing else is left.
            .filter((o, _, all) => o.name !== prefix || o.bytes > 0 || all.length === 1))

    const put = async (files: File[]) => {
        for (const file of files) {   // One after the other: each fills the line by itself.
            const one: Sending = { name: file.name, share: 0, stop: new AbortController() }
            setSending(all => [...all, one])
            try {
                await upload(container, prefix + (file.webkitRelativePath || file.name), file, share => {
                    one.share = share
                    setSending(all => [...all])
                }, one.stop.signal)
                notify(t('uploaded', { name: file.name }))
            } catch (error) {
                complain(error)
            }
            setSending(all => all.filter(s => s !== one))
            changed()
        }
    }
    const shown = (o: Json): string => (o.subdir ?? o.name).slice(prefix.length) || prefix
    const isFile = (o: Json) => !o.subdir
    const actions: Action<Json>[] = [
        { word: 'download', when: isFile, run: async o => download('object-store', at(container, o.name)) },
        ...mayChange() ? [{ word: 'delete', when: isFile, sure: true, run: (o: Json) => remove(container, o.name) } satisfies Action<Json>] : [],
    ]
    const folders = foldersOf(prefix)
    const drop = (event: DragEvent) => {
        event.preventDefault()
        setOver(false)
        if (mayChange()) put([...event.dataTransfer?.files ?? []])
    }
    return <div class={over ? 'drop over' : 'drop'} onDrop={drop} onDragOver={event => { event.preventDefault(); setOver(true) }} onDragLeave={() => setOver(false)}>
        <Head title={folders.at(-1) ?? container} back={folders.length ? link('objects', container, ...folders.slice(0, -1)) : link('objects')}>
            {mayChange() && <label class="button main"><Icon name="up" />{t('upload')}
                <input type="file" multiple data-create onChange={event => {
                    put([...event.currentTarget.files ?? []])
                    event.currentTarget.value = ''
                }} /></label>}
        </Head>
        {sending.map(s => <div key={s.name} class="sending"><span>{s.name}</span><progress value={s.share} max={1} aria-label={s.name} />
            <button class="quiet" onClick={() => s.stop.abort()}>{t('cancel')}</button></div>)}
        <Table name="objects" live={live} id={o => o.subdir ?? o.name} title={shown} actions={actions} empty="noObjects" columns={[
            { word: 'name', value: shown, wide: true, show: o => o.subdir
                ? <a href={link('objects', container, ...foldersOf(o.subdir))}><Icon name="folder" />{shown(o)}</a>
                : <span><Icon name="file" />{shown(o)}</span> },
            { word: 'size', value: o => o.bytes ?? -1, show: o => bytes(o.bytes), right: true },
            { word: 'type', value: o => o.content_type },
            { word: 'changed', value: o => o.last_modified, show: o => ago(o.last_modified) },
        ]} />
    </div>
}
