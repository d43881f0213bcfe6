// admin/flavors.tsx - the sizes of servers. Their CPUs, memory and disk cannot be changed once they exist.
import { call, get, list } from '../api/client'
import type { Specs } from '../api/common'
import type { Flavor, FlavorAccess } from '../api/compute'
import { bytes } from '../base/format'
import { useLive } from '../base/live'
import { type Members, setMembers, undoable } from '../base/steps'
import { t } from '../base/words'
import { ask, type Question } from '../ui/dialog'
import type { Field } from '../ui/form'
import { Button, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { descriptionField, nameField, titled } from './identity'
import { projectsField, publicField, setSpecs, specsText, visibilityText } from './specs'

const MIB = 1024 ** 2,
    GIB = 1024 ** 3

type FlavorRow = Flavor & { projects: string[] }

const pathOf = (flavor: Flavor): string => '/flavors/' + encodeURIComponent(flavor.id)
const isPublic = (flavor: Flavor): boolean => flavor['os-flavor-access:is_public']
const remove = (flavor: Flavor) => call('compute', 'DELETE', pathOf(flavor))
const specsField = (initial?: Specs): Field => ({
    name: 'specs',
    word: 'admin.extraSpecs',
    hint: 'admin.flavorSpecsHint',
    kind: 'pairs',
    initial,
})

const accessOf = (flavor: Flavor): Members => ({
    list: async () =>
        (
            await get<{ flavor_access: FlavorAccess[] }>('compute', pathOf(flavor) + '/os-flavor-access')
        ).flavor_access.map(one => one.tenant_id),
    add: tenant => call('compute', 'POST', pathOf(flavor) + '/action', { addTenantAccess: { tenant } }),
    remove: tenant => call('compute', 'POST', pathOf(flavor) + '/action', { removeTenantAccess: { tenant } }),
})

async function listFlavors(signal: AbortSignal): Promise<FlavorRow[]> {
    const flavors = await list<Flavor>('compute', '/flavors/detail?is_public=none', 'flavors', signal)
    return Promise.all(
        flavors.map(async flavor => ({ ...flavor, projects: isPublic(flavor) ? [] : await accessOf(flavor).list() })),
    )
}

function askCreate() {
    ask({
        title: t('admin.createFlavor'),
        button: 'create',
        fields: [
            nameField(),
            { name: 'vcpus', word: 'cpus', kind: 'number', min: 1, initial: 2, required: true },
            { name: 'ram', word: 'admin.ramMib', kind: 'number', min: 1, initial: 4096, required: true },
            {
                name: 'disk',
                word: 'admin.diskGib',
                hint: 'admin.diskHint',
                kind: 'number',
                min: 0,
                initial: 20,
                required: true,
            },
            specsField(),
            publicField(true),
            projectsField(),
        ],
        submit: async ({ name, vcpus, ram, disk, specs, projects, public: forAll }) => {
            const { flavor } = await call<{ flavor: Flavor }>('compute', 'POST', '/flavors', {
                flavor: { name, vcpus, ram, disk, 'os-flavor-access:is_public': forAll },
            })
            await undoable(
                async step => {
                    await setSpecs(step, 'compute', pathOf(flavor) + '/os-extra_specs', specs)
                    if (!forAll) await setMembers(step, accessOf(flavor), projects)
                },
                () => remove(flavor),
            )
        },
    })
}

const editQuestion = (flavor: FlavorRow): Question => ({
    title: titled('admin.edit', flavor.name),
    text: t('admin.flavorEditText'),
    button: 'save',
    fields: [
        descriptionField(flavor.description),
        specsField(flavor.extra_specs),
        ...(isPublic(flavor) ? [] : [projectsField(flavor.projects)]),
    ],
    submit: ({ description, specs, projects }) =>
        undoable(async step => {
            const describe = (text: string | null) =>
                call('compute', 'PUT', pathOf(flavor), { flavor: { description: text || null } })
            await step(
                () => describe(description),
                () => describe(flavor.description),
            )
            await setSpecs(step, 'compute', pathOf(flavor) + '/os-extra_specs', specs)
            if (!isPublic(flavor)) await setMembers(step, accessOf(flavor), projects)
        }),
})

const actions: Action<FlavorRow>[] = [
    { id: '@flavors.edit', word: 'admin.edit', form: editQuestion },
    { id: '@flavors.delete', word: 'delete', sure: true, run: remove },
]

export function Flavors() {
    return (
        <>
            <Head title={t('admin.flavors')}>
                <Button action="@flavors.create" word="admin.createFlavor" create onClick={askCreate} />
            </Head>
            <Table
                name="flavors"
                live={useLive('all flavors', listFlavors)}
                id={f => f.id}
                title={f => f.name}
                actions={actions}
                empty="none"
                columns={[
                    { word: 'name', value: f => f.name },
                    { word: 'cpus', value: f => f.vcpus, right: true },
                    { word: 'memory', value: f => f.ram, show: f => bytes(f.ram * MIB), right: true },
                    { word: 'disk', value: f => f.disk, show: f => bytes(f.disk * GIB), right: true },
                    { word: 'visibility', value: f => visibilityText(isPublic(f)), minor: true },
                    { word: 'admin.extraSpecs', value: f => specsText(f.extra_specs), wide: true, minor: true },
                ]}
            />
        </>
    )
}
