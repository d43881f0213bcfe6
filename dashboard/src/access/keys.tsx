// S3 keys: those of the project's IAM users, and the viewer's own.
import { call } from '../api/client'
import { ago, when } from '../base/format'
import { useLive } from '../base/live'
import { go, link } from '../base/route'
import { session } from '../base/session'
import { type Step, undoable } from '../base/steps'
import { t } from '../base/words'
import { first, iam } from '../objects/iam'
import { KeySettings } from '../objects/key-settings'
import { withBeneath } from '../pages/narrow'
import { asking, changing, Create, type Form, pick } from '../pages/resource'
import { tell } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { Head } from '../ui/parts'
import { type Action, type Column, Table } from '../ui/table'
import { type Key, listAllKeys, ownKeysPath } from './key-list'
import { holderOptions, iamNameField, policyOptions, removeHolder } from './records'

// Clients begin with a list of buckets. With this tag, a user gets those that its policies open.
const LISTS_OWN_BUCKETS = { 'Tags.member.1.Key': 'ringstack:list-buckets', 'Tags.member.1.Value': 'permitted' }
const NEW_USER = '/' // No IAM user has this name.

export const titleOf = (key: Key): string => key.name || key.id
export const userOf = (key: Key): string => key.user || t('access.you', { name: session.value!.user.name })
export const lastUse = (used?: string) =>
    used !== undefined && <span title={when(used)}>{ago(used) || t('access.noUse')}</span>

export function stateOf(key: Key): string {
    if (key.suspendedBy) return t(key.suspendedBy === 'maker' ? 'bucketKeyLostMaker' : 'bucketKeyLostBucket')
    return t(key.active ? 'bucketKeyActive' : 'bucketKeyInactive')
}

const change = (action: string, key: Pick<Key, 'id' | 'user'>, fields: Record<string, string> = {}) =>
    iam(action, { AccessKeyId: key.id, ...(key.user && { UserName: key.user }), ...fields })

const keyNameField = (initial?: string): Field => ({
    name: 'keyName',
    word: 'access.keyName',
    hint: 'access.keyNameHint',
    initial,
})

export const keyActions = (): Action<Key>[] => [
    { id: '@accessKeys.test', word: 'access.test', when: key => key.active, go: key => go('iam-test', key.id) },
    ...changing<Key>([
        asking<Key>(
            '@accessKeys.rename',
            'rename',
            key => ({
                fields: [keyNameField(key.name)],
                submit: v => change('UpdateAccessKey', key, { Name: v.keyName }),
            }),
            undefined,
            titleOf,
        ),
        {
            id: '@accessKeys.deactivate',
            word: 'admin.disable',
            when: key => key.active,
            sure: true,
            keeps: 'access.deactivateText',
            run: key => change('UpdateAccessKey', key, { Status: 'Inactive' }),
        },
        {
            id: '@accessKeys.activate',
            word: 'admin.enable',
            when: key => !key.active,
            run: key => change('UpdateAccessKey', key, { Status: 'Active' }),
        },
        {
            id: '@accessKeys.delete',
            word: 'delete',
            sure: true,
            run: key => (key.user ? change('DeleteAccessKey', key) : call('identity', 'DELETE', ownKeysPath(key.id))),
        },
    ]),
]

const nameColumn: Column<Key> = { word: 'name', value: titleOf, wide: true }
const lastUseColumn: Column<Key> = {
    word: 'access.lastUse',
    value: key => key.used,
    show: key => lastUse(key.used),
    minor: true,
}
export const keyColumns: Column<Key>[] = [
    withBeneath(nameColumn, lastUseColumn),
    { word: 'account.accessKey', value: key => key.id, show: key => <code>{key.id}</code>, minor: true },
    { word: 'state', value: stateOf },
    { word: 'bucketKeyMaker', value: key => key.maker, minor: true },
    lastUseColumn,
]

export async function createUser(step: Step, UserName: string, { policies, groups }: Values) {
    await step(
        () => iam('CreateUser', { UserName, ...LISTS_OWN_BUCKETS }),
        () => removeHolder('User', UserName),
    )
    for (const PolicyArn of policies) await iam('AttachUserPolicy', { UserName, PolicyArn })
    for (const GroupName of groups) await iam('AddUserToGroup', { UserName, GroupName })
}

export const policiesField: Field = { name: 'policies', word: 'iamPolicies', kind: 'checks', options: policyOptions }
export const newUserFields: Field[] = [
    { ...iamNameField(64), word: 'userName' },
    { ...policiesField, hint: 'access.policiesHint' },
    { name: 'groups', word: 'access.groups', kind: 'checks', options: () => holderOptions('Group') },
]

async function createKey(user: string, Name: string) {
    const made = await iam('CreateAccessKey', { UserName: user }).catch((error: Error) => {
        if (error.message.includes('AccessKeysPerUser')) error.message = t('access.twoKeys')
        throw error
    })
    const key = { id: first(made, 'AccessKeyId'), user }
    if (Name)
        await undoable(
            () => change('UpdateAccessKey', key, { Name }),
            () => change('DeleteAccessKey', key),
        )
    tell(
        t('account.s3Key'),
        <>
            <p>{t('bucketKeyOnce')}</p>
            <KeySettings access={key.id} secret={first(made, 'SecretAccessKey')} />
        </>,
    )
}

export const newKeyOf = (user: string): Form => ({
    fields: [keyNameField()],
    submit: v => createKey(user, v.keyName),
})

const newKey = (): Form => ({
    fields: [
        keyNameField(),
        pick(
            'user',
            'access.keyUser',
            async () => [{ value: NEW_USER, text: t('access.newUser') }, ...(await holderOptions('User'))],
            NEW_USER,
        ),
        ...newUserFields.map(field => ({ ...field, when: (v: Values) => v.user === NEW_USER })),
    ],
    submit: v =>
        undoable(async step => {
            if (v.user === NEW_USER) await createUser(step, v.name, v)
            await createKey(v.user === NEW_USER ? v.name : v.user, v.keyName)
        }),
})

export function AccessKeys() {
    const user: Column<Key> = {
        word: 'iamUser',
        value: userOf,
        show: key => <a href={key.user ? link('iam-users', key.user) : link('account')}>{userOf(key)}</a>,
        minor: true,
    }
    return (
        <>
            <Head title={t('account.s3Keys')}>
                <Create action="@accessKeys.create" word="createBucketKey" form={newKey} />
            </Head>
            <p class="note">{t('access.keysText')}</p>
            <Table
                name="iam-keys"
                live={useLive('iam keys', listAllKeys)}
                id={key => key.id}
                title={titleOf}
                actions={keyActions()}
                empty="account.noS3Keys"
                columns={[withBeneath(nameColumn, user, lastUseColumn), user, ...keyColumns.slice(1)]}
            />
        </>
    )
}
