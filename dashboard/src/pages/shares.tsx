// Shared file systems, with their access rules and snapshots.
import { call, get, list } from '../api/client'
import type { Named } from '../api/common'
import type { ExportLocation, Share, ShareRule, ShareSnapshot } from '../api/share'
import { ago, when } from '../base/format'
import { useLive } from '../base/live'
import { go, link } from '../base/route'
import { t } from '../base/words'
import type { Field, Option, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Copy, Facts, Head, State } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { gib, inTransition } from './cinder'
import { networks } from './neutron'
import {
    asking,
    Awaited,
    changing,
    Create,
    type Form,
    named,
    nameField,
    nameOf,
    pick,
    renaming,
    Section,
    stateColumn,
    Tools,
    worded,
} from './resource'

interface Whole extends Share {
    rules: ShareRule[]
    snapshots: ShareSnapshot[]
    locations: ExportLocation[]
}

const isAvailable = (thing: { status: string }): boolean => thing.status === 'available'
const act = (share: string, name: string, body: object): Promise<unknown> =>
    call('share', 'POST', `/shares/${share}/action`, { [name]: body })
const sizeField = (initial: number, min = 1): Field => ({
    name: 'size',
    word: 'sizeGib',
    kind: 'number',
    min,
    initial,
    required: true,
})
const typeOptions = async (): Promise<Option[]> => named(await list<Named>('share', '/types', 'share_types'))
const networkOptions = async (): Promise<Option[]> =>
    named((await networks.usable()).filter(n => !n['router:external'] || n.shared))

// Its page has the mount command.
async function create(fields: Values): Promise<void> {
    const { share } = await call<{ share: Share }>('share', 'POST', '/shares', {
        share: { share_proto: 'NFS', ...fields },
    })
    go('shares', share.id)
}

const shareForm = (): Form => ({
    fields: [
        nameField(),
        sizeField(10),
        pick('share_network_id', 'network', networkOptions),
        { name: 'share_type', word: 'shares.type', kind: 'select', options: typeOptions },
    ],
    submit: create,
})

const ruleForm = (share: Share): Form => ({
    button: 'shares.allow',
    fields: [
        { name: 'clients', word: 'shares.clients', hint: 'shares.clientsHint', required: true },
        pick('level', 'shares.level', worded({ rw: 'shares.rw', ro: 'shares.ro' }), 'rw'),
    ],
    submit: v =>
        act(share.id, 'allow_access', { access_type: 'ip', access_to: v.clients.trim(), access_level: v.level }),
})

const shareActions: Action<Share>[] = [
    asking(
        '@shares.extend',
        'extend',
        s => ({
            fields: [sizeField(s.size + 1, s.size + 1)],
            submit: ({ size }) => act(s.id, 'extend', { new_size: size }),
        }),
        isAvailable,
    ),
    asking(
        '@shares.snapshot',
        'takeSnapshot',
        s => ({
            button: 'create',
            fields: [nameField(`${nameOf(s)}-snapshot`)],
            submit: ({ name }) => call('share', 'POST', '/snapshots', { snapshot: { share_id: s.id, name } }),
        }),
        isAvailable,
    ),
    renaming('@shares.rename', (s, name) => call('share', 'PUT', `/shares/${s.id}`, { share: { name } })),
    {
        id: '@shares.delete',
        word: 'delete',
        sure: true,
        undo: 'bin.deleteText',
        run: s => call('share', 'DELETE', `/shares/${s.id}`),
    },
]

const ruleActions = (share: Share): Action<ShareRule>[] => [
    {
        id: '@shares.deny',
        word: 'delete',
        sure: true,
        run: rule => act(share.id, 'deny_access', { access_id: rule.id }),
    },
]

const snapshotActions = (share: Share): Action<ShareSnapshot>[] => [
    asking(
        '@shares.copy',
        'shares.create',
        s => ({
            button: 'create',
            fields: [nameField(nameOf(s)), sizeField(s.size, s.size)],
            submit: v => create({ ...v, snapshot_id: s.id }),
        }),
        isAvailable,
    ),
    asking(
        '@shares.revert',
        'shares.revert',
        s => ({
            removes: [t('shares.changesSince', { name: nameOf(share), time: when(s.created_at) })],
            text: t('shares.revertText'),
            danger: true,
            submit: () => act(share.id, 'revert', { snapshot_id: s.id }),
        }),
        isAvailable,
    ),
    {
        id: '@shares.deleteSnapshot',
        word: 'delete',
        sure: true,
        run: s => call('share', 'DELETE', `/snapshots/${s.id}`),
    },
]

