// The cloud images of common distributions. The cloud downloads one, and compares it with the published checksum.
import { call, get } from '../api/client'
import type { Image } from '../api/image'
import { isTransient, undoable } from '../base/steps'
import { t } from '../base/words'
import { complain } from '../ui/notices'
import { type Form, literal, pick } from './resource'

const LOOK_MS = 500

interface Source {
    site: string
    folder: string
    file: string
    checksums: string
    distro: string
    user: string
}

const debian = (release: string, version: number): Source => ({
    site: 'https://cloud.debian.org',
    folder: `images/cloud/${release}/latest`,
    file: `debian-${version}-generic-amd64.qcow2`,
    checksums: 'SHA512SUMS',
    distro: 'debian',
    user: 'debian',
})
const ubuntu = (release: string): Source => ({
    site: 'https://cloud-images.ubuntu.com',
    folder: `${release}/current`,
    file: `${release}-server-cloudimg-amd64.img`,
    checksums: 'SHA256SUMS',
    distro: 'ubuntu',
    user: 'ubuntu',
})

const SOURCES: Record<string, Source> = {
    'Debian 13': debian('trixie', 13),
    'Debian 12': debian('bookworm', 12),
    'Ubuntu 24.04': ubuntu('noble'),
    'Ubuntu 22.04': ubuntu('jammy'),
    'AlmaLinux 9': {
        site: 'https://repo.almalinux.org',
        folder: 'almalinux/9/cloud/x86_64/images',
        file: 'AlmaLinux-9-GenericCloud-latest.x86_64.qcow2',
        checksums: 'CHECKSUM',
        distro: 'almalinux',
        user: 'almalinux',
    },
    'Rocky Linux 9': {
        site: 'https://dl.rockylinux.org',
        folder: 'pub/rocky/9/images/x86_64',
        file: 'Rocky-9-GenericCloud-Base.latest.x86_64.qcow2',
        checksums: 'Rocky-9-GenericCloud-Base.latest.x86_64.qcow2.CHECKSUM',
        distro: 'rocky',
        user: 'rocky',
    },
}

// A kernel or a ramdisk is no disk: it may be compressed, and no server starts from it.
export const isBootFile = (format?: string | null): boolean => format === 'aki' || format === 'ari'

export async function importFailure(id: string, signal?: AbortSignal): Promise<string | undefined> {
    type Tasks = { tasks: { status: string; message: string }[] }
    const { tasks } = await get<Tasks>('image', `/images/${id}/tasks`, signal)
    return tasks.find(task => task.status === 'failure')?.message
}

// An image whose data cannot be sent or asked for is not left behind.
export function createImage(
    body: { disk_format: string } & Record<string, string>,
    fill: (path: string, image: Image) => Promise<unknown>,
): Promise<Image> {
    const formats =
        body.disk_format === 'ova' ? { disk_format: 'vmdk', container_format: 'ova' } : { container_format: 'bare' }
    return undoable(async step => {
        const image = await step(
            () => call<Image>('image', 'POST', '/images', { ...body, ...formats }),
            made => call('image', 'DELETE', '/images/' + made.id),
        )
        await fill('/images/' + image.id, image)
        return image
    })
}

// A closed dialog ends the wait, and the import goes on.
async function awaitImport({ id, name }: Image, signal: AbortSignal): Promise<void> {
    for (;;) {
        const image = await get<Image & { os_glance_failed_import?: string }>('image', '/images/' + id).catch(error => {
            if (!isTransient(error)) throw error
        })
        if (signal.aborted || image?.status === 'active') return
        if (image?.os_glance_failed_import) break
        await new Promise(resolve => setTimeout(resolve, LOOK_MS))
    }
    const reason = (await importFailure(id)) ?? ''
    throw new Error(t('importFailed', { name: name ?? id, reason }))
}

export const cloudImageForm = (added?: (id: string) => Promise<void>): Form => ({
    button: 'importIt',
    text: t('cloudImageText'),
    fields: [
        pick('system', 'cloudImageSystem', literal(...Object.keys(SOURCES))),
        { name: 'mirror', word: 'cloudImageMirror', hint: 'cloudImageMirrorHint', pattern: '\\s*https?://.+' },
    ],
    submit: async ({ system, mirror }, _, signal) => {
        const source = SOURCES[system]
        const folder = `${String(mirror).trim().replace(/\/+$/, '') || source.site}/${source.folder}/`
        const body = {
            name: system,
            disk_format: 'qcow2',
            os_distro: source.distro,
            os_admin_user: source.user,
            import_checksums_url: folder + source.checksums,
        }
        const method = { name: 'web-download', uri: folder + source.file }
        const image = await createImage(body, async (path, made) => {
            await call('image', 'POST', path + '/import', { method })
            await awaitImport(made, signal)
        })
        if (!signal.aborted) await added?.(image.id).catch(complain)
    },
})
