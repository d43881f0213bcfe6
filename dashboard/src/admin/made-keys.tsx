// admin/made-keys.tsx - the keys and links that users have made, in the question before their deletion.
import { t, type Word } from '../base/words'
import { change } from '../operator/cluster'
import { Trouble } from '../ui/notices'

interface MadeKey {
    kind: 'bucket_key' | 'iam_key' | 'share_links' | 'temp_url_key' | 'sync_key'
    name: string | null
    access_key: string | null
    project: string | null
    bucket: string | null
    stops_with_maker: boolean
}

const KINDS: Record<MadeKey['kind'], Word> = {
    bucket_key: 'made.bucketKey',
    iam_key: 'made.iamKey',
    share_links: 'made.shareLinks',
    temp_url_key: 'made.tempUrlKey',
    sync_key: 'made.syncKey',
}

async function callPages(path: string, users: string[]): Promise<MadeKey[]> {
    const keys: MadeKey[] = []
    for (const user of users) {
        let marker: string | undefined
        do {
            const page = await change<{ keys: MadeKey[]; marker: string | null }>(path, { user, marker })
            keys.push(...page.keys)
            marker = page.marker ?? undefined
        } while (marker)
    }
    return keys
}

export const handOver = (users: string[]): Promise<MadeKey[]> => callPages('/users/hand-over', users)

function describe(key: MadeKey): string {
    const place = [key.project, key.bucket].filter(Boolean).join('/')
    return [t(KINDS[key.kind]), key.name, key.access_key, `(${place})`].filter(Boolean).join(' ')
}

function Keys({ word, keys }: { word: Word; keys: MadeKey[] }) {
    return keys.length ? (
        <>
            <p>{t(word)}</p>
            <ul class="names" tabIndex={0} aria-label={t(word)}>
                {keys.map((key, i) => (
                    <li key={i}>{describe(key)}</li>
                ))}
            </ul>
        </>
    ) : null
}

// A list that cannot be read must not keep an administrator from deleting a user.
export function previewMadeKeys(users: string[]) {
    const listed = callPages('/users/keys', users).then(
        keys => ({ keys, error: undefined }),
        (error: unknown) => ({ keys: [] as MadeKey[], error }),
    )
    return async (handsOver: boolean) => {
        const { keys, error } = await listed
        return (
            <>
                {!!error && <p>{t('made.unknown')}</p>}
                <Trouble error={error} />
                <Keys word={handsOver ? 'made.handed' : 'made.stop'} keys={keys.filter(key => key.stops_with_maker)} />
                <Keys word="made.stay" keys={keys.filter(key => !key.stops_with_maker)} />
            </>
        )
    }
}
