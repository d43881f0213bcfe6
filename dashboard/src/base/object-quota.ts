// The figures of the quota that has refused an object. Swift and S3 send none, so they are read afterwards.
import { ask } from './api'
import { session } from './session'

function containerOf(path: string, account: string): string {
    const [first, second, third] = path.split('?')[0].split('/').slice(1)
    if (`/${first}/${second}` === account) return third
    return encodeURIComponent(decodeURIComponent(first).replace(/^[^:]*:/, ''))
}

// In the form of the other services' header: the quota with the least room. Null: none can be read.
export async function objectQuota(path: string): Promise<string | null> {
    const account = session.value?.services['object-store'] ?? ''
    const head = (of: string) =>
        ask('object-store', 'HEAD', of).then(
            answer => answer.headers,
            () => new Headers(),
        )
    const [project, bucket] = await Promise.all([head(account), head(`${account}/${containerOf(path, account)}`)])
    const quotas = [
        ['project_bytes', project.get('X-Account-Meta-Quota-Bytes'), project.get('X-Account-Bytes-Used')],
        ['bucket_bytes', bucket.get('X-Container-Meta-Quota-Bytes'), bucket.get('X-Container-Bytes-Used')],
        ['bucket_objects', bucket.get('X-Container-Meta-Quota-Count'), bucket.get('X-Container-Object-Count')],
    ]
    const [tightest] = quotas
        .filter(([, limit]) => limit !== null)
        .map(([name, limit, used]) => ({ name, limit, used, room: Number(limit) - Number(used) }))
        .filter(({ name, room }) => name !== 'bucket_objects' || room <= 0)
        .sort((a, b) => a.room - b.room)
    return tightest ? `name=${tightest.name}&used=${tightest.used}&limit=${tightest.limit}` : null
}
