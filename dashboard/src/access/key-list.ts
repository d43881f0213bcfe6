// The S3 keys of IAM users, and the viewer's own.
import { get } from '../api/client'
import type { Ec2Credential } from '../api/identity'
import { session } from '../base/session'
import { t } from '../base/words'
import { iamList } from '../objects/iam'
import { textOf } from '../objects/s3'
import { allow } from '../objects/store'

export interface Key {
    id: string
    name: string
    user: string // Empty: the viewer.
    maker: string
    created: string
    used?: string // Empty: no use is recorded. Undefined: the viewer may not know.
    active: boolean
    suspendedBy: string
}

function keyOf(e: Element): Key {
    const maker = textOf(e, 'MakerName')
    return {
        id: textOf(e, 'AccessKeyId'),
        name: textOf(e, 'Name'),
        user: textOf(e, 'UserName'),
        maker: textOf(e, 'HandedOver') === 'true' ? t('bucketKeyHandedOver', { name: maker }) : maker,
        created: textOf(e, 'CreateDate'),
        used: textOf(e, 'LastUsedDate'),
        active: textOf(e, 'Status') === 'Active',
        suspendedBy: textOf(e, 'SuspendedBy'),
    }
}

export const listKeys = async (whose: Record<string, string>, signal?: AbortSignal): Promise<Key[]> =>
    (await iamList('ListAccessKeys', { ...whose, WithLastUse: 'true', MaxItems: '1000' }, 'member', signal)).map(keyOf)

// In Keystone, which also has their secrets.
export const ownKeysPath = (id?: string): string =>
    `/users/${session.value!.user.id}/credentials/OS-EC2${id ? '/' + encodeURIComponent(id) : ''}`

// A user who may not read IAM still sees which keys there are.
export async function listOwnKeys(signal?: AbortSignal): Promise<Key[]> {
    const described = await listKeys({}, signal).catch(allow(403))
    if (described) return described
    const { credentials } = await get<{ credentials: Ec2Credential[] }>('identity', ownKeysPath(), signal)
    return credentials
        .filter(key => key.tenant_id === session.value!.project!.id)
        .map(key => ({ id: key.access, name: '', user: '', maker: '', created: '', active: true, suspendedBy: '' }))
}

export const listAllKeys = async (signal?: AbortSignal): Promise<Key[]> =>
    (await Promise.all([listOwnKeys(signal), listKeys({ AllUsers: 'true' }, signal)])).flat()
