// admin/quota-sets.ts - each service's quotas of a project, in one form. -1 is no limit.
import { call, get, list } from '../api/client'
import type { QuotaUsage } from '../api/common'
import type { ProjectLimit, Ref, RegisteredLimit } from '../api/identity'
import type { Image } from '../api/image'
import type { QuotaDetail } from '../api/network'
import { ask, type Service } from '../base/api'
import { QUOTA_WORDS } from '../base/quota-words'
import { session } from '../base/session'
import type { Word } from '../base/words'

const GIB = 1024 ** 3,
    MIB = 1024 ** 2

export type Amounts = Record<string, { limit: number; used?: number }>

export interface QuotaSet {
    service: Service
    word: Word
    words: Record<string, Word> // The quotas that are shown, by the service's names.
    read: (project: string, signal: AbortSignal) => Promise<Amounts>
    write: (project: string, limits: Record<string, number>) => Promise<unknown>
    reset: (project: string) => Promise<unknown>
}

const mapValues = <T>(object: Record<string, T>, convert: (value: T) => Amounts[string]): Amounts =>
    Object.fromEntries(Object.entries(object).map(([name, value]) => [name, convert(value)]))

// Nova, Cinder and Manila.
const quotaSets = (
    service: Service,
    detail: string,
    path = 'os-quota-sets',
): Pick<QuotaSet, 'service' | 'read' | 'write' | 'reset'> => ({
    service,
    read: async (project, signal) =>
        mapValues(
            (await get<{ quota_set: Record<string, QuotaUsage> }>(service, `/${path}/${project}${detail}`, signal))
                .quota_set,
            q => ({ limit: q.limit, used: q.in_use }),
        ),
    write: (project, limits) => call(service, 'PUT', `/${path}/${project}`, { quota_set: limits }),
    reset: project => call(service, 'DELETE', `/${path}/${project}`),
})

// Neutron and Octavia.
const quotas = (service: Service): Pick<QuotaSet, 'service' | 'write' | 'reset'> => ({
    service,
    write: (project, limits) => call(service, 'PUT', `/quotas/${project}`, { quota: limits }),
    reset: project => call(service, 'DELETE', `/quotas/${project}`),
})

export const accountOf = (project: string): string =>
    session.value!.services['object-store']!.replace(session.value!.project!.id, project)

const objects: QuotaSet = {
    service: 'object-store',
    word: 'objectStorage',
    words: QUOTA_WORDS['object-store'],
    read: async (project, signal) => {
        const { headers } = await ask('object-store', 'HEAD', accountOf(project), { signal })
        const limit = headers.get('X-Account-Meta-Quota-Bytes')
        return {
            gib: {
                limit: limit === null ? -1 : Number(limit) / GIB,
                used: Number(headers.get('X-Account-Bytes-Used')) / GIB,
            },
        }
    },
    write: (project, { gib }) =>
        ask('object-store', 'POST', accountOf(project), {
            headers:
                gib < 0
                    ? { 'X-Remove-Account-Meta-Quota-Bytes': 'yes' }
                    : { 'X-Account-Meta-Quota-Bytes': String(gib * GIB) },
        }),
    reset: project => objects.write(project, { gib: -1 }),
}

// Glance's quotas are Keystone's unified limits: a default that is registered once, and overrides for projects.
async function imageLimits(
    project: string,
    signal?: AbortSignal,
): Promise<{ service: string; defaults: RegisteredLimit[]; own: ProjectLimit[] }> {
    const service = (await get<{ services: Ref[] }>('identity', '/services?type=image', signal)).services[0].id
    const [defaults, own] = await Promise.all([
        list<RegisteredLimit>('identity', `/registered_limits?service_id=${service}`, 'registered_limits', signal),
        list<ProjectLimit>('identity', `/limits?service_id=${service}&project_id=${project}`, 'limits', signal),
    ])
    return { service, defaults, own }
}

const limitNamed = <T extends { resource_name: string }>(limits: T[], name: string): T | undefined =>
    limits.find(limit => limit.resource_name === name)

const images: QuotaSet = {
    service: 'image',
    word: 'images',
    words: QUOTA_WORDS.image,
    read: async (project, signal) => {
        const [{ defaults, own }, stored] = await Promise.all([
            imageLimits(project, signal),
            list<Image>('image', `/images?visibility=all&owner=${project}`, 'images', signal),
        ])
        const limit = (name: string): number =>
            limitNamed(own, name)?.resource_limit ?? limitNamed(defaults, name)?.default_limit ?? -1
        return {
            image_count_total: { limit: limit('image_count_total'), used: stored.length },
            image_size_total: {
                limit: limit('image_size_total'),
                used: stored.reduce((sum, image) => sum + (image.size ?? 0), 0) / MIB,
            },
        }
    },
    write: async (project, limits) => {
        const { service, defaults, own } = await imageLimits(project)
        for (const [name, value] of Object.entries(limits)) {
            const existing = limitNamed(own, name),
                registered = limitNamed(defaults, name)
            const key = { service_id: service, resource_name: name, region_id: registered?.region_id ?? undefined }
            if (!registered)
                await call('identity', 'POST', '/registered_limits', {
                    registered_limits: [{ ...key, default_limit: -1 }],
                })
            if (existing)
                await call('identity', 'PATCH', '/limits/' + existing.id, { limit: { resource_limit: value } })
            else
                await call('identity', 'POST', '/limits', {
                    limits: [{ ...key, project_id: project, resource_limit: value }],
                })
        }
    },
    reset: async project => {
        for (const limit of (await imageLimits(project)).own.filter(one => one.resource_name in images.words))
            await call('identity', 'DELETE', '/limits/' + limit.id)
    },
}

export const sets: QuotaSet[] = [
    {
        ...quotaSets('compute', '/detail'),
        word: 'compute',
        words: QUOTA_WORDS.compute,
    },
    {
        ...quotaSets('volume', '?usage=true'),
        word: 'storage',
        words: QUOTA_WORDS.volume,
    },
    { ...quotaSets('share', '/detail', 'quota-sets'), word: 'shares.page', words: QUOTA_WORDS.share },
    {
        ...quotas('network'),
        word: 'network',
        words: QUOTA_WORDS.network,
        read: async (project, signal) =>
            (await get<{ quota: Record<string, QuotaDetail> }>('network', `/quotas/${project}/details`, signal)).quota,
    },
    {
        ...quotas('load-balancer'),
        word: 'admin.balancers',
        words: QUOTA_WORDS['load-balancer'],
        read: async (project, signal) =>
            mapValues(
                (await get<{ quota: Record<string, number> }>('load-balancer', `/quotas/${project}`, signal)).quota,
                limit => ({ limit }),
            ),
    },
    objects,
    images,
]
