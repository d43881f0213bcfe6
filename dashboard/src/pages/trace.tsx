// Whether a packet would pass, and which rule, route or contract decides. Nothing is sent.
import { Fragment } from 'preact'
import { useState } from 'preact/hooks'
import { get } from '../api/client'
import type { NetworkTrace, SecurityGroup, TraceStep } from '../api/network'
import { link } from '../base/route'
import { t, type Word } from '../base/words'
import { type Field, Fields, initialOf, type Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import './networks.css'
import { isServer, labelled, namedPorts, securityGroups } from './neutron'
import { byId, literal, nameOf, pick, portField } from './resource'
import { ruleName } from './security'

const ADDRESS = 'address'
const VERDICTS: Record<string, [Word, string]> = {
    pass: ['tracePass', 'good'],
    drop: ['traceDrop', 'bad'],
    reject: ['traceReject', 'bad'],
    unknown: ['traceUnknown', 'still'],
}
const STAGES: Record<string, Word> = {
    port: 'port',
    router: 'router',
    port_security: 'portSecurity',
    security_group: 'securityGroup',
    contract: 'contract',
    route: 'traceRoute',
    nat: 'traceNat',
    firewall: 'firewall',
    delivery: 'traceDelivery',
}
// The page on which a deciding resource can be changed.
const PAGES: Record<string, [Word, (id: string) => string]> = {
    router_id: ['router', id => link('routers', id)],
    firewall_policy_id: ['firewallPolicy', id => link('firewalls', id)],
    firewall_group_id: ['firewall', () => link('firewalls')],
    policy_rule_set_id: ['contract', () => link('policy')],
    policy_target_group_id: ['policyGroup', () => link('policy')],
    floatingip_id: ['floatingIp', () => link('floating')],
    network_id: ['network', id => link('networks', id)],
}
const DIFFERENCES: Record<string, Word> = {
    port: 'trace.otherPort',
    protocol: 'trace.otherProtocol',
    remote: 'trace.otherRemote',
    ethertype: 'trace.otherEthertype',
}

// With the security groups, whose rules the page words itself.
type Traced = NetworkTrace & { groups: SecurityGroup[] }

function fieldsOf(): Field[] {
    const ends = namedPorts().then(all => [
        ...labelled(all.filter(p => isServer(p) || !p.device_owner)),
        { value: ADDRESS, text: t('anotherAddress') },
    ])
    return [
        pick('source', 'packetSource', () => ends),
        { name: 'sourceAddress', word: 'sourceAddress', required: true, when: v => v.source === ADDRESS },
        pick('destination', 'packetDestination', () => ends),
        {
            name: 'destinationAddress',
            word: 'destinationAddress',
            required: true,
            when: v => v.destination === ADDRESS,
        },
        pick('protocol', 'protocol', literal('tcp', 'udp', 'icmp'), 'tcp'),
        { ...portField('port', 'destinationPort', 22), when: v => v.protocol !== 'icmp' },
    ]
}

async function trace(v: Values): Promise<Traced> {
    const end = (name: string): string => (v[name] === ADDRESS ? v[name + 'Address'].trim() : v[name])
    const query = new URLSearchParams({
        source: end('source'),
        destination: end('destination'),
        protocol: v.protocol,
        ...(v.protocol !== 'icmp' && { port: v.port }),
    })
    const [answer, groups] = await Promise.all([
        get<{ network_trace: NetworkTrace }>('network', '/network-trace?' + query),
        securityGroups.usable(),
    ])
    return { ...answer.network_trace, groups }
}

function Verdict({ verdict, cause }: { verdict: string; cause?: TraceStep['cause'] }) {
    const [word, kind] = VERDICTS[verdict] ?? VERDICTS.unknown
    return <span class={`state ${kind}`}>{t(cause === 'no_route' ? 'trace.noRoute' : word)}</span>
}

function RuleLink({ id, groupId, groups }: { id: string; groupId: string; groups: SecurityGroup[] }) {
    const group = byId(groups, groupId)
    const rule = group?.security_group_rules.find(r => r.id === id)
    return (
        <>
            <a href={link('security', groupId)}>{nameOf(group ?? { id: groupId })}</a> {rule && ruleName(rule, groups)}
        </>
    )
}

function Reason({ step, groups }: { step: TraceStep; groups: SecurityGroup[] }) {
    const { security_group_id: allowing, security_group_rule_id: rule } = step.resources
    const { security_groups: checked, nearest_rule: nearest } = step
    if (step.stage === 'security_group' && allowing)
        return (
            <p>
                {t('trace.allowedBy')} <RuleLink id={rule} groupId={allowing} groups={groups} />
            </p>
        )
    if (!checked?.length) return <p lang="en">{step.reason}</p>
    return (
        <>
            <p>
                {t('trace.checked')}{' '}
                {checked.map(group => (
                    <Fragment key={group.id}>
                        <a href={link('security', group.id)}>{group.name}</a>{' '}
                    </Fragment>
                ))}
            </p>
            {nearest && (
                <p>
                    {t(DIFFERENCES[nearest.differs])}{' '}
                    <RuleLink id={nearest.id} groupId={nearest.security_group_id} groups={groups} />
                </p>
            )}
        </>
    )
}

function Result({ result }: { result: Traced }) {
    return (
        <section class="card">
            <h2>
                {result.source_ip} → {result.destination_ip}:{' '}
                <Verdict verdict={result.verdict} cause={result.steps.at(-1)?.cause} />
            </h2>
            <ol class="trace">
                {result.steps.map((step, i) => (
                    <li key={i}>
                        <b>{STAGES[step.stage] ? t(STAGES[step.stage]) : step.stage}</b>{' '}
                        <Verdict verdict={step.verdict} />
                        <Reason step={step} groups={result.groups} />
                        {Object.entries(step.resources ?? {}).map(
                            ([kind, id]) =>
                                PAGES[kind] && (
                                    <p key={kind}>
                                        <a href={PAGES[kind][1](id)}>{t(PAGES[kind][0])}</a> {step.names?.[kind]}
                                    </p>
                                ),
                        )}
                    </li>
                ))}
            </ol>
        </section>
    )
}

export function Trace() {
    const [fields] = useState(fieldsOf)
    const [values, setValues] = useState(() => initialOf(fields))
    const [outcome, setOutcome] = useState<{ of?: Values; result?: Traced; error?: unknown }>({})
    const run = (event: Event) => {
        event.preventDefault()
        trace(values).then(
            result => setOutcome({ of: values, result }),
            error => setOutcome({ of: values, error }),
        )
    }
    const { result, error } = outcome.of === values ? outcome : { result: undefined, error: undefined }
    return (
        <>
            <Head title={t('packetTrace')} />
            <div class="tracing">
                <form class="card" data-action="@trace.run" onSubmit={run}>
                    <small>{t('packetTraceText')}</small>
                    <Fields fields={fields} values={values} change={setValues} />
                    <button class="main">{t('runTrace')}</button>
                </form>
                <div aria-live="polite">
                    <Trouble error={error} />
                    {result && <Result result={result} />}
                </div>
            </div>
        </>
    )
}
