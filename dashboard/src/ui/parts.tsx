// ui/parts.tsx - the small things that pages are made of.
import { type ComponentChildren, createContext } from 'preact'
import { useContext, useRef, useState } from 'preact/hooks'
import { number } from '../base/format'
import { manualOf } from '../base/manual'
import { manualMissing } from '../base/manual-missing'
import { type ActionId, PageInView } from '../base/page'
import { link } from '../base/route'
import { isAdmin } from '../base/session'
import { useStore } from '../base/store'
import { known, t, type Word } from '../base/words'

// Paths in a square of 24.
const icons = {
    overview: 'M4 13h6V4H4zM14 20h6v-9h-6zM4 20h6v-3H4zM14 7h6V4h-6z', launch: 'M12 5v14M5 12h14', server: 'M4 5h16v5H4zM4 14h16v5H4zM7 7.5h.1M7 16.5h.1',
    volume: 'M5 6c0-4 14-4 14 0v12c0 4-14 4-14 0zM5 6c0 4 14 4 14 0M5 12c0 4 14 4 14 0', snapshot: 'M4 8h4l2-3h4l2 3h4v11H4zM12 10a3.5 3.5 0 1 0 .01 0z',
    image: 'M12 3a9 9 0 1 0 .01 0zM12 9a3 3 0 1 0 .01 0z', network: 'M12 3v6M5 21v-5h14v5M12 9v7M9 3h6v4H9zM3 18h4v3H3zM17 18h4v3h-4z',
    floating: 'M12 3a9 9 0 1 0 .01 0zM3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18', shield: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6z',
    key: 'M8 10a4 4 0 1 0 .01 0zM11 13l9-9M16 8l3 3', folder: 'M3 6h7l2 3h9v10H3z', file: 'M6 3h8l4 4v14H6zM14 3v4h4',
    cluster: 'M12 3l8 4.5v9L12 21l-8-4.5v-9zM12 12l8-4.5M12 12v9M12 12L4 7.5', close: 'M6 6l12 12M18 6L6 18', check: 'M5 13l4 4 10-11',
    alert: 'M12 4l9 16H3zM12 10v4M12 17h.1', more: 'M5 12h.1M12 12h.1M19 12h.1', down: 'M12 4v12M7 11l5 5 5-5M5 20h14', up: 'M12 16V4M7 9l5-5 5 5M5 20h14',
    back: 'M15 5l-7 7 7 7', out: 'M10 4H5v16h5M15 8l4 4-4 4M19 12H9', console: 'M3 5h18v14H3zM7 9l3 3-3 3M12 15h4', router: 'M12 3a9 9 0 1 0 .01 0zM8 9l8 6M8 15l8-6',
    menu: 'M4 6h16M4 12h16M4 18h16', fold: 'M7 10l5 5 5-5', forward: 'M9 5l7 7-7 7', copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
    play: 'M7 4l13 8-13 8z', power: 'M12 3v9M7 6a8 8 0 1 0 10 0', restart: 'M20 4v5h-5M20 9a8.5 8.5 0 1 0 .5 5', history: 'M12 3a9 9 0 1 0 .01 0zM12 7v5l3 3',
    balancer: 'M12 3v7M12 10l-7 6v5M12 10v11M12 10l7 6v5', wall: 'M3 5h18v14H3zM3 12h18M9 5v7M15 12v7', lock: 'M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4',
    graph: 'M6 4a2 2 0 1 0 .01 0zM18 7a2 2 0 1 0 .01 0zM10 17a2 2 0 1 0 .01 0zM8 6.5l8 2M17 11l-6 6M6.5 8l3 9', trace: 'M3 18h5l3-12 4 12 2-6h4',
    user: 'M12 4a4 4 0 1 0 .01 0zM4 21c0-8 16-8 16 0', users: 'M9 5a3.5 3.5 0 1 0 .01 0zM2 20c0-7 14-7 14 0M16 5c4 1 4 6 0 7M19 15c2 1 3 3 3 5',
    tag: 'M3 3h8l10 10-8 8L3 11zM7.5 7.5h.1', chart: 'M4 4v16h16M8 15l4-5 3 3 5-6', drive: 'M3 14l3-9h12l3 9v5H3zM3 14h18M17 16.5h.1',
    heart: 'M3 12h4l2-6 5 12 2-6h5', sliders: 'M4 7h16M4 17h16M9 4v6M15 14v6', link: 'M10 14l4-4M8 11l-3 3a3.5 3.5 0 0 0 5 5l3-3M16 13l3-3a3.5 3.5 0 0 0-5-5l-3 3',
    search: 'M10.5 4a6.5 6.5 0 1 0 .01 0zM15.5 15.5L21 21', help: 'M12 3a9 9 0 1 0 .01 0zM9.5 9.5c0-3.5 5-3.5 5 0c0 2-2.5 1.5-2.5 4M12 17h.1',
    sun: 'M12 8a4 4 0 1 0 .01 0zM12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M17.5 17.5L19 19M19 5l-1.5 1.5M6.5 17.5L5 19',
}
export type IconName = keyof typeof icons

export function Icon({ name }: { name: IconName }) {
    return <svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d={icons[name]} /></svg>
}

