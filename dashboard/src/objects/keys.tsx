// S3 keys that reach one bucket. Each is an IAM user whose path names the bucket, with a built-in policy.
import { connection } from '../account/files'
import { ask as request } from '../base/api'
import { when } from '../base/format'
import { useLive } from '../base/live'
import { t } from '../base/words'
import { Create } from '../pages/resource'
import { tell } from '../ui/dialog'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Copy, Facts } from '../ui/parts'
import type { Action } from '../ui/table'
import { parseXml, textOf } from './s3'

interface BucketKey {
    user: string
    writes: boolean
    created: string
}

async function iam(Action: string, fields: Record<string, string>, signal?: AbortSignal): Promise<Element> {
    const body = new URLSearchParams({ Action, Version: '2010-05-08', ...fields })
    return parseXml(await (await request('object-store', 'POST', '/', { body, signal })).text())
}

const all = (answer: Element, tag: string): Element[] => [...answer.getElementsByTagName(tag)]
const first = (answer: Element, tag: string): string => all(answer, tag)[0]?.textContent ?? ''
const pathOf = (bucket: string): string => `/bucket-keys/${encodeURIComponent(bucket)}/`

async function listKeys(bucket: string, signal: AbortSignal): Promise<BucketKey[]> {
    const keys: BucketKey[] = []
    let Marker = ''
    do {
        const page = await iam('ListUsers', { PathPrefix: pathOf(bucket), ...(Marker && { Marker }) }, signal)
        for (const user of all(page, 'member'))
            keys.push({
                user: textOf(user, 'UserName'),
                writes: textOf(user, 'Path') === pathOf(bucket) + 'write/',
                created: textOf(user, 'CreateDate'),
            })
        Marker = first(page, 'IsTruncated') === 'true' ? first(page, 'Marker') : ''
    } while (Marker)
    return keys
}

async function removeKey(UserName: string): Promise<void> {
    for (const id of all(await iam('ListAccessKeys', { UserName }), 'AccessKeyId'))
        await iam('DeleteAccessKey', { UserName, AccessKeyId: id.textContent! })
    for (const arn of all(await iam('ListAttachedUserPolicies', { UserName }), 'PolicyArn'))
        await iam('DetachUserPolicy', { UserName, PolicyArn: arn.textContent! })
    await iam('DeleteUser', { UserName })
}

async function createKey(bucket: string, UserName: string, writes: boolean): Promise<void> {
    const { s3Url } = await connection()
    await iam('CreateUser', {
        UserName,
        Path: pathOf(bucket) + (writes ? 'write/' : 'read/'),
        'Tags.member.1.Key': 'bucket',
        'Tags.member.1.Value': bucket,
    })
    const PolicyArn = `arn:aws:iam::aws:policy/Bucket${writes ? 'ReadWrite' : 'ReadOnly'}Access`
    const key = await iam('AttachUserPolicy', { UserName, PolicyArn })
        .then(() => iam('CreateAccessKey', { UserName }))
        .catch(async (error: unknown) => {
            await removeKey(UserName)
            throw error
        })
    tell(
        t('account.s3Key'),
        <div class="secrets">
            <p>{t('bucketKeyOnce')}</p>
            <Facts
                facts={[
                    ['account.endpoint', <Copy text={s3Url} />],
                    ['account.accessKey', <Copy text={first(key, 'AccessKeyId')} />],
                    ['account.secretKey', <Copy text={first(key, 'SecretAccessKey')} />],
                ]}
            />
        </div>,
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
                    { word: 'created', value: key => when(key.created), minor: true },
                ]}
            >
                <Create
                    minor
                    action="@bucketKeys.create"
                    word="createBucketKey"
                    form={() => ({
                        fields: [
                            { name: 'name', word: 'name', required: true, pattern: '[\\w+=,.@\\-]{1,64}' },
                            { name: 'writes', word: 'bucketKeyMayWrite', kind: 'check' },
                        ],
                        submit: ({ name, writes }) => createKey(container, name, !!writes),
                    })}
                />
            </List>
        </>
    )
}
