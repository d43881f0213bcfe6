// operator/hosts.tsx - how servers leave their compute hosts, and those that cannot.
import { get } from '../api/client'
import { bytes } from '../base/format'
import { type Live, useLive } from '../base/live'
import { link } from '../base/route'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { perform } from '../ui/notices'
import { Button } from '../ui/parts'
import { change } from './cluster'

interface HeldServer {
    id: string
    name: string
    why: string
}

interface Host {
    name: string
    state: 'up' | 'down' | 'fenced'
    fencing: boolean
    servers: number
    shortfall_mib: number
    stranded: HeldServer[]
    drain?: { total: number; left: number; moving: boolean; blocked: HeldServer[] }
}

interface Hosts {
    auto_restart: boolean
    hosts: Host[]
}

const isBusy = (host: Host): boolean =>
    !!host.drain?.moving || (host.state === 'fenced' && host.servers > host.stranded.length)

export const useHosts = (): Live<Hosts> =>
    useLive(
        'compute hosts',
        signal => get<Hosts>('cluster', '/hosts', signal),
        ({ hosts }) => hosts.some(isBusy),
    )

export function AutoRestart({ on }: { on: boolean }) {
    return (
        <p>
            {t(on ? 'ops.autoRestartOn' : 'ops.autoRestartOff')}{' '}
            <Button
                action="@machines.autoRestart"
                word={on ? 'ops.autoRestartDisable' : 'ops.autoRestartEnable'}
                onClick={() => perform(() => change('/hosts/auto-restart', { on: !on }))}
            />
        </p>
    )
}

function Held({ servers }: { servers: HeldServer[] }) {
    return (
        <>
            {servers.map(server => (
                <p key={server.id} class="caution">
                    <a href={link('servers', server.id)}>{server.name}</a>: {server.why}
                </p>
            ))}
        </>
    )
}

function Drain({ host: { name, drain } }: { host: Host }) {
    const set = (on: boolean) => change('/hosts/drain', { host: name, on })
    const begin = () =>
        ask({
            title: `${t('ops.drainHost')}: ${name}`,
            affects: [name],
            text: t('ops.drainHostText'),
            button: 'ops.drainHost',
            submit: () => set(true),
        })
    if (!drain) return <Button action="@machines.drain" word="ops.drainHost" onClick={begin} />
    const moved = drain.total - drain.left
    return (
        <>
            <p>{t('ops.drainHostProgress', { moved, total: drain.total })}</p>
            {drain.moving && <progress value={moved} max={drain.total} aria-label={t('progress')} />}
            <Held servers={drain.blocked} />
            <Button action="@machines.undrain" word="ops.drainHostUndo" onClick={() => perform(() => set(false))} />
        </>
    )
}

export function HostServers({ host }: { host?: Host }) {
    if (!host) return null
    return (
        <div data-host={host.name}>
            <p>{t('ops.hostServers', { count: host.servers })}</p>
            {host.state === 'fenced' && <p>{t('ops.hostFenced')}</p>}
            {!host.fencing && <p>{t('ops.hostNotCovered')}</p>}
            {host.shortfall_mib > 0 && (
                <p class="caution">{t('ops.hostShortfall', { size: bytes(host.shortfall_mib * 1024 ** 2) })}</p>
            )}
            <Held servers={host.stranded} />
            <Drain host={host} />
        </div>
    )
}
