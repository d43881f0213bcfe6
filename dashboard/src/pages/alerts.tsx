// pages/alerts.tsx - where alerts go: the project's, and for an admin the cluster's.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { call, get } from '../api/client'
import { changed, useLive } from '../base/live'
import type { ActionId } from '../base/page'
import { isAdmin, mayChange } from '../base/session'
import { t, type Word } from '../base/words'
import { ask } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { Trouble } from '../ui/notices'
import { Button, Facts, Head } from '../ui/parts'

type Owner = 'cluster' | 'project'
type Url = 'webhook' | 'heartbeat'

// Of a URL, the server shows only the origin.
interface Destination {
    name: string
    severity: 'warning' | 'error'
    mail?: string[]
    webhook?: string
    format?: string
}

interface Settings {
    destinations?: Destination[]
    oauth_url?: string
    oauth_client_id?: string
    mail?: string[]
    webhook?: string
    heartbeat?: string
    smtp?: string
    from?: string
    user?: string
    plain?: boolean
    delay?: number
    project_webhooks?: string
    errors?: Record<string, string>
    mail_server?: boolean
}

const mailField = (s: Settings): Field => ({
    name: 'mail',
    word: 'alerts.mail',
    hint: 'alerts.mailHint',
    initial: s.mail?.join(', '),
})

// The form never has a stored URL, so an empty field keeps that URL, and a box removes it.
const urlFields = (s: Settings, name: Url, word: Word, removal: Word): Field[] => [
    { name, word, hint: s[name] ? 'alerts.kept' : undefined, when: v => !v[`no_${name}`] },
    { name: `no_${name}`, word: removal, kind: 'check', when: () => !!s[name] },
]

function urlChange(v: Values, name: Url): object {
    if (v[`no_${name}`]) return { [name]: '' }
    return v[name].trim() ? { [name]: v[name].trim() } : {}
}

const addressesOf = (v: Values): string[] => v.mail.split(/[\s,;]+/).filter(Boolean)

const destinationsOf = (v: Values): object => ({
    mail: addressesOf(v),
    ...urlChange(v, 'webhook'),
})

const editCluster = (s: Settings) =>
    ask({
        title: t('alerts.ofCluster'),
        button: 'save',
        fields: [
            mailField(s),
            { name: 'smtp', word: 'alerts.smtp', hint: 'alerts.smtpHint', initial: s.smtp },
            { name: 'from', word: 'alerts.from', initial: s.from, required: true, when: v => !!v.smtp },
            { name: 'plain', word: 'alerts.plain', kind: 'check', initial: s.plain, when: v => !!v.smtp && !v.user },
            { name: 'user', word: 'activity.user', initial: s.user, when: v => !!v.smtp && !v.plain },
            {
                name: 'oauth_url',
                word: 'alerts.oauthUrl',
                hint: 'alerts.oauthHint',
                initial: s.oauth_url,
                when: v => !!v.smtp && !!v.user,
            },
            {
                name: 'oauth_client_id',
                word: 'alerts.oauthClient',
                initial: s.oauth_client_id,
                required: true,
                when: v => !!v.smtp && !!v.user && !!v.oauth_url,
            },
            {
                name: 'password',
                word: 'password',
                kind: 'password',
                hint: s.user ? 'alerts.kept' : undefined,
                required: !s.user,
                when: v => !!v.smtp && !!v.user,
            },
            ...urlFields(s, 'webhook', 'alerts.webhook', 'alerts.noWebhook'),
            ...urlFields(s, 'heartbeat', 'alerts.heartbeat', 'alerts.noHeartbeat'),
            { name: 'ca', word: 'targets.ca', kind: 'area', hint: 'alerts.caHint' },
            {
                name: 'delay',
                word: 'alerts.delay',
                kind: 'number',
                min: 0,
                max: 3600,
                required: true,
                initial: s.delay,
            },
            { name: 'origins', word: 'alerts.origins', hint: 'alerts.originsHint', initial: s.project_webhooks },
        ],
        submit: v => {
            const smtp = v.smtp.trim(),
                user = smtp && v.user.trim(),
                oauth = user && v.oauth_url.trim()
            return call('cluster', 'POST', '/alerts/set', {
                ...destinationsOf(v),
                ...urlChange(v, 'heartbeat'),
                ...((!user || v.password) && { password: user && v.password }),
                ...(v.ca && { ca: v.ca }),
                ...((oauth || s.oauth_url) && { oauth_url: oauth, oauth_client_id: oauth && v.oauth_client_id.trim() }),
                smtp,
                user,
                from: smtp && v.from.trim(),
                plain: !!smtp && v.plain,
                delay: v.delay,
                project_webhooks: v.origins.replace(/\s/g, ''),
            })
        },
    })