const good = /^(active|available|in-use|up|enabled|ok|accepted|success|finished|completed|online)$/i, bad = /(error|down|killed|failed|disabled|incomplete|^late$)/i
const still = /^(shutoff|paused|suspended|queued|deactivated|shelved|shelved_offloaded|stopped|deleted|soft_deleted|rescue|offline|no_monitor|inactive|draining|restorable|evicted)$/i

// The state that a service names, and a task on top of it.
export function State({ state, task }: { state: string | null | undefined, task?: string | null }) {
    if (!state) return null
    const kind = task ? 'busy' : good.test(state) ? 'good' : bad.test(state) ? 'bad' : still.test(state) ? 'still' : 'busy'
    return <span class={`state ${kind}`}>{known('state', task || state)}</span>
}

// Used of a limit; -1 is none.
export function Meter({ word, used, limit, show = number }: { word: Word, used: number, limit: number, show?: (value: number) => string }) {
    const share = limit > 0 ? Math.min(1, used / limit) : 0
    return <div class="meter">
        <div><span>{t(word)}</span><span>{limit < 0 ? show(used) : t('usedOf', { used: show(used), limit: show(limit) })}</span></div>
        {limit >= 0 && <progress class={share > 0.9 ? 'full' : ''} value={share} max={1} aria-label={t(word)} />}
    </div>
}

interface ButtonProps { action: ActionId, word: Word, onClick: () => unknown, icon?: IconName, create?: boolean, disabled?: boolean }

// 'create' makes it the page's main button, which the key 'n' presses. While the promise of 'onClick' is pending, the button is busy.
export function Button({ action, word, onClick, create, icon = create ? 'launch' : undefined, disabled }: ButtonProps) {
    const [busy, setBusy] = useState(false)
    const press = (event: MouseEvent) => {
        if (event.detail > 1) return   // The second click of a double click.
        const work = onClick()
        if (!(work instanceof Promise)) return
        setBusy(true)
        work.finally(() => setBusy(false))
    }
    return <button type="button" class={create ? 'main' : undefined} data-action={action} data-create={create} disabled={disabled || busy} aria-busy={busy} onClick={press}>
        {icon && <Icon name={icon} />}{t(word)}
    </button>
}

function ManualButton({ path }: { path: string }) {
    if (!useStore(manualMissing))
        return <a class="button quiet manual" href={manualOf(path)} target="_blank" aria-label={t('manual')} title={t('manual')}><Icon name="help" /></a>
    return <>
        <button class="quiet manual" popovertarget="no-manual" aria-label={t('manual')} title={t('manual')}><Icon name="help" /></button>
        <p id="no-manual" class="card" popover="auto">{t('manualMissing')}</p>
    </>
}

// Inside the head of one thing's page: the list that the thing is in.
export const Back = createContext<string | undefined>(undefined)

export function Head({ title, back, children }: { title: string, back?: string, children?: ComponentChildren }) {
    const { path, tabs, allProjects } = useContext(PageInView)
    return <>
        <header class="head">
            {back && <a class="button quiet" href={back} aria-label={t('back')}><Icon name="back" /></a>}
            <h1>{title}</h1><div class="tools">
                {!back && allProjects !== undefined && isAdmin() && <a class="button quiet" href={link('all-projects', allProjects)}>{t('allProjects')}</a>}
                <Back.Provider value={back}>{children}</Back.Provider>
            </div>
            <ManualButton path={path} />
        </header>
        {!back && tabs.length > 1 && <Tabs tabs={tabs.map(page => [page.path, page.word])} at={path} base="#" />}
    </>
}

// Names and values of one thing.
export function Facts({ facts }: { facts: [Word, ComponentChildren][] }) {
    return <dl class="facts">{facts.map(([word, value]) => value !== undefined && value !== null && value !== '' &&
        <div key={word}><dt>{t(word)}</dt><dd>{value}</dd></div>)}</dl>
}

export function Tabs({ tabs, at, base }: { tabs: [string, Word][], at: string, base: string }) {
    return <nav class="tabs" aria-label={t('sections')}>{tabs.map(([name, word]) =>
        <a key={name} href={name ? `${base}/${name}` : base} aria-current={name === at ? 'page' : undefined}>{t(word)}</a>)}</nav>
}

// Text with a button that copies it. Without HTTPS there is no clipboard API, and the older command does it.
export function Copy({ text, block }: { text: string, block?: boolean }) {
    const code = useRef<HTMLElement>(null)
    const [result, setResult] = useState<Word>()
    const copy = async () => {
        getSelection()?.selectAllChildren(code.current!)
        const done = await navigator.clipboard?.writeText(text).then(() => true, () => false) || document.execCommand('copy')
        setResult(done ? 'copied' : 'copyByHand')
    }
    return <span class={block ? 'copy block' : 'copy'}>
        <code ref={code}>{text}</code>
        <button type="button" class="quiet" data-action="@text.copy" aria-label={t('copy')} title={t('copy')} onClick={copy} onBlur={() => setResult(undefined)}>
            <Icon name={result === 'copied' ? 'check' : 'copy'} /></button>
        <small role="status" class={result === 'copyByHand' ? undefined : 'unseen'}>{result && t(result)}</small>
    </span>
}
