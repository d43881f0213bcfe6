// Group-based policy: groups of ports, the contracts between them, and their members.
import { call } from '../api/client'
import type {
    PolicyAction,
    PolicyClassifier,
    PolicyRule,
    PolicyRuleSet,
    PolicyTarget,
    PolicyTargetGroup,
} from '../api/group-policy'
import type { Resource } from '../api/network'
import { useLive } from '../base/live'
import { has } from '../base/session'
import { t, type Word } from '../base/words'
import type { Field, Values } from '../ui/form'
import { complain, Trouble } from '../ui/notices'
import { Head } from '../ui/parts'
import type { Action } from '../ui/table'
import { ContractGraph, type ContractRow, type GroupRow, type RuleRow } from './contract-graph'
import { type NamedPort, namedPorts, policyGroups, policyTargets, subnets } from './neutron'
import {
    allOrNothing,
    asking,
    byId,
    Collection,
    Create,
    type Form,
    kindOf,
    literal,
    type Make,
    named,
    nameField,
    nameIn,
    nameOf,
    pick,
    renaming,
    Section,
    stateColumn,
    worded,
} from './resource'
import { listServers } from './nova'

type TargetRow = PolicyTarget & { port: NamedPort | undefined }

const gbp = <T extends Resource>(key: string) => new Collection<T>(`grouppolicy/${key}s`, key)
const contracts = gbp<PolicyRuleSet>('policy_rule_set'),
    rules = gbp<PolicyRule>('policy_rule'),
    classifiers = gbp<PolicyClassifier>('policy_classifier'),
    actions = gbp<PolicyAction>('policy_action')
const DIRECTIONS: Record<string, Word> = { in: 'toProviders', out: 'toConsumers', bi: 'bothWays' }

const sets = (ids: string[]) => Object.fromEntries(ids.map(id => [id, '']))

function groupForm(g?: PolicyTargetGroup): Form {
    const options = async () => named(await contracts.own())
    const body = (v: Values) => ({
        name: v.name,
        provided_policy_rule_sets: sets(v.provides),
        consumed_policy_rule_sets: sets(v.consumes),
    })
    return {
        button: g ? 'save' : 'create',
        fields: [
            nameField(g?.name),
            {
                name: 'provides',
                word: 'provides',
                kind: 'checks',
                options,
                initial: g?.provided_policy_rule_sets,
                hint: 'providesHint',
            },
            {
                name: 'consumes',
                word: 'consumes',
                kind: 'checks',
                options,
                initial: g?.consumed_policy_rule_sets,
                hint: 'consumesHint',
            },
        ],
        submit: v => (g ? policyGroups.update(g.id, body(v)) : policyGroups.create(body(v))),
    }
}

const groupActions: Action<GroupRow>[] = [
    asking('@policy.editGroup', 'changeSettings', groupForm),
    asking(
        '@policy.addServer',
        'addGroupServer',
        g => ({
            text: t('addGroupServerText'),
            fields: [pick('server', 'server', async () => named(await listServers()))],
            submit: v =>
                allOrNothing(async make => {
                    const target = await make(policyTargets, { policy_target_group_id: g.id })
                    await call('compute', 'POST', `/servers/${v.server}/os-interface`, {
                        interfaceAttachment: { port_id: target.port_id },
                    })
                }),
        }),
        () => has('compute'),
    ),
    {
        id: '@policy.deleteGroup',
        word: 'delete',
        sure: true,
        removes: g => g.cidrs.map(cidr => kindOf('subnet', cidr)),
        run: g => policyGroups.remove(g.id),
    },
]

const ruleFields = (): Field[] => [
    pick('protocol', 'protocol', [...literal('tcp', 'udp', 'icmp'), { value: 'any', text: t('all') }]),
    {
        name: 'port',
        word: 'ports',
        pattern: '\\d{1,5}(:\\d{1,5})?',
        hint: 'portRangeHint',
        when: v => v.protocol === 'tcp' || v.protocol === 'udp',
    },
    pick('direction', 'direction', worded(DIRECTIONS)),
]

async function makeRule(make: Make, v: Values): Promise<string> {
    const allow =
        (await actions.own()).find(a => a.action_type === 'allow') ??
        (await make(actions, { name: 'allow', action_type: 'allow' }))
    const classifier = await make(classifiers, {
        protocol: v.protocol === 'any' ? null : v.protocol,
        port_range: (/tcp|udp/.test(v.protocol) && v.port) || null,
        direction: v.direction,
    })
    return (await make(rules, { policy_classifier_id: classifier.id, policy_actions: [allow.id] })).id
}

// Deletes those of these rules, and their classifiers, that nothing else uses.
async function removeUnused(candidates: PolicyRule[]) {
    const used = (await contracts.own()).flatMap(c => c.policy_rules)
    for (const rule of candidates.filter(r => !used.includes(r.id))) {
        await rules.remove(rule.id)
        if (!(await rules.where({ policy_classifier_id: rule.policy_classifier_id })).length)
            await classifiers.remove(rule.policy_classifier_id)
    }
}

