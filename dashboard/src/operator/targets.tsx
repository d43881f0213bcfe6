// operator/targets.tsx - the outside endpoints that take backups and replicas.
import { optionsOf } from '../admin/identity'
import { get } from '../api/client'
import { bytes } from '../base/format'
import { useLive } from '../base/live'
import { t } from '../base/words'
import { ask, type Question } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { notify } from '../ui/notices'
import { Button, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { change } from './cluster'

const MIB = 1024 ** 2

export interface Target {
    name: string
    endpoint: string
    region: string
    access_key: string
    bucket: string
    prefix: string
    realm: string
    all_projects: boolean
    projects: { id: string; name: string }[]
    bytes_per_s: number
}

export const listTargets = async (signal?: AbortSignal): Promise<Target[]> =>
    (await get<{ targets: Target[] }>('cluster', '/targets', signal)).targets

const usesTls = (values: Values): boolean => /^\s*https:/i.test(values.endpoint)

function fieldsOf(target?: Target): Field[] {
    const isS3 = () => !target?.realm
    return [
        { name: 'name', word: 'name', required: true, hint: 'targets.nameHint', when: () => !target },
        { name: 'endpoint', word: 'targets.endpoint', required: true, initial: target?.endpoint },
        { name: 'region', word: 'targets.region', initial: target?.region ?? 'us-east-1', when: isS3 },
        { name: 'access_key', word: 'targets.accessKey', required: true, initial: target?.access_key, when: isS3 },
        {
            name: 'secret_key',
            word: 'targets.secretKey',
            kind: 'password',
            required: !target,
            hint: target && 'targets.secretKept',
        },
        { name: 'bucket', word: 'targets.bucket', hint: 'targets.bucketHint', initial: target?.bucket, when: isS3 },
        { name: 'prefix', word: 'targets.prefix', initial: target?.prefix, when: values => !!values.bucket },
        {
            name: 'ca',
            word: 'targets.ca',
            kind: 'area',
            hint: 'targets.caHint',
            when: usesTls,
        },
        {
            name: 'limit',
            word: 'targets.limit',
            kind: 'number',
            min: 0,
            initial: limitShown(target),
        },
        { name: 'all_projects', word: 'targets.allProjects', kind: 'check', initial: target?.all_projects },
        {
            name: 'projects',
            word: 'admin.allowedProjects',
            kind: 'checks',
            options: optionsOf('project'),
            initial: target?.projects.map(project => project.id),
            when: values => !values.all_projects,
        },
    ]
}

const limitShown = (target?: Target): number | undefined =>
    target?.bytes_per_s ? Math.ceil(target.bytes_per_s / MIB) : undefined

// What is left empty or untouched stays as it is: the secret key, the certificates, and a limit below one MiB.
const requestOf = (v: Values, target?: Target): object => ({
    name: target?.name ?? v.name.trim(),
    endpoint: v.endpoint.trim(),
    region: v.region.trim(),
    access_key: v.access_key.trim(),
    bucket: v.bucket.trim(),
    prefix: v.bucket ? v.prefix.trim() : '',
    all_projects: v.all_projects,
    projects: v.all_projects ? [] : v.projects,
    ...(v.secret_key && { secret_key: v.secret_key.trim() }),
    ...(v.ca && usesTls(v) && { ca: v.ca }),
    ...(v.limit !== limitShown(target) && { bytes_per_s: (v.limit ?? 0) * MIB }),
})

async function changeAndWarn(path: string, request: object) {
    const answer = await change<{ warning?: string } | undefined>(path, request)
    if (answer?.warning) notify(t('targets.keepsVersions'), true)
}

const askAdd = () =>
    ask({
        title: t('targets.add'),
        text: t('targets.addText'),
        button: 'targets.add',
        fields: fieldsOf(),
        submit: values => changeAndWarn('/targets/add', requestOf(values)),
    })

const editQuestion = (target: Target): Question => ({
    title: `${t('admin.edit')}: ${target.name}`,
    button: 'save',
    fields: fieldsOf(target),
    submit: values => changeAndWarn('/targets/set', requestOf(values, target)),
})

async function check({ name }: Target) {
    await changeAndWarn('/targets/check', { name })
    notify(t('targets.works', { name }))
}

const actions: Action<Target>[] = [
    { id: '@targets.check', word: 'targets.check', run: check },
    { id: '@targets.edit', word: 'admin.edit', form: editQuestion },
    { id: '@targets.remove', word: 'delete', sure: true, run: ({ name }) => change('/targets/remove', { name }) },
]

function projectsText(target: Target): string {
    if (target.all_projects) return t('targets.allProjects')
    return target.projects.map(project => project.name || project.id).join(', ') || t('none')
}

export function Targets() {
    return (
        <>
            <Head title={t('targets.page')}>
                <Button action="@targets.add" word="targets.add" create onClick={askAdd} />
            </Head>
            <Table
                name="targets"
                live={useLive('targets', listTargets)}
                id={x => x.name}
                title={x => x.name}
                actions={actions}
                empty="targets.empty"
                columns={[
                    { word: 'name', value: x => x.name },
                    { word: 'targets.endpoint', value: x => x.endpoint, minor: true },
                    { word: 'targets.bucket', value: x => x.bucket && `${x.bucket}/${x.prefix}`, minor: true },
                    {
                        word: 'targets.rate',
                        value: x => (x.bytes_per_s ? bytes(x.bytes_per_s) + '/s' : ''),
                        minor: true,
                    },
                    { word: 'admin.allowedProjects', value: projectsText, wide: true },
                ]}
            />
        </>
    )
}
