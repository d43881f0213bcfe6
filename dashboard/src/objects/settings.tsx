// A container's settings: quota, versioning, metadata, and who else may read it.
import { bytes, when } from '../base/format'
import { useLive } from '../base/live'
import { isAdmin, mayChange } from '../base/session'
import { t, type Word } from '../base/words'
import { kindOf } from '../pages/resource'
import { List } from '../ui/list'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Meter } from '../ui/parts'
import type { Action } from '../ui/table'
import { PairList } from './browse'
import { BucketKeys } from './keys'
import { Encryption, ObjectLock } from './protection'
import { Cors, Notifications } from './rules'
import { element, S3Store, type Upload } from './s3'
import { Setting } from './setting'
import { objectEndpoint } from './share'
import { allow, metadataOf, MIB, type ObjectStore, pairHeaders } from './store'
import { containerPath, swift, SwiftStore } from './swift'

const ANYBODY = '.r:*',
    META = 'x-container-meta-'
const VERSIONING: Record<ObjectStore['versioning'], Word> = {
    off: 'versioningOff',
    enabled: 'versioningOn',
    suspended: 'versioningSuspended',
}

function Versioning({ store: { container, versioning } }: { store: ObjectStore }) {
    const set = (status: string) => () =>
        new S3Store(container).setConfig('versioning', element('VersioningConfiguration', element('Status', status)))
    return (
        <section class="card setting">
            <h2>{t('objectVersions')}</h2>
            <p>{t(VERSIONING[versioning])}</p>
            {versioning === 'enabled' ? (
                <Setting
                    action="@container.suspendVersions"
                    word="suspendVersions"
                    container={container}
                    question={{ text: t('versioningSuspended'), submit: set('Suspended') }}
                />
            ) : (
                <Setting
                    action="@container.keepVersions"
                    word="keepVersions"
                    container={container}
                    question={{ text: t('versioningOn'), submit: set('Enabled') }}
                />
            )}
        </section>
    )
}

// Only owners see a container's ACL and keys.
function Readers({ store }: { store: SwiftStore }) {
    const { container } = store,
        path = containerPath(container)
    const { data: endpoint } = useLive('object endpoint', objectEndpoint)
    const isPublic = (store.headers.get('X-Container-Read') ?? '').split(',').includes(ANYBODY)
    const setPublic = (on: boolean) => async () => {
        const others = ((await swift('HEAD', path)).headers.get('X-Container-Read') ?? '')
            .split(',')
            .filter(entry => entry && entry !== ANYBODY)
        const acl = (on ? [ANYBODY, ...others] : others).join(',')
        await swift('POST', path, { headers: acl ? { 'X-Container-Read': acl } : { 'X-Remove-Container-Read': 'x' } })
    }
    return (
        <section class="card setting">
            <h2>{t('publicAccess')}</h2>
            <p>
                {t(isPublic ? 'containerPublic' : 'containerPrivate')}{' '}
                {isPublic && endpoint && <Copy text={`${endpoint.origin}${path}/`} />}
            </p>
            {isPublic ? (
                <Setting
                    action="@container.makePrivate"
                    word="makePrivate"
                    container={container}
                    question={{ text: t('containerPrivate'), submit: setPublic(false) }}
                />
            ) : (
                <Setting
                    action="@container.makePublic"
                    word="makePublic"
                    container={container}
                    question={{ text: t('makePublicText'), danger: true, submit: setPublic(true) }}
                />
            )}
            <Setting
                action="@container.revokeLinks"
                word="revokeLinks"
                container={container}
                question={{
                    removes: [t('allLinksOf', { name: container })],
                    text: t('revokeLinksText'),
                    danger: true,
                    submit: () => store.revokeLinks(),
                }}
            />
        </section>
    )
}

// Quotas, CORS and websites are set through it too. The keys of temporary URLs are secrets, and left alone.
function ContainerMetadata({ store: { container, headers } }: { store: SwiftStore }) {
    const pairs = metadataOf(headers, META).pairs.filter(([key]) => !key.startsWith('temp-url-key'))
    const removed = Object.fromEntries(pairs.map(([key]) => [META + key, '']))
    return (
        <section class="card setting">
            <h2>{t('objectMetadata')}</h2>
            <p>{pairs.length ? <PairList pairs={pairs} /> : t('none')}</p>
            <Setting
                action="@container.metadata"
                word="editMetadata"
                container={container}
                question={{
                    button: 'save',
                    fields: [
                        {
                            name: 'pairs',
                            word: 'objectMetadata',
                            kind: 'pairs',
                            initial: Object.fromEntries(pairs),
                            hint: 'objectMetadataHint',
                        },
                    ],
                    submit: v =>
                        swift('POST', containerPath(container), {
                            headers: { ...removed, ...pairHeaders(Object.entries(v.pairs), META) },
                        }),
                }}
            />
        </section>
    )
}

const examplePolicy = (container: string): string =>
    JSON.stringify(
        {
            Version: '2012-10-17',
            Statement: [
                {
                    Effect: 'Deny',
                    Principal: '*',
                    Action: 's3:DeleteObject',
                    Resource: `arn:aws:s3:::${container}/keep/*`,
                },
            ],
        },
        null,
        2,
    )

