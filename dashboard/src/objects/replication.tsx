// A container's replication rules. They stay XML elements, so that what the form does not know survives a change of another rule.
import { useLive } from '../base/live'
import { t, type Word } from '../base/words'
import { Create, type Form, nameField, Section } from '../pages/resource'
import { Trouble } from '../ui/notices'
import type { Action } from '../ui/table'
import { childrenOf, element, escapeXml, parseXml, S3Store, textOf } from './s3'

type RuleRow = { id: string; name: string; on: boolean; prefix: string; destination: string; extras: string[] }
type RuleValues = { name: string; target: string; bucket: string; prefix: string; markers: boolean; existing: boolean }

const SWITCHES: [string, Word][] = [
    ['DeleteMarkerReplication', 'replicateMarkers'],
    ['ExistingObjectReplication', 'replicateExisting'],
]

const serialize = (e: Element): string => new XMLSerializer().serializeToString(e)
const status = (on: boolean): string => element('Status', on ? 'Enabled' : 'Disabled')
const isOn = (e: Element | undefined): boolean => textOf(e, 'Status') === 'Enabled'

const readConfig = async (s3: S3Store, signal?: AbortSignal): Promise<Element> =>
    parseXml((await s3.config('replication', signal)) || '<none/>')

function rowOf(rule: Element, role: string): RuleRow {
    const arn = textOf(childrenOf(rule, 'Destination')[0], 'Bucket').trim().split(':')
    const target = arn[3] || arn[4] || role.trim().split('/').pop()
    const tags = [...rule.querySelectorAll('Tag')].filter(tag => tag.children.length)
    // The first schema, without a Filter, replicates delete markers.
    const implied = (tag: string) =>
        tag === 'DeleteMarkerReplication' && !childrenOf(rule, 'Filter', 'DeleteMarkerReplication').length
    return {
        id: textOf(rule, 'ID'),
        name: textOf(rule, 'ID'),
        on: isOn(rule),
        prefix: rule.querySelector('Prefix')?.textContent ?? '',
        destination: `${target}/${arn[5]}`,
        extras: [
            ...SWITCHES.filter(([tag]) => isOn(childrenOf(rule, tag)[0]) || implied(tag)).map(([, word]) => t(word)),
            ...tags.map(tag => `${textOf(tag, 'Key')}=${textOf(tag, 'Value')}`),
        ],
    }
}

async function save(s3: S3Store, change: (rules: Element[]) => string[]) {
    const config = await readConfig(s3)
    const rules = change(childrenOf(config, 'Rule')).join('')
    const role = element('Role', escapeXml(textOf(config, 'Role')))
    await s3.setConfig('replication', rules && element('ReplicationConfiguration', role + rules))
}

const edit = (s3: S3Store, id: string, change: (rule: Element) => string): Promise<void> =>
    save(s3, rules => {
        if (!rules.some(rule => textOf(rule, 'ID') === id)) throw new Error(t('nothingFound'))
        return rules.map(rule => (textOf(rule, 'ID') === id ? change(rule) : serialize(rule)))
    })

// A new rule wins over the earlier ones.
function ruleOf(v: RuleValues, others: Element[]): string {
    const priority = Math.max(0, ...others.map(rule => Number(textOf(rule, 'Priority')))) + 1
    return element(
        'Rule',
        element('ID', escapeXml(v.name)) +
            element('Priority', String(priority)) +
            status(true) +
            element('Filter', element('Prefix', escapeXml(v.prefix))) +
            element('DeleteMarkerReplication', status(v.markers)) +
            element('ExistingObjectReplication', status(v.existing)) +
            element('Destination', element('Bucket', escapeXml(`arn:aws:s3:${v.target.trim()}::${v.bucket.trim()}`))),
    )
}

const ruleForm = (s3: S3Store): Form => ({
    button: 'create',
    fields: [
        nameField(),
        { name: 'target', word: 'replicationTarget', hint: 'replicationTargetHint', required: true },
        { name: 'bucket', word: 'replicationBucket', hint: 'replicationBucketHint', required: true },
        { name: 'prefix', word: 'namePrefix', hint: 'namePrefixHint' },
        { name: 'markers', word: 'replicateMarkers', kind: 'check', initial: true },
        { name: 'existing', word: 'replicateExisting', kind: 'check', initial: true },
    ],
    submit: v => save(s3, rules => [...rules.map(serialize), ruleOf(v as RuleValues, rules)]),
})

function ruleActions(s3: S3Store): Action<RuleRow>[] {
    const turn = (to: string) => (r: RuleRow) =>
        edit(s3, r.id, rule => {
            childrenOf(rule, 'Status')[0].textContent = to
            return serialize(rule)
        })
    return [
        { id: '@replication.on', word: 'turnOn', when: r => !r.on, run: turn('Enabled') },
        {
            id: '@replication.off',
            word: 'turnOff',
            when: r => r.on,
            sure: true,
            keeps: 'replicationStopsText',
            run: turn('Disabled'),
        },
        { id: '@replication.delete', word: 'delete', sure: true, run: r => edit(s3, r.id, () => '') },
    ]
}

export function Replication({ container }: { container: string }) {
    const s3 = new S3Store(container)
    const { data, error } = useLive('replication ' + container, async signal => {
        const config = await readConfig(s3, signal)
        return childrenOf(config, 'Rule').map(rule => rowOf(rule, textOf(config, 'Role')))
    })
    return (
        <>
            <Trouble error={error} />
            <Section
                word="rules"
                about={t('replicationText')}
                rows={data}
                actions={ruleActions(s3)}
                columns={[
                    {
                        word: 'name',
                        value: r => r.name,
                        show: r => (
                            <div class="wrapped">
                                {r.name}
                                {!r.on && ` (${t('turnedOff')})`}
                            </div>
                        ),
                    },
                    { word: 'namePrefix', value: r => r.prefix || t('all'), minor: true },
                    {
                        word: 'replicationBucket',
                        value: r => r.destination,
                        show: r => (
                            <div class="wrapped">
                                {[r.destination, ...r.extras].map(text => (
                                    <div key={text}>{text}</div>
                                ))}
                            </div>
                        ),
                    },
                ]}
            >
                <Create action="@replication.add" word="addRule" form={() => ruleForm(s3)} />
            </Section>
        </>
    )
}
