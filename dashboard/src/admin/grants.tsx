// admin/grants.tsx - role assignments: who has which role where, on the page of a user, group or project.
import { call, get } from '../api/client'
import type { QualifiedRef, RoleAssignment } from '../api/identity'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { session } from '../base/session'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import type { Field } from '../ui/form'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Button } from '../ui/parts'
import type { Action } from '../ui/table'
import { type Labelled, optionsOf, roleField, titled } from './identity'

type Subject = 'user' | 'group' | 'project' | 'role'

const filters: Record<Subject, string> = {
    user: 'user.id',
    group: 'group.id',
    project: 'scope.project.id',
    role: 'role.id',
}
const qualified = (thing: QualifiedRef): string =>
    thing.domain && thing.domain.id !== 'default' ? `${thing.name} (${thing.domain.name})` : thing.name
const holder = (grant: RoleAssignment): string =>
    grant.user ? qualified(grant.user) : t('admin.groupNamed', { name: qualified(grant.group) })
const inherited = (grant: RoleAssignment): boolean => !!grant.scope['OS-INHERIT:inherited_to']

function place(grant: RoleAssignment): string {
    const { project, domain } = grant.scope
    const name = project
        ? qualified(project)
        : domain
          ? t('admin.domainNamed', { name: domain.name })
          : t('admin.system')
    return inherited(grant) ? t('admin.below', { name }) : name
}

function pathOf(grant: RoleAssignment): string {
    const { project, domain } = grant.scope
    const where = project ? `/projects/${project.id}` : domain ? `/domains/${domain.id}` : '/system'
    const path = `${where}/${grant.user ? 'users/' + grant.user.id : 'groups/' + grant.group.id}/roles/${grant.role.id}`
    return inherited(grant) ? `/OS-INHERIT${path}/inherited_to_projects` : path
}

const describe = (grant: RoleAssignment): string =>
    t('admin.grantText', { role: grant.role.name, holder: holder(grant), place: place(grant) })

const listGrants = async (subject: Subject, id: string, signal?: AbortSignal): Promise<RoleAssignment[]> =>
    (
        await get<{ role_assignments: RoleAssignment[] }>(
            'identity',
            `/role_assignments?include_names=true&${filters[subject]}=${encodeURIComponent(id)}`,
            signal,
        )
    ).role_assignments

// For a confirmation: the assignments that go with a thing.
export const grantNames = async (subject: Subject, id: string): Promise<string[]> =>
    (await listGrants(subject, id)).map(describe)

export const grant = (project: string, kind: 'user' | 'group', id: string, role: string): Promise<unknown> =>
    call('identity', 'PUT', `/projects/${project}/${kind}s/${id}/roles/${role}`)

// Also those through groups and inheritance.
export async function rolesOf(user: string, project: string): Promise<string[]> {
    const query = new URLSearchParams({
        effective: 'true',
        include_names: 'true',
        'user.id': user,
        'scope.project.id': project,
    })
    const { role_assignments } = await get<{ role_assignments: RoleAssignment[] }>(
        'identity',
        `/role_assignments?${query}`,
    )
    return [...new Set(role_assignments.map(held => held.role.name))]
}

// Not the one that this session administers by.
const isOwnAdmin = (g: RoleAssignment): boolean =>
    g.role.name === 'admin' &&
    g.user?.id === session.value!.user.id &&
    g.scope.project?.id === session.value!.project?.id
const revoke: Action<RoleAssignment> = {
    id: '@grants.revoke',
    word: 'admin.revoke',
    when: g => !isOwnAdmin(g),
    sure: true,
    run: g => call('identity', 'DELETE', pathOf(g)),
}

function askGrant(subject: Exclude<Subject, 'role'>, thing: Labelled) {
    const kinds = [
        { value: 'user', text: t('admin.user') },
        { value: 'group', text: t('admin.group') },
    ]
    const fields: Field[] =
        subject === 'project'
            ? [
                  { name: 'kind', word: 'kind', kind: 'select', options: kinds, initial: 'user', required: true },
                  {
                      name: 'user',
                      word: 'admin.user',
                      kind: 'select',
                      options: optionsOf('user'),
                      required: true,
                      when: values => values.kind === 'user',
                  },
                  {
                      name: 'group',
                      word: 'admin.group',
                      kind: 'select',
                      options: optionsOf('group'),
                      required: true,
                      when: values => values.kind === 'group',
                  },
              ]
            : [{ name: 'project', word: 'project', kind: 'select', options: optionsOf('project'), required: true }]
    ask({
        title: titled('admin.grant', thing.label),
        button: 'admin.grant',
        fields: [...fields, roleField],
        submit: v =>
            subject === 'project'
                ? grant(thing.id, v.kind, v[v.kind], v.role)
                : grant(v.project, subject, thing.id, v.role),
    })
}

export function Grants({ subject, thing }: { subject: Subject; thing: Labelled }) {
    const live = useLive(`grants ${subject} ${thing.id}`, signal => listGrants(subject, thing.id, signal))
    return (
        <>
            <Trouble error={live.error} />
            <List
                word="admin.grants"
                rows={live.data}
                id={pathOf}
                title={describe}
                actions={[revoke]}
                empty="admin.noGrants"
                columns={[
                    { word: 'admin.role', value: g => g.role.name },
                    {
                        word: 'admin.holder',
                        value: holder,
                        show: g => (
                            <a href={g.user ? link('users', g.user.id) : link('groups', g.group.id)}>{holder(g)}</a>
                        ),
                    },
                    {
                        word: 'admin.place',
                        value: place,
                        wide: true,
                        show: g =>
                            g.scope.project ? <a href={link('projects', g.scope.project.id)}>{place(g)}</a> : place(g),
                    },
                ]}
            >
                {subject !== 'role' && (
                    <Button
                        action="@grants.grant"
                        word="admin.grant"
                        icon="launch"
                        onClick={() => askGrant(subject, thing)}
                    />
                )}
            </List>
        </>
    )
}
