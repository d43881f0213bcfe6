// S3 keys that reach one bucket. Each is an IAM user whose path names the bucket, with a built-in policy.
import { type Key, listKeys } from '../access/key-list'
import { lastUse, stateOf } from '../access/keys'
import { removeHolder } from '../access/records'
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
    keys: Key[]
}

const pathOf = (bucket: string): string => `/bucket-keys/${encodeURIComponent(bucket)}/`

async function listBucketKeys(bucket: string, signal: AbortSignal): Promise<BucketKey[]> {
    const users = await iamList('ListUsers', { PathPrefix: pathOf(bucket) }, 'member', signal)
    return Promise.all(
        users.map(async user => ({
            user: textOf(user, 'UserName'),
            writes: textOf(user, 'Path') === pathOf(bucket) + 'write/',
            created: textOf(user, 'CreateDate'),
            keys: await listKeys({ UserName: textOf(user, 'UserName') }, signal),
        })),
    )
}

// A failed attempt takes its user back. If that fails too, as in a network cut, the next attempt does it.
function keyForm(bucket: string): Form {
    let unfinished: string | undefined
    const takeBack = async () => {
        if (unfinished) await removeHolder('User', unfinished).catch(allow(404))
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

const usedAt = ({ keys }: BucketKey): string =>
    keys
        .map(key => key.used)
        .sort()
        .at(-1) ?? ''

const actions: Action<BucketKey>[] = [
    { id: '@bucketKeys.delete', word: 'delete', sure: true, run: key => removeHolder('User', key.user) },
]

export function BucketKeys({ container }: { container: string }) {
    const { data, error } = useLive('bucket keys ' + container, signal => listBucketKeys(container, signal))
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
                    { word: 'bucketKeyMaker', value: ({ keys }) => keys.map(key => key.maker).join(', ') },
                    { word: 'state', value: ({ keys }) => keys.map(stateOf).join(', ') },
                    { word: 'access.lastUse', value: usedAt, show: key => lastUse(usedAt(key)), minor: true },
                    { word: 'created', value: key => when(key.created), minor: true },
                ]}
            >
                <Create minor action="@bucketKeys.create" word="createBucketKey" form={() => keyForm(container)} />
            </List>
        </>
    )
}
