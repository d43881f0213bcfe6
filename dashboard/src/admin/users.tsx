// admin/users.tsx - users, with their roles and groups.
import { hasSecondFactor, resetSecondFactor } from '../account/second-factor'
import { call, get } from '../api/client'
import type { Ec2Credential } from '../api/identity'
import { link } from '../base/route'
import { isAdmin, session } from '../base/session'
import { undoable } from '../base/steps'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import type { Field } from '../ui/form'
import { notify } from '../ui/notices'
import { Button, Head } from '../ui/parts'
import { type Action, runAll, Table } from '../ui/table'
import { Detail, Enabled, removeAndLeave } from './detail'
import { grant, grantNames, Grants, rolesOf } from './grants'
import { Memberships } from './groups'
import {
    create,
    descriptionField,
    domainField,
    type Labelled,
    labelOf,
    nameField,
    optionsOf,
    pathOf,
    remove,
    roleField,
    roleOptions,
    titled,
    update,
    useAll,
} from './identity'
import { handOver, previewMadeKeys } from './made-keys'
import { checkedPassword, passwordFields } from './password'

const isOther = (user: Labelled<'user'>): boolean => user.id !== session.value!.user.id
const emailField = (initial?: string): Field => ({ name: 'email', word: 'admin.email', initial })
const projectField = (initial?: string): Field => ({
    name: 'project',
    word: 'admin.defaultProject',
    kind: 'select',
    options: optionsOf('project'),
    initial,
})

const isNewDefault = (user: Labelled<'user'>, project: string): boolean =>
    !!project && project !== user.default_project_id

// A user who has a role in the project keeps it, and gets no other.
const firstRoleField = (user: Labelled<'user'>): Field => ({
    ...roleField,
    when: values => isNewDefault(user, values.project),
    follows: 'project',
    options: async values => {
        const held = await rolesOf(user.id, values.project)
        return held.length ? [{ value: 'held', text: t('admin.hasRoles', { roles: held.join(', ') }) }] : roleOptions()
    },
})

function askCreate() {
    ask({
        title: t('admin.createUser'),
        button: 'create',
        fields: [
            nameField(),
            ...passwordFields,
            emailField(),
            domainField,
            projectField(),
            { ...roleField, when: values => !!values.project },
        ],
        submit: v =>
            undoable(async step => {
                const user = await step(
                    () =>
                        create('user', {
                            name: v.name,
                            password: checkedPassword(v),
                            domain_id: v.domain_id,
                            email: v.email || undefined,
                            default_project_id: v.project || undefined,
                        }),
                    made => remove('user', made.id),
                )
                if (v.project) await grant(v.project, 'user', user.id, v.role)
            }),
    })
}

async function belongings(user: Labelled<'user'>): Promise<string[]> {
    const [grants, { credentials }] = await Promise.all([
        grantNames('user', user.id),
        get<{ credentials: Ec2Credential[] }>('identity', pathOf('user', user.id) + '/credentials/OS-EC2'),
    ])
    return [
        ...grants,
        ...credentials.map(key => titled('account.s3Key', key.access)),
        t('admin.otherCredentials', { name: user.label }),
    ]
}

function askDelete(users: Labelled<'user'>[]) {
    const ids = users.map(user => user.id),
        preview = previewMadeKeys(ids)
    const title = titled(
        'delete',
        users.length > 3 ? t('things', { count: users.length }) : users.map(labelOf).join(', '),
    )
    ask({
        title,
        text: t('made.deleteText'),
        removes: async () =>
            (await Promise.all(users.map(async user => [user.label, ...(await belongings(user))]))).flat(),
        fields: [{ name: 'handOver', word: 'made.handOver', kind: 'check' }],
        preview: values => preview(!!values.handOver),
        button: 'delete',
        danger: true,
        submit: async values => {
            if (values.handOver) await handOver(ids)
            await runAll(user => removeAndLeave('user', user), users, labelOf)
            notify(title)
        },
    })
}

const actions: Action<Labelled<'user'>>[] = [
    {
        id: '@users.edit',
        word: 'admin.edit',
        form: user => ({
            title: titled('admin.edit', user.label),
            button: 'save',
            fields: [
                nameField(user.name),
                emailField(user.email),
                descriptionField(user.description),
                projectField(user.default_project_id),
                firstRoleField(user),
            ],
            submit: ({ name, email, description, project, role }) =>
                undoable(async step => {
                    if (isNewDefault(user, project) && !(await rolesOf(user.id, project)).length)
                        await step(
                            () => grant(project, 'user', user.id, role),
                            () => call('identity', 'DELETE', `/projects/${project}/users/${user.id}/roles/${role}`),
                        )
                    await update('user', user.id, { name, email, description, default_project_id: project || null })
                }),
        }),
    },
    {
        id: '@users.password',
        word: 'admin.setPassword',
        when: isOther,
        form: user => ({
            title: titled('admin.setPassword', user.label),
            text: t('admin.setPasswordText'),
            button: 'save',
            fields: passwordFields,
            submit: async values => update('user', user.id, { password: checkedPassword(values) }),
        }),
    },
    {
        id: '@users.removeFactor',
        word: 'factor.remove',
        when: user => isAdmin() && hasSecondFactor(user) && isOther(user),
        sure: true,
        keeps: 'factor.removeText',
        run: resetSecondFactor,
    },
    {
        id: '@users.disable',
        word: 'admin.disable',
        when: user => user.enabled && isOther(user),
        sure: true,
        keeps: 'admin.disableUserText',
        run: user => update('user', user.id, { enabled: false }),
    },
    {
        id: '@users.enable',
        word: 'admin.enable',
        when: user => !user.enabled,
        run: user => update('user', user.id, { enabled: true }),
    },
    {
        id: '@users.delete',
        word: 'delete',
        when: isOther,
        together: askDelete,
    },
]

function AllUsers() {
    return (
        <>
            <Head title={t('admin.users')}>
                <Button action="@users.create" word="admin.createUser" create onClick={askCreate} />
            </Head>
            <Table
                name="users"
                live={useAll('user')}
                id={u => u.id}
                title={labelOf}
                href={u => link('users', u.id)}
                actions={actions}
                empty="none"
                columns={[
                    { word: 'name', value: labelOf, wide: true },
                    { word: 'state', value: u => String(u.enabled), show: u => <Enabled thing={u} /> },
                    { word: 'admin.email', value: u => u.email, minor: true },
                    { word: 'description', value: u => u.description, minor: true },
                ]}
            />
        </>
    )
}

export function Users({ path: [id] }: { path: string[] }) {
    if (!id) return <AllUsers />
    return (
        <Detail
            kind="user"
            word="admin.user"
            id={id}
            actions={actions}
            facts={user => [
                ['state', <Enabled thing={user} />],
                ['admin.email', user.email],
            ]}
        >
            {user => (
                <>
                    <Grants subject="user" thing={user} />
                    <Memberships of="user" thing={user} />
                </>
            )}
        </Detail>
    )
}
