// admin/volume-types.tsx - how volumes are stored: policy, compression, encryption.
import { call, get, list } from '../api/client'
import type { Specs } from '../api/common'
import type { Encryption, VolumeType, VolumeTypeAccess } from '../api/volume'
import { useLive } from '../base/live'
import { type Members, setMembers, undoable } from '../base/steps'
import { t } from '../base/words'
import { getStatus } from '../operator/cluster'
import { ask, type Question } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { Button, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { descriptionField, nameField, titled } from './identity'
import { projectsField, publicField, setSpecs, specsText, visibilityText } from './specs'

const POLICY = 'ringstack:storage_policy',
    COMPRESSION = 'ringstack:compression',
    MULTIATTACH = 'multiattach'
const LUKS = { provider: 'luks', cipher: 'aes-xts-plain64', key_size: 256, control_location: 'front-end' }

type TypeRow = VolumeType & { encrypted: boolean; projects: string[] }

const pathOf = (type: VolumeType): string => '/types/' + type.id
const remove = (type: VolumeType) => call('volume', 'DELETE', pathOf(type))
const isTrue = (value: string | undefined): boolean => /^(<is> )?true$/i.test(value ?? '')
const otherSpecs = (specs: Specs): Specs =>
    Object.fromEntries(Object.entries(specs).filter(([key]) => ![POLICY, COMPRESSION, MULTIATTACH].includes(key)))

const accessOf = (type: VolumeType): Members => ({
    list: async () =>
        (
            await get<{ volume_type_access: VolumeTypeAccess[] }>('volume', pathOf(type) + '/os-volume-type-access')
        ).volume_type_access.map(one => one.project_id),
    add: project => call('volume', 'POST', pathOf(type) + '/action', { addProjectAccess: { project } }),
    remove: project => call('volume', 'POST', pathOf(type) + '/action', { removeProjectAccess: { project } }),
})

async function listTypes(signal: AbortSignal): Promise<TypeRow[]> {
    const types = await list<VolumeType>('volume', '/types?is_public=none', 'volume_types', signal)
    return Promise.all(
        types.map(async type => ({
            ...type,
            encrypted: !!(await get<Encryption>('volume', pathOf(type) + '/encryption', signal)).provider,
            projects: type.is_public ? [] : await accessOf(type).list(),
        })),
    )
}

function fieldsOf(type?: TypeRow): Field[] {
    const specs: Specs = type?.extra_specs ?? {}
    const policies = async () => (await getStatus()).policies.map(policy => ({ value: policy.name, text: policy.name }))
    return [
        nameField(type?.name),
        descriptionField(type?.description),
        {
            name: 'policy',
            word: 'storagePolicy',
            hint: 'admin.policyHint',
            kind: 'select',
            options: policies,
            initial: specs[POLICY],
        },
        { name: 'compression', word: 'admin.compressed', kind: 'check', initial: isTrue(specs[COMPRESSION]) },
        { name: 'multiattach', word: 'admin.multiattach', kind: 'check', initial: isTrue(specs[MULTIATTACH]) },
        ...(type ? [] : [{ name: 'encrypted', word: 'admin.encrypted', kind: 'check' } satisfies Field]),
        { name: 'specs', word: 'admin.extraSpecs', kind: 'pairs', initial: otherSpecs(specs) },
        publicField(type?.is_public ?? true),
        projectsField(type?.projects),
    ]
}

const specsOf = (v: Values): Specs => ({
    ...v.specs,
    ...(v.policy && { [POLICY]: v.policy }),
    ...(v.compression && { [COMPRESSION]: 'True' }),
    ...(v.multiattach && { [MULTIATTACH]: '<is> True' }),
})

function askCreate() {
    ask({
        title: t('admin.createVolumeType'),
        button: 'create',
        fields: fieldsOf(),
        submit: async v => {
            const body = {
                name: v.name,
                description: v.description,
                extra_specs: specsOf(v),
                'os-volume-type-access:is_public': v.public,
            }
            const { volume_type: type } = await call<{ volume_type: VolumeType }>('volume', 'POST', '/types', {
                volume_type: body,
            })
            await undoable(
                async step => {
                    if (v.encrypted) await call('volume', 'POST', pathOf(type) + '/encryption', { encryption: LUKS })
                    if (!v.public) await setMembers(step, accessOf(type), v.projects)
                },
                () => remove(type),
            )
        },
    })
}

const editQuestion = (type: TypeRow): Question => ({
    title: titled('admin.edit', type.name),
    button: 'save',
    fields: fieldsOf(type),
    submit: v =>
        undoable(async step => {
            const update = (name: string, description: string | null, is_public: boolean) =>
                call('volume', 'PUT', pathOf(type), { volume_type: { name, description, is_public } })
            await step(
                () => update(v.name, v.description, v.public),
                () => update(type.name, type.description ?? '', type.is_public),
            )
            await setSpecs(step, 'volume', pathOf(type) + '/extra_specs', specsOf(v))
            if (!v.public) await setMembers(step, accessOf(type), v.projects)
        }),
})

const actions: Action<TypeRow>[] = [
    { id: '@types.edit', word: 'admin.edit', form: editQuestion },
    { id: '@types.delete', word: 'delete', sure: true, run: remove },
]

function features(type: TypeRow): string {
    const specs: Specs = type.extra_specs ?? {}
    return [
        type.encrypted && t('admin.encrypted'),
        isTrue(specs[COMPRESSION]) && t('admin.compressed'),
        isTrue(specs[MULTIATTACH]) && t('admin.multiattach'),
        specsText(otherSpecs(specs)),
    ]
        .filter(Boolean)
        .join(', ')
}

export function VolumeTypes() {
    return (
        <>
            <Head title={t('admin.volumeTypes')}>
                <Button action="@types.create" word="admin.createVolumeType" create onClick={askCreate} />
            </Head>
            <Table
                name="types"
                live={useLive('all types', listTypes)}
                id={x => x.id}
                title={x => x.name}
                actions={actions}
                empty="none"
                columns={[
                    { word: 'name', value: x => x.name },
                    { word: 'storagePolicy', value: x => x.extra_specs?.[POLICY] ?? t('ops.default') },
                    { word: 'visibility', value: x => visibilityText(x.is_public), minor: true },
                    { word: 'admin.features', value: features, wide: true, minor: true },
                ]}
            />
        </>
    )
}