const formats =
    'json slack discord discord-slack teams mattermost rocketchat googlechat telegram matrix gotify ntfy pushover pagerduty opsgenie'.split(
        ' ',
    )

const addDestination = () =>
    ask({
        title: t('alerts.add'),
        button: 'save',
        fields: [
            { name: 'name', word: 'name', hint: 'alerts.nameHint', required: true, pattern: '[a-z0-9_\\-]{1,32}' },
            { name: 'webhook', word: 'alerts.webhook', when: v => !v.mail },
            {
                name: 'format',
                word: 'alerts.format',
                kind: 'select',
                options: [{ value: '', text: t('alerts.byUrl') }, ...formats.map(value => ({ value, text: value }))],
                when: v => !!v.webhook,
            },
            { ...mailField({}), when: v => !v.webhook },
            { name: 'errors', word: 'alerts.errorsOnly', kind: 'check' },
        ],
        submit: v =>
            call('cluster', 'POST', '/alerts/add', {
                name: v.name,
                severity: v.errors ? 'error' : 'warning',
                ...(v.webhook && { webhook: v.webhook.trim(), format: v.format }),
                ...(v.mail && { mail: addressesOf(v) }),
            }),
    })

const removeDestination = (destinations: Destination[]) =>
    ask({
        title: t('alerts.remove'),
        button: 'delete',
        fields: [
            {
                name: 'name',
                word: 'name',
                kind: 'select',
                required: true,
                options: destinations.map(({ name }) => ({ value: name, text: name })),
            },
        ],
        submit: v => call('cluster', 'POST', '/alerts/remove', { name: v.name }),
    })

const describe = (d: Destination): string =>
    [d.mail?.join(', ') ?? d.webhook, d.format, d.severity === 'error' && t('alerts.errorsOnly')]
        .filter(Boolean)
        .join(' · ')

const editProject = (s: Settings) =>
    ask({
        title: t('alerts.ofProject'),
        text: s.mail_server ? undefined : t('alerts.noMailServer'),
        button: 'save',
        fields: [
            { ...mailField(s), when: () => !!s.mail_server || !!s.mail },
            ...urlFields(s, 'webhook', 'alerts.webhook', 'alerts.noWebhook'),
        ],
        submit: v => call('project', 'POST', '/alerts/set', destinationsOf(v)),
    })

const basics = { mail: 'alerts.theMail', webhook: 'alerts.theWebhook', heartbeat: 'alerts.theHeartbeat' } as const
const isBasic = (name: string): name is keyof typeof basics => Object.hasOwn(basics, name)
const nameOf = (name: string): string => (isBasic(name) ? t(basics[name]) : t('alerts.named', { name }))

const namesOf = (s: Settings): string[] => [
    ...Object.keys(basics).filter(name => isBasic(name) && s[name]),
    ...(s.destinations ?? []).map(d => d.name),
]
const isOn = (s: Settings): boolean => namesOf(s).length > 0

type Result = { sent: boolean; error?: string }

