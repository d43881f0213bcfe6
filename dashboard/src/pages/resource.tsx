// What the tenant pages share: collections of the network services, actions with a form, and short lists within a page.
import type { ComponentProps } from 'preact'
import { call, get, list } from '../api/client'
import type { Named } from '../api/common'
import type { Resource } from '../api/network'
import type { Service } from '../base/api'
import { short } from '../base/format'
import type { ActionId } from '../base/page'
import { link } from '../base/route'
import { mayChange, session } from '../base/session'
import { undoable } from '../base/steps'
import { t, type Word } from '../base/words'
import { ask, type Question } from '../ui/dialog'
import type { Field, Option } from '../ui/form'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Button, Head, State } from '../ui/parts'
import { type Action, Actions, type Column } from '../ui/table'

export const nameOf = (thing: Named): string => thing.name || short(thing.id)
export const mine = (thing: Resource): boolean => thing.project_id === session.value?.project?.id
export const byId = <T extends Named>(things: T[], id: string | null | undefined): T | undefined =>
    things.find(x => x.id === id)
export const nameIn = (things: Named[], id: string | null | undefined): string =>
    id ? nameOf(byId(things, id) ?? { id }) : ''
export const named = (things: Named[]): Option[] => things.map(x => ({ value: x.id, text: nameOf(x) }))
export const literal = (...values: string[]): Option[] => values.map(value => ({ value, text: value }))
export const worded = (words: Record<string, Word>): Option[] =>
    Object.entries(words).map(([value, word]) => ({ value, text: t(word) }))
export const splitList = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean)
export const nameField = (initial: string | null = ''): Field => ({
    name: 'name',
    word: 'name',
    required: true,
    initial,
})
export const pick = (name: string, word: Word, options: Field['options'], initial?: string): Field => ({
    name,
    word,
    kind: 'select',
    options,
    initial,
    required: true,
})
export const portField = (name: string, word: Word, initial?: number): Field => ({
    name,
    word,
    kind: 'number',
    min: 1,
    max: 65535,
    initial,
    required: true,
})
export const kindOf = (word: Word, name: string): string => `${t(word)}: ${name}`

type Shareable = Resource & { shared?: boolean; 'router:external'?: boolean }

export class Collection<T extends Shareable = Resource> {
    constructor(
        readonly path: string,
        readonly key: string,
        readonly plural = key + 's',
        readonly service: Service = 'network',
    ) {}

    where = (query: Record<string, string>, signal?: AbortSignal): Promise<T[]> =>
        list(this.service, `/${this.path}?${new URLSearchParams(query)}`, this.plural, signal)
    // Without a filter, an admin would get those of every project.
    own = (signal?: AbortSignal): Promise<T[]> => this.where({ project_id: session.value!.project!.id }, signal)
    usable = async (signal?: AbortSignal): Promise<T[]> =>
        (await this.where({}, signal)).filter(x => mine(x) || x.shared || x['router:external'])
    get = async (id: string, signal?: AbortSignal): Promise<T> =>
        (await get<Record<string, T>>(this.service, `/${this.path}/${encodeURIComponent(id)}`, signal))[this.key]
    create = async (body: object): Promise<T> =>
        (await call<Record<string, T>>(this.service, 'POST', '/' + this.path, { [this.key]: body }))[this.key]
    update = (id: string, body: object): Promise<unknown> =>
        call(this.service, 'PUT', `/${this.path}/${id}`, { [this.key]: body })
    remove = (id: string): Promise<unknown> => call(this.service, 'DELETE', `/${this.path}/${id}`)
}

export type Make = <T extends Resource>(collection: Collection<T>, body: object) => Promise<T>

// Creates several resources, and deletes them again if a later step fails.
export const allOrNothing = <T,>(work: (make: Make) => Promise<T>): Promise<T> =>
    undoable(step =>
        work((collection, body) =>
            step(
                () => collection.create(body),
                made => collection.remove(made.id),
            ),
        ),
    )