function AllShares() {
    const live = useLive('shares', signal => list<Share>('share', '/shares/detail', 'shares', signal), inTransition)
    return (
        <>
            <Head title={t('shares.page')}>
                <Create action="@shares.create" word="shares.create" form={shareForm} />
            </Head>
            <Table
                name="shares"
                live={live}
                id={s => s.id}
                title={nameOf}
                href={s => link('shares', s.id)}
                actions={changing(shareActions)}
                empty="shares.none"
                columns={[
                    { word: 'name', value: nameOf, wide: true },
                    stateColumn,
                    { word: 'size', value: s => s.size, show: s => gib(s.size), right: true, minor: true },
                    { word: 'shares.type', value: s => s.share_type_name, minor: true },
                    { word: 'created', value: s => s.created_at, show: s => ago(s.created_at), minor: true },
                ]}
            />
        </>
    )
}

async function loadShare(id: string, signal: AbortSignal): Promise<Whole> {
    const { share } = await get<{ share: Share }>('share', '/shares/' + encodeURIComponent(id), signal)
    const [rules, snapshots, places] = await Promise.all([
        get<{ access_list: ShareRule[] }>('share', '/share-access-rules?share_id=' + share.id, signal),
        list<ShareSnapshot>('share', '/snapshots/detail?share_id=' + share.id, 'snapshots', signal),
        get<{ export_locations: ExportLocation[] }>('share', `/shares/${share.id}/export_locations`, signal),
    ])
    return { ...share, rules: rules.access_list, snapshots, locations: places.export_locations }
}

const isChanging = (s: Whole): boolean =>
    inTransition([s, ...s.snapshots]) || s.rules.some(rule => rule.state !== 'active')

function OneShare({ id }: { id: string }) {
    const { data: s, error } = useLive<Whole>('share ' + id, signal => loadShare(id, signal), isChanging)
    if (!s) return <Awaited word="shares.one" back={link('shares')} error={error} />
    return (
        <>
            <Head title={nameOf(s)} back={link('shares')}>
                <State state={s.status} />
                <Tools<Share> of={s} actions={shareActions} />
            </Head>
            <Trouble error={error} />
            <section class="card">
                <Facts
                    facts={[
                        ['shares.mount', s.mount_command && <Copy text={s.mount_command} />],
                        ['shares.locations', s.locations.map(place => place.path).join(', ')],
                        ['id', <Copy text={s.id} />],
                        ['size', gib(s.size)],
                        ['shares.type', s.share_type_name],
                        ['shares.encrypted', t(s.encrypted ? 'yes' : 'no')],
                        ['created', when(s.created_at)],
                        ['lastFailure', s.fault],
                    ]}
                />
            </section>
            <Section
                word="shares.rules"
                rows={s.rules}
                title={rule => rule.access_to}
                actions={ruleActions(s)}
                empty="shares.noRules"
                columns={[
                    { word: 'shares.clients', value: rule => rule.access_to, wide: true },
                    { word: 'shares.level', value: rule => t(rule.access_level === 'ro' ? 'shares.ro' : 'shares.rw') },
                    {
                        word: 'state',
                        value: rule => rule.state,
                        show: rule => <State state={rule.state === 'active' ? 'active' : 'pending_update'} />,
                    },
                ]}
            >
                <Create action="@shares.allow" word="shares.allow" form={() => ruleForm(s)} minor />
            </Section>
            <Section
                word="snapshots"
                rows={s.snapshots}
                actions={snapshotActions(s)}
                columns={[
                    { word: 'name', value: nameOf, wide: true },
                    stateColumn,
                    { word: 'created', value: x => x.created_at, show: x => ago(x.created_at), minor: true },
                ]}
            />
        </>
    )
}

export function Shares({ path: [id] }: { path: string[] }) {
    return id ? <OneShare id={id} /> : <AllShares />
}
