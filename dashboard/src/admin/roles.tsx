// admin/roles.tsx - roles, what they imply, and who has them.
import { call, get } from '../api/client'
import type { Ref, Role, RoleInference } from '../api/identity'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { type Members, setMembers, undoable } from '../base/steps'
import { t } from '../base/words'
import { ask, type Question } from '../ui/dialog'
import type { Field } from '../ui/form'
import { Button, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { Detail, removeAndLeave } from './detail'
import { grantNames, Grants } from './grants'
import {
    all,
    create,
    descriptionField,
    type Labelled,
    labelOf,
    nameField,
    optionsOf,
    pathOf,
    remove,
    titled,
    update,
} from './identity'

type RoleRow = Labelled<'role'> & { implies: Ref[] }

const BUILT_IN = ['admin', 'manager', 'member', 'reader', 'service', 'ResellerAdmin'] // The policy rules name them.
const isCustom = (role: Role): boolean => !BUILT_IN.includes(role.name)

async function listRoles(signal: AbortSignal): Promise<RoleRow[]> {
    const [roles, { role_inferences: rules }] = await Promise.all([
        all('role', signal),
        get<{ role_inferences: RoleInference[] }>('identity', '/role_inferences', signal),
    ])
    return roles.map(role => ({ ...role, implies: rules.find(rule => rule.prior_role.id === role.id)?.implies ?? [] }))
}

const impliedIds = (role: { implies: Ref[] }): string[] => role.implies.map(implied => implied.id)

const impliesField = (role?: RoleRow): Field => ({
    name: 'implies',
    word: 'admin.implies',
    hint: 'admin.impliesHint',
    kind: 'checks',
    initial: role && impliedIds(role),
    options: async () =>
        (await optionsOf('role')()).filter(option => option.text !== 'admin' && option.value !== role?.id),
})

function impliedBy(id: string): Members {
    const path = pathOf('role', id) + '/implies'
    return {
        list: async () => impliedIds((await get<{ role_inference: RoleInference }>('identity', path)).role_inference),
        add: other => call('identity', 'PUT', `${path}/${other}`),
        remove: other => call('identity', 'DELETE', `${path}/${other}`),
    }
}

function askCreate() {
    ask({
        title: t('admin.createRole'),
        button: 'create',
        fields: [nameField(), descriptionField(), impliesField()],
        submit: async ({ implies, ...values }) => {
            const { id } = await create('role', values)
            await undoable(
                step => setMembers(step, impliedBy(id), implies),
                () => remove('role', id),
            )
        },
    })
}

const editQuestion = (role: RoleRow): Question => ({
    title: titled('admin.edit', role.label),
    button: 'save',
    fields: [nameField(role.name), descriptionField(role.description), impliesField(role)],
    submit: ({ implies, ...values }) =>
        undoable(async step => {
            await step(
                () => update('role', role.id, values),
                () => update('role', role.id, { name: role.name, description: role.description }),
            )
            await setMembers(step, impliedBy(role.id), implies)
        }),
})

const deletion: Action<Labelled<'role'>> = {
    id: '@roles.delete',
    word: 'delete',
    when: isCustom,
    sure: true,
    removes: role => grantNames('role', role.id),
    run: role => removeAndLeave('role', role),
}
const actions: Action<RoleRow>[] = [
    { id: '@roles.edit', word: 'admin.edit', when: isCustom, form: editQuestion },
    deletion,
]

function AllRoles() {
    return (
        <>
            <Head title={t('admin.roles')}>
                <Button action="@roles.create" word="admin.createRole" create onClick={askCreate} />
            </Head>
            <Table
                name="roles"
                live={useLive('roles', listRoles)}
                id={r => r.id}
                title={labelOf}
                href={r => link('roles', r.id)}
                actions={actions}
                empty="none"
                columns={[
                    { word: 'name', value: labelOf },
                    { word: 'admin.implies', value: r => r.implies.map(implied => implied.name).join(', ') },
                    {
                        word: 'description',
                        value: r => r.description || (isCustom(r) ? '' : t('admin.builtIn')),
                        wide: true,
                        minor: true,
                    },
                ]}
            />
        </>
    )
}

export function Roles({ path: [id] }: { path: string[] }) {
    if (!id) return <AllRoles />
    return (
        <Detail kind="role" word="admin.role" id={id} actions={[deletion]}>
            {role => <Grants subject="role" thing={role} />}
        </Detail>
    )
}
