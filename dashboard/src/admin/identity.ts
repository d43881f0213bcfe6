// admin/identity.ts - users, groups, projects, roles and domains, as the administration pages need them.
import { call, get, list } from '../api/client'
import type { Domain, Group, Project, Role, User } from '../api/identity'
import { type Live, useLive } from '../base/live'
import { t, type Word } from '../base/words'
import type { Field, Option } from '../ui/form'

interface Entities {
    user: User
    group: Group
    project: Project
    role: Role
    domain: Domain
}

export type Kind = keyof Entities
export type Labelled<K extends Kind = Kind> = Entities[K] & { label: string }

const DEFAULT_DOMAIN = 'default'

export const pathOf = (kind: Kind, id: string): string => `/${kind}s/${encodeURIComponent(id)}`
export const create = async <K extends Kind>(kind: K, fields: object): Promise<Entities[K]> =>
    (await call<Pick<Entities, K>>('identity', 'POST', `/${kind}s`, { [kind]: fields }))[kind]
export const update = <K extends Kind>(kind: K, id: string, fields: object): Promise<Pick<Entities, K>> =>
    call('identity', 'PATCH', pathOf(kind, id), { [kind]: fields })
export const remove = (kind: Kind, id: string): Promise<unknown> => call('identity', 'DELETE', pathOf(kind, id))

// Names are unique only within a domain, so 'label' adds the domain's, unless that is the default one.
export async function labelled<T extends Entities[Kind]>(
    things: T[],
    signal?: AbortSignal,
): Promise<(T & { label: string })[]> {
    const elsewhere = (thing: T) => thing.domain_id && thing.domain_id !== DEFAULT_DOMAIN
    const domains = things.some(elsewhere) ? await list<Domain>('identity', '/domains', 'domains', signal) : []
    const names = new Map(domains.map(domain => [domain.id, domain.name]))
    return things.map(thing => ({
        ...thing,
        label: elsewhere(thing) ? `${thing.name} (${names.get(thing.domain_id!)})` : thing.name,
    }))
}

export const labelOf = (thing: { label: string }): string => thing.label
export const all = async <K extends Kind>(kind: K, signal?: AbortSignal): Promise<Labelled<K>[]> =>
    labelled(await list<Entities[K]>('identity', `/${kind}s`, kind + 's', signal), signal)
export const projectNames = async (signal?: AbortSignal): Promise<Map<string, string>> =>
    new Map((await all('project', signal)).map(project => [project.id, project.label]))
export const useAll = <K extends Kind>(kind: K): Live<Labelled<K>[]> =>
    useLive(`all ${kind}s`, signal => all(kind, signal))
export const useOne = <K extends Kind>(kind: K, id: string): Live<Labelled<K>> =>
    useLive(
        `${kind} ${id}`,
        async signal =>
            (await labelled([(await get<Pick<Entities, K>>('identity', pathOf(kind, id), signal))[kind]], signal))[0],
    )

export const asOptions = (things: Labelled[]): Option[] =>
    things.map(thing => ({ value: thing.id, text: thing.label })).sort((a, b) => a.text.localeCompare(b.text))
export const optionsOf = (kind: Kind) => async (): Promise<Option[]> => asOptions(await all(kind))

export const nameField = (initial?: string): Field => ({ name: 'name', word: 'name', required: true, initial })
export const descriptionField = (initial?: string | null): Field => ({
    name: 'description',
    word: 'description',
    initial,
})
export const domainField: Field = {
    name: 'domain_id',
    word: 'domain',
    kind: 'select',
    options: optionsOf('domain'),
    initial: DEFAULT_DOMAIN,
    required: true,
}
// The role that most people need comes first, so that admin is never granted by default.
export const roleOptions = async (): Promise<Option[]> =>
    (await optionsOf('role')()).sort((a, b) => Number(b.text === 'member') - Number(a.text === 'member'))
export const roleField: Field = {
    name: 'role',
    word: 'admin.role',
    hint: 'admin.roleHint',
    kind: 'select',
    required: true,
    options: roleOptions,
}

export const titled = (word: Word, name: string): string => `${t(word)}: ${name}`