function BucketPolicy({ container }: { container: string }) {
    const s3 = new S3Store(container)
    const { data: policy, error } = useLive('bucket policy ' + container, signal => s3.config('policy', signal))
    return (
        <section class="card setting">
            <h2>{t('bucketPolicy')}</h2>
            <Trouble error={error} />
            {policy ? (
                <pre tabIndex={0} role="group" aria-label={t('bucketPolicy')}>
                    {policy}
                </pre>
            ) : (
                policy === '' && <p>{t('noBucketPolicy')}</p>
            )}
            {policy !== undefined && (
                <Setting
                    action="@container.editPolicy"
                    word="editBucketPolicy"
                    container={container}
                    question={{
                        button: 'save',
                        text: t('bucketPolicyText'),
                        body: () => <div class="roomy policy-editor" />,
                        fields: [
                            {
                                name: 'policy',
                                word: 'bucketPolicy',
                                kind: 'area',
                                required: true,
                                initial: policy || examplePolicy(container),
                            },
                        ],
                        submit: v => s3.setConfig('policy', v.policy),
                    }}
                />
            )}
            {policy && (
                <Setting
                    action="@container.deletePolicy"
                    word="delete"
                    container={container}
                    question={{
                        removes: [kindOf('bucketPolicy', container)],
                        danger: true,
                        submit: () => s3.setConfig('policy', ''),
                    }}
                />
            )}
        </section>
    )
}

// The lower of the administrator's and the owner's; -1: there is none.
function quotaOf(headers: Headers, kind: 'Bytes' | 'Count'): number {
    const quotas = [`X-Container-Quota-${kind}`, `X-Container-Meta-Quota-${kind}`].flatMap(
        name => headers.get(name) ?? [],
    )
    return quotas.length ? Math.min(...quotas.map(Number)) : -1
}

function Usage({ store: { container, headers } }: { store: SwiftStore }) {
    const used = (name: string) => Number(headers.get('X-Container-' + name))
    // An administrator sets the quota that members cannot lift.
    const header = isAdmin() ? 'X-Container-Quota-Bytes' : 'X-Container-Meta-Quota-Bytes'
    return (
        <section class="card setting">
            <Meter word="size" used={used('Bytes-Used')} limit={quotaOf(headers, 'Bytes')} show={bytes} />
            <Meter word="objects" used={used('Object-Count')} limit={quotaOf(headers, 'Count')} />
            <Facts facts={[['storagePolicy', headers.get('X-Storage-Policy')]]} />
            <Setting
                action="@container.quota"
                word="setBucketQuota"
                container={container}
                question={{
                    button: 'save',
                    text: t(isAdmin() ? 'bucketQuotaByAdmin' : 'bucketQuotaByMember'),
                    fields: [
                        {
                            name: 'mib',
                            word: 'bucketQuotaMib',
                            kind: 'number',
                            min: 0,
                            initial: headers.has(header) ? Math.ceil(Number(headers.get(header)) / MIB) : '',
                        },
                    ],
                    submit: ({ mib }) =>
                        swift('POST', containerPath(container), {
                            headers: /^\d+$/.test(String(mib))
                                ? { [header]: String(mib * MIB) }
                                : { [header.replace('X-', 'X-Remove-')]: 'x' },
                        }),
                }}
            />
        </section>
    )
}

function UnfinishedUploads({ container }: { container: string }) {
    const s3 = new S3Store(container)
    const { data } = useLive('unfinished uploads ' + container, signal => s3.listUploads(signal).catch(allow(400, 403)))
    const abort: Action<Upload> = {
        id: '@container.abortUpload',
        word: 'delete',
        when: mayChange,
        sure: true,
        run: upload => s3.abortUpload(upload),
    }
    return data?.length ? (
        <List
            word="unfinishedUploads"
            about={t('unfinishedUploadsText')}
            rows={data}
            id={upload => upload.id}
            title={upload => upload.name}
            actions={[abort]}
            columns={[
                { word: 'name', value: upload => upload.name },
                { word: 'created', value: upload => when(upload.begun) },
            ]}
        />
    ) : null
}

export function Settings({ store }: { store: ObjectStore }) {
    const { container } = store
    const { data: headers } = useLive(`container headers ${store.api} ${container}`, async signal =>
        store instanceof SwiftStore
            ? null
            : (await swift('HEAD', containerPath(container), { signal }).catch(allow(403)))?.headers,
    )
    const bySwift = store instanceof SwiftStore ? store : headers && new SwiftStore(new S3Store(container), headers)
    return (
        <>
            {bySwift && <Usage store={bySwift} />}
            <UnfinishedUploads container={container} />
            <Versioning store={store} />
            <ObjectLock store={store} />
            <Encryption container={container} />
            {bySwift && mayChange() && <Readers store={bySwift} />}
            {mayChange() && <BucketKeys container={container} />}
            <BucketPolicy container={container} />
            <Cors container={container} />
            <Notifications container={container} />
            {bySwift && <ContainerMetadata store={bySwift} />}
        </>
    )
}
