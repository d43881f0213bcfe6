// Several objects and folders as one ZIP file. The browser holds the file until it is whole, hence the limits.
import { ask as request } from '../base/api'
import { bytes, instant, number } from '../base/format'
import { saveBlob } from '../base/save'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { type Entry, MIB, type ObjectStore, walk } from './store'

const OBJECTS_MAX = 10000
const BYTES_MAX = 1024 * MIB
const NAME_BYTES_MAX = 240 // File systems take 255, and a name may still get a "_" and a number.
const EXTENSION = /\.\w{1,16}$/

const tooLarge = () => new Error(t('zip.tooLarge', { count: number(OBJECTS_MAX), size: bytes(BYTES_MAX) }))
const sizeOf = (objects: Entry[]): number => objects.reduce((sum, e) => sum + (e.bytes ?? 0), 0)
const isMarker = (e: Entry): boolean => e.name.endsWith('/') && !e.bytes

async function objectsIn(store: ObjectStore, chosen: Entry[]): Promise<Entry[]> {
    // A search can show both a folder and an object in it.
    const found = new Map<string, Entry>()
    const add = async (entry: Entry) => {
        if (found.set(entry.name, entry).size > OBJECTS_MAX) throw tooLarge()
    }
    for (const entry of chosen) await (entry.folder ? walk(store, { prefix: entry.name }, add) : add(entry))
    const objects = [...found.values()]
    if (sizeOf(objects) > BYTES_MAX) throw tooLarge()
    return objects
}

function shortened(segment: string): string {
    const encoder = new TextEncoder()
    if (encoder.encode(segment).length <= NAME_BYTES_MAX) return segment
    const extension = EXTENSION.exec(segment)?.[0] ?? ''
    const { read } = encoder.encodeInto(segment, new Uint8Array(NAME_BYTES_MAX - extension.length - 1))
    return segment.slice(0, read) + '_' + extension
}

// Windows refuses some characters, drops trailing dots and spaces, and takes some names for devices.
const safe = (segment: string): string =>
    shortened(segment)
        .replace(/[\\:*?"<>|\p{Cc}]|[. ]$|^$/gu, '_')
        .replace(/^(?=(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[\d¹²³]) *(\.|$))/i, '_')

// File systems may ignore case and Unicode normalization.
const folded = (path: string): string => path.normalize('NFD').toLowerCase().toUpperCase()

// No path leaves the folder that it is unpacked in. No file replaces another or a folder.
export function pathsOf(objects: Entry[], folder: string): string[] {
    const paths = objects.map(e => e.name.slice(folder.length).split('/').map(safe))
    const taken = new Set(paths.flatMap(path => path.map((_, depth) => folded(path.slice(0, depth).join('/')))))
    return paths.map((path, i) => {
        if (isMarker(objects[i])) return path.slice(0, -1).join('/') + '/'
        let name = path.join('/')
        for (let n = 2; taken.has(folded(name)); n++) name = `${path.join('/')} (${n})`
        taken.add(folded(name))
        return name
    })
}

async function pack(
    store: ObjectStore,
    objects: Entry[],
    folder: string,
    progress: (share: number) => void,
    signal: AbortSignal,
): Promise<Blob> {
    const { makeZip } = await import('client-zip')
    const paths = pathsOf(objects, folder),
        expected = sizeOf(objects) + objects.length
    let received = 0,
        current = 0
    // The bytes are counted too, since a listing gives links and dynamic large objects no size.
    const count = (chunk: Uint8Array, output: TransformStreamDefaultController<Uint8Array>) => {
        received += chunk.length
        if (received > BYTES_MAX) throw tooLarge()
        progress((received + current) / expected)
        output.enqueue(chunk)
    }
    async function* members() {
        for (const [i, entry] of objects.entries()) {
            current = i
            const member = { name: paths[i], lastModified: instant(entry.modified) ?? undefined }
            if (isMarker(entry)) {
                yield member
                continue
            }
            const { body } = await request('object-store', 'GET', store.path(entry.name), { signal })
            yield { ...member, input: body?.pipeThrough(new TransformStream({ transform: count })) ?? '' }
        }
    }
    // Response.blob() would hide the reason of a failure.
    const reader = makeZip(members()).getReader(),
        parts: BlobPart[] = []
    try {
        for (let part = await reader.read(); !part.done; part = await reader.read()) parts.push(part.value as BlobPart)
    } catch (error) {
        throw new Error(t('zip.failed', { name: objects[current].name, reason: (error as Error).message }), {
            cause: error,
        })
    }
    return new Blob(parts, { type: 'application/zip' })
}

// 'folder' is the prefix that all chosen entries share.
export function askArchive(store: ObjectStore, folder: string, chosen: Entry[]) {
    let objects: Entry[] = []
    ask({
        title: t('zip.download'),
        button: 'download',
        preview: async () => {
            objects = await objectsIn(store, chosen)
            return t('zip.contents', { count: number(objects.length), size: bytes(sizeOf(objects)) })
        },
        submit: async (_, progress, signal) =>
            saveBlob(store.container + '.zip', await pack(store, objects, folder, progress, signal)),
    })
}
