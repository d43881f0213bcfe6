// Firewalls on routers' interfaces, and their policies: rules in order, of which the first match decides.
import { call } from '../api/client'
import type { FirewallGroup, FirewallPolicy, FirewallRule } from '../api/firewall'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { t, type Word } from '../base/words'
import type { Field, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import type { Action } from '../ui/table'
import { isInterface, labelled, namedPorts } from './neutron'
import {
    allOrNothing,
    asking,
    Awaited,
    byId,
    Collection,
    Create,
    type Form,
    kindOf,
    literal,
    mine,
    nameColumn,
    named,
    nameField,
    nameIn,
    nameOf,
    only,
    pick,
    renaming,
    Section,
    stateColumn,
    switching,
    Tools,
    worded,
} from './resource'

const groups = new Collection<FirewallGroup>('fwaas/firewall_groups', 'firewall_group')
const policies = new Collection<FirewallPolicy>('fwaas/firewall_policies', 'firewall_policy', 'firewall_policies')
const rules = new Collection<FirewallRule>('fwaas/firewall_rules', 'firewall_rule')

const VERDICTS: Record<string, Word> = { allow: 'ruleAllow', deny: 'ruleDeny', reject: 'ruleReject' }
const PORTS = '\\d{1,5}(:\\d{1,5})?'

function groupForm(g?: FirewallGroup): Form {
    const policyOptions = async () => named(await policies.usable())
    const body = (v: Values) => ({
        name: v.name,
        ingress_firewall_policy_id: v.ingress || null,
        egress_firewall_policy_id: v.egress || null,
        ports: v.ports,
    })
    return {
        button: g ? 'save' : 'create',
        text: t('firewallText'),
        fields: [
            nameField(g?.name),
            {
                name: 'ingress',
                word: 'ingressPolicy',
                kind: 'select',
                options: policyOptions,
                initial: g?.ingress_firewall_policy_id,
            },
            {
                name: 'egress',
                word: 'egressPolicy',
                kind: 'select',
                options: policyOptions,
                initial: g?.egress_firewall_policy_id,
            },
            {
                name: 'ports',
                word: 'routerInterfaces',
                kind: 'checks',
                options: async () => labelled((await namedPorts()).filter(isInterface)),
                initial: g?.ports,
            },
        ],
        submit: v => (g ? groups.update(g.id, body(v)) : groups.create(body(v))),
    }
}

const groupActions = only<FirewallGroup>(mine, [
    asking('@firewalls.edit', 'changeSettings', groupForm),
    ...switching('@firewalls.on', '@firewalls.off', groups),
    {
        id: '@firewalls.delete',
        word: 'delete',
        sure: true,
        when: g => g.name !== 'default',
        run: g => groups.remove(g.id + '?cascade=true'),
    },
])

const side = (address: string | null, port: string | null): string =>
    (address ?? t('anywhere')) + (port ? ` ${t('atPort', { port })}` : '')
const matchOf = (r: FirewallRule): string =>
    `${r.protocol ?? t('all')} (IPv${r.ip_version}): ${side(r.source_ip_address, r.source_port)} → ${side(r.destination_ip_address, r.destination_port)}`
const ruleName = (r: FirewallRule): string => r.name || `${t(VERDICTS[r.action])} ${matchOf(r)}`
// Whether a rule goes with its policy: it is the project's, and in no other.
const belongsTo = (policy: string, r: FirewallRule, all: FirewallPolicy[]): boolean =>
    mine(r) && !all.some(p => p.id !== policy && p.firewall_rules.includes(r.id))

async function rulesOnlyIn(policy: FirewallPolicy): Promise<FirewallRule[]> {
    const [allRules, allPolicies] = await Promise.all([rules.own(), policies.where({})])
    return allRules.filter(r => policy.firewall_rules.includes(r.id) && belongsTo(policy.id, r, allPolicies))
}

const policyActions = only<FirewallPolicy>(mine, [
    renaming('@firewalls.renamePolicy', (p, name) => policies.update(p.id, { name })),
    {
        id: '@firewalls.deletePolicy',
        word: 'delete',
        sure: true,
        removes: async p => (await rulesOnlyIn(p)).map(r => kindOf('firewallRule', ruleName(r))),
        run: async p => {
            const own = await rulesOnlyIn(p)
            await policies.remove(p.id)
            for (const rule of own) await rules.remove(rule.id)
        },
    },
])

function ruleFields(r?: FirewallRule): Field[] {
    const hasPorts = (v: Values) => v.protocol === 'tcp' || v.protocol === 'udp'
    return [
        { name: 'name', word: 'name', initial: r?.name },
        pick('action', 'action', worded(VERDICTS), r?.action),
        pick(
            'version',
            'ethertype',
            [
                { value: '4', text: 'IPv4' },
                { value: '6', text: 'IPv6' },
            ],
            String(r?.ip_version ?? 4),
        ),
        pick(
            'protocol',
            'protocol',
            [...literal('tcp', 'udp', 'icmp'), { value: 'any', text: t('all') }],
            r ? (r.protocol ?? 'any') : 'tcp',
        ),
        { name: 'source', word: 'packetSource', hint: 'peerHint', initial: r?.source_ip_address },
        { name: 'sourcePort', word: 'sourcePort', pattern: PORTS, when: hasPorts, initial: r?.source_port },
        { name: 'destination', word: 'packetDestination', initial: r?.destination_ip_address },
        {
            name: 'port',
            word: 'destinationPort',
            pattern: PORTS,
            hint: 'portRangeHint',
            when: hasPorts,
            initial: r?.destination_port,
        },
    ]
}

function ruleBody(v: Values): object {
    const hasPorts = v.protocol === 'tcp' || v.protocol === 'udp'
    return {
        name: v.name,
        action: v.action,
        ip_version: Number(v.version),
        protocol: v.protocol === 'any' ? null : v.protocol,
        source_ip_address: v.source.trim() || null,
        destination_ip_address: v.destination.trim() || null,
        source_port: (hasPorts && v.sourcePort) || null,
        destination_port: (hasPorts && v.port) || null,
    }
}

const editPolicy = (policy: FirewallPolicy, verb: string, body: object) =>
    call('network', 'PUT', `/${policies.path}/${policy.id}/${verb}`, body)

const newRule = (policy: FirewallPolicy): Form => ({
    text: t('ruleComesLast'),
    fields: ruleFields(),
    submit: v =>
        allOrNothing(async make => {
            const rule = await make(rules, ruleBody(v)),
                last = (await policies.get(policy.id)).firewall_rules.at(-1)
            await editPolicy(policy, 'insert_rule', { firewall_rule_id: rule.id, ...(last && { insert_after: last }) })
        }),
})

// One request, so that no packet meets the policy without the rule.
async function move(policy: FirewallPolicy, rule: FirewallRule, by: number) {
    const order = (await policies.get(policy.id)).firewall_rules,
        at = order.indexOf(rule.id)
    if (at >= 0 && order[at + by])
        await policies.update(policy.id, { firewall_rules: order.with(at, order[at + by]).with(at + by, rule.id) })
}

const ruleActions = (policy: FirewallPolicy): Action<FirewallRule>[] =>
    only(
        () => mine(policy),
        [
            ...only<FirewallRule>(mine, [
                asking(
                    '@firewalls.editRule',
                    'changeSettings',
                    r => ({ button: 'save', fields: ruleFields(r), submit: v => rules.update(r.id, ruleBody(v)) }),
                    undefined,
                    ruleName,
                ),
                {
                    id: '@firewalls.ruleOn',
                    word: 'turnOn',
                    when: r => !r.enabled,
                    run: r => rules.update(r.id, { enabled: true }),
                },
                {
                    id: '@firewalls.ruleOff',
                    word: 'turnOff',
                    when: r => r.enabled,
                    run: r => rules.update(r.id, { enabled: false }),
                },
            ]),
            {
                id: '@firewalls.ruleUp',
                word: 'moveUp',
                when: r => r.id !== policy.firewall_rules[0],
                run: r => move(policy, r, -1),
            },
            {
                id: '@firewalls.ruleDown',
                word: 'moveDown',
                when: r => r.id !== policy.firewall_rules.at(-1),
                run: r => move(policy, r, 1),
            },
            {
                id: '@firewalls.deleteRule',
                word: 'delete',
                sure: true,
                run: async r => {
                    await editPolicy(policy, 'remove_rule', { firewall_rule_id: r.id })
                    if (belongsTo(policy.id, r, await policies.where({}))) await rules.remove(r.id)
                },
            },
        ],
    )

function Policy({ id }: { id: string }) {
    const { data, error } = useLive('firewall policy ' + id, signal =>
        Promise.all([policies.get(id, signal), rules.where({}, signal)]),
    )
    if (!data) return <Awaited word="firewallPolicy" back={link('firewalls')} error={error} />
    const [policy, all] = data
    const ordered = policy.firewall_rules.map(rule => byId(all, rule)).filter(rule => rule !== undefined)
    return (
        <>
            <Head title={nameOf(policy)} back={link('firewalls')}>
                {mine(policy) && <Create action="@firewalls.addRule" word="addRule" form={() => newRule(policy)} />}
                <Tools of={policy} actions={policyActions} />
            </Head>
            <Trouble error={error} />
            <Section
                word="rules"
                about={t('firstMatchDecides')}
                rows={ordered}
                title={ruleName}
                actions={ruleActions(policy)}
                empty="noRules"
                columns={[
                    {
                        word: 'action',
                        value: r =>
                            `${ordered.indexOf(r) + 1}. ${t(VERDICTS[r.action])}${r.enabled ? '' : ` (${t('turnedOff')})`}`,
                    },
                    {
                        word: 'ruleMatches',
                        value: matchOf,
                        wide: true,
                        show: r => <div class="wrapped">{matchOf(r)}</div>,
                    },
                    { word: 'name', value: r => r.name, minor: true },
                ]}
            />
        </>
    )
}

function AllFirewalls() {
    const { data, error } = useLive(
        'firewalls',
        async signal => {
            const found = await groups.usable(signal) // First: this creates the default group and its policies.
            const [all, ports] = await Promise.all([policies.usable(signal), namedPorts(signal)])
            return { groups: found, policies: all, ports }
        },
        d => d.groups.some(g => g.status.startsWith('PENDING')),
    )
    const policy = (word: Word, field: 'ingress_firewall_policy_id' | 'egress_firewall_policy_id') => ({
        word,
        minor: true,
        value: (g: FirewallGroup) => g[field],
        show: (g: FirewallGroup) =>
            g[field] && <a href={link('firewalls', g[field])}>{nameIn(data!.policies, g[field])}</a>,
    })
    return (
        <>
            <Head title={t('firewalls')}>
                <Create action="@firewalls.create" word="createFirewall" form={groupForm} />
            </Head>
            <Trouble error={error} />
            {data?.groups
                .filter(g => g.status_reason && g.admin_state_up)
                .map(g => (
                    <Trouble key={g.id} error={new Error(`${nameOf(g)}: ${g.status_reason}`)} />
                ))}
            <Section
                word="firewalls"
                rows={data?.groups}
                actions={groupActions}
                columns={[
                    { word: 'name', value: nameOf },
                    stateColumn,
                    policy('ingressPolicy', 'ingress_firewall_policy_id'),
                    policy('egressPolicy', 'egress_firewall_policy_id'),
                    {
                        word: 'routerInterfaces',
                        value: g => g.ports.map(p => byId(data!.ports, p)?.label ?? p).join('; '),
                        minor: true,
                    },
                ]}
            />
            <Section
                word="firewallPolicies"
                rows={data?.policies}
                actions={policyActions}
                columns={[nameColumn('firewalls'), { word: 'rules', value: p => p.firewall_rules.length, right: true }]}
            >
                <Create
                    minor
                    action="@firewalls.createPolicy"
                    word="createFirewallPolicy"
                    form={() => ({ fields: [nameField()], submit: v => policies.create({ name: v.name }) })}
                />
            </Section>
        </>
    )
}

export function Firewalls({ path: [id] }: { path: string[] }) {
    return id ? <Policy id={id} /> : <AllFirewalls />
}