const changeRules = async (contract: PolicyRuleSet, change: (ids: string[]) => string[]) =>
    contracts.update(contract.id, { policy_rules: change((await contracts.get(contract.id)).policy_rules) })

const newContract = (): Form => ({
    fields: [nameField(), ...ruleFields()],
    submit: v => allOrNothing(async make => make(contracts, { name: v.name, policy_rules: [await makeRule(make, v)] })),
})

const contractActions: Action<ContractRow>[] = [
    asking('@policy.addRule', 'addRule', c => ({
        fields: ruleFields(),
        submit: v => allOrNothing(make => makeRule(make, v).then(rule => changeRules(c, ids => [...ids, rule]))),
    })),
    asking(
        '@policy.removeRule',
        'removeContractRule',
        c => ({
            danger: true,
            fields: [
                pick(
                    'rule',
                    'firewallRule',
                    c.rules.map(r => ({ value: r.id, text: r.text })),
                ),
            ],
            submit: v =>
                changeRules(c, ids => ids.filter(id => id !== v.rule)).then(() =>
                    removeUnused([byId(c.rules, v.rule)!]).catch(complain),
                ),
        }),
        c => c.rules.length > 0,
    ),
    renaming('@policy.renameContract', (c, name) => contracts.update(c.id, { name })),
    {
        id: '@policy.deleteContract',
        word: 'delete',
        sure: true,
        removes: c => c.rules.map(r => kindOf('firewallRule', r.text)),
        run: c => contracts.remove(c.id).then(() => removeUnused(c.rules)),
    },
]

const targetName = (target: TargetRow): string => target.port?.label ?? nameOf(target)
const targetActions: Action<TargetRow>[] = [
    { id: '@policy.removeMember', word: 'removeFromGroup', sure: true, run: target => policyTargets.remove(target.id) },
]

async function load(signal: AbortSignal) {
    const [groups, allContracts, allRules, allClassifiers, targets, allSubnets, ports] = await Promise.all([
        policyGroups.own(signal),
        contracts.own(signal),
        rules.own(signal),
        classifiers.own(signal),
        policyTargets.own(signal),
        subnets.own(signal),
        namedPorts(signal),
    ])
    const rule = (id: string): RuleRow[] => {
        const r = byId(allRules, id),
            c = r && byId(allClassifiers, r.policy_classifier_id)
        if (!r || !c) return []
        const traffic = [c.protocol ?? t('all'), c.port_range].filter(Boolean).join(' '),
            active = r.enabled && r.policy_actions.length > 0
        return [
            {
                ...r,
                traffic,
                active,
                direction: c.direction,
                text: `${traffic}, ${t(active ? DIRECTIONS[c.direction] : 'turnedOff')}`,
            },
        ]
    }
    return {
        groups: groups.map((g): GroupRow => ({
            ...g,
            cidrs: g.subnets.map(id => byId(allSubnets, id)?.cidr).filter(cidr => cidr !== undefined),
        })),
        contracts: allContracts.map((c): ContractRow => ({ ...c, rules: c.policy_rules.flatMap(rule) })),
        targets: targets.map((target): TargetRow => ({ ...target, port: byId(ports, target.port_id) })),
    }
}

export function PolicyGroups() {
    const { data, error } = useLive('policy groups', load)
    const names = (ids: string[]) => ids.map(id => nameIn(data!.contracts, id)).join(', ')
    return (
        <>
            <Head title={t('policyGroups')}>
                <Create action="@policy.createGroup" word="createPolicyGroup" form={groupForm} />
            </Head>
            <Trouble error={error} />
            {!!data?.groups.length && <ContractGraph groups={data.groups} contracts={data.contracts} />}
            <Section
                word="policyGroups"
                rows={data?.groups}
                actions={groupActions}
                empty="noPolicyGroups"
                columns={[
                    { word: 'name', value: nameOf },
                    stateColumn,
                    { word: 'subnet', value: g => g.cidrs.join(', '), minor: true },
                    { word: 'provides', value: g => names(g.provided_policy_rule_sets), minor: true },
                    { word: 'consumes', value: g => names(g.consumed_policy_rule_sets), minor: true },
                ]}
            />
            <Section
                word="contracts"
                rows={data?.contracts}
                actions={contractActions}
                empty="noContracts"
                columns={[
                    { word: 'name', value: nameOf },
                    {
                        word: 'rules',
                        value: c => c.rules.length,
                        show: c => (
                            <div class="wrapped">
                                {c.rules.map(r => (
                                    <div key={r.id}>{r.text}</div>
                                ))}
                            </div>
                        ),
                    },
                ]}
            >
                <Create minor action="@policy.createContract" word="createContract" form={newContract} />
            </Section>
            {!!data?.targets.length && (
                <Section
                    word="policyTargets"
                    rows={data.targets}
                    title={targetName}
                    actions={targetActions}
                    columns={[
                        { word: 'server', value: targetName },
                        { word: 'policyGroup', value: target => nameIn(data.groups, target.policy_target_group_id) },
                        { ...stateColumn, minor: true },
                    ]}
                />
            )}
        </>
    )
}
