// The project's managed IAM policies, and the IAM users, groups and roles that have them.
import { ApiError } from '../base/api'
import { ago } from '../base/format'
import { useLive } from '../base/live'
import { t, type Word } from '../base/words'
import { first, iam, iamList } from '../objects/iam'
import { textOf } from '../objects/s3'
import { asking, changing, Create, type Form, kindOf, pick } from '../pages/resource'
import { ask, tell } from '../ui/dialog'
import type { Option, Values } from '../ui/form'
import { perform } from '../ui/notices'
import { Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import {
    checkDocument,
    documentField,
    editor,
    folderOf,
    PolicyText,
    unpasted,
    USUAL_CASES,
    usualPolicy,
} from './document'
import { bucketOptions, documentOf, iamNameField } from './records'

// The code of this refusal is also that of a document that is too long.
const NO_ROOM_FOR_VERSION = 'you must delete an existing version'
const HOLDERS: [string, Word][] = [
    ['User', 'iamUser'],
    ['Group', 'iamGroup'],
    ['Role', 'iamRole'],
]

type Policy = { id: string; name: string; version: string; holders: number; changed: string }

async function listPolicies(signal: AbortSignal): Promise<Policy[]> {
    return (await iamList('ListPolicies', { Scope: 'Local' }, 'member', signal)).map(e => ({
        id: textOf(e, 'Arn'),
        name: textOf(e, 'PolicyName'),
        version: textOf(e, 'DefaultVersionId'),
        holders: Number(textOf(e, 'AttachmentCount')),
        changed: textOf(e, 'UpdateDate'),
    }))
}

// The oldest first.
async function unusedVersions(PolicyArn: string): Promise<string[]> {
    return (await iamList('ListPolicyVersions', { PolicyArn }, 'member'))
        .filter(e => textOf(e, 'IsDefaultVersion') !== 'true')
        .map(e => textOf(e, 'VersionId'))
        .sort((a, b) => Number(a.slice(1)) - Number(b.slice(1)))
}

// The oldest version is deleted only for a document that the server has found valid.
async function saveDocument(PolicyArn: string, PolicyDocument: string): Promise<void> {
    const create = () => iam('CreatePolicyVersion', { PolicyArn, PolicyDocument, SetAsDefault: 'true' })
    try {
        await create()
    } catch (error) {
        if (!(error instanceof ApiError && error.message.includes(NO_ROOM_FOR_VERSION))) throw error
        await iam('DeletePolicyVersion', { PolicyArn, VersionId: (await unusedVersions(PolicyArn))[0] })
        await create()
    }
}

// A policy in use keeps its versions, and the server says why it cannot be deleted.
async function removePolicy({ id: PolicyArn }: Policy): Promise<void> {
    const now = await iam('GetPolicy', { PolicyArn })
    const used = ['AttachmentCount', 'PermissionsBoundaryUsageCount'].some(tag => Number(first(now, tag)) > 0)
    const versions = used ? [] : await unusedVersions(PolicyArn)
    for (const VersionId of versions) await iam('DeletePolicyVersion', { PolicyArn, VersionId })
    await iam('DeletePolicy', { PolicyArn })
}

// Those who have the policy, or without one all.
async function holderOptions(policy?: Policy): Promise<Option[]> {
    const ofKind = async ([kind, word]: [string, Word]): Promise<Option[]> => {
        const names = policy
            ? await iamList('ListEntitiesForPolicy', { PolicyArn: policy.id, EntityFilter: kind }, kind + 'Name')
            : await iamList(`List${kind}s`, {}, kind + 'Name')
        return names.map(e => ({ value: `${kind} ${e.textContent}`, text: kindOf(word, e.textContent ?? '') }))
    }
    return (await Promise.all(HOLDERS.map(ofKind))).flat()
}

const holderForm = (verb: 'Attach' | 'Detach', policy: Policy): Form => ({
    fields: [pick('holder', 'iamHolder', () => holderOptions(verb === 'Detach' ? policy : undefined))],
    submit: v => {
        const [kind, name] = String(v.holder).split(' ')
        return iam(`${verb}${kind}Policy`, { [kind + 'Name']: name, PolicyArn: policy.id })
    },
})

const isUsual = (values: Values): boolean => values.usual !== 'json'
const documentFrom = (v: Values): string =>
    isUsual(v)
        ? usualPolicy(v.usual, v.allBuckets ? undefined : v.buckets, v.allBuckets ? '' : v.folder)
        : unpasted(v.policy)

function UsualPolicy({ values }: { values: Values }) {
    const folder = folderOf(values.folder),
        buckets: string[] = values.allBuckets ? [] : values.buckets
    const places = buckets.map(bucket => `s3://${bucket}/${folder && folder + '/'}`).join(', ')
    return (
        <>
            {places && <p>{t('access.covers', { places })}</p>}
            <PolicyText text={documentFrom(values)} />
        </>
    )
}

const newPolicy = (): Form => ({
    body: values => (isUsual(values) ? <UsualPolicy values={values} /> : editor()),
    fields: [
        iamNameField(128),
        pick(
            'usual',
            'access.allows',
            [
                ...Object.entries(USUAL_CASES).map(([value, { word }]) => ({ value, text: t(word) })),
                { value: 'json', text: t('access.json') },
            ],
            'read',
        ),
        { name: 'allBuckets', word: 'access.allBuckets', kind: 'check', when: isUsual },
        {
            name: 'buckets',
            word: 'buckets',
            kind: 'checks',
            required: true,
            options: bucketOptions,
            when: values => isUsual(values) && !values.allBuckets,
        },
        {
            name: 'folder',
            word: 'access.folder',
            hint: 'access.folderHint',
            when: values => isUsual(values) && !values.allBuckets,
        },
        { ...documentField(usualPolicy('read', ['BUCKET'], '')), when: values => !isUsual(values) },
    ],
    preview: async values => (isUsual(values) ? null : checkDocument(values.policy)),
    submit: async v => {
        if (isUsual(v) && !v.allBuckets && !v.buckets.length) throw new Error(t('access.noBucket'))
        await iam('CreatePolicy', { PolicyName: v.name, PolicyDocument: documentFrom(v) })
    },
})

async function edit(policy: Policy): Promise<void> {
    ask({
        title: kindOf('editBucketPolicy', policy.name),
        text: t('iamEditText'),
        button: 'save',
        body: editor,
        fields: [documentField(await documentOf(policy.id))],
        preview: v => checkDocument(v.policy),
        submit: v => saveDocument(policy.id, unpasted(v.policy)),
    })
}

async function view(policy: Policy): Promise<void> {
    const [text, holders] = await Promise.all([documentOf(policy.id), holderOptions(policy)])
    tell(
        policy.name,
        <div class="roomy">
            <PolicyText text={text} />
            <p>{kindOf('attachedTo', holders.map(holder => holder.text).join(', ') || t('none'))}</p>
        </div>,
    )
}

const actions = (): Action<Policy>[] => [
    { id: '@iam.view', word: 'iamView', go: p => perform(() => view(p)) },
    ...changing<Policy>([
        { id: '@iam.edit', word: 'editBucketPolicy', go: p => perform(() => edit(p)) },
        asking<Policy>('@iam.attach', 'iamAttach', p => holderForm('Attach', p)),
        asking<Policy>(
            '@iam.detach',
            'detach',
            p => holderForm('Detach', p),
            p => p.holders > 0,
        ),
        { id: '@iam.delete', word: 'delete', sure: true, when: p => p.holders === 0, run: removePolicy },
    ]),
]

export function IamPolicies() {
    const live = useLive('iam policies', listPolicies)
    return (
        <>
            <Head title={t('iamPolicies')}>
                <Create action="@iam.create" word="iamCreate" form={newPolicy} />
            </Head>
            <Table
                name="iam"
                live={live}
                id={p => p.id}
                title={p => p.name}
                actions={actions()}
                empty="iamEmpty"
                columns={[
                    { word: 'name', value: p => p.name, wide: true },
                    { word: 'attachedTo', value: p => p.holders, right: true },
                    { word: 'iamVersion', value: p => p.version, minor: true },
                    { word: 'changed', value: p => p.changed, show: p => ago(p.changed), minor: true },
                ]}
            />
        </>
    )
}