export type Form = Omit<Question, 'title' | 'button'> & { button?: Word }

// An action that asks first, under a title that names what it acts on.
export function asking<T extends Named>(
    id: ActionId,
    word: Word,
    form: (row: NoInfer<T>) => Form,
    when?: (row: NoInfer<T>) => boolean,
): Action<T>
export function asking<T>(
    id: ActionId,
    word: Word,
    form: (row: NoInfer<T>) => Form,
    when: ((row: NoInfer<T>) => boolean) | undefined,
    title: (row: NoInfer<T>) => string,
): Action<T>
export function asking<T extends Named>(
    id: ActionId,
    word: Word,
    form: (row: T) => Form,
    when?: (row: T) => boolean,
    title: (row: T) => string = nameOf,
): Action<T> {
    return { id, word, when, form: row => ({ title: `${t(word)}: ${title(row)}`, button: word, ...form(row) }) }
}

export const renaming = <T extends Named>(
    id: ActionId,
    rename: (thing: T, name: string) => Promise<unknown>,
    when?: (thing: T) => boolean,
): Action<T> => asking(id, 'rename', x => ({ fields: [nameField(x.name)], submit: v => rename(x, v.name) }), when)

export const switching = <T extends Resource & { admin_state_up: boolean }>(
    on: ActionId,
    off: ActionId,
    collection: Collection<T>,
): Action<T>[] => [
    {
        id: on,
        word: 'turnOn',
        when: x => !x.admin_state_up,
        run: x => collection.update(x.id, { admin_state_up: true }),
    },
    {
        id: off,
        word: 'turnOff',
        when: x => x.admin_state_up,
        sure: true,
        keeps: 'turnOffText',
        run: x => collection.update(x.id, { admin_state_up: false }),
    },
]

export const only = <T,>(allowed: (row: T) => boolean, actions: Action<T>[]): Action<T>[] =>
    actions.map(a => ({ ...a, when: row => allowed(row) && (!a.when || a.when(row)) }))

// Readers are offered nothing that changes.
export const changing = <T,>(actions: Action<T>[]): Action<T>[] => (mayChange() ? actions : [])

export function Create({
    action,
    word,
    form,
    minor,
}: {
    action: ActionId
    word: Word
    form: () => Form
    minor?: boolean
}) {
    if (!mayChange()) return null
    return (
        <Button
            action={action}
            word={word}
            create={!minor || undefined}
            onClick={() => ask({ title: t(word), button: 'create', ...form() })}
        />
    )
}

// The actions in the head of one thing's page.
export function Tools<T extends Named>({
    of,
    actions,
    title = nameOf,
}: {
    of: T
    actions: Action<T>[]
    title?: (row: T) => string
}) {
    return <Actions row={of} actions={changing(actions)} title={title} buttons />
}

// A page for one thing, until it has loaded.
export function Awaited({ word, back, error }: { word: Word; back: string; error: unknown }) {
    return (
        <>
            <Head title={t(word)} back={back} />
            <Trouble error={error} />
        </>
    )
}

type SectionProps<T> = Omit<ComponentProps<typeof List<T>>, 'id' | 'title'> & { title?: (row: T) => string }

// A List of resources, whose actions all change something.
export function Section<T extends Named>({
    title = nameOf,
    actions = [],
    ...rest
}: SectionProps<NoInfer<T>> & { rows: T[] | undefined }) {
    return <List {...rest} id={row => row.id} title={title} actions={changing(actions)} />
}

export const stateColumn: Column<{ status: string }> = {
    word: 'state',
    value: x => x.status,
    show: x => <State state={x.status} />,
}
export const nameColumn = (page?: string): Column<Named> => ({
    word: 'name',
    value: nameOf,
    wide: true,
    show: page ? x => <a href={link(page, x.id)}>{nameOf(x)}</a> : undefined,
})
