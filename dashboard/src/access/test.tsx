// May this key do this to that object? The cloud judges the request without running it.
import { useState } from 'preact/hooks'
import { get } from '../api/client'
import { t, type Word } from '../base/words'
import { pick } from '../pages/resource'
import { type Field, Fields, initialOf, type Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import { PolicyText } from './document'
import { listAllKeys } from './key-list'
import { titleOf, userOf } from './keys'
import { bucketOptions } from './records'

interface Decider {
    source: 'bucket' | 'inline' | 'managed' | 'boundary'
    policy: string | null
    group: string | null
    number: number
    statement: object | null // Null: the viewer may not read the bucket's policy.
}
interface Explanation {
    allowed: boolean
    reason: 'statement' | 'role' | 'acl' | 'no_allow' | 'boundary' | 'other'
    statements: Decider[]
    request_conditions: string[]
    needs_kms_key: boolean
}

const ACTIONS: Record<string, Word> = {
    GetObject: 'download',
    PutObject: 'upload',
    DeleteObject: 'delete',
    DeleteObjectVersion: 'deleteVersion',
    ListBucket: 'access.list',
}
const OTHER = 'other'
const SOURCES: Record<Decider['source'], Word> = {
    bucket: 'bucketPolicy',
    inline: 'access.inline',
    managed: 'access.managed',
    boundary: 'access.boundary',
}
const REASONS: Record<Explanation['reason'], Word> = {
    statement: 'access.byStatement',
    role: 'access.byRole',
    acl: 'access.byAcl',
    no_allow: 'access.noAllow',
    boundary: 'access.byBoundary',
    other: 'access.byOther',
}

const keyOptions = async () =>
    (await listAllKeys()).map(key => ({ value: key.id, text: `${userOf(key)}: ${titleOf(key)}` }))

const fieldsOf = (key?: string): Field[] => [
    pick('key', 'account.s3Key', keyOptions, key),
    pick('action', 'action', [
        ...Object.entries(ACTIONS).map(([value, word]) => ({ value, text: `${t(word)} (s3:${value})` })),
        { value: OTHER, text: t('access.otherAction') },
    ]),
    { name: 'actionName', word: 'name', hint: 'access.actionHint', required: true, when: v => v.action === OTHER },
    pick('bucket', 'saved.bucket', bucketOptions),
    { name: 'object', word: 'access.object', hint: 'access.objectHint' },
]

function explain({ key, action, actionName, bucket, object }: Values): Promise<Explanation> {
    const query = new URLSearchParams({ key, action: action === OTHER ? actionName : action, bucket, object })
    // As clients list a folder.
    if (action === 'ListBucket')
        for (const [name, value] of [
            ['delimiter', '/'],
            ['prefix', object],
        ])
            query.set(name, value)
    return get('object-store', `/?explain-access&${query.toString().replaceAll('+', '%20')}`)
}

function Statement({ source, policy, group, number, statement }: Decider) {
    const place = t('access.statementOf', { number, policy: [t(SOURCES[source]), policy].filter(Boolean).join(' ') })
    return (
        <>
            <h3>{group ? t('access.throughGroup', { place, group }) : place}</h3>
            {statement && <PolicyText text={JSON.stringify(statement, null, 2)} />}
        </>
    )
}

function Verdict({ allowed, reason, statements, request_conditions, needs_kms_key }: Explanation) {
    return (
        <section class="card">
            <p class={`big state ${allowed ? 'good' : 'bad'}`}>{t(allowed ? 'access.allowed' : 'access.denied')}</p>
            {request_conditions.length > 0 && (
                <p class="caution">{t('access.conditions', { keys: request_conditions.join(', ') })}</p>
            )}
            {allowed && needs_kms_key && <p class="caution">{t('access.kms')}</p>}
            <p>{t(REASONS[reason])}</p>
            {statements.map((decider, i) => (
                <Statement key={i} {...decider} />
            ))}
        </section>
    )
}

export function AccessTest({ path: [key] }: { path: string[] }) {
    const [fields] = useState(() => fieldsOf(key))
    const [values, setValues] = useState(() => initialOf(fields))
    const [outcome, setOutcome] = useState<{ of?: Values; result?: Explanation; error?: unknown }>({})
    const run = (event: Event) => {
        event.preventDefault()
        explain(values).then(
            result => setOutcome({ of: values, result }),
            error => setOutcome({ of: values, error }),
        )
    }
    const { result, error } = outcome.of === values ? outcome : ({} as typeof outcome)
    return (
        <div class="scroll">
            <Head title={t('access.test')} />
            <div class="access-test">
                <form class="card" data-action="@accessTest.run" onSubmit={run}>
                    <small>{t('access.testText')}</small>
                    <Fields fields={fields} values={values} change={setValues} />
                    <button class="main">{t('targets.check')}</button>
                </form>
                <div aria-live="polite">
                    <Trouble error={error} />
                    {result && <Verdict {...result} />}
                </div>
            </div>
        </div>
    )
}
