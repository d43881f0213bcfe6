// IAM users and groups with what they hold, as the access pages read and delete them.
import { first, iam, iamList } from '../objects/iam'
import { textOf } from '../objects/s3'
import { listBuckets } from '../pages/findable'
import { named } from '../pages/resource'
import type { Field, Option } from '../ui/form'

export type HolderKind = 'User' | 'Group'
export interface Holder {
    id: string
    name: string
    path: string
    created: string
}
// A managed policy has its ARN as 'id', and an inline one its name.
export interface HeldPolicy {
    id: string
    name: string
    inline: boolean
}

const BUILT_IN = 'arn:aws:iam::aws:'

export const fieldOf = (kind: HolderKind, name: string): Record<string, string> => ({ [kind + 'Name']: name })
const texts = async (action: string, fields: Record<string, string>, tag: string): Promise<string[]> =>
    (await iamList(action, fields, tag)).map(e => e.textContent ?? '')

export const iamNameField = (longest: number): Field => ({
    name: 'name',
    word: 'name',
    hint: 'access.nameHint',
    required: true,
    pattern: `[\\w+=,.@\\-]{1,${longest}}`,
})

export async function listHolders(kind: HolderKind, signal?: AbortSignal): Promise<Holder[]> {
    return (await iamList(`List${kind}s`, {}, 'member', signal)).map(e => ({
        id: textOf(e, kind + 'Id'),
        name: textOf(e, kind + 'Name'),
        path: textOf(e, 'Path'),
        created: textOf(e, 'CreateDate'),
    }))
}

export const holderOptions = async (kind: HolderKind): Promise<Option[]> =>
    (await listHolders(kind)).map(({ name }) => ({ value: name, text: name }))

// A user's groups, or a group's users.
export const partnersOf = (kind: HolderKind, name: string): Promise<string[]> =>
    kind === 'User'
        ? texts('ListGroupsForUser', { UserName: name }, 'GroupName')
        : texts('GetGroup', { GroupName: name }, 'UserName')

export async function policiesOf(kind: HolderKind, name: string): Promise<HeldPolicy[]> {
    const [attached, inline] = await Promise.all([
        iamList(`ListAttached${kind}Policies`, fieldOf(kind, name), 'member'),
        texts(`List${kind}Policies`, fieldOf(kind, name), 'member'),
    ])
    return [
        ...attached.map(e => ({ id: textOf(e, 'PolicyArn'), name: textOf(e, 'PolicyName'), inline: false })),
        ...inline.map(id => ({ id, name: id, inline: true })),
    ]
}

export const dropPolicy = (kind: HolderKind, name: string, policy: HeldPolicy): Promise<unknown> =>
    policy.inline
        ? iam(`Delete${kind}Policy`, { ...fieldOf(kind, name), PolicyName: policy.id })
        : iam(`Detach${kind}Policy`, { ...fieldOf(kind, name), PolicyArn: policy.id })

// The project's own policies come first. Those for one bucket need a tag, which the bucket's page sets.
export async function policyOptions(): Promise<Option[]> {
    const rank = ({ value, text }: Option) =>
        value.startsWith(BUILT_IN) ? 1 + Number(text !== 'AmazonS3ReadOnlyAccess') + Number(!text.includes('S3')) : 0
    return (await iamList('ListPolicies', {}, 'member'))
        .map(e => ({ value: textOf(e, 'Arn'), text: textOf(e, 'PolicyName') }))
        .filter(({ value }) => !value.startsWith(BUILT_IN + 'policy/Bucket'))
        .sort((a, b) => rank(a) - rank(b))
}

export async function documentOf(PolicyArn: string): Promise<string> {
    const VersionId = first(await iam('GetPolicy', { PolicyArn }), 'DefaultVersionId')
    return decodeURIComponent(first(await iam('GetPolicyVersion', { PolicyArn, VersionId }), 'Document'))
}

export const keyIdsOf = (UserName: string): Promise<string[]> => texts('ListAccessKeys', { UserName }, 'AccessKeyId')

// IAM deletes only a user or group that has nothing. All of that is read first, and keys and members go before
// policies: a stop then opens nothing.
export async function removeHolder(kind: HolderKind, name: string): Promise<void> {
    const own = fieldOf(kind, name)
    const [keys, partners, policies] = await Promise.all([
        kind === 'User' ? keyIdsOf(name) : [],
        partnersOf(kind, name),
        policiesOf(kind, name),
    ])
    for (const AccessKeyId of keys) await iam('DeleteAccessKey', { ...own, AccessKeyId })
    for (const partner of partners) await iam('RemoveUserFromGroup', { UserName: partner, GroupName: partner, ...own })
    for (const policy of policies) await dropPolicy(kind, name, policy)
    await iam('Delete' + kind, own)
}

export const bucketOptions = async (): Promise<Option[]> => named(await listBuckets(new AbortController().signal))
