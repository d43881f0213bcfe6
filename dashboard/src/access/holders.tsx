// IAM users and groups: their lists, and the page of one with its keys, policies and memberships.
import { ago } from '../base/format'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { undoable } from '../base/steps'
import { t, type Word } from '../base/words'
import { first, iam } from '../objects/iam'
import { Awaited, changing, Create, type Form, kindOf, nameColumn, pick, Section, Tools } from '../pages/resource'
import { ask, tell } from '../ui/dialog'
import { List } from '../ui/list'
import { perform, Trouble } from '../ui/notices'
import { Copy, Facts, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { checkDocument, documentField, editor, PolicyText, unpasted } from './document'
import { listKeys } from './key-list'
import { createUser, keyActions, keyColumns, newKeyOf, newUserFields, policiesField, titleOf } from './keys'
import {
    documentOf,
    dropPolicy,
    fieldOf,
    type HeldPolicy,
    type HolderKind,
    holderOptions,
    iamNameField,
    keyIdsOf,
    listHolders,
    partnersOf,
    policiesOf,
    policyOptions,
    removeHolder,
} from './records'

interface Named {
    id: string
    name: string
}

const newGroup = (): Form => ({
    fields: [iamNameField(128), policiesField],
    submit: ({ name: GroupName, policies }) =>
        undoable(async step => {
            await step(
                () => iam('CreateGroup', { GroupName }),
                () => removeHolder('Group', GroupName),
            )
            for (const PolicyArn of policies) await iam('AttachGroupPolicy', { GroupName, PolicyArn })
        }),
})

const newUser = (): Form => ({ fields: newUserFields, submit: v => undoable(step => createUser(step, v.name, v)) })

const KINDS: Record<
    HolderKind,
    { page: string; one: Word; many: Word; create: Word; empty: Word; other: HolderKind; form: () => Form }
> = {
    User: {
        page: 'iam-users',
        one: 'iamUser',
        many: 'access.users',
        create: 'admin.createUser',
        empty: 'access.noUsers',
        other: 'Group',
        form: newUser,
    },
    Group: {
        page: 'iam-groups',
        one: 'iamGroup',
        many: 'access.groups',
        create: 'admin.createGroup',
        empty: 'access.noGroups',
        other: 'User',
        form: newGroup,
    },
}

const membership = (user: string, group: string): string => t('admin.membership', { user, group })

async function lostWith(kind: HolderKind, name: string): Promise<string[]> {
    const [keys, partners, policies] = await Promise.all([
        kind === 'User' ? keyIdsOf(name) : [],
        partnersOf(kind, name),
        policiesOf(kind, name),
    ])
    return [
        ...keys.map(id => kindOf('account.s3Key', id)),
        ...partners.map(partner => (kind === 'User' ? membership(name, partner) : membership(partner, name))),
        ...policies.filter(policy => policy.inline).map(policy => kindOf('access.inline', policy.name)),
    ]
}

const holderActions = (kind: HolderKind): Action<Named>[] => [
    {
        id: '@iamHolders.delete',
        word: 'delete',
        sure: true,
        removes: ({ name }) => lostWith(kind, name),
        run: ({ name }) => removeHolder(kind, name),
    },
]

function Policies({ kind, name }: { kind: HolderKind; name: string }) {
    const { data, error } = useLive(`iam policies of ${kind} ${name}`, () => policiesOf(kind, name))
    const own = fieldOf(kind, name)
    const read = async ({ id, inline }: HeldPolicy) =>
        inline
            ? decodeURIComponent(first(await iam(`Get${kind}Policy`, { ...own, PolicyName: id }), 'PolicyDocument'))
            : documentOf(id)
    const view = async (policy: HeldPolicy) =>
        tell(
            policy.name,
            <div class="roomy">
                <PolicyText text={await read(policy)} />
            </div>,
        )
    const edit = async (policy: HeldPolicy) =>
        ask({
            title: kindOf('editBucketPolicy', policy.name),
            button: 'save',
            body: editor,
            fields: [documentField(await read(policy))],
            preview: v => checkDocument(v.policy),
            submit: v => iam(`Put${kind}Policy`, { ...own, PolicyName: policy.id, PolicyDocument: unpasted(v.policy) }),
        })
    const drop = (policy: HeldPolicy) => dropPolicy(kind, name, policy)
    const actions: Action<HeldPolicy>[] = [
        { id: '@iamHolders.viewPolicy', word: 'iamView', go: policy => perform(() => view(policy)) },
        ...changing<HeldPolicy>([
            {
                id: '@iamHolders.editInline',
                word: 'editBucketPolicy',
                when: p => p.inline,
                go: p => perform(() => edit(p)),
            },
            { id: '@iamHolders.deleteInline', word: 'delete', when: p => p.inline, sure: true, run: drop },
            {
                id: '@iamHolders.detach',
                word: 'detach',
                when: p => !p.inline,
                sure: true,
                keeps: 'access.detachText',
                run: drop,
            },
        ]),
    ]
    return (
        <>
            <Trouble error={error} />
            <List
                word="iamPolicies"
                rows={data}
                id={policy => policy.id}
                title={policy => policy.name}
                actions={actions}
                columns={[nameColumn(), { word: 'kind', value: p => t(p.inline ? 'access.inline' : 'access.managed') }]}
            >
                <Create
                    minor
                    action="@iamHolders.attach"
                    word="iamAttach"
                    form={() => ({
                        button: 'iamAttach',
                        fields: [pick('policy', 'access.managed', policyOptions)],
                        submit: v => iam(`Attach${kind}Policy`, { ...own, PolicyArn: v.policy }),
                    })}
                />
            </List>
        </>
    )
}

function Memberships({ kind, name }: { kind: HolderKind; name: string }) {
    const { data, error } = useLive(`iam partners of ${kind} ${name}`, () => partnersOf(kind, name))
    const { other } = KINDS[kind]
    const pair = (partner: string) => ({ ...fieldOf(kind, name), ...fieldOf(other, partner) })
    const candidates = async () => (await holderOptions(other)).filter(option => !data?.includes(option.value))
    return (
        <>
            <Trouble error={error} />
            <Section
                word={KINDS[other].many}
                rows={data?.map(id => ({ id, name: id }))}
                columns={[nameColumn(KINDS[other].page)]}
                actions={[
                    {
                        id: '@iamHolders.leave',
                        word: 'access.leave',
                        sure: true,
                        keeps: 'access.leaveText',
                        run: partner => iam('RemoveUserFromGroup', pair(partner.id)),
                    },
                ]}
            >
                <Create
                    minor
                    action="@iamHolders.join"
                    word={kind === 'User' ? 'admin.addToGroup' : 'admin.addMember'}
                    form={() => ({
                        button: 'admin.add',
                        fields: [pick('partner', KINDS[other].one, candidates)],
                        submit: v => iam('AddUserToGroup', pair(v.partner)),
                    })}
                />
            </Section>
        </>
    )
}

function Keys({ user }: { user: string }) {
    const { data, error } = useLive('iam keys of ' + user, signal => listKeys({ UserName: user }, signal))
    return (
        <>
            <Trouble error={error} />
            <List
                word="account.s3Keys"
                rows={data}
                id={key => key.id}
                title={titleOf}
                actions={keyActions()}
                columns={keyColumns}
            >
                <Create minor action="@iamHolders.createKey" word="createBucketKey" form={() => newKeyOf(user)} />
            </List>
        </>
    )
}

function OneHolder({ kind, name }: { kind: HolderKind; name: string }) {
    const { data, error } = useLive(`iam ${kind} ${name}`, async signal => {
        const answer = await iam('Get' + kind, fieldOf(kind, name), signal)
        return { arn: first(answer, 'Arn'), boundary: first(answer, 'PermissionsBoundaryArn') }
    })
    const back = link(KINDS[kind].page)
    if (!data) return <Awaited word={KINDS[kind].one} back={back} error={error} />
    return (
        <div class="scroll">
            <Head title={name} back={back}>
                <Tools of={{ id: name, name }} actions={holderActions(kind)} />
            </Head>
            <Trouble error={error} />
            <section class="card spaced">
                <Facts
                    facts={[
                        ['access.arn', <Copy text={data.arn} />],
                        ['access.boundary', data.boundary],
                    ]}
                />
            </section>
            {kind === 'User' && <Keys user={name} />}
            <Policies kind={kind} name={name} />
            <Memberships kind={kind} name={name} />
        </div>
    )
}

function AllHolders({ kind }: { kind: HolderKind }) {
    const { page, many, create, empty, form } = KINDS[kind]
    const live = useLive(page, signal => listHolders(kind, signal))
    return (
        <>
            <Head title={t(many)}>
                <Create action="@iamHolders.create" word={create} form={form} />
            </Head>
            <Table
                name={page}
                live={live}
                id={holder => holder.id}
                title={holder => holder.name}
                href={holder => link(page, holder.name)}
                actions={changing(holderActions(kind))}
                empty={empty}
                columns={[
                    nameColumn(),
                    { word: 'folderPath', value: holder => holder.path, minor: true },
                    { word: 'created', value: holder => holder.created, show: holder => ago(holder.created) },
                ]}
            />
        </>
    )
}

const pageOf =
    (kind: HolderKind) =>
    ({ path: [name] }: { path: string[] }) =>
        name ? <OneHolder kind={kind} name={name} /> : <AllHolders kind={kind} />

export const IamUsers = pageOf('User')
export const IamGroups = pageOf('Group')