// Each destination has a request of its own, so that one that hangs holds up no other's result.
function useTest(owner: Owner) {
    const [results, setResults] = useState(new Map<string, Result | undefined>())
    const send = async (name: string) => {
        const result = await call<Record<string, Result>>(owner, 'POST', '/alerts/test', { name }).then(
            answer => answer[name],
            (error: Error) => ({ sent: false, error: error.message }),
        )
        setResults(before => new Map(before).set(name, result))
        changed()
    }
    const start = (s: Settings) => {
        setResults(new Map(namesOf(s).map(name => [name, undefined])))
        for (const name of namesOf(s)) void send(name)
    }
    return { results, start, busy: [...results.values()].includes(undefined) }
}

function Outcome({ name, result }: { name: string; result?: Result }) {
    const channel = nameOf(name)
    if (!result) return <span class="state busy">{t('alerts.sending', { channel })}</span>
    if (result.sent) return <span class="state good">{t('alerts.sent', { channel })}</span>
    return <span class="state bad">{t('alerts.notSent', { channel, error: result.error ?? '' })}</span>
}

interface SectionProps {
    owner: Owner
    word: Word
    about: Word
    testAction: ActionId
    tools: (settings: Settings) => ComponentChildren
}

function Section({ owner, word, about, testAction, tools }: SectionProps) {
    const test = useTest(owner)
    const { data: s, error } = useLive<Settings>(`alerts ${owner}`, signal => get(owner, '/alerts', signal))
    return (
        <section class="list" data-alerts={owner}>
            <div class="bar">
                <h2>{t(word)}</h2>
                {s && mayChange() && (
                    <div class="tools">
                        <Button
                            action={testAction}
                            word="alerts.test"
                            disabled={!isOn(s) || test.busy}
                            onClick={() => test.start(s)}
                        />
                        {tools(s)}
                    </div>
                )}
            </div>
            <p class="about">{t(about)}</p>
            <Trouble error={error} />
            {s && !isOn(s) && <p>{t('alerts.none')}</p>}
            {s && isOn(s) && (
                <Facts
                    facts={[
                        ['alerts.mail', s.mail?.join(', ')],
                        ['alerts.smtp', s.smtp],
                        ['alerts.webhook', s.webhook],
                        ['alerts.heartbeat', s.heartbeat],
                    ]}
                />
            )}
            {s?.destinations?.map(d => (
                <p key={d.name} data-destination={d.name}>
                    <b>{d.name}</b> {describe(d)}
                </p>
            ))}
            {Object.entries(s?.errors ?? {}).map(([channel, error]) => (
                <p key={channel} class="caution">
                    {t('alerts.notSent', { channel: nameOf(channel), error })}
                </p>
            ))}
            <ul class="results" aria-live="polite">
                {[...test.results].map(([name, result]) => (
                    <li key={name}>
                        <Outcome name={name} result={result} />
                    </li>
                ))}
            </ul>
        </section>
    )
}

const clusterTools = (s: Settings) => (
    <>
        <Button action="@alerts.add" word="alerts.add" onClick={addDestination} />
        <Button
            action="@alerts.remove"
            word="alerts.remove"
            disabled={!s.destinations?.length}
            onClick={() => removeDestination(s.destinations ?? [])}
        />
        <Button action="@alerts.edit" word="admin.edit" onClick={() => editCluster(s)} />
    </>
)

const projectTools = (s: Settings) => (
    <Button action="@alerts.editProject" word="admin.edit" onClick={() => editProject(s)} />
)

export function Alerts() {
    return (
        <div class="scroll">
            <Head title={t('alerts.page')} />
            {isAdmin() && (
                <Section
                    owner="cluster"
                    word="alerts.ofCluster"
                    about="alerts.ofClusterText"
                    testAction="@alerts.test"
                    tools={clusterTools}
                />
            )}
            <Section
                owner="project"
                word="alerts.ofProject"
                about="alerts.ofProjectText"
                testAction="@alerts.testProject"
                tools={projectTools}
            />
        </div>
    )
}
