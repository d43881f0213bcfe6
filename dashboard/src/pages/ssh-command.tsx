// The ssh command for a server, or else what keeps SSH from working.
import { useState } from 'preact/hooks'
import { get } from '../api/client'
import type { Server } from '../api/compute'
import type { Image } from '../api/image'
import type { Port, SecurityGroupRule } from '../api/network'
import { useLive } from '../base/live'
import { link } from '../base/route'
import { shellQuote } from '../base/save'
import { has } from '../base/session'
import { t, type Word } from '../base/words'
import { allow } from '../objects/store'
import { type Field, Fields, type Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Copy } from '../ui/parts'
import { addressesOf, floatingIps, networks, ports, securityGroups } from './neutron'

const SSH_PORT = 22
const LOGIN = /^\w[\w.-]*$/
const GENERATED_KEY = /Generated[- ]by/i // The comment of a key pair that the cloud made.
// The page on which an obstacle is removed.
const CURES: Partial<Record<Word, [string, Word]>> = {
    'ssh.noAddress': ['floating', 'floatingIps'],
    'ssh.closed': ['security', 'securityGroups'],
}

interface Target {
    address: string
    keyFile: string
    login: string
}
type Access = Target | { obstacle: Word }

const admitsSsh = (rule: SecurityGroupRule, address: string): boolean =>
    rule.direction === 'ingress' &&
    rule.ethertype === (address.includes(':') ? 'IPv6' : 'IPv4') &&
    !rule.remote_group_id &&
    [null, 'tcp', '6'].includes(rule.protocol) &&
    (rule.port_range_min ?? SSH_PORT) <= SSH_PORT &&
    (rule.port_range_max ?? SSH_PORT) >= SSH_PORT

// A key pair is its user's alone, and a key pair, image or group may be deleted or another project's.
const hidden = allow(403, 404)

async function wayIn(port: Port, signal: AbortSignal): Promise<{ address?: string; open?: boolean }> {
    const [floating] = await floatingIps.where({ port_id: port.id }, signal)
    if (!floating && !(await networks.get(port.network_id, signal).catch(hidden))?.['router:external']) return {}
    const address = floating?.floating_ip_address ?? addressesOf(port)[0]
    if (!address) return {}
    const groups = await Promise.all(port.security_groups.map(id => securityGroups.get(id, signal).catch(hidden)))
    const admits = groups.some(group => !group || group.security_group_rules.some(rule => admitsSsh(rule, address)))
    return { address, open: admits || !port.port_security_enabled }
}

async function loginOf(server: Server, signal: AbortSignal): Promise<string | undefined> {
    if (server.image) return (await get<Image>('image', '/images/' + server.image.id, signal)).os_admin_user
    const { volumeAttachments } = await get<{ volumeAttachments: { volumeId: string; device: string }[] }>(
        'compute',
        `/servers/${server.id}/os-volume_attachments`,
        signal,
    )
    const boot = volumeAttachments.find(attachment => /da$/.test(attachment.device))
    type Boot = { volume: { volume_image_metadata?: Pick<Image, 'os_admin_user'> } }
    return (
        boot &&
        (await get<Boot>('volume', '/volumes/' + boot.volumeId, signal)).volume.volume_image_metadata?.os_admin_user
    )
}

async function accessTo(server: Server, signal: AbortSignal): Promise<Access> {
    if (!server.key_name) return { obstacle: 'ssh.noKey' }
    const its = has('network') ? await ports.where({ device_id: server.id }, signal) : []
    const ways = await Promise.all(its.map(port => wayIn(port, signal)))
    const address = ways.find(way => way.open)?.address
    if (!address) return { obstacle: ways.some(way => way.address) ? 'ssh.closed' : 'ssh.noAddress' }
    const path = '/os-keypairs/' + encodeURIComponent(server.key_name)
    const [key, login] = await Promise.all([
        get<{ keypair: { public_key: string } }>('compute', path, signal).catch(hidden),
        loginOf(server, signal).catch(hidden),
    ])
    return {
        address,
        login: login ?? '',
        keyFile: GENERATED_KEY.test(key?.keypair.public_key ?? '') ? server.key_name + '.pem' : '',
    }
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

function Command({ target }: { target: Target }) {
    const [values, setValues] = useState<Values>({ login: target.login, keyFile: target.keyFile })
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

function Running({ server }: { server: Server }) {
    const { data, error } = useLive(`ssh ${server.id} ${server.key_name}`, signal => accessTo(server, signal))
    if (!data) return <Trouble error={error} />
    if (!('obstacle' in data)) return <Command target={data} />
    const cure = CURES[data.obstacle]
    return (
        <p class="caution">
            {t(data.obstacle)} {cure && <a href={link(cure[0])}>{t(cure[1])}</a>}
        </p>
    )
}

export function SshCommand({ server }: { server: Server }) {
    if (server.status !== 'ACTIVE') return <p class="note">{t('ssh.notRunning')}</p>
    return <Running key={server.id} server={server} />
}
