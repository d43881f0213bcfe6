// The ssh command for a new server, or else what keeps SSH from working.
import { useState } from 'preact/hooks'
import { get } from '../api/client'
import type { Server } from '../api/compute'
import type { SecurityGroupRule } from '../api/network'
import { useLive } from '../base/live'
import { shellQuote } from '../base/save'
import { t, type Word } from '../base/words'
import { type Field, Fields, type Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Copy } from '../ui/parts'
import { addressesOf, floatingIps, networks, ports, securityGroups } from './neutron'

const SSH_PORT = 22
const LOGIN = /^\w[\w.-]*$/
const GENERATED_KEY = /Generated[- ]by/i // The comment of a key pair that the cloud made.

interface Target {
    address: string
    keyFile: string
}
type Access = Target | { obstacle: Word }

const admitsSsh = (rule: SecurityGroupRule, address: string): boolean =>
    rule.direction === 'ingress' &&
    rule.ethertype === (address.includes(':') ? 'IPv6' : 'IPv4') &&
    !rule.remote_group_id &&
    [null, 'tcp', '6'].includes(rule.protocol) &&
    (rule.port_range_min ?? SSH_PORT) <= SSH_PORT &&
    (rule.port_range_max ?? SSH_PORT) >= SSH_PORT

async function accessTo(keyName: string | null, portId: string, signal: AbortSignal): Promise<Access> {
    if (!keyName) return { obstacle: 'ssh.noKey' }
    const [port, [floating]] = await Promise.all([
        ports.get(portId, signal),
        floatingIps.where({ port_id: portId }, signal),
    ])
    if (!floating && !(await networks.get(port.network_id, signal))['router:external'])
        return { obstacle: 'ssh.noAddress' }
    const address = floating?.floating_ip_address ?? addressesOf(port)[0]
    const groups = await Promise.all(port.security_groups.map(id => securityGroups.get(id, signal)))
    const rules = groups.flatMap(group => group.security_group_rules)
    if (port.port_security_enabled && !rules.some(rule => admitsSsh(rule, address))) return { obstacle: 'ssh.closed' }
    const { keypair } = await get<{ keypair: { public_key: string } }>(
        'compute',
        '/os-keypairs/' + encodeURIComponent(keyName),
        signal,
    )
    return { address, keyFile: GENERATED_KEY.test(keypair.public_key) ? keyName + '.pem' : '' }
}

function commandOf(login: string, { address, keyFile }: Target): string {
    if (!keyFile) return `ssh ${login}@${address}`
    const file = keyFile.startsWith('~/')
        ? '~/' + shellQuote(keyFile.slice(2))
        : shellQuote(keyFile.replace(/^-/, './-'))
    // A browser saves files readable by all, and ssh refuses such a key.
    return `chmod 600 ${file} && ssh -i ${file} ${login}@${address}`
}

const fields: Field[] = [
    { name: 'login', word: 'ssh.login' },
    { name: 'keyFile', word: 'ssh.keyFile', hint: 'ssh.keyFileHint' },
]

function Command({ target, user }: { target: Target; user: string }) {
    const [values, setValues] = useState<Values>({ login: user, keyFile: target.keyFile })
    const login = String(values.login).trim()
    return (
        <>
            <Fields fields={fields} values={values} change={setValues} />
            {LOGIN.test(login) ? (
                <p>
                    {t('bySsh')} <Copy text={commandOf(login, { ...target, keyFile: String(values.keyFile) })} />
                </p>
            ) : (
                <p class="note">{t('ssh.noLogin')}</p>
            )}
        </>
    )
}

export function SshCommand({ server, portId, user = '' }: { server: Server; portId: string; user?: string }) {
    const { data, error } = useLive('ssh ' + server.id, signal => accessTo(server.key_name, portId, signal))
    if (!data) return <Trouble error={error} />
    if ('obstacle' in data) return <p class="caution">{t(data.obstacle)}</p>
    return server.status === 'ACTIVE' ? (
        <Command target={data} user={user} />
    ) : (
        <p class="note">{t('ssh.notRunning')}</p>
    )
}
