// S3 keys that reach one bucket. Each is an IAM user whose path names the bucket, with a built-in policy.
import { when } from '../base/format'
import { useLive } from '../base/live'
import { undoable } from '../base/steps'
import { t } from '../base/words'
import { Create, type Form } from '../pages/resource'
import { tell } from '../ui/dialog'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import type { Action } from '../ui/table'
import { first, iam, iamList } from './iam'
import { KeySettings } from './key-settings'
import { textOf } from './s3'
import { allow } from './store'

interface BucketKey {
    user: string
    writes: boolean
    created: string
    keys: Element[]
}

const pathOf = (bucket: string): string => `/bucket-keys/${encodeURIComponent(bucket)}/`

async function listKeys(bucket: string, signal: AbortSignal): Promise<BucketKey[]> {
    const users = await iamList('ListUsers', { PathPrefix: pathOf(bucket) }, 'member', signal)
    return Promise.all(
        users.map(async user => ({
            user: textOf(user, 'UserName'),
            writes: textOf(user, 'Path') === pathOf(bucket) + 'write/',
            created: textOf(user, 'CreateDate'),
            keys: await iamList('ListAccessKeys', { UserName: textOf(user, 'UserName') }, 'member', signal),
        })),
    )
}

function makerOf(key: Element): string {
    const name = textOf(key, 'MakerName')
    return textOf(key, 'HandedOver') === 'true' ? t('bucketKeyHandedOver', { name }) : name
}

function stateOf(key: Element): string {
    const cause = textOf(key, 'SuspendedBy')
    if (cause) return t(cause === 'maker' ? 'bucketKeyLostMaker' : 'bucketKeyLostBucket')
    return t(textOf(key, 'Status') === 'Active' ? 'bucketKeyActive' : 'bucketKeyInactive')
}

// IAM deletes only a user who has nothing. All of that is read first, and the keys go first: a stop opens nothing.
async function removeKey(UserName: string): Promise<void> {
    const read = async (action: string, tag: string) =>
        (await iamList(action, { UserName }, tag)).map(e => e.textContent ?? '')
    const [keys, attached, inline, groups] = await Promise.all([
        read('ListAccessKeys', 'AccessKeyId'),
        read('ListAttachedUserPolicies', 'PolicyArn'),
        read('ListUserPolicies', 'member'),
        read('ListGroupsForUser', 'GroupName'),
    ])
    for (const AccessKeyId of keys) await iam('DeleteAccessKey', { UserName, AccessKeyId })
    for (const PolicyArn of attached) await iam('DetachUserPolicy', { UserName, PolicyArn })
    for (const PolicyName of inline) await iam('DeleteUserPolicy', { UserName, PolicyName })
    for (const GroupName of groups) await iam('RemoveUserFromGroup', { UserName, GroupName })
    await iam('DeleteUser', { UserName })
}

// A failed attempt takes its user back. If that fails too, as in a network cut, the next attempt does it.
function keyForm(bucket: string): Form {
    let unfinished: string | undefined
    const takeBack = async () => {
        if (unfinished) await removeKey(unfinished).catch(allow(404))
        unfinished = undefined
    }
    return {
        fields: [
            { name: 'name', word: 'name', required: true, pattern: '[\\w+=,.@\\-]{1,64}', hint: 'bucketKeyNameHint' },
            { name: 'writes', word: 'bucketKeyMayWrite', kind: 'check' },
        ],
        submit: async ({ name: UserName, writes }) => {
            await takeBack()
            await iam('CreateUser', {
                UserName,
                Path: pathOf(bucket) + (writes ? 'write/' : 'read/'),
                'Tags.member.1.Key': 'bucket',
                'Tags.member.1.Value': bucket,
            })
            unfinished = UserName
            const PolicyArn = `arn:aws:iam::aws:policy/Bucket${writes ? 'ReadWrite' : 'ReadOnly'}Access`
            await undoable(async () => {
                await iam('AttachUserPolicy', { UserName, PolicyArn })
                showKey(bucket, await iam('CreateAccessKey', { UserName }))
            }, takeBack)
        },
    }
}

function showKey(bucket: string, key: Element) {
    tell(
        t('account.s3Key'),
        <>
            <p>{t('bucketKeyOnce')}</p>
            <KeySettings access={first(key, 'AccessKeyId')} secret={first(key, 'SecretAccessKey')} bucket={bucket} />
        </>,
    )
}

const actions: Action<BucketKey>[] = [
    { id: '@bucketKeys.delete', word: 'delete', sure: true, run: key => removeKey(key.user) },
]

export function BucketKeys({ container }: { container: string }) {
    const { data, error } = useLive('bucket keys ' + container, signal => listKeys(container, signal))
    return (
        <>
            <Trouble error={error} />
            <List
                word="bucketKeys"
                rows={data}
                id={key => key.user}
                title={key => key.user}
                actions={actions}
                columns={[
                    { word: 'name', value: key => key.user },
                    { word: 'bucketKeyAccess', value: key => t(key.writes ? 'bucketKeyWrites' : 'bucketKeyReads') },
                    { word: 'bucketKeyMaker', value: ({ keys }) => keys.map(makerOf).join(', ') },
                    { word: 'state', value: ({ keys }) => keys.map(stateOf).join(', ') },
                    { word: 'created', value: key => when(key.created), minor: true },
                ]}
            >
                <Create minor action="@bucketKeys.create" word="createBucketKey" form={() => keyForm(container)} />
            </List>
        </>
    )
}
