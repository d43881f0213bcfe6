// admin/team.tsx - a new project with its members and quotas, in one form. `ringstack project create` does the same.
import { has } from '../base/session'
import { type Step, undoable } from '../base/steps'
import { t } from '../base/words'
import { ask, tell } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { Copy } from '../ui/parts'
import { grant } from './grants'
import {
    all,
    asOptions,
    create,
    descriptionField,
    domainField,
    nameField,
    optionsOf,
    remove,
    roleField,
} from './identity'
import { type QuotaSet, sets } from './quota-sets'
import './team.css'

const PASSWORD_BYTES = 12
const QUOTA_MAX = 2 ** 31 - 1

const quotaName = (set: QuotaSet, name: string): string => `${set.service}.${name}`
const namesIn = (text: string): string[] => [
    ...new Set(
        text
            .split(/[,;\t\n]/)
            .map(name => name.trim())
            .filter(Boolean),
    ),
]
const newPassword = (): string =>
    Array.from(crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES)), byte => byte.toString(16).padStart(2, '0')).join(
        '',
    )

const quotaFields = (set: QuotaSet): Field[] =>
    Object.entries(set.words).map(([name, word], i) => ({
        name: quotaName(set, name),
        word,
        heading: i === 0 ? set.word : undefined,
        kind: 'number',
        min: -1,
        max: QUOTA_MAX,
    }))

const fields = (): Field[] => [
    nameField(),
    descriptionField(),
    domainField,
    {
        name: 'parent',
        word: 'admin.parent',
        kind: 'select',
        follows: 'domain_id',
        options: async values =>
            asOptions((await all('project')).filter(project => project.domain_id === values.domain_id)),
    },
    { name: 'users', word: 'admin.users', heading: 'admin.members', kind: 'checks', options: optionsOf('user') },
    { name: 'groups', word: 'admin.groups', kind: 'checks', options: optionsOf('group') },
    { name: 'newUsers', word: 'team.newUsers', hint: 'team.newUsersHint', kind: 'area' },
    roleField,
    ...sets.filter(set => has(set.service)).flatMap(quotaFields),
]

// If the deletion fails, its error names what is left.
async function createUndoably(step: Step, kind: 'project' | 'user', record: object): Promise<string> {
    const undo = (made: { id: string; name: string }) =>
        remove(kind, made.id).catch((error: Error) => {
            error.message = `${t('team.left', { name: made.name })} ${error.message}`
            throw error
        })
    return (await step(() => create(kind, record), undo)).id
}

// The quotas come before the members, so that nobody works without them.
async function createTeam(step: Step, v: Values, passwords: Map<string, string>, signal: AbortSignal) {
    const { name, description, domain_id } = v
    const project = await createUndoably(step, 'project', {
        name,
        description,
        domain_id,
        parent_id: v.parent || undefined,
    })
    for (const set of sets) {
        const given = Object.keys(set.words).filter(quota => v[quotaName(set, quota)] !== undefined)
        if (!given.length) continue
        await step(
            () => set.write(project, Object.fromEntries(given.map(quota => [quota, v[quotaName(set, quota)]]))),
            () => set.reset(project),
        )
    }
    const users: string[] = [...v.users]
    for (const [user, password] of passwords) {
        signal.throwIfAborted()
        users.push(await createUndoably(step, 'user', { name: user, password, domain_id, default_project_id: project }))
    }
    for (const user of users) await grant(project, 'user', user, v.role)
    for (const group of v.groups) await grant(project, 'group', group, v.role)
    signal.throwIfAborted()
}

function showPasswords(passwords: Map<string, string>) {
    tell(
        t('team.newUsers'),
        <div class="secrets">
            <p class="caution">{t('team.passwordsOnce')}</p>
            <Copy block text={[...passwords].map(([name, password]) => `${name}\t${password}`).join('\n')} />
        </div>,
    )
}

export function askTeam() {
    ask({
        title: t('admin.createProject'),
        text: t('team.text'),
        button: 'create',
        fields: fields(),
        body: values => (
            <p class="roomy team note">
                {namesIn(values.newUsers).length > 0 &&
                    t('team.willCreate', {
                        names: namesIn(values.newUsers)
                            .map(name => `“${name}”`)
                            .join(', '),
                    })}
            </p>
        ),
        submit: async (values, _, signal) => {
            const passwords = new Map(namesIn(values.newUsers).map(name => [name, newPassword()]))
            await undoable(step => createTeam(step, values, passwords, signal))
            if (passwords.size) showPasswords(passwords)
        },
    })
}
